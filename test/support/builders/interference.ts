/** Measurements of a handler beside neighbours. */
import type { Interference } from '../../../protocols/schema/interference.ts';

type Bounds = readonly [low: number, median: number, high: number];
const intervalOf = ([low, median, high]: Bounds) => ({ low, median, high });
const NO_SLOWDOWN = intervalOf([0.99, 1, 1.01]);

export const BUSY: Interference = {
  aloneSeconds: [0.03, 0.03, 0.03, 0.03],
  cpuShare: 1,
  memoryBytes: 100 * 2 ** 20,
  obstacle: 'busy',
  measured: null,
};

export const trialsOf = (stream: Bounds, pressure?: Bounds): Interference => ({
  ...BUSY,
  obstacle: null,
  measured: {
    rounds: 4,
    neighbours: 1,
    compute: NO_SLOWDOWN,
    fill: NO_SLOWDOWN,
    stream: intervalOf(stream),
    pressure: pressure ? intervalOf(pressure) : null,
  },
});
