import assert from 'node:assert/strict';
import { readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { systemClock } from '../../../../node/base/os/adapters.ts';
import { ProcessExecutor } from '../../../../node/worker/exec/process-executor.ts';
import { directoryWith } from '../../../support/builders/directories.ts';
import { aLaunch } from '../../../support/builders/workloads.ts';
import { launcherFor } from '../../../support/launcher.ts';
import { silentLogger } from '../../../support/silent-logger.ts';
import { isAlive, LaunchBench, livingOf } from './launch-bench.ts';

/** A script that starts a child in its own session, which ignores SIGTERM. `up` resolves once the child is ready. */
const daemonise = (options: { env?: string; cwd?: string } = {}) => `
  const { spawn } = require('node:child_process');
  const child = spawn(process.execPath, ['-e', "process.on('SIGTERM', () => {}); process.send('up'); process.disconnect(); setInterval(() => {}, 1000)"],
    { detached: true, stdio: ['ignore', 'inherit', 'inherit', 'ipc'], env: ${options.env ?? 'process.env'}, cwd: '${options.cwd ?? '/'}' });
  const up = new Promise((resolve) => child.once('message', resolve));
  child.unref();
`;

describe('the cleanup of a run', () => {
  test('the cleanup of a run kills a child that changed its session and still holds the output pipe', async () => {
    await using bench = await LaunchBench.create();
    const report = await bench.run(
      `${daemonise()} up.then(() => { console.log(child.pid); process.exit(0); });`,
    );
    assert.equal(report.state, 'succeeded', report.stderr);
    assert.equal(isAlive(Number(report.stdout)), false);
    assert.ok((report.result?.executionTimeNs ?? 0) < 20e9);
  });

  test('the cleanup kills a child that cleared its environment but is still in the working directory', async () => {
    await using bench = await LaunchBench.create();
    const source = `${daemonise({ env: '{}', cwd: '.' })} up.then(() => { console.log(child.pid); process.exit(0); });`;
    const report = await bench.run(source);
    assert.equal(report.state, 'succeeded', report.stderr);
    assert.equal(isAlive(Number(report.stdout)), false);
  });

  test('the cleanup of a run kills background jobs immediately', async () => {
    await using bench = await LaunchBench.create();
    const report = await bench.run('sleep 1000 & (sleep 1000 & sleep 1000 &); echo $!', { command: 'sh' });
    assert.equal(report.state, 'succeeded');
    assert.equal(isAlive(Number(report.stdout)), false);
  });

  test('the worker kills a program that ignores SIGTERM at its time limit', async () => {
    await using bench = await LaunchBench.create();
    const report = await bench.run("trap '' TERM INT HUP; while :; do sleep 1; done", {
      command: 'sh',
      timeLimitMs: 100,
    });
    assert.equal(report.state, 'timed_out');
    assert.match(report.error ?? '', /time limit of 0\.1 s/);
    assert.deepEqual([report.result?.exitStatus, report.result?.signal], [137, 'SIGKILL']);
  });

  test('cancelling a run kills a child that can be found only through its parent', async () => {
    await using bench = await LaunchBench.create();
    const runId = await bench.start(
      `${daemonise({ env: '{}' })} up.then(() => console.log(child.pid)); setInterval(() => {}, 1000);`,
    );
    const pid = Number(await bench.written(runId, '\n'));
    assert.ok(isAlive(pid));
    assert.equal(bench.worker.cancel(runId, 1), true);
    assert.equal((await bench.reported(runId)).state, 'cancelled');
    assert.equal(isAlive(pid), false);
    await bench.assertNothingLeft(runId);
  });

  test('the cleanup of a run kills a program that keeps forking', async () => {
    await using bench = await LaunchBench.create();
    // Several processes each keep replacing themselves with a child in a new session.
    const chain = 'setsid sh -c \'sh "$0" next\' "$0" &';
    const source = `if [ "$1" = next ]; then sleep 0.01; setsid sh "$0" next & exit; fi
      for i in 1 2 3 4; do setsid sh "$0" next & done; ${chain} echo up; sleep 1000`;
    const runId = await bench.start(source, { command: 'sh' });
    await bench.written(runId, 'up');
    bench.worker.cancel(runId, 1);
    assert.equal((await bench.reported(runId)).state, 'cancelled');
    await bench.assertNothingLeft(runId);
    // A survivor would have forked by now.
    await new Promise((resolve) => setImmediate(resolve));
    assert.deepEqual(await livingOf(runId), []);
  });

  test('the cleanup of a run leaves other runs alone', async () => {
    await using bench = await LaunchBench.create();
    const other = await bench.start('echo up; sleep 1000', { command: 'sh' });
    await bench.written(other, 'up');
    await bench.run('sleep 1000 & exit 0', { command: 'sh' });
    assert.notDeepEqual(await livingOf(other), []);
    bench.worker.cancel(other, 1);
    await bench.reported(other);
  });

  test('the cleanup of a run removes a directory with odd permissions, links and names', async () => {
    await using bench = await LaunchBench.create();
    const report = await bench.run(
      'mkdir -p a/b/c && ln -s / root && touch "a/b/-rf x" && mkfifo pipe && chmod 000 a/b/c a/b a && chmod 500 .',
      { command: 'sh' },
    );
    assert.equal(report.state, 'succeeded', report.stderr);
  });

  test('the worker kills an older attempt when a newer one is dispatched', async () => {
    await using bench = await LaunchBench.create();
    const runId = await bench.start('echo up; sleep 1000', { command: 'sh', runId: `older${process.pid}` });
    await bench.written(runId, 'up');
    const pids = await livingOf(runId);
    await bench.start('echo "$FSCHED_ATTEMPT"', { command: 'sh', runId, attempt: 2 });
    for (const pid of pids) assert.equal(isAlive(pid), false);
    const report = await bench.reported(runId);
    assert.deepEqual([report.attempt, report.state], [2, 'succeeded']);
    await bench.assertNothingLeft(runId);
  });

  test('the worker kills all runs without reporting them when it stops', async () => {
    await using bench = await LaunchBench.create();
    // The program keeps running, because one that exited might be reported before the worker stops.
    const runId = await bench.start(
      `${daemonise()} up.then(() => console.log('up')); setInterval(() => {}, 1000);`,
    );
    await bench.written(runId, 'up');
    await bench[Symbol.asyncDispose]();
    assert.deepEqual(await livingOf(runId), []);
    let reported = false;
    void bench.reported(runId).then(() => {
      reported = true;
    });
    await new Promise((resolve) => setImmediate(resolve));
    assert.equal(reported, false);
  });
});

test('a run is killed and its directory removed even if the kill helper cannot be started', async (t) => {
  const directory = directoryWith(t);
  const executor = new ProcessExecutor(
    { directory: join(directory, 'work'), searchPath: process.env.PATH ?? '' },
    { clock: systemClock, logger: silentLogger, launcher: launcherFor(t) },
  );
  try {
    await executor.start();
    const filePath = join(directory, 'source');
    await writeFile(filePath, 'sleep 1000');
    // `spawn` throws on this uid, as it does when memory runs out.
    const user = { user: { name: 'none', uid: 3_000_000_000, gid: 0 }, own: true, release: async () => {} };
    const kill = new AbortController();
    const order = {
      ...aLaunch({ runId: 'unkillable', fileName: 'file', command: 'sh' }),
      filePath,
      user,
      cpus: [0],
    };
    const launched = await executor.launch(order, kill.signal);
    assert.ok(launched.ok);
    kill.abort();
    const end = await launched.value.ended;
    assert.ok(end);
    assert.deepEqual([end.signal, end.killed], ['SIGKILL', true]);
    assert.deepEqual(
      (await readdir(join(directory, 'work'))).filter((name) => name.startsWith('unkillable')),
      [],
    );
  } finally {
    await executor.stop();
  }
});
