import assert from 'node:assert/strict';
import { buffer, text } from 'node:stream/consumers';
import { test } from 'node:test';
import { RequestBody } from '../../../../../node/calls/gateway/clients/request-body.ts';
import { MAX_EVENT_BYTES } from '../../../../../protocols/schema/invocation.ts';
import { UNPACED } from '../../../../support/builders/calls.ts';
import { settled } from '../../../../support/fake-clock.ts';

const KIB = 1024;
const always = () => true;

function open(...early: (string | Buffer)[]) {
  const owner = { isHeld: false, wanted: 0 };
  const body = new RequestBody({
    setHeld: (isHeld) => (owner.isHeld = isHeld),
    onWanted: () => owner.wanted++,
  });
  for (const chunk of early) body.push(Buffer.from(chunk));
  return { body, owner };
}

test('a body that arrived before its reader can be peeked at, read again and opened', async () => {
  const { body, owner } = open('a', 'b');
  assert.equal(body.peek(), null);
  body.end();
  assert.deepEqual([String(body.peek()), String(await body.read(2, always))], ['ab', 'ab']);
  assert.equal(body.read(2, always), body.read(2, always));
  assert.deepEqual([await text(body.open(UNPACED)), owner.wanted], ['ab', 0]);
});

test('a body is collected whole, with or without a declared length', async () => {
  const whole = Buffer.alloc(300 * KIB, 'abcdefg');
  for (const declared of [0, whole.length]) {
    const { body, owner } = open(whole.subarray(0, 5));
    let reserved = 0;
    const read = body.read(declared, (bytes) => {
      reserved += bytes;
      return true;
    });
    for (let at = 5; at < whole.length; at += 7000) body.push(whole.subarray(at, at + 7000));
    body.end();
    // A failing `deepEqual` would take very long to print the difference.
    assert.ok(whole.equals(await read));
    assert.deepEqual([reserved, owner.wanted, body.peek()], [whole.length, 1, null]);
    assert.deepEqual(await buffer(body.open(UNPACED)), whole);
  }
});

test('the connection is held while many bytes or many chunks have no reader', () => {
  for (const early of [[Buffer.alloc(64 * KIB)], Array(256).fill('a')])
    for (const release of ['end', 'discard'] as const) {
      const { body, owner } = open(...early);
      assert.equal(owner.isHeld, true);
      body[release]();
      assert.equal(owner.isHeld, false);
    }
  assert.equal(open(Buffer.alloc(63 * KIB)).owner.isHeld, false);
});

test('a stream holds the connection until its reader catches up', async () => {
  const { body, owner } = open('a');
  const input = body.open(UNPACED);
  body.push(Buffer.alloc(64 * KIB));
  assert.equal(owner.isHeld, true);
  const read = buffer(input);
  await settled();
  assert.equal(owner.isHeld, false);
  body.end();
  assert.equal((await read).length, 64 * KIB + 1);
});

test('a body that is declared too large is never asked for', async () => {
  const { body, owner } = open();
  await assert.rejects(body.read(MAX_EVENT_BYTES + 1, always), { code: 'TOO_LARGE' });
  assert.equal(owner.wanted, 0);
});

test('a body is refused at its size limit or without buffers, and its rest is dropped', async () => {
  for (const [code, hasRoom] of [
    ['TOO_LARGE', true],
    ['QUEUE_FULL', false],
  ] as const) {
    const { body, owner } = open(Buffer.alloc(MAX_EVENT_BYTES), 'a');
    await assert.rejects(
      body.read(0, () => hasRoom),
      { code },
    );
    body.push(Buffer.alloc(MAX_EVENT_BYTES));
    assert.equal(owner.isHeld, false);
  }
});

test('a body that is cut short never looks whole, whether it is wanted before or afterwards', async () => {
  const before = open('a').body;
  const pending = before.read(0, always);
  before.discard();
  await assert.rejects(pending, { code: 'BAD_REQUEST' });
  const afterwards = open('a').body;
  afterwards.discard();
  const late = afterwards.read(0, always);
  afterwards.end();
  await assert.rejects(late, { code: 'BAD_REQUEST' });
  const streamed = open('a').body;
  streamed.discard();
  const input = streamed.open(UNPACED).resume();
  streamed.end();
  await settled();
  assert.equal(input.readableEnded, false);
});
