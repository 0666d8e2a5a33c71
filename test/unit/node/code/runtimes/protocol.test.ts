import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { orNull } from '../../../../../node/base/lib/or-null.ts';
import { isJson } from '../../../../../node/code/runtimes/json-syntax.ts';
import { encodeCall } from '../../../../../node/code/runtimes/protocol.ts';
import { replayFrames } from '../../../../../node/worker/workspace/replay-frames.ts';

const READY = '- ready 0\n';
const replay = (frames: string) => replayFrames([Buffer.from(frames, 'latin1')], 'a');

describe('runtime protocol', () => {
  test('a call frame contains the event text unchanged', () => {
    const frame = encodeCall({ id: 'a', event: Buffer.from('["é", 1.0]') }, 5.5);
    assert.equal(frame.toString(), 'a 5 - 11\n["é", 1.0]');
  });

  test("the runtime protocol finds a single-use process's response, or reports that there is none", async () => {
    assert.deepEqual(await replay(`${READY}- retire 0\na value 1\n1`), { value: Buffer.from('1') });
    for (const frames of ['', READY, `${READY}a value 2\n1`]) assert.equal(await replay(frames), null);
  });

  test('the runtime protocol refuses damaged responses', async () => {
    const cases = {
      'a value 1\n1': /before any call/,
      [`${READY}hello\n`]: /no valid header/,
      [`${READY}b value 1\n1`]: /no call in progress/,
      [`${READY}a value 1\n1a value 1\n2`]: /no call in progress/,
      [`${READY}a value 1\n12`]: /other data/,
      [`${READY}a value 6291457\n`]: /limit of 6291456/,
      [`${READY}a value 3\nNaN`]: /not valid JSON/,
      [`${READY}a value 3\n"\xff"`]: /not valid JSON/,
      [`${READY}a exception 4\nnull`]: /without type/,
      [`${READY}${'a stdout 0\n'.repeat(100)}a value 1\n1`]: /too many/,
    };
    for (const [frames, message] of Object.entries(cases)) {
      const response = await replay(frames);
      assert.ok(response !== null && 'exception' in response, frames);
      assert.equal(response.exception.type, 'Runtime.ProtocolError');
      assert.match(response.exception.message, message);
    }
  });

  test('the runtime protocol limits the size of an exception', async () => {
    const text = 'x'.repeat(20_000);
    const body = JSON.stringify({ type: text, message: text, stack: text, extra: text });
    const response = await replay(`${READY}a exception ${body.length}\n${body}`);
    assert.ok(response !== null && 'exception' in response);
    assert.deepEqual(
      Object.values(response.exception).map(({ length }) => length),
      [255, 4095, 16_383],
    );
  });

  test('the JSON syntax check accepts the same texts as JSON.parse', () => {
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
