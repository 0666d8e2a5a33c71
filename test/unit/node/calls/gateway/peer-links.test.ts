/** How a gateway's links to several nodes affect each other, and what happens when they lose packets. */

import assert from 'node:assert/strict';
import { createServer } from 'node:net';
import { test } from 'node:test';
import { serveLink } from '../../../../../node/calls/gateway/call-links.ts';
import {
  BROKEN_MS,
  PeerLinks,
  RETRY_MS,
  UNUSED_LINK_MS,
} from '../../../../../node/calls/gateway/peers/peer-links.ts';
import { answerProbe, PROBE_TASK } from '../../../../../node/calls/routing/link-watch.ts';
import { secureInbound } from '../../../../../protocols/call-link/index.ts';
import {
  type Call,
  type CallResult,
  NODE_LOST,
  NODE_UNREACHABLE,
} from '../../../../../protocols/schema/invocation.ts';
import { aPace } from '../../../../support/builders/calls-gateway.ts';
import { eventually } from '../../../../support/eventually.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { listenOnFreePort } from '../../../../support/local-server.ts';
import { LossyProxy } from '../../../../support/lossy-proxy.ts';

const PASS = { ticket: 'a'.repeat(32), key: Buffer.alloc(32, 1) };
const PAYER = { tenant: 'default', hasTarget: false };
/** More than a handshake has. */
const LARGE_BYTES = 4000;

/** Each of `nodes` offers one link. A host returns the event of each call, that of `held` after `release`. */
async function setUp(...nodes: string[]) {
  const clock = new FakeClock();
  const executed: string[] = [];
  const { promise: released, resolve: release } = Promise.withResolvers<void>();
  const onCall = async (taskId: string, call: Call): Promise<CallResult> => {
    if (taskId === PROBE_TASK) return answerProbe(call);
    executed.push(call.requestId);
    if (call.requestId === 'held') await released;
    return { type: 'value', value: call.event, durationMs: 0 };
  };
  const server = createServer((socket) =>
    socket.once('data', async () => {
      const secure = await secureInbound(socket, PASS.key);
      if (secure !== null) await serveLink(secure, 'buffered', { onCall, clock });
    }),
  );
  const port = await listenOnFreePort(server);
  const proxy = await LossyProxy.to(port);
  const offer = { ...PASS, host: '127.0.0.1', port: proxy.port };
  const links = new PeerLinks(
    { peerTimeoutMs: 1000 },
    {
      clock,
      newPace: () => aPace(clock),
      logger: { warn() {} },
      obtainPass: async (node) =>
        nodes.includes(node) && nodes.splice(nodes.indexOf(node), 1) ? offer : null,
    },
  );
  const want = (node: string) => links.want(node, 'buffered', PAYER);
  const call = (requestId: string, bytes = LARGE_BYTES, node = 'a') =>
    links.call({ node, timeLimitMs: 3000 }, PAYER, 'task', { requestId, event: Buffer.alloc(bytes) });
  const stuck = (count: number) =>
    eventually(
      'a link loses bytes',
      () => proxy.connections.filter(({ stuck }) => stuck.size > 0).length === count,
    );
  const closed = (index: number) =>
    eventually('a link closes', () => proxy.connections[index]?.isClosedByClient);
  const dispose = () => {
    links.drop(null);
    proxy[Symbol.dispose]();
    server.close();
  };
  return { clock, links, proxy, executed, want, call, stuck, closed, release, [Symbol.dispose]: dispose };
}

test('a node that was dropped is asked for a link again at once, and another only after its delay', async () => {
  using world = await setUp();
  await Promise.all(['a', 'b'].map(world.want));
  world.links.drop('a');
  assert.ok(world.want('a') instanceof Promise);
  assert.equal(world.want('b'), false);
});

test('one timer looks for unused links until the last link has closed', async () => {
  using world = await setUp('a', 'b', 'c');
  const { clock, links, want } = world;
  await Promise.all(['a', 'b'].map(want));
  clock.advance(250);
  links.drop('a');
  await eventually('the first link closes', () => want('a') !== true);
  await want('a');
  assert.deepEqual([want('b'), clock.pending()], [true, [UNUSED_LINK_MS / 2 - 250]]);
  links.drop(null);
  await eventually('the last link closes', () => want('b') !== true);
  await want('b');
  assert.deepEqual(clock.pending(), []);
  await want('c');
  clock.advance(250);
  assert.deepEqual(clock.pending(), [UNUSED_LINK_MS / 2 - 250]);
});

