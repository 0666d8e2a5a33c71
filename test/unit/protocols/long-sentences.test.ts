import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import { Command } from '../../../protocols/schema/command.ts';
import { ControlResponse } from '../../../protocols/schema/messages.ts';
import { shortened } from '../../../protocols/schema/text.ts';
import { decode, encode } from '../../../protocols/wire/codec.ts';
import { noticeOf, peerId } from '../../support/builders/entities.ts';

const LONG = `subject ${'x'.repeat(100_000)} remedy`;
const CUT = /^subject x+…x+ remedy$/;

test('a text is shortened to exactly the limit, in its middle', () => {
  assert.equal(shortened('abcdefghij', 10), 'abcdefghij');
  assert.equal(shortened('abcdefghijk', 10), 'abcdef…ijk');
  assert.equal(shortened('abc', 2), 'a…');
});

test('a status with sentences that are too long arrives, and the rest of it is unchanged', () => {
  const notice = { ...noticeOf(peerId('a')), troubles: ['short', LONG], sandboxLacks: { opt: LONG } };
  const { troubles, sandboxLacks, ...rest } = decode(CapacityNotice, encode(CapacityNotice, notice));
  assert.equal(troubles[0], 'short');
  assert.match(troubles[1] ?? '', CUT);
  assert.match(sandboxLacks?.opt ?? '', CUT);
  assert.deepEqual({ ...rest, troubles: [] }, noticeOf(peerId('a')));
});

test('so do a response and a command, whose sentences are in unions', () => {
  const refused = { type: 'refused', code: 'VOLUME', message: LONG } as const;
  assert.match(JSON.stringify(decode(ControlResponse, encode(ControlResponse, refused))), /x…x+ remedy/);
  const settled = { type: 'webhook-settle', id: 'w1', runId: 'r1', atMs: 1, failure: LONG } as const;
  assert.match(JSON.stringify(decode(Command, encode(Command, settled))), /x…x+ remedy/);
});

test('other text is never shortened', () => {
  assert.throws(
    () => encode(CapacityNotice, { ...noticeOf(peerId('a')), cpuModel: LONG, troubles: [LONG] }),
    {
      code: 'MALFORMED',
      message: /cpuModel/,
    },
  );
});

test('shortening splits no character', () => {
  for (const length of [10, 11, 12, 13]) assert.match(shortened('😀'.repeat(20), length), /^(😀)+…(😀)+$/u);
});
