import assert from 'node:assert/strict';
import { test } from 'node:test';
import { UnenforcedPartitions } from '../../../../node/llc/partitions/unenforced.ts';
import { AttemptService } from '../../../../node/worker/attempt-service.ts';
import type { Instrument } from '../../../../node/worker/process/instrument.ts';
import type { AttemptReport } from '../../../../protocols/schema/attempt.ts';
import { fail, type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import type { Measurement } from '../../../../protocols/schema/run.ts';
import type { Measure } from '../../../../protocols/schema/task.ts';
import { dispatchOf } from '../../../support/builders/entities.ts';
import { FakeClock, settled } from '../../../support/fake-clock.ts';
import { silentLogger } from '../../../support/silent-logger.ts';
import { FakeExecutor } from './fakes.ts';

const MEASURE: Measure = { profiler: 'cachegrind', ways: 7, wayBytes: 1024 };
const READ: Measurement = {
  seconds: 2,
  counts: { cycles: 2e9, iRefs: 1, l1Misses: 2, llMisses: 3 },
  processes: null,
};

/** Returns the report of a profiling run whose program exits with `exitStatus`. */
async function measuredRun(
  reading: Outcome<Measurement, string>,
  exitStatus = 0,
  instrumentOf?: (measure: Measure) => Outcome<Instrument, string>,
): Promise<{ readonly report: AttemptReport; readonly executor: FakeExecutor }> {
  const executor = new FakeExecutor();
  const reported = Promise.withResolvers<AttemptReport>();
  const instrument: Instrument = {
    wrap: async (command) => command,
    collect: async () => undefined,
    reading: () => reading,
  };
  const topology = {
    domains: [{ id: 0, cpus: [0], ways: 8, wayBytes: 1024 }],
    source: 'sysfs',
    cpuModel: '',
  } as const;
  const onChange = (): void => undefined;
  const dependencies = {
    clock: new FakeClock(0),
    random: { next: () => 0.5, id: () => 'id' },
    logger: silentLogger,
    topology,
    executor,
    partitions: new UnenforcedPartitions({ reason: 'a test' }, { topology, onChange }),
    instrument:
      instrumentOf ??
      ((measure: Measure) => {
        assert.deepEqual(measure, MEASURE);
        return succeed(instrument);
      }),
    shortage: () => null,
    taskFile: async () => '/shelf/file',
    onChange,
    deliverStarted: () => undefined,
    deliverReport: async (report: AttemptReport) => {
      reported.resolve(report);
      return 'accepted' as const;
    },
  };
  await using worker = new AttemptService({}, dependencies);
  await worker.start();
  await worker.dispatch(dispatchOf({ ways: 1, measure: MEASURE }));
  await settled();
  const [program] = executor.programs;
  assert.equal(program?.order.instrument, program && instrument);
  program?.finish({ exitStatus });
  return { report: await reported.promise, executor };
}

test("a profiler's measurement is included in the run's result", async () => {
  const { report } = await measuredRun(succeed(READ));
  assert.equal(report.state, 'succeeded');
  assert.deepEqual(report.result?.measurement, READ);
});

test('a run that could not be measured fails with the reason, and keeps its output', async () => {
  const { report } = await measuredRun(fail('valgrind left no counts'));
  assert.equal(report.state, 'failed');
  assert.match(report.error ?? '', /: valgrind left no counts$/);
  assert.equal(Buffer.from(report.result?.stdout.bytes ?? []).toString(), 'all of it');
});

test('an invalid measurement fails the run instead of making its report undeliverable', async () => {
  const { report } = await measuredRun(succeed({ ...READ, seconds: -1 }));
  assert.equal(report.state, 'failed');
  assert.match(report.error ?? '', /"result\.measurement\.seconds"/);
  assert.equal(report.result, null);
});

test('a program that failed gets no measurement', async () => {
  const { report } = await measuredRun(succeed(READ), 3);
  assert.equal(report.state, 'failed');
  assert.match(report.error ?? '', /exit status 3/);
  assert.equal(report.result?.measurement ?? null, null);
});

test('a profiling run fails without starting if the profiler is unavailable', async () => {
  const why = "this node can't measure by cachegrind";
  const { report, executor } = await measuredRun(succeed(READ), 0, () => fail(why));
  assert.deepEqual([report.state, report.error, executor.programs.length], ['failed', why, 0]);
});
