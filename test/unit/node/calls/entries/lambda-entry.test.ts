/** Whom Lambda's Invoke charges, and what it tells an SDK and the retry guard, without a listener. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { apiEntry } from '../../../../../node/calls/entries/api-entries.ts';
import { Authorizers } from '../../../../../node/calls/entries/authorizers/authorizers.ts';
import type { Control } from '../../../../../node/calls/entries/control.ts';
import type { Attempt } from '../../../../../node/calls/entries/lambda/retry-guard.ts';
import type { Lookups } from '../../../../../node/calls/entries/lookups.ts';
import { serve } from '../../../../../node/calls/entries/serve.ts';
import { restDefaults } from '../../../../../node/calls/http/options.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import {
  A_RESPONSE,
  anExchange,
  anHttpHead,
  aPrincipal,
  returning,
  unexpected,
} from '../../../../support/builders/calls.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { signedHeaders } from '../../../../support/lambda/sign.ts';

const TASK = { ...handlerTask('f'), tenant: 'acme' };
const NOT_FOUND = fail({ code: 'NOT_FOUND' as const, message: '' });
const KEY = { principal: aPrincipal({ tenant: 'acme' }), secret: 'secret' };
const FROM_SDK = { 'amz-sdk-invocation-id': 'a' };
const pathOf = (name: string) => `/2015-03-31/functions/${name}/invocations`;
const crash = (): never => {
  throw new Error('a fault of the node');
};

interface Request {
  readonly url?: string;
  readonly headers?: Record<string, string>;
  readonly isClosed?: boolean;
}

async function call(
  { url = pathOf('f'), headers: given = FROM_SDK, isClosed = false }: Request,
  changes: Partial<Control> = {},
) {
  const clock = new FakeClock();
  const seen = { steps: [] as string[], claims: [] as Attempt[], ends: [] as string[] };
  const response = { status: 0, headers: {} as Record<string, string>, body: '' };
  const headers = signedHeaders(
    { id: 'KEY', secret: KEY.secret, atMs: clock.nowMs() },
    { method: 'POST', url, headers: { host: 'localhost', 'content-length': '1', ...given }, body: '1' },
  );
  const exchange = anExchange({
    head: anHttpHead({ method: 'POST', url, headers, rawHeaders: Object.entries(headers).flat() }),
    isComplete: true,
    isClosed,
    async readBody() {
      seen.steps.push('read');
      return Buffer.from('1');
    },
    send: (status, pairs, bytes) =>
      Object.assign(response, { status, headers: Object.fromEntries(pairs), body: String(bytes) }),
  });
  const find: Lookups['function'] = async (name, tenant) =>
    name === 'f' && tenant === 'acme' ? succeed(TASK) : NOT_FOUND;
  await serve(apiEntry(exchange.head) ?? assert.fail(), exchange, {
    clock,
    options: restDefaults,
    authorizers: new Authorizers(),
    abandoned: { watch: () => () => {} },
    sites: { get: unexpected, copy: unexpected },
    random: { id: () => 'r', next: unexpected },
    logger: { error() {} },
    responses: { watch: () => () => undefined },
    authenticator: { bearer: unexpected, vouchFor: unexpected, accessKey: async () => succeed(KEY) },
    lookUp: (_name, ...query) => Reflect.apply(find, undefined, query),
    retries: {
      async claim(attempt) {
        seen.claims.push(attempt);
        return null;
      },
      settle: (_key, { type }) => seen.ends.push(type),
    },
    charge: (_exchange, payer) => void seen.steps.push(`charge ${payer?.tenant ?? 'nobody'}`),
    invoke: async () => succeed(returning('7')),
    count() {},
    hold() {},
    observe() {},
    logRequest() {},
    ...changes,
  });
  return { ...seen, ...response };
}

test("Invoke charges a function's tenant before it reads the body, and nobody for an unknown function", async () => {
  for (const [request, expected] of [
    [{}, [200, 'charge acme', 'read']],
    [{ url: pathOf('g') }, [404, 'charge nobody', 'read']],
    [{ url: `${pathOf('f')}?Qualifier=9` }, [404, 'charge nobody', 'read']],
    [{ url: pathOf('f%3A1%3A2') }, [400, 'charge nobody', 'read']],
  ] as const) {
    const { status, steps } = await call(request);
    assert.deepEqual([status, ...steps.slice(0, 2)], expected);
  }
  const foreign = await call({ headers: { 'fsched-tenant': 'other' } }, { lookUp: unexpected });
  assert.equal(foreign.status, 403);
});

test('Invoke warns of an unknown query key, also when it refuses the call', async () => {
  for (const name of ['f', 'g']) {
    const { headers } = await call({ url: `${pathOf(name)}?typo=1` });
    assert.equal(headers['fsched-warning'], 'ignored unknown key "typo" in the query');
  }
  assert.equal('fsched-warning' in (await call({})).headers, false);
});

test('Invoke refuses a compressed payload', async () => {
  const { status } = await call({ headers: { 'content-encoding': 'gzip' } });
  assert.equal(status, 415);
});

test('the retry guard learns how each attempt of an SDK ended, and nothing of other calls', async () => {
  const full: Partial<Control> = { invoke: async () => fail({ code: 'QUEUE_FULL', message: '' }) };
  assert.deepEqual((await call({})).ends, ['delivered']);
  assert.deepEqual((await call({ isClosed: true })).ends, ['abandoned']);
  assert.deepEqual((await call({}, full)).ends, ['not-started']);
  for (const changes of [{}, full]) {
    const { claims, ends } = await call({ headers: {} }, changes);
    assert.deepEqual([claims, ends], [[], []]);
  }
});

test("a retry gets the first attempt's response without a call, but cannot wait for a stream", async () => {
  const retries = { claim: async () => A_RESPONSE, settle: unexpected };
  assert.partialDeepStrictEqual(await call({}, { retries, invoke: unexpected }), {
    status: 200,
    body: 'body',
  });
  assert.partialDeepStrictEqual((await call({})).claims, [
    { tenant: 'acme', waiter: { address: '192.0.2.1' } },
  ]);
  const streamed = await call(
    { url: '/2021-11-15/functions/f/response-streaming-invocations' },
    { invoke: async () => fail({ code: 'QUEUE_FULL', message: '' }) },
  );
  assert.equal(streamed.claims[0]?.waiter, null);
});

test('a fault of the node is a function error once the call may have started, so that no SDK repeats it', async () => {
  const { status, headers, body, ends } = await call({}, { invoke: crash });
  assert.deepEqual([status, headers['x-amz-function-error'], ends], [200, 'Unhandled', ['delivered']]);
  assert.match(body, /may have run/);
  assert.equal((await call({}, { lookUp: crash })).status, 500);
});

test('a call whose version was deleted keeps its claim, and counts as not started', async () => {
  const answers = [NOT_FOUND, succeed(returning('8'))];
  const repeated = await call({}, { invoke: async () => answers.shift() ?? unexpected() });
  assert.deepEqual([repeated.body, repeated.claims.length, repeated.ends], ['8', 1, ['delivered']]);
  let rounds = 0;
  const count = () => (++rounds === 2 ? crash() : undefined);
  const { status, ends } = await call({}, { invoke: async () => NOT_FOUND, count });
  assert.deepEqual([status, ends], [500, ['not-started']]);
});
