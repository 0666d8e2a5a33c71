/** What the daemon tells one gateway process, and what it does with the gateway's notices. */
import assert from 'node:assert/strict';
import { Socket } from 'node:net';
import { test } from 'node:test';
import { GatewayLink, MAX_SILENT_CHECKS } from '../../../../../node/calls/gateway/gateway-link.ts';
import { LEASE_MS } from '../../../../../node/calls/gateway/gateway-service.ts';
import type { FromGateway, ToGateway } from '../../../../../node/calls/gateway/messages.ts';
import { restDefaults } from '../../../../../node/calls/http/options.ts';
import { unexpected } from '../../../../support/builders/calls.ts';
import { gatewayControl, gatewayInvocations, NO_MESH } from '../../../../support/builders/calls-gateway.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

function setUp() {
  const [batches, events]: [string[], string[]] = [[], []];
  const { promise: exited, resolve: exit } = Promise.withResolvers<string>();
  let say = (_message: FromGateway): void => assert.fail();
  const clock = new FakeClock();
  const link = new GatewayLink({
    clock,
    ...gatewayInvocations(),
    controls: { api: gatewayControl(), urls: gatewayControl() },
    mesh: NO_MESH,
    featureLevel: unexpected,
    expiryOf: unexpected,
    onCalls: unexpected,
    onServed() {},
    logger: { ...silentLogger, warn: (_fields: object, text: string) => events.push(text) },
    spawn(onMessage: typeof say) {
      say = onMessage;
      const send = (messages: readonly ToGateway[]) => batches.push(messages.map(({ type }) => type).join());
      return { exited, send, kill: () => exit('killed') };
    },
  });
  function take(connection: string): Socket {
    const raw = new Socket();
    link.take(
      { type: 'connection', connection, listener: 'api' },
      {
        raw,
        setIdle: (isIdle) => events.push(`${connection} idle ${isIdle}`),
        resume: (bytes) => events.push(`${connection} resumed ${bytes}`),
        resumeThrough: () => events.push(`${connection} tunnelled`),
      },
    );
    return raw;
  }
  const sent = async () => {
    for (let turn = 0; turn < 2; turn++) await settled();
    return batches.splice(0);
  };
  return { clock, link, say, take, exit, batches, events, sent };
}

test('messages share a batch, but precede a connection, and an invalidation is sent at once', async () => {
  const { link, take, batches, sent } = setUp();
  link.configure({ options: restDefaults, tls: null, tracing: null, peerTimeoutMs: 1000 });
  link.checkHealth();
  assert.deepEqual(batches, []);
  take('a');
  link.invalidate();
  assert.deepEqual(batches.splice(0), ['settings,ping', 'connection', 'invalidate']);
  assert.deepEqual(await sent(), []);
});

test("a gateway's notices reach the daemon's side of each connection, and the daemon's log", async () => {
  const { link, say, take, events, sent } = setUp();
  const [returned, closed, evicted] = [take('a'), take('b'), take('c')];
  await sent();
  say({ type: 'idle', connection: 'a', isIdle: true });
  say({ type: 'returned', connection: 'a', bytes: Buffer.from('GET') });
  say({ type: 'closed', connection: 'b' });
  say({ type: 'log', level: 'warn', fields: {}, text: 'note' });
  assert.deepEqual(
    ['a', 'c'].map((id) => link.acceptTunnel(id, new Socket())),
    [false, true],
  );
  assert.deepEqual(events, ['a idle true', 'a resumed GET', 'note', 'c tunnelled']);
  assert.deepEqual(
    [returned.destroyed, closed.destroyed, link.connections, await sent()],
    [false, true, 1, []],
  );
  link.drain(false);
  say({ type: 'alive' });
  assert.deepEqual([link.isOpen, link.isDraining, await sent()], [false, true, ['drain']]);
  evicted.destroy();
  assert.deepEqual([await sent(), link.isDraining], [['close,exit'], true]);
  link.drain(true);
  assert.deepEqual(await sent(), []);
});

test('the end of a gateway is a failure, with its cause, unless the daemon has stopped it', async () => {
  const [stopped, crashed, silent] = [setUp(), setUp(), setUp()];
  stopped.link.kill();
  for (const { link, say } of [crashed, silent]) {
    say({ type: 'alive' });
    for (let check = 0; check < MAX_SILENT_CHECKS; check++) link.checkHealth();
  }
  crashed.exit('status 1');
  silent.link.checkHealth();
  const causes = await Promise.all([stopped, crashed, silent].map(({ link }) => link.exited));
  assert.deepEqual([causes, crashed.link.isOpen], [[null, 'status 1', 'it stopped responding'], false]);
});

test('a sync lasts until the gateway confirms that one, its lease has ended, or it exits', async () => {
  const { link, say, clock, exit, sent } = setUp();
  await link.sync();
  say({ type: 'alive' });
  const done: number[] = [];
  const sync = (id: number) => void link.sync().then(() => done.push(id));
  sync(1);
  sync(2);
  assert.deepEqual([await sent(), done], [['sync,sync'], []]);
  say({ type: 'synced', id: 1 });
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
