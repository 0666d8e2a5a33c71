import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EXIT } from '../../../cli/exit-codes.ts';
import { explainStartFailure } from '../../../cli/start-failure.ts';
import { RestServerError } from '../../../node/api/rest/server.ts';
import { defaultsOf, readHost } from '../../../node/daemon/config/config.ts';

test('a failure to listen on the public ports names the remedy for --https', () => {
  const config = { ...defaultsOf({}, readHost()), httpsListen: '192.0.2.1' };
  for (const [code, exitCode, remedy] of [
    ['EADDRINUSE', EXIT.ADDRESS_IN_USE, /--https-listen/],
    ['EACCES', EXIT.NO_PERMISSION, /CAP_NET_BIND_SERVICE/],
    ['EADDRNOTAVAIL', EXIT.START_FAILED, /192\.0\.2\.1.*--https-listen/],
  ] as const) {
    const cause = Object.assign(new Error('cannot bind'), { code });
    const explained = explainStartFailure(
      new RestServerError('HTTPS_LISTEN_FAILED', 'no', { cause }),
      config,
    );
    assert.equal(explained.exitCode, exitCode, code);
    assert.match(explained.message, remedy);
  }
});
