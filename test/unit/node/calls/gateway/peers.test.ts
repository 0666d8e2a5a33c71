/** Calls between the gateways of different nodes. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { test } from 'node:test';
import { systemClock } from '../../../../../node/base/os/adapters.ts';
import { REPORT_MS } from '../../../../../node/calls/gateway/call-groups.ts';
import {
  endpointOf,
  LinkPasses,
  MAX_UNUSED_PASSES,
} from '../../../../../node/calls/gateway/peers/link-passes.ts';
import { LINK_CLOSING, PeerHost } from '../../../../../node/calls/gateway/peers/peer-host.ts';
import { PeerLinks, RETRY_MS, UNUSED_LINK_MS } from '../../../../../node/calls/gateway/peers/peer-links.ts';
import { FEWEST_WANTED } from '../../../../../node/calls/gateway/peers/peer-route.ts';
import { BUSY_MS, PeerRouter } from '../../../../../node/calls/gateway/peers/peer-router.ts';
import { MAX_PEER_CALLS, Placements } from '../../../../../node/calls/gateway/peers/placements.ts';
import { WAIT_MS } from '../../../../../node/calls/gateway/short-queue.ts';
import { MAX_QUEUED_CALLS } from '../../../../../node/calls/queue/call-queue.ts';
import { NodeLoads } from '../../../../../node/calls/routing/node-loads.ts';
import type { Policy } from '../../../../../node/calls/routing/policy.ts';
import type { CallGroup } from '../../../../../node/calls/routing/types.ts';
import { divertCallLinks } from '../../../../../node/cluster/mesh/shared-port.ts';
import { HANDSHAKE_MS } from '../../../../../protocols/call-link/index.ts';
import type { BudgetBlock } from '../../../../../protocols/schema/budget.ts';
import { DEFAULT_SCALING } from '../../../../../protocols/schema/function.ts';
import {
  type Call,
  type CallResult,
  type ExecutedCall,
  NODE_LOST,
  notStarted,
} from '../../../../../protocols/schema/invocation.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { aStream } from '../../../../support/builders/calls.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { until } from '../../api/rest/harness.ts';
import { assignment, spec } from '../../cluster/state/fixtures.ts';

const TASK = handlerTask('f');
const CALL: Call = { requestId: 'r', event: Buffer.from('1') };
const LOAD = { work: 1, cpus: 2, cpuShare: 1, idleSlots: 0 };
const served = (durationMs = 1): ExecutedCall => ({ type: 'value', value: Buffer.from('2'), durationMs });

test('a pass admits one link, soon after it was issued, while its node is connected', () => {
  const clock = new FakeClock();
  const passes = new LinkPasses(clock);
  const issue = (member = 'a') => passes.issue(member, 'streamed') ?? assert.fail();
  const [used, late, lost] = [issue(), issue(), issue('b')];
  passes.revoke('b');
  assert.partialDeepStrictEqual(passes.redeem(used.ticket), { member: 'a', kind: 'streamed', key: used.key });
  assert.deepEqual([passes.redeem(used.ticket), passes.redeem(lost.ticket)], [null, null]);
  clock.advance(HANDSHAKE_MS);
  assert.equal(passes.redeem(late.ticket), null);
  for (let count = 0; count < MAX_UNUSED_PASSES; count++) issue();
  assert.deepEqual([passes.issue('a', 'buffered'), issue('b').key.length], [null, 32]);
  clock.advance(HANDSHAKE_MS);
  issue();
});

test("a link goes to a member's mesh port at the address from which the member is connected", () => {
  const addresses = ['/dns4/n.test/tcp/1', '/ip4/192.0.2.1/tcp/2/p2p/x', '/ip6/::1/tcp/3'];
  for (const [remoteAddress, expected] of [
    ['/ip4/192.0.2.1/tcp/1/p2p/x', { host: '192.0.2.1', port: 1 }],
    ['/ip6/::1/tcp/50000', { host: '::1', port: 3 }],
    ['/ip4/192.0.2.9/tcp/50000', { host: '192.0.2.9', port: 1 }],
    [null, null],
  ] as const)
    assert.deepEqual(endpointOf({ remoteAddress, addresses }), expected);
});

/** A mesh port with a hosting gateway behind it, and the links of a calling gateway. */
async function linked() {
  const clock = Object.assign(new FakeClock(), { soon: systemClock.soon });
  const passes = new LinkPasses(clock);
  const world = {
    isLent: true,
    isOffered: true,
    hasKey: true,
    asked: 0,
    warnings: 0,
    meshBytes: '',
    hang: false,
    hung: [] as (() => void)[],
  };
  const sockets = new Set<Socket>();
  const host = new PeerHost({
    clock,
    answers: { get: (_key, ask) => ask() },
    channel: { ask: async () => ({ name: 'f', load: LOAD }), serve: async () => served(7) },
    borrower: {
      async invoke(_task, { stream }) {
        if (world.hang) await new Promise<void>((resolve) => world.hung.push(resolve));
        stream?.begin({ status: 200, headers: [] });
        return world.isLent ? served() : null;
      },
    },
  });
  const server = createServer((socket) => socket.on('data', (bytes) => (world.meshBytes += bytes)));
  divertCallLinks(server, (ticket, socket) => {
    const pass = passes.redeem(ticket) ?? assert.fail();
    sockets.add(socket.once('close', () => sockets.delete(socket)));
    // A gateway gets a new socket object, which reads again.
    (socket as unknown as { _handle: { readStart(): void } })._handle.readStart();
    void host.serve(socket, pass);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const links = new PeerLinks({
    clock,
    logger: { warn: () => void world.warnings++ },
    async obtainPass(_node, kind) {
      world.asked += 1;
      const pass = world.isOffered ? passes.issue('entry', kind) : null;
      return pass && { ...pass, ...(!world.hasKey && { key: Buffer.alloc(32) }), host: '127.0.0.1', port };
    },
  });
  const dispose = () => {
    links.drop('n');
    server.close();
  };
  const open = (kind: 'buffered' | 'streamed' = 'buffered') => until(() => links.want('n', kind));
  return { clock, world, host, links, sockets, port, open, [Symbol.dispose]: dispose };
}

test('a link carries calls with and without a stream, and shares its port with the mesh', async () => {
  using world = await linked();
  await world.open();
  assert.partialDeepStrictEqual(await world.links.call('n', 'f', CALL), { durationMs: 1, load: LOAD });
  const heads: unknown[] = [];
  const stream = aStream({ attach() {}, begin: (head) => heads.push(head) });
  assert.equal((await world.links.call('n', 'f', { ...CALL, stream })).type, 'not-started');
  await world.open('streamed');
  world.world.isLent = false;
  assert.partialDeepStrictEqual(
    [await world.links.call('n', 'f', { ...CALL, stream }), heads],
    [{ durationMs: 7 }, [{ status: 200 }]],
  );
  connect(world.port, '127.0.0.1').end('\x13/multistream');
  await until(() => world.world.meshBytes === '\x13/multistream');
  await once(connect(world.port, '127.0.0.1').end('\0no ticket').resume(), 'close');
  assert.equal(world.world.meshBytes, '\x13/multistream');
});

test('a connection that is still silent when the mesh stops listening is closed, and not given to libp2p', async () => {
  let given = 0;
  const server = createServer((socket) => {
    given += 1;
    socket.destroy();
  });
  divertCallLinks(server, () => assert.fail());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1').resume();
  await once(server, 'connection');
  await Promise.all([once(server.close(), 'close'), once(client, 'close')]);
  assert.equal(given, 0);
});

test('a link is not opened without the key, and is asked for again only after a delay', async () => {
  using pair = await linked();
  const { world, links, clock } = pair;
  world.isOffered = false;
  links.want('n', 'buffered');
  await settled();
  clock.advance(RETRY_MS.refused - 1);
  assert.deepEqual([links.want('n', 'buffered'), world.asked], [false, 1]);
  Object.assign(world, { isOffered: true, hasKey: false });
  clock.advance(1);
  links.want('n', 'buffered');
  await until(() => world.warnings === 1 && pair.sockets.size === 0);
  clock.advance(RETRY_MS.failed - 1);
  assert.deepEqual([links.want('n', 'buffered'), world.asked], [false, 2]);
  world.hasKey = true;
  clock.advance(1);
  assert.deepEqual(
    [links.want('n', 'buffered'), links.want('n', 'buffered'), world.asked],
    [false, false, 3],
  );
  await pair.open();
});

test('a link stays open while it is wanted or has a call, and is replaced once it is lost', async () => {
  using pair = await linked();
  const { world, links, clock } = pair;
  const callAfterSweep = () => {
    links.sweep();
    return links.call('n', 'f', CALL).then(({ type }) => type);
  };
  await pair.open();
  clock.advance(UNUSED_LINK_MS);
  links.want('n', 'buffered');
  links.drop('another node');
  assert.equal(await callAfterSweep(), 'value');
  world.hang = true;
  const long = callAfterSweep();
  await until(() => world.hung.length === 1);
  world.hang = false;
  clock.advance(UNUSED_LINK_MS);
  assert.equal(await callAfterSweep(), 'value');
  world.hung[0]?.();
  assert.deepEqual([await long, await callAfterSweep()], ['value', 'not-started']);
  await pair.open();
  links.drop('n');
  await until(() => !links.want('n', 'buffered'));
  await pair.open();
  assert.deepEqual([await callAfterSweep(), world.asked], ['value', 3]);
});

test('the end of a drained link leaves its successor open', async () => {
  using pair = await linked();
  const { links, host, sockets } = pair;
  await pair.open();
  host.isDraining = true;
  await links.call('n', 'f', CALL);
  host.isDraining = false;
  await pair.open();
  await links.call('n', 'f', CALL);
  links.sweep();
  await until(() => sockets.size === 1);
  assert.equal((await links.call('n', 'f', CALL)).type, 'value');
});

test('a link closes when it is unused or its host drains, and its calls fail only if the node is lost', async () => {
  using pair = await linked();
  const { world, links, clock, host, sockets } = pair;
  await pair.open();
  clock.advance(UNUSED_LINK_MS - 1);
  links.sweep();
  assert.equal(links.want('n', 'buffered'), true);
  clock.advance(UNUSED_LINK_MS);
  links.sweep();
  await until(() => sockets.size === 0);
  await pair.open();
  world.hang = true;
  const [finishing, running] = [links.call('n', 'f', CALL), links.call('n', 'f', CALL)];
  await until(() => world.hung.length === 2);
  host.isDraining = true;
  assert.deepEqual(await links.call('n', 'f', CALL), notStarted(LINK_CLOSING));
  links.sweep();
  assert.match(JSON.stringify(await links.call('n', 'f', CALL)), /unreachable/);
  world.hung[0]?.();
  assert.equal((await finishing).type, 'value');
  links.drop('n');
  assert.deepEqual(await running, NODE_LOST);
});

/** A gateway's router, and its daemon, for a function with one process on each of `nodes`. */
function routed(nodes = ['a', 'b']) {
  const clock = new FakeClock();
  const world = {
    isPlaced: true,
    isDeleted: false,
    unlinked: '',
    shares: 0,
    freeShares: 1000,
    senders: 0,
    wayMs: 0,
    demandMs: 0,
    records: 0,
    counted: 0,
  };
  const [sent, recorded]: [{ node: string; finish(result: CallResult): void }[], CallGroup[]] = [[], []];
  const records = nodes.map(
    (node): BudgetBlock => ({
      spec: spec(node),
      generation: 1,
      isAllocated: false,
      assignment: assignment({ node, ways: 3 }),
      processes: 1,
      state: 'active',
    }),
  );
  const policy: Policy = {
    ...DEFAULT_SCALING,
    concurrency: 1,
    idleTimeoutMs: 9000,
    isLimited: false,
    isReserved: false,
    maxQueued: MAX_QUEUED_CALLS,
  };
  const placements = new Placements({
    onCalls: (count) => Object.assign(world, { counted: world.counted + count }),
    shares: {
      takeSpare: () => (world.shares < world.freeShares && ++world.shares ? () => void world.shares-- : null),
    },
    invocations: {
      resolveId: () => (world.isDeleted ? fail({ code: 'NOT_FOUND', message: '' }) : succeed(TASK)),
    },
    gatewayCalls: {
      remotePlacement: () => (world.isPlaced ? { records, policy } : null),
      beginSending() {
        world.senders += 1;
        return () => void world.senders--;
      },
      recordSent(_task, calls, { wayMs, demandMs }) {
        recorded.push(...calls);
        world.records += 1;
        Object.assign(world, { wayMs: world.wayMs + wayMs, demandMs: world.demandMs + demandMs });
      },
    },
  });
  const router = new PeerRouter({
    clock,
    nodeLoads: new NodeLoads('', { current: 0, mean: 0, cpus: 1 }),
    review: async (report) => placements.review(report),
    links: { want: (node) => node !== world.unlinked },
    nodes: { call: ({ node }) => new Promise((finish) => sent.push({ node, finish })) },
  });
  const invoke = () => router.invoke(TASK, CALL);
  const report = () => {
    clock.advance(REPORT_MS);
    router.report();
    return settled();
  };
  const warm = (calls = 2) => {
    for (let call = 0; call < calls; call++) assert.equal(invoke(), null);
    return report();
  };
  return { clock, world, sent, recorded, placements, router, invoke, report, warm };
}

test('a gateway sends calls to other nodes only for a busy function that is placed there, with all links open', async () => {
  const { world, sent, router, invoke, warm } = routed();
  await warm(1);
  assert.equal(world.shares, 0);
  world.isPlaced = false;
  await warm();
  world.isPlaced = true;
  await warm(1);
  world.unlinked = 'b';
  assert.equal(invoke(), null);
  world.unlinked = '';
  void invoke();
  void invoke();
  assert.deepEqual(
    sent.map(({ node }) => node),
    ['a', 'b'],
  );
  assert.equal(router.isPlaced('f'), true);
});

test('the entry node records the calls that its gateway sent, but not one that never started', async () => {
  const { clock, world, sent, recorded, invoke, report, warm } = routed(['a', 'b', 'c']);
  await warm();
  const calls = [invoke(), invoke(), invoke()];
  clock.advance(10);
  for (const [at, result] of [served(2), served(4), notStarted('busy')].entries()) sent[at]?.finish(result);
  assert.deepEqual(await Promise.all(calls), [served(2), served(4), null]);
  await report();
  assert.deepEqual(recorded, [{ type: 'value', durationMs: 3, latencyMs: 10, count: 2 }]);
  await report();
  assert.deepEqual([world.wayMs, world.demandMs, world.records, world.counted], [18, 30, 1, 2]);
});

test('a call that has failed on another node, or may have run there, is not sent to the daemon', async () => {
  const { sent, invoke, warm } = routed();
  await warm();
  const call = invoke();
  sent[0]?.finish(NODE_LOST);
  assert.deepEqual(await call, NODE_LOST);
});

test('a gateway that exits reports its last calls', async () => {
  const { clock, world, sent, recorded, router, invoke, warm } = routed();
  await warm();
  const call = invoke();
  clock.advance(1);
  sent[0]?.finish(served());
  await call;
  router.report(true);
  assert.deepEqual([recorded.length, world.shares], [1, 0]);
});

test('a short call waits in the gateway for a slot, but only for a moment', async () => {
  const { clock, sent, invoke, report, warm } = routed(['a']);
  await warm();
  const first = invoke();
  sent[0]?.finish(served(2));
  await first;
  const [, second, third] = [invoke(), invoke(), invoke()];
  assert.equal(sent.length, 2);
  sent[1]?.finish(served(2));
  await settled();
  clock.advance(WAIT_MS);
  await report();
  assert.deepEqual([await third, sent.length], [null, 3]);
  sent[2]?.finish(served(2));
  assert.deepEqual(await second, served(2));
});

test("calls on other nodes count against the function's share of the connections until they end", async () => {
  const { clock, world, sent, placements, invoke, report, warm } = routed();
  world.freeShares = 1;
  await warm();
  const running = invoke();
  assert.equal(invoke(), null);
  world.freeShares = 1000;
  await report();
  assert.equal(world.shares, FEWEST_WANTED);
  clock.advance(BUSY_MS);
  await report();
  assert.deepEqual([world.shares, invoke()], [1, null]);
  sent[0]?.finish(served());
  await running;
  clock.advance(BUSY_MS);
  await report();
  assert.equal(world.shares, 0);
  const greedy = { taskId: 'f', tenant: '', groups: [], wayMs: 0, demandMs: 0, calls: 0, wanted: 999 };
  assert.equal(placements.review(greedy)?.maxCalls, MAX_PEER_CALLS);
  placements.close();
  assert.equal(world.shares, 0);
});

test('a draining node is held until the calls that its gateway has sent have ended, or the gateway has', async () => {
  for (const end of ['result', 'exit']) {
    const { world, sent, placements, invoke, report, warm } = routed();
    await warm();
    const running = invoke();
    world.isPlaced = false;
    await report();
    assert.deepEqual([world.senders, invoke()], [1, null]);
    if (end === 'exit') placements.close();
    else {
      sent[0]?.finish(served());
      await running;
      await report();
    }
    assert.equal(world.senders, 0, end);
  }
});

test('a function is busy only if two calls come within a second', async () => {
  const { clock, world, warm, report } = routed();
  for (let round = 0; round < 3; round++) {
    await warm(1);
    clock.advance(BUSY_MS);
    await report();
  }
  assert.equal(world.shares, 0);
});

test('calls are reported together only if their latency, their cache and their start are alike', async () => {
  const { clock, sent, recorded, invoke, report, warm } = routed(['a', 'b', 'c', 'd', 'e']);
  await warm();
  const calls = Array.from({ length: 4 }, invoke);
  const cache = { class: 'shared', ways: 2, enforcement: 'none' };
  for (const [index, [afterMs, extra]] of (
    [
      [100, {}],
      [0.5, {}],
      [0, { cache }],
      [0, { coldStartMs: 7 }],
    ] as const
  ).entries()) {
    clock.advance(afterMs);
    sent[index]?.finish({ ...served(), ...extra } as CallResult);
    await calls[index];
  }
  await report();
  const result = { type: 'value', durationMs: 1 };
  assert.deepEqual(recorded, [
    { ...result, latencyMs: 100.25, count: 2 },
    { ...result, cache, latencyMs: 100.5, count: 1 },
    { ...result, coldStartMs: 7, latencyMs: 100.5, count: 1 },
  ]);
  await report();
  assert.equal(recorded.length, 3);
});

test('a gateway asks for twice its peak of simultaneous calls, and gets none of a deleted version', async () => {
  const { world, invoke, report, warm } = routed(Array.from({ length: 10 }, (_, index) => `n${index}`));
  await warm();
  const fill = () => {
    for (let call = 0; call < 6; call++) void invoke();
    return report();
  };
  await fill();
  assert.equal(world.shares, 2 * (FEWEST_WANTED + 1));
  await fill();
  assert.equal(world.shares, 20);
  world.isDeleted = true;
  await report();
  assert.deepEqual([world.shares, invoke()], [10, null]);
});
