/** CPU reservations. They are multiples of a thousandth of a CPU, so that sums are exact. */
import type { RunSpec } from '../../../protocols/schema/run.ts';

export type CpuDemand = Pick<RunSpec, 'needs' | 'concurrency'> & {
  /** The measured CPU use. If present, it is reserved instead of the amount that the other fields imply. */
  readonly measured?: { readonly cpus: number };
};

export const MILLI = 1000;

export const roundCpus = (cpus: number): number => Math.round(cpus * MILLI) / MILLI;

/** Returns the CPUs that one run reserves, rounded down so that N concurrent runs fit into the CPUs of one process. */
export function reservedCpus({ needs, concurrency = 1, measured }: CpuDemand): number {
  if (measured !== undefined) return measured.cpus;
  return Math.max(1, Math.floor(Math.round((needs?.cpus ?? 1) * MILLI) / concurrency)) / MILLI;
}

/**
 * The first CPU of a reservation, or less for a fractional reservation. Domain offers count only this part, and
 * `ResourceReservations` counts the rest.
 */
export const baseCpus = (demand: CpuDemand): number => Math.min(1, reservedCpus(demand));
