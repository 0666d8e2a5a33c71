import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { after, describe, test } from 'node:test';
import { Authority, type CertificateOptions, noCertificates } from '../../../support/certificates.ts';
import { FakeNode } from '../../../support/fake-node.ts';
import { serveLocally } from '../../../support/local-server.ts';
import { bundle } from './command-fixture.ts';
import { health, model } from './fixtures.ts';

describe('the CLI over HTTPS', { skip: noCertificates }, () => {
  const authority = new Authority();
  after(() => authority[Symbol.dispose]());

  /** Runs `fsched model` against a server whose certificate is issued with `options`. */
  async function ask(options: CertificateOptions, args: readonly string[], environment = {}) {
    const { certFile, keyFile } = authority.issue(options);
    const server = createServer(
      { cert: readFileSync(certFile), key: readFileSync(keyFile) },
      (_request, response) => response.end(JSON.stringify(model)),
    );
    await using node = await serveLocally(server, 'https');
    return await bundle.run(['model', '--api', node.url, ...args], environment);
  }

  test('the CLI trusts the certificate authority in --ca-file or FSCHED_CA_FILE', async () => {
    const flag = await ask({}, ['--ca-file', authority.caFile]);
    assert.deepEqual([flag.exitCode, flag.stderr], [0, '']);
    assert.equal((await ask({}, [], { FSCHED_CA_FILE: authority.caFile })).exitCode, 0);
  });

  for (const [what, options, trusting, sentence] of [
    ['has an untrusted issuer', {}, false, /not trusted .*--ca-file FILE/],
    ['has expired', { days: -1 }, true, /has expired: renew it/],
    ['is for another name', { names: 'DNS:other.example' }, true, /host name 127\.0\.0\.1/],
  ] as const) {
    test(`the CLI refuses a certificate that ${what}, and gives the reason`, async () => {
      const { exitCode, stdout, stderr } = await ask(
        options,
        trusting ? ['--ca-file', authority.caFile] : [],
      );
      assert.equal(exitCode, 3);
      assert.equal(stdout, '');
      assert.match(stderr, sentence);
    });
  }

  test('the CLI suggests http:// if the server does not speak TLS', async () => {
    await using plain = await FakeNode.start({ 'GET /healthz': [200, health] });
    const { exitCode, stderr } = await bundle.run(['model', '--api', plain.url.replace('http', 'https')]);
    assert.equal(exitCode, 3);
    assert.match(stderr, /handshake .*http:\/\//);
  });

  test('the CLI refuses a CA file that holds no certificate', async () => {
    for (const [file, why] of [
      ['/nowhere', /cannot read/],
      ['/dev/null', /no PEM certificate/],
    ] as const) {
      const { exitCode, stderr } = await bundle.run(['model', '--ca-file', file]);
      assert.equal(exitCode, 2);
      assert.match(stderr, why);
    }
  });
});
