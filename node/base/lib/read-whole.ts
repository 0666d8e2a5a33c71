/** Joins the chunks of a large content without copying all of them in one turn of the event loop. */
import { setImmediate as nextPoll } from 'node:timers/promises';
import { BULK_BYTES } from './bytes.ts';
import { nextTurn, type Pace } from './turns.ts';

/** The result has memory of its own, so it can be transferred to a thread. */
export async function readWhole(
  content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  pace?: Pace,
): Promise<Buffer> {
  const chunks = await Array.fromAsync(content);
  const whole = Buffer.allocUnsafeSlow(chunks.reduce((sum, { length }) => sum + length, 0));
  let filled = 0;
  for (const chunk of chunks)
    for (let at = 0; at < chunk.length;) {
      if (filled > 0 && filled % BULK_BYTES === 0) await (pace ? nextTurn(pace) : nextPoll());
      const slice = chunk.subarray(at, at + BULK_BYTES - (filled % BULK_BYTES));
      whole.set(slice, filled);
      at += slice.length;
      filled += slice.length;
    }
  return whole;
}
