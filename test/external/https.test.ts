/** `--https` against Pebble, on three nodes of which the first master does not serve HTTPS. */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { createServer, type IncomingMessage, request as requestPlain } from 'node:http';
import { Agent, type RequestOptions, request } from 'node:https';
import { connect, createServer as createTcpServer } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { TLSSocket } from 'node:tls';
import { chromium } from 'playwright-core';
import { Authority } from '../support/certificates.ts';
import { TestCluster } from '../support/daemon-process.ts';
import { eventually } from '../support/eventually.ts';
import { FunctionUser } from '../support/function-user.ts';
import { testOnLoopback } from '../support/loopback-only.ts';
import { DIRECTORY, NO_PEBBLE, startPebble } from '../support/pebble.ts';

const SERVER = `
const server = require('http').createServer(({ headers }, response) => {
  response.setHeader('content-type', 'text/html');
  response.end(headers['x-forwarded-proto'] + '://' + headers.host);
});
server.on('upgrade', ({ headers }, socket) => {
  const key = headers['sec-websocket-key'] + '258EAFA5-E914-47DA-95CA-C5AB0DC85B11';
  const accept = require('crypto').createHash('sha1').update(key).digest('base64');
  socket.on('error', () => {}).write('HTTP/1.1 101 OK\\r\\nConnection: Upgrade\\r\\nUpgrade: websocket\\r\\nSec-WebSocket-Accept: ' + accept + '\\r\\n\\r\\n');
  socket.write(Buffer.from([0x81, 2, 104, 105]));
});
server.listen(process.env.PORT);
`;
const SECOND = '127.0.0.2';
const THIRD = '127.0.0.3';
const CDN = '127.0.0.4';
const SHOP = 'shop.example.com';
const API = 'api.example.com';
const PAGE_URL = 'page.apps.example.net';
const CHROMIUM = '/usr/bin/chromium';
const missing = [CHROMIUM, 'certutil'].filter((program) => spawnSync(program, ['--version']).error);
const skip = NO_PEBBLE || (missing.length > 0 && `not installed: ${missing.join(', ')}`);

async function send(options: RequestOptions, client = request) {
  const [response] = (await once(client({ agent: false, ...options }).end(), 'response')) as [
    IncomingMessage,
  ];
  const serial = (response.socket as TLSSocket).getPeerX509Certificate?.()?.serialNumber;
  return {
    isResumed: (response.socket as TLSSocket).isSessionReused?.(),
    status: response.statusCode,
    location: response.headers.location,
    body: await text(response),
    serial,
  };
}

/** Redirects all of HTTP to HTTPS, and passes HTTPS on to `origin`. */
async function openCdn(origin: string): Promise<Disposable> {
  const plain = createServer(({ headers, url }, response) => {
    const host = headers.host?.replace(/:80$/, '');
    response.writeHead(301, { location: `https://${host}${url}`, connection: 'close' }).end();
  });
  const secure = createTcpServer((visitor) => {
    const node = connect(443, origin).on('error', () => visitor.destroy());
    visitor
      .on('error', () => node.destroy())
      .pipe(node)
      .pipe(visitor);
  });
  await Promise.all([once(plain.listen(80, CDN), 'listening'), once(secure.listen(443, CDN), 'listening')]);
  return {
    [Symbol.dispose]() {
      plain.close();
      secure.close();
    },
  };
}

/** Chromium trusts the roots in its user's NSS database. */
function openBrowser(home: string, rootFile: string) {
  const database = join(home, '.pki/nssdb');
  mkdirSync(database, { recursive: true });
  execFileSync('certutil', ['-d', `sql:${database}`, '-N', '--empty-password']);
  execFileSync('certutil', ['-d', `sql:${database}`, '-A', '-t', 'C,,', '-n', 'pebble', '-i', rootFile]);
  const args = ['--no-sandbox', `--host-resolver-rules=MAP * ${THIRD}`];
  return chromium.launch({ executablePath: CHROMIUM, args, env: { HOME: home } });
}

