/** Tests `--trusted-proxy` behind nginx. The proxy and its clients have addresses of their own in a private network. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type OutgoingHttpHeaders, request } from 'node:http';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FORGED_HEADERS } from '../../support/forged-headers.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { NO_NAMESPACE, testOnLoopback } from '../../support/loopback-only.ts';
import { startNginx, WITHOUT_NGINX } from '../../support/nginx.ts';

const PROXY = '192.0.2.2';
const ALICE = '198.51.100.7';
const BOB = '198.51.100.8';
const CONNECTIONS_PER_ADDRESS = 512;
const MANUAL = readFileSync(new URL('../../../docs/operate/reverse-proxy.md', import.meta.url), 'utf8');
/** The manual's configuration, for a proxy that has terminated TLS. */
const DIRECTIVES = `proxy_bind ${PROXY}; ${MANUAL.match(/proxy_set_header .*;/g)?.join(' ')}`.replace(
  '$scheme',
  'https',
);
const HANDLER = `def handler(event):
    return {"source": event["requestContext"]["http"]["sourceIp"], **event["headers"]}
`;
const SERVER = `require('node:http').createServer((request, response) => response.end(JSON.stringify(request.headers)))
  .listen(process.env.PORT);
`;

async function send(localAddress: string, url: string, headers: OutgoingHttpHeaders = {}, body?: object) {
  const options = { localAddress, agent: false, method: body ? 'POST' : 'GET', headers };
  const [response] = await once(request(url, options).end(JSON.stringify(body)), 'response');
  return { status: response.statusCode, json: JSON.parse(await text(response)) };
}

const options = { file: import.meta.filename, prepare: async () => {}, skip: NO_NAMESPACE || WITHOUT_NGINX };

testOnLoopback('a node behind a trusted proxy', options, async (t) => {
  for (const address of [PROXY, ALICE, BOB]) execFileSync('ip', ['address', 'add', address, 'dev', 'lo']);
  await using cluster = await TestCluster.of(1);
  // The entry node is not the master, and the master trusts no proxy.
  const node = await cluster.join([
    ...['--trusted-proxy', '192.0.2.0/24', '--function-urls', '127.0.0.1:0'],
    ...['--rate-limit', '1', '--gateways', '1', '--log-level', 'debug'],
  ]);
  using user = new FunctionUser(cluster.first);
  user.write({ 'event.py': HANDLER, 'site.js': SERVER });
  await user.ok('deploy', 'event.py', '--url', 'public');
  await user.ok('deploy', 'site.js', '--serve', 'node site.js', '--url', 'public');
  const urls = node.functionUrls?.replace('*.localhost', '127.0.0.1') ?? assert.fail();
  await using urlProxy = await startNginx(urls, DIRECTIVES);
  await using apiProxy = await startNginx(node.rest, DIRECTIVES);
  const claims = { 'x-forwarded-for': ['127.0.0.1', PROXY], 'x-forwarded-proto': 'https', 'x-real-ip': BOB };
  const callUrl = (client: string, url: string, name: string) =>
    send(client, url, { host: `${name}.localhost`, ...claims });

  await t.test('functions get forwarded headers from the proxy, and from nobody else', async () => {
    const seen = async (client: string, url: string) => {
      const event = (await callUrl(client, url, 'event')).json;
      const site = (await callUrl(client, url, 'site')).json;
      return [
        event.source,
        site['x-forwarded-for'].split(/, */),
        site['x-forwarded-proto'],
        site['x-real-ip'],
      ];
    };
    assert.deepEqual(await seen(ALICE, urlProxy.url), [
      ALICE,
      ['127.0.0.1', PROXY, ALICE],
      'https',
      undefined,
    ]);
    assert.equal((await seen(PROXY, urls))[3], BOB);
    for (const url of [urlProxy.url, urls]) {
      const { status, json } = await send(ALICE, url, { host: 'site.localhost', ...FORGED_HEADERS });
      assert.deepEqual([status, JSON.stringify(json).match(/[^,]*forged/g)], [200, null]);
    }
    assert.deepEqual(await seen(ALICE, urls), [ALICE, [ALICE], 'http', undefined]);
    assert.equal((await seen('127.0.0.1', urls))[0], '127.0.0.1');
    const lines = { host: 'event.localhost', 'x-forwarded-for': [BOB, `${ALICE}:4711`, '192.0.2.3'] };
    assert.equal((await send(PROXY, urls, lines)).json.source, ALICE);
  });

  await t.test('only the proxy can name a client in a list of addresses', async () => {
    const headers = { host: 'event.localhost', 'x-forwarded-for': `${BOB}, ${ALICE}` };
    assert.equal((await send(PROXY, urls, headers)).json.source, ALICE);
    assert.equal((await send(BOB, urls, headers)).json.source, BOB);
  });

  await t.test("the master's audit log has the client's address", async () => {
    const { token } = await user.json('token', 'create', '--scope', 'admin');
    const headers = { authorization: `Bearer ${token}`, ...claims };
    assert.equal((await send(BOB, `${apiProxy.url}/tokens`, headers, { kind: 'api' })).status, 201);
    await eventually('the request log', () => node.logs.includes(`"client":"${BOB}"`));
    const [proxied, direct] = (await user.json('audit')).entries;
    assert.deepEqual([proxied.client_address, direct.client_address], [BOB, '127.0.0.1']);
    assert.match(await user.ok('audit'), /CLIENT[\s\S]*198\.51\.100\.8/);
  });

  await t.test(
    'a client exhausts only its own rate limit, and a client on loopback is no local user',
    async () => {
      const statusOf = async (client: string) => (await send(client, `${apiProxy.url}/tasks`)).status;
      const flood = () => Promise.all(Array.from({ length: 12 }, () => statusOf(ALICE)));
      while (!(await flood()).includes(429));
      assert.deepEqual([await statusOf(BOB), await statusOf('127.0.0.1')], [401, 401]);
    },
  );

  await t.test('the limit of connections per address evicts a silent one, but not of the proxy', async () => {
    for (const [localAddress, evicted] of [
      [PROXY, 0],
      [BOB, 1],
    ] as const) {
      using stack = new DisposableStack();
      const refusals: string[] = [];
      for (let count = 0; count < CONNECTIONS_PER_ADDRESS; count++) {
        const socket = connect({ host: '127.0.0.1', port: Number(new URL(node.rest).port), localAddress });
        stack.defer(() => socket.destroy());
        await once(
          socket.on('data', (bytes) => refusals.push(bytes.toString('latin1', 9, 12))),
          'connect',
        );
      }
      assert.equal((await send(localAddress, `${node.rest}/livez`)).status, 200);
      assert.deepEqual(refusals, Array(evicted).fill('503'));
    }
  });
});
