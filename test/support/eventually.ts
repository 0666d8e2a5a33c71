/**
 * A timeout that only a hanging test reaches, because no machine is this slow. Tests wait for conditions without
 * asserting speed. The benchmarks in `test/bench` measure speed.
 */
export const HANG_MS = 300_000;

const POLL_MS = 10;
/**
 * The largest share of time to spend in probes, because polling takes CPU from the system under test. Each pause lasts
 * at least the probe's duration divided by this share.
 */
const PROBE_SHARE = 0.2;
/** Pauses grow with the time waited so far, so that a long wait ends at most this share late. */
const BACKOFF_SHARE = 0.1;
const MAX_BACKOFF_MS = 250;

/**
 * Polls until `probe` returns a value other than null, undefined or false, and returns that value. On a timeout,
 * throws an error whose cause is the probe's last error.
 */
export async function eventually<T>(
  what: string,
  probe: () => T | null | undefined | false | Promise<T | null | undefined | false>,
): Promise<T> {
  const startedMs = performance.now();
  let last: unknown = null;
  while (performance.now() < startedMs + HANG_MS) {
    const began = performance.now();
    try {
      const value = await probe();
      if (value !== null && value !== undefined && value !== false) return value;
    } catch (error) {
      last = error;
    }
    const backoffMs = Math.min(MAX_BACKOFF_MS, (began - startedMs) * BACKOFF_SHARE);
    const pause = Math.max(POLL_MS, backoffMs, (performance.now() - began) / PROBE_SHARE);
    await new Promise((resolve) => setTimeout(resolve, pause));
  }
  throw new Error(`not within ${HANG_MS} ms: ${what}`, { cause: last });
}
