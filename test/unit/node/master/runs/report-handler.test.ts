import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import {
  ReportHandler,
  type ReportHandlerDependencies,
} from '../../../../../node/master/runs/report-handler.ts';
import { type AttemptReport, VERSION_REPLACED } from '../../../../../protocols/schema/attempt.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import type { RunResult } from '../../../../../protocols/schema/run.ts';
import { dispatchOf, peerId, resultOf } from '../../../../support/builders/entities.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { spec, stateWithTask } from '../../cluster/state/fixtures.ts';

const [WORKER, LIAR] = ['worker', 'liar'].map(peerId) as [string, string];
const { runId, attempt, term } = dispatchOf();
const FENCE = { runId, attempt, term, atMs: 1 };
const REPORT: AttemptReport = { ...FENCE, state: 'succeeded', result: null, error: null };

const largeOutput = (byte: number) => ({ bytes: new Uint8Array(100_000).fill(byte), truncated: false });
const largeReport = (byte: number, fence = FENCE): AttemptReport => ({
  ...fence,
  state: 'succeeded',
  error: null,
  result: { ...resultOf(), stdout: largeOutput(byte), stderr: largeOutput(byte + 100) },
});

/** A handler with one run that is placed on WORKER. `replicate` can be made to block or to fail. */
function handlerWith(replicate: ReportHandlerDependencies['replicate'], mayMove = false) {
  const { stateStore, apply } = stateWithTask();
  const proposed: string[] = [];
  const ingested: string[] = [];
  const handler = new ReportHandler({
    outputs: { take: async () => succeed(null) },
    stateStore,
    propose: async (command: Command) => {
      proposed.push(command.type);
      return succeed(apply(command));
    },
    blobStore: {
      ingest: async (content) => {
        const hash = createHash('sha256');
        for await (const chunk of content) hash.update(chunk);
        const sha256 = hash.digest('hex');
        ingested.push(sha256);
        return succeed({ sha256, size: 1 });
      },
      open: async () => null,
    },
    replicate,
    mayMove: () => mayMove,
    clock: new FakeClock(),
    logger: silentLogger,
  });
  const assignment = { node: WORKER, domain: 0, ways: 1, term, attempt, atMs: 1 };
  apply({ type: 'run-create', spec: spec(runId), assignment });
  return { handler, stateStore, apply, proposed, ingested };
}

test('a successful speculative attempt finishes the run, and a failed one leaves the run unchanged', async () => {
  const { handler, stateStore, apply } = handlerWith(async () => succeed(undefined));
  const assignment = { node: WORKER, domain: 0, ways: 1, term, attempt, atMs: 1 };
  for (const [id, state] of [
    ['lucky', 'succeeded'],
    ['unlucky', 'failed'],
  ] as const) {
    const first = { ...assignment, node: LIAR };
    apply({ type: 'run-create', spec: spec(id, { race: true }), assignment: first });
    const rival = spec(`rival of ${id}`, { rivalOf: { runId: id, expectedMs: 1 } });
    apply({ type: 'run-create', spec: rival, assignment });
    const told = await handler.report(WORKER, { ...REPORT, runId: rival.id, state });
    assert.equal(told.type, 'ok');
    assert.equal(stateStore.run(rival.id)?.state, state);
  }
  assert.deepEqual(
    [stateStore.run('lucky')?.state, stateStore.run('unlucky')?.state],
    ['succeeded', 'assigned'],
  );
  assert.equal((await handler.report(LIAR, { ...REPORT, runId: 'lucky' })).type, 'refused');
});

