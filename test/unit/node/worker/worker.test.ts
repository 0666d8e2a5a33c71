import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { START_NOTICE_DELAY_MS } from '../../../../node/worker/attempt.ts';
import type { Delivery } from '../../../../node/worker/outbox.ts';
import { aLaunch } from '../../../support/builders/workloads.ts';
import { settled } from '../../../support/fake-clock.ts';
import { FAKE_ISOLATION, USAGE } from './fakes.ts';
import { WorkerBench } from './worker-bench.ts';

describe('Worker', () => {
  test('an attachment starts after the executor, and has stopped before the executor stops', async () => {
    const { worker, executor } = new WorkerBench();
    worker.attach(() => ({
      start: () => void executor.calls.push('start attachment'),
      async stop() {
        await settled();
        executor.calls.push('stop attachment');
      },
    }));
    await worker.start();
    await worker.stop();
    assert.deepEqual(executor.calls, ['start', 'start attachment', 'stop attachment', 'stop']);
  });

  test('a leaving worker finishes its attempts, accepts no new ones, and hands back any that remain', async () => {
    await using bench = await WorkerBench.create();
    await bench.dispatch();
    await bench.dispatch({ runId: 'r2' });
    bench.worker.leave();
    assert.equal(await bench.dispatch({ runId: 'r3' }), 'STOPPING');
    assert.equal(await bench.dispatch(), 'ok', 'an accepted dispatch can be repeated');
    let isIdle = false;
    void bench.worker.idle().then(() => {
      isIdle = true;
    });
    bench.executor.programs[0]?.finish();
    await settled();
    assert.deepEqual([bench.reports.length, isIdle], [1, false]);
    assert.deepEqual(await bench.worker.giveBack(), [{ runId: 'r2', attempt: 1, term: 1 }]);
    assert.deepEqual([bench.reports.length, isIdle, bench.executor.last.kill.aborted], [1, true, true]);
    const named = bench.worker.held().map(({ runId, phase }) => [runId, phase]);
    assert.deepEqual(named, [['r2', 'reporting']], 'it stays listed until the master is told');
  });

  test("the worker tells the master of a program's start only if the program does not finish quickly", async () => {
    await using bench = await WorkerBench.create();
    await bench.dispatch({ runId: 'short' });
    await bench.dispatch({ runId: 'long' });
    bench.clock.advance(START_NOTICE_DELAY_MS - 1);
    bench.executor.programs[0]?.finish();
    await settled();
    assert.deepEqual(bench.started, []);
    bench.clock.advance(1);
    assert.deepEqual(bench.started, [{ runId: 'long', attempt: 1, term: 1, atMs: 1_700_000_000_000 }]);
  });

  test('the worker executes a dispatch and reports the result', async () => {
    await using bench = await WorkerBench.create();
    assert.equal(await bench.dispatch({ domain: 16, parameters: '{"a":1}' }), 'ok');
    assert.deepEqual(bench.executor.last.order, {
      ...aLaunch({ domain: 16, parameters: '{"a":1}' }),
      user: bench.executor.last.order.user,
      filePath: '/shelf/file',
      cpus: [2],
      outputLimitBytes: 100,
      enter: null,
      instrument: null,
    });
    bench.clock.advance(20);
    bench.executor.last.finish({ executionTimeNs: 7 });
    await settled();
    assert.deepEqual(bench.reports, [
      {
        runId: 'r1',
        attempt: 1,
        term: 1,
        state: 'succeeded',
        error: null,
        atMs: 1_700_000_000_020,
        result: {
          pid: 4242,
          exitStatus: 0,
          signal: null,
          stdout: { bytes: Buffer.from('all of it'), truncated: false },
          stderr: { bytes: new Uint8Array(), truncated: false },
          executionTimeNs: 7,
          usage: USAGE,
          neighbours: 0,
          measurement: null,
          warm: false,
          preparedAtMs: 1_699_999_999_998,
          startedAtMs: 1_700_000_000_000,
          cpus: [2],
          enforcement: 'unenforced',
          enforcementReason: 'no CAT here',
          cacheUse: null,
          isolation: FAKE_ISOLATION,
          llc: { ways: 4, wayBytes: 1024, cpuModel: 'Example' },
        },
      },
    ]);
    assert.deepEqual(bench.worker.held(), []);
    assert.deepEqual(bench.clock.pending(), [], 'the time limit is no longer counted');
  });

  test('the worker holds a uid for each attempt until cleanup, and refuses a dispatch if no uid is free', async () => {
    await using bench = await WorkerBench.create();
    assert.equal(await bench.dispatch({ ways: 1 }), 'ok');
    assert.deepEqual([...bench.executor.users], ['r1-1']);
    bench.executor.noUser = 'all are in use';
    assert.equal(await bench.dispatch({ runId: 'r2' }), 'FULL');
    assert.deepEqual(bench.free(), [7, 4], 'its ways are given back');
    bench.executor.noUser = null;
    bench.taskFile = async () => null;
    assert.equal(await bench.dispatch({ runId: 'r3' }), 'NO_TASK_FILE');
    assert.deepEqual([...bench.executor.users], ['r1-1']);
    bench.executor.last.finish();
    await settled();
    assert.deepEqual([...bench.executor.users], []);
  });

  test('the worker reserves cache ways until the program ends, and refuses a dispatch that does not fit', async () => {
    await using bench = await WorkerBench.create();
    assert.equal(await bench.dispatch({ ways: 5 }), 'ok');
    assert.deepEqual(bench.free(), [3, 4]);
    assert.equal(await bench.dispatch({ runId: 'r2', ways: 4 }), 'FULL');
    assert.equal(await bench.dispatch({ runId: 'r3', ways: 3 }), 'ok');
    assert.deepEqual(bench.free(), [0, 4]);
    const shares = bench.worker.capacity().runs.map(({ runId, domain, ways }) => ({ runId, domain, ways }));
    assert.deepEqual(shares, [
      { runId: 'r1', domain: 0, ways: 5 },
      { runId: 'r3', domain: 0, ways: 3 },
    ]);
    const before = bench.changes;
    bench.answer = async () => 'retry';
    bench.executor.programs[0]?.finish();
    await settled();
    assert.ok(bench.changes > before);
    assert.deepEqual(bench.free(), [5, 4], 'a result that waits for a master holds no ways');
    assert.equal(
      await bench.dispatch({ runId: 'r2', ways: 4 }),
      'ok',
      'the same dispatch can be retried after FULL',
    );
  });

  test('the worker never allocates more cache ways than it has, however many dispatches arrive at once', async () => {
    await using bench = await WorkerBench.create();
    const outcomes = await Promise.all(
      Array.from({ length: 10 }, (_, index) => bench.dispatch({ runId: `r${index}`, ways: 3 })),
    );
    assert.equal(outcomes.filter((outcome) => outcome === 'ok').length, 2);
    assert.deepEqual(bench.free(), [2, 4]);
  });

  test('the worker refuses new runs while its disk is full, keeps its current runs, and recovers', async () => {
    await using bench = await WorkerBench.create();
    assert.equal(await bench.dispatch({ runId: 'before' }), 'ok');
    bench.shortage = 'the disk is full';
    assert.equal(await bench.dispatch({ runId: 'after' }), 'DISK_FULL');
    assert.equal(await bench.dispatch({ runId: 'before' }), 'ok', 'it has it already');
    assert.deepEqual(
      bench.worker.held().map(({ runId }) => runId),
      ['before'],
    );
    bench.shortage = null;
    assert.equal(await bench.dispatch({ runId: 'after' }), 'ok');
  });

  test('the worker drops an attempt that hit a full disk without a report, so the run is requeued', async () => {
    await using bench = await WorkerBench.create();
    bench.executor.failure = { code: 'NO_ROOM', message: 'no space left on device' };
    assert.equal(await bench.dispatch(), 'ok');
    assert.deepEqual([bench.worker.held(), bench.reports, bench.free()], [[], [], [8, 4]]);
  });

  test('a dispatch with a bad LLC domain or cache way count, or no file, is refused and reserves nothing', async () => {
    await using bench = await WorkerBench.create();
    assert.equal(await bench.dispatch({ domain: 1 }), 'UNKNOWN_DOMAIN');
    for (const ways of [0, -1, 1.5, Number.NaN, 9]) assert.equal(await bench.dispatch({ ways }), 'FULL');
    bench.taskFile = async () => null;
    assert.equal(await bench.dispatch(), 'NO_TASK_FILE');
    bench.taskFile = async () => {
      throw new Error('mesh is gone');
    };
    assert.equal(await bench.dispatch(), 'NO_TASK_FILE');
    assert.deepEqual(bench.free(), [8, 4]);
    assert.deepEqual(bench.worker.held(), []);
    bench.taskFile = async () => '/shelf/file';
    assert.equal(await bench.dispatch(), 'ok', 'the same dispatch can be retried');
  });

  test('a run with a large event starts only with that event', async () => {
    await using bench = await WorkerBench.create();
    const large = { parameters: null, eventBlob: { sha256: 'e'.repeat(64), size: 3 } };
    assert.equal(await bench.dispatch(large), 'NO_TASK_FILE');
    bench.readEvent = () => Promise.reject(new Error('disk error'));
    assert.deepEqual([await bench.dispatch(large), bench.free()], ['NO_TASK_FILE', [8, 4]]);
    bench.readEvent = async ({ sha256 }) => `"${sha256[0]}"`;
    assert.equal(await bench.dispatch(large), 'ok');
    assert.equal(bench.executor.last.order.job.parameters, '"e"');
  });

  test('the worker executes a repeated dispatch only once, whether it is running or finished', async () => {
    await using bench = await WorkerBench.create();
    assert.deepEqual(await Promise.all([bench.dispatch(), bench.dispatch()]), ['ok', 'ok']);
    assert.equal(await bench.dispatch(), 'ok');
    assert.equal(bench.executor.programs.length, 1);
    bench.executor.last.finish();
    await settled();
    assert.equal(await bench.dispatch(), 'ok');
    assert.equal(bench.executor.programs.length, 1);
    assert.equal(bench.reports.length, 1);
  });

  test('the worker refuses stale dispatches, comparing the Raft term first and then the attempt number', async () => {
    await using bench = await WorkerBench.create();
    assert.equal(await bench.dispatch({ term: 3, attempt: 2 }), 'ok');
    assert.equal(await bench.dispatch({ term: 3, attempt: 1 }), 'STALE');
    assert.equal(await bench.dispatch({ term: 2, attempt: 9 }), 'STALE');
    bench.executor.last.finish();
    await settled();
    assert.equal(await bench.dispatch({ term: 3, attempt: 1 }), 'STALE', 'even after it has finished');
    assert.equal(bench.executor.programs.length, 1);
  });

  test('a newer attempt of a run kills the older attempt, gets its cache ways, and alone is reported', async () => {
    await using bench = await WorkerBench.create();
    assert.equal(await bench.dispatch({ ways: 8 }), 'ok');
    const older = bench.executor.last;
    assert.equal(await bench.dispatch({ ways: 8, term: 2 }), 'ok', 'the same attempt number of another term');
    assert.ok(older.kill.aborted);
    assert.equal(await bench.dispatch({ ways: 7, term: 2, attempt: 2 }), 'ok');
    assert.equal(bench.executor.programs.length, 3);
    assert.deepEqual(bench.worker.held(), [
      { runId: 'r1', attempt: 2, term: 2, domain: 0, ways: 7, phase: 'running' },
    ]);
    bench.executor.last.finish();
    await settled();
    assert.deepEqual(
      bench.reports.map(({ term, attempt, state }) => ({ term, attempt, state })),
      [{ term: 2, attempt: 2, state: 'succeeded' }],
    );
  });

  test('the worker abandons a dispatch that is superseded while it waits for its file', async () => {
    await using bench = await WorkerBench.create();
    const file = Promise.withResolvers<string>();
    const files = [file.promise];
    bench.taskFile = async () => files.shift() ?? '/shelf/file';
    const first = bench.dispatch({ attempt: 1 });
    await settled();
    const second = bench.dispatch({ attempt: 2 });
    await settled();
    assert.equal(bench.executor.programs.length, 0, 'the second waits for the end of the first');
    file.resolve('/shelf/late');
    assert.deepEqual(await Promise.all([first, second]), ['STALE', 'ok']);
    assert.equal(bench.executor.programs.length, 1);
    assert.equal(bench.executor.last.order.attempt, 2);
  });

  test('the worker stops a program at its time limit', async () => {
    await using bench = await WorkerBench.create();
    await bench.dispatch({ timeLimitMs: 1500 });
    bench.clock.advance(1499);
    assert.equal(bench.executor.last.kill.aborted, false);
    bench.clock.advance(1);
    await settled();
    assert.equal(bench.reports[0]?.state, 'timed_out');
    assert.match(bench.reports[0]?.error ?? '', / 1\.5 s/);
    assert.equal(bench.reports[0]?.result?.exitStatus, 137);
  });

  test('the worker keeps the result of a program that ended just before it was stopped', async () => {
    await using bench = await WorkerBench.create();
    await bench.dispatch();
    bench.executor.last.finish({ killed: true });
    assert.equal(bench.worker.cancel('r1', 1), true);
    await settled();
    assert.equal(bench.reports[0]?.state, 'succeeded');
  });

  test('a cancel request stops the named attempt or an older attempt, but never a newer attempt', async () => {
    await using bench = await WorkerBench.create();
    await bench.dispatch({ term: 6, attempt: 2 });
    assert.equal(bench.worker.cancel('r1', 2, 5), false, 'the same number, dispatched by a newer master');
    assert.equal(bench.worker.cancel('r1', 1, 6), false);
    assert.equal(bench.executor.last.kill.aborted, false);
    assert.equal(bench.worker.cancel('r1', 3, 6), true);
    assert.equal(bench.executor.last.kill.aborted, true);
  });

  test('a cancel request stops an attempt that is running or being prepared, and no other attempt', async () => {
    await using bench = await WorkerBench.create();
    await bench.dispatch();
    assert.equal(bench.worker.cancel('r1', 2), false);
    assert.equal(bench.worker.cancel('r2', 1), false);
    assert.equal(bench.worker.cancel('r1', 1), true);
    await settled();
    const file = Promise.withResolvers<string>();
    bench.taskFile = () => file.promise;
    const preparing = bench.dispatch({ runId: 'r2' });
    await settled();
    assert.equal(bench.worker.cancel('r2', 1), true);
    file.resolve('/shelf/file');
    assert.equal(await preparing, 'ok');
    assert.deepEqual(
      bench.reports.map(({ runId, state, result }) => ({ runId, state, pid: result?.pid ?? null })),
      [
        { runId: 'r1', state: 'cancelled', pid: 4242 },
        { runId: 'r2', state: 'cancelled', pid: null },
      ],
    );
  });

  test('the worker reports a different error message for each kind of failure', async () => {
    const cases: [number, string | null, RegExp][] = [
      [3, null, /exit status 3/],
      [127, null, /exit status 127, which usually means/],
      [139, 'SIGSEGV', /ended by SIGSEGV/],
      [137, 'SIGKILL', /not by this node.*memory/],
    ];
    for (const [exitStatus, signal, error] of cases) {
      await using bench = await WorkerBench.create();
      await bench.dispatch();
      bench.executor.last.finish({ exitStatus, signal });
      await settled();
      assert.equal(bench.reports[0]?.state, 'failed');
      assert.equal(bench.reports[0]?.result?.exitStatus, exitStatus);
      assert.match(bench.reports[0]?.error ?? '', error);
    }
    await using greedy = await WorkerBench.create();
    await greedy.dispatch();
    greedy.executor.last.finish({ exitStatus: 137, signal: 'SIGKILL', outOfMemoryAtBytes: 64 * 1024 ** 2 });
    await settled();
    assert.match(greedy.reports[0]?.error ?? '', / 64 MiB.*--memory-limit/);
    await using barred = await WorkerBench.create();
    await barred.dispatch();
    barred.executor.last.finish({ exitStatus: 126, isUnexecuted: true, isNoExec: true });
    await settled();
    assert.match(barred.reports[0]?.error ?? '', /noexec.*--data-dir/);
    await using bench = await WorkerBench.create();
    bench.executor.failure = { code: 'NOT_FOUND', message: 'no such program; install it' };
    assert.equal(await bench.dispatch(), 'ok');
    assert.equal(bench.reports[0]?.state, 'failed');
    assert.equal(bench.reports[0]?.error, 'no such program; install it');
    assert.equal(bench.reports[0]?.result?.exitStatus, 127);
    assert.equal(bench.reports[0]?.result?.pid, null);
    assert.deepEqual(bench.started, []);
  });

  test('the worker retries a report with backoff until a master accepts it', async () => {
    await using bench = await WorkerBench.create();
    const answers: (Delivery | Error)[] = ['retry', new Error('unreachable'), 'retry', 'accepted'];
    bench.answer = async () => {
      const answer = answers.shift();
      if (answer instanceof Error) throw answer;
      return answer ?? 'accepted';
    };
    await bench.dispatch();
    bench.executor.last.finish();
    await settled();
    for (const delayMs of [75, 150, 300]) {
      assert.deepEqual(bench.clock.pending(), [delayMs]);
      assert.equal(bench.worker.held()[0]?.phase, 'reporting');
      bench.clock.advance(delayMs);
      await settled();
    }
    assert.equal(bench.reports.length, 4);
    assert.deepEqual(bench.worker.held(), []);
    assert.deepEqual(bench.clock.pending(), []);
  });

  test('the worker waits at most five seconds between two deliveries of a report', async () => {
    await using bench = await WorkerBench.create();
    bench.answer = async () => 'retry';
    await bench.dispatch();
    bench.executor.last.finish();
    await settled();
    for (let tries = 0; tries < 20; tries++) {
      bench.clock.advance(bench.clock.pending()[0] ?? Number.NaN);
      await settled();
    }
    assert.deepEqual(bench.clock.pending(), [3750]);
  });

  test('the worker drops a report that the master rejects as stale', async () => {
    await using bench = await WorkerBench.create();
    bench.answer = async () => 'stale';
    await bench.dispatch();
    bench.executor.last.finish();
    await settled();
    assert.equal(bench.reports.length, 1);
    assert.deepEqual(bench.worker.held(), []);
  });

  test('the worker serves the output of its attempts', async () => {
    await using bench = await WorkerBench.create();
    bench.answer = async () => 'retry';
    await bench.dispatch();
    const text = (offset: number) => {
      const output = bench.worker.output('r1', 1, 'stdout', offset);
      return output && { text: Buffer.from(output.bytes).toString(), ended: output.ended };
    };
    assert.deepEqual(text(3), { text: 'far', ended: false });
    bench.executor.last.finish();
    await settled();
    assert.deepEqual(text(4), { text: 'of it', ended: true });
    assert.equal(bench.worker.output('r1', 2, 'stdout', 0), null);
  });

  test('a removed node kills all attempts without reporting them, and accepts runs after rejoining', async () => {
    await using bench = await WorkerBench.create();
    assert.equal(await bench.dispatch(), 'ok');
    bench.worker.abandonAll();
    await settled();
    assert.deepEqual([bench.worker.held(), bench.reports], [[], []]);
    assert.equal(await bench.dispatch({ runId: 'another', term: 9 }), 'ok');
    assert.equal(bench.worker.held().length, 1);
  });

  test('the worker kills all attempts without reports when it stops, and refuses further dispatches', async () => {
    await using bench = await WorkerBench.create();
    bench.answer = () => new Promise(() => undefined);
    await bench.dispatch({ runId: 'hangs', ways: 1 });
    bench.executor.last.finish();
    await bench.dispatch({ ways: 1 });
    const reported = bench.reports.length;
    const program = bench.executor.last;
    await Promise.all([bench.worker.stop(), bench.worker.stop()]);
    assert.ok(program.kill.aborted);
    assert.equal(bench.reports.length, reported);
    assert.deepEqual(bench.worker.held(), []);
    assert.equal(await bench.dispatch({ runId: 'r9' }), 'STOPPING');
    assert.deepEqual(bench.executor.calls, ['start', 'stop']);
    assert.deepEqual(bench.clock.pending(), []);
  });
});

test("a run's result includes the mean number of other programs that shared its cache", async () => {
  await using bench = await WorkerBench.create();
  await bench.dispatch();
  await bench.dispatch({ runId: 'r2' });
  for (const program of bench.executor.programs) {
    bench.clock.advance(10);
    program.finish();
    await settled();
  }
  assert.deepEqual(
    bench.reports.map(({ result }) => result?.neighbours),
    [1, 0.5],
  );
});
