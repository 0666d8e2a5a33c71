/** The steps that all direct calls share, and the entry for `POST /functions/NAME/invoke`, without a listener. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { apiEntry } from '../../../../../node/calls/entries/api-entries.ts';
import { Authorizers } from '../../../../../node/calls/entries/authorizers/authorizers.ts';
import { cacheHeader } from '../../../../../node/calls/entries/cache-header.ts';
import {
  type Control,
  type EndedRequest,
  payerOfHost,
  payerOfToken,
  type Served,
} from '../../../../../node/calls/entries/control.ts';
import { INVOKE_ROUTE, needsRun } from '../../../../../node/calls/entries/invoke/entry.ts';
import type { LookUp, Lookups } from '../../../../../node/calls/entries/lookups.ts';
import { watchCredentials } from '../../../../../node/calls/entries/revocation.ts';
import { type OpenEntry, serve } from '../../../../../node/calls/entries/serve.ts';
import { ApiError } from '../../../../../node/calls/http/errors.ts';
import type { Exchange } from '../../../../../node/calls/http/exchange.ts';
import { checkEncoding, checkJsonType, readJsonBody } from '../../../../../node/calls/http/json-body.ts';
import { OpenResponses, RECHECK_MS } from '../../../../../node/calls/http/open-responses.ts';
import { restDefaults } from '../../../../../node/calls/http/options.ts';
import {
  anonymousCounter,
  callerCounter,
  RateLimits,
  rateLimited,
} from '../../../../../node/calls/http/rate-limits.ts';
import {
  type Call,
  type ExecutedCall,
  type FinishedCache,
  MAX_EVENT_BYTES,
} from '../../../../../protocols/schema/invocation.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import {
  aClient,
  anExchange,
  anHttpHead,
  aPrincipal,
  aStream,
  unexpected,
} from '../../../../support/builders/calls.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';

const TASK = handlerTask('f');
const CALLER = aPrincipal({ tokenId: 't' });
const CLIENT = aClient({ address: '192.0.2.1' });
const VALUE: ExecutedCall = { type: 'value', value: Buffer.from('7'), durationMs: 1.5 };
const TRACE = `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`;

/** Looks up functions with `find`. Every other lookup fails the test. */
function lookUpWith(find: Lookups['function']): LookUp {
  const lookups: Lookups = {
    function: find,
    host: unexpected,
    endedReferences: unexpected,
    hasEventSender: unexpected,
    signingKeys: unexpected,
    keyPair: unexpected,
    thumbprint: unexpected,
  };
  return (name, ...query) => Reflect.apply(lookups[name], undefined, query);
}

const invokeHead = (name: string, query: Record<string, string>, headers = {}) =>
  anHttpHead({ method: 'POST', url: `/functions/${name}/invoke?${new URLSearchParams(query)}`, headers });

interface Request {
  readonly name?: string;
  readonly query?: Record<string, string>;
  readonly headers?: object;
  readonly body?: string | Buffer;
  readonly result?: ExecutedCall;
  readonly entry?: OpenEntry;
  readonly givesUp?: boolean;
  /** The version that takes the call over. */
  readonly successor?: typeof TASK;
}

async function call({
  name = 'f',
  query = {},
  headers = {},
  body = '1',
  result = VALUE,
  entry,
  givesUp,
  successor,
}: Request) {
  const clock = new FakeClock();
  const seen = {
    calls: [] as Call[],
    counted: [] as string[],
    served: [] as Served[],
    logged: [] as EndedRequest[],
    errors: [] as unknown[],
    watched: 0,
  };
  const response = { status: null as number | null, headers: {} as Record<string, string>, body: '' };
  const exchange: Exchange = {
    ...anExchange({ client: CLIENT }),
    head: anHttpHead({
      method: 'POST',
      headers: { authorization: 'Bearer t', 'content-length': '1', ...headers },
    }),
    get status() {
      return response.status;
    },
    readBody: async () => Buffer.from(body),
    send: (status, pairs, bytes) =>
      Object.assign(response, { status, headers: Object.fromEntries(pairs), body: String(bytes) }),
  };
  const control: Control = {
    retries: { claim: unexpected, settle: unexpected },
    authorizers: new Authorizers(),
    abandoned: { watch: (_exchange, _id, onFailed) => () => givesUp && onFailed() },
    sites: { get: unexpected, copy: unexpected },
    clock,
    options: restDefaults,
    hold() {},
    charge: () => undefined,
    responses: {
      watch() {
        seen.watched++;
        return () => seen.watched--;
      },
    },
    random: { id: () => 'r', next: unexpected },
    logger: { error: (fields: object) => seen.errors.push(Object(fields).client) },
    authenticator: { bearer: async () => succeed(CALLER), vouchFor: async () => null, accessKey: unexpected },
    lookUp: lookUpWith(async (wanted) =>
      wanted === 'f' ? succeed(TASK) : fail({ code: 'NOT_FOUND', message: '' }),
    ),
    count: ({ key }) => void seen.counted.push(key),
    observe: (_: unknown, served: Served) => seen.served.push(served),
    logRequest: (_head, request) => seen.logged.push(request),
    async invoke(_task, made, _exchange, onFollow) {
      if (successor) onFollow?.(successor);
      seen.calls.push(made);
      clock.advance(250);
      return succeed(result);
    },
  };
  const open = entry ?? apiEntry(invokeHead(name, query)) ?? assert.fail();
  await serve(open, exchange, control);
  return { ...seen, ...response };
}

