/** The name server's parser against dns-packet, and against messages that are made to be costly. */
import assert from 'node:assert/strict';
import { isIP } from 'node:net';
import { test } from 'node:test';
import dns, { type Answer, type Packet } from 'dns-packet';
import * as fc from 'fast-check';
import { canonicalAddress } from '../../../../../node/base/net/address-ranges.ts';
import {
  failureOf,
  HEADER_BYTES,
  isRequest,
  MAX_ANSWER_ADDRESSES,
  MAX_QUERY_BYTES,
  RCODES,
  readAnswer,
  readQuery,
} from '../../../../../node/worker/firewall/dns-message.ts';
import { cases } from '../../../../support/thorough.ts';

const SEED = 53;
const MAX_BYTES = 65_535;
const QUESTION = { type: 'A', name: 'db.test' } as const;
const EDNS: Answer = {
  type: 'OPT',
  name: '.',
  udpPayloadSize: 1232,
  extendedRcode: 0,
  ednsVersion: 0,
  flags: 0,
  flag_do: false,
  options: [],
};
const TEXT: Answer = { type: 'TXT', name: '.', data: 'other' };
const queryWith = (changes: Packet): Buffer =>
  dns.encode({ type: 'query', questions: [QUESTION], ...changes });
const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex');

/** Counts the bytes that `parse` reads or copies. Throws as soon as they exceed `most`. */
function readAtMost<Result>(most: number, message: Buffer, parse: (message: Buffer) => Result): Result {
  let bytes = 0;
  const charge = (amount: number): void => {
    bytes += amount;
    if (bytes > most) assert.fail(`more than ${most} bytes were read of ${message.length}`);
  };
  const counting = new Proxy(message, {
    get(target, key) {
      const value = Reflect.get(target, key);
      if (typeof value !== 'function') {
        if (key !== 'length') charge(1);
        return value;
      }
      return (...words: unknown[]) => {
        const result = value.apply(target, words);
        charge(result.length ?? Number(/\d+/.exec(String(key))?.[0]) / 8);
        assert.ok(!Number.isNaN(bytes), `${String(key)} is not counted`);
        return result;
      };
    },
  });
  return parse(counting);
}

const name = fc.domain().filter((each) => each.length < 200);
const ttl = fc.nat();
const record = fc.oneof<fc.Arbitrary<Answer>[]>(
  fc.record({ type: fc.constant('A' as const), name, ttl, data: fc.ipV4() }),
  fc.record({
    type: fc.constant('AAAA' as const),
    name,
    ttl,
    data: fc
      .ipV6()
      .map(canonicalAddress)
      .filter((each) => !each.includes('.')),
  }),
  fc.record({ type: fc.constant('CNAME' as const), name, ttl, data: name }),
  fc.record({ type: fc.constant('TXT' as const), name, ttl, data: fc.string() }),
);
const validReply = fc
  .record({ answers: fc.array(record), additionals: fc.array(record, { maxLength: 2 }) })
  .map((sections) => queryWith({ type: 'response', ...sections }));
const validQuery = fc
  .tuple(name, fc.subarray([EDNS]))
  .map(([asked, additionals]) => queryWith({ questions: [{ type: 'A', name: asked }], additionals }));

/** Each writes a name at `at`. `previous` is the offset of the name before it. */
const NAMES: readonly ((at: number, previous: number) => Buffer)[] = [
  () => hex('00'),
  () => hex(`${'0161'.repeat(126)}00`),
  () => hex('c00c'),
  (at) => hex((0xc000 | (at & 0x3fff)).toString(16)),
  (_at, previous) => hex((0xc000 | (previous & 0x3fff)).toString(16)),
  () => hex('0161'.repeat(5000)),
];
/** What follows the name in an A and an AAAA record. */
const ADDRESSES = ['0001 0001 00000001 0004 0a000001', `001c 0001 00000001 0010 ${'fd'.repeat(16)}`].map(hex);
/** Nothing, or what follows the name in a question, an OPT record, an empty A record and a CNAME with a pointer. */
const TAILS = [
  '',
  '0001 0001',
  '0029 1000 00000000 0000',
  '0001 0001 00000001 0000',
  '0005 0001 00000001 0002 c00c',
].map(hex);

/** Pointer chains and loops, long names, and thousands of entries, under a header whose counts may be false. */
const costly = fc
  .record({
    counts: fc.oneof(
      fc.constantFrom([1, 0, 0, 0], [1, 0, 0, 1], [10_000, 0, 0, 0], [1, 0, 0, 5000]),
      fc.nat(60_000).map((more) => [1, 5000 + more, 0, 0]),
      fc.array(fc.nat(65_535), { minLength: 4, maxLength: 4 }),
    ),
    first: fc.constantFrom(...NAMES),
    repeated: fc.constantFrom(...NAMES),
    tail: fc.oneof(fc.constantFrom(...TAILS), fc.constantFrom(...ADDRESSES)),
    size: fc.constantFrom(40, MAX_QUERY_BYTES, 4096, 8192, 16_000, MAX_BYTES),
  })
  .map(({ counts, first, repeated, tail, size }) => {
    const message = Buffer.alloc(size);
    for (const [index, count] of counts.entries()) message.writeUInt16BE(count, 4 + 2 * index);
    let previous = HEADER_BYTES;
    let at = previous + Buffer.concat([first(previous, 0), hex('0001 0001')]).copy(message, previous);
    while (at < size) {
      const written = Buffer.concat([repeated(at, previous), tail]).copy(message, at);
      previous = at;
      at += written;
    }
    return message;
  });

