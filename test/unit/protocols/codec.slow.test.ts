/** Property tests of the wire and log encodings. On a failure, fast-check prints the seed and path that replay it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { encode as encodeCbor } from 'cborg';
import * as fc from 'fast-check';
import type { TSchema } from 'typebox';
import { decodeCommand, encodeCommand } from '../../../node/cluster/state/commands.ts';
import { MAX_MESSAGE_BYTES, validateDigest, validateNotice } from '../../../protocols/gossip/index.ts';
import { CapacityNotice, ClusterDigest } from '../../../protocols/schema/capacity.ts';
import { check, isValid } from '../../../protocols/schema/check.ts';
import { Command } from '../../../protocols/schema/command.ts';
import {
  BlobReply,
  BlobRequest,
  ControlRequest,
  ControlResponse,
  InspectRequest,
  JoinRequest,
  JoinResponse,
  ProofChallenge,
  ProofHello,
  ProofShown,
  ProofVerdict,
} from '../../../protocols/schema/messages.ts';
import { Inspection } from '../../../protocols/schema/views.ts';
import { decode, encode } from '../../../protocols/wire/codec.ts';
import { WireError } from '../../../protocols/wire/error.ts';
import { arbitraryOf } from '../../support/arbitrary.ts';
import { domainOf, newMemberOf, peerId, resultOf } from '../../support/builders/entities.ts';
import { IS_THOROUGH } from '../../support/thorough.ts';
import { notice } from '../node/cluster/mesh/fleet.ts';

const MESSAGES: Readonly<Record<string, TSchema>> = {
  BlobReply,
  BlobRequest,
  CapacityNotice,
  ClusterDigest,
  Command,
  ControlRequest,
  ControlResponse,
  InspectRequest,
  Inspection,
  JoinRequest,
  JoinResponse,
  ProofChallenge,
  ProofHello,
  ProofShown,
  ProofVerdict,
};
const MUTATIONS = IS_THOROUGH ? 10_000 : 1000;

test('a message with too many values is refused, even under an unknown key', () => {
  const message = { type: 'held', masterTerm: 1, unknown: Array.from({ length: 250_000 }, () => ({})) };
  assert.throws(() => decode(ControlRequest, encodeCbor(message)), { code: 'MALFORMED' });
  const fewer = { ...message, unknown: message.unknown.slice(0, 1000) };
  assert.deepEqual(decode(ControlRequest, encodeCbor(fewer)), { type: 'held', masterTerm: 1 });
});

for (const [name, schema] of Object.entries(MESSAGES)) {
  const arbitrary = arbitraryOf(schema);

  test(`encoding and decoding leaves a message unchanged: ${name}`, async () => {
    await fc.assert(
      fc.property(arbitrary, (message) => {
        assert.deepEqual(plain(decode(schema, encode(schema, message))), plain(message));
      }),
    );
  });

  test(`each of ${MUTATIONS} damaged ${name} frames is either refused or decodes to a valid value`, async () => {
    const frames = (await fc.sample(arbitrary, { numRuns: 50, seed: 1 })).map((message) =>
      encode(schema, message),
    );
    await fc.assert(
      fc.property(fc.constantFrom(...frames), mutation, (frame, mutate) => {
        const value = decoded(schema, mutate(frame));
        if (value !== undefined) assert.ok(isValid(schema, value));
      }),
      { numRuns: MUTATIONS },
    );
  });

  test(`decoding drops unknown keys at any depth: ${name}`, async () => {
    await fc.assert(
      fc.property(arbitrary, (message) => {
        const bytes = encodeCbor(withMore(message));
        assert.deepEqual(plain(decode(schema, bytes)), plain(message));
      }),
      { numRuns: 30 },
    );
  });
}

/** Returns undefined if the bytes are refused as malformed. Any other error fails the test. */
function decoded(schema: TSchema, bytes: Uint8Array): unknown {
  try {
    return decode(schema, bytes);
  } catch (error) {
    assert.ok(error instanceof WireError && error.code === 'MALFORMED', String(error));
    return undefined;
  }
}

