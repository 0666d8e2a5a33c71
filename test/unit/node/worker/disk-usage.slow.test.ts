/** The disk use of runs is measured even if they try to hide it. */
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import {
  chmodSync,
  closeSync,
  existsSync,
  linkSync,
  mkdirSync,
  openSync,
  statSync,
  symlinkSync,
  truncateSync,
} from 'node:fs';
import { unlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import {
  canMeasure,
  measureShared,
  measureTree,
  measureUnlinked,
} from '../../../../node/worker/quota/disk-usage.ts';
import { directoryWith } from '../../../support/builders/directories.ts';
import { MAPPER, NO_MAPPINGS } from '../../../support/mapped-file.ts';

const MIB = 1024 ** 2;
const BOUNDS = { files: null, ms: 60_000 };

const near = (bytes: number | undefined, expected: number): void =>
  assert.ok(bytes !== undefined && Math.abs(bytes - expected) < MIB / 2, `${bytes}, not about ${expected}`);

describe('the disk use of a run', {
  skip: !(await canMeasure()) && 'there is no find of findutils',
}, () => {
  test('a disk usage scan counts allocated blocks once per file, counts every name, and does not follow links', async (t) => {
    const root = directoryWith(t);
    for (const run of ['a-1', 'b-1', 'c-1']) mkdirSync(join(root, run));
    await writeFile(join(root, 'large'), Buffer.alloc(8 * MIB));
    await writeFile(join(root, 'a-1/file'), Buffer.alloc(2 * MIB));
    linkSync(join(root, 'a-1/file'), join(root, 'a-1/again'));
    await writeFile(join(root, 'b-1/sparse'), '');
    truncateSync(join(root, 'b-1/sparse'), 1024 ** 4);
    symlinkSync(join(root, 'large'), join(root, 'b-1/link'));
    symlinkSync('/', join(root, 'b-1/root'));
    for (let i = 0; i < 100; i += 1) await writeFile(join(root, `c-1/with a\nnewline ${i}`), '');
    const [a, b, c] = await Promise.all(['a-1', 'b-1', 'c-1'].map((run) => measureTree(root, run, BOUNDS)));
    near(a?.bytes, 2 * MIB);
    near(b?.bytes, 0);
    assert.deepEqual([a?.files, b?.files, c?.files], [3, 4, 101]);
  });

  test('a disk usage scan covers trees deeper than PATH_MAX', async (t) => {
    const root = directoryWith(t);
    const script = `
        const fs = require('node:fs');
        process.chdir(process.argv[1]);
        fs.mkdirSync('r-1');
        process.chdir('r-1');
        for (let i = 0; i < 60; i++) { fs.mkdirSync('d'.repeat(200)); process.chdir('d'.repeat(200)); }
        fs.writeFileSync('file', Buffer.alloc(${3 * MIB}));`;
    assert.equal(spawnSync(process.execPath, ['-e', script, root]).status, 0);
    const usage = await measureTree(root, 'r-1', BOUNDS);
    near(usage?.bytes, 3 * MIB);
    assert.equal(usage?.files, 62);
    spawnSync('rm', ['-rf', join(root, 'r-1')]);
  });

  test('a disk usage scan covers directories that the program made unreadable', async (t) => {
    const root = directoryWith(t);
    mkdirSync(join(root, 'r-1/closed/inside'), { recursive: true });
    await writeFile(join(root, 'r-1/closed/inside/file'), Buffer.alloc(2 * MIB));
    chmodSync(join(root, 'r-1/closed/inside'), 0);
    chmodSync(join(root, 'r-1/closed'), 0);
    near((await measureTree(root, 'r-1', BOUNDS))?.bytes, 2 * MIB);
    chmodSync(join(root, 'r-1/closed'), 0o700);
    chmodSync(join(root, 'r-1/closed/inside'), 0o700);
  });

  test('a disk usage scan counts a deleted file that is still open exactly once', async (t) => {
    const root = directoryWith(t);
    const path = join(root, 'file');
    await writeFile(path, Buffer.alloc(2 * MIB));
    const one = openSync(path, 'r');
    const other = openSync(path, 'r');
    const device = statSync(root).dev;
    const measured = async (on: number) =>
      (await measureUnlinked([process.pid], new Set([on]), BOUNDS))?.bytes;
    near(await measured(device), 0);
    await unlink(path);
    near(await measured(device), 2 * MIB);
    near(await measured(device + 1), 0);
    closeSync(one);
    closeSync(other);
  });

  test('a disk usage scan counts a deleted file that is only memory-mapped', {
    skip: NO_MAPPINGS,
  }, async (t) => {
    const root = directoryWith(t);
    const child = spawn('python3', ['-c', MAPPER, join(root, 'file'), '3']);
    try {
      await once(child.stdout, 'data');
      assert.equal(existsSync(join(root, 'file')), false);
      const devices = new Set([statSync(root).dev]);
      near((await measureUnlinked([child.pid ?? 0], devices, BOUNDS))?.bytes, 3 * MIB);
    } finally {
      child.kill('SIGKILL');
    }
  });

  test('a disk usage scan stops counting at the file limit, even if all names are links to one file', async (t) => {
    const root = directoryWith(t);
    mkdirSync(join(root, 'r-1'));
    await writeFile(join(root, 'r-1/file'), '');
    for (let i = 0; i < 2_000; i += 1) linkSync(join(root, 'r-1/file'), join(root, `r-1/${i}`));
    const bounded = await measureTree(root, 'r-1', { files: 100, ms: 60_000 });
    assert.deepEqual([bounded?.isComplete, bounded?.files], [false, 101]);
    const whole = await measureTree(root, 'r-1', BOUNDS);
    assert.deepEqual([whole?.isComplete, whole?.files], [true, 2_002]);
    const owners = [{ uid: process.geteuid?.() ?? 0, name: 'r-1' }];
    const shared = await measureShared(root, owners, { files: 100, ms: 60_000 });
    assert.deepEqual([shared?.get('r-1')?.isComplete, shared?.get('r-1')?.files], [false, 101]);
  });

  test('a disk usage scan is marked as incomplete if it times out', async () => {
    // Walking /proc certainly takes longer than this timeout.
    const bounds = { files: null, ms: 5 };
    assert.equal((await measureTree('/', 'proc', bounds))?.isComplete, false);
    const owners = [{ uid: process.geteuid?.() ?? 0, name: 'r-1' }];
    assert.equal((await measureShared('/proc', owners, bounds))?.get('r-1')?.isComplete, false);
  });
});

test('concurrent disk usage scans yield to the event loop between two spawns', async (t) => {
  const events: string[] = [];
  const onSpawn = (): void => {
    events.push('spawn');
    setImmediate(() => events.push('turn'));
  };
  subscribe('child_process', onSpawn);
  t.after(() => unsubscribe('child_process', onSpawn));
  await Promise.all([1, 2, 3].map(() => measureTree(import.meta.dirname, '.', { files: 1, ms: 60_000 })));
  assert.deepEqual(events.slice(0, 5), ['spawn', 'turn', 'spawn', 'turn', 'spawn']);
});
