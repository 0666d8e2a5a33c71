import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { orNull } from '../../../node/lib/or-null.ts';
import { isJson } from '../../../node/runtimes/json-syntax.ts';
import { decodeResponse, encodeCall } from '../../../node/runtimes/protocol.ts';

describe('runtime protocol', () => {
  test('frames the event text unchanged', () => {
    assert.equal(encodeCall({ id: 'a', deadlineMs: 5.5, event: '["é", 1.0]' }), 'a 5 - 11\n["é", 1.0]');
  });

  test('refuses damaged responses', () => {
    const cases = {
      '': /exited before/,
      'hello\n': /no valid header/,
      'b value 1\n1': /another call/,
      'a value 2\n1': /1 of 2 bytes/,
      'a value 1\n12': /other data/,
      'a value 6291457\n': /limit of 6291456/,
      'a value 3\nNaN': /not valid JSON/,
      'a value 3\n"\xff"': /not valid JSON/,
      'a exception 4\nnull': /without type/,
    };
    for (const [frame, message] of Object.entries(cases)) {
      const decoded = decodeResponse(Buffer.from(frame, 'latin1'), 'a');
      assert.match(decoded.ok ? 'accepted' : decoded.error, message);
    }
  });

  test('bounds an exception', () => {
    const text = 'x'.repeat(20_000);
    const body = JSON.stringify({ type: text, message: text, stack: text, extra: text });
    const decoded = decodeResponse(Buffer.from(`a exception ${body.length}\n${body}`), 'a');
    assert.ok(decoded.ok && 'exception' in decoded.value);
    assert.deepEqual(
      Object.values(decoded.value.exception).map(({ length }) => length),
      [255, 4095, 16_383],
    );
  });

  test('accepts the same texts as JSON.parse', () => {
    const insertion = fc.constantFrom('', ...'{}[],:"\\ \n01-.eu');
    fc.assert(
      fc.property(
        fc.json({ maxDepth: 3 }),
        fc.nat(),
        fc.nat(2),
        insertion,
        (json, position, removed, inserted) => {
          const at = position % (json.length + 1);
          const bytes = Buffer.from(json.slice(0, at) + inserted + json.slice(at + removed));
          assert.equal(isJson(bytes), orNull(() => [JSON.parse(bytes.toString())]) !== null);
        },
      ),
      { numRuns: 3000 },
    );
  });
});
