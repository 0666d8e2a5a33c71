import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect as connectTcp, createServer } from 'node:net';
import { Duplex } from 'node:stream';
import { type TestContext, test } from 'node:test';
import { type ConnectionOptions, connect } from 'node:tls';
import { secured } from '../../../../../node/base/net/paced-tls.ts';
import { selfSigned } from '../../../../../node/base/net/self-signed.ts';
import { TICKET_KEY_BYTES } from '../../../../../node/base/net/session-tickets.ts';
import type { LookUp } from '../../../../../node/calls/entries/lookups.ts';
import { admittedHost, PublicPorts } from '../../../../../node/calls/gateway/child/public-ports.ts';
import { conflict, notFound, succeed } from '../../../../../protocols/schema/outcome.ts';
import { aClient, anExchange, anHttpHead } from '../../../../support/builders/calls.ts';
import { Authority, noCertificates } from '../../../../support/certificates.ts';
import { listenOnFreePort } from '../../../../support/local-server.ts';

const TOKEN = 'LoqXcYV8q5ONbJQxbmR7SCTNo3tiAXDfowyjxAjEuX0';
const CHALLENGE = '/.well-known/acme-challenge/';

const portsWith = (answer: (name: unknown) => unknown) =>
  new PublicPorts({ lookUp: (async (_kind: string, name: unknown) => answer(name)) as LookUp });

function requestOf(host: string, url: string, servername: string | false = false) {
  const sent: string[] = [];
  const socket = { remotePort: 1, servername };
  const exchange = anExchange({
    head: anHttpHead({ url, headers: { host } }),
    client: aClient({ socket }),
    send: (status, headers, body) =>
      void sent.push(`${status} ${new Map(headers).get('location') ?? Buffer.from(body)}`),
  });
  return { exchange, sent };
}

test('port 80 answers challenges, and redirects all else that has a public name', async () => {
  const plain = async (host: string, url: string, thumbprint: unknown = succeed('print')) => {
    const { exchange, sent } = requestOf(host, url);
    await portsWith(() => thumbprint).servePlain(exchange);
    return sent.join();
  };
  assert.equal(await plain('a.test', CHALLENGE + TOKEN), `200 ${TOKEN}.print`);
  assert.match(await plain('a.test', CHALLENGE + TOKEN, notFound('')), /^404/);
  assert.match(await plain('a.test', CHALLENGE + TOKEN, Promise.reject(new Error('no daemon'))), /^404/);
  assert.equal(await plain('A.test:80', '//b/c?d'), '308 https://a.test//b/c?d');
  assert.match(await plain('a.test', `${CHALLENGE}${TOKEN}<script>`), /^308/);
  for (const host of ['192.0.2.1', 'f.localhost', '']) assert.match(await plain(host, '/'), /^404/, host);
  assert.match(await plain('a.test', '*'), /^404/);
});

test('port 443 serves only the name of the handshake', () => {
  assert.equal(admittedHost(requestOf('A.test.:443', '/', 'a.TEST').exchange), 'a.test');
  for (const servername of ['a.test', false] as const) {
    const { exchange, sent } = requestOf('f.localhost', '/', servername);
    assert.equal(admittedHost(exchange), null);
    assert.match(sent.join(), /^421/);
  }
});

test('a certificate is parsed once, a renewed one replaces it, and a name without a usable one has none', {
  skip: noCertificates,
}, async () => {
  using authority = new Authority();
  const { certFile, keyFile } = authority.issue();
  const pair = { cert: readFileSync(certFile, 'utf8'), key: readFileSync(keyFile, 'utf8') };
  const pairs = new Map([
    ['a.test', succeed(pair)],
    ['bad.test', succeed({ ...pair, cert: 'bad' })],
  ]);
  const ports = portsWith((name) => pairs.get(String(name)) ?? notFound(''));
  const context = (await ports.contextFor('A.test')) ?? assert.fail();
  assert.equal(await ports.contextFor('a.test'), context);
  const next = authority.issue();
  pairs.set(
    'a.test',
    succeed({ cert: readFileSync(next.certFile, 'utf8'), key: readFileSync(next.keyFile, 'utf8') }),
  );
  assert.notEqual((await ports.contextFor('a.test')) ?? assert.fail(), context);
  for (const name of ['bad.test', 'other.test']) assert.equal(await ports.contextFor(name), undefined);
});

test('port 443 answers a challenge only for a name that may have an order', async () => {
  const ports = portsWith((name) => (name === 'due.test' ? succeed('print') : notFound('')));
  const due = requestOf('due.test', CHALLENGE + TOKEN);
  assert.equal(await ports.answerChallenge(due.exchange, 'due.test'), true);
  assert.deepEqual(due.sent, [`200 ${TOKEN}.print`]);
  const valid = requestOf('valid.test', CHALLENGE + TOKEN);
  assert.equal(await ports.answerChallenge(valid.exchange, 'valid.test'), false);
  assert.deepEqual(valid.sent, []);
});

