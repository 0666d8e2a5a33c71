/** How a gateway's links to several nodes affect each other. */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { test } from 'node:test';
import { PeerLinks, UNUSED_LINK_MS } from '../../../../../node/calls/gateway/peers/peer-links.ts';
import { secureInbound } from '../../../../../protocols/call-link/index.ts';
import { NODE_UNREACHABLE } from '../../../../../protocols/schema/invocation.ts';
import { unexpected } from '../../../../support/builders/calls.ts';
import { aPace } from '../../../../support/builders/calls-gateway.ts';
import { eventually } from '../../../../support/eventually.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

const PASS = { ticket: 'a'.repeat(32), key: Buffer.alloc(32, 1) };

/** Each of `nodes` offers one link. */
async function setUp(...nodes: string[]) {
  const server = createServer((socket) =>
    socket.once('data', async () =>
      (await secureInbound(socket, PASS.key))?.on('error', () => undefined).resume(),
    ),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const offer = { ...PASS, host: '127.0.0.1', port: (server.address() as AddressInfo).port };
  const offering = new Set(nodes);
  const clock = new FakeClock();
  const links = new PeerLinks({
    clock,
    newPace: () => aPace(clock),
    logger: { warn: unexpected },
    obtainPass: async (node) => (offering.delete(node) ? offer : null),
  });
  const want = (node: string) => links.want(node, 'buffered', { tenant: 'default', hasTarget: false });
  const dispose = () => {
    links.drop(null);
    server.close();
  };
  return { clock, links, want, [Symbol.dispose]: dispose };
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
  links.drop('a');
  await eventually('the first link closes', () => want('a') !== true);
  assert.deepEqual([want('b'), clock.pending()], [true, [UNUSED_LINK_MS / 2]]);
  links.drop(null);
  await eventually('the last link closes', () => want('b') !== true);
  assert.deepEqual(clock.pending(), []);
  await want('c');
  assert.deepEqual(clock.pending(), [UNUSED_LINK_MS / 2]);
});

test('a call does not start on a link that is missing or still opening', async () => {
  using world = await setUp('a');
  const opening = world.want('a');
  const call = { requestId: 'r', event: Buffer.from('1') };
  for (const node of ['a', 'b'])
    assert.equal(
      await world.links.call(node, { tenant: 'default', hasTarget: false }, 'task', call),
      NODE_UNREACHABLE,
    );
  await opening;
});
