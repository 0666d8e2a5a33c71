/** What the daemon tells one gateway process, and what it does with the gateway's notices. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  type GatewayEnd,
  GatewayLink,
  MAX_SILENT_CHECKS,
  PING_MS,
} from '../../../../../node/calls/gateway/gateway-link.ts';
import { LEASE_MS } from '../../../../../node/calls/gateway/gateway-service.ts';
import type { FromGateway, ToGateway } from '../../../../../node/calls/gateway/messages.ts';
import { restDefaults } from '../../../../../node/calls/http/options.ts';
import { gatewayControl, nodeDependencies } from '../../../../support/builders/calls-gateway.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

const SETTINGS = {
  options: restDefaults,
  daemonAddress: 'd',
  directory: '',
  tracing: null,
  peerTimeoutMs: 1000,
};
const READY = { type: 'ready', address: 'g' } as const;

function setUp() {
  const batches: string[] = [];
  const events: string[] = [];
  const all: ToGateway[] = [];
  const { promise: exited, resolve } = Promise.withResolvers<GatewayEnd>();
  const exit = (cause: string, isClean = false): void => resolve({ cause, isClean });
  let say = (_message: FromGateway): void => assert.fail();
  const clock = new FakeClock();
  const link = new GatewayLink(SETTINGS, {
    ...nodeDependencies(clock),
    clock,
    control: gatewayControl(),
    onPaths() {},
    onChange: () => events.push('change'),
    logger: { ...silentLogger, warn: (_fields: object, text: string) => events.push(text) },
    spawn(onMessage: typeof say) {
      say = onMessage;
      const send = (messages: readonly ToGateway[]) => {
        all.push(...messages);
        batches.push(messages.map(({ type }) => type).join());
      };
      return { exited, send, kill: () => exit('killed') };
    },
  });
  const sent = async () => {
    for (let turn = 0; turn < 2; turn++) await settled();
    return batches.splice(0);
  };
  return { clock, link, say, exit, batches, events, sent, all };
}

test('a gateway gets only its settings until it is ready, and an invalidation at once, after earlier messages', async () => {
  const { link, say, batches, events, sent } = setUp();
  link.send({ type: 'invalidate' });
  say(READY);
  say({ type: 'log', level: 'warn', fields: {}, text: 'note' });
  assert.deepEqual([batches.splice(0), events, link.address], [['settings'], ['change', 'note'], 'g']);
  for (const loan of [1, 2]) say({ type: 'loan', message: { type: 'check', loan } });
  assert.deepEqual(batches, []);
  link.send({ type: 'invalidate' });
  assert.deepEqual([batches.splice(0), await sent()], [['loan,loan', 'invalidate'], []]);
});

test("a gateway's load is its busy share between two replies, and crowding is news only once", () => {
  const { link, say, clock, events } = setUp();
  const reply = (afterMs: number, busyMs: number, isCrowded: boolean) => {
    clock.advance(afterMs);
    say({ type: 'alive', load: { busyMs, isCrowded, unresponsive: [] } });
    return link.busyShare;
  };
  const shares = [
    reply(0, 900, false),
    reply(1000, 1400, false),
    reply(1, 1401, true),
    reply(999, 1650, true),
  ];
  assert.deepEqual([shares, events, link.isCrowded], [[0, 0.5, 0.5, 0.25], ['change'], true]);
});

test("pings carry leases that overlap, and that begin on the gateway's clock when they are sent", async () => {
  const { link, say, clock, all } = setUp();
  say(READY);
  say({ type: 'alive', atMs: 7000, load: { busyMs: 0, isCrowded: false, unresponsive: [] } });
  await clock.pass(60_000);
  assert.partialDeepStrictEqual(all[1], { lease: { fromMs: 7000 + PING_MS, validMs: LEASE_MS } });
  assert.equal(all.length, 1 + 80, 'the messages of an idle minute');
  link.kill();
  await link.exited;
  assert.deepEqual(clock.pending(), []);
});

test('a gateway that has drained has not failed, even if it has printed a warning', async () => {
  for (const [cause, isClean, failure] of [
    ['status 0', true, null],
    ['status 0 (node:1) Warning', true, null],
    ['status 1', false, 'status 1'],
  ] as const) {
    const { link, say, exit } = setUp();
    say(READY);
    link.drain(false);
    exit(cause, isClean);
    assert.equal(await link.exited, failure);
  }
});

test('the end of a gateway is a failure, with its cause, unless the daemon has stopped it', async () => {
  const stopped = setUp();
  const crashed = setUp();
  const silent = setUp();
  stopped.link.kill();
  for (const { link, say } of [crashed, silent]) {
    say(READY);
    for (let check = 0; check < MAX_SILENT_CHECKS; check++) link.checkHealth();
  }
  crashed.exit('status 1');
  silent.link.checkHealth();
  const causes = await Promise.all([stopped, crashed, silent].map(({ link }) => link.exited));
  assert.deepEqual([causes, crashed.link.isOpen], [[null, 'status 1', 'it stopped responding'], false]);
});

test('a sync lasts until the gateway confirms that one, its lease has ended, or it exits', async () => {
  const { link, say, clock, exit, sent } = setUp();
  await link.sync('access');
  say(READY);
  const done: number[] = [];
  const sync = (id: number) => void link.sync('access').then(() => done.push(id));
  sync(1);
  sync(2);
  assert.deepEqual([await sent(), done], [['settings', 'sync,sync'], []]);
  say({ type: 'confirmed', id: 1 });
  clock.advance(LEASE_MS - 1);
  sync(3);
  await sent();
  assert.deepEqual(done, [1]);
  clock.advance(1);
  await sent();
  assert.deepEqual(done, [1, 2]);
  exit('crashed');
  await sent();
  assert.deepEqual(done, [1, 2, 3]);
});