test('a call needs a durable run only if it asks for something that a direct call lacks', () => {
  for (const [headers, query, expected] of [
    [{}, {}, false],
    [{ prefer: 'return=minimal' }, { durable: 'false' }, false],
    [{ prefer: 'respond-async' }, {}, true],
    [{ 'idempotency-key': 'k' }, {}, true],
    [{}, { durable: 'true' }, true],
    [{}, { max_slowdown: '1' }, true],
    [{}, { time_limit_seconds: '1' }, true],
  ] as const) {
    assert.equal(needsRun(headers, query), expected, JSON.stringify([headers, query]));
    assert.equal(apiEntry(invokeHead('f', query, headers)) === null, expected);
  }
});

test('a response names its request, version and times, and the call is counted and observed once', async () => {
  const plain = await call({});
  assert.deepEqual([plain.status, plain.body, plain.counted], [200, '7', ['calls t']]);
  assert.deepEqual(plain.headers, {
    'fsched-request-id': 'r',
    'fsched-version': String(TASK.version ?? 1),
    'server-timing': 'handler;dur=1.500',
    'content-type': 'application/json; charset=utf-8',
    'content-length': '1',
  });
  assert.deepEqual(plain.calls, [
    { requestId: 'r', event: Buffer.from('1'), wantsLogTail: false, stream: undefined },
  ]);
  assert.deepEqual(plain.served, [
    { route: INVOKE_ROUTE, status: 200, seconds: 0.25, traceparent: null, refusal: undefined },
  ]);
  const result = { ...VALUE, coldStartMs: 20, logTail: Buffer.from('log') };
  assert.partialDeepStrictEqual(
    await call({ result, query: { logs: 'true' }, headers: { traceparent: TRACE } }),
    {
      headers: { 'server-timing': 'handler;dur=1.500, cold-start;dur=20.0', 'fsched-log-tail': btoa('log') },
      calls: [{ wantsLogTail: true, traceparent: TRACE }],
      served: [{ traceparent: TRACE }],
    },
  );
  assert.equal((await call({ query: { logs: 'false' } })).calls[0]?.wantsLogTail, false);
});

test("a function's failure is a 422 with its exception", async () => {
  const error = { type: 'ValueError', message: 'no', stack: '' };
  const { status, body } = await call({
    result: { type: 'error', failure: 'exception', error, durationMs: 1 },
  });
  assert.deepEqual(
    [status, JSON.parse(body)],
    [
      422,
      {
        code: 'UNPROCESSABLE',
        message: 'ValueError: no',
        request_id: 'r',
        failure: 'exception',
        exception: error,
      },
    ],
  );
});

test('an event is passed on unchanged or in UTF-8, and an invalid request calls nothing', async () => {
  const utf16 = (text: string) => Buffer.from(`\ufeff${text}`, 'utf16le');
  for (const [body, event] of [
    ['[ 1.0 ]', '[ 1.0 ]'],
    [' ', '{}'],
    [utf16('"é"'), '"é"'],
  ] as const)
    assert.equal(String((await call({ body })).calls[0]?.event), event);
  for (const [request, expected] of [
    [{ headers: { authorization: undefined, host: '127.0.0.1' } }, 401],
    [{ headers: { 'content-type': 'text/plain' } }, 415],
    [{ headers: { 'content-encoding': 'gzip' } }, 415],
    [{ body: '{' }, 400],
    [{ body: utf16(`"${'€'.repeat(MAX_EVENT_BYTES / 3 + 1)}"`) }, 413],
    [{ query: { log: 'true' } }, 400],
    [{ name: 'f'.repeat(500) }, 400],
    [{ name: 'other' }, 404],
  ] as const) {
    const { status, calls, errors } = await call(request);
    assert.deepEqual([status, calls, errors], [expected, [], []], Object.keys(request).join());
  }
});

