import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { canonicalAddress } from '../../../../../node/base/net/address-ranges.ts';
import { parseNetworkRule } from '../../../../../node/base/net/network-rules.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { cases } from '../../../../support/thorough.ts';

const range = (text: string, port: number | null = null) => ({ kind: 'range', range: text, port });

test('a rule is public, an address, a range or a name, in one spelling', () => {
  for (const [text, rule] of Object.entries({
    public: { kind: 'public', port: null },
    'PUBLIC:443': { kind: 'public', port: 443 },
    '127.0.0.1:1': range('127.0.0.1', 1),
    '10.0.3.0/24': range('10.0.3.0/24'),
    '10.0.3.0/24:65535': range('10.0.3.0/24', 65_535),
    '::1': range('::1'),
    '[::1]:5432': range('::1', 5432),
    '[FD00:0:0::5:80]': range('fd00::5:80'),
    '[fd00:0::/8]:80': range('fd00::/8', 80),
    'fd00::100/120': range('fd00::100/120'),
    '[::ffff:7f00:1]:80': range('127.0.0.1', 80),
    'DB.internal:6379': { kind: 'name', name: 'db.internal', port: 6379 },
    '*.Example.org:443': { kind: 'name', name: '*.example.org', port: 443 },
  }))
    assert.deepEqual(parseNetworkRule(text), succeed(rule), text);
});

test('a refusal quotes the rule and says what to write instead', () => {
  for (const [remedy, texts] of [
    [/write public, an address/, ['', '*.:443', '*.10.0.0.1:80', '300.1.1.1', '10.0.0.0/33', 'a; b:80']],
    [/only as the first label/, ['*', '*:443', 'a*.example.org:443', '*.*.org:443', 'a.*.org:443']],
    [/host and port of a URL/, ['postgres://db.internal:5432']],
    [/one port from 1 to 65535/, ['public:', 'public:0', 'public:65536', 'db:1e3', 'db:80-90', 'db:1:2']],
    [/needs a port/, ['db.internal', 'pubic', '*.example.org']],
    [/for this machine/, ['0.0.0.0', '0.0.0.0:80', '::', '::ffff:0.0.0.0']],
    [/does not start at/, ['10.0.3.1/24', '10.0.3.0/23', 'fd00::100/119', '::1.2.3.4/112']],
    [/public for the internet; this range/, ['0.0.0.0/0', '0.0.0.0/0:443', '::/0']],
    [/for a port, or/, ['::1:5432', 'fd00::5:80']],
    [/IPv4 range in its usual form/, ['::ffff:10.0.0.0/104']],
  ] as const)
    for (const text of texts) {
      const parsed = parseNetworkRule(text);
      assert.ok(!parsed.ok, text);
      assert.match(parsed.error, remedy);
      assert.ok(parsed.error.startsWith(JSON.stringify(text)), parsed.error);
    }
});

test('an IPv4 range is accepted only if it has no bits beyond its prefix', async () => {
  const bits = fc.tuple(fc.nat(2 ** 32 - 1), fc.nat(31)).map(([all, shift]) => (all << shift) >>> 0);
  const property = fc.property(bits, fc.integer({ min: 1, max: 32 }), (number, prefix) => {
    const address = [24, 16, 8, 0].map((shift) => (number >>> shift) & 255).join('.');
    assert.equal(parseNetworkRule(`${address}/${prefix}`).ok, number % 2 ** (32 - prefix) === 0);
  });
  await fc.assert(property, { seed: 1, numRuns: cases(800) });
});

test('no text throws, and a range has only the characters of an address', async () => {
  const parts = ['::', ':', '.', '/', '[', ']', '%', '\n', ';', '0', '8', 'ffff', '10.0.0.0', 'fd00'];
  const property = fc.property(fc.string({ unit: fc.constantFrom(...parts), maxLength: 6 }), (text) => {
    const parsed = parseNetworkRule(text);
    if (parsed.ok && parsed.value.kind === 'range') assert.match(parsed.value.range, /^[\da-f:.]+(\/\d+)?$/);
  });
  await fc.assert(property, { seed: 1, numRuns: cases(4000) });
});

test('an address has one spelling, without a zone, and a mapped one is IPv4', () => {
  for (const [written, address] of Object.entries({
    '10.0.0.1': '10.0.0.1',
    '::FFFF:10.0.0.1': '10.0.0.1',
    '::ffff:1:2:3': '::ffff:1:2:3',
    'FE80:0::0001%eth0': 'fe80::1',
  }))
    assert.equal(canonicalAddress(written), address);
});
