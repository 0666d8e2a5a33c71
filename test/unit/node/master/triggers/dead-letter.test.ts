import assert from 'node:assert/strict';
import { test } from 'node:test';
import { deadLetterProperties } from '../../../../../node/base/net/amqp-dead-letter.ts';
import {
  AWKWARD_HEADERS,
  header,
  long,
  propertiesWith,
  short,
  textHeader,
} from '../../../../support/amqp-bytes.ts';

const FAILURE = { reason: 'no', count: 2 };
const COUNT = header('fsched-failures', 'I', Buffer.of(0, 0, 0, 2));
const REASON = textHeader('fsched-error', 'no');

test('a dead letter contains the bytes of the original message, and the latest failure', () => {
  const stale = ['fsched-error', 'fsched-failures', 'x-delivery-count'].map((name) => textHeader(name, '1'));
  assert.deepEqual(
    deadLetterProperties(propertiesWith([...stale, ...AWKWARD_HEADERS]), FAILURE, 131_000),
    propertiesWith([...AWKWARD_HEADERS, COUNT, REASON]),
  );
});

test('a dead letter moves the message properties that the broker would act on into headers', () => {
  const queues = long(Buffer.from('S'), long(Buffer.from('audit')));
  const original = [Buffer.of(0x21, 0x10), long(header('CC', 'A', queues)), short('60000'), short('ada')];
  const moved = [
    header('fsched-original-cc', 'A', queues),
    textHeader('fsched-original-expiration', '60000'),
    textHeader('fsched-original-user-id', 'ada'),
  ];
  assert.deepEqual(
    deadLetterProperties(Buffer.concat(original), FAILURE, 4096),
    Buffer.concat([Buffer.of(0x30, 0), long(...moved, COUNT, REASON), Buffer.of(2)]),
  );
});

test("if a dead letter's frame is full, fsched's headers are dropped before the message's own headers", () => {
  const original = propertiesWith(AWKWARD_HEADERS);
  const within = (spare: number) => deadLetterProperties(original, FAILURE, original.length + spare);
  assert.deepEqual(within(COUNT.length), propertiesWith([...AWKWARD_HEADERS, COUNT]));
  assert.deepEqual(within(0), original);
  const cut = within(-1);
  assert.deepEqual(
    AWKWARD_HEADERS.filter((each) => !cut.includes(each)).map(({ length }) => length > 100_000),
    [true],
  );
  assert.ok(cut.includes('omitted'));
});
