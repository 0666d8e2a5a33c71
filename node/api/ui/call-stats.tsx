/** The statistics and instances of a function's direct calls. */
import { useMemo, useRef } from 'preact/hooks';
import type { FunctionStats, Task } from '../../../client/index.ts';
import { formatAge, formatBytes, formatSeconds, plural } from '../../base/lib/format.ts';
import { fsched } from './api.ts';
import { CacheUse } from './cache-use.tsx';
import { type Counts, callRate, type Interval, slotsOf } from './call-series.ts';
import { type CpuReading, cpuRates } from './cpu-rates.ts';
import { headersFor } from './function-names.ts';
import { LatencySplit } from './latency-split.tsx';
import { addressOf } from './route.ts';
import {
  describeCache,
  describeGuarantee,
  formatRate,
  lacksWays,
  PRIORITY_NOTE,
} from './shared/call-text.ts';
import { describeMode } from './shared/mode-text.ts';
import { now } from './state.ts';
import { type Series, TimeChart } from './time-chart.tsx';
import { type Loaded, POLL_MS, useApi } from './use-api.ts';
import { ErrorText, Facts, formatCount, Loading, Section, Table } from './widgets.tsx';

/** Each series includes the ones drawn over it, so that the bars appear stacked. */
export const CALL_SERIES: readonly Series<Counts>[] = [
  { label: 'rejected', colour: '--ink', read: ({ calls, rejected }) => calls + rejected },
  { label: 'succeeded', colour: '--accent', read: ({ calls }) => calls },
  { label: 'failed', colour: '--warn', read: ({ errors }) => errors },
];
const LATENCY: readonly Series<Interval>[] = [
  { label: 'p99', colour: '--warn', read: ({ p99_ms }) => p99_ms },
  { label: 'p95', colour: '--soft', read: ({ p95_ms }) => p95_ms },
  { label: 'p50', colour: '--accent', read: ({ p50_ms }) => p50_ms },
];

export const latency = (ms: number | null): string => (ms === null ? '–' : formatSeconds(ms / 1000));

export const RejectionAdvice = () => (
  <>
    Rejected calls did not start, and their responses give the reason. Check <code>--max-instances</code>, the{' '}
    <a href={addressOf('tenants')}>tenant's quota</a> and the load of the{' '}
    <a href={addressOf('nodes')}>nodes</a>.
  </>
);

/** Loads the call statistics of all versions of a function. The value stays null for a plain program. */
export function useStats(task: Task): Loaded<FunctionStats> {
  // Use the task id: a lookup by name would fail if the newest version is a plain program.
  const params = { path: { name: task.task_id } };
  const ask = (signal: AbortSignal) =>
    fsched.GET('/functions/{name}/stats', { params, headers: headersFor(task), signal });
  return useApi(task.deployment?.handler ? ask : null, [], POLL_MS);
}

export function CallStats({ value: stats, error }: Loaded<FunctionStats>) {
  if (stats === null) return <Loading error={error} />;
  const { total, intervals, unreachable } = stats;
  const slots = slotsOf(intervals, now.value);
  return (
    <Section title="Direct calls" tools={<span class="soft">All versions, last 15 minutes</span>}>
      <ErrorText error={error} />
      {unreachable.length > 0 && (
        <p class="mend">Statistics and logs are incomplete: {unreachable.join(', ')} did not respond.</p>
      )}
      <Facts
        look="tiles"
        facts={[
          ['Calls', formatCount(total.calls)],
          ['Call rate (1 min)', `${formatRate(callRate(intervals, now.value))}/s`],
          ['Error rate', total.calls === 0 ? '–' : `${formatRate((100 * total.errors) / total.calls)}%`],
          ['Rejected', formatCount(total.rejected)],
          ['Latency p50', latency(total.p50_ms)],
          ['Latency p95', latency(total.p95_ms)],
          ['Latency p99', latency(total.p99_ms)],
          ['Cold starts', formatCount(total.cold_starts)],
        ]}
      />
      {total.rejected > 0 && (
        <p class="mend">
          <RejectionAdvice />
        </p>
      )}
      {stats.refusals?.map(({ count, status, cause }) => (
        <p key={`${status} ${cause}`} class={status >= 500 ? 'refused-calls mend' : 'refused-calls soft'}>
          <strong>
            {formatCount(count)} refused with status {status}:
          </strong>{' '}
          {cause}
        </p>
      ))}
      <LatencySplit stats={stats} />
      <CacheOfCalls stats={stats} />
      {intervals.length > 0 && (
        <div class="columns">
          <TimeChart title="Calls per 10 s" kind="bars" slots={slots} series={CALL_SERIES} />
          <TimeChart title="Latency in ms" kind="lines" slots={slots} series={LATENCY} />
        </div>
      )}
    </Section>
  );
}

function CacheOfCalls({ stats: { cache, guarantee } }: { readonly stats: FunctionStats }) {
  const verdict = describeGuarantee(guarantee);
  if (cache.length === 0) return null;
  return (
    <div class="notice">
      {verdict !== null && (
        <p class={lacksWays(guarantee) ? 'mend' : ''}>
          <strong>Protection:</strong> {verdict}
          {guarantee.enforced === 0 && `; ${PRIORITY_NOTE}`}.
        </p>
      )}
      <ul class="soft" aria-label="Cache that calls had">
        {cache.map((had) => (
          <li key={describeCache(had)}>
            {plural(had.calls, 'call')}: {describeCache(had)}
          </li>
        ))}
      </ul>
    </div>
  );
}

export function Instances({
  task: { scaling },
  instances,
}: {
  readonly task: Task;
  readonly instances: FunctionStats['instances'];
}) {
  const last = useRef<CpuReading | null>(null);
  const rates = useMemo(() => {
    const [before, reading] = [last.current, { atMs: performance.now(), instances }];
    last.current = reading;
    return cpuRates(before, reading);
  }, [instances]);
  const limits = scaling && (
    <span class="soft">
      Minimum {scaling.min_instances}, maximum {scaling.max_instances},{' '}
      {plural(scaling.concurrency ?? 1, 'call')} at a time each
    </span>
  );
  return (
    <Section title="Instances" tools={limits}>
      <Table
        rows={instances}
        keyOf={({ id }) => id}
        empty="No instances. The next direct call is a cold start."
        columns={{
          Instance: ({ id }) => <code>{id.slice(0, 8)}</code>,
          Node: ({ node }) => <a href={addressOf('nodes', node)}>{node}</a>,
          Version: ({ version }) => version,
          State: ({ state }) => state,
          Memory: ({ memory_bytes: bytes }) => (bytes === undefined ? '–' : formatBytes(bytes)),
          CPU: ({ id }) => (rates.has(id) ? `${Math.round(100 * (rates.get(id) ?? 0))}%` : '–'),
          'CPU time': ({ cpu_seconds: seconds }) => (seconds === undefined ? '–' : formatSeconds(seconds)),
          Cache: (instance) => <CacheUse {...instance} />,
          Mode: ({ mode }) => describeMode(mode),
          Started: ({ created_at }) => formatAge(now.value - Date.parse(created_at)),
        }}
      />
    </Section>
  );
}
