/** Derives the recent CPU use of instances from their CPU times in two responses. Pure. */

export interface CpuReading {
  readonly atMs: number;
  readonly instances: readonly { readonly id: string; readonly cpu_seconds?: number | undefined }[];
}

/** Returns the CPUs that each instance used between the readings, by id. It omits those that one reading lacks. */
export function cpuRates(before: CpuReading | null, after: CpuReading): ReadonlyMap<string, number> {
  const rates = new Map<string, number>();
  if (before === null || after.atMs <= before.atMs) return rates;
  const earlier = new Map(before.instances.map(({ id, cpu_seconds }) => [id, cpu_seconds]));
  for (const { id, cpu_seconds: seconds } of after.instances) {
    const from = earlier.get(id);
    if (seconds !== undefined && from !== undefined)
      rates.set(id, (1000 * Math.max(0, seconds - from)) / (after.atMs - before.atMs));
  }
  return rates;
}
