import assert from 'node:assert/strict';
import { test } from 'node:test';
import { makeLogStream } from '../../../../cli/log-stream.ts';

test('on a full disk, the log stream drops lines, reports how many it dropped, and resumes on a new line', () => {
  let written = '';
  let room = 12;
  const stream = makeLogStream(undefined, (bytes) => {
    if (room === 0) throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
    const taken = bytes.subarray(0, room);
    room -= taken.length;
    written += Buffer.from(taken).toString();
    return taken.length;
  });
  for (const line of ['{"a":1}\n', '{"b":2}\n', '{"c":3}\n']) stream.write(line);
  room = 1000;
  for (const line of ['{"d":4}\n', '{"e":5}\n']) stream.write(line);
  assert.equal(
    written,
    '{"a":1}\n{"b"\n{"level":40,"lost":2,"msg":"log lines were dropped"}\n{"d":4}\n{"e":5}\n',
  );
});
