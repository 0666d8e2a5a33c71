/** The real clock, randomness and silence; the only place in `node/` that reads the machine's. */
import { randomFillSync } from 'node:crypto';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import type { Clock, Random } from '../lib/ports.ts';

export const systemClock: Clock = {
  nowMs: () => Date.now(),
  monotonicMs: () => performance.now(),
  after(delayMs, task) {
    const timer = setTimeout(task, delayMs);
    return () => clearTimeout(timer);
  },
  soon: (task) => void setImmediate(task),
  every(periodMs, task) {
    const timer = setInterval(task, periodMs);
    return () => clearInterval(timer);
  },
};

/** Tells how long the event loop of this process was held up at most since it was last asked, ms. */
export function watchLag(): () => number {
  const delays = monitorEventLoopDelay({ resolution: LAG_RESOLUTION_MS });
  delays.enable();
  return () => {
    const lagMs = delays.max / 1e6 - LAG_RESOLUTION_MS;
    delays.reset();
    return Math.max(0, lagMs);
  };
}
/** Its timer fires so often, and counts from one time to the next. */
const LAG_RESOLUTION_MS = 20;

/** Asked for once for so many ids: that costs more than all else of one. */
const IDS = 256;
const ID_BYTES = 16;
const entropy = Buffer.alloc(IDS * ID_BYTES);
let idsTaken = IDS;

export const systemRandom: Random = {
  next: () => Math.random(),
  id() {
    if (idsTaken === IDS) {
      randomFillSync(entropy);
      idsTaken = 0;
    }
    idsTaken += 1;
    return entropy.toString('hex', (idsTaken - 1) * ID_BYTES, idsTaken * ID_BYTES);
  },
};
