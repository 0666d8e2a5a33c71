import assert from 'node:assert/strict';
import { PassThrough } from 'node:stream';
import { test } from 'node:test';
import { readableLine } from '../../../../cli/log-lines.ts';

/** Formats a log line as for a terminal without colours. */
const shown = (fields: object): string =>
  readableLine(`${JSON.stringify(fields)}\n`, new PassThrough()).replace(/^\d\d:\d\d:\d\d\.\d{3}/, 'TIME');

test('a JSON log line is formatted as readable text', () => {
  const line = { level: 40, time: 1_700_000_000_123, node: 'alpha', room: 'master', run: 'r1', attempt: 2 };
  assert.equal(
    shown({ ...line, reason: 'no answer', held: { ways: 3 }, msg: 'run requeued' }),
    'TIME warn  master     run requeued  run=r1 attempt=2 reason="no answer" held={"ways":3}\n',
  );
  assert.equal(shown({ level: 30, time: 0, msg: 'well' }), 'TIME info             well\n');
});

test('a stack trace follows its log line, and control characters are replaced', () => {
  const err = { type: 'Error', message: 'broke', stack: 'Error: broke\n  at a.ts:1\u001b[2J' };
  assert.equal(
    shown({ level: 50, time: 0, room: 'rest', err, peer: 'a\u001b[1m', msg: 'request failed\u0007' }),
    'TIME error rest       request failed�  peer=a�[1m\n    Error: broke\n      at a.ts:1�[2J\n',
  );
  assert.match(shown({ level: 50, error: { code: 'GONE' }, msg: 'no' }), / {2}error={"code":"GONE"}\n$/);
});

test('a line that is not JSON is left unchanged', () => {
  assert.equal(readableLine('(node:1) warning\n'), '(node:1) warning\n');
});
