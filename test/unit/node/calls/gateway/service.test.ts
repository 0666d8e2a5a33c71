/** The daemon's answers to one channel of a gateway. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GatewayService, LEASE_MS } from '../../../../../node/calls/gateway/gateway-service.ts';
import type { ChannelReply, Queries } from '../../../../../node/calls/gateway/messages.ts';
import { obtainPass } from '../../../../../node/calls/gateway/peers/link-passes.ts';
import { ApiError } from '../../../../../node/calls/http/errors.ts';
import type { Call } from '../../../../../protocols/schema/invocation.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';

const CALL = { requestId: 'r', event: Buffer.from('1') };
const FORWARD = { taskId: 'f', tenant: 't', connection: 'open', address: 'a', call: CALL, stream: null };

function setUp({ control = {}, invocations = {}, isForPeers = false } = {}) {
  const clock = new FakeClock(5);
  const [replies, events]: [ChannelReply[], string[]] = [[], []];
  const sockets = new Map([['open', { destroyed: false }]]);
  const service = new GatewayService({
    ...{ clock, control, invocations, isForPeers, featureLevel: () => 5 },
    logger: { error: () => events.push('logged') },
    expiryOf: (token: string) => (token === 'expiring' ? clock.nowMs() + 70 : null),
    send: (message: ChannelReply) => replies.push(message),
    socketOf: (id: string) => sockets.get(id),
    onCalls: (path: string, count: number) => events.push(`${count} ${path}`),
  } as never);
  /** Returns the value of the reply, or the code of the refusal. */
  async function ask<Type extends keyof Queries>(type: Type, query: Queries[Type]['query']) {
    service.receive({ type, id: 1, query } as never);
    await settled();
    const reply = replies.pop();
    return reply?.type === 'reply' ? reply.value : reply?.type === 'refusal' && reply.error.code;
  }
  return { service, ask, replies, events, sockets };
}

test("a gateway's lease ends no later than the node's own", async () => {
  for (const leaseMs of [0, 9000])
    assert.deepEqual(await setUp({ invocations: { leaseMs } }).ask('lease', null), {
      validMs: Math.min(leaseMs, LEASE_MS),
      featureLevel: 5,
    });
});

test('a credential is valid until its token expires, and only an unexpected failure is logged', async () => {
  const authenticator = {
    async bearer(tokenId: string, mayWait: () => Promise<void>) {
      if (tokenId === 'new') await mayWait();
      if (tokenId === 'bug') throw new Error();
      if (tokenId === 'refused') throw new ApiError('RATE_LIMITED', '');
      return succeed({ tokenId });
    },
    accessKey: async (tokenId: string) => succeed({ principal: { tokenId } }),
    vouchFor: () => 'root',
  };
  const { ask, events } = setUp({ control: { authenticator } });
  const check = (credential: string, mayWait = false, kind: 'bearer' | 'accessKey' = 'bearer') =>
    ask('credential', { kind, credential, mayWait });
  assert.deepEqual(await check('new'), { known: fail('UNDECIDED'), validMs: 0 });
  assert.deepEqual(await check('new', true), { known: succeed({ tokenId: 'new' }), validMs: Infinity });
  for (const kind of ['bearer', 'accessKey'] as const)
    assert.partialDeepStrictEqual(await check('expiring', false, kind), { validMs: 70 });
  assert.deepEqual([await check('refused'), events.length], ['RATE_LIMITED', 0]);
  assert.deepEqual([await check('bug'), events], ['INTERNAL', ['logged']]);
  assert.equal(await ask('localUser', { connection: 'open' }), 'root');
  assert.equal(await ask('localUser', { connection: 'closed' }), null);
});

test("each claim of a gateway is settled once, at the latest when the gateway's process ends", async () => {
  const ends: string[] = [];
  const retries = {
    claim: async ({ key }: { key: string }) => (key === 'retry' ? 'earlier' : null),
    settle: (key: string, { type }: { type: string }) => ends.push(`${key} ${type}`),
  };
  const { service, ask } = setUp({ control: { retries } });
  const claim = (key: string) => ask('claim', { key, waiter: null });
  assert.deepEqual(
    [await claim('done'), await claim('running'), await claim('retry')],
    [null, null, 'earlier'],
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
  const { promise, resolve } = Promise.withResolvers<void>();
  let isAbandoned = (): boolean => assert.fail();
  const { ask, events, sockets } = setUp({
    control: {
      takeShare(_task: unknown, _forward: unknown, flag: boolean) {
        shares.push(flag);
        return () => shares.pop();
      },
    },
    invocations: {
      resolveId: (id: string) => (id === 'f' ? succeed(handlerTask('f')) : fail('gone')),
      invoke(_task: unknown, _call: Call, check: () => boolean) {
        isAbandoned = check;
        return promise;
      },
    },
  });
  assert.deepEqual(await ask('forward', { ...FORWARD, taskId: 'other' }), fail('gone'));
  await ask('forward', FORWARD);
  assert.deepEqual([events, shares, isAbandoned()], [['1 forwarded'], [true], false]);
  sockets.clear();
  assert.equal(isAbandoned(), true);
  resolve();
  await settled();
  assert.deepEqual(shares, []);
});

test("a call from another node streams through its gateway, and is cancelled with the gateway's process", async () => {
  const calls: Call[] = [];
  const serve = (_taskId: string, call: Call) => new Promise(() => calls.push(call));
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
  const offer = (node: string, answer: unknown) =>
    obtainPass({ peers, call: async () => answer ?? assert.fail() } as never, node, 'buffered');
  assert.deepEqual(await offer('a', succeed({ type: 'call-link', ...pass })), {
    host: '192.0.2.1',
    port: 7,
    ...pass,
  });
  for (const answer of [fail('down'), succeed({ type: 'other' })])
    assert.equal(await offer('a', answer), null);
  for (const node of ['b', 'c']) assert.equal(await offer(node, undefined), null);
});
