/** Prometheus metrics of volumes. Only the master has them, from its last check. */
import type { Registry } from 'prom-client';
import type { ApiServices } from '../service/services.ts';
import { MASTER_ONLY, metricFactory } from './metric-factory.ts';

/** Returns the function that updates the metrics before a scrape. */
export function volumeMetrics(registers: Registry[], { master }: ApiServices): () => void {
  const { gauge } = metricFactory(registers, MASTER_ONLY);
  const used = gauge('volume_used_ratio', "Used share of a volume's bytes or files, whichever is higher.", [
    'tenant',
    'volume',
  ]);
  const healthy = gauge('volume_healthy', '1 if the status of a volume is ready, else 0.', [
    'tenant',
    'volume',
  ]);
  return () => {
    for (const each of [used, healthy]) each.reset();
    for (const { volume, status, usedShare } of master.current?.volumes.health.conditions() ?? []) {
      const labels = { tenant: volume.tenant, volume: volume.name };
      healthy.set(labels, Number(status === 'ready'));
      if (usedShare !== undefined) used.set(labels, usedShare);
    }
  };
}
