import assert from 'node:assert/strict';
import { test } from 'node:test';
import { schedulingFieldsOf } from '../../../../cli/api-command.ts';
import { readRange } from '../../../../cli/arrays/source.ts';

const arrayOf = (range: string, parameters?: string) => readRange(range, parameters).items;

test('each run of an array gets its index, and its other parameters stay as written', () => {
  assert.deepEqual(arrayOf('7-7'), ['{"array_index":7}']);
  assert.deepEqual(
    arrayOf('0-25:10', ' {"id": 9007199254740993} '),
    [0, 10, 20].map((index) => `{"id": 9007199254740993,"array_index":${index}}`),
  );
});

test('an array is refused if its range is empty, huge or malformed, or if its parameters cannot hold an index', () => {
  for (const range of ['', '5', '2-1', '2-1:5', '1-9:0', '0-100000', '1-2,4'])
    assert.throws(() => arrayOf(range), /--array: .*1-100/, range);
  for (const parameters of ['1', 'null', '[{}]', '{"array_index": 1}'])
    assert.throws(() => arrayOf('1-2', parameters), /an object without it/, parameters);
});

test('a blank --after, such as the output of a failed command, is refused', () => {
  assert.throws(() => schedulingFieldsOf({ after: ' ' }), /at least one run/);
  assert.deepEqual(
    [schedulingFieldsOf({ after: 'a' }).after, schedulingFieldsOf({ after: 'a,b\nc' }).after],
    [['a'], ['a', 'b', 'c']],
  );
});
