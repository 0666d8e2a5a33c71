/** Whether randomized tests try all their cases, as they do under `npm run test:full`. */
export const IS_THOROUGH = process.env.TEST_THOROUGH === '1';

/** The number of random cases or seeds to try: `full` in `npm run test:full`, otherwise a quarter of it. */
export const cases = (full: number): number => (IS_THOROUGH ? full : Math.ceil(full / 4));
