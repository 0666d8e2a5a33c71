/** The recent samples of one program at similar input sizes on this node, and when the next is due. Pure. */
import {
  isSurprising,
  MIN_SAMPLES,
  SETTLED_SAMPLES,
  withSample,
} from '../../../predictor/observed/summary.ts';
import type { FootprintSample } from '../../../protocols/schema/observation.ts';

/** The mean interval starts short, and doubles with each sample once the series has settled. */
const INTERVAL = { shortestMs: 500, longestMs: 10_000 };
/** It doubles up to this many times more, while each sample costs more than the work that it covers. */
const QUIET_DOUBLINGS = 5;
/** A process that uses this many more CPUs than during its last sample is doing something else. */
const BUSIER = { factor: 2, cpus: 0.25 };

export class Series {
  samples: readonly FootprintSample[] = [];
  /** The samples and failed attempts since the series began, or was last surprised. */
  #routine = 0;
  #quietSamples = 0;
  #dueAtMs = Number.NEGATIVE_INFINITY;
  #busyCpus = Number.POSITIVE_INFINITY;

  /** Whether a first prediction, or the correction of one, awaits the next samples. */
  get isLearning(): boolean {
    return this.#routine < SETTLED_SAMPLES;
  }

  isDue(nowMs: number, busyCpus: number): boolean {
    return nowMs >= this.#dueAtMs || busyCpus > BUSIER.factor * this.#busyCpus + BUSIER.cpus;
  }

  /** @param draw uniform in [0, 1). The intervals are exponential, so that no program can foresee a sample. */
  add(
    sample: FootprintSample | null,
    { nowMs, busyCpus, draw }: Readonly<Record<'nowMs' | 'busyCpus' | 'draw', number>>,
    isQuiet = false,
  ): void {
    this.#routine++;
    if (sample !== null) {
      if (this.samples.length < MIN_SAMPLES || isSurprising(sample, this.samples))
        this.#routine = Math.min(this.#routine, SETTLED_SAMPLES - MIN_SAMPLES);
      this.samples = withSample(this.samples, sample);
    }
    const doublings = Math.max(0, this.#routine + 1 - SETTLED_SAMPLES);
    const meanMs = Math.min(INTERVAL.longestMs, INTERVAL.shortestMs * 2 ** doublings);
    this.#quietSamples = isQuiet && !this.isLearning ? Math.min(QUIET_DOUBLINGS, this.#quietSamples + 1) : 0;
    this.#dueAtMs = nowMs - meanMs * 2 ** this.#quietSamples * Math.log(1 - draw);
    this.#busyCpus = busyCpus;
  }
}
