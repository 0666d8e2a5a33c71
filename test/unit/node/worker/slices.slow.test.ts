/**
 * Large amounts of a program's files and /proc data are processed in slices. The tests count work and measure no time.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import fs from 'node:fs';
import promises from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { systemClock } from '../../../../node/base/os/adapters.ts';
import { removeTree } from '../../../../node/base/os/remove-tree.ts';
import { killAttempt } from '../../../../node/worker/isolation/reaper.ts';
import { directoryWith } from '../../../support/builders/directories.ts';
import { silentLogger } from '../../../support/silent-logger.ts';

const MIB = 1024 ** 2;

/** Spies on a function of a built-in module, including its named imports. */
function watch(context: TestContext, what: object, name: string, onResult: (result: unknown) => void): void {
  const object = what as Record<string, (...args: unknown[]) => unknown>;
  const original = object[name] as (...args: unknown[]) => unknown;
  object[name] = (...args) => {
    const result = original.apply(object, args);
    onResult(result);
    return result;
  };
  syncBuiltinESMExports();
  context.after(() => {
    object[name] = original;
    syncBuiltinESMExports();
  });
}

/** Returns the largest count within one turn of the event loop while `work` runs. */
async function mostInOneTurn(work: () => Promise<unknown>, count: { value: number }): Promise<number> {
  let most = 0;
  const turn = () => {
    most = Math.max(most, count.value);
    count.value = 0;
    next = setImmediate(turn);
  };
  let next = setImmediate(turn);
  await work();
  clearImmediate(next);
  return Math.max(most, count.value);
}

/** Starts sleeping processes with 1.8 MiB of environment each, split because a variable is limited to 128 KiB. */
async function startSleepers(size: number): Promise<ChildProcess[]> {
  const env: Record<string, string> = { PATH: process.env.PATH ?? '' };
  for (let i = 0; i < 15; i += 1) env[`LARGE_${i}`] = 'x'.repeat(120 * 1024);
  const children = Array.from({ length: size }, () => spawn('sleep', ['1000'], { env, stdio: 'ignore' }));
  await Promise.all(children.map((child) => new Promise((resolve) => child.once('spawn', resolve))));
  return children;
}

describe('the event loop is blocked only briefly', () => {
  test('a process scan reads only the start of large environments, in short event loop turns', async (context) => {
    const size = 40;
    const children = await startSleepers(size);
    try {
      const read = { value: 0 };
      let total = 0;
      watch(context, fs, 'readSync', (bytes) => {
        read.value += bytes as number;
        total += bytes as number;
      });
      const marks = { runId: 'none', attempt: 1, directory: '/none/none-1', root: null, user: null };
      const scan = () => killAttempt(marks, { clock: systemClock, logger: silentLogger });
      const most = await mostInOneTurn(scan, read);
      assert.ok(total > (size * MIB) / 8, `the environments were read: ${total}`);
      assert.ok(most <= 1.5 * MIB, `${most} bytes in one turn`);
    } finally {
      for (const child of children) child.kill('SIGKILL');
    }
  });

  test('a large directory is removed by a helper process, without blocking the event loop', async (context) => {
    const root = directoryWith(context);
    const tree = join(root, 'r-1');
    await promises.mkdir(join(tree, 'inside'), { recursive: true });
    for (let i = 0; i < 3_000; i += 1) fs.writeFileSync(join(tree, i % 2 === 0 ? '.' : 'inside', `${i}`), '');
    const calls = { value: 0 };
    for (const name of ['unlink', 'rmdir', 'rm', 'lstat', 'open']) {
      watch(context, promises, name, () => {
        calls.value += 1;
      });
    }
    await removeTree(tree);
    assert.deepEqual(fs.readdirSync(root), []);
    assert.ok(calls.value > 0 && calls.value < 100, `${calls.value} calls for 3,000 files`);
  });
});
