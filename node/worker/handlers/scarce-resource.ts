/**
 * Frees one resource, such as memory, by stopping resident processes in fair-share order, or by paging them out. It
 * remembers the claims that wait for the resource, so that a function that has just given up a process cannot take the
 * resource back first.
 */
import type { Clock } from '../../base/lib/ports.ts';
import { EVICTED } from '../process/faults.ts';
import type { Paging } from '../process/process-port.ts';
import { type Claim, type Holder, Shares } from './fair-share.ts';
import type { HandlerProcess } from './handler-process.ts';

export interface Request extends Omit<Claim, 'size'> {
  /** Identifies the request when it is repeated. */
  readonly key: string;
  /** How long the request keeps its place without being repeated. */
  readonly validMs: number;
}

/** `evicting`: idle processes are ending or being paged out. `retiring`: busy processes will end after their calls. */
export type Progress = 'evicting' | 'retiring' | 'none';

type Stoppable = Pick<
  HandlerProcess,
  'state' | 'takesWork' | 'isIdle' | 'usedAtMs' | 'finishingMs' | 'stop' | 'retire'
>;

interface Holding<Process> extends Pick<Holder, 'path' | 'size' | 'isSpared'> {
  readonly process: Process;
  /** A paged process holds little, so it is stopped only when no other process can give way, and only if that helps. */
  readonly paging?: Paging['state'] | undefined;
}
type Held<Process> = Holder & Holding<Process>;

export interface ScarceResourceDependencies<Process> {
  /** Lists the processes that hold the resource, including those that are ending. */
  readonly holders: () => readonly Holding<Process>[];
  /** Begins to free the resource without stopping the idle process, or returns false. */
  readonly pageOut?: (process: Process) => boolean;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

/** If a retired process is still in its call after this time, another process may be retired too. */
const RETIRING_MS = 1000;
/** Each choice compares all processes, so shedding hundreds at once would block the event loop. */
export const MAX_SHED = 50;

export class ScarceResource<Process extends Stoppable = Stoppable> {
  /** When a request last found too little of the resource, and paging did not make up for that. */
  shortAtMs = Number.NEGATIVE_INFINITY;
  /** Whether an idle process has ever been stopped for the resource. */
  hasStopped = false;
  readonly #deps: ScarceResourceDependencies<Process>;
  /** The claims for which processes are ending, oldest first. */
  readonly #waiting = new Map<string, Claim & { readonly untilMs: number }>();
  readonly #retiredAtMs = new WeakMap<Stoppable, number>();

  constructor(dependencies: ScarceResourceDependencies<Process>) {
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
   * Evicts processes until `missing` is covered. Busy processes are retired only if that covers all of it.
   * @param size what the request needs; `missing` also counts `reservedBefore`
   */
  reclaim(request: Request, size: number, missing: number): Progress {
    const nowMs = this.#deps.clock.monotonicMs();
    const shares = this.#shares();
    const claim = { ...request, size };
    let progress: Progress = 'none';
    let left = missing + this.#sumWaiting(request, (order, isOlder) => order === 0 && isOlder);
    let paged = 0;
    for (const { process, size: freed, paging } of this.#deps.holders()) {
      const retiredAtMs = process.state === 'retired' ? this.#retiredAtMs.get(process) : undefined;
      const isLeaving = paging === 'leaving' && process.takesWork;
      // An idle process is retired only until its gateway has returned it.
      const isEnding = isLeaving || (process.state === 'retired' ? process.isIdle : !process.takesWork);
      if (retiredAtMs !== undefined) progress = 'retiring';
      else if (isEnding && progress === 'none') progress = 'evicting';
      if (isEnding || (retiredAtMs !== undefined && nowMs - retiredAtMs < RETIRING_MS)) left -= freed;
      if (isLeaving) paged += freed;
    }
    const busy: Held<Process>[] = [];
    const takesTurns = request.isEssential && progress !== 'retiring';
    let last: Shares<Held<Process>> | undefined;
    while (left > 0) {
      let next = shares.take(claim, takesTurns);
      if (next === undefined) {
        last ??= this.#pagedCovering(left);
        next = last.take(claim, false);
      }
      if (next === undefined) break;
      left -= next.size;
      if (next.idleMs === null) busy.push(next);
      else if (this.#evict(next)) paged += next.size;
      if (next.idleMs !== null && progress === 'none') progress = 'evicting';
    }
    if (paged < missing) this.shortAtMs = nowMs;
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
   * Frees `amount`, for no request of this node. Paged processes go last. A large amount takes several calls.
   * @param includesBusy whether to retire busy processes once no idle one is left
   */
  shed(amount: number, includesBusy: boolean): void {
    const shares = this.#shares();
    let paged: Shares<Held<Process>> | undefined;
    let left = amount;
    for (const { paging, size } of this.#deps.holders()) if (paging === 'leaving') left -= size;
    for (let count = 0; left > 0 && count < MAX_SHED; count++) {
      let next = shares.takeIdle();
      if (next === undefined) {
        paged ??= this.#pagedCovering(left);
        next = paged.takeIdle() ?? (includesBusy ? shares.takeBusy() : undefined);
      }
      if (next === undefined) return;
      left -= next.size;
      if (next.idleMs === null) next.process.retire();
      else this.#evict(next);
    }
  }

  /** Returns whether the process is paged out, and not stopped. */
  #evict({ process }: Held<Process>): boolean {
    if (this.#deps.pageOut?.(process)) return true;
    this.hasStopped = true;
    process.stop(EVICTED);
    return false;
  }

  /** Returns the paged processes, or none if all of them together hold less than `amount`. */
  #pagedCovering(amount: number): Shares<Held<Process>> {
    const paged = this.#deps
      .holders()
      .filter(({ process, paging }) => process.takesWork && paging === 'paged');
    return paged.reduce((sum, { size }) => sum + size, 0) < amount ? new Shares([]) : this.#shares('paged');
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

  #shares(state: Paging['state'] = 'resident'): Shares<Held<Process>> {
    const nowMs = this.#deps.clock.monotonicMs();
    return new Shares(
      this.#deps
        .holders()
        .filter(({ process, paging = 'resident' }) => process.takesWork && paging === state)
        .map((holding) => {
          const { process } = holding;
          const isLoading = process.state === 'loading';
          const idleMs = process.isIdle && !isLoading ? nowMs - process.usedAtMs : null;
          return { ...holding, isLoading, idleMs, isFinishing: process.finishingMs > 0 };
        }),
    );
  }
}
