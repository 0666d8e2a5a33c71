/** Creates the metrics of one group. Every name gets the prefix `fsched_`. */
import { Counter, Gauge, Histogram, type Registry } from 'prom-client';

export const MASTER_ONLY = 'Only on the master.';

/** @param note a sentence that ends the help text of every metric in the group */
export function metricFactory(registers: Registry[], note?: string) {
  const configOf = <Label extends string>(name: string, help: string, labelNames: Label[]) => ({
    name: `fsched_${name}`,
    help: note === undefined ? help : `${help} ${note}`,
    labelNames,
    registers,
  });
  return {
    gauge: <Label extends string>(name: string, help: string, labelNames: Label[] = []) =>
      new Gauge(configOf(name, help, labelNames)),
    counter: <Label extends string>(name: string, help: string, labelNames: Label[] = []) =>
      new Counter(configOf(name, help, labelNames)),
    histogram: <Label extends string>(name: string, help: string, labelNames: Label[], buckets: number[]) =>
      new Histogram({ ...configOf(name, help, labelNames), buckets }),
  };
}

/** Sets a gauge without labels. Null removes its value from the scrape. */
export const setOrRemove = (gauge: Gauge, value: number | null): void =>
  value === null ? gauge.remove({}) : gauge.set(value);