test('a stale report is neither stored nor proposed', async () => {
  const { handler, apply, proposed, ingested } = handlerWith(async () => succeed(undefined));
  const late = { ...FENCE, term: term + 1 };
  assert.equal((await handler.started(WORKER, late)).type, 'refused');
  assert.equal((await handler.report(WORKER, largeReport(1, late))).type, 'refused');
  assert.equal((await handler.started(WORKER, FENCE)).type, 'ok');
  assert.equal((await handler.started(WORKER, FENCE)).type, 'refused');
  assert.deepEqual([proposed, ingested], [['run-start'], []]);
  apply({ type: 'run-requeue', runId, attempt: FENCE.attempt, reason: 'node lost', atMs: 3 });
  assert.equal((await handler.report(WORKER, largeReport(1))).type, 'refused');
  assert.deepEqual([proposed, ingested], [['run-start'], []]);
});

test('the output of a cancelled run is recorded once, and the run stays cancelled', async () => {
  const { handler, stateStore, apply, proposed } = handlerWith(async () => succeed(undefined), true);
  assert.equal((await handler.started(WORKER, FENCE)).type, 'ok');
  apply({ type: 'run-cancel', runId, atMs: 3 });
  const cancelled = stateStore.run(runId);
  assert.equal((await handler.started(WORKER, FENCE)).type, 'refused');
  assert.equal((await handler.givenBack(WORKER, FENCE)).type, 'refused');
  assert.equal((await handler.report(LIAR, largeReport(1))).type, 'refused');
  assert.equal(
    (await handler.report(WORKER, { ...REPORT, state: 'cancelled' })).type,
    'refused',
    'a report without a result adds nothing',
  );
  const report = { ...largeReport(1), state: 'cancelled', elsewhere: true } as const;
  assert.equal((await handler.report(WORKER, report)).type, 'ok');
  assert.equal((await handler.report(WORKER, report)).type, 'refused');
  const run = stateStore.run(runId);
  assert.equal(run?.result?.stdout.kind, 'blob');
  const { result, startedAtMs } = run ?? assert.fail();
  assert.deepEqual(run, { ...cancelled, result, startedAtMs });
  assert.deepEqual(proposed, ['run-start', 'run-result']);
});

test('a run that a node could not start moves to another node if possible, without using an attempt', async () => {
  const report = { ...REPORT, state: 'failed', error: 'no python3', elsewhere: true } as const;
  for (const mayMove of [true, false]) {
    const { handler, stateStore, proposed } = handlerWith(async () => succeed(undefined), mayMove);
    assert.equal((await handler.report(WORKER, report)).type, 'ok');
    const run = stateStore.run(runId);
    assert.deepEqual(proposed, [mayMove ? 'run-requeue' : 'run-finish']);
    assert.equal(run?.error, 'no python3');
    const expected = mayMove ? ['queued', 1, [WORKER]] : ['failed', undefined, undefined];
    assert.deepEqual([run?.state, run?.excused, run?.unfit], expected);
  }
});

test("a run's timestamps stay in order when the clocks of its node and masters differ", async () => {
  const { handler, stateStore, apply } = handlerWith(async () => succeed(undefined));
  const assignment = { node: WORKER, domain: 0, ways: 1, term, attempt, atMs: 1 };
  const createdAtMs = new FakeClock().nowMs() + 60_000;
  apply({ type: 'run-create', spec: spec('later', { createdAtMs }), assignment });
  const fence = { ...FENCE, runId: 'later' };
  assert.equal((await handler.started(WORKER, fence)).type, 'ok');
  assert.equal(stateStore.run('later')?.startedAtMs, createdAtMs);
  assert.equal((await handler.report(WORKER, largeReport(1, fence))).type, 'ok');
  const run = stateStore.run('later');
  const times = [run?.startedAtMs, run?.result?.startedAtMs, run?.finishedAtMs];
  assert.deepEqual(times, [createdAtMs, createdAtMs, createdAtMs]);
});

