/** Measures each tenant's CPU time and memory on this node. A frozen process is read once more, and then left alone. */
import type { CallUsage } from '../../../protocols/schema/budget.ts';
import { lineageOf } from '../../../protocols/schema/tenant.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { ProcessSample } from '../process/process-port.ts';

export const FIRST_READ_MS = 1000;
export const READ_PERIOD_MS = 10_000;
/** Reading blocks the event loop. */
export const MAX_READS = 8;

export interface MeteredProcess {
  readonly tenant: string;
  /** Returns null once the process has ended. */
  sample(): Pick<ProcessSample, 'cpuMs' | 'memoryBytes'> | null;
  isFrozen(): boolean;
}

interface Reading {
  /** Null once the process's tenant and all its parents have been deleted. */
  payer: string | null;
  dueAtMs: number;
  cpuMs: number;
  memoryBytes: number;
}

export interface Meter {
  /** The process is no longer frozen. */
  wake(): void;
  /** @param cpuMs the total of the process, or 0 if that is unknown */
  end(cpuMs: number): void;
}

export class UsageMeter {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #readings = new Map<MeteredProcess, Reading>();
  /** The processes that have run since their last reading. */
  readonly #outdated = new Set<MeteredProcess>();
  readonly #unreportedMs = new Map<string, number>();

  constructor({ clock }: { readonly clock: Pick<Clock, 'monotonicMs'> }) {
    this.#clock = clock;
  }

  watch(process: MeteredProcess): Meter {
    const dueAtMs = this.#clock.monotonicMs() + FIRST_READ_MS;
    const reading: Reading = { payer: process.tenant, dueAtMs, cpuMs: 0, memoryBytes: 0 };
    this.#readings.set(process, reading);
    this.#outdated.add(process);
    return {
      wake: () => void (this.#readings.has(process) && this.#outdated.add(process)),
      end: (cpuMs) => {
        this.#charge(reading, cpuMs);
        this.#readings.delete(process);
        this.#outdated.delete(process);
      },
    };
  }

  /** A deleted tenant's processes can outlast it. They count for its parent, and not for a later tenant of its name. */
  disown(tenant: string): void {
    const parent = lineageOf(tenant).at(-2) ?? null;
    for (const reading of this.#readings.values()) if (reading.payer === tenant) reading.payer = parent;
    this.#add(parent, this.#unreportedMs.get(tenant) ?? 0);
    this.#unreportedMs.delete(tenant);
  }

  /** Reads the processes that are due, and returns the CPU time since the previous call. Call this regularly. */
  takeCharges(): CallUsage[] {
    const nowMs = this.#clock.monotonicMs();
    const isDue = (process: MeteredProcess): boolean => (this.#readings.get(process)?.dueAtMs ?? 0) <= nowMs;
    for (const process of this.#outdated.values().filter(isDue).take(MAX_READS).toArray())
      this.#read(process, nowMs);
    const charges = [...this.#unreportedMs].map(([tenant, cpuMs]) => ({
      tenant,
      calls: 0,
      callMs: 0,
      cpuMs,
    }));
    this.#unreportedMs.clear();
    return charges;
  }

  /** The memory of each tenant's own processes, as last read. */
  memory(): { readonly tenant: string; readonly bytes: number }[] {
    return [...Map.groupBy(this.#readings.values(), ({ payer }) => payer)].flatMap(([tenant, own]) =>
      tenant === null ? [] : { tenant, bytes: own.reduce((sum, { memoryBytes }) => sum + memoryBytes, 0) },
    );
  }

  #read(process: MeteredProcess, nowMs: number): void {
    const reading = this.#readings.get(process);
    const sample = process.sample();
    // A busy process goes to the end of the line.
    this.#outdated.delete(process);
    if (reading === undefined || sample === null) return;
    if (!process.isFrozen()) this.#outdated.add(process);
    this.#charge(reading, sample.cpuMs);
    reading.memoryBytes = sample.memoryBytes;
    reading.dueAtMs = nowMs + READ_PERIOD_MS;
  }

  #charge(reading: Reading, totalMs: number): void {
    const addedMs = Math.floor(totalMs - reading.cpuMs);
    if (addedMs <= 0) return;
    reading.cpuMs += addedMs;
    this.#add(reading.payer, addedMs);
  }

  #add(payer: string | null, cpuMs: number): void {
    if (payer !== null && cpuMs > 0)
      this.#unreportedMs.set(payer, (this.#unreportedMs.get(payer) ?? 0) + cpuMs);
  }
}