/** Mutations: a changed byte, a truncation, an insertion, a repeated part, a huge length, or random bytes. */
const place = fc.nat({ max: 0xffff });
const mutation: fc.Arbitrary<(frame: Uint8Array) => Uint8Array> = fc.oneof(
  fc.tuple(place, fc.nat({ max: 255 })).map(([at, byte]) => (frame: Uint8Array) => {
    const copy = Uint8Array.from(frame);
    if (copy.length > 0) copy[at % copy.length] = byte;
    return copy;
  }),
  place.map((at) => (frame: Uint8Array) => frame.subarray(0, at % (frame.length + 1))),
  fc.tuple(place, fc.uint8Array({ maxLength: 12 })).map(
    ([at, more]) =>
      (frame: Uint8Array) =>
        splice(frame, at % (frame.length + 1), more),
  ),
  fc.tuple(place, place).map(([from, at]) => (frame: Uint8Array) => {
    const piece = frame.subarray(from % (frame.length + 1));
    return splice(frame, at % (frame.length + 1), piece);
  }),
  fc.tuple(place, fc.constantFrom(0x5b, 0x7b, 0x9b, 0xbb)).map(([at, head]) => (frame: Uint8Array) => {
    const bomb = Uint8Array.from([head, 0, 0, 0, 0xff, 0xff, 0xff, 0xff, 0xff]);
    return splice(frame, at % (frame.length + 1), bomb);
  }),
  fc.uint8Array({ maxLength: 200 }).map((nonsense) => () => nonsense),
);

function splice(frame: Uint8Array, at: number, more: Uint8Array): Uint8Array {
  return Uint8Array.from([...frame.subarray(0, at), ...more, ...frame.subarray(at)]);
}

function withMore(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withMore);
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value;
  const entries = Object.entries(value).map(([key, part]) => [key, withMore(part)]);
  return { ...Object.fromEntries(entries), aNewerKey: { deep: [1] } };
}

test('decode refuses excessive nesting and duplicate map keys as malformed', () => {
  for (const bytes of [new Uint8Array(200_000).fill(0x81), Uint8Array.from([0xa2, 0x61, 97, 1, 0x61, 97, 2])])
    assert.equal(decoded(ControlRequest, bytes), undefined);
});

test('encode refuses a message that fails its schema', () => {
  assert.throws(() => encode(BlobRequest, { type: 'fetch', sha256: '../etc/passwd' }), { code: 'MALFORMED' });
});

test('a blob name must be exactly 64 lower-case hexadecimal digits', () => {
  for (const sha256 of ['', 'a'.repeat(63), 'A'.repeat(64), `../${'a'.repeat(61)}`, `${'a'.repeat(64)}\n`])
    assert.equal(decoded(BlobRequest, encodeCbor({ type: 'fetch', sha256 })), undefined, sha256);
});

test('a member id must be a peer id that libp2p can dial', () => {
  const admit = (id: string) => check(ControlRequest, { type: 'admit', member: { ...newMemberOf('n'), id } });
  assert.ok(admit(peerId('a')).ok);
  for (const id of [
    'garbage',
    '',
    `12D3KooWz${'1'.repeat(43)}`,
    `12D3KooW1${'1'.repeat(43)}`,
    `${peerId('a')}x`,
  ])
    assert.deepEqual(admit(id), { ok: false, error: '"member.id" must be a peer id such as 12D3KooW…' });
});

