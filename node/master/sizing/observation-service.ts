/**
 * Collects the footprint samples of all nodes, and commits a summary whenever it says something new. A program whose
 * behaviour is steady therefore adds nothing to the log.
 */
import { LRUCache } from 'lru-cache';
import {
  bytesOf,
  isMuchLarger,
  SETTLED_SAMPLES,
  summarize,
  withSample,
} from '../../../predictor/observed/summary.ts';
import {
  type Footprint,
  type FootprintSample,
  KEPT_OBSERVATIONS,
  MAX_OBSERVED_BATCH,
  type Observation,
  type ReportedSample,
  type Subject,
  seriesKey,
} from '../../../protocols/schema/observation.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { Propose } from '../propose.ts';

export const COMMIT_MS = 1000;
/** Figures that differ by less than this factor, or this amount, lead to about the same prediction. */
const NEWS = { factor: 1.5, bytes: 256 * 1024 };
/** The CPU time at which the speed of two footprints' growth is compared. */
const EARLY_MS = 16;

interface Collected extends Subject {
  readonly samples: readonly FootprintSample[];
}

interface ObservationDependencies {
  readonly stateStore: Pick<StateStore, 'task' | 'observations' | 'onApplied'>;
  readonly propose: Propose;
  readonly clock: Clock;
}

function figuresOf(footprint: Footprint): number[] {
  const { readings, peakBytes, freedBytesPerSecond, counted } = footprint;
  const early = readings.map(({ cpuMs, bytes }) => bytes * Math.min(1, EARLY_MS / cpuMs));
  const perMs = [freedBytesPerSecond, counted?.bytesPerSecond ?? 0].map((each) => each / 1000);
  return [peakBytes, bytesOf(footprint), Math.max(0, ...early), ...perMs];
}

function exceeds(one: Footprint, other: Footprint): boolean {
  const others = figuresOf(other);
  if ((one.isPartial && !other.isPartial) || (one.hasUnseen && !other.hasUnseen)) return true;
  return figuresOf(one).some((figure, at) => figure > NEWS.factor * (others[at] ?? 0) + NEWS.bytes);
}

/** A new master starts without samples, so a lighter footprint counts only once it rests on as many as the known one. */
function isNews(footprint: Footprint, known: Footprint | undefined): boolean {
  if (known === undefined) return true;
  if (footprint.samples < Math.min(known.samples, SETTLED_SAMPLES))
    return exceeds(footprint, known) && !exceeds(known, footprint);
  const hasSettled = known.samples < SETTLED_SAMPLES && footprint.samples >= SETTLED_SAMPLES;
  if (footprint.hasHugePages !== known.hasHugePages) return true;
  return hasSettled || exceeds(footprint, known) || exceeds(known, footprint);
}

/** Uses the mean footprint, because one garbage collection can multiply the peak. */
function growthOf(footprint: Footprint, known: Observation | undefined, nowMs: number): Partial<Observation> {
  const bytes = bytesOf(footprint);
  if (known?.baseBytes === undefined)
    return footprint.samples >= SETTLED_SAMPLES ? { baseBytes: footprint.peakBytes } : {};
  if (isMuchLarger(bytes, known.baseBytes)) return { baseBytes: footprint.peakBytes, grewAtMs: nowMs };
  const hasShrunk = isMuchLarger(known.baseBytes, 2 * footprint.peakBytes);
  return hasShrunk ? { baseBytes: footprint.peakBytes } : {};
}

export class ObservationService {
  readonly #deps: ObservationDependencies;
  readonly #byTask = new Map<string, LRUCache<string, Collected>>();
  /** The series with new samples, in the order of their arrival. */
  readonly #changed = new Map<string, Collected>();
  #timer: Cancel | null = null;
  #unsubscribe: Cancel | null = null;

  constructor(dependencies: ObservationDependencies) {
    this.#deps = dependencies;
  }

  start(): void {
    this.#unsubscribe = this.#deps.stateStore.onApplied((command, { ok }) => {
      if (ok && command.type === 'task-delete') this.#byTask.delete(command.taskId);
    });
  }

  stop(): void {
    this.#timer?.();
    this.#unsubscribe?.();
    this.#unsubscribe = null;
  }

  add({ taskId, program, inputSize, sample }: ReportedSample): void {
    const { stateStore, clock } = this.#deps;
    if (this.#unsubscribe === null) return;
    if (stateStore.task(taskId) === undefined || sample.readings.length === 0) return;
    const own = this.#byTask.get(taskId) ?? new LRUCache<string, Collected>({ max: KEPT_OBSERVATIONS });
    this.#byTask.set(taskId, own);
    const key = seriesKey({ program, inputSize });
    const earlier = own.get(key);
    const samples = withSample(earlier?.samples ?? [], sample);
    const collected = { taskId, program, inputSize: Math.max(inputSize, earlier?.inputSize ?? 0), samples };
    own.set(key, collected);
    this.#changed.set(`${taskId} ${key}`, collected);
    this.#timer ??= clock.after(COMMIT_MS, () => this.#commit());
  }

  #commit(): void {
    const { stateStore, propose, clock } = this.#deps;
    const atMs = clock.nowMs();
    const observations: Observation[] = [];
    for (const [key, { samples, ...subject }] of this.#changed) {
      if (observations.length === MAX_OBSERVED_BATCH) break;
      this.#changed.delete(key);
      const footprint = summarize(samples);
      const known = stateStore.observations
        .of(subject.taskId)
        .find((each) => seriesKey(each) === seriesKey(subject));
      if (footprint !== null && isNews(footprint, known?.footprint))
        observations.push({ ...known, ...subject, footprint, atMs, ...growthOf(footprint, known, atMs) });
    }
    this.#timer = this.#changed.size === 0 ? null : clock.after(COMMIT_MS, () => this.#commit());
    if (observations.length > 0) void propose({ type: 'observations-put', observations });
  }
}
