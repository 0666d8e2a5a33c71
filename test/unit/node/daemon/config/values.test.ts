import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import * as fc from 'fast-check';
import { formatHostPort, parseHostPort } from '../../../../../node/base/net/addresses.ts';
import {
  formatDuration,
  formatSize,
  parseDuration,
  parseSize,
} from '../../../../../node/daemon/config/values.ts';

describe('option values', () => {
  test('every formatted size parses back to its value', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 0, max: 2 ** 40 }), (bytes) => {
        assert.deepEqual(parseSize(0, 2 ** 40)(formatSize(bytes)), { ok: true, value: bytes });
      }),
    );
  });

  test('every formatted duration parses back to its value', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 0, max: 10 ** 8 }), (ms) => {
        assert.deepEqual(parseDuration(0, 10 ** 8)(formatDuration(ms)), { ok: true, value: ms });
      }),
    );
  });

  test('every formatted address parses back to its value', async () => {
    const host = fc.oneof(fc.ipV4(), fc.constantFrom('::1', 'fe80::1', '::'), fc.domain());
    await fc.assert(
      fc.property(host, fc.integer({ min: 0, max: 65_535 }), (name, port) => {
        assert.deepEqual(parseHostPort(formatHostPort({ host: name, port })), {
          ok: true,
          value: { host: name, port },
        });
      }),
    );
  });

  test('option values accept every spelling of a unit suffix', () => {
    for (const text of ['1M', '1MB', '1MiB', '1 mib', '1024k', '1048576', '0.5M']) {
      const parsed = parseSize(0, 2 ** 30)(text);
      assert.equal(parsed.ok && parsed.value, text === '0.5M' ? 2 ** 19 : 2 ** 20, text);
    }
    for (const text of ['60s', '1m', '1min', '60000', '60000ms']) {
      assert.deepEqual(parseDuration(0, 10 ** 6)(text), { ok: true, value: 60_000 }, text);
    }
  });
});
