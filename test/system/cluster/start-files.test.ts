import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, closeSync, constants, mkdirSync, openSync, statSync, writeFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { BUNDLE, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';

let folder: string;
before(async () => {
  folder = await mkdtemp(join(tmpdir(), 'fsched-start-'));
});
after(() => rm(folder, { recursive: true }));

/** Returns whether the FIFO has a reader. A non-blocking open for writing succeeds only in that case. */
function isRead(path: string): boolean {
  try {
    closeSync(openSync(path, constants.O_WRONLY | constants.O_NONBLOCK));
    return true;
  } catch {
    return false;
  }
}

test('a node makes a data directory and a token file private that everyone could read', async () => {
  await using cluster = await TestCluster.create();
  const token = join(folder, 'open-token');
  writeFileSync(token, 'ab'.repeat(32));
  chmodSync(token, 0o644);
  mkdirSync(cluster.nextDataDir);
  chmodSync(cluster.nextDataDir, 0o755);
  const node = await cluster.add(['--api-token-file', token]);
  assert.equal(statSync(node.dataDir).mode & 0o777, 0o700);
  assert.equal(statSync(token).mode & 0o777, 0o600);
});

for (const option of ['token-file', 'api-token-file', 'config']) {
  test(`a node still handles signals while --${option} is a FIFO without a writer`, async () => {
    const path = join(folder, option);
    execFileSync('mkfifo', [path]);
    const places = [
      '--data-dir',
      join(folder, `data-${option}`),
      '--listen',
      '127.0.0.1:0',
      '--rest',
      '127.0.0.1:0',
    ];
    const node = spawn(process.execPath, [BUNDLE, 'start', ...places, `--${option}`, path], {
      stdio: 'ignore',
    });
    const ended = once(node, 'exit');
    try {
      await eventually('the node to open the FIFO', () => isRead(path));
      // A process with a thread blocked in open(2) would survive these signals, because its exit waits for that
      // thread.
      node.kill('SIGTERM');
      // The node treats two signals within 400 ms as one signal.
      await delay(500);
      node.kill('SIGTERM');
      const [code, signal] = await ended;
      assert.ok(code === 143 || signal === 'SIGTERM', `${code} ${signal}`);
    } finally {
      node.kill('SIGKILL');
    }
  });
}
