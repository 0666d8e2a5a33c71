import assert from 'node:assert/strict';
import { once } from 'node:events';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { after, before, describe, test } from 'node:test';
import { type ConnectionOptions, connect, createSecureContext, type TLSSocket } from 'node:tls';
import { createRestServer, type RestServer } from '../../../../../node/api/rest/server.ts';
import type { Logger } from '../../../../../node/base/lib/ports.ts';
import { systemClock, systemRandom } from '../../../../../node/base/os/adapters.ts';
import type { RestOptions } from '../../../../../node/calls/http/options.ts';
import { certificateWarning, loadTls } from '../../../../../node/calls/http/tls.ts';
import { permitFor } from '../../../../support/builders/permits.ts';
import { Authority, noCertificates } from '../../../../support/certificates.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { fakeGateways } from './fake-gateways.ts';
import { localUser, sendRaw } from './harness.ts';
import { StubNode } from './stub-node.ts';

const DAY_MS = 86_400_000;

describe('REST over HTTPS', { skip: noCertificates }, () => {
  let authority: Authority;
  before(() => {
    authority = new Authority();
  });
  after(() => authority[Symbol.dispose]());

  async function start(tls: NonNullable<RestOptions['tls']>, options: Partial<RestOptions> = {}) {
    const logged: { level: string; message: string }[] = [];
    const say = (level: string) => (_fields: object, message: string) => logged.push({ level, message });
    const logger: Logger = { ...silentLogger, error: say('error'), warn: say('warn'), info: say('info') };
    const server = createRestServer(
      { port: 0, tls, stopTimeoutMs: 200, ...options },
      {
        permitFor,
        services: new StubNode().services,
        logger,
        clock: systemClock,
        random: systemRandom,
        localUser: localUser(),
        createGateways: fakeGateways(new StubNode(), systemClock),
      },
    );
    const { port } = await server.start();
    return { server, port, logged, [Symbol.asyncDispose]: () => server.stop() };
  }

  test('all gateways get the same keys for session tickets', async () => {
    const { secureContext } = await loadTls(authority.issue());
    const keysOfGateway = (): Buffer =>
      createSecureContext(structuredClone(secureContext)).context.getTicketKeys();
    assert.deepEqual(keysOfGateway(), keysOfGateway());
  });

  async function open(port: number, options: ConnectionOptions = {}): Promise<TLSSocket> {
    const socket = connect({ port, host: '127.0.0.1', ca: authority.ca, ...options });
    await once(socket, 'secureConnect');
    return socket;
  }
  async function ask(socket: TLSSocket): Promise<string> {
    socket.write('GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n');
    const [answer] = await once(socket, 'data');
    return String(answer).split('\r\n')[0] ?? '';
  }
  const serial = (socket: TLSSocket) => socket.getPeerCertificate().serialNumber;
  const shown = async (port: number) => {
    const socket = await open(port);
    const number = serial(socket);
    socket.destroy();
    return number;
  };
  const reload = (server: RestServer) => server.reloadTls();

  test('the HTTPS server serves clients that trust its CA, and reports an https URL', async () => {
    await using rest = await start(authority.issue());
    assert.equal(rest.server.url, `https://127.0.0.1:${rest.port}`);
    const socket = await open(rest.port);
    assert.equal(await ask(socket), 'HTTP/1.1 200 OK');
    socket.destroy();
    await assert.rejects(open(rest.port, { ca: [] }), { code: 'UNABLE_TO_VERIFY_LEAF_SIGNATURE' });
  });

  test('the HTTPS server refuses TLS before 1.2 and plain HTTP', async () => {
    await using rest = await start(authority.issue());
    const old = { minVersion: 'TLSv1', maxVersion: 'TLSv1.1', ciphers: 'ALL:@SECLEVEL=0' } as const;
    await assert.rejects(open(rest.port, old), /alert protocol version|unsupported protocol/);
    const plain = await sendRaw(rest.port, 'GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n');
    assert.doesNotMatch(plain, /200/);
  });

  test('the HTTPS server uses a renewed certificate for new connections and keeps existing ones open', async () => {
    const live = authority.issue();
    await using rest = await start(live);
    const old = await open(rest.port);
    await ask(old);
    const renewed = authority.issue();
    copyFileSync(renewed.certFile, live.certFile);
    copyFileSync(renewed.keyFile, live.keyFile);
    assert.equal(await shown(rest.port), serial(old), 'nothing changes by itself');
    await reload(rest.server);
    assert.notEqual(await shown(rest.port), serial(old));
    assert.equal(await ask(old), 'HTTP/1.1 200 OK', 'the existing connection is still served');
    old.destroy();
  });

  test('the HTTPS server keeps the old certificate if the new one is invalid, and logs why', async () => {
    const live = authority.issue();
    await using rest = await start(live);
    const first = await shown(rest.port);
    const good = { cert: readFileSync(live.certFile), key: readFileSync(live.keyFile) };
    const expired = authority.issue({ days: -1 });
    for (const [what, breaks] of [
      ['does not match the certificate', () => copyFileSync(authority.issue().keyFile, live.keyFile)],
      ['no PEM certificate', () => writeFileSync(live.certFile, 'nonsense')],
      ['no PEM private key', () => writeFileSync(live.keyFile, '')],
      [
        'expired',
        () => {
          copyFileSync(expired.certFile, live.certFile);
          copyFileSync(expired.keyFile, live.keyFile);
        },
      ],
    ] as const) {
      writeFileSync(live.certFile, good.cert);
      writeFileSync(live.keyFile, good.key);
      breaks();
      await reload(rest.server);
      const last = rest.logged.at(-1);
      assert.equal(last?.level, 'error');
      assert.match(last?.message ?? '', new RegExp(what));
      assert.equal(await shown(rest.port), first, what);
    }
  });

  test('the HTTPS server does not start with a mismatched certificate and key', async () => {
    const one = authority.issue();
    const other = authority.issue();
    await assert.rejects(start({ certFile: one.certFile, keyFile: other.keyFile }), { code: 'TLS' });
    await assert.rejects(start({ certFile: '/nowhere', keyFile: other.keyFile }), { code: 'TLS' });
  });

  test('the HTTPS server warns before its certificate expires', async () => {
    await using soon = await start(authority.issue({ days: 3 }));
    assert.match(soon.server.certificateWarning() ?? '', /expires at .*SIGHUP/);
    assert.equal(soon.logged.at(-1)?.level, 'warn');
    // With an expired certificate, the server logs an error but starts, because the node can still run functions.
    await using late = await start(authority.issue({ days: -1 }));
    assert.match(late.server.certificateWarning() ?? '', /expired at/);
    assert.equal(late.logged.at(-1)?.level, 'error');
    await using fine = await start(authority.issue());
    assert.equal(fine.server.certificateWarning(), null);
    assert.deepEqual(fine.logged, []);
  });

  test('a TLS certificate causes a warning while it is not yet valid, and from two weeks before it expires', async () => {
    const pair = await loadTls(authority.issue({ days: 30 }));
    const at = (ms: number) => certificateWarning(pair, ms);
    assert.equal(at(pair.validToMs - 14 * DAY_MS - 1), null);
    assert.equal(at(pair.validToMs - 14 * DAY_MS)?.refused, false);
    assert.equal(at(pair.validToMs)?.refused, true);
    assert.match(at(pair.validFromMs - 1)?.message ?? '', /not valid before/);
  });
});
