import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Certificate } from '../../../../../node/api/rest/certificate.ts';
import { Authority, noCertificates } from '../../../../support/certificates.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

const HOUR_MS = 3_600_000;

test('a certificate is checked at the start, twice a day and on each reload', {
  skip: noCertificates,
}, async (t) => {
  using authority = new Authority();
  const files = authority.issue({ days: 1 });
  const clock = FakeClock.at(Date.now() + HOUR_MS);
  const levels: string[] = [];
  const at = (level: string) => () => void levels.push(level);
  const logger = { ...silentLogger, info: at('info'), warn: at('warn'), error: at('error') };
  const onLoad = t.mock.fn();
  const certificate = new Certificate(files, { onLoad, clock, logger });
  const after = async (action: unknown) => {
    await action;
    return [...levels.splice(0), onLoad.mock.callCount()];
  };
  assert.equal(certificate.warning, null);
  assert.deepEqual(await after(certificate.start()), ['warn', 1]);
  assert.deepEqual(await after(certificate.reload()), ['info', 'warn', 2]);
  assert.deepEqual(await after(clock.advance(24 * HOUR_MS)), ['warn', 'error', 2]);
  assert.deepEqual(await after(certificate.reload()), ['error', 2]);
  Object.assign(files, authority.issue());
  assert.deepEqual(await after(certificate.reload()), ['info', 3]);
  assert.deepEqual(await after(clock.advance(24 * HOUR_MS)), [3]);
  onLoad.mock.mockImplementation(() => assert.fail('a bug'));
  await assert.rejects(certificate.reload(), /a bug/);
  certificate.stop();
  assert.deepEqual(clock.pending(), []);
});
