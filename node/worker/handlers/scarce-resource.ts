/**
 * Frees one resource, such as memory, by stopping resident processes in fair-share order. It remembers the claims that
 * wait for the resource, so that a function that has just given up a process cannot take the resource back first.
 */
import type { Clock } from '../../base/lib/ports.ts';
import { EVICTED } from '../process/faults.ts';
import { type Claim, type Holder, type Path, Shares } from './fair-share.ts';
import type { HandlerProcess } from './handler-process.ts';

export interface Request extends Omit<Claim, 'size'> {
  /** Identifies the request when it is repeated. */
  readonly key: string;
  /** How long the request keeps its place without being repeated. */
  readonly validMs: number;
}

/** `evicting`: idle processes are ending. `retiring`: busy processes will end after their calls. */
export type Progress = 'evicting' | 'retiring' | 'none';

type Stoppable = Pick<
  HandlerProcess,
  'state' | 'takesWork' | 'isIdle' | 'usedAtMs' | 'finishingMs' | 'stop' | 'retire'
>;
type Held = Holder & { readonly process: Stoppable };

export interface ScarceResourceDependencies {
  /** Lists the processes that hold the resource, including those that are ending. */
  readonly holders: () => readonly { process: Stoppable; path: Path; size: number }[];
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

/** If a retired process is still in its call after this time, another process may be retired too. */
const RETIRING_MS = 1000;

export class ScarceResource {
  /** When a request last found too little of the resource. */
  shortAtMs = Number.NEGATIVE_INFINITY;
  readonly #deps: ScarceResourceDependencies;
  /** The claims for which processes are ending, oldest first. */
  readonly #waiting = new Map<string, Claim & { readonly untilMs: number }>();
  readonly #retiredAtMs = new WeakMap<Stoppable, number>();

  constructor(dependencies: ScarceResourceDependencies) {
    this.#deps = dependencies;
  }

  /** The amount that waiting requests with a smaller share get first. */
  reservedBefore(request: Request): number {
    return this.#sumWaiting(request, (order) => order < 0);
  }

  /** Whether `reclaim` would find a process to stop. */
  canReclaim(request: Request, size: number): boolean {
    return this.#shares().take({ ...request, size }, request.isEssential) !== undefined;
  }

  /**
   * Stops processes until `missing` is covered. Busy processes are retired only if that covers all of it.
   * @param size what the request needs; `missing` also counts `reservedBefore`
   */
  reclaim(request: Request, size: number, missing: number): Progress {
    const nowMs = this.#deps.clock.monotonicMs();
    const shares = this.#shares();
    const claim = { ...request, size };
    this.shortAtMs = nowMs;
    let progress: Progress = 'none';
    let left = missing + this.#sumWaiting(request, (order, isOlder) => order === 0 && isOlder);
    for (const { process, size: freed } of this.#deps.holders()) {
      const retiredAtMs = process.state === 'retired' ? this.#retiredAtMs.get(process) : undefined;
      // An idle process is retired only until its gateway has returned it.
      const isEnding = process.state === 'retired' ? process.isIdle : !process.takesWork;
      if (retiredAtMs !== undefined) progress = 'retiring';
      else if (isEnding && progress === 'none') progress = 'evicting';
      if (isEnding || (retiredAtMs !== undefined && nowMs - retiredAtMs < RETIRING_MS)) left -= freed;
    }
    const busy: Held[] = [];
    const takesTurns = request.isEssential && progress !== 'retiring';
    while (left > 0) {
      const next = shares.take(claim, takesTurns);
      if (next === undefined) break;
      left -= next.size;
      if (next.idleMs === null) busy.push(next);
      else next.process.stop(EVICTED);
      if (next.idleMs !== null && progress === 'none') progress = 'evicting';
    }
    for (const { process } of left > 0 ? [] : busy) {
      this.#retiredAtMs.set(process, nowMs);
      process.retire();
      progress = 'retiring';
    }
    if (progress === 'none') this.withdraw(request);
    else this.#waiting.set(request.key, { ...claim, untilMs: nowMs + request.validMs });
    return progress;
  }

  /** Call this when the request was granted or has failed. */
  withdraw({ key }: Request): void {
    this.#waiting.delete(key);
  }

  /**
   * Stops processes that hold `amount`, for no request of this node.
   * @param includesBusy whether to retire busy processes once no idle one is left
   */
  shed(amount: number, includesBusy: boolean): void {
    const shares = this.#shares();
    for (let left = amount; left > 0; ) {
      const next = shares.takeIdle() ?? (includesBusy ? shares.takeBusy() : undefined);
      if (next === undefined) return;
      left -= next.size;
      if (next.idleMs === null) next.process.retire();
      else next.process.stop(EVICTED);
    }
  }

  #sumWaiting(request: Request, counts: (order: number, isOlder: boolean) => boolean): number {
    const nowMs = this.#deps.clock.monotonicMs();
    for (const [key, { untilMs }] of this.#waiting) if (untilMs <= nowMs) this.#waiting.delete(key);
    if (this.#waiting.size === 0) return 0;
    const shares = this.#shares();
    let sum = 0;
    let isOlder = true;
    for (const [key, { path, size }] of this.#waiting)
      if (key === request.key) isOlder = false;
      else if (counts(shares.compare(path, request.path), isOlder)) sum += size;
    return sum;
  }

  #shares(): Shares<Held> {
    const nowMs = this.#deps.clock.monotonicMs();
    return new Shares(
      this.#deps
        .holders()
        .filter(({ process }) => process.takesWork)
        .map(({ process, path, size }) => {
          const isLoading = process.state === 'loading';
          const idleMs = process.isIdle && !isLoading ? nowMs - process.usedAtMs : null;
          return { process, path, size, isLoading, idleMs, isFinishing: process.finishingMs > 0 };
        }),
    );
  }
}
