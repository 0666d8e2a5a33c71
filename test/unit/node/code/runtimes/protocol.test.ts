import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  callVariables,
  encodeCall,
  encodeSignal,
  FrameReader,
  SLICES,
} from '../../../../../node/code/runtimes/protocol.ts';
import { Session } from '../../../../../node/worker/process/session.ts';
import { replayFrames } from '../../../../../node/worker/workspace/replay-frames.ts';
import { large } from '../../../../support/payloads.ts';

const READY = '- ready 0\n';
const replay = (frames: string) => replayFrames([Buffer.from(frames, 'latin1')], 'a', 'default');
const frameOf = (kind: string, json: string) => Buffer.from(`a ${kind} ${Buffer.byteLength(json)}\n${json}`);
const LARGE_VALUE = `"${large('x')}"`;

/** Returns a session with one call, and what the session has told its owner and the call. */
function withCall() {
  const unused = () => undefined;
  const events: unknown[] = [];
  const note = (event: unknown) => void events.push(event);
  const onFault = ({ failure }: { failure: string }) => note(failure);
  const session = new Session(
    { tenant: 'default' },
    { onReady: unused, onRetire: unused, onFault, onOutput: unused },
    'ready',
  );
  session.connect({ send: unused, drainOutput: unused, unreadBytes: () => 0 });
  const call = {
    id: 'a',
    event: Buffer.from('1'),
    onSend: () => 5,
    onOutput: unused,
    onResponse: note,
    onLost: note,
  };
  session.submit(call);
  return { session, call, events };
}

describe('runtime protocol', () => {
  test('a call frame contains the event text unchanged', () => {
    const frame = encodeCall({ id: 'a', event: Buffer.from('["é", 1.0]') }, 5.5);
    assert.equal(frame.toString(), 'a 5 - 11\n["é", 1.0]');
  });

  test("the runtime protocol finds a single-use process's response, or reports that there is none", async () => {
    assert.deepEqual(await replay(`${READY}- retire 0\na value 1\n1`), { value: Buffer.from('1') });
    for (const frames of ['', READY, `${READY}a value 2\n1`]) assert.equal(await replay(frames), null);
  });

  test('the runtime protocol refuses damaged responses', async () => {
    const cases = {
      'a value 1\n1': /before any call/,
      [`${READY}hello\n`]: /no valid header/,
      [`${READY}b value 1\n1`]: /no call in progress/,
      [`${READY}a value 1\n1a value 1\n2`]: /no call in progress/,
      [`${READY}a value 1\n12`]: /other data/,
      [`${READY}a value 6291457\n`]: /limit of 6291456/,
      [`${READY}a value 3\nNaN`]: /not valid JSON/,
      [`${READY}a value 3\n"\xff"`]: /not valid JSON/,
      [`${READY}a exception 4\nnull`]: /without type/,
      [`${READY}${'a stdout 0\n'.repeat(100)}a value 1\n1`]: /too many/,
    };
    for (const [frames, message] of Object.entries(cases)) {
      const response = await replay(frames);
      assert.ok(response !== null && 'exception' in response, frames);
      assert.equal(response.exception.type, 'Runtime.ProtocolError');
      assert.match(response.exception.message, message);
    }
  });

  test('the runtime protocol limits the size of an exception', async () => {
    const text = 'x'.repeat(20_000);
    const body = JSON.stringify({ type: text, message: text, stack: text, extra: text });
    const response = await replay(`${READY}a exception ${body.length}\n${body}`);
    assert.ok(response !== null && 'exception' in response);
    assert.deepEqual(
      Object.values(response.exception).map(({ length }) => length),
      [255, 4095, 16_383],
    );
  });

  test('a declined call is lost unread once, and no longer counts as executing', () => {
    const unused = () => undefined;
    const events: unknown[] = [];
    const note = (event: unknown) => void events.push(event);
    const session = new Session(
      { tenant: 'default' },
      {
        onReady: unused,
        onRetire: () => note('retired'),
        onExecuting: note,
        onFault: note,
        onOutput: unused,
      },
      'ready',
    );
    session.connect({ send: unused, drainOutput: unused, unreadBytes: () => 0 });
    session.submit({
      id: 'a',
      event: Buffer.from('1'),
      onSend: () => 5,
      onOutput: unused,
      onResponse: note,
      onLost: note,
    });
    session.onResponse(Buffer.from('a retire 0\n'));
    assert.deepEqual(events.splice(0), [1, 'retired', -1, 'unread']);
    session.close();
    assert.deepEqual(events, []);
  });

  test('a large event is written after its header, without a copy', () => {
    const unused = () => undefined;
    const session = new Session(
      { tenant: 'default' },
      { onReady: unused, onRetire: unused, onFault: unused, onOutput: unused },
      'ready',
    );
    const sent: Buffer[] = [];
    const lost: string[] = [];
    session.connect({ send: (bytes) => sent.push(bytes), drainOutput: unused, unreadBytes: () => 10 });
    const event = Buffer.from(large('1'));
    const call = {
      onSend: () => 5,
      onOutput: unused,
      onResponse: unused,
      onLost: (progress: string) => lost.push(progress),
    };
    session.submit({ ...call, id: 'a', event });
    session.submit({ ...call, id: 'b', event: Buffer.from('12') });
    assert.deepEqual(
      [sent[0]?.toString(), sent[1] === event, sent[2]?.toString()],
      [`a 5 - ${event.length}\n`, true, 'b 5 - 2\n12'],
    );
    session.close();
    assert.deepEqual(lost, ['read', 'unread']);
  });

  test('a large value is delivered after its check, even if the process has ended meanwhile', async () => {
    const { session, events } = withCall();
    session.onResponse(frameOf('value', LARGE_VALUE));
    session.close();
    assert.deepEqual(events, []);
    await session.settled();
    assert.deepEqual(events, [{ value: Buffer.from(LARGE_VALUE) }]);
  });

  test('a large value that is not JSON fails its call and its process', async () => {
    const { session, events } = withCall();
    session.onResponse(frameOf('value', `${LARGE_VALUE}]`));
    await session.settled();
    assert.partialDeepStrictEqual(events, ['protocol', { exception: { type: 'Runtime.ProtocolError' } }]);
  });

  test('a call that is abandoned during the check of its value gets no response', async () => {
    const { session, call, events } = withCall();
    session.onResponse(frameOf('value', LARGE_VALUE));
    const settled = session.settled();
    session.abandon(call);
    await settled;
    assert.deepEqual(events, []);
  });
});

