import assert from 'node:assert/strict';
import { mkdtempDisposableSync, readdirSync } from 'node:fs';
import { IncomingMessage } from 'node:http';
import { connect as dial, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import {
  GatewayDemand,
  QUIET_SECONDS,
  START_CALLS_PER_SECOND,
} from '../../../../../node/calls/gateway/demand.ts';
import { MAX_SILENT_CHECKS, MAX_STARTING_CHECKS } from '../../../../../node/calls/gateway/gateway-link.ts';
import { CALLS_BEFORE_MOVING, GatewayPool } from '../../../../../node/calls/gateway/gateway-pool.ts';
import { Lender } from '../../../../../node/calls/gateway/loans/lender.ts';
import type { ToBorrower, ToLender } from '../../../../../node/calls/gateway/loans/messages.ts';
import type { FromGateway, ToGateway } from '../../../../../node/calls/gateway/messages.ts';
import type { Borrower, Loan } from '../../../../../node/calls/host/types.ts';
import { ConnectionShares } from '../../../../../node/calls/http/connection-shares.ts';
import { restDefaults } from '../../../../../node/calls/http/options.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { SHARED_CACHE } from '../../../../support/builders/calls.ts';
import {
  aLoan,
  gatewayControl,
  gatewayInvocations,
  NO_MESH,
  NO_USE,
} from '../../../../support/builders/calls-gateway.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { silentLogger as logger } from '../../../../support/silent-logger.ts';

async function setUp(gateways: number | 'auto' = 1, slots = 1, doesLoad = true, tlsDirectory = '') {
  const clock = new FakeClock();
  const processes: {
    inbox: ToGateway[];
    say(message: FromGateway): void;
    exit(): void;
    isKilled: boolean;
  }[] = [];
  const closedLoans: string[] = [];
  const main = handlerTask('main');
  const shares = new ConnectionShares({ maxConnections: 16, maxConnectionsPerAddress: 16 });
  const world = { featureLevel: 4, observed: 0, change() {} };
  let ids = 0;
  const pool = new GatewayPool(
    { gateways, cpus: 8, directory: tlsDirectory, tracing: null, peerTimeoutMs: 1000 },
    {
      ...{ options: restDefaults, metrics: { observeRequest: () => void world.observed++ } },
      tls: () => (tlsDirectory ? { secureContext: { key: 'k' }, validFromMs: 0, validToMs: 0 } : null),
      controls: { api: gatewayControl({ shares }), urls: gatewayControl({ shares }) },
    },
    {
      ...{ clock, logger, random: { id: () => `c${++ids}`.padEnd(tlsDirectory ? 32 : 0) } },
      onChange(change) {
        world.change = change;
        return () => Object.assign(world, { change() {} });
      },
      expiryOf: () => null,
      mesh: NO_MESH,
      featureLevel: () => world.featureLevel,
      ...gatewayInvocations({
        recordLent() {},
        lend: async () => ({
          task: main,
          loan: aLoan(slots, { report() {}, close: (state) => closedLoans.push(state) }),
        }),
      }),
      spawn(say) {
        const { promise: exited, resolve } = Promise.withResolvers<string>();
        const own = { inbox: [] as ToGateway[], say, exit: () => resolve('status 1'), isKilled: false };
        processes.push(own);
        if (doesLoad) queueMicrotask(() => say({ type: 'alive' }));
        const kill = () => Object.assign(own, { isKilled: true }).exit();
        const send = (messages: readonly ToGateway[]) => {
          own.inbox.push(...messages);
          if (messages.some(({ type }) => type === 'exit')) own.exit();
        };
        return { exited, kill, send };
      },
    },
  );
  await pool.start();
  const connect = () => {
    const raw = new Socket();
    return pool.take('api', { raw, setIdle() {}, resume() {}, resumeThrough() {} }) ? raw : null;
  };
  const sayOfLoan = (message: ToLender) =>
    processes[0]?.say({ type: 'channel', channel: 'urls', message: { type: 'loan', message } });
  const borrow = async () => {
    sayOfLoan({ type: 'borrow', loan: 1, taskId: 'main', kind: 'pipes' });
    await settled();
    await settled();
    const last = processes[0]?.inbox.findLast((message) => message.type === 'channel')?.message;
    return last?.type === 'loan' ? last.message : null;
  };
  const seconds = async (count: number, isResponding = true) => {
    for (let second = 0; second < count; second++) {
      clock.advance(1000);
      await settled();
      if (isResponding) processes.at(-1)?.say({ type: 'alive' });
    }
  };
  return { pool, processes, closedLoans, world, shares, connect, sayOfLoan, borrow, seconds };
}

test('the number of gateways depends on the CPU count under load, and is zero on a quiet node', () => {
  const wanted = [1, 2, 8, 64, 256].map((cpus) => {
    const demand = new GatewayDemand('auto', cpus);
    const after = (calls: number, seconds: number) => {
      for (let second = 0; second < seconds; second++) {
        demand.count(calls);
        demand.tick();
      }
      return demand.wanted;
    };
    assert.equal(after(START_CALLS_PER_SECOND - 1, 5), 0);
    const busy = after(START_CALLS_PER_SECOND, 1);
    assert.deepEqual([after(100, 100), after(1, QUIET_SECONDS - 1), after(1, 1)], [busy, busy, 0]);
    return busy;
  });
  assert.deepEqual(wanted, [1, 1, 2, 16, 16]);
});

test('a connection moves to a gateway, or causes one to start, only if gateways can serve its calls', async () => {
  const { pool, processes, seconds, connect } = await setUp('auto');
  const moves = (url: string, calls: number) => {
    const rawHeaders = ['Host', 'n', 'Authorization', 'Bearer t', 'Content-Length', '2'];
    const request = { socket: {}, method: 'POST', url, httpVersion: '1.1', rawHeaders } as IncomingMessage;
    return Array.from({ length: calls }, () => pool.shouldMove('api', request)).indexOf(true) + 1;
  };
  moves('/functions/f/invoke?durable=true', 1000);
  await seconds(1);
  assert.deepEqual([processes.length, connect(), moves('/functions/f/invoke', 1000)], [0, null, 0]);
  await seconds(1);
  assert.deepEqual([processes.length, moves('/functions/f/invoke', 100)], [2, CALLS_BEFORE_MOVING]);
  assert.equal(moves('/functions/f/invoke?durable=true', 100), 0);
});

test('a connection goes to the gateway with the fewest connections', async () => {
  const { processes, connect } = await setUp(2);
  for (let count = 0; count < 4; count++) connect();
  const counts = processes.map(({ inbox }) => inbox.filter(({ type }) => type === 'connection').length);
  assert.deepEqual(counts, [2, 2]);
});

test('a crashed gateway loses its connections and borrowed processes, and is replaced with backoff', async () => {
  const { pool, processes, closedLoans, connect, borrow, seconds } = await setUp();
  const raw = connect();
  await borrow();
  processes[0]?.exit();
  await settled();
  assert.deepEqual([raw?.destroyed, closedLoans, connect()], [true, ['unusable'], null]);
  await seconds(1);
  processes[1]?.exit();
  await settled();
  await seconds(1);
  assert.equal(processes.length, 2);
  await seconds(1);
  assert.deepEqual([processes.length, pool.status.running, pool.status.failures], [3, 1, 2]);
});

test('a gateway that stops responding is killed', async () => {
  const { pool, processes, seconds } = await setUp();
  await seconds(30);
  await seconds(MAX_SILENT_CHECKS, false);
  assert.equal(processes[0]?.isKilled, false);
  await seconds(1, false);
  assert.deepEqual([processes[0]?.isKilled, pool.status.failures], [true, 1]);
});

test('a gateway that is still loading gets much longer to respond', async () => {
  const { processes, seconds } = await setUp(1, 1, false);
  await seconds(MAX_STARTING_CHECKS, false);
  assert.equal(processes[0]?.isKilled, false);
  await seconds(1, false);
  assert.equal(processes[0]?.isKilled, true);
});

test('a gateway is told to exit once all its connections and borrowed processes are done', async () => {
  const { pool, processes, connect, borrow, sayOfLoan } = await setUp();
  const [gateway = assert.fail()] = processes;
  connect();
  await borrow();
  const stopped = pool.stop();
  gateway.say({ type: 'closed', connection: 'c1' });
  await settled();
  assert.deepEqual([gateway.inbox.at(-1)?.type, connect()], ['drain', null]);
  sayOfLoan({ type: 'returned', loan: 1, state: 'usable' });
  await stopped;
  assert.deepEqual([gateway.isKilled, pool.status.failures], [false, 0]);
});

test('gateways get no connections until all members support direct calls', async () => {
  const { world, connect } = await setUp();
  world.featureLevel = 1;
  assert.equal(connect(), null);
});

test('calls on short connections start gateways, and requests that gateways serve keep them running', async () => {
  const { pool, processes, seconds } = await setUp('auto');
  const rawHeaders = ['Host', 'n', 'Connection', 'close'];
  const head = { method: 'GET', url: '/', httpVersion: '1.1', rawHeaders };
  for (let call = 0; call < 2 * START_CALLS_PER_SECOND; call++)
    pool.shouldMove('urls', Object.assign(new IncomingMessage(new Socket()), head));
  const group = { method: 'GET', route: '/', status: 200, seconds: 0, count: 100 };
  for (let second = 0; second <= QUIET_SECONDS; second++) {
    await seconds(1);
    for (const { say } of processes) say({ type: 'served', groups: [group] });
  }
  assert.deepEqual([processes.length, pool.status.running], [2, 2]);
});

test("the daemon lends no process that takes more calls than the function's share of connections", async () => {
  const { borrow, closedLoans, shares } = await setUp(1, 12);
  assert.deepEqual([await borrow(), closedLoans], [{ type: 'lent', loan: 1, terms: null }, ['usable']]);
  assert.notEqual(shares.take({ tenant: 'default', subject: 'function main' }, ''), null);
});

test('a request for a call link starts gateways, and an open link keeps them running', async () => {
  const { pool, processes, seconds } = await setUp('auto');
  assert.equal(pool.issuePass('a', 'buffered'), null);
  await seconds(1);
  const raw = new Socket();
  pool.takeLink(pool.issuePass('a', 'buffered')?.ticket ?? assert.fail(), raw);
  for (let second = 0; second <= QUIET_SECONDS + 1; second++) {
    await seconds(1);
    for (const { say } of processes) say({ type: 'alive' });
  }
  assert.deepEqual([raw.destroyed, pool.status.running, processes.length], [false, 2, 2]);
});

test('a ticket opens one call link, and the links and tickets of a lost node end', async () => {
  const { pool, processes } = await setUp();
  const issue = (member: string) => pool.issuePass(member, 'streamed')?.ticket ?? assert.fail();
  const link = (ticket: string) => {
    const raw = new Socket();
    pool.takeLink(ticket, raw);
    return raw;
  };
  const [used, unused] = [issue('a'), issue('a')];
  const [lost, repeated, other] = [link(used), link(used), link(issue('b'))];
  assert.deepEqual([lost.destroyed, repeated.destroyed], [false, true]);
  pool.dropLinks('a');
  await settled();
  assert.deepEqual([lost.destroyed, link(unused).destroyed, other.destroyed], [true, true, false]);
  assert.partialDeepStrictEqual(processes[0]?.inbox, [
    { type: 'link', pass: { member: 'a', kind: 'streamed' } },
    { type: 'link', pass: { member: 'b' } },
    { type: 'peer-lost', node: 'a' },
  ]);
});

test('the delay before a restart doubles up to a limit, and is reset by a stable minute', async () => {
  const { processes, seconds } = await setUp();
  const delays: number[] = [];
  for (const stableSeconds of [0, 0, 0, 0, 0, 0, 0, 60]) {
    await seconds(stableSeconds);
    const { length } = processes;
    processes.at(-1)?.exit();
    await settled();
    let delay = 0;
    for (; processes.length === length && delay < 100; delay++) await seconds(1);
    delays.push(delay);
  }
  assert.deepEqual(delays, [1, 2, 4, 8, 16, 32, 32, 1]);
});

test('gateways are drained on a quiet node, and killed if they outlast the time limit of a stop', async () => {
  const quiet = await setUp('auto');
  quiet.pool.issuePass('a', 'buffered');
  for (let second = 0; second <= QUIET_SECONDS + 1; second++) {
    await quiet.seconds(1);
    for (const { say } of quiet.processes) say({ type: 'alive' });
  }
  const drains = quiet.processes.map(({ inbox }) => inbox.filter(({ type }) => type === 'drain'));
  assert.deepEqual(
    [drains, quiet.pool.status.running],
    [Array(2).fill([{ type: 'drain', isStopping: false }]), 0],
  );
  const { pool, processes, connect, seconds } = await setUp();
  connect();
  pool.reloadTls();
  const stopped = pool.stop();
  await seconds(Math.ceil(restDefaults.stopTimeoutMs / 1000));
  await stopped;
  await seconds(2);
  assert.deepEqual([processes.length, processes[0]?.isKilled, pool.status.failures], [1, true, 0]);
  assert.partialDeepStrictEqual(processes[0]?.inbox.slice(2), [{ type: 'settings' }, { isStopping: true }]);
});

test('gateways hear of each change of the state, and their requests and calls are counted', async () => {
  const { pool, processes, world, borrow, sayOfLoan } = await setUp(2);
  await borrow();
  world.change();
  assert.deepEqual(
    processes.map(({ inbox }) => inbox.at(-1)?.type),
    ['invalidate', 'invalidate'],
  );
  processes[1]?.say({
    type: 'served',
    groups: [{ method: 'GET', route: '/', status: 200, seconds: 0, count: 1 }],
  });
  const group = { count: 3, type: 'value', cache: SHARED_CACHE, latencyMs: 1, durationMs: 1 } as const;
  sayOfLoan({ type: 'report', loan: 1, report: { groups: [group], use: { ...NO_USE, calls: 3 } } });
  assert.deepEqual(
    [world.observed, pool.status.calls],
    [1, { borrowed: 3, forwarded: 0, sent: 0, received: 0 }],
  );
});

test('with TLS, a tunnel reaches its connection in any gateway, until the pool stops', async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'fsched-pool-'));
  const { pool, processes } = await setUp(2, 1, true, directory.path);
  const raw = new Socket();
  pool.take('api', {
    raw,
    setIdle() {},
    resume() {},
    resumeThrough: (tunnel) => setImmediate(() => tunnel.destroyed || tunnel.end('served')),
  });
  const [first] = processes[0]?.inbox ?? [];
  const tls = (first?.type === 'settings' && first.settings.tls) || assert.fail();
  try {
    const tunnel = dial(tls.tunnelPath);
    tunnel.write('c1'.padEnd(32));
    assert.deepEqual([await text(tunnel), tls.secureContext], ['served', { key: 'k' }]);
  } finally {
    raw.destroy();
    await pool.stop();
  }
  assert.deepEqual(readdirSync(directory.path), []);
});

