/**
 * Preload this with `NODE_OPTIONS=--import=FILE`. Each SIGURG then moves the process's `Date` ahead by
 * `CLOCK_SHIFT_MS`, or back, and prints the new time to standard error. Child processes are not affected.
 */
const shiftMs = Number(process.env.CLOCK_SHIFT_MS);
const realNow = Date.now;
let offsetMs = 0;

delete process.env.NODE_OPTIONS;
Date.now = () => realNow() + offsetMs;
globalThis.Date = new Proxy(Date, {
  construct: (target, args, newTarget) =>
    Reflect.construct(target, args.length > 0 ? args : [Date.now()], newTarget),
});
process.on('SIGURG', () => {
  offsetMs = shiftMs - offsetMs;
  console.error(`the clock now shows ${new Date().toISOString()}`);
});
