/** Lists the metrics that a node registers, without the default metrics of prom-client. */
import type { Registry } from 'prom-client';
import { RestMetrics } from '../../node/api/rest/metrics.ts';
import { StubNode } from '../../test/unit/node/api/rest/stub-node.ts';
import { code, plain, tableOf } from '../markdown.ts';

/** The types of prom-client omit the label names of a registered metric. */
type Registered = ReturnType<Registry['getMetricsAsArray']>[number] & {
  readonly labelNames?: readonly string[];
};

export function metricsPart(): string {
  const metrics = new RestMetrics(new StubNode().services, { nowMs: () => 0 });
  const calls = { borrowed: 0, forwarded: 0, sent: 0, received: 0 };
  metrics.watchGateways({ status: { running: 0, failures: 0, calls }, sync: async () => undefined });
  const all: readonly Registered[] = metrics.registries.flatMap((registry) => registry.getMetricsAsArray());
  return tableOf(
    ['Metric', 'Type', 'Labels', 'Meaning'],
    all
      .toSorted((a, b) => (a.name < b.name ? -1 : 1))
      .map(({ name, type, labelNames = [], help }) => [
        code(name),
        String(type),
        labelNames.map(code).join(', '),
        plain(help),
      ]),
  );
}
