import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import {
  covering,
  isMachineRange,
  outermost,
  overlapsWith,
} from '../../../../../node/base/net/address-ranges.ts';

test('ranges overlap if either contains the other, and never across IP versions', () => {
  for (const [left, right, expected] of [
    ['10.0.0.0/8', '10.255.255.255', true],
    ['10.1.2.3', '10.0.0.0/8', true],
    ['10.0.0.0/8', '11.0.0.0', false],
    ['10.0.0.1', '::ffff:10.0.0.1', true],
    ['fe80::/10', 'fe80::1%eth0', true],
    ['2001:db8::/127', '2001:db8::2', false],
    ['::/1', '10.0.0.1', false],
    ['db.internal', 'db.internal', false],
  ] as const)
    assert.equal(overlapsWith([left])(right), expected, `${left} ${right}`);
});

test('nested ranges, repetitions and other text are omitted', () => {
  const texts = [
    '2001:DB8:0::1',
    '10.0.0.0',
    '10.0.0.0/24',
    '9.0.0.1',
    '10.0.0.7',
    '::ffff:9.0.0.1',
    '} accept',
  ];
  assert.deepEqual(outermost(texts), ['9.0.0.1', '10.0.0.0/24', '2001:db8::1']);
});

test('only the closest neighbours are joined, and only as many as the limit needs', () => {
  const addresses = ['192.0.2.1', '192.0.2.4', '192.0.2.5', '198.51.100.1', '2001:db8::1'];
  assert.deepEqual(covering(addresses, 5), addresses);
  assert.deepEqual(covering(addresses, 4), ['192.0.2.1', '192.0.2.4/31', '198.51.100.1', '2001:db8::1']);
  assert.deepEqual(covering(addresses, 1), ['192.0.2.0/29', '198.51.100.1', '2001:db8::1']);
});

test('a covering has every address, and keeps to its limit within one block of each version', async () => {
  const v4 = fc.nat(65_535).map((host) => `203.0.${host >> 8}.${host & 255}`);
  const v6 = fc
    .array(fc.nat(65_535), { minLength: 6, maxLength: 6 })
    .map((groups) => `2001:db8:${groups.map((each) => each.toString(16)).join(':')}`);
  await fc.assert(
    fc.property(
      fc.array(fc.oneof(v4, v6), { maxLength: 40, size: 'max' }),
      fc.integer({ min: 2, max: 20 }),
      (addresses, max) => {
        const ranges = covering(addresses, max);
        assert.ok(ranges.length <= max);
        assert.ok(addresses.every(overlapsWith(ranges)));
        assert.ok(ranges.every(isMachineRange));
      },
    ),
    { numRuns: 100 },
  );
});

test("a machine's range is narrow, and in one spelling", () => {
  for (const text of ['203.0.0.0/16', '203.0.113.1', '2001:db8::/32'])
    assert.equal(isMachineRange(text), true, text);
  for (const text of ['203.0.0.0/15', '2001:db8::/31', '203.0.113.1/24', 'example.com', ''])
    assert.equal(isMachineRange(text), false, text);
});
