/** Reading the values of a project file, whatever its format. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  type Data,
  isList,
  isMapping,
  isScalar,
  joinText,
  ProjectError,
  Spelling,
} from '../../../../cli/projects/reading/document.ts';
import { type Inputs, Reading } from '../../../../cli/projects/reading/reading.ts';
import { Section } from '../../../../cli/projects/reading/section.ts';

/** The text "?KEY" is a reference to a value that the user must give, and "!" one that fails. */
function sectionOf(raw: Data) {
  const answers = new Map([['given', { value: 'yes', secret: true }]]);
  const reading = new Reading({ file: 'f.yml', answers } as unknown as Inputs);
  return new Section(raw, '', reading, (data) => {
    if (data === '!') throw new ProjectError('broken');
    return typeof data === 'string' && data.startsWith('?') ? reading.ask(data.slice(1), '') : data;
  });
}

test('a value is read as a list, a number or a switch, or is refused with its place', () => {
  const root = sectionOf({
    list: ['a', null, 'b'],
    one: 'a',
    half: '0.5',
    off: 'FALSE',
    on: new Spelling('on', true, 'line 1'),
    bad: '!',
    empty: '',
  });
  assert.deepEqual(
    ['list', 'one', 'absent'].map((key) => root.get(key).texts()),
    [['a', 'b'], ['a'], undefined],
  );
  assert.deepEqual([root.get('list').items()[1]?.path, root.get('absent').items()], ['list[2]', []]);
  assert.deepEqual([root.get('half').number(), root.get('absent').number()], [0.5, undefined]);
  assert.deepEqual(
    ['off', 'on', 'absent'].map((key) => root.get(key).flag()),
    [false, true, undefined],
  );
  for (const [read, message] of [
    [() => root.get('one').number(), /^one: expected a number/],
    [() => root.get('one').flag(), /^one: expected true or false/],
    [() => root.get('one').keys(), /^one: expected a mapping/],
    [() => root.get('list').text(), /^list: expected text/],
    [() => root.get('on').text(), /^on: the unquoted on/],
    [() => root.get('empty').required(), /^empty: a value is required/],
    [() => root.get('bad').text(), /^bad: broken$/],
    [() => root.text(), /^f\.yml: expected text/],
  ] as const)
    assert.throws(read, { name: 'ProjectError', message });
});

test('JSON has every reference resolved, and no number that may have been meant as text', () => {
  const data = { a: ['?given', new Spelling('1.10', 1.1, null), new Spelling('on', true, 'line 1')] };
  assert.deepEqual(sectionOf(data).json(), { a: ['yes', 1.1, true] });
  assert.throws(() => sectionOf([new Spelling('010', 8, 'line 1')]).json(), /unquoted 010/);
});

test('a missing value stops only the part that needs it, and is asked for unless that part is optional', () => {
  const root = sectionOf({ a: '?a', b: '?b', literal: '‹x›' });
  const { reading } = root;
  assert.equal(root.get('literal').settled(), '‹x›');
  assert.deepEqual(
    [root.get('a').number(), reading.attempt(() => root.get('a').keys())],
    [undefined, undefined],
  );
  assert.equal(
    reading.unasked(() => root.get('b').required()),
    undefined,
  );
  assert.deepEqual([...reading.questions.values()], [{ key: 'a', about: '', secret: false }]);
  const isSecret = (read: () => unknown) => reading.traced(read).secret;
  assert.deepEqual(
    [
      isSecret(() => reading.given('given')),
      isSecret(() => reading.ask('c', '', true)),
      isSecret(() => reading.ask('d', '')),
    ],
    [true, true, false],
  );
});

test('a place keeps its first finding, and references have limits of depth and length', () => {
  const { reading } = sectionOf(null);
  for (const effect of ['first', 'second']) reading.report('a', effect);
  assert.deepEqual(reading.findings, [{ path: 'a', effect: 'first' }]);
  const nest = (depth: number): number => (depth === 0 ? 0 : 1 + reading.step(() => nest(depth - 1)));
  assert.throws(() => nest(201), /nested more than 200/);
  assert.equal(nest(200), 200);
  const part = 'x'.repeat(1024 ** 2 / 2 - 1);
  assert.equal(joinText([part, part], ',').length, 1024 ** 2 - 1);
  assert.throws(() => joinText([part, part], ',,'), /expands to more/);
});

test('a value is a scalar, a list or a mapping, and an empty or absent one is none of them', () => {
  const scalars = ['', 0, false, new Spelling('1.10', 1.1, null)];
  const values: Data[] = [...scalars, [], {}, null, undefined];
  assert.deepEqual(values.filter(isScalar), scalars);
  assert.deepEqual([values.filter(isList), values.filter(isMapping)], [[[]], [{}]]);
});

test('an inherited property is no key', () => {
  assert.equal(sectionOf({}).get('constructor').isSet, false);
});

test('references expand a million times at most', () => {
  const { reading } = sectionOf({});
  for (let count = 0; count < 1_000_000; count++) reading.step(Boolean);
  assert.throws(() => reading.step(Boolean), /expand more than/);
});
