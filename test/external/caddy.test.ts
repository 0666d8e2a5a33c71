/**
 * Runs the Caddyfile of docs/reverse-proxy.md, unchanged, in front of three nodes. Pebble is the certificate authority.
 * Everything is in a network namespace that has only loopback, with the manual's addresses added to it.
 */
import assert from 'node:assert/strict';
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { IncomingMessage, OutgoingHttpHeaders } from 'node:http';
import { request } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { Authority, noCertificates } from '../support/certificates.ts';
import { TestCluster } from '../support/daemon-process.ts';
import { eventually } from '../support/eventually.ts';
import { FunctionUser } from '../support/function-user.ts';
import { requestUrl } from '../support/lambda/url-request.ts';
import { NO_NAMESPACE, testOnLoopback } from '../support/loopback-only.ts';

const MANUAL = readFileSync(join(import.meta.dirname, '../../docs/reverse-proxy.md'), 'utf8');
const [, CADDYFILE = ''] = /```caddyfile\n(.*?)```/s.exec(MANUAL) ?? [];
const [, FLAGS = ''] = /`(--rest 10\.0\.0\.1:.*?)`/.exec(MANUAL) ?? [];
const ADDRESSES = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
const PROXY = '10.0.0.9';
const DIRECTORY = 'https://127.0.0.1:14000/dir';
const DNS = '127.0.0.1:8053';

/** Echoes WebSocket text frames of up to 125 bytes, and reports what it knows of other requests. */
const SERVER = `
const server = require('http').createServer(({ headers }, response) => {
  response.setHeader('set-cookie', ['a=1; Domain=example.com', 'b=2; Domain=example.net']);
  response.end(headers['x-forwarded-proto'] + '://' + headers.host);
});
server.on('upgrade', ({ headers }, socket) => {
  const key = headers['sec-websocket-key'] + '258EAFA5-E914-47DA-95CA-C5AB0DC85B11';
  const accept = require('crypto').createHash('sha1').update(key).digest('base64');
  socket.write('HTTP/1.1 101 OK\\r\\nConnection: Upgrade\\r\\nUpgrade: websocket\\r\\nSec-WebSocket-Accept: ' + accept + '\\r\\n\\r\\n');
  socket.on('error', () => {}).on('end', () => socket.end()).on('data', (frame) => {
    const payload = frame.subarray(6).map((byte, at) => byte ^ frame[2 + (at % 4)]);
    socket.write(Buffer.concat([Buffer.from([0x81, payload.length]), payload]));
  });
});
server.listen(process.env.PORT);
`;

const missing = ['caddy', 'pebble', 'pebble-challtestsrv'].filter(
  (program) => spawnSync(program, ['-h']).error !== undefined,
);
const skip = (missing.length > 0 && `not installed: ${missing.join(', ')}`) || NO_NAMESPACE || noCertificates;

function background(program: string, args: readonly string[], env: NodeJS.ProcessEnv = {}) {
  const child = spawn(program, args, { env: { PATH: process.env.PATH, ...env } });
  const ended = once(child, 'exit');
  let log = '';
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (chunk) => {
      log += chunk;
    });
  return {
    log: () => log,
    async [Symbol.asyncDispose]() {
      child.kill('SIGKILL');
      await ended;
    },
  };
}

const open = (host: string, ca: string, headers: OutgoingHttpHeaders = {}, method = 'GET') =>
  request({
    host: '127.0.0.1',
    servername: host,
    ca,
    method,
    agent: false,
    headers: { host, ...headers },
  }).end();

