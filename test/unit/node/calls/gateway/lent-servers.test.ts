import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { test } from 'node:test';
import { GRID_MS } from '../../../../../node/base/lib/grid.ts';
import { REPORT_MS } from '../../../../../node/calls/gateway/call-groups.ts';
import { DEMAND_MS } from '../../../../../node/calls/gateway/loans/borrowed.ts';
import { EXIT_WAIT_MS } from '../../../../../node/calls/gateway/loans/server-call.ts';
import { HEADINGS, LATE_OUTPUT_MS } from '../../../../../node/calls/host/server-log.ts';
import { IDLE_MS } from '../../../../../node/worker/exec/resident/server-port.ts';
import { AFTER_RESPONSE_MS } from '../../../../../node/worker/handlers/after-response.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { lendingSite, TIME_LIMIT_MS, until } from '../../../../support/lending-site.ts';

test("standing loans and queued calls share a server's slots, and never exceed its concurrency", async () => {
  using rig = await lendingSite();
  const first = rig.gateway();
  const second = rig.gateway();
  const calls = [first.call('a'), first.call('b'), second.call('c'), rig.call('d')];
  await rig.arrived(3);
  assert.deepEqual([first.loans.size, second.loans.size], [2, 1]);
  const surplus = second.call('e');
  await rig.clock.pass(REPORT_MS);
  assert.deepEqual([surplus.outcome, rig.requests.length, rig.resident.isLent], ['forward', 4, false]);
  for (const { response } of rig.requests) response.end('hello');
  await until(() => calls.every(({ outcome }) => outcome === 'value'));
  assert.deepEqual(new Set(calls.map(({ stream }) => stream.body)), new Set(['hello']));
  await rig.clock.pass(1200);
  assert.deepEqual([rig.site.calls, rig.reported.length > 0], [0, true]);
  assert.deepEqual([rig.resident.state, rig.cache.spans], ['running', 0]);
  await rig.clock.pass(AFTER_RESPONSE_MS - 1200);
  assert.equal(rig.resident.state, 'frozen');
});

test('an instance counts the calls in its lent slots, not the slots', async () => {
  using rig = await lendingSite();
  const first = rig.gateway();
  const second = rig.gateway();
  const calls = [first.call('a'), first.call('b'), second.call('c', { target: '/long' })];
  await rig.arrived(2);
  await rig.clock.pass(GRID_MS);
  assert.partialDeepStrictEqual(rig.site.processes(), [{ state: 'active', calls: 3, finishedCalls: 0 }]);
  for (const { request, response } of rig.requests) if (request.url !== '/long') response.end();
  await until(() => calls.filter(({ outcome }) => outcome === 'value').length === 2);
  await rig.clock.pass(GRID_MS);
  assert.partialDeepStrictEqual(rig.site.processes(), [{ state: 'active', calls: 1, finishedCalls: 2 }]);
  rig.requests.find(({ request }) => request.url === '/long')?.response.end();
  await until(() => calls.every(({ outcome }) => outcome === 'value'));
  await rig.clock.pass(GRID_MS);
  assert.equal(first.loans.size + second.loans.size, 3);
  assert.partialDeepStrictEqual(rig.site.processes(), [{ state: 'idle', calls: 0, finishedCalls: 3 }]);
});

test('a long request in a gateway keeps only its own slot, and keeps the server thawed', async () => {
  using rig = await lendingSite();
  const { call, loans } = rig.gateway();
  const calls = ['a', 'b', 'c'].map((id) => call(id));
  await rig.arrived(2);
  for (const { response } of rig.requests.slice(0, 2)) response.end();
  await until(() => calls.filter(({ outcome }) => outcome === 'value').length === 2);
  await rig.clock.pass(REPORT_MS);
  assert.equal(loans.size, 3);
  await rig.clock.pass(DEMAND_MS + GRID_MS);
  assert.equal(loans.size, 1);
  await rig.clock.pass(1200);
  assert.deepEqual([loans.size, rig.resident.state], [1, 'running']);
});

test('a queued call gets a free slot from a gateway at once, and a used slot when its request ends', async () => {
  using rig = await lendingSite({ concurrency: 2 });
  const { call } = rig.gateway();
  const long = call('a', { target: '/long' });
  const short = call('b');
  await rig.arrived(1);
  const responseTo = (url: string) => rig.requests.find(({ request }) => request.url === url)?.response;
  responseTo('/')?.end();
  await until(() => short.outcome === 'value');
  rig.call('c');
  await rig.arrived(2);
  rig.call('d');
  await rig.clock.pass(100);
  assert.equal(rig.requests.length, 3);
  responseTo('/long')?.end();
  await rig.arrived(3);
  assert.equal(long.outcome, 'value');
});

