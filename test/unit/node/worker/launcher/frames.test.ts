import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { MessageReader } from '../../../../../node/worker/launcher/frames.ts';

/** A frame as the launcher writes it. */
function frameOf(id: number, kind: string, body: Uint8Array): Buffer {
  const head = Buffer.alloc(9);
  head.writeUInt32LE(5 + body.length, 0);
  head.writeUInt32LE(id, 4);
  head.write(kind, 8, 'latin1');
  return Buffer.concat([head, body]);
}

test('launcher messages are parsed identically however the stream is split into chunks', async () => {
  const output = fc.record({ id: fc.nat(), bytes: fc.uint8Array({ maxLength: 40 }) });
  await fc.assert(
    fc.property(
      fc.array(output, { maxLength: 20 }),
      fc.iterator(fc.integer({ min: 1, max: 60 }), { minLength: Number.POSITIVE_INFINITY }),
      (sent, cuts) => {
        const stream = Buffer.concat(sent.map(({ id, bytes }) => frameOf(id, 'o', bytes)));
        const reader = new MessageReader();
        const received = [];
        for (let at = 0; at < stream.length;) {
          const end = at + (cuts.next().value as number);
          received.push(...reader.read(stream.subarray(at, end)));
          at = end;
        }
        assert.deepEqual(
          received,
          sent.map(({ id, bytes }) => ({ kind: 'stdout', id, bytes })),
        );
      },
    ),
  );
});
