/** A real program can read its secret files, and no other run can. */

import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { systemClock } from '../../../../node/base/os/adapters.ts';
import { ProcessExecutor } from '../../../../node/worker/exec/process-executor.ts';
import { clearSecrets, placeSecrets, removeSecrets } from '../../../../node/worker/isolation/secret-files.ts';
import { type IsolationOptions, UNLIMITED } from '../../../../node/worker/isolation/types.ts';
import { tagOf } from '../../../../node/worker/isolation/work-directory.ts';
import { directoryWith } from '../../../support/builders/directories.ts';
import { launcherFor } from '../../../support/launcher.ts';
import { silentLogger } from '../../../support/silent-logger.ts';
import { NEEDS_ROOT, NO_SANDBOX, rangeOf } from './isolation/machine.ts';
import { LaunchBench } from './launch-bench.ts';

const HOST = fileURLToPath(new URL('./crash-host.ts', import.meta.url));

const bench = (isolation: Partial<IsolationOptions>) =>
  LaunchBench.create({ isolation: { limits: UNLIMITED, ...isolation } });
/** Returns the two possible in-memory directories for a node's secrets, one for each parent of run directories. */
const memoryOf = ({ directory }: LaunchBench): string[] =>
  ['work', 'open'].map((name) => join('/dev/shm', `fsched-${tagOf(join(directory, name))}`));
const isThere = (paths: readonly string[], ...more: string[]): boolean =>
  paths.some((path) => existsSync(join(path, ...more)));

const VALUE = `hunter2-${randomBytes(8).toString('hex')}`;
const secrets = [
  { name: 'BINARY', value: Uint8Array.of(0, 255, 10) },
  { name: 'DB_PASSWORD', value: new TextEncoder().encode(VALUE) },
];

const READ_SECRETS = `import os
d = os.environ['FSCHED_SECRETS_DIR']
print(sorted(os.listdir(d)))
print(open(d + '/BINARY', 'rb').read())
print(open(d + '/DB_PASSWORD').read())
print([oct(os.stat(d + '/' + name).st_mode & 0o777) for name in sorted(os.listdir(d))])
print('in the environment', any(${JSON.stringify(VALUE)} in value for value in os.environ.values()))
print('in the work directory', os.path.realpath(d).startswith(os.getcwd()))`;
const EXPECTED = [
  "['BINARY', 'DB_PASSWORD']",
  "b'\\x00\\xff\\n'",
  VALUE,
  "['0o400', '0o400']",
  'in the environment False',
  'in the work directory False',
  '',
].join('\n');

describe('the secrets of a run', () => {
  for (const [where, isolation, skip] of [
    ["as the node's own user", {}, false],
    ['as a user of its own', { runAs: rangeOf(4) }, NEEDS_ROOT],
    ['in a sandbox', { sandbox: 'on' }, NO_SANDBOX],
    ['as a user of its own in a sandbox', { runAs: rangeOf(4), sandbox: 'on' }, NEEDS_ROOT || NO_SANDBOX],
  ] as [string, Partial<IsolationOptions>, string | false][]) {
    test(`a run's secrets are files that the program can read, ${where}, and are removed when it ends`, {
      skip,
    }, async () => {
      await using worker = await bench(isolation);
      const report = await worker.run(READ_SECRETS, { command: '/usr/bin/python3', secrets });
      assert.equal(report.stdout, EXPECTED, `${report.error} ${report.stderr}`);
      assert.ok(isThere(memoryOf(worker)));
      assert.equal(isThere(memoryOf(worker), `${report.runId}-1`), false);
      const none = await worker.run('echo "<$FSCHED_SECRETS_DIR>"; ls /run/secrets', { command: 'sh' });
      assert.match(none.stdout, /^<>\n/);
    });
  }

  test("a run's secrets are removed if the program cannot start, and when the node stops", async () => {
    const worker = await bench({});
    const report = await worker.run('', { command: '/bin/no-such-program', secrets });
    assert.equal(report.state, 'failed');
    const files = await worker.run('', { command: 'true', secrets });
    assert.ok(isThere(memoryOf(worker)));
    assert.equal(isThere(memoryOf(worker), `${files.runId}-1`), false);
    await worker[Symbol.asyncDispose]();
    assert.equal(isThere(memoryOf(worker)), false);
  });

  test("other runs cannot read a run's secrets, and the program cannot add files to them", {
    skip: NEEDS_ROOT,
  }, async () => {
    await using worker = await bench({ runAs: rangeOf(4) });
    const victim = await worker.start('', {
      command:
        'sh -c \'echo "$FSCHED_SECRETS_DIR"; echo > "$FSCHED_SECRETS_DIR/more"; mkfifo f; read x < f\'',
      secrets,
    });
    const directory = (await worker.written(victim, '\n')).trim();
    const spy = await worker.run(
      `cat ${directory}/*; cat ${directory}/DB_PASSWORD; ls ${directory}/..; echo`,
      {
        command: 'sh',
      },
    );
    assert.equal(spy.stdout, '\n');
    assert.equal(spy.stderr.match(/Permission denied/g)?.length, 3, spy.stderr);
    worker.worker.cancel(victim, 1);
    const report = await worker.reported(victim);
    assert.match(Buffer.from(report.result?.stderr.bytes ?? []).toString(), /more: Permission denied/);
    assert.equal(existsSync(directory), false);
  });

  test("a run's secrets are removed at the next startup after a crash", async (t) => {
    const directory = directoryWith(t);
    const memory = join('/dev/shm', `fsched-${tagOf(join(directory, 'work'))}`);
    const host = spawn(process.execPath, [HOST, directory, 'crashed'], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    try {
      await once(host.stdout, 'data');
      host.kill('SIGKILL');
      await once(host, 'exit');
      assert.ok(existsSync(join(memory, 'crashed-1', 'SECRET')));
      const executor = new ProcessExecutor(
        { directory: join(directory, 'work'), searchPath: process.env.PATH ?? '' },
        { clock: systemClock, logger: silentLogger, launcher: launcherFor(t) },
      );
      await executor.start();
      assert.equal(existsSync(memory), false);
      await executor.stop();
    } finally {
      host.kill('SIGKILL');
    }
  });

  test("a run's secrets are stored on disk if another user owns their directory in /dev/shm", {
    skip: NEEDS_ROOT,
  }, async (t) => {
    const root = directoryWith(t);
    const memory = join('/dev/shm', `fsched-${tagOf(root)}`);
    const run = join(root, 'run-1');
    spawnSync('setpriv', ['--reuid', '65534', '--clear-groups', 'mkdir', memory]);
    try {
      assert.equal(await placeSecrets(run, secrets, null), join(root, '.secrets', 'run-1'));
      await removeSecrets(run);
      assert.equal(existsSync(join(root, '.secrets', 'run-1')), false);
      await clearSecrets(root);
      assert.deepEqual([existsSync(join(root, '.secrets')), existsSync(memory)], [false, true]);
    } finally {
      await rm(memory, { recursive: true, force: true });
    }
  });
});
