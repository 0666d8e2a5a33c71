import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseYaml, YAML_LIMITS } from '../../../../cli/projects/reading/yaml.ts';
import { planOf, refusal, sam, samWith, serverless, variablesOf } from './read.ts';

const parse = (text: string) => parseYaml(Buffer.from(text), 'a.yaml', '1.1');

test('a YAML file parses identically with a byte order mark, CRLF, UTF-16 or document markers', () => {
  const text = samWith(['A: größe', 'B: |', '  two', '  lines']);
  const crlf = text.replaceAll('\n', '\r\n');
  for (const saved of [
    text,
    `\ufeff${crlf}`,
    Buffer.from(`\ufeff${crlf}`, 'utf16le'),
    `---\n${text}\n...\n---\n`,
  ])
    assert.deepEqual(variablesOf(saved), { A: 'größe', B: 'two\nlines\n' });
});

test("in a YAML merge, a mapping's own keys override merged keys, and earlier sources override later ones", () => {
  const { c } = parse('a: &a {x: 1, y: 1}\nb: &b {x: 2, z: 2}\nc: {y: 3, <<: [*a, *b]}') as { c: unknown };
  assert.deepEqual(c, { x: 1, y: 3, z: 2 });
});

test('YAML numbers keep their digits, and an ambiguous scalar such as NO is refused where text is expected', () => {
  assert.deepEqual(
    variablesOf(samWith(['A: 1.10', 'B: 12345678901234567890', 'C: "010"', 'D: True', 'E: 2020-01-01'])),
    {
      A: '1.10',
      B: '12345678901234567890',
      C: '010',
      D: 'true',
      E: '2020-01-01',
    },
  );
  for (const [written, value] of [
    ['on', true],
    ['NO', false],
    ['010', 8],
    ['12:30', 750],
    ['0x1F', 31],
    ['1_000', 1000],
  ])
    assert.throws(
      () => planOf(samWith([`A: ${written}`])),
      refusal(new RegExp(`line 9 .*"${written}".* ${value};`)),
    );
  assert.equal(variablesOf(serverless(['environment: {A: on}']))?.A, 'on');
  assert.throws(() => planOf(serverless(['environment: {A: 010}'])), refusal(/"010"/));
  const paused = sam(['Events: {T: {Type: Schedule, Properties: {Schedule: rate(1 day), Enabled: off}}}']);
  assert.equal(planOf(paused).schedules[0]?.paused, true);
});

test('invalid YAML is refused with the line number of the mistake', () => {
  for (const [text, message] of [
    ['a: 1\na: 2', /line 2: the key a appears twice/],
    ['a:\n\tb: 1', /line 2 .*Tabs/],
    ['a: *b', /line 1: \*b/],
    ['a: &a [*a]', /line 1: \*a/],
    ['a: 1\n---\nb: 2', /line 2 starts a second/],
    ['a: !!python/object x', /line 1: the tag/],
    ['a: {{ b }}', /line 1: a key must be text/],
    ['```yaml\na: 1\n```', /Markdown fence/],
    ['a:\u00a01\nb: 2', /non-breaking/],
    ['a:\n\u00a0\u00a0b: 1', /line 2: replace non-breaking/],
    ['a: "b', /quote$/],
    ['a: {<<: 1}', /merges only mappings/],
    ['# nothing', /is empty/],
  ] as const)
    assert.throws(() => parse(text), refusal(message));
});

test('the YAML parser limits file size, nesting depth and alias expansion', () => {
  const doubling = Array.from({ length: 40 }, (_, n) => `a${n + 1}: &a${n + 1} [*a${n}, *a${n}]`);
  const deepening = Array.from({ length: 70 }, (_, n) => `a${n + 1}: &a${n + 1} [*a${n}]`);
  assert.throws(() => parse(['a0: &a0 x', ...doubling].join('\n')), refusal(/more than 100000 values/));
  assert.throws(() => parse(['a0: &a0 x', ...deepening].join('\n')), refusal(/more than 64 levels/));
  assert.throws(() => parse('['.repeat(500_000)), refusal(/more than 64 levels/));
  assert.throws(() => parse('- '.repeat(400_000)), refusal(/more than 64 levels/));
  assert.throws(() => parse('#'.repeat(YAML_LIMITS.bytes + 1)), refusal(/larger than 1 MiB/));
  assert.ok(parse('['.repeat(64) + ']'.repeat(64)));
});

test('lines between brackets may have any indentation, but a missing bracket is still an error', () => {
  assert.deepEqual(parse('a:\n  b: [\n  x,\ny\n  ]\n  c: [{\n    d: e\n  }]\n  f: g'), {
    a: { b: ['x', 'y'], c: [{ d: 'e' }], f: 'g' },
  });
  assert.throws(() => parse('a:\n  b: [x\n  c: d\n  e: f\n'), refusal(/line 3 is not valid YAML/));
});

test("YAML's standard tags decide a scalar's type, a key needs no value, and a quoted << merges nothing", () => {
  assert.deepEqual(parse('{a, b: !!str 1, c: !!int "1", d: ~, e: FALSE, "<<": {f: 1}, g: !Condition h}'), {
    a: null,
    b: '1',
    c: 1,
    d: null,
    e: false,
    '<<': { f: 1 },
    g: { Condition: 'h' },
  });
});

test('a comment in a JSON file is refused, but slashes in its text are not', () => {
  const json = (text: string) => parseYaml(Buffer.from(text), 'a.json', '1.1');
  assert.throws(() => json('{\n// note\n"a": 1}'), refusal(/^a\.json /));
  assert.deepEqual(json('{"a": "http://b",}'), { a: 'http://b' });
  assert.deepEqual(parse('a: http://b'), { a: 'http://b' });
});

test('a number is no switch', () => {
  const text = sam(['Events: {T: {Type: Schedule, Properties: {Schedule: rate(1 day), Enabled: 1.0}}}']);
  assert.throws(() => planOf(text), refusal(/expected true or false/));
});

test('a value may be 64 levels deep and no deeper, also through an alias', () => {
  const nested = (depth: number, value: string) => '['.repeat(depth) + value + ']'.repeat(depth);
  const aliased = (depth: number) => `[&a ${nested(30, 'x')}, ${nested(depth - 31, '*a')}]`;
  for (const text of [nested(64, 'x'), aliased(64)]) assert.ok(parse(text));
  for (const text of [nested(65, 'x'), aliased(65)])
    assert.throws(() => parse(text), refusal(/more than 64 levels/));
});

test('a file that is not text is refused, and a broken JSON file is explained as JSON', () => {
  assert.throws(
    () => parseYaml(Buffer.from('a: größe', 'latin1'), 'a.yaml', '1.1'),
    refusal(/^a\.yaml .*UTF-8/),
  );
  assert.throws(() => parseYaml(Buffer.from('{"a": 1'), 'a.json', '1.1'), refusal(/^a\.json .*JSON/));
});

test('wrong indentation outside brackets is not repaired, and a bad key is named by its own line', () => {
  assert.throws(() => parse('a:\n    b:\n  c: 1'), refusal(/must start at the same column/));
  assert.throws(() => parse('a: 1\n[b]: 2'), refusal(/line 2: a key must be text/));
});

test("an alias is as deep as its anchor's deepest part, whatever precedes the anchor", () => {
  const nested = (value: string) => '{a: '.repeat(40) + value + '}'.repeat(40);
  assert.ok(parse(`[${nested('x')}, &a x, ${nested('*a')}]`));
  assert.throws(() => parse(`[&a [${nested('x')}, x], ${nested('*a')}]`), refusal(/more than 64 levels/));
});
