/** Which invoke tokens a URL or route admits, and which of its changes end a server's response that has no length. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Authorizers } from '../../../../../node/calls/entries/authorizers/authorizers.ts';
import type { Control } from '../../../../../node/calls/entries/control.ts';
import type { Lookups } from '../../../../../node/calls/entries/lookups.ts';
import { urlEntry } from '../../../../../node/calls/entries/urls/entry.ts';
import type { FunctionHost, Host } from '../../../../../node/calls/entries/urls/host.ts';
import { OpenResponses } from '../../../../../node/calls/http/open-responses.ts';
import { restDefaults } from '../../../../../node/calls/http/options.ts';
import type { Authorizer } from '../../../../../protocols/schema/authorizer.ts';
import type { ResponseHead } from '../../../../../protocols/schema/call-stream.ts';
import { type Answer, fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import type { Route } from '../../../../../protocols/schema/route-set.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { aClient, anHttpHead, aPrincipal, unexpected } from '../../../../support/builders/calls.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { aRoute, aRouteSet } from '../../../../support/builders/routes.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { recordedExchange } from '../../../../support/recorded-exchange.ts';

const server = (name: string): Task => ({
  ...handlerTask(name),
  deployment: { handler: { runtime: 'http', file: '', name: '' }, dependencies: null },
});

const url = (access: Route['access'], more: Partial<FunctionHost> = {}): Answer<Host> =>
  succeed({ type: 'function', tenant: 'a', urlId: 'f', access, cors: undefined, task: server('f'), ...more });

const STAFF: Authorizer = { name: 'staff', type: 'jwt', issuers: ['https://a.test'], audiences: ['a'] };

function routes(all: Route[], staff: Partial<Authorizer> = {}): Answer<Host> {
  const authorizers = [
    { ...STAFF, name: 'admins' },
    { ...STAFF, ...staff },
  ];
  return succeed({ type: 'routes', tenant: 'a', urlId: 'f', set: aRouteSet({ routes: all, authorizers }) });
}
const route = (more: Partial<Route> = {}) => routes([aRoute('GET /feed', more)]);
const guarded = (more: Partial<Route> = {}, staff: Partial<Authorizer> = {}) =>
  routes([aRoute('GET /feed', { access: 'token', authorizer: 'staff', ...more })], staff);
const scoped = (...scopes: string[]) => guarded({ scopes });

const REMOVED: Answer<Host> = succeed({
  type: 'refused',
  cors: undefined,
  failure: { code: 'NOT_FOUND', message: '' },
});
const STALE: Answer<Host> = fail({ code: 'UNAVAILABLE', message: '' });
const ENDLESS: ResponseHead = { status: 200, headers: [] };
const OWN_TOKEN = 'Bearer fsa_a';

/** Admits a request at `first`, and begins its response. */
async function open(
  first: Answer<Host>,
  { authorization = 'Bearer user', response = ENDLESS, hasLeft = false, principal = aPrincipal() } = {},
) {
  let host = first;
  const clock = new FakeClock();
  const logger = { error: unexpected };
  const responses = new OpenResponses({ clock, logger });
  const lookups: Lookups = {
    host: async (name) => (name === 'f.test' ? host : REMOVED),
    function: async (name) => succeed(server(name)),
    endedReferences: unexpected,
    hasEventSender: unexpected,
    signingKeys: unexpected,
    keyPair: unexpected,
    thumbprint: unexpected,
  };
  const authorizers = new Authorizers();
  authorizers.admit = async () => ({ type: 'jwt', claims: {}, scopes: null });
  const control: Control = {
    options: restDefaults,
    authenticator: { bearer: async () => succeed(principal), vouchFor: unexpected, accessKey: unexpected },
    lookUp: (name, ...query) => Reflect.apply(lookups[name], undefined, query),
    responses,
    retries: { claim: unexpected, settle: unexpected },
    abandoned: { watch: () => () => {} },
    authorizers,
    sites: { get: unexpected, copy: unexpected },
    count: unexpected,
    charge: () => undefined,
    hold: unexpected,
    invoke: unexpected,
    observe: unexpected,
    logRequest: unexpected,
    clock,
    random: { id: unexpected, next: unexpected },
    logger,
  };
  const { exchange, client } = recordedExchange();
  const head = anHttpHead({ method: 'GET', url: '/feed', headers: { host: 'F.test:80', authorization } });
  const entry = urlEntry(
    Object.assign(exchange, { head, client: aClient(), readBody: async () => Buffer.alloc(0) }),
    control,
    'r',
  );
  const task = await entry.select(await entry.authenticate(async () => {}));
  const { stream } = (await entry.prepare(task ?? assert.fail())) ?? assert.fail();
  if (hasLeft) client.disconnect();
  stream?.begin(response);
  const isEndedBy = async (next: Answer<Host>): Promise<boolean> => {
    host = next;
    await responses.check();
    return client.steps.includes('abort');
  };
  return { client, isEndedBy };
}

