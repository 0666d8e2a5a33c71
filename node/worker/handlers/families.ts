/** The resident processes of a node, grouped by function version and LLC domain, and the memory that they need. */
import type { Workload } from '../workload.ts';
import type { Path } from './fair-share.ts';
import type { HandlerProcess } from './handler-process.ts';
import type { UseMeter } from './use-meter.ts';

/** The memory that a process is assumed to need until the function's first process has loaded. */
const UNKNOWN_BYTES = 64 * 1024 ** 2;
/** The memory that the sandbox and the kernel use for each process. The counters of the process do not include it. */
const OVERHEAD_BYTES = 2 * 1024 ** 2;

export type Where = Pick<Workload, 'taskId' | 'domain'>;

/** The processes of one function version on one LLC domain. */
export interface Family extends Where {
  readonly cpus: number;
  readonly concurrency: number;
  readonly meter: UseMeter;
  /** The function's tenants, with their weights at the latest start. */
  path: Path;
  readonly processes: Set<HandlerProcess>;
}

export class Families {
  readonly #byTask = new Map<string, Map<number, Family>>();

  get isEmpty(): boolean {
    return this.#byTask.size === 0;
  }

  all(): IteratorObject<Family> {
    return this.#byTask.values().flatMap((domains) => domains.values());
  }

  get({ taskId, domain }: Where): Family | undefined {
    return this.#byTask.get(taskId)?.get(domain);
  }

  add(family: Family): void {
    const domains = this.#byTask.get(family.taskId) ?? new Map<number, Family>();
    this.#byTask.set(family.taskId, domains.set(family.domain, family));
  }

  remove({ taskId, domain }: Where): void {
    const domains = this.#byTask.get(taskId);
    domains?.delete(domain);
    if (domains?.size === 0) this.#byTask.delete(taskId);
  }

  /** The processes of a function on all domains or, without `taskId`, of all functions. */
  processes(taskId?: string): HandlerProcess[] {
    const families = taskId === undefined ? this.all() : (this.#byTask.get(taskId)?.values() ?? []);
    return [...families].flatMap(({ processes }) => [...processes]);
  }

  /** The memory that one more process of the function is expected to need, on any domain. */
  sizeOf(taskId: string): number {
    let bytes: number | null = null;
    for (const { meter } of this.#byTask.get(taskId)?.values() ?? []) {
      const { memoryBytes } = meter.estimate;
      if (memoryBytes !== null) bytes = Math.max(bytes ?? 0, memoryBytes);
    }
    return (bytes ?? UNKNOWN_BYTES) + OVERHEAD_BYTES;
  }

  memoryOf(process: HandlerProcess): number {
    // Memory is measured when a process is frozen or has had calls. One that is always on may do neither.
    if (process.workload.policy.alwaysOn) return process.resident?.sample()?.memoryBytes ?? 0;
    return process.resident?.memoryBytes() || (this.get(process.workload)?.meter.memoryOf(process) ?? 0);
  }
}
