/** The pool of a node, with this test in the place of its gateways. */
import assert from 'node:assert/strict';
import { Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { connectLocally } from '../../../../../node/base/net/local-socket.ts';
import { LocalLinks } from '../../../../../node/calls/gateway/call-links.ts';
import { QUIET_SECONDS } from '../../../../../node/calls/gateway/demand.ts';
import {
  LOST_AFTER_MS,
  MAX_SILENT_CHECKS,
  MAX_STARTING_CHECKS,
  type SpawnGateway,
} from '../../../../../node/calls/gateway/gateway-link.ts';
import {
  GatewayPool,
  MAX_FAILED_STARTS,
  RECONNECT_TICKS,
} from '../../../../../node/calls/gateway/gateway-pool.ts';
import type {
  FromGateway,
  Purpose,
  SocketName,
  ToGateway,
} from '../../../../../node/calls/gateway/messages.ts';
import { restDefaults } from '../../../../../node/calls/http/options.ts';
import { A_CALL, returning } from '../../../../support/builders/calls.ts';
import {
  aLoan,
  gatewayControl,
  gatewayInvocations,
  NO_MESH,
  nodeDependencies,
} from '../../../../support/builders/calls-gateway.ts';
import { scratch } from '../../../../support/builders/directories.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';

class FakeGateway {
  readonly inbox: ToGateway[] = [];
  readonly accepting = new Set<SocketName>();
  readonly say: (message: FromGateway) => void;
  readonly isInDaemon: boolean;
  readonly end = Promise.withResolvers<string>();
  cause: string | undefined;
  isResponding = true;
  isCrowded = false;
  unresponsive: string[] = [];
  hasDescriptors = true;
  listenError: { code: string; message: string } | undefined;

  constructor(say: (message: FromGateway) => void, isInDaemon: boolean) {
    this.say = say;
    this.isInDaemon = isInDaemon;
  }

  get isKilled(): boolean {
    return this.cause === 'SIGKILL';
  }

  receive(message: ToGateway): void {
    this.inbox.push(message);
    if (message.type === 'ping' && this.isResponding) queueMicrotask(() => this.sayLoad());
    if (message.type === 'unlisten') this.accepting.delete(message.listener);
    if (message.type !== 'listen' || !this.hasDescriptors) return;
    const error = this.listenError;
    if (error === undefined) this.accepting.add(message.listener);
    queueMicrotask(() => this.say({ type: 'confirmed', id: message.id, ...(error && { error }) }));
  }

  sayLoad(): void {
    this.say({
      type: 'alive',
      load: { busyMs: 0, isCrowded: this.isCrowded, unresponsive: this.unresponsive },
    });
  }

  exit(cause = 'status 1'): Promise<void> {
    this.cause ??= cause;
    this.end.resolve(cause);
    return settled();
  }

  all(type: ToGateway['type']): ToGateway[] {
    return this.inbox.filter((message) => message.type === type);
  }
}

async function setUp(gateways: number | 'auto' = 1, { doesLoad = true, hasTls = false } = {}) {
  const clock = new FakeClock();
  const directory = scratch();
  const all: FakeGateway[] = [];
  const closed: string[] = [];
  const world = { doesLoad, key: 'first', change() {} };
  /** The other members, each with the address from which it is connected. */
  const members = new Map<string, string | null>();
  const spawnIn =
    (isInDaemon: boolean): SpawnGateway =>
    (say) => {
      const gateway = new FakeGateway(say, isInDaemon);
      const address = `g${all.push(gateway) - 1}`;
      if (world.doesLoad) queueMicrotask(() => say({ type: 'ready', address }));
      return {
        exited: gateway.end.promise.then((cause) => ({ cause, isClean: cause === 'status 0' })),
        kill: () => void gateway.exit('SIGKILL'),
        send(messages) {
          for (const message of messages) gateway.receive(message);
        },
      };
    };
  const pool = new GatewayPool(
    { gateways, cpus: 8, directory: directory.path, tracing: null, peerTimeoutMs: 1000 },
    {
      options: restDefaults,
      control: gatewayControl(),
      tls: () => (hasTls ? { secureContext: { key: world.key }, validFromMs: 0, validToMs: 0 } : null),
      acceptRelayed: (socket, client) => socket.end(client.remoteAddress ?? ''),
    },
    {
      ...nodeDependencies(clock),
      ...gatewayInvocations({ lend: async () => aLoan({ close: (state) => closed.push(state) }) }),
      mesh: {
        ...NO_MESH,
        peers: () => Array.from(members, ([id, remoteAddress]) => ({ id, remoteAddress, addresses: [] })),
      },
      clock,
      spawn: spawnIn(false),
      spawnInDaemon: spawnIn(true),
      servePassed: async (taskId) => returning(taskId),
      onChange(change) {
        world.change = change;
        return () => Object.assign(world, { change() {} });
      },
    },
  );
  await pool.start();
  await settled();
  const seconds = async (count: number) => {
    for (let second = 0; second < count; second++) {
      clock.advance(1000);
      await settled();
    }
  };
  const address = { address: '127.0.0.1', family: 'IPv4', port: 1 };
  return {
    clock,
    pool,
    all,
    closed,
    world,
    members,
    seconds,
    at: (index: number) => all.at(index) ?? assert.fail(`no gateway ${index}`),
    listen: (name: SocketName) =>
      pool.listen(name, { handle: {}, address, [Symbol.dispose]: () => void closed.push(name) }),
    async [Symbol.asyncDispose]() {
      const stopped = pool.stop();
      for (const gateway of all) await gateway.exit('status 0');
      await stopped;
      directory.remove();
    },
  };
}

test('a node runs one gateway, a given number, or one inside the daemon, and each accepts on both listeners', async () => {
  for (const [setting, places, running] of [
    ['auto', [false], 1],
    [2, [false, false], 2],
    [0, [true], 0],
  ] as const) {
    await using rig = await setUp(setting);
    for (const name of ['api', 'urls'] as const) await rig.listen(name);
    await rig.seconds(2);
    assert.deepEqual(
      rig.all.map((each) => [each.isInDaemon, each.all('listen').length]),
      places.map((place) => [place, 2]),
    );
    assert.deepEqual([rig.pool.status.running, rig.pool.healthWarning], [running, null]);
  }
});

test("listening waits for a gateway, and fails with the system's error, or if the pool stops first", async () => {
  await using rig = await setUp(1, { doesLoad: false });
  const listening = rig.listen('api');
  assert.deepEqual(
    [
      await Promise.race([
        listening.then(
          () => 'listens',
          () => 'fails',
        ),
        settled(),
      ]),
      rig.pool.nextAddress,
    ],
    [undefined, null],
  );
  rig.at(0).listenError = { code: 'EADDRINUSE', message: 'in use' };
  rig.at(0).say({ type: 'ready', address: 'g' });
  await assert.rejects(listening, { code: 'EADDRINUSE' });

  await using stopped = await setUp(1, { doesLoad: false });
  const never = stopped.listen('api').then(
    () => 'listens',
    () => 'fails',
  );
  await stopped.pool.stop();
  assert.deepEqual([await Promise.race([never, settled()]), stopped.at(0).isKilled], ['fails', true]);
});

test('a crashed gateway loses its loans, and is replaced at once, unless the previous one has only just failed', async () => {
  await using rig = await setUp(1, { hasTls: true });
  const { pool, all, at, closed, clock } = rig;
  await rig.listen('urls');
  at(0).say({
    type: 'loan',
    message: { type: 'borrow', loan: 1, taskId: 'f', kind: 'pipes', isForPeers: false },
  });
  await settled();
  await at(0).exit();
  assert.deepEqual(closed, ['unusable']);
  assert.deepEqual(
    at(1).inbox.map(({ type }) => type),
    ['settings', 'certificate', 'listen'],
  );
  clock.advance(999);
  await at(1).exit();
  assert.equal(all.length, 2);
  await clock.pass(1);
  assert.deepEqual([[...at(2).accepting], pool.status.running, pool.status.failures], [['urls'], 1, 2]);
});

test('gateways that keep crashing after their start are never replaced by the daemon', async () => {
  await using rig = await setUp();
  for (let count = 0; count < 2 * MAX_FAILED_STARTS; count++) {
    await rig.at(-1).exit();
    await rig.seconds(1);
  }
  assert.deepEqual([rig.at(-1).isInDaemon, rig.pool.healthWarning], [false, null]);
});

for (const gateways of [1, 2, 5])
  test(`if ${gateways} gateways fail to start one after the other, the daemon runs one, and warns`, async () => {
    await using rig = await setUp(gateways, { doesLoad: false });
    const listening = rig.listen('api');
    let failed = 0;
    for (; !rig.at(-1).isInDaemon && failed < 20; await rig.seconds(1))
      await rig.at(failed++).exit('no memory');
    assert.equal(failed, MAX_FAILED_STARTS + gateways - 1);
    rig.at(-1).say({ type: 'ready', address: 'g' });
    await listening;
    await rig.seconds(2);
    assert.match(rig.pool.healthWarning ?? '', /no memory$/);
    assert.deepEqual([rig.all.length, rig.pool.status.running], [failed + 1, 0]);
  });

test('starts that fail for lack of descriptors are retried, and the daemon runs no gateway itself', async () => {
  await using rig = await setUp(1, { doesLoad: false });
  for (let count = 0; count < 2 * MAX_FAILED_STARTS; count++) {
    await rig.at(-1).exit('spawn /usr/bin/node EMFILE');
    await rig.seconds(1);
  }
  assert.equal(rig.at(-1).isInDaemon, false);
  assert.equal(rig.at(-1).cause, undefined);
});

test('listening fails if even the gateway in the daemon does', async () => {
  await using rig = await setUp(0, { doesLoad: false });
  await Promise.all([assert.rejects(rig.listen('api'), /no socket/), rig.at(0).exit('no socket')]);
});

/** The first gateway is crowded, and a second has started. */
async function crowded() {
  const rig = await setUp('auto');
  for (const name of ['api', 'urls'] as const) await rig.listen(name);
  rig.at(0).isCrowded = true;
  rig.at(0).sayLoad();
  assert.deepEqual([rig.all.length, rig.at(0).accepting.size], [2, 2], 'it accepts until the next is ready');
  await settled();
  return rig;
}

test('a crowded gateway leaves function URLs to a new one, until it has room or that one is gone', async () => {
  await using rig = await crowded();
  const accepting = () => rig.all.map((each) => [...each.accepting].join());
  assert.deepEqual(accepting(), ['api', 'api,urls']);
  rig.at(0).isCrowded = false;
  rig.at(0).listenError = { code: 'EMFILE', message: '' };
  await rig.seconds(2);
  rig.at(0).listenError = undefined;
  await rig.seconds(1);
  assert.deepEqual(accepting(), ['api,urls', 'api,urls']);
  rig.at(0).isCrowded = true;
  await rig.seconds(1);
  rig.world.doesLoad = false;
  await rig.at(1).exit();
  assert.equal(rig.at(0).accepting.has('urls'), true);
});

test('a socket that a gateway had no descriptor for is sent again', async () => {
  await using rig = await crowded();
  Object.assign(rig.at(0), { isCrowded: false, hasDescriptors: false });
  await rig.seconds(2);
  rig.at(0).hasDescriptors = true;
  assert.equal(rig.at(0).accepting.has('urls'), false);
  await rig.seconds(LOST_AFTER_MS / 1000 + 1);
  assert.equal(rig.at(0).accepting.has('urls'), true);
});

test('further gateways that fail to start are retried about once a second, while the first one serves', async () => {
  await using rig = await crowded();
  rig.world.doesLoad = false;
  for (let second = 0; second < 2 * MAX_FAILED_STARTS; second++) {
    const { length } = rig.all;
    for (let count = 0; count < 3; count++) await rig.at(-1).exit();
    await rig.seconds(1);
    assert.equal(rig.all.length, length + 2);
  }
  assert.deepEqual([rig.at(-1).isInDaemon, rig.pool.healthWarning], [false, null]);
});

test('a spare gateway is drained after a quiet minute, and does not keep the daemon from taking over', async () => {
  await using rig = await crowded();
  const { pool, at } = rig;
  at(0).isCrowded = false;
  await rig.seconds(QUIET_SECONDS + 2);
  assert.deepEqual([at(0).all('drain'), at(1).all('drain')], [[], [{ type: 'drain', isStopping: false }]]);
  assert.deepEqual([pool.nextAddress, pool.nextAddress], ['g0', 'g0']);
  rig.world.doesLoad = false;
  await at(0).exit();
  for (let count = 0; count < MAX_FAILED_STARTS; count++) {
    await at(-1).exit();
    await rig.seconds(1);
  }
  await at(1).exit('status 0');
  assert.deepEqual([at(-1).isInDaemon, pool.status.failures], [true, MAX_FAILED_STARTS + 1]);
});

test('a gateway that stops responding is killed, and one that is still loading gets much longer', async () => {
  for (const [doesLoad, checks] of [
    [true, MAX_SILENT_CHECKS],
    [false, MAX_STARTING_CHECKS],
  ] as const) {
    await using rig = await setUp(1, { doesLoad });
    if (doesLoad) await rig.seconds(30);
    rig.at(0).isResponding = false;
    await rig.seconds(checks);
    assert.equal(rig.at(0).isKilled, false);
    await rig.seconds(1);
    assert.deepEqual([rig.at(0).isKilled, rig.pool.status.failures, rig.all.length], [true, 1, 2]);
  }
});

test('a stop closes the listeners, drains the gateways, and kills those that outlast its time limit', async () => {
  await using rig = await setUp(2);
  const { pool, at, clock } = rig;
  await rig.listen('api');
  const stopped = pool.stop();
  await settled();
  assert.deepEqual([at(0).inbox.at(-1), rig.closed], [{ type: 'drain', isStopping: true }, ['api']]);
  await at(0).exit('status 0');
  clock.advance(restDefaults.stopTimeoutMs - 1);
  assert.deepEqual([at(1).isKilled, pool.issuePass('a', 'buffered')], [false, null]);
  clock.advance(1);
  await stopped;
  assert.deepEqual(
    [rig.all.map(({ isKilled }) => isKilled), pool.status.failures, clock.pending()],
    [[false, true], 0, []],
  );
});

test('a ticket opens one call link, links go to the gateways in turn, and those of a lost node end', async () => {
  await using rig = await setUp(2);
  const { pool } = rig;
  const issue = (member: string) => pool.issuePass(member, 'streamed')?.ticket ?? assert.fail();
  const isTaken = (ticket: string) => {
    const raw = new Socket();
    pool.takeLink(ticket, raw);
    return !raw.destroyed;
  };
  const used = issue('a');
  const unused = issue('a');
  assert.deepEqual([isTaken(used), isTaken(issue('b')), isTaken(used)], [true, true, false]);
  pool.dropLinks('a');
  assert.equal(isTaken(unused), false);
  for (const [index, member] of ['a', 'b'].entries())
    assert.partialDeepStrictEqual(rig.at(index).inbox, [
      { type: 'link', pass: { member, kind: 'streamed' } },
      { type: 'peer-lost', node: 'a' },
    ]);
});

test('the call links of a lost member close unless it soon connects again, and sooner if it is removed', async () => {
  await using rig = await setUp();
  const { pool, members, seconds } = rig;
  const dropped = () => rig.at(0).inbox.flatMap((each) => (each.type === 'peer-lost' ? each.node : []));
  for (const node of ['back', 'gone', 'removed']) {
    members.set(node, null);
    pool.dropLinks(node);
  }
  members.delete('removed');
  await seconds(1);
  assert.deepEqual(dropped(), ['removed']);
  members.set('back', '/ip4/192.0.2.1/tcp/1');
  await seconds(RECONNECT_TICKS - 2);
  assert.deepEqual(dropped(), ['removed']);
  await seconds(1);
  assert.deepEqual(dropped(), ['removed', 'gone']);
  await seconds(2);
  assert.deepEqual(dropped(), ['removed', 'gone']);
});

test('a node counts as unresponsive while any gateway says so', async () => {
  await using rig = await setUp(2);
  rig.at(0).unresponsive = ['a'];
  rig.at(1).unresponsive = ['a', 'b'];
  await rig.seconds(1);
  assert.deepEqual(rig.pool.unresponsive, ['a', 'b']);
  rig.at(1).unresponsive = [];
  await rig.seconds(1);
  assert.deepEqual(rig.pool.unresponsive, ['a']);
});

test('all gateways hear of changes, certificates and syncs, and their calls are summed', async () => {
  await using rig = await setUp(2, { hasTls: true });
  const { pool, all, world } = rig;
  world.change();
  world.key = 'second';
  pool.reloadTls();
  let isSynced = false;
  void pool.sync('reports').then(() => (isSynced = true));
  for (const { inbox, say } of all) {
    await settled();
    assert.deepEqual(inbox.slice(1), [
      { type: 'invalidate' },
      { type: 'certificate', certificate: { key: 'second' } },
      { type: 'sync', id: 1, what: 'reports' },
    ]);
    assert.equal(isSynced, false);
    const paths = { borrowed: 1, forwarded: 2, sent: 3, received: 4 };
    say({ type: 'report', report: { requests: [], logged: [], calls: [], traffic: [], paths } });
    say({ type: 'confirmed', id: 1 });
  }
  await settled();
  assert.deepEqual(
    [isSynced, pool.status.calls],
    [true, { borrowed: 2, forwarded: 4, sent: 6, received: 8 }],
  );
});

test("the daemon's local socket takes relayed requests and passed calls, until the pool stops", async () => {
  await using rig = await setUp();
  const [first] = rig.at(0).inbox;
  const address = first?.type === 'settings' ? first.settings.daemonAddress : assert.fail();
  const client = { remoteAddress: '192.0.2.1', remotePort: 1, localAddress: '127.0.0.1', localPort: 2 };
  assert.equal(await text(connectLocally<Purpose>(address, { type: 'api', client })), '192.0.2.1');
  assert.equal(
    await text(connectLocally<Purpose>(address, { type: 'source', tenant: 't', reference: 'f' })),
    '',
  );
  const links = new LocalLinks(rig.clock);
  const result = await links.call(address, 'f', A_CALL);
  assert.equal(result.type === 'value' && Buffer.from(result.value).toString(), 'f');
  links.close();
  await Promise.all([rig.pool.stop(), rig.at(0).exit('status 0')]);
  assert.equal((await new LocalLinks(rig.clock).call(address, 'f', A_CALL)).type, 'not-started');
});
