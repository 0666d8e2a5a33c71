/** How real routers treat the calls whose payloads stay in gateways. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { QUIET_REPORT_MS } from '../../../../../node/calls/gateway/child/reports.ts';
import { A_FAULT } from '../../../../support/builders/calls.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { until } from '../../../../support/lending-site.ts';
import { NODE_A } from '../../master/runs/scheduling-fixture.ts';
import { gatewayCluster } from './cluster-fixture.ts';

const single = handlerTask('f', { maxInstances: 1 });
const shared = handlerTask('f', { maxInstances: 1, concurrency: 4 });
const ALONE = { ids: [NODE_A] };

test('only the call that has waited for its process is a cold start, and each call is recorded once', async () => {
  using rig = gatewayCluster(single, ALONE);
  const { call, orders } = await rig.gatewayOn(0);
  const coldStarts = [];
  for (let count = 0; count < 4; count++) {
    const started = call(10);
    assert.equal(await rig.outcomeOf(started), 'value');
    coldStarts.push(started.answer?.ok && started.answer.value.coldStartMs);
  }
  assert.deepEqual([coldStarts, orders], [[20, undefined, undefined, undefined], ['run']]);
  await rig.pass(QUIET_REPORT_MS);
  assert.partialDeepStrictEqual(rig.recorded[0], { answer: { value: { coldStartMs: 20, durationMs: 10 } } });
  assert.ok((rig.recorded[0]?.latencyMs ?? 0) >= 30);
  assert.equal(
    rig.recorded.reduce((sum, { count = 1 }) => sum + count, 0),
    4,
  );
});

test('a call whose handler fails to load gets the output as its log tail, if it has asked for one', async () => {
  using rig = gatewayCluster(single, ALONE);
  rig.faults.set(NODE_A, 'damaged');
  const { call, orders } = await rig.gatewayOn(0);
  const calls = [call(10, { wantsLogTail: true }), call(10)];
  await rig.clock.until(() => rig.launched.length > 0);
  rig.launched[0]?.process.print('no module');
  for (const each of calls) await rig.outcomeOf(each);
  const results = calls.map(({ answer }) => (answer?.ok ? answer.value : assert.fail()));
  assert.deepEqual(
    results.map((result) => [
      result.type === 'error' && result.failure,
      result.logTail && String(result.logTail),
    ]),
    [
      ['init', 'no module'],
      ['init', undefined],
    ],
  );
  assert.deepEqual([orders, rig.recorded.length], [['answer', 'answer'], 2]);
});

test('a queued call is dropped if its client leaves, its gateway dies, or its version is deleted', async () => {
  for (const [cause, code] of [
    ['client', 'UNAVAILABLE'],
    ['gateway', 'UNAVAILABLE'],
    ['version', 'NOT_FOUND'],
  ]) {
    using rig = gatewayCluster(single, ALONE);
    const { call, service, orders } = await rig.gatewayOn(0);
    const queued = call(10);
    await settled();
    if (cause === 'client') queued.exchange.close();
    else if (cause === 'gateway') service.close();
    else rig.apply({ type: 'task-delete', taskId: 'f', atMs: 1, keepsVersions: true });
    assert.deepEqual([await rig.outcomeOf(queued), orders, rig.state.started], [code, ['answer'], 0], cause);
  }
});

test('a call that a dead gateway had started is recorded as failed, with its time so far', async () => {
  using rig = gatewayCluster(single, ALONE);
  await rig.warm();
  const { call, service, toDaemon } = await rig.gatewayOn(0);
  call(1000);
  await rig.pass(30);
  toDaemon.isHeld = true;
  service.close();
  await rig.pass(5);
  assert.partialDeepStrictEqual(rig.recorded, [{ latencyMs: 30, answer: { value: { failure: 'crash' } } }]);
  assert.deepEqual([rig.state.started, rig.launched[0]?.process.state], [1, 'ended']);
});

test('a call that a gateway could not start is routed again', async () => {
  using rig = gatewayCluster(single, ALONE);
  await rig.warm();
  const { call, orders } = await rig.gatewayOn(0);
  const process = rig.launched[0]?.process ?? assert.fail();
  const { runId } = process;
  Object.assign(process, { runId: 'unknown to the ports' });
  const started = call(10);
  await settled();
  Object.assign(process, { runId });
  assert.deepEqual([await rig.outcomeOf(started), orders, rig.state.started], ['value', ['run', 'run'], 1]);
  assert.equal(rig.recorded.length, 1);
});

test('the calls of a second gateway and of the daemon reach the pipes of the first, and an error is logged once', async () => {
  using rig = gatewayCluster(shared, ALONE);
  await rig.warm();
  const first = await rig.gatewayOn(0);
  const second = await rig.gatewayOn(0);
  const long = first.call(1000);
  await rig.started(1);
  first.parts.host.isDraining = true;
  assert.equal(await rig.outcomeOf(second.call(10)), 'value');
  assert.equal(await rig.within(300, rig.call(shared)), 'value');
  rig.faults.set(NODE_A, 'throwing');
  assert.equal(await rig.outcomeOf(second.call(10)), A_FAULT.error.type);
  assert.equal(await rig.outcomeOf(long), 'value');
  await rig.pass(QUIET_REPORT_MS);
  assert.deepEqual([second.orders, rig.passed, rig.state.started], [['pass', 'pass'], [], 4]);
  assert.deepEqual([rig.recorded.length, rig.logs.filter(({ stream }) => stream === 'error').length], [4, 1]);
});

/** The function runs on node 0, whose gateway takes links, and a gateway of node 1 has its clients. */
async function remote(options: Parameters<typeof gatewayCluster>[1] = {}) {
  const rig = gatewayCluster(single, options);
  await rig.warm();
  const host = await rig.gatewayOn(0);
  await host.takeLinks();
  return { ...rig, host, entry: await rig.gatewayOn(1) };
}

