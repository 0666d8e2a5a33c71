/** Bounds each wait of the conformance table, so that a missing event fails its own cell and names what is missing. */
import { setTimeout as delay } from 'node:timers/promises';
import { HANG_MS } from '../../../support/eventually.ts';

/** While working on the call path, set FSCHED_PATIENCE_MS=5000 to see failures sooner. */
export const PATIENCE_MS = Number(process.env.FSCHED_PATIENCE_MS ?? HANG_MS / 2);
const POLL_MS = 15;

export async function within<T>(what: string, promise: Promise<T>, limitMs = PATIENCE_MS): Promise<T> {
  const { promise: late, reject } = Promise.withResolvers<never>();
  const timer = setTimeout(reject, limitMs, new Error(`not within ${limitMs} ms: ${what}`));
  try {
    return await Promise.race([promise, late]);
  } finally {
    clearTimeout(timer);
  }
}

/** Reads a value until it is ready or time is up, and returns the last value, so that an assertion can show it. */
export async function settled<T>(read: () => T | Promise<T>, isReady: (value: T) => boolean): Promise<T> {
  const untilMs = performance.now() + PATIENCE_MS;
  for (let pauseMs = POLL_MS; ; pauseMs *= 1.25) {
    const value = await read();
    if (isReady(value) || performance.now() > untilMs) return value;
    await delay(Math.min(pauseMs, 500));
  }
}
