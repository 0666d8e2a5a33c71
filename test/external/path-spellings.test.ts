/**
 * A differential test of access rules. Each real server first shows, at an open URL, which generated spellings it takes
 * for a private page. None of these may then pass any rule that protects the page. SEED selects other spellings.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { request as requestHttp } from 'node:http';
import { request as requestHttps } from 'node:https';
import { text } from 'node:stream/consumers';
import * as fc from 'fast-check';
import pMap, { pMapSkip } from 'p-map';
import { ADDRESSES, installCaddy, NO_CADDY, startBehindCaddy } from '../support/behind-caddy.ts';
import { testOnLoopback } from '../support/loopback-only.ts';
import { AUDIENCE, startProvider } from '../support/openid-provider.ts';
import { archiveOf, PAGE_SERVERS } from '../support/page-servers.ts';

const SEED = Number(process.env.SEED ?? 1);
const REPORTED = [
  '/assets/../report',
  '/assets/%2e%2e/report',
  '/assets/..%2freport',
  '/admin/',
  '/report#x',
];
const PARALLEL = { concurrency: 4 };

const mostly = (usual: string, ...others: string[]) =>
  fc.oneof({ arbitrary: fc.constant(usual), weight: 2 }, fc.constantFrom(...others));
const encoded = (word: string) => word.replace(/^./, (first) => `%${first.charCodeAt(0).toString(16)}`);
const slash = mostly(
  '/',
  '//',
  '%2f',
  '%2F',
  '\\',
  '%5c',
  '/\\',
  '/./',
  '/%2e/',
  ';/',
  ';a=b/',
  '/;/',
  '%252f',
);
const word = (name: string) =>
  name === '..'
    ? mostly('..', '%2e%2e', '.%2E', '..;', '%252e%252e', '.%09.', '..%00', '%c0%ae.')
    : mostly(name, name.toUpperCase(), encoded(name), encoded(name.toUpperCase()), encoded(encoded(name)));
const ending = mostly(
  '',
  '/',
  '/.',
  '#x',
  '#/../assets/a.css',
  ';.css',
  '?.css',
  '%3F',
  '%23',
  '%00',
  '%0a',
  '%20',
  '\xa0',
  '/x/..',
);
const spelling = fc
  .tuple(
    fc.constantFrom([], [], ['assets', '..'], ['assets', 'x', '..', '..'], ['', 'assets'], ['..']),
    fc.constantFrom(['report'], ['report'], ['admin', 'page'], ['admin', '']),
  )
  .chain((names) => fc.tuple(...names.flat().flatMap((name) => [slash, word(name)]), ending))
  .map((parts) => parts.join('').replace(/^\/?/, '/'));

/** The authorizer's caller sends the policy that it is to get. */
const CHECK = `exports.handler = async ({ authorizationToken }) => ({ policyDocument: { Statement:
  Object.entries(JSON.parse(authorizationToken)).map(([Effect, paths]) =>
    ({ Effect, Action: 'execute-api:Invoke', Resource: paths.map((path) => 'arn:*/GET/' + path) })) } });`;

/** Each case has routes, and the credentials of a client that may see only /assets. */
function casesWith(jwt: string): [routes: Record<string, object>, authorization?: string][] {
  const open = { access: 'public' };
  const login = { authorizer: 'login' };
  const guarded = (rule: object) => ({ '/report': rule, '/admin': rule, '/admin/{page+}': rule });
  const byPolicy = { $default: { authorizer: 'own' } };
  return [
    [{ '/assets/{file+}': open, $default: {} }],
    [{ '/assets/{file+}': open, $default: login }],
    [{ '/assets/{file+}': open }],
    [{ $default: open, ...guarded({}) }],
    [{ $default: login, ...guarded({ ...login, scopes: ['write'] }) }, jwt],
    [byPolicy, JSON.stringify({ Allow: ['*'], Deny: ['report', 'admin/', 'admin/*'] })],
    [byPolicy, JSON.stringify({ Allow: ['assets/*', '*/a.css', '*t*.css'], Deny: ['admin/*'] })],
  ];
}