test('the next slice is large inside a large frame, and small after many tiny frames', () => {
  const sliceAfter = (text: string) => {
    const reader = new FrameReader();
    reader.read(Buffer.from(text));
    return reader.sliceBytes;
  };
  assert.deepEqual(
    ['a value 1\n1', 'a value 99999\n', `${'a data 1\nx'.repeat(50)}a data 1\n`].map(sliceAfter),
    [SLICES.fewFrames, SLICES.inFrame, SLICES.tinyFrames + 1],
  );
  assert.deepEqual([READY.repeat(8), READY.repeat(9)].map(sliceAfter), [SLICES.fewFrames, SLICES.tinyFrames]);
  assert.equal(sliceAfter('a data 5\nxx'), SLICES.fewFrames + 3);
});

test("a call's header is one line with its trace context and its qualifier", () => {
  const encoded = (traceparent: string, qualifier?: string) =>
    String(
      encodeCall(
        {
          id: 'a',
          event: Buffer.from('1'),
          traceparent,
          variables: callVariables(qualifier === undefined ? {} : { qualifier }),
        },
        5,
      ),
    );
  assert.equal(encoded('00-a b\né'), 'a 5 00-a_b__ 1\n1');
  assert.equal(encoded('', 'live'), 'a 5 - 1 {"FSCHED_QUALIFIER":"live"}\n1');
  assert.equal(String(encodeSignal('a', { kind: 'ack', bytes: 7 })), 'a ack 7 0\n');
});

test('a header and a body are accepted up to their limits', () => {
  const accepts = (text: string) => new FrameReader().read(Buffer.from(text)).ok;
  assert.deepEqual(['a'.repeat(512), 'a'.repeat(513)].map(accepts), [true, false]);
  const limits = { ready: 0, end: 0, head: 1024, stdout: 65_536, stderr: 65_536, exception: 262_144 };
  for (const [kind, limit] of Object.entries(limits))
    assert.deepEqual([`a ${kind} ${limit}\n`, `a ${kind} ${limit + 1}\n`].map(accepts), [true, false], kind);
});

test('a reader is inside a frame from its first byte until its last', () => {
  const reader = new FrameReader();
  const states = ['', 'a da', 'ta 2', '\n', 'x', 'y'].map((text) => {
    assert.ok(reader.read(Buffer.from(text)).ok);
    return reader.isInsideFrame;
  });
  assert.deepEqual(states, [false, true, true, true, true, false]);
});
