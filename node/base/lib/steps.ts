/** Work whose cost grows with its input, divided so that an event loop can serve others in between. */

/** Each step takes at most about 0.1 ms. Work on a small input ends without yielding. */
export type Steps<Result> = Generator<void, Result, void>;

/** Runs all steps at once. */
export function finish<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}

/** The bytes of one step, for work that examines them one by one. */
export const SLICE_BYTES = 8 * 1024;
/** The bytes of one step, for native work that is about as fast as copying. */
export const BULK_BYTES = 48 * 1024;
