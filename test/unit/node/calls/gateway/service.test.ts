/** The daemon's answers to one gateway. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DaemonChannel } from '../../../../../node/calls/gateway/child/daemon-channel.ts';
import {
  type GatewayControl,
  GatewayService,
  LEASE_MS,
} from '../../../../../node/calls/gateway/gateway-service.ts';
import type { Queries, ToGateway } from '../../../../../node/calls/gateway/messages.ts';
import { obtainPass } from '../../../../../node/calls/gateway/peers/link-passes.ts';
import type { Authenticator } from '../../../../../node/calls/http/auth.ts';
import { ApiError } from '../../../../../node/calls/http/errors.ts';
import type { Mesh } from '../../../../../node/cluster/mesh/types.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { A_RESPONSE, aPrincipal } from '../../../../support/builders/calls.ts';
import {
  aCallReport,
  type GatewayInvocations,
  gatewayControl,
  gatewayInvocations,
  nodeDependencies,
} from '../../../../support/builders/calls-gateway.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

const ENDPOINTS = { remoteAddress: '127.0.0.1', remotePort: 1, localAddress: '127.0.0.1', localPort: 2 };

interface Changes {
  readonly control?: Partial<GatewayControl>;
  readonly invocations?: Partial<GatewayInvocations>;
}

function setUp({ control, invocations }: Changes) {
  const clock = new FakeClock(5);
  const replies: ToGateway[] = [];
  const events: string[] = [];
  const service = new GatewayService({
    ...nodeDependencies(clock),
    ...gatewayInvocations(invocations),
    control: gatewayControl(control),
    gateway: { address: 'g' },
    logger: { ...silentLogger, error: () => events.push('logged') },
    expiryOf: (token: string) => (token === 'expiring' ? clock.nowMs() + 70 : null),
    send: (message) => replies.push(message),
    charge: ({ tenant }, cpuMs) => events.push(`${tenant} ${cpuMs}`),
    onPaths: ({ sent }) => events.push(`${sent} sent`),
  });
  const channel = new DaemonChannel((message) => service.receive(message));
  /** Returns the value of the reply, or the code of the refusal. */
  async function ask<Type extends keyof Queries>(type: Type, query: Queries[Type]['query']) {
    void channel.ask(type, query);
    await settled();
    const reply = replies.pop();
    return reply?.type === 'reply' ? reply.value : reply?.type === 'refusal' && reply.error.code;
  }
  return { service, ask, replies, events, clock };
}

test("a gateway's lease ends no later than the node's own", async () => {
  for (const leaseMs of [0, 9000])
    assert.partialDeepStrictEqual(
      await setUp({
        invocations: { lease: { remainingMs: (kind) => (kind === 'calls' ? leaseMs : 0) } },
      }).ask('lease', null),
      {
        validMs: Math.min(leaseMs, LEASE_MS),
        logsRequests: false,
      },
    );
});

test("a gateway may not reuse a credential beyond the node's lease for tokens", async () => {
  const { ask } = setUp({
    control: {
      authenticator: { ...gatewayControl().authenticator, bearer: async () => succeed(aPrincipal()) },
    },
    invocations: { lease: { remainingMs: (kind) => (kind === 'tokens' ? 40 : Infinity) } },
  });
  assert.partialDeepStrictEqual(
    await ask('credential', { kind: 'bearer', credential: 't', mayWait: false }),
    { validMs: 40 },
  );
});

test('cached credentials are dropped before a lease that could outlast their trust, or their expiry', async () => {
  for (const cause of ['trust', 'clock']) {
    let trustedMs = LEASE_MS + 1;
    const { ask, service, replies, clock } = setUp({
      control: {
        authenticator: { ...gatewayControl().authenticator, bearer: async () => succeed(aPrincipal()) },
      },
      invocations: { lease: { remainingMs: () => trustedMs } },
    });
    const reply = await ask('credential', { kind: 'bearer', credential: 't', mayWait: false });
    service.lease();
    assert.partialDeepStrictEqual([reply, replies.length], [{ validMs: Infinity }, 0]);
    if (cause === 'trust') trustedMs -= 1;
    else Object.assign(clock, { nowMs: () => 1e15 });
    service.lease();
    service.lease();
    assert.deepEqual(replies, [{ type: 'invalidate' }], cause);
  }
});

test('a credential is valid until its token expires, and only an unexpected failure is logged', async () => {
  const root = aPrincipal({ who: 'root' });
  const authenticator: Authenticator = {
    async bearer(tokenId: string, mayWait: () => Promise<void>) {
      if (tokenId === 'new') await mayWait();
      if (tokenId === 'bug') throw new Error();
      if (tokenId === 'refused') throw new ApiError('RATE_LIMITED', '');
      return succeed(aPrincipal({ tokenId }));
    },
    accessKey: async (tokenId: string) => succeed({ principal: aPrincipal({ tokenId }), secret: 's' }),
    vouchFor: async () => root,
  };
  const { ask, events } = setUp({ control: { authenticator } });
  const check = (credential: string, mayWait = false, kind: 'bearer' | 'accessKey' = 'bearer') =>
    ask('credential', { kind, credential, mayWait });
  assert.deepEqual(await check('new'), { known: fail('UNDECIDED'), validMs: 0 });
  assert.deepEqual(await check('new', true), {
    known: succeed(aPrincipal({ tokenId: 'new' })),
    validMs: Infinity,
  });
  for (const kind of ['bearer', 'accessKey'] as const)
    assert.partialDeepStrictEqual(await check('expiring', false, kind), { validMs: 70 });
  assert.deepEqual([await check('refused'), events.length], ['RATE_LIMITED', 0]);
  assert.deepEqual([await check('bug'), events], ['INTERNAL', ['logged']]);
  assert.equal(await ask('localUser', { connection: 'c', endpoints: ENDPOINTS }), root);
});

