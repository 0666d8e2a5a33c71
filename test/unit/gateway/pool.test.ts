import assert from 'node:assert/strict';
import type { IncomingMessage } from 'node:http';
import { Socket } from 'node:net';
import { test } from 'node:test';
import { GatewayDemand, QUIET_SECONDS, START_CALLS_PER_SECOND } from '../../../node/gateway/demand.ts';
import { MAX_SILENT_CHECKS } from '../../../node/gateway/gateway-link.ts';
import { CALLS_BEFORE_MOVING, GatewayPool } from '../../../node/gateway/gateway-pool.ts';
import type { FromGateway, ToGateway } from '../../../node/gateway/messages.ts';
import { ConnectionShares } from '../../../node/rest/connection-shares.ts';
import { restDefaults } from '../../../node/rest/options.ts';
import { RateLimits } from '../../../node/rest/rate-limits.ts';
import { fail, succeed } from '../../../protocols/schema/outcome.ts';
import { handlerTask } from '../../builders/handler-task.ts';
import { FakeClock, settled } from '../../support/fake-clock.ts';
import { silentLogger as logger } from '../../support/silent-logger.ts';

const PRINCIPALS = {
  submit: { scope: 'submit', tokenId: 'id', who: '', trusted: false, tenant: 'acme' },
  read: { scope: 'read', tokenId: 'id', who: '', trusted: false, tenant: null },
} as const;

async function setUp(gateways: number | 'auto' = 1, slots = 1) {
  const clock = new FakeClock();
  const processes: {
    inbox: ToGateway[];
    say(message: FromGateway): void;
    exit(): void;
    isKilled: boolean;
  }[] = [];
  const [closedLoans, invoked]: [string[], string[]] = [[], []];
  const [main, canary] = [handlerTask('main'), handlerTask('canary')];
  const shares = new ConnectionShares({ maxConnections: 16, maxConnectionsPerAddress: 16 });
  const rates = new RateLimits(restDefaults, { clock, senderOf: () => null });
  let ids = 0;
  const pool = new GatewayPool(
    { gateways, cpus: 8, directory: '' },
    { options: restDefaults, rates, shares, metrics: { observeRequest() {} }, tls: () => null },
    {
      ...{ clock, logger, random: { id: () => `c${++ids}` }, onChange: () => () => {} },
      expiryOf: () => clock.nowMs() + 300,
      backend: {
        bearer: async (token) =>
          token in PRINCIPALS ? succeed(PRINCIPALS[token as 'read']) : fail('UNKNOWN_TOKEN'),
      },
      invocations: {
        ...{ recordRejection() {}, recordLent() {}, resolve: async () => succeed(main) },
        resolution: () => ({ main, canary: { task: canary, weight: 1 }, validMs: 30_000 }),
        async invoke({ id }) {
          invoked.push(id);
          return succeed({ type: 'value', value: Buffer.from('1'), durationMs: 1 });
        },
        lend: async () => ({
          task: main,
          loan: { terms: { slots }, close: (state: string) => closedLoans.push(state) } as never,
        }),
      },
      spawn(say) {
        const { promise: exited, resolve } = Promise.withResolvers<string>();
        const own = { inbox: [] as ToGateway[], say, exit: () => resolve('status 1'), isKilled: false };
        processes.push(own);
        queueMicrotask(() => say({ type: 'alive' }));
        const kill = () => Object.assign(own, { isKilled: true }).exit();
        return { exited, kill, send: (messages) => own.inbox.push(...messages) };
      },
    },
  );
  await pool.start();
  const connect = () => {
    const raw = new Socket();
    return pool.take({ raw, setIdle() {}, resume() {}, resumeThrough() {} }) ? raw : null;
  };
  const ask = async (query: object) => {
    processes[0]?.say({ id: 1, ...query } as FromGateway);
    await settled();
    await settled();
    return processes[0]?.inbox.findLast((message) => message.type === 'reply')?.value;
  };
  const borrow = async () => {
    processes[0]?.say({ type: 'loan', message: { type: 'borrow', loan: 1, taskId: 'main' } });
    await settled();
    await settled();
    return processes[0]?.inbox.findLast((message) => message.type === 'loan')?.message;
  };
  const seconds = async (count: number, isResponding = true) => {
    for (let second = 0; second < count; second++) {
      clock.advance(1000);
      await settled();
      if (isResponding) processes.at(-1)?.say({ type: 'alive' });
    }
  };
  return { pool, processes, closedLoans, invoked, shares, connect, ask, borrow, seconds };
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
    return Array.from({ length: calls }, () => pool.shouldMove(request)).indexOf(true) + 1;
  };
  moves('/functions/f/invoke?logs=true', 1000);
  await seconds(1);
  assert.deepEqual([processes.length, connect(), moves('/functions/f/invoke', 1000)], [0, null, 0]);
  await seconds(1);
  assert.deepEqual([processes.length, moves('/functions/f/invoke', 100)], [2, CALLS_BEFORE_MOVING]);
  assert.equal(moves('/functions/f/invoke?logs=true', 100), 0);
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

test('a gateway pool stops without a failure once all connections and borrowed processes are done', async () => {
  const { pool, processes, connect, borrow } = await setUp();
  const [gateway = assert.fail()] = processes;
  connect();
  await borrow();
  const stopped = pool.stop();
  gateway.say({ type: 'closed', connection: 'c1' });
  assert.deepEqual([gateway.isKilled, connect()], [false, null]);
  gateway.say({ type: 'loan', message: { type: 'returned', loan: 1, state: 'usable' } });
  await stopped;
  assert.deepEqual([gateway.isKilled, pool.status.failures], [true, 0]);
});

test("the daemon authorizes a gateway's caller by token, scope and tenant, until the token expires", async () => {
  const { ask } = await setUp();
  const authorize = (token: string, tenantHeader?: string) =>
    ask({ type: 'authorize', authorization: `Bearer ${token}`, tenantHeader, credits: 2 });
  assert.deepEqual(await authorize('submit'), { tenant: 'acme', validMs: 300, credits: 2, creditMs: 5000 });
  assert.partialDeepStrictEqual(await authorize('submit', 'acme.web'), { tenant: 'acme.web' });
  for (const refused of [['submit', 'other'], ['read'], ['unknown']] as [string, string?][])
    assert.equal(await authorize(...refused), null);
});

test('a forwarded call uses the version that the gateway picked, and obeys the connection limit', async () => {
  const { connect, ask, invoked, shares } = await setUp();
  connect();
  const forward = {
    type: 'forward',
    connection: 'c1',
    name: 'main',
    tenant: 'default',
    call: { requestId: 'r' },
  };
  for (let call = 0; call < 20; call++) await ask({ ...forward, taskId: 'canary' });
  assert.deepEqual([invoked.length, new Set(invoked)], [20, new Set(['canary'])]);
  while (shares.take({ tenant: 'default', subject: 'function main' }, null) !== null);
  assert.partialDeepStrictEqual(await ask(forward), { status: 429 });
});

test("the daemon lends no process that takes more calls than the function's share of connections", async () => {
  const { borrow, closedLoans, shares } = await setUp(1, 12);
  assert.deepEqual([await borrow(), closedLoans], [{ type: 'lent', loan: 1, terms: null }, ['usable']]);
  assert.notEqual(shares.take({ tenant: 'default', subject: 'function main' }, null), null);
});
