/** Joins the chunks of a large content without copying all of them in one turn of the event loop. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Steps } from './steps.ts';

export const COPIED_BYTES_PER_STEP = 128 * 1024;

/** `Buffer.concat` in steps. */
export function* concatenate(parts: readonly Uint8Array[]): Steps<Buffer> {
  const whole = Buffer.allocUnsafe(parts.reduce((sum, { length }) => sum + length, 0));
  let filled = 0;
  let stepEnd = COPIED_BYTES_PER_STEP;
  for (const part of parts) {
    for (let at = 0; at < part.length; ) {
      const slice = part.subarray(at, at + stepEnd - filled);
      whole.set(slice, filled);
      at += slice.length;
      filled += slice.length;
      if (filled < stepEnd) continue;
      stepEnd += COPIED_BYTES_PER_STEP;
      yield;
    }
  }
  return whole;
}

export async function readWhole(content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<Buffer> {
  const steps = concatenate(await Array.fromAsync(content));
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
    await nextTurn();
  }
}
