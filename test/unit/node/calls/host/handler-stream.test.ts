/** The order, window and cancellation of a handler's stream. system/cluster/streaming.test.ts has real processes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HandlerStream } from '../../../../../node/calls/host/handler-stream.ts';
import type { StreamSignal } from '../../../../../node/code/runtimes/protocol.ts';
import type { CallStream } from '../../../../../protocols/schema/call-stream.ts';
import { MAX_CHUNK_BYTES, SendWindow } from '../../../../../protocols/stream/flow.ts';

const TYPE = Buffer.from('text/plain');
const NOTHING = Buffer.alloc(0);

/** Opens a stream whose client always signals backpressure. */
function open() {
  const seen = { signals: [] as StreamSignal[], timers: new Set<() => void>(), overdue: 0, ends: 0 };
  const client: CallStream = {
    request: null,
    attach() {},
    begin() {},
    openInput: () => assert.fail(),
    write: () => false,
    end: () => void seen.ends++,
  };
  const stream = new HandlerStream(client, {
    signal: (signal) => void seen.signals.push(signal),
    onOverdue: () => void seen.overdue++,
    clock: {
      after(_ms, task) {
        seen.timers.add(task);
        return () => void seen.timers.delete(task);
      },
    },
  });
  return { stream, seen };
}

test('a handler stream rejects out-of-order frames, and a content type that is not a valid header value', () => {
  const { stream } = open();
  const accepted = [
    stream.receive('data', TYPE),
    stream.receive('head', Buffer.from('a\r\nb: c')),
    stream.receive('head', TYPE),
    stream.receive('head', TYPE),
    stream.receive('end', NOTHING),
    stream.receive('data', TYPE),
  ];
  assert.deepEqual(accepted, [false, false, true, false, true, false]);
});

test("a stream's sender pauses at the receiver's window, and resumes once the client has read the data", () => {
  for (const length of [1, 1000, MAX_CHUNK_BYTES]) {
    const { stream, seen } = open();
    const chunk = Buffer.alloc(length);
    const sender = new SendWindow((bytes) => assert.ok(stream.receive('data', Buffer.from(bytes))));
    stream.receive('head', TYPE);
    let count = 1;
    while (sender.write(chunk)) count++;
    assert.ok(count <= 1024);
    assert.deepEqual([stream.receive('data', chunk), seen.signals.length], [false, 0]);
    stream.onDrain();
    assert.ok(sender.acknowledge(seen.signals[0]?.bytes ?? 0));
    sender.write(chunk);
  }
});

test('a client disconnect cancels a response stream, and a handler that then hangs is reported as overdue', () => {
  const { stream, seen } = open();
  stream.receive('head', TYPE);
  stream.onCancel();
  assert.ok(stream.receive('end', NOTHING));
  for (const task of seen.timers) task();
  assert.deepEqual([seen.signals, seen.ends, seen.overdue], [[{ kind: 'cancel', bytes: 0 }], 0, 1]);
  stream.close();
  assert.equal(seen.timers.size, 0);
});

test('a handler may keep working after its stream has ended', () => {
  const { stream, seen } = open();
  stream.receive('head', TYPE);
  stream.receive('end', NOTHING);
  stream.onCancel();
  assert.deepEqual([seen.signals, seen.timers.size, stream.isCancelled], [[], 0, false]);
});
