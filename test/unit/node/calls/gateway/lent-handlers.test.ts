import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GRID_MS } from '../../../../../node/base/lib/grid.ts';
import { CALLS_PER_REPORT, REPORT_MS } from '../../../../../node/calls/gateway/call-groups.ts';
import { LONG_REPORT } from '../../../../../node/calls/gateway/loans/loan-tally.ts';
import { LOAN_IDLE_MS } from '../../../../../node/calls/host/types.ts';
import { instanceWorkload } from '../../../../../node/worker/workload.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { lendingSite, TIME_LIMIT_MS } from '../../../../support/lending-site.ts';

const OWN = { class: 'guaranteed', ways: 5, mask: 0x1f, enforcement: 'enforced' } as const;
const SHARED = { class: 'shared', ways: 8, mask: 0xff, enforcement: 'shared' } as const;

/** A gateway has two long calls on the only process when the daemon gets a call for its third slot. */
async function sharing() {
  const rig = await lendingSite({ runtime: 'node', concurrency: 3 });
  const { call, loans } = rig.gateway();
  const stream = call('stream');
  const slow = call('slow');
  await settled();
  rig.resident.write('stream', 'head', 'text/plain');
  const own = rig.call('own');
  await settled();
  const sent = () => rig.pipes.sent.map((frame) => frame.split(' ')[0]);
  assert.deepEqual(sent(), ['stream', 'slow', 'own']);
  return { ...rig, loans, stream, slow, own, sent };
}

test('long calls in a gateway keep only their own slots, and the daemon passes its calls to that gateway', async () => {
  using rig = await sharing();
  const { resident, stream, slow, own, sent } = rig;
  rig.call('next');
  await rig.clock.pass(20);
  assert.deepEqual([sent().length, rig.passed], [3, ['own g1']]);
  resident.write('stream', 'data', 'one');
  resident.write('slow', 'stdout', 'line');
  resident.write('slow', 'value', '1');
  await settled();
  assert.deepEqual([stream.stream.body, slow.outcome, sent().at(-1)], ['one', 'value', 'next']);
  stream.stream.producer?.onCancel();
  await settled();
  assert.match(rig.pipes.sent.at(-1) ?? '', /^stream cancel/);
  for (const id of ['stream', 'own', 'next']) resident.write(id, 'value', '1');
  await settled();
  assert.deepEqual([stream.outcome, own.outcome, rig.logOf('slow')], ['value', 'value', 'line']);
  await rig.clock.pass(LOAN_IDLE_MS.bestEffort + 3 * GRID_MS);
  assert.deepEqual([rig.loans.size, rig.site.hasWork, resident.state], [1, false, 'frozen']);
});

test('on standing and granted loans alike, output belongs to a call only if the process has no other', async () => {
  using rig = await sharing();
  rig.resident.write('slow', 'value', '1');
  rig.print('unknown\n');
  rig.resident.write('own', 'value', '1');
  rig.print('known\n');
  await rig.clock.pass(REPORT_MS);
  assert.deepEqual([rig.logOf(null), rig.logOf('own'), rig.logOf('stream')], ['unknown\n', '', 'known\n']);
});

test('calls on standing and granted loans fail with their process, and retire it at their time limit', async () => {
  using crashed = await sharing();
  crashed.resident.exit();
  await settled();
  assert.deepEqual(
    [crashed.slow.outcome, crashed.own.outcome, crashed.loans.size],
    ['Runtime.ExitError', 'Runtime.ExitError', 0],
  );
  using stuck = await sharing();
  stuck.resident.write('own', 'value', '1');
  stuck.clock.advance(TIME_LIMIT_MS);
  await settled();
  assert.deepEqual([stuck.slow.outcome, stuck.resident.state], ['Sandbox.Timedout', 'ended']);
});

test('a guaranteed call in a gateway waits for its ways, and reports the worst cache that it had', async () => {
  using rig = await lendingSite({ runtime: 'node', concurrency: 1, order: { guaranteedWays: 4 } });
  const written = Promise.withResolvers<void>();
  rig.cache.written = written.promise;
  const { call } = rig.gateway();
  const finish = async (
    started: ReturnType<typeof call>,
    ...changes: Parameters<typeof rig.setCache>[0][]
  ) => {
    await settled();
    for (const change of changes) rig.setCache(change);
    await settled();
    rig.resident.write(rig.pipes.sent.at(-1)?.split(' ')[0] ?? '', 'value', '1');
    await settled();
    return started.cache;
  };
  const first = call('a');
  await settled();
  assert.deepEqual(rig.pipes.sent, []);
  rig.setCache(OWN);
  written.resolve();
  assert.deepEqual(await finish(first), OWN);
  assert.deepEqual(await finish(call('b'), { ...OWN, sharers: 2 }, OWN), { ...OWN, sharers: 2 });
  assert.deepEqual(await finish(call('c'), SHARED), { ...OWN, class: 'shared', enforcement: 'shared' });
  rig.clock.advance(REPORT_MS - 1);
  assert.deepEqual(await finish(call('d')), SHARED);
  rig.setCache(OWN, false);
  await rig.clock.pass(1);
  assert.deepEqual(await finish(call('e')), OWN);
  await rig.clock.pass(LOAN_IDLE_MS.bestEffort + REPORT_MS);
  assert.deepEqual([rig.cache.spans, rig.cache.watchers.size], [0, 0]);
});

