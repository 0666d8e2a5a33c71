import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import type { LookUp } from '../../../../../node/calls/entries/lookups.ts';
import { admittedHost, PublicPorts } from '../../../../../node/calls/gateway/child/public-ports.ts';
import { notFound, succeed } from '../../../../../protocols/schema/outcome.ts';
import { aClient, anExchange, anHttpHead } from '../../../../support/builders/calls.ts';
import { Authority, noCertificates } from '../../../../support/certificates.ts';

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
