import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  CallLog,
  errorChunk,
  MAX_LOG_BYTES,
  PARTIAL_LINE_MS,
} from '../../../../../node/calls/host/call-log.ts';
import { LATE_OUTPUT_MS } from '../../../../../node/calls/host/server-log.ts';
import { MAX_LOG_TEXT } from '../../../../../protocols/schema/function-activity.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

const RETAINED = 256 * 1024;
const TRUNCATED = '\n[log truncated after 256 KiB]\n';

function setUp(requestId: string | null = 'a') {
  const clock = new FakeClock();
  const texts: string[] = [];
  const log = new CallLog(requestId, { clock, onLog: ({ text }) => texts.push(text) });
  const print = (...pieces: (string | Buffer)[]) => {
    for (const piece of pieces) log.write('stdout', Buffer.from(piece));
    return texts.splice(0);
  };
  return { clock, log, print };
}

test('entries hold whole lines and all of the text, wherever the reads end', () => {
  const text = 'a b\n\nGrüße 🙂\r\nc\n';
  const bytes = Buffer.from(text);
  for (let first = 0; first <= bytes.length; first++)
    for (let second = first; second <= bytes.length; second++) {
      const entries = setUp().print(
        bytes.subarray(0, first),
        bytes.subarray(first, second),
        bytes.subarray(second),
      );
      assert.equal(entries.filter((entry) => entry.endsWith('\n')).join(''), text);
    }
});

test('each stream has its own unfinished line, and an incomplete last character leaves a mark', () => {
  const { log, print } = setUp();
  print('out');
  log.write('stderr', Buffer.from('error\nmore'));
  assert.deepEqual(print('put\n', Buffer.from('café', 'latin1')), ['error\n', 'output\n']);
  log.endLines();
  assert.deepEqual(print(), ['caf\ufffd', 'more']);
  assert.deepEqual(print(Buffer.of(0xe9), '\n'), ['\ufffd\n']);
});

test('an unfinished line is logged a fixed time after its start, without splitting a character', () => {
  const { clock, print } = setUp();
  const after = (ms: number, ...pieces: (string | Buffer)[]) => {
    clock.advance(ms);
    return print(...pieces);
  };
  assert.deepEqual(print('a\n'), ['a\n']);
  assert.deepEqual(after(100, 'b'), []);
  assert.deepEqual(after(PARTIAL_LINE_MS.call - 1, '\n1%'), ['b\n']);
  assert.deepEqual(after(PARTIAL_LINE_MS.call - 1, '\r2%', Buffer.of(0xc3)), []);
  assert.deepEqual(after(1, Buffer.of(0xa9)), ['1%\r2%']);
  assert.deepEqual(after(PARTIAL_LINE_MS.call), ['é']);
});

test("a server's unfinished line is logged in time to be linked to a failed request", () => {
  const { clock, print } = setUp(null);
  print('failed');
  clock.advance(LATE_OUTPUT_MS - 1);
  assert.deepEqual(print(), ['failed']);
});

test('a line that fills an entry does not wait for its end', () => {
  const { print } = setUp();
  assert.deepEqual(print('x'.repeat(MAX_LOG_TEXT - 1)), []);
  assert.deepEqual(print('x'), ['x'.repeat(MAX_LOG_TEXT)]);
});

test('a log is truncated once, after its last retained text, until its limits are reset', () => {
  const { log, print } = setUp();
  print('\n'.repeat(RETAINED - 2));
  assert.deepEqual(print('a', 'bc', 'd\n'), ['ab', TRUNCATED]);
  log.resetLimits();
  assert.deepEqual(print('\n'.repeat(RETAINED)), ['\n'.repeat(RETAINED)]);
  assert.equal(log.write('stdout', Buffer.alloc(MAX_LOG_BYTES - RETAINED)), true);
  assert.equal(log.write('stdout', Buffer.alloc(1)), false);
  assert.deepEqual(print(), [TRUNCATED]);
});

test("an error's entry has the message once", () => {
  const textOf = (message: string, stack: string) => errorChunk('a', { type: 'E', message, stack }).text;
  assert.deepEqual(
    [textOf('bad', 'Error: bad at f'), textOf('bad', 'at f'), textOf('', '')],
    ['Error: bad at f', 'E: bad\nat f', 'E: \n'],
  );
});
