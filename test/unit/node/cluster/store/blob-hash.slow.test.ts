import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import type { Clock } from '../../../../../node/base/lib/ports.ts';
import { systemClock } from '../../../../../node/base/os/adapters.ts';
import { HashPool } from '../../../../../node/cluster/store/blobs/hash-pool.ts';
import { sharedDirectory } from '../../../../support/builders/directories.ts';

describe('HashPool', () => {
  const directory = sharedDirectory();

  test('the hash pool returns the right hash for each of many concurrent requests', async () => {
    await using pool = new HashPool({}, { clock: systemClock });
    const hashed = Array.from({ length: 6 }, async (_, index) => {
      const content = Buffer.alloc(index * 700_000, index);
      const path = join(directory, `${index}`);
      await writeFile(path, content);
      assert.deepEqual(await pool.hashFile(path, content.length), {
        sha256: createHash('sha256').update(content).digest('hex'),
        size: content.length,
      });
    });
    await Promise.all(hashed);
  });

  test("a file waits neither for much larger files nor for more than one of each other tenant's", async () => {
    await using pool = new HashPool({}, { clock: systemClock });
    const large = 8 * 1024 ** 2;
    const small = 100_000;
    for (const size of [large, small]) await writeFile(join(directory, `${size}`), Buffer.alloc(size));
    const order: string[] = [];
    const hash = (tenant: string, size: number) =>
      pool.hashFile(join(directory, `${size}`), size, tenant).then(() => order.push(tenant));
    await Promise.all([
      ...['a', 'a.x', 'a.y'].map((tenant) => hash(tenant, large)),
      hash('b', large),
      hash('a.small', small),
    ]);
    assert.deepEqual(
      order.filter((tenant) => tenant !== 'a.small'),
      ['a', 'b', 'a.x', 'a.y'],
    );
    assert.ok(order.indexOf('a.small') < order.indexOf('b'));
  });

  test('the hash pool reports why a file could not be hashed, and continues with the next file', async () => {
    await using pool = new HashPool({}, { clock: systemClock });
    await assert.rejects(pool.hashFile(join(directory, 'missing'), 0), { code: 'FAILED', message: /ENOENT/ });
    await writeFile(join(directory, 'there'), '');
    assert.equal((await pool.hashFile(join(directory, 'there'), 0)).size, 0);
  });

  test('the hash pool stops its thread when idle and starts another when needed', async () => {
    let idle: (() => void) | null = null;
    const clock: Clock = {
      ...systemClock,
      after: (_delayMs, task) => {
        idle = task;
        return () => {
          idle = null;
        };
      },
    };
    await using pool = new HashPool({}, { clock });
    await writeFile(join(directory, 'idle'), 'x');
    assert.equal(pool.active, false);
    const first = await pool.hashFile(join(directory, 'idle'), 1);
    assert.equal(pool.active, true);
    (idle as (() => void) | null)?.();
    assert.equal(pool.active, false);
    assert.deepEqual(await pool.hashFile(join(directory, 'idle'), 1), first);
  });

  test('the hash pool rejects pending and later requests once it is stopped', async () => {
    const pool = new HashPool({}, { clock: systemClock });
    const pending = assert.rejects(pool.hashFile(join(directory, 'idle'), 1), { code: 'STOPPED' });
    await pool.stop();
    await pending;
    await assert.rejects(pool.hashFile(join(directory, 'idle'), 1), { code: 'STOPPED' });
    await pool.stop();
  });
});
