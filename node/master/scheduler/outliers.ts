/**
 * Outlier detection for one function version, after Envoy's: a node on which the version fails is ejected for a
 * growing time, and then readmitted. The version's budget moves, so an ejection adds no instances. Pure.
 *
 * An ejection is only a trial, because the function or its events may be at fault. A node counts as sick only if
 * another node loads what it could not, or succeeds where the events cannot explain the difference.
 */
import type { SiteCondition } from '../../../protocols/schema/budget.ts';
import type { NodeId } from '../../../protocols/schema/fields.ts';
import { type BackOffRange, backOff } from '../../base/lib/back-off.ts';

export type Failure = Exclude<SiteCondition['state'], 'loaded'>;

/** A readmission fails calls again only after `calls-failed`, so that ejection is longer. */
export const EJECTION: Readonly<Record<Failure, BackOffRange>> = {
  'load-failed': { firstMs: 5_000, longestMs: 60_000 },
  'calls-failed': { firstMs: 30_000, longestMs: 300_000 },
};
/** A version that fails on one more node than this fails everywhere. It is then left where it is for `TRUCE`. */
export const MAX_TRIALS = 2;
export const TRUCE: BackOffRange = { firstMs: 30_000, longestMs: 600_000 };
/** An ejection or a truce is forgotten this long after its end. */
export const MEMORY_MS = 60_000;
/** A load on another node counts as a comparison if it came at most this long before the failure. */
const SIMULTANEOUS_MS = 5_000;

/** The times that depend on the kind of work. */
export interface EjectionTimes {
  readonly ejection: Readonly<Record<Failure, BackOffRange>>;
  /** The least length of an ejection that is only a trial. It must outlast the trials of the other nodes. */
  readonly trialMs: number;
  readonly leastTruceMs: () => number;
}

export interface Ejection {
  readonly failure: Failure;
  readonly reason: string;
  untilMs: number;
  /** The number of earlier ejections in a row. */
  readonly repeats: number;
  isSick: boolean;
  isProbed: boolean;
}

export class Outliers {
  readonly #times: EjectionTimes;
  readonly #ejections = new Map<NodeId, Ejection>();
  readonly #truces = new Map<Failure, { readonly untilMs: number; readonly repeats: number }>();
  #loaded: { readonly node: NodeId; readonly atMs: number } | null = null;

  constructor(times: EjectionTimes = { ejection: EJECTION, trialMs: 0, leastTruceMs: () => 0 }) {
    this.#times = times;
  }

  get isEmpty(): boolean {
    return this.#ejections.size + this.#truces.size === 0;
  }

  ejected(nowMs: number): [NodeId, Ejection][] {
    return [...this.#ejections].filter(([, { untilMs }]) => nowMs < untilMs);
  }

  /** The nodes that fail where another node succeeds. A node stays here after its ejection, until a probe succeeds. */
  sick(): [NodeId, Ejection][] {
    return [...this.#ejections].filter(([, { isSick }]) => isSick);
  }

  /**
   * Returns whether the node is ejected.
   * @param others the other nodes that could run the version, whether ejected or not
   */
  judge(node: NodeId, failure: Failure, reason: string, others: readonly NodeId[], nowMs: number): boolean {
    const ejected = new Map(this.ejected(nowMs));
    if (ejected.has(node)) return true;
    const earlier = this.#ejections.get(node);
    const isRepeat = earlier?.failure === failure;
    const isSick = failure === 'load-failed' && ((isRepeat && earlier.isSick) || this.#loads(node, nowMs));
    if (!isSick && nowMs < (this.#truces.get(failure)?.untilMs ?? nowMs)) return false;
    // A node on which calls failed is still better than one that cannot load the handler.
    if (failure === 'load-failed' && others.every((each) => ejected.has(each)))
      for (const each of others)
        if (ejected.get(each)?.failure === 'calls-failed' && ejected.delete(each))
          this.#ejections.delete(each);
    const trials = [...ejected.values()].filter((each) => each.failure === failure && !each.isSick).length;
    if (others.every((each) => ejected.has(each)) || (!isSick && trials >= MAX_TRIALS)) {
      if (others.length > 0) this.#endTrials(failure, nowMs);
      return false;
    }
    const repeats = isRepeat ? earlier.repeats + 1 : 0;
    const { ejection, trialMs } = this.#times;
    const untilMs = nowMs + Math.max(backOff(ejection[failure], repeats), isSick ? 0 : trialMs);
    this.#ejections.set(node, { failure, reason, untilMs, repeats, isSick, isProbed: false });
    return true;
  }

  /** Records that a node has loaded the handler. That readmits it, and shows that the others are at fault. */
  noteLoaded(node: NodeId, nowMs: number): void {
    const own = this.#ejections.get(node);
    this.#loaded = { node, atMs: nowMs };
    this.#truces.delete('load-failed');
    if (own?.failure === 'load-failed') this.#ejections.delete(node);
    for (const each of this.#ejections.values()) {
      if (each.failure !== 'load-failed') continue;
      each.isSick = true;
      each.untilMs = Math.min(
        each.untilMs,
        nowMs + backOff(this.#times.ejection[each.failure], each.repeats),
      );
    }
  }

  /**
   * Records a successful run. It shows that an ejected node is at fault if that node has failed the same run, or has
   * failed again after a readmission.
   */
  noteSuccess(node: NodeId, failedOn: readonly NodeId[], nowMs: number): void {
    for (const [other, each] of this.#ejections) {
      if (each.failure !== 'calls-failed') continue;
      if (other !== node) each.isSick ||= each.repeats > 0 || failedOn.includes(other);
      else if (nowMs >= each.untilMs) this.#ejections.delete(node);
    }
  }

  /** Returns the nodes that could not load the handler and whose ejection has ended, once for each ejection. */
  takeProbes(nowMs: number): NodeId[] {
    const due = this.sick().filter(
      ([, { failure, untilMs, isProbed }]) => failure === 'load-failed' && nowMs >= untilMs && !isProbed,
    );
    for (const [, ejection] of due) ejection.isProbed = true;
    return due.map(([node]) => node);
  }

  readmitAll(): void {
    this.#ejections.clear();
  }

  expire(nowMs: number): void {
    for (const entries of [this.#ejections, this.#truces] as Map<string, { readonly untilMs: number }>[])
      for (const [key, { untilMs }] of entries) if (nowMs >= untilMs + MEMORY_MS) entries.delete(key);
  }

  #loads(except: NodeId, nowMs: number): boolean {
    return (
      this.#loaded !== null && this.#loaded.node !== except && nowMs - this.#loaded.atMs <= SIMULTANEOUS_MS
    );
  }

  #endTrials(failure: Failure, nowMs: number): void {
    for (const [node, each] of this.#ejections) if (each.failure === failure) this.#ejections.delete(node);
    const repeats = (this.#truces.get(failure)?.repeats ?? -1) + 1;
    const lengthMs = Math.max(backOff(TRUCE, repeats), this.#times.leastTruceMs());
    this.#truces.set(failure, { untilMs: nowMs + lengthMs, repeats });
  }
}