test('a stranger is counted once, a bug is logged and refused, and a call without a response is a 499', async () => {
  const refused: string[] = [];
  const entryOf =
    (methods: object): OpenEntry =>
    () => ({
      route: '/',
      authenticate: async () => null,
      select: async () => TASK,
      respond() {},
      prepare: () => ({ event: Buffer.from('1'), stream: aStream() }),
      refuse: ({ code }) => refused.push(code),
      ...methods,
    });
  const authenticate = async (count: () => Promise<void>) => {
    await count();
    assert.fail();
  };
  const failed = await call({ entry: entryOf({ authenticate }) });
  assert.deepEqual(
    [failed.counted, failed.errors, refused.splice(0)],
    [['address 192.0.2.1'], ['192.0.2.1'], ['INTERNAL']],
  );
  const open = await call({ entry: entryOf({}) });
  assert.deepEqual(
    [open.counted, open.served[0]?.status, open.calls[0]?.wantsLogTail],
    [['calls from 192.0.2.1'], 499, false],
  );
  const watched = await call({ entry: entryOf({ authenticate: async () => CALLER }) });
  assert.deepEqual([watched.calls.length, watched.watched, refused], [1, 0, []]);
  await call({ entry: entryOf({ authenticate: async () => ({ ...CALLER, scope: 'read' }) }) });
  assert.deepEqual(refused, ['FORBIDDEN']);
});

test('a stream is aborted if its token is gone or its node is cut off, but not before it begins', async () => {
  const signature =
    'AWS4-HMAC-SHA256 Credential=KEY/20260101/r/lambda/aws4_request, SignedHeaders=host, Signature=';
  for (const [authorization, status, error, expected] of [
    ['Bearer valid', 200, null, ''],
    [signature + '0'.repeat(64), 200, null, ''],
    ['Bearer valid', 200, new ApiError('UNAVAILABLE', ''), 'abort'],
    ['Bearer revoked', 200, null, 'abort'],
    ['Bearer revoked', null, null, ''],
    ['Bearer valid', 200, new Error('bug'), 'logged'],
  ] as const) {
    const clock = new FakeClock();
    const events: string[] = [];
    const unknown = fail('UNKNOWN_TOKEN' as const);
    const responses = new OpenResponses({ clock, logger: { error: () => events.push('logged') } });
    watchCredentials(
      {
        head: anHttpHead({ headers: { authorization } }),
        client: CLIENT,
        status,
        abort: () => events.push('abort'),
      },
      {
        responses,
        authenticator: {
          bearer: async (token) =>
            error ? Promise.reject(error) : token === 'valid' ? succeed(CALLER) : unknown,
          accessKey: async (id) => (id === 'KEY' ? succeed({ principal: CALLER, secret: 's' }) : unknown),
          vouchFor: unexpected,
        },
      },
    );
    clock.advance(RECHECK_MS);
    await settled();
    assert.equal(events.join(), expected, authorization);
  }
});

test('the cache header has a mask and sharers only if the call had them', () => {
  const headerOf = (cache?: FinishedCache) => cacheHeader(cache ? { cache } : {})['fsched-cache'];
  const cache = { class: 'shared', ways: 4, enforcement: 'shared' } as const;
  assert.deepEqual(
    [headerOf(), headerOf({ ...cache, mask: null }), headerOf({ ...cache, mask: 240, sharers: 2 })],
    [
      undefined,
      'class=shared, ways=4, enforcement=shared',
      'class=shared, ways=4, mask="f0", enforcement=shared, sharers=2',
    ],
  );
});

test('a body is refused for its encoding only if it exists, and the parser does not quote it', async () => {
  checkJsonType({ 'content-type': 'application/x-www-form-urlencoded' });
  checkEncoding({ headers: { 'content-encoding': 'gzip' } });
  checkEncoding({ headers: { 'content-encoding': 'Identity', 'content-length': '1' } });
  const headers = { 'content-encoding': 'x'.repeat(200), 'content-length': '1' };
  assert.throws(() => checkEncoding({ headers }), /: x{100};/);
  await assert.rejects(readJsonBody(Buffer.from('[secret'), { tenant: 'a' }), {
    message: /^the body is not valid JSON(?!.*(secret|null))/,
  });
  await assert.rejects(
    readJsonBody(Buffer.from("{'a': 1}"), { tenant: 'a' }),
    /not valid JSON \(line 1 column 2\)/,
  );
});