test('a busy process reports all of its calls, but less often than a quiet one', async () => {
  using rig = await lendingSite({ runtime: 'node', concurrency: 1 });
  const { call } = rig.gateway();
  /** Makes calls at both ends of a period, so that the process stays lent. Returns the calls that were reported. */
  const period = async (calls: number) => {
    for (let index = 0; index < calls; index++) {
      if (index === calls - 1) await rig.clock.pass(REPORT_MS - 1);
      call('a');
      await settled();
      rig.resident.write('a', 'value', '1');
      await settled();
    }
    await rig.clock.pass(1);
    return rig.reported.splice(0).reduce((sum, use) => sum + use.calls, 0);
  };
  const quiet = LONG_REPORT.calls - 1;
  const busy = LONG_REPORT.calls;
  const reported: number[] = [];
  for (const calls of [quiet, busy, busy, busy, busy, busy]) reported.push(await period(calls));
  assert.deepEqual(reported, [quiet, 0, 0, 0, 4 * busy, 0]);
  await rig.clock.pass(LONG_REPORT.periodMs);
  assert.equal(
    rig.reported.reduce((sum, use) => sum + use.calls, 0),
    busy,
    'at the end of its period',
  );
});

test('a gateway measures the CPU time of warm calls, only for a function with a curve', async () => {
  for (const [order, samples] of [
    [{ slowdowns: [2, 1] }, Array(2).fill({ inputSize: 3, cpuMs: 6, cache: OWN, wasAlone: true })],
    [{}, []],
  ] as const) {
    using rig = await lendingSite({ runtime: 'node', concurrency: 1, order });
    rig.setCache(OWN);
    const { call } = rig.gateway();
    for (const id of ['a', 'b', 'c']) {
      call(id);
      await settled();
      await rig.clock.pass(20);
      rig.cache.cpuMs += 6;
      rig.resident.write(id, 'value', '1');
      await rig.clock.pass(GRID_MS - 20);
    }
    assert.deepEqual(rig.site.takeSamples(), samples);
  }
});

test('a loan is recalled when the need of its function changes', async () => {
  using rig = await lendingSite({ runtime: 'node', concurrency: 1, order: { guaranteedWays: 4 } });
  const { call, loans } = rig.gateway();
  call('a');
  await settled();
  rig.resident.write('a', 'value', '1');
  for (const [guaranteedWays, count] of [
    [4, 1],
    [6, 0],
  ] as const) {
    rig.site.setWorkload(instanceWorkload({ ...rig.dispatch, guaranteedWays }));
    await settled();
    assert.equal(loans.size, count);
  }
});

test('occasional calls are reported when the gateway wakes anyway, and frequent ones sooner', async () => {
  for (const [calls, isEarly] of [
    [2, false],
    [2 * CALLS_PER_REPORT, true],
  ] as const) {
    using rig = await lendingSite({ runtime: 'node', concurrency: 1 });
    await rig.clock.pass(GRID_MS - (rig.clock.monotonicMs() % GRID_MS));
    const { call } = rig.gateway();
    for (let index = 0; index < calls; index++) call(`c${index}`);
    await settled();
    rig.resident.write('c0', 'stdout', 'line\n');
    await rig.clock.pass(REPORT_MS);
    assert.equal(rig.logOf('c0') !== '', isEarly);
    await rig.clock.pass(GRID_MS);
    assert.equal(rig.logOf('c0'), 'line\n');
  }
});

test("a gateway reports a call's input size for as long as the call runs", async () => {
  using rig = await lendingSite({ runtime: 'node', concurrency: 2 });
  const { call } = rig.gateway();
  call('large', null, { event: Buffer.from('{"n":900}') });
  call('small');
  const reportedSize = async () => {
    await settled();
    await rig.clock.pass(TIME_LIMIT_MS / 3);
    return rig.reported.at(-1)?.inputSize;
  };
  assert.equal(await reportedSize(), 900);
  rig.resident.write('large', 'value', '1');
  assert.equal(await reportedSize(), 3);
});