for (const [title, before, now, isEnded, authorization = 'Bearer user'] of [
  ['a URL that stays public', url('public'), url('public'), false],
  ['a URL that stays closed', url('token'), url('token'), false],
  ['a URL that is opened', url('token'), url('public'), false],
  ['a URL that is closed', url('public'), url('token'), true],
  ['a URL that is removed', url('public'), REMOVED, true],
  ["a name that is now another tenant's", url('token'), url('token', { tenant: 'b' }), true],
  ['a new version', url('public'), url('public', { task: { ...server('f'), id: 'next' } }), false],
  ["a domain that is now another function's", url('public'), url('public', { task: server('g') }), true],
  ['a domain that now has a route to the same function', url('public'), route(), false],
  ['a node that serves no more calls', url('public'), STALE, true],
  ['a route to another version', route({ functionName: 'f@1' }), route({ functionName: 'f@2' }), false],
  [
    "a route that is removed beside another function's catch-all",
    route(),
    routes([aRoute('ANY $default', { functionName: 'g' })]),
    true,
  ],
  ['a public route that gets an authorizer', route(), guarded(), true],
  ['the same authorizer', guarded(), guarded(), false],
  ['another authorizer', guarded(), guarded({ authorizer: 'admins' }), true],
  ['an authorizer with another issuer', guarded(), guarded({}, { issuers: ['https://b.test'] }), true],
  ['an authorizer with another cache time', guarded(), guarded({}, { ttlSeconds: 5 }), false],
  ['an authorizer that passes on other claims', guarded(), guarded({}, { headerClaims: ['sub'] }), false],
  ['a route that loses its authorizer', guarded(), route({ access: 'token' }), true],
  ['a route that gets scopes', guarded(), scoped('admin'), true],
  ['a route that accepts fewer scopes', scoped('read', 'admin'), scoped('admin'), true],
  ['a route that accepts more scopes', scoped('admin'), scoped('read', 'admin'), false],
  ['an authorizer that an fsched token bypasses', guarded(), scoped('admin'), false, OWN_TOKEN],
  ['a closed route that gets an authorizer', route({ access: 'token' }), guarded(), false, OWN_TOKEN],
] as const)
  test(`${title} ${isEnded ? 'ends' : 'keeps'} its streams`, async () => {
    const { isEndedBy } = await open(before, { authorization });
    assert.equal(await isEndedBy(now), isEnded);
  });

test('a WebSocket is watched too, but not a response that has a length or no body', async () => {
  for (const [response, isEnded] of [
    [{ status: 101, headers: [] }, true],
    [{ status: 200, headers: [['content-length', '3']] }, false],
    [{ status: 204, headers: [] }, false],
  ] as const) {
    const { isEndedBy } = await open(url('public'), { response });
    assert.equal(await isEndedBy(REMOVED), isEnded, String(response.status));
  }
});

test("a handler's stream is left to its time limit", async () => {
  const { isEndedBy } = await open(url('public', { task: handlerTask('f') }));
  assert.equal(await isEndedBy(REMOVED), false);
});

test('a response is not watched if its client has left before it begins', async () => {
  const { isEndedBy } = await open(url('public'), { hasLeft: true });
  assert.equal(await isEndedBy(REMOVED), false);
});

test('a response is no longer watched once it has closed', async () => {
  const { client, isEndedBy } = await open(url('public'));
  client.disconnect();
  assert.equal(await isEndedBy(REMOVED), false);
});

test('a URL or route admits an invoke token only if that lists its function', async () => {
  const listing = (callee: string) => ({
    principal: aPrincipal({ scope: 'invoke', tenant: 'a', calls: [callee] }),
  });
  for (const host of [url('token'), route({ access: 'token', functionName: 'f' })]) {
    await assert.doesNotReject(open(host, listing('f')));
    await assert.rejects(open(host, listing('g')), /may call only g, and not "f"/);
  }
});
