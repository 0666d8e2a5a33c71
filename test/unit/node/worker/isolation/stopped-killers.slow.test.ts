/** Programs that send SIGSTOP to the helpers that kill them or remove their files, and keep changing their pid. */

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmod, chown, mkdir, readdir, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { systemClock } from '../../../../../node/base/os/adapters.ts';
import { listProcesses, readOwner } from '../../../../../node/base/os/procfs.ts';
import { ProcessExecutor } from '../../../../../node/worker/exec/process-executor.ts';
import { killAttempt, killUser } from '../../../../../node/worker/isolation/reaper.ts';
import { PLAIN } from '../../../../../node/worker/isolation/types.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';
import { eventually, HANG_MS } from '../../../../support/eventually.ts';
import { launcherFor } from '../../../../support/launcher.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { NEEDS_ROOT, rangeOf } from './machine.ts';

/** Each process forks and exits before a scan can find it. They all stop after a minute. */
const STOPPERS = `import os, resource, signal, time
resource.setrlimit(resource.RLIMIT_NPROC, (64, 64))
end = time.monotonic() + 60
os.setsid()
print('up', flush=True)
os.close(1)
while time.monotonic() < end:
    for _ in range(300):
        try: os.kill(-1, signal.SIGSTOP)
        except OSError: pass
    try:
        if os.fork() > 0: os._exit(0)
    except OSError: pass
`;

const livingOf = async (uid: number): Promise<number[]> =>
  ((await listProcesses())?.entries ?? []).flatMap(({ alive, pid }) =>
    alive && readOwner(pid) === uid ? [pid] : [],
  );

async function withStoppers(task: (user: { readonly uid: number; readonly gid: number }) => Promise<void>) {
  const { first: uid } = rangeOf(1);
  const become = ['--reuid', String(uid), '--regid', String(uid), '--clear-groups', '--'];
  const child = spawn('setpriv', [...become, '/usr/bin/python3', '-c', STOPPERS], {
    cwd: '/',
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  try {
    await once(child.stdout, 'data');
    await task({ uid, gid: uid });
  } finally {
    for (let left = await livingOf(uid); left.length > 0; left = await livingOf(uid)) {
      for (const pid of left) {
        try {
          process.kill(pid, 'SIGKILL');
        } catch {
          // The process has already exited.
        }
      }
    }
  }
}

const ports = { clock: systemClock, logger: silentLogger };

describe('programs that send SIGSTOP to the helper that kills them', {
  skip: NEEDS_ROOT,
  timeout: HANG_MS,
}, () => {
  test('programs that stop the kill helper are still killed when their user is cleaned up', () =>
    withStoppers(async (user) => {
      assert.equal(await killUser(user, ports), true);
      assert.deepEqual(await livingOf(user.uid), []);
    }));

  test('programs that stop the kill helper are killed at the end of their run', () =>
    withStoppers(async (user) => {
      const marks = { runId: 'stopper', attempt: 1, directory: '/none/stopper-1', root: null, user };
      assert.equal(await killAttempt(marks, ports), true);
      assert.deepEqual(await livingOf(user.uid), []);
    }));

  test('programs that stop the kill helper are killed without affecting another user or root', async () => {
    const root = spawn('sleep', ['1000'], { stdio: 'ignore' });
    const { first: other } = rangeOf(1);
    const neighbour = spawn('setpriv', ['--reuid', String(other), '--clear-groups', '--', 'sleep', '1000'], {
      stdio: 'ignore',
    });
    try {
      await withStoppers(async (user) => {
        assert.equal(await killUser(user, ports), true);
        for (const { exitCode, signalCode } of [root, neighbour])
          assert.deepEqual([exitCode, signalCode], [null, null]);
      });
    } finally {
      for (const child of [root, neighbour]) child.kill('SIGKILL');
    }
  });

  test('programs that stop the kill helper are killed at startup before their directory is removed', async (t) => {
    const root = directoryWith(t);
    await chmod(root, 0o711);
    await withStoppers(async ({ uid }) => {
      const directory = join(root, 'work', 'stopper-1');
      await mkdir(join(directory, 'inside'), { recursive: true });
      for (const path of [join(directory, 'inside'), directory]) await chown(path, uid, uid);
      // In the machine's own directory, any daemon that starts meanwhile would take over this claim.
      const claimsDirectory = join(root, 'claims');
      await mkdir(claimsDirectory, { mode: 0o700 });
      await symlink(`1:1:another-boot:${directory}`, join(claimsDirectory, String(uid)));
      const isolation = { ...PLAIN, runAs: { first: uid, last: uid } };
      const options = { directory: join(root, 'work'), searchPath: process.env.PATH ?? '', isolation };
      const executor = new ProcessExecutor(
        { ...options, claimsDirectory },
        { ...ports, launcher: launcherFor(t) },
      );
      await executor.start();
      await eventually('the release of the uid', async () => (await readdir(claimsDirectory)).length === 0);
      for (const [code, check] of executor.healthChecks) assert.equal(check(), null, code);
      assert.deepEqual((await readdir(join(root, 'work'))).sort(), []);
      assert.deepEqual(await livingOf(uid), []);
      await executor.stop();
    });
  });
});