test("a retired server is stopped only after a gateway's request has ended", async () => {
  using rig = await lendingSite();
  const call = rig.gateway().call('a');
  const { response } = await rig.arrived(0);
  rig.site.setBudget({ processes: 0, busy: 0, loaded: 0, concurrency: 4, mostWays: 0 });
  await rig.clock.pass(100);
  assert.equal(rig.resident.state, 'running');
  response.end();
  await until(() => rig.resident.state === 'ended');
  assert.equal(call.outcome, 'value');
});

test('a server is replaced if a request in a gateway times out, or if the gateway dies', async () => {
  for (const cause of ['timeout', 'death']) {
    using rig = await lendingSite();
    const { call, die } = rig.gateway();
    call('a');
    await rig.arrived(0);
    if (cause === 'death') die();
    else rig.clock.advance(TIME_LIMIT_MS);
    await settled();
    assert.deepEqual([rig.resident.state, rig.site.calls], ['ended', 0], cause);
  }
});

test("a gateway reports a server's exit, and takes no body that a stop has cut short for complete", async () => {
  for (const [fate, outcome] of [
    ['lives', 'value'],
    ['stopped', 'Sandbox.Stopped'],
    ['exits', 'Runtime.ExitError'],
  ]) {
    using rig = await lendingSite();
    const call = rig.gateway().call('a');
    const { socket } = (await rig.arrived(0)).request;
    // A graceful stop takes time, so only the daemon knows of it.
    Object.assign(rig.resident, { terminate: () => true });
    if (fate === 'stopped') rig.site.stopProcess(rig.site.processes()[0]?.id ?? '');
    if (fate === 'exits') rig.resident.exit();
    socket.end('HTTP/1.0 200 OK\r\n\r\npart');
    await until(() => socket.closed && call.stream.body === 'part');
    await settled();
    if (fate === 'stopped') rig.resident.exit();
    await rig.clock.pass(EXIT_WAIT_MS + 20);
    assert.deepEqual([call.outcome, call.stream.isEnded], [outcome, fate === 'lives']);
  }
});

test("a 500 through a gateway is linked to the server's output", async () => {
  using rig = await lendingSite();
  const call = rig.gateway().call('a');
  const { response } = await rig.arrived(0);
  rig.print('before\n');
  rig.clock.advance(7);
  response.writeHead(500).write('x');
  await until(() => call.stream.head);
  rig.clock.advance(20);
  response.end();
  await until(() => call.outcome === 'Server.Status500');
  rig.print('after\n');
  await rig.clock.pass(REPORT_MS + LATE_OUTPUT_MS);
  assert.ok(rig.logOf('a').endsWith(`${HEADINGS.shared}before\nafter\n`), rig.logOf('a'));
});

test('a 500 is linked to the output before it, even if the gateway is descheduled after the response', async () => {
  using rig = await lendingSite();
  const call = rig.gateway().call('a');
  const { response } = await rig.arrived(0);
  rig.print('before\n');
  call.stream.end = () => queueMicrotask(() => rig.clock.advance(10));
  response.writeHead(500).end();
  await until(() => call.outcome === 'Server.Status500');
  await rig.clock.pass(REPORT_MS + LATE_OUTPUT_MS);
  assert.ok(rig.logOf('a').endsWith(`${HEADINGS.shared}before\n`), rig.logOf('a'));
});

test('a call that has waited for a server to start fails if it is gone, and starts no other', async () => {
  using rig = await lendingSite();
  rmSync(rig.resident.server ?? assert.fail());
  rig.site.stopProcess(rig.site.processes()[0]?.id ?? assert.fail());
  const call = rig.gateway().queue('a');
  await until(() => {
    rig.clock.advance(1);
    return call.outcome !== 'pending';
  });
  assert.equal(call.outcome, 'Server.ConnectionError');
  assert.equal(rig.residents.length, 2);
});

test('a gateway soon closes an idle connection, which would block a single-threaded server', async () => {
  using rig = await lendingSite();
  const call = rig.gateway().call('a');
  const { request, response } = await rig.arrived(0);
  response.end();
  await until(() => call.outcome === 'value');
  await rig.clock.pass(IDLE_MS);
  await until(() => request.socket.closed);
  assert.equal(rig.resident.state, 'running');
});

test("an event gets the server's output beside its gateway's unused slot, but not beside a request", async () => {
  for (const [state, expected] of [
    ['idle', 'line\n'],
    ['parked', 'line\n'],
    ['busy', ''],
  ]) {
    using rig = await lendingSite();
    const gateway = rig.gateway();
    const request = gateway.call('request');
    const { response } = await rig.arrived(0);
    if (state !== 'busy') {
      response.end();
      await until(() => request.outcome === 'value');
    }
    if (state === 'parked') await rig.clock.pass(3000);
    gateway.queue('event', null);
    await until(() => rig.pipes.sent.length > 0);
    await settled();
    rig.print('line\n');
    rig.resident.write('event', 'value', '1');
    await settled();
    assert.equal(rig.logOf('event'), expected, state);
  }
});