testOnLoopback(
  'nodes obtain, serve and renew certificates',
  { file: import.meta.filename, prepare: async () => {}, skip },
  async (t) => {
    await using stack = new AsyncDisposableStack();
    const authority = stack.use(new Authority());
    const firstPebble = stack.use(new AsyncDisposableStack());
    let pebble = await startPebble(firstPebble, { authority, refusedNoncePercent: 5 });
    const issued = () => pebble.acme.log().match(/Issued certificate serial/g)?.length ?? 0;
    const orders = () => pebble.acme.log().match(/Added order/g)?.length ?? 0;
    await pebble.point(API, SECOND);
    await pebble.point(SHOP, THIRD);
    await pebble.point(PAGE_URL, SECOND);

    process.env.NODE_EXTRA_CA_CERTS = authority.caFile;
    const cluster = stack.use(await TestCluster.create());
    const flagsAt = (address: string) => [
      ...`--https accept-terms --https-listen ${address} --acme-directory ${DIRECTORY}`.split(' '),
      ...`--function-urls ${address}:8400 --function-domain apps.example.net --api-domain ${API}`.split(' '),
    ];
    const first = await cluster.add();
    const second = await cluster.join(flagsAt(SECOND));
    const third = await cluster.join(flagsAt(THIRD));
    await cluster.untilVoters(3);
    const user = stack.use(new FunctionUser(second));
    user.write({ 'page/server.js': SERVER, 'root.pem': pebble.root });
    await user.ok('deploy', 'page', '--serve', 'node server.js', '--url', 'public');
    const visit = (host: string, servername: string, more: RequestOptions = {}) =>
      send({ host, servername, ca: pebble.root, ...more, headers: { host: servername, ...more.headers } });
    const certificateOf = async (name: string) =>
      (await user.json('domains', 'list')).certificates.find((each: { name: string }) => each.name === name);

    await t.test('a custom domain gets one certificate, which every node serves', async () => {
      await eventually("the API's certificate", async () => (await certificateOf(API)).state === 'valid');
      assert.match(await user.ok('domains', 'add', SHOP, 'page'), /has a certificate, valid until/);
      const replies = await Promise.all([SECOND, THIRD].map((address) => visit(address, SHOP)));
      assert.partialDeepStrictEqual(replies[0], { status: 200, body: `https://${SHOP}` });
      assert.deepEqual(replies[1], replies[0]);
      assert.equal(issued(), 2);
    });

    await t.test('a browser that trusts the root is redirected to HTTPS, and opens a WebSocket', async () => {
      await using browser = await openBrowser(user.directory, join(user.directory, 'root.pem'));
      const page = await browser.newPage();
      await page.goto(`http://${SHOP}/a?b=c`);
      assert.equal(page.url(), `https://${SHOP}/a?b=c`);
      assert.equal(await page.textContent('body'), `https://${SHOP}`);
      const socket = `new Promise((done) => (new WebSocket('wss://${SHOP}').onmessage = (event) => done(event.data)))`;
      assert.equal(await page.evaluate(socket), 'hi');
    });

    await t.test(
      'the first visit of a function URL orders its certificate, and no other name orders one',
      async () => {
        const before = orders();
        for (const name of ['other.example.com', 'none.apps.example.net', 'page.localhost', ''])
          await assert.rejects(visit(SECOND, name), { code: /^EPROTO|^ERR_SSL/ }, name);
        const replies = await Promise.all(
          [SECOND, THIRD].map((address) => eventually('a visit', () => visit(address, PAGE_URL))),
        );
        assert.deepEqual(
          replies.map(({ body }) => body),
          [`https://${PAGE_URL}`, `https://${PAGE_URL}`],
        );
        assert.equal(orders(), before + 1);
      },
    );

    await t.test('the API needs a token, also from this machine, and no name reaches another', async () => {
      const authorization = `Bearer ${first.apiToken}`;
      assert.equal((await visit(THIRD, API, { path: '/functions' })).status, 401);
      assert.equal((await visit(THIRD, API, { path: '/functions', headers: { authorization } })).status, 200);
      for (const host of [API, PAGE_URL, 'localhost'])
        assert.equal((await visit(THIRD, SHOP, { headers: { host } })).status, 421, host);
      const plain = await send({ host: THIRD, path: '/functions', headers: { host: API } }, requestPlain);
      assert.partialDeepStrictEqual(plain, { status: 308, location: `https://${API}/functions` });
      assert.equal((await send({ host: THIRD, path: '/readyz/calls' }, requestPlain)).status, 200);
      assert.match(await user.fails(5, 'domains', 'add', API, 'page'), /reserved by --api-domain/);
    });

    await t.test('a name that points elsewhere says so, and works once that is corrected', async () => {
      const name = 'late.example.com';
      await pebble.point(name, '127.0.0.9');
      const said = await user.fails(1, 'domains', 'add', name, 'page');
      assert.match(said, /does not work yet.*127\.0\.0\.9:80.*DNS records/);
      assert.match(await user.ok('domains', 'list'), /late\.example\.com +failed/);
      await eventually('the health warning', async () =>
        (await second.get('/cluster')).json.health.reasons.join().includes('certificate late.example.com'),
      );
      await pebble.point(name, SECOND);
      assert.match(await user.ok('domains', 'add', name, 'page'), /has a certificate/);
      assert.equal((await visit(THIRD, name)).status, 200);
    });

    stack.use(await openCdn(THIRD));
    await t.test('a name whose HTTP is redirected to HTTPS gets its first certificate', async () => {
      const name = 'cdn.example.com';
      await pebble.point(name, CDN);
      assert.match(await user.ok('domains', 'add', name, 'page'), /has a certificate/);
      assert.equal((await visit(CDN, name)).body, `https://${name}`);
      const path = `/.well-known/acme-challenge/${'a'.repeat(43)}`;
      assert.equal((await visit(CDN, name, { path })).body, `https://${name}`, 'without an order');
    });

    await t.test('a second connection resumes the TLS session', async () => {
      for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const) {
        const agent = new Agent({ maxVersion });
        assert.equal((await visit(THIRD, SHOP, { agent })).isResumed, false, maxVersion);
        const again = await visit(THIRD, SHOP, { agent });
        assert.partialDeepStrictEqual(again, { isResumed: true, body: `https://${SHOP}` });
      }
    });

    await t.test('no private key is stored in the clear', () => {
      const log = join(second.dataDir, 'log');
      const stored = readdirSync(log).map((file) => readFileSync(join(log, file), 'latin1'));
      assert.ok(stored.some((content) => content.includes('BEGIN CERTIFICATE')));
      assert.ok(!stored.some((content) => content.includes('PRIVATE KEY')));
    });

    const firstRoot = pebble.root;
    await t.test(
      'a lost account is replaced, and the next master renews a certificate behind a CDN',
      async () => {
        const name = 'short.example.com';
        await firstPebble.disposeAsync();
        pebble = await startPebble(stack, { authority, validitySeconds: 45 });
        await pebble.point(name, THIRD);
        assert.match(await user.fails(1, 'domains', 'add', name, 'page'), /does not work yet/);
        assert.match(await user.ok('domains', 'add', name, 'page'), /has a certificate/);
        await pebble.point(name, CDN);
        await first.kill('SIGKILL');
        const lenient = { rejectUnauthorized: false };
        const { serial } = await eventually('a visit', () => visit(SECOND, name, lenient));
        await eventually('a new certificate', async () => (await visit(SECOND, name)).serial !== serial);
      },
    );

    // The master prints the URL, and now serves HTTPS itself.
    await t.test('a deploy says that a name with an underscore gets no certificate', async () => {
      const { stderr } = await user.run(
        'deploy',
        'page',
        '--name',
        'my_page',
        '--serve',
        'node server.js',
        '--url',
        'public',
      );
      assert.match(stderr, /no authority issues a certificate/);
    });

    await t.test('a node that restarts without a master serves the stored certificates', async () => {
      await second.kill('SIGKILL');
      await third.kill('SIGKILL');
      await third.start();
      assert.ok((await visit(THIRD, SHOP, { ca: firstRoot })).serial);
    });
  },
);