/** A lender whose one request for a process is still open. */
function lending() {
  const [sent, closed]: [ToBorrower[], string[]] = [[], []];
  const { promise, resolve } = Promise.withResolvers<{ task: Task; loan: Loan }>();
  const asked: Borrower[] = [];
  const lender = new Lender({
    ...{ logger, onCalls() {}, shares: { takeSpare: () => () => {} } },
    send: (message) => void sent.push(message),
    gatewayCalls: {
      recordLent() {},
      lend(_taskId, borrower) {
        asked.push(borrower);
        return promise;
      },
    },
  });
  lender.receive({ type: 'borrow', loan: 1, taskId: 'main', kind: 'pipes' });
  const grant = () => {
    const loan = aLoan(1, { close: (state) => closed.push(state) });
    resolve({ task: handlerTask('main'), loan });
    return settled();
  };
  return { lender, borrower: asked[0] ?? assert.fail(), sent, closed, grant };
}

test('a process that is granted after its gateway has ended goes back unharmed', async () => {
  const { lender, closed, grant } = lending();
  lender.close();
  await grant();
  assert.deepEqual([closed, lender.count], [['usable'], 0]);
});

test('a gateway learns of a recall that came before its loan was ready, after it learns of the loan', async () => {
  const { borrower, sent, grant } = lending();
  borrower.onRecall();
  await grant();
  assert.deepEqual(
    sent.map(({ type }) => type),
    ['lent', 'recalled'],
  );
});
