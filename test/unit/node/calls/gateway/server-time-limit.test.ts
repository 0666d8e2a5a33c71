/** The time limit of a web server's requests, on a real site. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PausedTime } from '../../../../../node/base/lib/paused-time.ts';
import {
  MAX_CLIENT_WAIT_MS,
  ServerTimeLimit,
} from '../../../../../node/calls/gateway/loans/server-time-limit.ts';
import { budgetOf } from '../../../../../node/calls/host/budget.ts';
import { siteWorkload } from '../../../../../node/worker/workload.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { lendingSite, TIME_LIMIT_MS, until } from '../../../../support/lending-site.ts';

type Rig = Awaited<ReturnType<typeof lendingSite>>;
const STEP_MS = TIME_LIMIT_MS - 1000;

async function siteWith(settings: { timeLimitMs?: number } = {}) {
  const rig = await lendingSite();
  const { deployment } = rig.dispatch;
  rig.site.setWorkload(siteWorkload(rig.dispatch, { ...(deployment && { deployment }), settings }));
  return rig;
}

/** Lets the server send a byte, after a pause that is shorter than the limit. */
async function trickle(rig: Rig, call: ReturnType<Rig['call']>, count: number) {
  const { response } = await rig.arrived(0);
  for (let sent = 0; sent < count && call.outcome === 'pending'; sent++) {
    const { length } = call.stream.body;
    response.write('a');
    await until(() => call.stream.body.length > length || call.outcome !== 'pending');
    rig.clock.advance(STEP_MS);
    rig.site.review();
    await settled();
  }
  return response;
}

for (const path of ['standing loan', 'granted loan'] as const)
  test(`a steady download outlasts the default time limit (${path})`, async () => {
    using rig = await siteWith();
    const gateway = rig.gateway();
    const call = path === 'granted loan' ? gateway.queue('a') : gateway.call('a');
    (await trickle(rig, call, 5)).end();
    await until(() => call.outcome !== 'pending');
    assert.equal(call.outcome, 'value');
    assert.equal(call.stream.body, 'aaaaa');
  });

test('a time limit that was given covers the whole response', async () => {
  using rig = await siteWith({ timeLimitMs: TIME_LIMIT_MS });
  const call = rig.call('a');
  await trickle(rig, call, 5);
  assert.equal(call.outcome, 'Sandbox.Timedout');
  assert.equal(call.stream.body, 'aa');
});

test('a steady upload outlasts the default time limit, and the server then has that long to respond', async () => {
  using rig = await siteWith();
  const call = rig.call('a', { method: 'PUT', input: 'body' });
  const { request } = await rig.arrived(0);
  for (let sent = 1; sent <= 3; sent++) {
    rig.clock.advance(STEP_MS);
    call.stream.input.write('a');
    await until(() => request.readableLength === sent);
  }
  call.stream.input.end();
  await until(() => request.complete);
  await rig.clock.pass(TIME_LIMIT_MS - 1);
  assert.equal(call.outcome, 'pending');
  await rig.clock.pass(1);
  assert.equal(call.outcome, 'Sandbox.Timedout');
});

test('inactivity ends a response, and is a fault only if a finite body stalls', async () => {
  for (const [type, outcome] of [
    ['text/plain', 'Sandbox.Timedout'],
    ['text/event-stream', 'value'],
  ] as const) {
    using rig = await siteWith();
    const call = rig.call('a');
    (await rig.arrived(0)).response.setHeader('content-type', type).write('a');
    await until(() => call.stream.body);
    await rig.clock.pass(TIME_LIMIT_MS);
    assert.equal(call.outcome, outcome);
    assert.equal(call.stream.isEnded, false);
    assert.equal(rig.resident.state, 'running');
  }
});

test('a response waits longer for a slow client, which is no fault of the function', async () => {
  using rig = await siteWith();
  const call = rig.call('a');
  call.stream.hasRoom = false;
  (await rig.arrived(0)).response.write('a');
  await until(() => call.stream.body);
  rig.clock.advance(MAX_CLIENT_WAIT_MS - 1);
  await settled();
  assert.equal(call.outcome, 'pending');
  await rig.clock.pass(1);
  assert.equal(call.outcome, 'value');
});

test('pauses of the process, and the wait for a client, are no inactivity', () => {
  const clock = new FakeClock();
  const pauses = new PausedTime(clock);
  let expiredAtMs: number | null = null;
  const startMs = clock.monotonicMs();
  const limit = new ServerTimeLimit({ clock, pauses, timeLimitMs: 100, limitsInactivity: true }, () => {
    expiredAtMs = clock.monotonicMs() - startMs;
  });
  limit.setHeld(true);
  clock.advance(250);
  limit.setHeld(false);
  pauses.record(true);
  clock.advance(500);
  pauses.record(false);
  clock.advance(1000);
  assert.equal(expiredAtMs, 850);
});

test('an active response does not block a deletion, a drain, or other work under a limit', async () => {
  const rules = { concurrency: 4, isLimited: false, isReserved: false };
  for (const [changes, processes, stoppedAfterSteps] of [
    [{ isLimited: true }, 0, 3],
    [{ isReserved: true }, 0, 3],
    [{ isDrained: true }, 0, 3],
    [{ isLimited: true }, 1, 5],
    [{}, 0, null],
  ] as const) {
    using rig = await siteWith();
    const call = rig.call('a');
    await rig.arrived(0);
    rig.site.setBudget({ ...budgetOf([], { ...rules, ...changes }), processes });
    await trickle(rig, call, (stoppedAfterSteps ?? 9) - 1);
    assert.equal(rig.resident.state, 'running');
    await trickle(rig, call, 1);
    assert.equal(rig.resident.state === 'running', stoppedAfterSteps === null);
  }
});