test("clock skew on a node shifts a run's timestamps but not its durations", async () => {
  const now = new FakeClock().nowMs();
  const told = async (result: Partial<RunResult>) => {
    const { handler, stateStore, apply } = handlerWith(async () => succeed(undefined));
    const assignment = { node: WORKER, domain: 0, ways: 1, term, attempt, atMs: now - 100 };
    apply({ type: 'run-create', spec: spec('timed', { createdAtMs: now - 200 }), assignment });
    const report = largeReport(1, { ...FENCE, runId: 'timed' });
    const { stdout, stderr } = report.result ?? assert.fail();
    const whole = { ...resultOf({ executionTimeNs: 50e6, ...result }), stdout, stderr };
    assert.equal((await handler.report(WORKER, { ...report, result: whole })).type, 'ok');
    const run = stateStore.run('timed');
    assert.deepEqual([run?.startedAtMs, run?.finishedAtMs], [run?.result?.startedAtMs, now]);
    return [run?.result?.preparedAtMs, run?.result?.startedAtMs].map((atMs) => (atMs ?? Number.NaN) - now);
  };
  const at = (preparedAtMs: number, startedAtMs: number) =>
    told({ preparedAtMs: now + preparedAtMs, startedAtMs: now + startedAtMs });
  assert.deepEqual(await at(-70, -60), [-70, -60], 'no skew');
  assert.deepEqual(await at(-5_070, -5_060), [-100, -90], 'behind: prepared when it was placed');
  assert.deepEqual(await at(4_930, 4_940), [-60, -50], 'ahead: finished when it was reported');
  assert.deepEqual(await at(4_940, -now), [-50, -50], 'started before it was prepared');
  assert.deepEqual(await at(-now, 4_940), [-100, -50], 'prepared for half a century');
  assert.deepEqual(await told({ executionTimeNs: Number.MAX_SAFE_INTEGER }), [-100, -100]);
  const { preparedAtMs: _, ...older } = resultOf({ startedAtMs: now + 7 });
  assert.equal((await told({ ...older, executionTimeNs: 50e6 }))[1], -50);
});

test('only the assigned node can return a run, which is requeued without using an attempt', async () => {
  const { handler, stateStore } = handlerWith(async () => succeed(undefined));
  assert.equal((await handler.givenBack(LIAR, FENCE)).type, 'refused');
  assert.equal((await handler.givenBack(WORKER, FENCE)).type, 'ok');
  const run = stateStore.run(runId);
  assert.deepEqual([run?.state, run?.attempts, run?.excused], ['queued', 1, 1]);
});

test('only one of several concurrent reports for a run is handled', async () => {
  const gate = Promise.withResolvers<void>();
  const { handler, proposed, ingested } = handlerWith(async () => succeed(await gate.promise));
  const first = handler.report(WORKER, largeReport(0));
  const others = await Promise.all([1, 2, 3, 4].map((byte) => handler.report(WORKER, largeReport(byte))));
  assert.ok(others.every(({ type }) => type === 'not-master'));
  gate.resolve();
  assert.equal((await first).type, 'ok');
  assert.deepEqual([proposed, ingested.length], [['run-finish'], 2]);
});

test('a report is not proposed if the run was requeued while its output was being stored', async () => {
  const { handler, apply, proposed } = handlerWith(async () => {
    apply({ type: 'run-requeue', runId, attempt: FENCE.attempt, reason: 'node lost', atMs: 3 });
    return succeed(undefined);
  });
  assert.equal((await handler.report(WORKER, largeReport(0))).type, 'refused');
  assert.deepEqual(proposed, []);
});

test('while replication fails, a worker may repeat its report but cannot keep storing new outputs', async () => {
  let isFull = true;
  const full = fail({ code: 'UNAVAILABLE', message: 'full', retryAfterSeconds: 1 } as const);
  const { handler, ingested } = handlerWith(async () => (isFull ? full : succeed(undefined)));
  for (let i = 0; i < 20; i++)
    assert.equal((await handler.report(WORKER, largeReport(0))).type, 'not-master');
  assert.equal(new Set(ingested).size, 1);
  for (let i = 1; i < 100; i++) await handler.report(WORKER, largeReport(i));
  assert.ok(new Set(ingested).size <= 3, `${new Set(ingested).size} outputs of one attempt were stored`);
  isFull = false;
});

