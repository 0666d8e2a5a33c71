import assert from 'node:assert/strict';
import { test } from 'node:test';
import { drawProgress } from '../../../../cli/output.ts';

test('without a terminal, a slow operation prints each distinct progress line once', (t) => {
  const said: string[] = [];
  const { isTTY } = process.stderr;
  process.stderr.isTTY = false;
  t.after(() => {
    process.stderr.isTTY = isTTY;
  });
  t.mock.method(process.stderr, 'write', (text: string) => said.push(text) > 0);
  const draw = drawProgress(0);
  for (const lines of [['one execution', 'a curve'], ['one execution', 'another'], ['two executions'], []])
    draw(lines);
  drawProgress(3_600_000)(['too soon']);
  assert.deepEqual(said, ['fsched: one execution\n', 'fsched: two executions\n']);
});
