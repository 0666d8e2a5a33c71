import type { Command } from 'commander';
import type { FunctionStats } from '../../client/index.ts';
import { type ApiFlags, makeClient, withApiOptions } from '../api-command.ts';
import { formatSeconds } from '../format.ts';
import { note, show } from '../output.ts';
import { formatPairs, formatTable } from '../table.ts';

export function registerStats(program: Command): void {
  withApiOptions(program.command('stats <function>'))
    .description("show a function's calls, errors, latency and instances")
    .action(async (name: string, flags: ApiFlags) => {
      const stats = await makeClient(flags).get('/functions/{name}/stats', { path: { name } });
      for (const node of stats.unreachable) note(`node ${node} did not respond, so its calls are missing`);
      show(flags, stats, describe);
    });
}

function describe({ total, instances }: FunctionStats): readonly string[] {
  const latency = (ms: number | null): string => (ms === null ? '-' : formatSeconds(ms / 1000));
  const table = formatTable(instances, [
    { title: 'INSTANCE', value: ({ id }) => id.slice(0, 8) },
    { title: 'VERSION', value: ({ version }) => String(version), align: 'right' },
    { title: 'STATE', value: ({ state }) => state },
    { title: 'NODE', value: ({ node }) => node, cut: 'end' },
    { title: 'DOMAIN', value: ({ domain }) => String(domain), align: 'right' },
    { title: 'WAYS', value: ({ ways }) => String(ways), align: 'right' },
  ]);
  return [
    ...formatPairs([
      ['direct calls', `${total.calls} in the last 15 minutes`],
      ['errors', String(total.errors)],
      ['rejected', String(total.rejected)],
      ['cold starts', String(total.cold_starts)],
      ['latency', `p50 ${latency(total.p50_ms)}, p95 ${latency(total.p95_ms)}, p99 ${latency(total.p99_ms)}`],
    ]),
    '',
    ...(instances.length === 0 ? ['no instances; the next call starts one'] : table),
  ];
}