test('only the assigned node can report on an attempt', async () => {
  const { stateStore, apply } = stateWithTask();
  const proposed: string[] = [];
  const propose = async (command: Command) => {
    proposed.push(command.type);
    return succeed(apply(command));
  };
  const handler = new ReportHandler({
    outputs: { take: async () => succeed(null) },
    stateStore,
    propose,
    blobStore: { ingest: async () => fail({ code: 'DISK', message: 'none' }), open: async () => null },
    replicate: async () => succeed(undefined),
    mayMove: () => false,
    clock: new FakeClock(),
    logger: silentLogger,
  });
  const assignment = { node: WORKER, domain: 0, ways: 1, term, attempt, atMs: 1 };
  apply({ type: 'run-create', spec: spec(runId), assignment });
  for (const answer of [await handler.started(LIAR, FENCE), await handler.report(LIAR, REPORT)])
    assert.ok(answer.type === 'refused' && answer.code === 'STALE');
  for (const other of [attempt - 1, attempt + 1]) {
    const answers = [
      await handler.started(WORKER, { ...FENCE, attempt: other }),
      await handler.report(WORKER, { ...REPORT, attempt: other }),
    ];
    for (const answer of answers) assert.ok(answer.type === 'refused' && answer.code === 'STALE');
  }
  assert.deepEqual([proposed, stateStore.run(runId)?.state], [[], 'assigned']);
  assert.equal((await handler.started(WORKER, FENCE)).type, 'ok');
  assert.equal((await handler.report(WORKER, REPORT)).type, 'ok');
  assert.equal(stateStore.run(runId)?.state, 'succeeded');
});

test("a run's result stores the number of runs that executed alongside it", async () => {
  const { handler, stateStore } = handlerWith(async () => succeed(undefined));
  await handler.report(WORKER, {
    ...largeReport(1),
    result: { ...(largeReport(1).result ?? assert.fail()), neighbours: 1.5 },
  });
  assert.deepEqual(
    [stateStore.run(runId)?.state, stateStore.run(runId)?.result?.neighbours],
    ['succeeded', 1.5],
  );
});

test('a one-off command that a stopping node returns is lost, because it may have started', async () => {
  const { handler, stateStore, apply } = handlerWith(async () => succeed(undefined));
  const assignment = { node: WORKER, domain: 0, ways: 1, term, attempt, atMs: 1 };
  apply({ type: 'run-create', spec: spec('once', { purpose: 'exec', argv: ['migrate'] }), assignment });
  await handler.givenBack(WORKER, { ...FENCE, runId: 'once' });
  assert.equal(stateStore.run('once')?.state, 'lost');
});

test("a run's logs are pushed within its tenant's share", async () => {
  const charges: unknown[] = [];
  const { handler, apply } = handlerWith(async (_, charge) => succeed(void charges.push(charge)));
  const assignment = { node: WORKER, domain: 0, ways: 1, term, attempt, atMs: 1 };
  apply(putTenant('acme'));
  apply({ type: 'run-create', spec: spec('theirs', { tenant: 'acme' }), assignment });
  await handler.report(WORKER, largeReport(1, { ...FENCE, runId: 'theirs' }));
  assert.deepEqual(charges, Array(2).fill({ tenant: 'acme', size: 100_000 }));
});

test('a run whose version was replaced on its node returns to the queue, and may use that node again', async () => {
  const { handler, stateStore } = handlerWith(async () => succeed(undefined));
  await handler.report(WORKER, { ...REPORT, state: 'failed', error: VERSION_REPLACED, elsewhere: true });
  const { state, excused, unfit } = stateStore.run(runId) ?? assert.fail();
  assert.deepEqual({ state, excused, unfit }, { state: 'queued', excused: 1, unfit: undefined });
});

test('a program cannot have itself repeated by claiming that its version was replaced', async () => {
  const { handler, stateStore } = handlerWith(async () => succeed(undefined));
  await handler.report(WORKER, { ...REPORT, state: 'failed', error: VERSION_REPLACED });
  assert.equal(stateStore.run(runId)?.state, 'failed');
});