const damaged = fc
  .tuple(
    fc.oneof(validQuery, validReply, costly),
    fc.array(fc.tuple(fc.nat(300), fc.nat(255)), { maxLength: 3 }),
    fc.option(fc.nat(300), { freq: 2, nil: undefined }),
  )
  .map(([message, changes, end]) => {
    const copy = Buffer.from(message.subarray(0, end));
    for (const [at, byte] of changes) copy[at] = byte;
    return copy;
  });
const anyMessage = fc.oneof(
  costly,
  damaged,
  fc.uint8Array({ maxLength: 600 }).map((bytes) => Buffer.from(bytes)),
);

test('the work for a query is bounded, and an oversized one is not read at all', async () => {
  let accepted = 0;
  const property = fc.property(anyMessage, (message) => {
    const query = readAtMost(message.length > MAX_QUERY_BYTES ? 0 : message.length + 32, message, readQuery);
    if (query !== null) accepted += 1;
    if (!isRequest(message)) return assert.equal(query, null);
    const failure = failureOf(message, RCODES.serverFailure, query?.questionEnd);
    assert.ok(failure.length <= Math.min(message.length, MAX_QUERY_BYTES));
  });
  await fc.assert(property, { seed: SEED, numRuns: cases(1200) });
  assert.ok(accepted > 0);
});

test('the work for an answer is linear in its size, and its addresses are bounded', async () => {
  let most = 0;
  const property = fc.property(anyMessage, (message) => {
    fc.pre(message.length >= HEADER_BYTES);
    const { addresses } = readAtMost(3 * message.length, message, readAnswer);
    most = Math.max(most, addresses.length);
    assert.ok(addresses.every((each) => isIP(each) !== 0));
  });
  await fc.assert(property, { seed: SEED, numRuns: cases(1200) });
  assert.equal(most, MAX_ANSWER_ADDRESSES);
});

test('valid messages are read as dns-packet reads them', async () => {
  const property = fc.property(validQuery, validReply, (query, reply) => {
    assert.equal(readQuery(query)?.name, dns.decode(query).questions?.[0]?.name);
    const records = (dns.decode(reply).answers ?? []).flatMap((each) =>
      each.type === 'A' || each.type === 'AAAA' ? each : [],
    );
    const { addresses, ttlMs } = readAnswer(reply);
    assert.deepEqual(
      addresses.map(canonicalAddress),
      records.map(({ data }) => canonicalAddress(data)),
    );
    assert.equal(ttlMs, 1000 * Math.max(0, ...records.map((each) => each.ttl ?? 0)));
  });
  await fc.assert(property, { seed: SEED, numRuns: cases(200) });
});

test('only a standard query with one whole question, and at most an EDNS record, is accepted', () => {
  for (const [what, message] of Object.entries({
    'no question': queryWith({ questions: [] }),
    'two questions': queryWith({ questions: [QUESTION, QUESTION] }),
    'an answer': queryWith({ answers: [TEXT] }),
    'an authority': queryWith({ authorities: [TEXT] }),
    'another record': queryWith({ additionals: [TEXT] }),
    'two EDNS records': queryWith({ additionals: [EDNS, EDNS] }),
    'an update': queryWith({ flags: 5 << 11 }),
    'a response': queryWith({ type: 'response' }),
    'half a question': queryWith({}).subarray(0, -1),
    'half an EDNS record': queryWith({ additionals: [EDNS] }).subarray(0, -1),
    'a pointer': hex(`0000 0000 0001 0000 0000 0000 c000 ${'00'.repeat(200)}`),
  }))
    assert.equal(readQuery(message), null, what);
});

test('a letter outside ASCII does not pass for one within it', () => {
  assert.notEqual(readQuery(queryWith({ questions: [{ type: 'A', name: '\u212a.test' }] }))?.name, 'k.test');
});

test('a failure repeats the id and the question, and nothing else', () => {
  const query = queryWith({ id: 7, flags: dns.RECURSION_DESIRED, additionals: [EDNS] });
  assert.deepEqual(
    failureOf(query, RCODES.serverFailure, readQuery(query)?.questionEnd),
    queryWith({ type: 'response', id: 7, flags: dns.RECURSION_DESIRED | dns.RECURSION_AVAILABLE | 2 }),
  );
});