testOnLoopback(
  "the manual's Caddyfile obtains certificates on demand, and survives a killed node",
  { file: import.meta.filename, prepare: async () => {}, skip },
  async (t) => {
    for (const address of ADDRESSES) execFileSync('ip', ['address', 'add', `${address}/32`, 'dev', 'lo']);
    // Connections to the nodes come from the address that the manual gives Caddy.
    execFileSync('ip', ['address', 'add', `${PROXY}/32`, 'dev', 'lo']);
    for (const address of ADDRESSES)
      execFileSync('ip', `route replace local ${address} dev lo table local src ${PROXY}`.split(' '));
    await using cluster = await TestCluster.create();
    for (const [index, address] of ADDRESSES.entries())
      await cluster[index === 0 ? 'add' : 'join'](FLAGS.replaceAll('10.0.0.1', address).split(' '));
    await cluster.untilVoters(3);
    using user = new FunctionUser(cluster.first);
    using authority = new Authority();
    const { certFile: certificate, keyFile: privateKey } = authority.issue();
    const pebble = {
      ...{ listenAddress: '127.0.0.1:14000', managementListenAddress: '127.0.0.1:15000' },
      ...{ certificate, privateKey, httpPort: 80, tlsPort: 443 },
    };
    user.write({ 'site/server.js': SERVER, Caddyfile: CADDYFILE, 'pebble.json': JSON.stringify({ pebble }) });
    await user.ok('deploy', 'site', '--serve', 'node server.js', '--url', 'public');
    await user.ok('domains', 'allow', '*.example.com', 'default');
    await user.ok('domains', 'add', 'shop.example.com', 'site');

    const unused = ['-defaultIPv6', '-http01', '-https01', '-tlsalpn01'].flatMap((flag) => [flag, '']);
    await using _dns = background('pebble-challtestsrv', [
      '-dns01',
      DNS,
      '-management',
      '127.0.0.1:8055',
      ...unused,
    ]);
    await using acme = background(
      'pebble',
      ['-config', join(user.directory, 'pebble.json'), '-dnsserver', DNS],
      {
        PEBBLE_VA_NOSLEEP: '1',
        PEBBLE_WFE_NONCEREJECT: '0',
      },
    );
    const root = await eventually('the root certificate of Pebble', async () => {
      const sent = request('https://127.0.0.1:15000/roots/0', { ca: authority.ca }).end();
      return once(sent, 'response').then(
        ([response]) => text(response),
        () => null,
      );
    });

    const env = { HOME: user.directory, ACME_DIRECTORY: DIRECTORY, SSL_CERT_FILE: authority.caFile };
    const config = ['--config', join(user.directory, 'Caddyfile')];
    const adapted = JSON.parse(
      execFileSync('caddy', ['adapt', ...config], {
        env: { ...env, PATH: process.env.PATH },
        encoding: 'utf8',
      }),
    );
    assert.deepEqual(adapted.admin, { disabled: true });
    for (const { issuers } of adapted.apps.tls.automation.policies)
      assert.deepEqual(issuers, [{ module: 'acme', ca: DIRECTORY }]);
    await using caddy = background('caddy', ['run', ...config], env);
    await eventually('Caddy to start', () => caddy.log().includes('serving initial configuration'));

    const get = async (host: string, method = 'GET') => {
      const [response] = (await once(open(host, root, {}, method), 'response').catch((cause) => {
        throw new Error(`no response from ${host}\n${caddy.log()}\n${acme.log()}`, { cause });
      })) as [IncomingMessage];
      return [response.statusCode, await text(response), ...(response.headers['set-cookie'] ?? [])];
    };
    const echo = async (host: string) => {
      const headers = {
        ...{ connection: 'Upgrade', upgrade: 'websocket' },
        ...{ 'sec-websocket-version': '13', 'sec-websocket-key': 'dGhlIHNhbXBsZSBub25jZQ==' },
      };
      const sent = open(host, root, headers);
      sent.on('response', ({ statusCode }) => sent.destroy(new Error(`status ${statusCode}`)));
      const [, socket] = await once(sent, 'upgrade');
      socket.write(Buffer.from([0x81, 0x82, 0, 0, 0, 0, ...Buffer.from('hi')]));
      const [frame] = await once(socket, 'data');
      socket.destroy();
      return frame.subarray(2).toString();
    };

    await t.test('a domain and a function URL get certificates, and HTTP is redirected', async () => {
      assert.deepEqual(await get('shop.example.com'), [
        200,
        'https://shop.example.com',
        'a=1; Domain=example.com',
        'b=2',
      ]);
      assert.deepEqual(await get('site.apps.example.net'), [
        200,
        'https://site.apps.example.net',
        'a=1',
        'b=2',
      ]);
      assert.equal(await echo('shop.example.com'), 'hi');
      const { status, headers } = await requestUrl('http://shop.example.com/a');
      assert.deepEqual([status, headers.location], [308, 'https://shop.example.com/a']);
    });

    await t.test('no certificate is ordered for a name that is not served', async () => {
      const orders = () => acme.log().match(/Added order/g)?.length;
      for (const host of ['new.example.com', 'none.apps.example.net'])
        await assert.rejects(once(open(host, root), 'response'), /alert internal error/);
      assert.equal(orders(), 2);
    });

    await t.test('after the master is killed, calls, WebSockets and new certificates work', async () => {
      await (await cluster.master()).kill('SIGKILL');
      user.node = await cluster.master(cluster.up);
      await user.ok('domains', 'add', 'new.example.com', 'site');
      // Calls that are routed to the killed node's instance fail until the new master has replaced it.
      await eventually('a running instance', async () => (await get('shop.example.com'))[0] === 200);
      for (let round = 0; round < 10; round++) {
        assert.deepEqual((await get('new.example.com', 'POST')).slice(0, 2), [
          200,
          'https://new.example.com',
        ]);
        assert.equal(await echo('shop.example.com'), 'hi');
      }
    });
  },
);