test('a call to another node goes from gateway to gateway, and the first waits for the link', async () => {
  using rig = await remote();
  const call = rig.entry.call(10, { event: Buffer.from('10.0000') });
  await rig.started(1);
  assert.equal(await rig.outcomeOf(call), 'value');
  assert.partialDeepStrictEqual(call.answer, {
    value: { value: Uint8Array.from(Buffer.from('1')), load: { cpus: 2 } },
  });
  assert.deepEqual([rig.entry.orders, rig.host.orders, rig.passed], [['send'], ['run', 'answer'], []]);
  assert.doesNotMatch(rig.entry.toDaemon.text + rig.host.toDaemon.text, /10\.0000/);
  assert.equal(rig.recorded.length, 1);
});

test('without a link, the daemon sends the call over the mesh', async () => {
  using rig = await remote();
  rig.meshPort.isOffered = false;
  const call = rig.entry.call(10);
  await rig.started(1);
  assert.equal(await rig.outcomeOf(call), 'value');
  assert.deepEqual([rig.entry.orders, rig.host.orders, rig.passed], [['send', 'pass'], [], ['r1']]);
  assert.equal(rig.recorded.length, 1);
});

test('a call whose link breaks may have executed, and is not repeated', async () => {
  using rig = await remote();
  const call = rig.entry.call(1000);
  await rig.started(1);
  rig.host.parts.host.drop(null);
  await until(() => call.outcome !== 'pending');
  await rig.pass(1100);
  assert.deepEqual([call.outcome, rig.entry.orders, rig.state.started], ['NodeLost', ['send'], 1]);
});

test('a gateway gives up a call on a node that is silent after the time limit, and a late result is ignored', async () => {
  using rig = await remote();
  const release = Promise.withResolvers<void>();
  rig.bodies.set('f', () => release.promise);
  const call = rig.entry.call(10);
  await rig.started(1);
  rig.frozen.add(NODE_A);
  rig.host.toDaemon.isHeld = true;
  for (let second = 0; call.outcome === 'pending' && second < 599; second++) {
    rig.clock.advance(1000);
    await settled();
  }
  assert.deepEqual([call.outcome, rig.entry.orders], ['NodeLost', ['send']]);
  release.resolve();
  rig.host.toDaemon.release();
  await rig.pass(100);
  assert.deepEqual([rig.recorded.length, rig.state.started], [1, 1]);
});

test('a gateway executes the calls that its daemon gets from the mesh, or makes itself', async () => {
  using rig = gatewayCluster(single);
  await rig.warm();
  const { address, orders } = await rig.gatewayOn(0);
  rig.gateways.set(NODE_A, address);
  for (const entry of [0, 1]) {
    const call = { outcome: 'pending' };
    void rig.call(single, 10, entry).then((outcome) => Object.assign(call, { outcome }));
    await rig.started(entry + 1);
    assert.notEqual(rig.launched[0]?.process.reader, null, 'the gateway reads the pipes');
    assert.equal(await rig.outcomeOf(call), 'value');
  }
  assert.equal(orders[0], 'run');
  assert.deepEqual(rig.passed, []);
});
