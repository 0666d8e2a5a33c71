/** The daemon's answers to one channel of a gateway. */
import assert from 'node:assert/strict';
import { Socket } from 'node:net';
import { test } from 'node:test';
import { DaemonChannel } from '../../../../../node/calls/gateway/child/daemon-channel.ts';
import { GatewayService, LEASE_MS } from '../../../../../node/calls/gateway/gateway-service.ts';
import type { GatewayControl } from '../../../../../node/calls/gateway/handoff.ts';
import type { ChannelReply, Queries } from '../../../../../node/calls/gateway/messages.ts';
import { obtainPass } from '../../../../../node/calls/gateway/peers/link-passes.ts';
import type { Authenticator } from '../../../../../node/calls/http/auth.ts';
import { ApiError } from '../../../../../node/calls/http/errors.ts';
import type { Mesh } from '../../../../../node/cluster/mesh/types.ts';
import type { Call, CallResult, ExecutedCall } from '../../../../../protocols/schema/invocation.ts';
import { type Answer, fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { A_RESPONSE, aPrincipal, returning } from '../../../../support/builders/calls.ts';
import {
  type GatewayInvocations,
  gatewayControl,
  gatewayInvocations,
  NO_MESH,
} from '../../../../support/builders/calls-gateway.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

const CALL = { requestId: 'r', event: Buffer.from('1') };
const FORWARD = { taskId: 'f', tenant: 't', connection: 'open', address: 'a', call: CALL, stream: null };

interface Changes {
  readonly control?: Partial<GatewayControl>;
  readonly invocations?: Partial<GatewayInvocations>;
  readonly isForPeers?: boolean;
}

function setUp({ control, invocations, isForPeers = false }: Changes) {
  const clock = new FakeClock(5);
  const [replies, events]: [ChannelReply[], string[]] = [[], []];
  const sockets = new Map([['open', new Socket()]]);
  const service = new GatewayService({
    clock,
    control: gatewayControl(control),
    ...gatewayInvocations(invocations),
    mesh: NO_MESH,
    isForPeers,
    featureLevel: () => 5,
    logger: { ...silentLogger, error: () => events.push('logged') },
    expiryOf: (token: string) => (token === 'expiring' ? clock.nowMs() + 70 : null),
    send: (message: ChannelReply) => replies.push(message),
    socketOf: (id: string) => sockets.get(id),
    onCalls: (path: string, count: number) => events.push(`${count} ${path}`),
  });
  const channel = new DaemonChannel((message) => service.receive(message));
  /** Returns the value of the reply, or the code of the refusal. */
  async function ask<Type extends keyof Queries>(type: Type, query: Queries[Type]['query']) {
    void channel.ask(type, query);
    await settled();
    const reply = replies.pop();
    return reply?.type === 'reply' ? reply.value : reply?.type === 'refusal' && reply.error.code;
  }
  return { service, ask, replies, events, sockets };
}

test("a gateway's lease ends no later than the node's own", async () => {
  for (const leaseMs of [0, 9000])
    assert.deepEqual(
      await setUp({
        invocations: { lease: { remainingMs: (kind) => (kind === 'calls' ? leaseMs : 0) } },
      }).ask('lease', null),
      {
        validMs: Math.min(leaseMs, LEASE_MS),
        featureLevel: 5,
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
  assert.equal(await ask('localUser', { connection: 'open' }), root);
  assert.equal(await ask('localUser', { connection: 'closed' }), null);
});

test("each claim of a gateway is settled once, at the latest when the gateway's process ends", async () => {
  const ends: string[] = [];
  const retries = {
    claim: async ({ key }: { key: string }) => (key === 'retry' ? A_RESPONSE : null),
    settle: (key: string, { type }: { type: string }) => ends.push(`${key} ${type}`),
  };
  const { service, ask } = setUp({ control: { retries } });
  const claim = (key: string) => ask('claim', { key, waiter: null });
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

test('a forwarded call holds a share of the connections, and is abandoned with its connection', async () => {
  const shares: unknown[] = [];
  const gone = fail({ code: 'NOT_FOUND', message: 'gone' } as const);
  const { promise, resolve } = Promise.withResolvers<Answer<ExecutedCall>>();
  let isAbandoned = (): boolean => assert.fail();
  const { ask, events, sockets } = setUp({
    control: {
      takeShare(_task: unknown, _forward: unknown, flag: boolean) {
        shares.push(flag);
        return () => shares.pop();
      },
    },
    invocations: {
      resolveId: (id: string) => (id === 'f' ? succeed(handlerTask('f')) : gone),
      invoke(_task: unknown, _call: Call, check: () => boolean) {
        isAbandoned = check;
        return promise;
      },
    },
  });
  assert.deepEqual(await ask('forward', { ...FORWARD, taskId: 'other' }), gone);
  await ask('forward', FORWARD);
  assert.deepEqual([events, shares, isAbandoned()], [['1 forwarded'], [true], false]);
  sockets.clear();
  assert.equal(isAbandoned(), true);
  resolve(succeed(returning('1')));
  await settled();
  assert.deepEqual(shares, []);
});

test("a call from another node streams through its gateway, and is cancelled with the gateway's process", async () => {
  const calls: Call[] = [];
  const serve = (_taskId: string, call: Call) => new Promise<CallResult>(() => calls.push(call));
  const { service, ask, replies, events } = setUp({ invocations: { serve }, isForPeers: true });
  await ask('serve', { taskId: 'f', call: CALL, stream: { id: 7, request: null } });
  const stream = calls[0]?.stream ?? assert.fail();
  stream.attach({ onDrain: () => events.push('drain'), onCancel: () => events.push('cancel') });
  stream.openInput();
  assert.equal(stream.beganAtMs, undefined);
  stream.begin({ status: 200, headers: [] });
  assert.deepEqual([stream.beganAtMs, replies.length], [5, 2]);
  service.receive({ type: 'stream', part: { id: 7, type: 'ack', bytes: 0 } });
  service.close();
  assert.deepEqual(events, ['1 received', 'drain', 'cancel']);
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
