import assert from 'node:assert/strict';
import { test } from 'node:test';
import { contentOf } from '../../../../../node/calls/sources/types.ts';
import { compileFilter } from '../../../../../protocols/schema/event-filter.ts';

function matches(pattern: object, record: object): boolean {
  const compiled = compileFilter(pattern, ['body']);
  return compiled.ok ? compiled.value(record) : assert.fail(compiled.error);
}

test("each rule matches the values that Lambda's filters match", () => {
  for (const [rules, matching, others] of [
    [
      ['a', 1, true],
      ['a', 1, true, ['b', ['a']]],
      ['A', '1', 'true', null, undefined, [], { a: 'a' }],
    ],
    [[null], [null], [undefined, '', 'null']],
    [[{ exists: true }], ['', 0, null, [1]], [undefined, {}, []]],
    [[{ exists: false }], [undefined, {}, []], [null, '']],
    [[{ prefix: 'ab' }], ['ab', 'abc'], ['Ab', 'cab', 1]],
    [[{ suffix: { 'equals-ignore-case': '.PNG' } }], ['a.png', 'a.Png'], ['a.png.txt']],
    [[{ 'equals-ignore-case': 'aB' }], ['Ab'], ['abc']],
    [[{ 'anything-but': ['a', 1] }], ['b', 2, null], ['a', 1, undefined, {}]],
    [[{ 'anything-but': { prefix: ['a', 'b'] } }], ['c'], ['ax', 'bx']],
    [[{ numeric: ['>', 0, '<=', 5] }], [0.1, 5], [0, 5.1, '3']],
    [
      [{ numeric: ['>=', 1, '<', 2] }, { numeric: ['=', 7] }],
      [1, 7],
      [2, 0.9, 8],
    ],
  ] as const)
    for (const value of [...matching, ...others])
      assert.equal(
        matches({ body: { x: rules } }, { body: { x: value } }),
        (matching as readonly unknown[]).includes(value),
        JSON.stringify([rules, value]),
      );
});

test('all fields must match, any branch of $or may, and JSON never matches a plain string', () => {
  const pattern = { body: { a: [1], $or: [{ b: [2] }, { c: [3] }] } };
  const bodies = [{ a: 1, b: 2 }, { a: 1, c: 3 }, { a: 1 }, { b: 2 }, '{"a"'];
  assert.deepEqual(
    bodies.map((body) => matches(pattern, { body })),
    [true, true, false, false, false],
  );
  assert.equal(
    matches({ body: { constructor: [{ exists: false }], length: [{ exists: false }] } }, { body: {} }),
    true,
  );
  assert.deepEqual([' {"a":1}', '{"a"', '1', '[1]'].map(contentOf), [{ a: 1 }, '{"a"', '1', '[1]']);
});

test('a pattern that would drop every message by mistake is refused', () => {
  const deep = Array.from({ length: 40 }).reduce((inner) => ({ body: inner }), [1]);
  const rules = [
    [],
    'a',
    {},
    [{}],
    [[1]],
    [{ cidr: 'a' }],
    [{ prefix: 1 }],
    [{ prefix: { suffix: 'a' } }],
    [{ exists: 1 }],
  ];
  const more = [
    [{ numeric: ['>'] }],
    [{ numeric: ['~', 1] }],
    [{ prefix: 'a', suffix: 'b' }],
    [{ 'anything-but': [{}] }],
  ];
  for (const pattern of [
    {},
    [],
    deep,
    { kind: ['a'] },
    { $or: [{ kind: ['a'] }] },
    ...[...rules, ...more].map((body) => ({ body })),
  ])
    assert.equal(compileFilter(pattern, ['body']).ok, false, JSON.stringify(pattern));
});
