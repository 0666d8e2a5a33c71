/** What a resident process does while it is unused: it works in the background, finishes its work, or is frozen. */
import { isServer } from '../../../protocols/schema/function.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import type { Frozen, ResidentProcess } from '../process/process-port.ts';
import type { Workload } from '../workload.ts';
import { AFTER_RESPONSE_MS, watchAfterResponse } from './after-response.ts';

/** See `HandlerProcess`. */
interface Process {
  readonly workload: Workload;
  readonly session: { readonly served: number };
  readonly usedAtMs: number;
  readonly isUnused: boolean;
}

export interface RestDependencies {
  /** Called with the CPU time that a web server has used after its responses. */
  readonly charge?: (cpuMs: number) => void;
  readonly clock: Clock;
}

export class ProcessRest {
  /** The reasons for which the process is not frozen. */
  readonly awakeFor = new Set<'function' | 'volume'>();
  onFrozen: ((frozen: Frozen) => void) | undefined;
  readonly #process: Process;
  readonly #deps: RestDependencies;
  #endBackground: Cancel | undefined;
  #endFinishing: Cancel | undefined;
  #isBusy = false;

  constructor(process: Process, dependencies: RestDependencies) {
    this.#process = process;
    this.#deps = dependencies;
  }

  get finishingMs(): number {
    const { process } = this.#process.workload;
    if (!isServer(process) || process.deployment?.handler?.site || this.#process.session.served === 0)
      return 0;
    return Math.max(this.#process.usedAtMs + AFTER_RESPONSE_MS - this.#deps.clock.monotonicMs(), this.busyMs);
  }

  /**
   * How much longer the process may go on with background work. It is not positive if it has none. Its report is
   * untrusted, so it counts only for the function's time limit after the last response.
   */
  get busyMs(): number {
    if (!this.#isBusy) return 0;
    const { workload, usedAtMs, isUnused } = this.#process;
    return workload.policy.timeLimitMs - (isUnused ? this.#deps.clock.monotonicMs() - usedAtMs : 0);
  }

  /**
   * A report holds until the next one, because a process that computes or gets no CPU time could not repeat it.
   */
  noteBusy(isBusy: boolean): void {
    this.#isBusy = isBusy && this.#process.workload.process.deployment?.handler?.fetch !== undefined;
  }

  /** A process that is not frozen has background work, which gives way to calls and counts for its tenant's share. */
  begin(resident: ResidentProcess): void {
    const { process, policy, job } = this.#process.workload;
    const work = job.kind === 'worker' && process.cpuLimit !== undefined ? 'reserved' : 'best-effort';
    if (policy.alwaysOn || this.awakeFor.size > 0) this.#endBackground ??= resident.priority?.begin(work);
    else if (this.finishingMs > 0 && (resident.paging?.state ?? 'resident') === 'resident')
      this.#endFinishing ??= this.#letFinish(resident);
    else this.freeze(resident);
    // A process that has served calls is observed already, with their workload.
    if (policy.alwaysOn && this.#process.session.served === 0)
      resident.observed?.noteWork(this.#process.workload);
  }

  #letFinish(resident: ResidentProcess): Cancel {
    return watchAfterResponse(this.finishingMs, {
      priority: resident.priority,
      charge: (cpuMs) => this.#deps.charge?.(cpuMs),
      onOver: () => {
        this.end();
        this.begin(resident);
      },
      clock: this.#deps.clock,
    });
  }

  /** The work ends first, because the end of a pause would thaw the process. */
  freeze(resident: ResidentProcess): void {
    this.end();
    resident.freeze(this.onFrozen);
  }

  end(): void {
    this.#endBackground?.();
    this.#endBackground = undefined;
    this.#endFinishing?.();
    this.#endFinishing = undefined;
  }
}
