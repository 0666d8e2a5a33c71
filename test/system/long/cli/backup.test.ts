/** `fsched backup` either replaces its target with a complete file or leaves it unchanged. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { sharedDirectory } from '../../../support/builders/directories.ts';
import { eventually } from '../../../support/eventually.ts';
import { FakeNode } from '../../../support/fake-node.ts';
import { backupOf, bytesOf, stateWithFile } from '../../../unit/node/cluster/recovery/fixtures.ts';
import { bundle, serving } from './command-fixture.ts';

const folder = sharedDirectory();
const file = join(folder, 'cluster.backup');
const { stateStore, files } = stateWithFile();
const whole = await bytesOf(backupOf(stateStore, files));

/** A node that sends these bytes, and then ends the response, resets it or stalls. */
const nodeThat = (ends: 'ends' | 'breaks' | 'waits', bytes: Uint8Array) =>
  serving((_request, response) => {
    response.write(bytes, () => {
      if (ends === 'ends') response.end();
      else if (ends === 'breaks') response.destroy();
    });
  });

test('a complete backup replaces the old file, and only its owner can read it', async () => {
  await writeFile(file, 'of yesterday', { mode: 0o644 });
  await using node = await nodeThat('ends', whole);
  const { exitCode, stdout, stderr } = await bundle.run(['backup', file, '--json', '--api', node.url]);
  assert.equal(exitCode, 0, stderr);
  const { size, tasks, runs, index } = JSON.parse(stdout);
  assert.deepEqual([size, tasks, runs, index], [whole.length, 1, 1, 42]);
  assert.deepEqual(await readFile(file), whole);
  assert.equal((await stat(file)).mode & 0o777, 0o600);
  assert.deepEqual(await readdir(folder), ['cluster.backup']);
});

test('a truncated or invalid download leaves the old backup and no other file', async () => {
  await writeFile(file, 'of yesterday');
  for (const [ends, bytes] of [
    ['breaks', whole.subarray(0, -1)],
    ['ends', whole.subarray(0, -1)],
    ['ends', Buffer.from('<html>')],
  ] as const) {
    await using node = await nodeThat(ends, bytes);
    const { exitCode, stderr } = await bundle.run(['backup', file, '--api', node.url]);
    assert.equal(exitCode, 8, stderr);
    assert.match(stderr, /^fsched: .*backup is incomplete.*\n$/);
    assert.equal(await readFile(file, 'utf8'), 'of yesterday');
    assert.deepEqual(await readdir(folder), ['cluster.backup']);
  }
});

test('Ctrl-C during a backup leaves no file', async () => {
  await rm(file, { force: true });
  await using node = await nodeThat('waits', whole.subarray(0, -1));
  const child = spawn(process.execPath, [bundle.program, 'backup', file, '--api', node.url]);
  await eventually('the first bytes', async () => {
    const [draft] = await readdir(folder);
    return draft !== undefined && (await stat(join(folder, draft))).size > 0;
  });
  child.kill('SIGINT');
  assert.deepEqual(await once(child, 'exit'), [130, null]);
  assert.deepEqual(await readdir(folder), []);
});

test("fsched backup writes only the backup's bytes to standard output, and never replaces a device", async () => {
  await using node = await nodeThat('ends', whole);
  const child = spawn(process.execPath, [bundle.program, 'backup', '-', '--api', node.url]);
  const [bytes] = await Promise.all([bytesOf(child.stdout), once(child, 'exit')]);
  assert.deepEqual(bytes, whole);
  assert.equal(child.exitCode, 0);
  for (const args of [['/dev/null'], ['-', '--json']]) {
    const { exitCode, stderr } = await bundle.run(['backup', ...args, '--api', node.url]);
    assert.equal(exitCode, 2, stderr);
  }
});

test('a backup to standard output fails if a proxy ends it early without an error', async () => {
  await using node = await FakeNode.start({ 'POST /cluster/backup': [200, 'fsched backup 1\n'] });
  const { exitCode, stderr } = await bundle.run(['backup', '-', '--api', node.url]);
  assert.notEqual(exitCode, 0);
  assert.match(stderr, /incomplete/);
});

test('a backup from a later version is saved, although its records are unknown', async () => {
  const later = await bytesOf(backupOf({ snapshot: () => [Uint8Array.of(9)] }, [], [], 99));
  await using node = await nodeThat('ends', later);
  const { exitCode, stderr } = await bundle.run(['backup', file, '--api', node.url]);
  assert.equal(exitCode, 0, stderr);
  assert.deepEqual(await readFile(file), later);
});
