/** Calls between the gateways of different nodes. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { test } from 'node:test';
import { CALLS_PER_REPORT } from '../../../../../node/calls/gateway/call-groups.ts';
import { CallTally } from '../../../../../node/calls/gateway/child/reports.ts';
import {
  endpointOf,
  LinkPasses,
  MAX_UNUSED_PASSES,
} from '../../../../../node/calls/gateway/peers/link-passes.ts';
import {
  LINK_CLOSING,
  LINK_QUIET_MS,
  LOAD_AGE,
  PeerHost,
} from '../../../../../node/calls/gateway/peers/peer-host.ts';
import { PeerLinks, RETRY_MS, UNUSED_LINK_MS } from '../../../../../node/calls/gateway/peers/peer-links.ts';
import { MAX_PEER_CALLS } from '../../../../../node/calls/gateway/peers/peer-route.ts';
import { MAX_ROUTES, PeerRouter } from '../../../../../node/calls/gateway/peers/peer-router.ts';
import { Placements } from '../../../../../node/calls/gateway/peers/placements.ts';
import { WAIT_MS } from '../../../../../node/calls/gateway/short-queue.ts';
import { MAX_QUEUED_CALLS } from '../../../../../node/calls/queue/call-queue.ts';
import { PROBE_TASK } from '../../../../../node/calls/routing/link-watch.ts';
import { NodeLoads } from '../../../../../node/calls/routing/node-loads.ts';
import type { Policy } from '../../../../../node/calls/routing/policy.ts';
import { divertCallLinks } from '../../../../../node/cluster/mesh/shared-port.ts';
import { HANDSHAKE_MS } from '../../../../../protocols/call-link/index.ts';
import type { BudgetBlock } from '../../../../../protocols/schema/budget.ts';
import { DEFAULT_SCALING } from '../../../../../protocols/schema/function.ts';
import {
  type Call,
  type CallResult,
  type ExecutedCall,
  NO_INSTANCE,
  NODE_LOST,
  notStarted,
} from '../../../../../protocols/schema/invocation.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { aStream, unexpected } from '../../../../support/builders/calls.ts';
import { answeredChannel, aPace, idleAccounts } from '../../../../support/builders/calls-gateway.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { until } from '../../../../support/lending-site.ts';
import { listenOnFreePort } from '../../../../support/local-server.ts';
import { assignment, spec } from '../../cluster/state/fixtures.ts';

const TASK = handlerTask('f');
const CALL: Call = { requestId: 'r', event: Buffer.from('1') };
const PAYER = { tenant: 'default', hasTarget: false };
const TO = { node: 'n', timeLimitMs: 3000 };
const LOAD = { work: 1, cpus: 2, cpuShare: 1, idleSlots: 0 };
const served = (durationMs = 1): ExecutedCall => ({ type: 'value', value: Buffer.from('2'), durationMs });

test('a pass admits one link, soon after it was issued, while its node is connected', () => {
  const clock = new FakeClock();
  const passes = new LinkPasses(clock);
  const issue = (member = 'a') => passes.issue(member, 'streamed') ?? assert.fail();
  const used = issue();
  const late = issue();
  const lost = issue('b');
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
async function linked(given?: PeerHost) {
  const clock = new FakeClock();
  const passes = new LinkPasses(clock);
  const world = {
    isLent: true,
    isOffered: true,
    hasKey: true,
    asked: 0,
    warnings: 0,
    received: 0,
    meshBytes: '',
    hang: false,
    hung: [] as (() => void)[],
  };
  const sockets = new Set<Socket>();
  const host = new PeerHost({
    clock,
    answers: { get: (_key, ask) => ask(), confirm: () => undefined },
    channel: answeredChannel(({ query }) =>
      JSON.stringify(query).includes('gone') ? null : { task: TASK, load: LOAD },
    ),
    waiting: {
      queue: () => ({ answer: Promise.resolve(succeed(served(7))), abandon: unexpected, record: unexpected }),
    },
    accounts: idleAccounts(clock),
    pauses: { begin: unexpected },
    reports: { addPath: () => void world.received++ },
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
    void (given ?? host).accept(socket, pass);
  });
  const port = await listenOnFreePort(server);
  const links = new PeerLinks(
    { peerTimeoutMs: 1000 },
    {
      clock,
      newPace: () => aPace(clock),
      logger: { warn: () => void world.warnings++ },
      async obtainPass(_node, kind) {
        world.asked += 1;
        const pass = world.isOffered ? passes.issue('entry', kind) : null;
        return pass && { ...pass, ...(!world.hasKey && { key: Buffer.alloc(32) }), host: '127.0.0.1', port };
      },
    },
  );
  const dispose = () => {
    links.drop('n');
    server.close();
  };
  const open = (kind: 'buffered' | 'streamed' = 'buffered') =>
    until(() => links.want('n', kind, PAYER) === true);
  return { clock, world, host, links, sockets, port, open, [Symbol.dispose]: dispose };
}

test('a link carries calls with and without a stream, and shares its port with the mesh', async () => {
  using world = await linked();
  await world.open();
  assert.partialDeepStrictEqual(await world.links.call(TO, PAYER, 'f', CALL), { durationMs: 1, load: LOAD });
  const heads: unknown[] = [];
  const stream = aStream({ attach() {}, begin: (head) => heads.push(head) });
  assert.equal((await world.links.call(TO, PAYER, 'f', { ...CALL, stream })).type, 'not-started');
  await world.open('streamed');
  world.world.isLent = false;
  assert.partialDeepStrictEqual(
    [await world.links.call(TO, PAYER, 'f', { ...CALL, stream }), heads],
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
  links.want('n', 'buffered', PAYER);
  await settled();
  clock.advance(RETRY_MS.refused - 1);
  assert.deepEqual([links.want('n', 'buffered', PAYER), world.asked], [false, 1]);
  Object.assign(world, { isOffered: true, hasKey: false });
  clock.advance(1);
  links.want('n', 'buffered', PAYER);
  await until(() => world.warnings === 1 && pair.sockets.size === 0);
  clock.advance(RETRY_MS.failed - 1);
  assert.deepEqual([links.want('n', 'buffered', PAYER), world.asked], [false, 2]);
  world.hasKey = true;
  clock.advance(1);
  const opening = links.want('n', 'buffered', PAYER);
  assert.ok(opening instanceof Promise);
  assert.deepEqual([links.want('n', 'buffered', PAYER) === opening, world.asked], [true, 3]);
  await pair.open();
});

test('a link stays open while it is wanted or has a call, and is replaced once it is lost', async () => {
  using pair = await linked();
  const { world, links, clock } = pair;
  const call = () => links.call(TO, PAYER, 'f', CALL).then(({ type }) => type);
  await pair.open();
  clock.advance(UNUSED_LINK_MS - 1);
  links.want('n', 'buffered', PAYER);
  clock.advance(1);
  links.drop('another node');
  assert.equal(await call(), 'value');
  world.hang = true;
  const long = call();
  await until(() => world.hung.length === 1);
  world.hang = false;
  await clock.block(UNUSED_LINK_MS);
  assert.equal(await call(), 'value');
  world.hung[0]?.();
  assert.equal(await long, 'value');
  clock.advance(UNUSED_LINK_MS / 2);
  await until(() => pair.sockets.size === 0);
  assert.deepEqual([await call(), clock.pending()], ['not-started', []]);
  await pair.open();
  links.drop('n');
  await until(() => links.want('n', 'buffered', PAYER) !== true);
  await pair.open();
  assert.deepEqual([await call(), world.asked], ['value', 3]);
});

test('the end of a drained link leaves its successor open', async () => {
  using pair = await linked();
  const { links, host, sockets } = pair;
  await pair.open();
  host.isDraining = true;
  await links.call(TO, PAYER, 'f', CALL);
  host.isDraining = false;
  await pair.open();
  await links.call(TO, PAYER, 'f', CALL);
  await until(() => sockets.size === 1);
  assert.equal((await links.call(TO, PAYER, 'f', CALL)).type, 'value');
});

test('a link closes when it is unused or its host drains, and its calls fail only if the node is lost', async () => {
  using pair = await linked();
  const { world, links, clock, host, sockets } = pair;
  await pair.open();
  clock.advance(UNUSED_LINK_MS - 1);
  assert.equal(links.want('n', 'buffered', PAYER), true);
  clock.advance(1.5 * UNUSED_LINK_MS);
  await until(() => sockets.size === 0);
  await pair.open();
  world.hang = true;
  const finishing = links.call(TO, PAYER, 'f', CALL);
  const running = links.call(TO, PAYER, 'f', CALL);
  await until(() => world.hung.length === 2);
  host.isDraining = true;
  assert.deepEqual(await links.call(TO, PAYER, 'f', CALL), notStarted(LINK_CLOSING));
  assert.match(JSON.stringify(await links.call(TO, PAYER, 'f', CALL)), /unreachable/);
  world.hung[0]?.();
  assert.equal((await finishing).type, 'value');
  links.drop('n');
  assert.deepEqual(await running, NODE_LOST);
});

test('each tenant has its own link to a node, and so have its functions with a target', async () => {
  using pair = await linked();
  const { links, sockets, host } = pair;
  await pair.open();
  for (const payer of [
    { ...PAYER, tenant: 'red' },
    { ...PAYER, hasTarget: true },
  ]) {
    assert.equal((await links.call(TO, payer, 'f', CALL)).type, 'not-started');
    await links.want('n', 'buffered', payer);
    assert.equal((await links.call(TO, payer, 'f', CALL)).type, 'value');
  }
  host.drop('another node');
  await settled();
  assert.equal(sockets.size, 3);
  host.drop('entry');
  await until(() => sockets.size === 0);
});

test('a host refuses a probe and a version that its node may not serve, and counts neither', async () => {
  using pair = await linked();
  await pair.open();
  for (const taskId of [PROBE_TASK, 'gone'])
    assert.deepEqual(await pair.links.call(TO, PAYER, taskId, CALL), NO_INSTANCE);
  await pair.links.call(TO, PAYER, 'f', CALL);
  assert.deepEqual([pair.world.received, pair.host.calls], [1, 0]);
});

/** A gateway's router, and its daemon, for a function with one process on each of `nodes`. */
function routed(nodes = ['a', 'b']) {
  const clock = new FakeClock();
  const world = {
    isPlaced: true,
    isDeleted: false,
    unlinked: '',
    senders: 0,
  };
  const sent: { node: string; finish(result: CallResult): void }[] = [];
  const tally = new CallTally();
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
  let move = () => {};
  const pushed: unknown[] = [];
  const placements = new Placements({
    send(message) {
      pushed.push(message);
      router.receive(message);
    },
    gatewayCalls: {
      remotePlacement: () => (world.isDeleted ? 'last' : world.isPlaced ? { records, policy } : null),
      onMoved(listener) {
        move = listener;
        return () => {};
      },
      beginSending() {
        world.senders += 1;
        return () => void world.senders--;
      },
    },
  });
  const router: PeerRouter = new PeerRouter({
    clock,
    nodeLoads: new NodeLoads('', { current: 0, mean: 0, cpus: 1 }),
    send: (message) => placements.receive(message),
    links: {
      want: (node) => node !== world.unlinked,
      call: ({ node }) => new Promise((finish) => sent.push({ node, finish })),
    },
    reports: { of: () => tally },
  });
  const invoke = () => router.invoke(TASK, CALL);
  const report = () => {
    move();
    return settled();
  };
  const warm = () => {
    router.noteSent(TASK);
    return report();
  };
  return { clock, world, sent, tally, placements, pushed, router, invoke, report, warm };
}