test('a window grants a hundredth of its limit at a time, and starts anew after five seconds', () => {
  const clock = new FakeClock();
  const options = { rateLimit: 25 as number | null };
  const rates = new RateLimits(options, { clock });
  const reserve = (wanted: number) => rates.reserve({ key: 'a', factor: 2 }, wanted);
  assert.deepEqual([reserve(2), reserve(9).count], [{ count: 2, leftMs: 5000, max: 250 }, 3]);
  clock.advance(4999);
  for (let used = 5; used < 248; used += 3) reserve(3);
  assert.deepEqual([reserve(3).count, reserve(3)], [2, { count: 0, leftMs: 1, max: 250 }]);
  options.rateLimit = 1;
  assert.equal(reserve(3).count, 0);
  clock.advance(1);
  assert.deepEqual(reserve(3), { count: 1, leftMs: 5000, max: 10 });
  const errors = [0, 1001].map((leftMs) => rateLimited({ max: 1, leftMs }));
  assert.deepEqual(
    errors.map(({ headers }) => headers['retry-after']),
    ['1', '2'],
  );
  assert.match(errors[0]?.message ?? '', / in 5 s/);
});

test("a member's requests count against the member, and a token's calls apart from its other requests", () => {
  const member = { ...CLIENT, member: 'm' };
  const counters = (['call', 'other'] as const).map((kind) => callerCounter(CLIENT, CALLER, kind));
  assert.deepEqual(counters, [
    { key: 'calls t', factor: 100 },
    { key: 'token t', factor: 1 },
  ]);
  assert.deepEqual(callerCounter(member, CALLER, 'call'), anonymousCounter(member));
  assert.equal(callerCounter(CLIENT, { ...CALLER, tokenId: null }, 'call'), null);
});

test('a TLS handshake is charged to the function or routes of its host name, if there are any', async () => {
  const named = { tenant: 't', urlId: 'f', access: 'public', cors: undefined } as const;
  const task = { ...TASK, tenant: 't', settings: { maxSlowdown: 1.1 } };
  const payerOf = (answer: () => ReturnType<Lookups['host']>) =>
    payerOfHost({ lookUp: ((_name, host) => (host === 'f.x' ? answer() : unexpected())) as LookUp }, 'F.x.');
  assert.deepEqual(
    [
      await payerOf(async () => succeed({ ...named, type: 'function', task })),
      await payerOf(async () => succeed({ ...named, type: 'function', task: null })),
      await payerOf(async () =>
        succeed({ type: 'refused', cors: undefined, failure: { code: 'NOT_FOUND', message: '' } }),
      ),
      await payerOf(() => Promise.reject(new Error('the daemon has failed'))),
    ],
    [{ tenant: 't', hasTarget: true }, { tenant: 't', hasTarget: false }, null, null],
  );
});

test("a relayed request is charged to its token's tenant, and never waits for an unknown token", async () => {
  const principal = { scope: 'read', tokenId: null, who: '', trusted: false } as const;
  const authenticator: Control['authenticator'] = {
    accessKey: unexpected,
    vouchFor: unexpected,
    async bearer(token, mayWait) {
      if (token === 'new') await mayWait();
      return token === 'revoked'
        ? fail('REVOKED')
        : succeed({ ...principal, tenant: token === 'operator' ? null : 't' });
    },
  };
  assert.deepEqual(await payerOfToken({ authenticator }, 'Bearer own'), { tenant: 't', hasTarget: false });
  for (const header of [undefined, 'Basic own', 'Bearer operator', 'Bearer revoked', 'Bearer new'])
    assert.equal(await payerOfToken({ authenticator }, header), null, header);
});

test('an abandoned call is reported at once, and its late result is void', async () => {
  const { served } = await call({ givesUp: true });
  assert.partialDeepStrictEqual(served, [
    { status: 499, refusal: { reference: TASK.id, outcome: 'abandoned' } },
    { refusal: { reference: TASK.id, outcome: 'value', isVoid: true } },
  ]);
});

test('an event stream is logged with the time until it began, and its time limit is no failure', async () => {
  const entry: OpenEntry = (_exchange, { clock }) => ({
    route: '/',
    endlessSinceMs: clock.monotonicMs() + 20,
    refusal: { tenant: 't', reference: 'f', cause: '', isVoid: true },
    authenticate: async () => null,
    select: async () => TASK,
    prepare: () => ({ event: Buffer.from('{}') }),
    respond() {},
    refuse: unexpected,
  });
  const error = { type: 'Timeout', message: '', stack: '' };
  const result: ExecutedCall = { type: 'error', failure: 'timeout', error, durationMs: 1 };
  assert.partialDeepStrictEqual((await call({ entry, result })).logged, [{ durationMs: 20, failed: false }]);
  assert.partialDeepStrictEqual((await call({ result })).logged, [
    { status: 422, durationMs: 250, failed: true },
  ]);
});

test('a call that passes to a later version is logged under that version', async () => {
  const { logged } = await call({ successor: { ...TASK, id: 'next' } });
  assert.partialDeepStrictEqual(logged, [{ task: { id: 'next' } }]);
});