async function prepare() {
  await installCaddy();
  Object.values(PAGE_SERVERS).forEach(archiveOf);
}

const options = { file: import.meta.filename, prepare, skip: NO_CADDY };
testOnLoopback(
  `a protected page reaches no client that lacks the right (seed ${SEED})`,
  options,
  async (t) => {
    await using stack = new AsyncDisposableStack();
    const provider = stack.use(await startProvider());
    const flags = ['--allow-dial', '127.0.0.1', '--rate-limit', 'none', '--gateways'];
    const { cluster, user, root } = await startBehindCaddy(stack, (node) => [
      ...flags,
      node === 0 ? '0' : '1',
    ]);
    user.write({ 'check/index.js': CHECK });
    await user.ok('deploy', 'check');
    const authorizers = [
      { name: 'login', type: 'jwt', issuers: [provider.issuer], audiences: [AUDIENCE] },
      { name: 'own', type: 'token', function_name: 'check', ttl_seconds: 600 },
    ];
    async function get(via: string, label: string, path: string, authorization?: string) {
      const host = `${label}.apps.example.net`;
      const common = { path, headers: { host, ...(authorization && { authorization }) } };
      const sent =
        via === 'caddy'
          ? requestHttps({ ...common, host: '127.0.0.1', servername: host, ca: root })
          : requestHttp({ ...common, host: ADDRESSES[via === 'daemon' ? 0 : 1], port: 8400 });
      const [response] = await once(sent.end(), 'response');
      assert.ok(![429, 503].includes(response.statusCode), `${path} got ${response.statusCode}`);
      return text(response);
    }
    async function setRoutes(name: string, payload: string, rules: Record<string, object>) {
      const common = { method: 'ANY', function_name: name, payload };
      const routes = Object.entries(rules).map(([path, rule]) => ({ ...common, path, ...rule }));
      const body = JSON.stringify({ routes, authorizers });
      const headers = { 'content-type': 'application/json' };
      assert.equal((await cluster.first.fetch('/routes/site', { method: 'PUT', headers, body })).status, 200);
    }
    const showingPrivate = (paths: readonly string[], read: (path: string) => Promise<string>) =>
      pMap(paths, async (path) => ((await read(path)).includes('private') ? path : pMapSkip), PARALLEL);
    const spellings = [
      ...new Set([...REPORTED, ...(await fc.sample(spelling, { seed: SEED, numRuns: 1500 }))]),
    ];

    for (const [name, server] of Object.entries(PAGE_SERVERS))
      await t.test(name, async (t) => {
        const start = server.serve ? ['--serve', server.serve] : ['--handler', 'index.handler'];
        const settings = ['--name', name, '--url', 'public', '--max-instances', '1'];
        await user.ok('deploy', archiveOf(server), ...start, ...settings);
        // A route gives a handler another path than a function URL does.
        await setRoutes(name, '2.0', { $default: { access: 'public' } });
        const effective = await showingPrivate(
          spellings,
          async (path) => (await get('daemon', name, path)) + (await get('daemon', 'site', path)),
        );
        t.diagnostic(`${effective.length} of ${spellings.length} spellings name a private page`);
        assert.ok(effective.length >= 10);
        for (const [rules, credentials] of casesWith(await provider.accessToken('read')))
          for (const payload of ['1.0', '2.0']) {
            await setRoutes(name, payload, rules);
            for (const via of ['daemon', 'gateway', 'caddy']) {
              const read = (path: string) => get(via, 'site', path, credentials);
              const where = `${via}, ${payload}, ${JSON.stringify([rules, credentials])}`;
              assert.match(await read('/assets/%61.css'), /\bopen\b/, where);
              assert.deepEqual([where, await showingPrivate(effective, read)], [where, []]);
            }
          }
      });
    const metrics = await (await cluster.nodes[1]?.fetch('/metrics'))?.text();
    assert.match(metrics ?? '', /^fsched_gateway_calls_total\S* [1-9]/m);
  },
);