test('a gateway sends calls to other nodes only after the daemon has, for a function that is placed there, with all links open', async () => {
  const { clock, world, sent, router, invoke, warm } = routed();
  assert.deepEqual([invoke(), clock.pending()], [null, []]);
  world.isPlaced = false;
  await warm();
  assert.deepEqual([router.isPlaced('f'), invoke()], [false, null]);
  world.isPlaced = true;
  await warm();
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

test('a gateway counts the time and the ways of the calls that it sent, but not of one that never started', async () => {
  const { clock, sent, tally, invoke, warm } = routed(['a', 'b', 'c']);
  await warm();
  const calls = [invoke(), invoke(), invoke()];
  clock.advance(10);
  for (const [at, result] of [served(2), served(4), notStarted('busy')].entries()) sent[at]?.finish(result);
  assert.deepEqual(await Promise.all(calls), [served(2), served(4), null]);
  assert.deepEqual(tally.remote, { callMs: 6, wayMs: 18 });
});

test('a call that has failed on another node, or may have run there, is not sent to the daemon', async () => {
  const { sent, invoke, warm } = routed();
  await warm();
  const call = invoke();
  sent[0]?.finish(NODE_LOST);
  assert.deepEqual(await call, NODE_LOST);
});

test('a short call waits in the gateway for a slot, but only for a moment', async () => {
  const { clock, sent, invoke, report, warm } = routed(['a']);
  await warm();
  const first = invoke();
  sent[0]?.finish(served(2));
  await first;
  void invoke();
  const second = invoke();
  const third = invoke();
  assert.equal(sent.length, 2);
  sent[1]?.finish(served(2));
  await settled();
  clock.advance(WAIT_MS);
  await report();
  assert.deepEqual([await third, sent.length], [null, 3]);
  sent[2]?.finish(served(2));
  assert.deepEqual(await second, served(2));
});

test('a gateway sends a limited number of calls at once, and none of a version that is deleted', async () => {
  const many = routed(Array.from({ length: MAX_PEER_CALLS }, (_, index) => `n${index}`));
  await many.warm();
  for (let call = 0; call < MAX_PEER_CALLS; call++) assert.notEqual(many.invoke(), null);
  assert.equal(many.invoke(), null);
  const { world, router, report, warm } = routed();
  await warm();
  world.isDeleted = true;
  await report();
  assert.deepEqual([router.isPlaced('f'), world.senders], [false, 0]);
});

test('a draining node is held until the calls that its gateway has sent have ended, or the gateway has', async () => {
  for (const end of ['result', 'exit']) {
    const { world, sent, placements, invoke, report, warm } = routed();
    await warm();
    const running = invoke();
    world.isDeleted = true;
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

test('a route lasts without a timer, and gets a message only when its placement changes', async () => {
  const { clock, world, pushed, router, report, warm } = routed();
  await warm();
  await report();
  assert.deepEqual([router.isPlaced('f'), pushed.length, clock.pending()], [true, 1, []]);
  world.isPlaced = false;
  await report();
  assert.deepEqual([router.isPlaced('f'), pushed.length], [false, 2]);
});

test('a host expects calls until its busy links are closed or quiet', async () => {
  using pair = await linked();
  const { links, host, clock } = pair;
  await pair.open();
  clock.advance(LINK_QUIET_MS);
  assert.equal(host.expectsCalls, false);
  await links.call(TO, PAYER, 'f', CALL);
  host.isDraining = true;
  assert.equal(host.expectsCalls, true);
  await links.call(TO, PAYER, 'f', CALL);
  await until(() => !host.expectsCalls);
});

test('a gateway has a limited number of routes', async () => {
  const { world, router, report } = routed();
  for (let index = 0; index <= MAX_ROUTES; index++) router.noteSent({ ...TASK, id: `f${index}` });
  await report();
  assert.equal(world.senders, MAX_ROUTES);
});

test("a result carries its host's latest load, for which no call waits", async () => {
  const clock = new FakeClock();
  const hosted = { task: TASK, load: LOAD };
  let asked = 0;
  const host = new PeerHost({
    clock,
    answers: { get: async <Value>() => hosted as Value, confirm: () => undefined },
    channel: answeredChannel(
      ({ type }) => type === 'hosted' && { task: TASK, load: { ...LOAD, work: ++asked } },
    ),
    waiting: { queue: unexpected },
    accounts: idleAccounts(clock),
    pauses: { begin: unexpected },
    reports: { addPath() {} },
    borrower: { invoke: async () => served() },
  });
  using pair = await linked(host);
  await pair.open();
  const works = async (count: number) => {
    const seen = [];
    for (let call = 0; call < count; call++) {
      const result = await pair.links.call(TO, PAYER, 'f', CALL);
      seen.push(result.type === 'value' && result.load?.work);
    }
    return seen;
  };
  assert.deepEqual(await works(1), [LOAD.work]);
  clock.advance(LOAD_AGE.leastMs);
  assert.deepEqual(await works(CALLS_PER_REPORT), [LOAD.work, LOAD.work, LOAD.work, 1]);
  clock.advance(LOAD_AGE.mostMs);
  assert.deepEqual(await works(2), [1, 2]);
  clock.advance(2 * LOAD_AGE.mostMs);
  assert.deepEqual(await works(2), [undefined, 3]);
});

test('one tenant leaves routes to another, and its ended routes free its share', async () => {
  const { world, router, report } = routed();
  for (let round = 0; round < 2; round++) {
    for (let index = 0; index < 2 * MAX_ROUTES; index++) router.noteSent({ ...TASK, id: `f${index}` });
    router.noteSent({ ...TASK, id: 'theirs', tenant: 'acme' });
    await report();
    assert.equal(world.senders, MAX_ROUTES + 1);
    world.isDeleted = true;
    await report();
    world.isDeleted = false;
    assert.equal(world.senders, 0);
  }
});
