/** Joins the chunks of a large content without copying all of them in one turn of the event loop. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { concat } from './bytes.ts';

export async function readWhole(content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<Buffer> {
  const steps = concat(await Array.fromAsync(content));
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
    await nextTurn();
  }
}
