import assert from 'node:assert/strict';
import { duplexPair } from 'node:stream';
import { test } from 'node:test';
import { streamOf } from '../../../protocols/call-link/socket-stream.ts';
import { settled } from '../../support/fake-clock.ts';

function setUp() {
  const [near, far] = duplexPair({ highWaterMark: 2 });
  const stream = streamOf(near);
  const events: string[] = [];
  for (const type of ['message', 'drain', 'remoteCloseWrite', 'close'] as const)
    stream.addEventListener(type, (event) =>
      events.push(String(Object(event).data ?? Object(event).error ?? type)),
    );
  return { far: far.on('error', () => {}), stream, events };
}

test("a socket's stream passes on back pressure both ways, and ends after its data", async () => {
  const { far, stream, events } = setUp();
  stream.pause();
  far.end('data');
  assert.equal(stream.send(Buffer.from('abc')), false);
  await settled();
  assert.deepEqual(
    [events, stream.readStatus, stream.writableNeedsDrain, stream.writeBufferLength],
    [[], 'paused', true, 0],
  );
  stream.resume();
  await settled();
  assert.deepEqual(
    [stream.readStatus, stream.remoteWriteStatus, stream.readBufferLength],
    ['readable', 'closed', 0],
  );
  far.resume();
  await settled();
  await stream.close();
  await settled();
  assert.deepEqual([events, stream.status], [['data', 'remoteCloseWrite', 'drain', 'close'], 'closed']);
});

test("an aborted socket's stream closes with the error", async () => {
  const { stream, events } = setUp();
  stream.abort(new Error('cut'));
  assert.equal(stream.status, 'aborted');
  await settled();
  assert.deepEqual(events, ['Error: cut']);
});
