/** The system's clock and random source. Other code in `node/` gets them through the interfaces in `lib/ports.ts`. */
import { randomFillSync } from 'node:crypto';
import { monitorEventLoopDelay, performance } from 'node:perf_hooks';
import { GRID_MS, TimerGrid } from '../lib/grid.ts';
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
    if (periodMs > 0 && periodMs % GRID_MS === 0) return grid.every(periodMs, task);
    const timer = setInterval(task, periodMs);
    return () => clearInterval(timer);
  },
};
const grid = new TimerGrid(systemClock);

/**
 * Returns a function that reports the longest delay of a periodic timer since its previous call, in milliseconds.
 * @param periodMs the timer's period. Each measured delay includes it, so it is subtracted.
 */
export function watchLag(periodMs: number): () => number {
  const delays = monitorEventLoopDelay({ resolution: periodMs });
  delays.enable();
  return () => {
    const lagMs = delays.max / 1e6 - periodMs;
    delays.reset();
    return Math.max(0, lagMs);
  };
}

/** Random bytes are fetched for this many ids at once, because the fetch is the main cost of an id. */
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