test("each claim of a gateway is settled once, at the latest when the gateway's process ends", async () => {
  const ends: string[] = [];
  const retries = {
    claim: async ({ key }: { key: string }) => (key === 'retry' ? A_RESPONSE : null),
    settle: (key: string, { type }: { type: string }) => ends.push(`${key} ${type}`),
  };
  const { service, ask } = setUp({ control: { retries } });
  const claim = (key: string) => ask('claim', { key, tenant: 'default', waiter: null });
  assert.deepEqual(
    [await claim('done'), await claim('running'), await claim('retry')],
    [null, null, A_RESPONSE],
  );
  for (const key of ['done', 'done', 'retry'])
    service.receive({ type: 'settle', key, end: { type: 'delivered', response: null } });
  service.close();
  for (const key of ['late', 'retry']) await claim(key);
  service.close();
  assert.deepEqual(ends, ['done delivered', 'running abandoned', 'late not-started']);
});

test('a gateway is told when a retry waits for its attempt, and the retry gets the response', async () => {
  const { service, ask, replies } = setUp({});
  const attempt = { key: 'k', tenant: 'default', waiter: { tenant: 't', subject: 's', address: '' } };
  assert.deepEqual([await ask('claim', attempt), replies], [null, []]);
  service.receive({ type: 'query', query: { type: 'claim', id: 9, query: attempt } });
  assert.deepEqual(replies.splice(0), [{ type: 'retried', key: 'k' }]);
  service.receive({ type: 'settle', key: 'k', end: { type: 'abandoned', response: A_RESPONSE } });
  await settled();
  assert.deepEqual(replies, [{ type: 'reply', id: 9, value: A_RESPONSE }]);
});

test('the owner of a local connection is looked up under one object for each connection', async () => {
  const sockets = new Set<object>();
  const vouchFor: Authenticator['vouchFor'] = async ({ socket }) => {
    sockets.add(socket);
    return null;
  };
  const { ask } = setUp({ control: { authenticator: { ...gatewayControl().authenticator, vouchFor } } });
  for (const connection of 'aab') await ask('localUser', { connection, endpoints: { ...ENDPOINTS } });
  assert.equal(sockets.size, 2);
});

test("a gateway's report reaches the metrics, the statistics, the request log and the CPU shares", () => {
  const seen: string[] = [];
  const { service, events } = setUp({
    control: { observeRequest: (...values) => seen.push(values.join()) },
    invocations: {
      record: ({ taskId }) => seen.push(taskId),
      recordRefusal: ({ cause }, status, count) => seen.push(`${cause} ${status} ${count}`),
      recordRequests: ({ reference }) => seen.push(reference),
    },
  });
  const group = { method: 'GET', route: '/', status: 200, seconds: 1, count: 2 };
  const report = {
    requests: [group, { ...group, status: 401, refusal: { tenant: 't', reference: 'f', cause: 'key' } }],
    logged: [{ tenant: 't', reference: 'logged', requests: [], omitted: [] }],
    calls: [aCallReport()],
    paths: { borrowed: 0, forwarded: 0, sent: 3, received: 0 },
    traffic: [{ tenant: 't', hasTarget: false, usedMs: 4 }],
  };
  service.receive({ type: 'report', report });
  assert.deepEqual(seen, ['f', 'GET,/,200,1,2', 'key 401 2', 'GET,/,401,1,2', 'logged']);
  assert.deepEqual(events, ['t 4', '3 sent']);
});

test('a link is offered only by a connected member that issues a pass', async () => {
  const pass = { ticket: 't', key: Buffer.from('k') };
  const address = '/ip4/192.0.2.1/tcp/7';
  const peers = () => [
    { id: 'a', remoteAddress: address, addresses: [address] },
    { id: 'b', remoteAddress: null, addresses: [] },
  ];
  const offer = (node: string, answer: Awaited<ReturnType<Mesh['call']>> | undefined) =>
    obtainPass({ peers, call: async () => answer ?? assert.fail() }, node, 'buffered');
  assert.deepEqual(await offer('a', succeed({ type: 'call-link', ...pass })), {
    host: '192.0.2.1',
    port: 7,
    ...pass,
  });
  const down = fail({ code: 'UNREACHABLE', message: 'down' } as const);
  for (const answer of [down, succeed({ type: 'process-list', processes: [] } as const)])
    assert.equal(await offer('a', answer), null);
  for (const node of ['b', 'c']) assert.equal(await offer(node, undefined), null);
});
