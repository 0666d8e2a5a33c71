import assert from 'node:assert/strict';
import { test } from 'node:test';
import Type, { type TSchema } from 'typebox';
import { Compile } from 'typebox/schema';
import { explain, isValid } from '../../../protocols/schema/check.ts';

const tagged = (type: string, fields = {}) => Type.Object({ type: Type.Literal(type), ...fields });

test('a union accepts the same values as when it is compiled whole', () => {
  const variants = [tagged('a', { n: Type.Integer() }), tagged('a', { s: Type.String() }), tagged('b')];
  const values = [
    ...[null, 1, 'a', [], new Uint8Array(1), {}, { type: 1 }, { type: 'c' }, { type: 'toString' }],
    ...[{ type: 'b' }, { type: 'a' }, { type: 'a', n: 1 }, { type: 'a', n: 'x' }, { type: 'a', s: 'x' }],
  ];
  const others: TSchema[][] = [
    [],
    [Type.Null()],
    [Type.Object({ type: Type.String() })],
    [Type.Object({ type: Type.Optional(Type.Literal('c')) })],
  ];
  for (const union of others.map((more) => Type.Union([...variants, ...more])))
    for (const value of values)
      assert.equal(isValid(union, value), Compile(union).Check(value), JSON.stringify([union, value]));
});

test("a tagged union compiles only the value's variant", () => {
  const uncompilable = tagged('b', { text: { type: 'string', pattern: '(' } });
  const union = Type.Union([tagged('a'), uncompilable]);
  assert.ok(isValid(union, { type: 'a' }));
  assert.throws(() => isValid(union, { type: 'b' }), SyntaxError);
});

test('the error for a list names every rule that it can break', () => {
  for (const [rules, ids, expected] of [
    [{}, 1, 'a list'],
    [{ minItems: 1 }, [], 'a list of at least 1'],
    [{ maxItems: 1 }, [1, 2], 'a list of at most 1'],
    [{ minItems: 1, maxItems: 1 }, [], 'a list of exactly 1'],
    [{ minItems: 1, maxItems: 32 }, [], 'a list of 1 to 32'],
    [{ uniqueItems: true }, [1, 1], 'a list without duplicates'],
  ] as const) {
    const schema = Type.Object({ ids: Type.Array(Type.Number(), rules) });
    assert.equal(explain(schema, { ids }), `"ids" must be ${expected}`);
  }
});