test('a validation error names the invalid part and the expected value', () => {
  const digest = { term: 1, master: 'a', commitIndex: 0, queued: 0, running: 0 };
  const versions = { members: 0, tasks: 0, profiles: 0, runs: 0, models: 0, observations: 0 };
  for (const [schema, value, expected] of [
    [
      CapacityNotice,
      { ...notice('a', 1), domains: [domainOf({ ways: 1e6 })] },
      '"domains.0.ways" must be a whole number from 1 to 64',
    ],
    [CapacityNotice, { ...notice('a', 1), load1: Number.NaN }, '"load1" must be a number from 0'],
    [
      CapacityNotice,
      { ...notice('a', 1), domains: [domainOf({ ways: 4, freeWays: 5 })] },
      'the value must be a capacity notice with unique domains and no more free ways than total ways',
    ],
    [
      CapacityNotice,
      { ...notice('a', 1), domains: [domainOf(), domainOf()] },
      'the value must be a capacity notice with unique domains and no more free ways than total ways',
    ],
    [ClusterDigest, digest, '"versions" is missing'],
    [
      ClusterDigest,
      { ...digest, versions, term: -1 },
      `"term" must be a whole number from 0 to ${Number.MAX_SAFE_INTEGER}`,
    ],
    [
      ControlRequest,
      { type: 'dance' },
      `the value must be an object of one of the types ${ControlRequest.anyOf.map(({ properties }) => properties.type.const).join(', ')}`,
    ],
    [
      ControlRequest,
      { type: 'output', runId: 'r', attempt: 1, stream: 'x', offset: 0 },
      '"stream" must be one of stdout, stderr',
    ],
  ] as const)
    assert.deepEqual(check(schema, value), { ok: false, error: expected });
});

test('a gossip message is accepted only from the member that it describes', () => {
  const bytes = encode(CapacityNotice, notice('a', 1));
  const members = (id: string) => id !== 'stranger';
  assert.deepEqual(validateNotice('a', bytes, members), { verdict: 'accept', message: notice('a', 1) });
  assert.equal(validateNotice('b', bytes, members).verdict, 'reject');
  assert.equal(validateNotice('stranger', bytes, members).verdict, 'ignore');
  const long = validateNotice('a', new Uint8Array(MAX_MESSAGE_BYTES + 1), members);
  assert.deepEqual(long, { verdict: 'reject', reason: 'too long' });
  assert.equal(validateNotice('a', new Uint8Array([255]), members).verdict, 'reject');
  const versions = { members: 0, tasks: 0, profiles: 0, runs: 0, models: 0, observations: 0 };
  const digest = { term: 1, master: 'a', commitIndex: 0, versions, queued: 0, running: 0 };
  assert.equal(validateDigest('a', encode(ClusterDigest, digest), members).verdict, 'accept');
  assert.equal(validateDigest('b', encode(ClusterDigest, digest), members).verdict, 'reject');
});

test('the capacity report of a node with 1,024 runs fits in a gossip message', () => {
  const [share] = notice('a', 1).runs;
  assert.ok(share);
  const runs = Array.from({ length: 1024 }, (_, at) => ({ ...share, runId: String(at).padStart(32, '0') }));
  assert.ok(encode(CapacityNotice, { ...notice('a', 1), runs }).length < MAX_MESSAGE_BYTES);
});

test('a log command starts with its format version, and decodes to null if truncated or of unknown version', () => {
  const command = { type: 'model-select', version: 1 } as const;
  const bytes = encodeCommand(command);
  assert.equal(bytes[0], 2);
  assert.deepEqual(decodeCommand(bytes), command);
  for (const damaged of [Uint8Array.from([3, ...bytes.subarray(1)]), new Uint8Array(), bytes.subarray(0, 3)])
    assert.equal(decodeCommand(damaged), null);
});

test('a run result from an older version, without the newer optional fields, still decodes', () => {
  const isolation = { user: 'nobody', limits: 'none', sandbox: 'none', network: true, pinned: true } as const;
  const end = { runId: 'r1', term: 1, attempt: 1, state: 'succeeded', error: null, atMs: 1 } as const;
  const { usage: _, preparedAtMs: __, ...result } = resultOf({ isolation });
  const old = { type: 'run-finish', ...end, result } as const;
  assert.deepEqual(plain(decodeCommand(encodeCommand(old))), plain(old));
});

/** Normalizes a value so that Buffers and Uint8Arrays compare by content. */
function plain(value: unknown): unknown {
  return JSON.parse(
    // Read the original from `this`, because JSON.stringify has already converted a Buffer in `item`.
    JSON.stringify(value, function (this: Record<string, unknown>, key, item) {
      const whole = this[key];
      return whole instanceof Uint8Array ? Buffer.from(whole).toString('hex') : item;
    }),
  );
}