/** Sends the ClientHello in two records, which hides it from Node's own parser. */
function splitHello(port: number): Duplex {
  const raw = connectTcp(port, '127.0.0.1');
  const recordOf = (bytes: Buffer) => Buffer.of(22, 3, 1, bytes.length >> 8, bytes.length & 255, ...bytes);
  const split = new Duplex({
    read() {},
    write(bytes: Buffer, _encoding, done) {
      const records = [recordOf(bytes.subarray(5, 100)), recordOf(bytes.subarray(100))];
      raw.write(raw.bytesWritten === 0 ? Buffer.concat(records) : bytes, done);
    },
    destroy(error, done) {
      raw.destroy();
      done(error);
    },
  });
  raw.on('data', (bytes) => split.push(bytes)).on('close', () => split.push(null));
  return split;
}

/** Two gateways, which take turns. Each replies with its connection's server name. `new.test` has no certificate yet. */
async function openGateways(t: TestContext) {
  const certificates = new Map<string, ReturnType<typeof selfSigned>>();
  const aPair = (name: string, certificate = selfSigned(name)) => {
    certificates.set(name, certificate);
    return succeed({ ...certificate, ticketKeys: randomBytes(TICKET_KEY_BYTES) });
  };
  const pairs = new Map<unknown, unknown>(['a.test', 'b.test'].map((name) => [name, aPair(name)]));
  pairs.set('new.test', conflict(''));
  const gateways = [0, 1].map(() => portsWith((name) => pairs.get(name) ?? notFound('')));
  const pace = { mayRun: () => true, later: (proceed: () => void) => proceed() };
  const server = createServer((raw) => {
    const ports = gateways.reverse()[0] ?? assert.fail();
    const prepare = async (name: string) => ({ pace, context: await ports.contextFor(name) });
    const socket = secured(raw, ports.firstContexts, prepare);
    socket.on('data', () => socket.write(String(socket.servername))).on('error', () => undefined);
  });
  const port = await listenOnFreePort(server);
  t.after(() => server.close());
  const visit = async (servername: string, options: ConnectionOptions = {}) => {
    const client = connect({ host: '127.0.0.1', port, servername, rejectUnauthorized: false, ...options });
    t.after(() => client.destroy());
    const ticket = new Promise<Buffer>((resolve) => client.on('session', resolve));
    client.on('error', () => undefined).write('?');
    const served = String((await once(client, 'data'))[0]);
    return { client, served, ticket, isResumed: client.isSessionReused() };
  };
  const replaceKeys = (name: string) => pairs.set(name, aPair(name, certificates.get(name)));
  return { visit, port, replaceKeys, replace: (name: string) => pairs.set(name, aPair(name)) };
}

for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const) {
  test(`each gateway resumes a ${maxVersion} session, until the certificate is replaced`, async (t) => {
    const { visit, replace } = await openGateways(t);
    const session = await (await visit('a.test', { maxVersion })).ticket;
    for (const gateway of ['other', 'same']) {
      const again = await visit('a.test', { maxVersion, session });
      assert.equal(again.isResumed, true, gateway);
      assert.equal(again.served, 'a.test', gateway);
    }
    replace('a.test');
    assert.equal((await visit('a.test', { maxVersion, session })).isResumed, false);
  });

  test(`${maxVersion} handshakes that overlap get the tickets of their own names`, async (t) => {
    const { visit } = await openGateways(t);
    const names = ['a.test', 'a.test', 'b.test', 'b.test'];
    for (const _contexts of ['new', 'reused']) {
      const visits = await Promise.all(names.map((name) => visit(name, { maxVersion })));
      for (const { served, ticket } of visits)
        assert.equal((await visit(served, { maxVersion, session: await ticket })).isResumed, true, served);
    }
  });

  test(`new ticket keys for the same certificate end a ${maxVersion} session`, async (t) => {
    const { visit, replaceKeys } = await openGateways(t);
    const session = await (await visit('a.test', { maxVersion })).ticket;
    replaceKeys('a.test');
    for (const gateway of ['other', 'same'])
      assert.equal((await visit('a.test', { maxVersion, session })).isResumed, false, gateway);
  });

  test(`a ${maxVersion} session does not continue under another name`, async (t) => {
    const { visit, port } = await openGateways(t);
    for (const dial of [() => ({}), () => ({ socket: splitHello(port) })]) {
      const session = await (await visit('a.test', { maxVersion, ...dial() })).ticket;
      // Node's client would send the session's own name.
      const renamed = (name: string) =>
        Buffer.from(session.toString('latin1').replaceAll('a.test', name), 'latin1');
      for (const _gateway of [1, 2])
        await assert.rejects(visit('c.test', { maxVersion, session: renamed('c.test'), ...dial() }));
      const other = await visit('b.test', { maxVersion, session: renamed('b.test'), ...dial() });
      assert.equal(other.isResumed, false);
      assert.equal(other.served, 'b.test');
    }
  });
}

test('a name that awaits its first certificate gets a self-signed one, and an unknown name none', async (t) => {
  const { visit } = await openGateways(t);
  const { client, ticket } = await visit('new.test');
  const certificate = client.getPeerX509Certificate() ?? assert.fail();
  assert.equal(certificate.verify(certificate.publicKey), true);
  assert.equal(client.authorized, false);
  const session = await ticket;
  for (const _gateway of [1, 2]) assert.equal((await visit('new.test', { session })).isResumed, false);
  await assert.rejects(visit('other.test'));
});