test('a call does not start on a link that is missing or still opening', async () => {
  using world = await setUp('a');
  const opening = world.want('a');
  for (const node of ['a', 'b']) assert.equal(await world.call('r', 1, node), NODE_UNREACHABLE);
  await opening;
});

for (const direction of ['out', 'back'])
  test(`a link whose way ${direction} drops large packets is left, named, and replaced only after the repair`, async () => {
    using world = await setUp('a', 'a', 'a');
    const { clock, links, proxy, executed, want, call, stuck, closed } = world;
    await want('a');
    proxy.drops = (bytes, way) => way === direction && bytes.length >= LARGE_BYTES;
    const lost = call('lost');
    await stuck(1);
    clock.advance(2000);
    const opening = want('a');
    await stuck(2);
    clock.advance(1250);
    await opening;
    assert.equal(await lost, NODE_LOST);
    assert.equal(await call('small', 1), NODE_UNREACHABLE);
    assert.deepEqual(links.unresponsive, ['a']);

    clock.advance(15_000);
    await Promise.all([closed(0), closed(1)]);
    await eventually('the attempt ends', () => want('a') === false);
    proxy.drops = () => false;
    clock.advance(RETRY_MS.failed - 1);
    assert.deepEqual({ open: want('a'), named: links.unresponsive }, { open: false, named: ['a'] });
    assert.equal(proxy.connections.length, 2);
    clock.advance(1);
    assert.equal(want('a'), false, 'no call waits for a link that is likely to fail');
    await eventually('a new link', () => want('a') === true);
    assert.equal((await call('repaired')).type, 'value');
    assert.deepEqual(links.unresponsive, []);
    assert.deepEqual(executed, direction === 'out' ? ['repaired'] : ['lost', 'repaired']);
  });

test('an idle link that was lost costs no call, and is named until it is closed', async () => {
  using world = await setUp('a', 'a');
  const { clock, links, proxy, executed, want, call, closed } = world;
  await want('a');
  proxy.silence();
  clock.advance(1000);
  const refused = call('refused');
  clock.advance(1000);
  assert.equal(await refused, NODE_UNREACHABLE);
  await want('a');
  assert.equal((await call('next')).type, 'value');
  clock.advance(1250);
  assert.deepEqual(links.unresponsive, ['a']);
  clock.advance(14_000);
  await closed(0);
  assert.deepEqual({ named: links.unresponsive, executed }, { named: [], executed: ['next'] });
});

test('a call that would wait behind a large event takes a new link, not the mesh', async () => {
  using world = await setUp('a', 'a');
  const { clock, proxy, want, call } = world;
  await want('a');
  proxy.silence();
  void call('large', 1024 ** 2);
  clock.advance(1000);
  const next = call('next');
  clock.advance(1000);
  assert.equal((await next).type, 'value');
});

test('a dead link that no call has wanted since is named for a limited time', async () => {
  using world = await setUp('a');
  const { clock, links, proxy, want, call, closed } = world;
  await want('a');
  proxy.silence();
  void call('lost', 1);
  clock.advance(16_250);
  await closed(0);
  assert.deepEqual(links.unresponsive, ['a']);
  clock.advance(BROKEN_MS);
  assert.deepEqual(links.unresponsive, []);
});

test('a large call that was lost is not sent again on a new link', async () => {
  using world = await setUp('a', 'a');
  const { clock, proxy, executed, want, call } = world;
  await want('a');
  const lost = call('held', 64 * 1024);
  await eventually('the call is executed', () => executed.length === 1);
  proxy.silence();
  world.release();
  clock.advance(10_000);
  const result = await lost;
  assert.deepEqual(executed, ['held']);
  assert.equal(result, NODE_LOST);
});

test('a link that is no longer wanted stays open for its call', async () => {
  using world = await setUp('a');
  const { clock, want, call } = world;
  await want('a');
  const held = call('held');
  for (let passedMs = 0; passedMs < 2 * UNUSED_LINK_MS; passedMs += 500) {
    clock.advance(500);
    await call('proof', 1);
  }
  world.release();
  assert.equal((await held).type, 'value');
});
