import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type BatchFormat, parseBatch } from '../../../../cli/arrays/batch-text.ts';

function read(text: string, name = 'batch', format?: BatchFormat) {
  const batch = parseBatch(text, name, format);
  if (!batch.ok) throw new Error(batch.error);
  return batch.value;
}
const parameters = (...args: Parameters<typeof read>) => read(...args).items.map((item) => item.parameters);

test('a list of two input sizes gives the same batch items in every supported file format', () => {
  for (const text of [
    '{"input_size":1000}\r\n\r\n{"input_size":250000}',
    '[{"input_size":1000},{"input_size":250000}]\n',
    '[\n 1000,\n 250000\n]',
    '1000\n250000\n',
    '1e3\r250_000',
    '"input_size"\n1000\n250000\n',
    '"input_size"\n"1000"\n"250000"\n',
    'My sizes\n\nInput Size\n1000\n250000',
    ',input_size\n0,1000.0\n1,250000.0',
  ])
    assert.deepEqual(parameters(text), ['{"input_size":1000}', '{"input_size":250000}'], text);
});

test('JSON values in a batch file are passed on as written', () => {
  for (const lines of [
    ['[1, 2]', '[3]'],
    ['"a.png"', '"b.png"'],
    ['{"id": 9007199254740993}', 'null'],
  ])
    assert.deepEqual(parameters(lines.join('\n')), lines);
  assert.deepEqual(parameters('[1, 2]', '-', 'jsonl'), ['[1, 2]']);
  assert.deepEqual(parameters('[1.0, 2]', '-', 'json'), ['1.0', '2']);
});

test('all values in a CSV column get the same type, and no digits are lost', () => {
  assert.deepEqual(
    parameters('id;zip;rate;on;name\n9007199254740993;01067;1,5;TRUE;"Müller; A"\n2;10115;;false;7'),
    [
      '{"id":9007199254740993,"zip":"01067","rate":1.5,"on":true,"name":"Müller; A"}',
      '{"id":2,"zip":"10115","rate":null,"on":false,"name":"7"}',
    ],
  );
});

test('each batch item records its line number in the file', () => {
  for (const text of ['\n{}\n\n{}', '[\n{},\n\n{}]', 'input_size\r\n1\r\n\r\n2'])
    assert.deepEqual(
      read(text).items.map(({ line }) => line),
      [2, 4],
      text,
    );
});

test('an ambiguous batch file is refused with an explanation', () => {
  for (const [text, message, name] of [
    ['1\n\n5.000', /line 3: "5.000" is ambiguous/],
    ['input_size,rate\n5.000,0.5', /line 2, column input_size: "5.000" is ambiguous/],
    ['0.5\n1', /line 1: "0.5" is not an input size/],
    ['{}\n7', /line 2 has a bare number/],
    ["{}\n\n{'a': 1}", /line 3 is not valid JSON/],
    ['{"function_name":"f","parameters":{}}', /line 1 has a REST request/],
    ['alice\nbob', /--batch-format csv/],
    ['1000,a\n2000,b', /add a header row/],
    ['100,200\n300,400', /add a header row/, 'pairs.csv'],
    ['input_size,name\n1', /line 2: expected 2 cells/],
    ['n\n1\nn/a\n3', /line 3, column n: "n\/a" is not a number/, 'a.csv'],
    ['// sizes\n[{"n":1}]', /not valid JSON/],
    ['[]', /no items/],
    [' \n', /no items/],
  ] as const)
    assert.throws(() => read(text, name), message, text);
  assert.match(read('{"inputSize":5}').notes.join(), /line 1: "inputSize" sets the input size only if/);
});

test('title rows in a batch file are skipped, unless they could be the header of a single column', () => {
  for (const text of [
    'Report\nname,count\nA,1\nB,2',
    'Report\nname;count\nA;1\nB;2',
    'Report,\nExported today,\n,\nname,count\nA,1\nB,2',
    '"Sales, by region"\n\nname\tcount\nA\t1\nB\t2',
  ]) {
    assert.deepEqual(parameters(text, 'a.csv'), ['{"name":"A","count":1}', '{"name":"B","count":2}'], text);
    assert.match(read(text, 'a.csv').notes.join(), /title/);
  }
  assert.deepEqual(parameters('Guests\n\nfirst,last\nAda,King', 'a.csv'), ['{"first":"Ada","last":"King"}']);
  assert.deepEqual(parameters('tags\na;b\nc;d', 'a.csv'), ['{"tags":"a;b"}', '{"tags":"c;d"}']);
  assert.equal(parameters('code\na;b\nc;1', 'a.csv', 'csv').length, 2);
  assert.throws(() => read('name\nKing, Ada\nHopper, Grace', 'a.csv'), /quote .* line 2, remove the title/);
  assert.throws(() => read('name,count\nA,1\nB,b,x\nC,c,3', 'a.csv'), /line 3: expected 2 cells/);
});

test('a row of totals in a batch file causes a warning with its line number', () => {
  for (const [text, lines] of [
    ['name,count\nA,1\nB,2\nTotal,3', '4'],
    ['name;price\nA;1,5\nB;2,25\n\n;3,75', '5'],
    ['name,input_size\nA,1\nSubtotal,1\nB,2\nGrand Total:,3', '3, 5'],
    ['name,count\nA,1\nB,2\nC,3', undefined],
    ['name,count\nA,1\nB,2\n,4', undefined],
    ['name,operation,n\nA,sum,1\nB,total,2', undefined],
  ] as const)
    assert.equal(/warning: lines? ([\d, ]+) look/.exec(read(text, 'a.csv').notes.join())?.[1], lines, text);
});

test("a column's name does not change how a header is found", () => {
  assert.throws(
    () => read('My sizes\ninput_size,the header lacks,the header lacks\n1,2,3', 'a.csv'),
    /occurs twice/,
  );
});
