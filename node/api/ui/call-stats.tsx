/** The figures, rejections and charts of a function's direct calls. */
import type { FunctionStats } from '../../../client/index.ts';
import { formatSeconds } from '../../base/lib/format.ts';
import { countRejected } from '../health/verdict.ts';
import { type Counts, callRate, type Interval, slotsOf } from './call-series.ts';
import { addressOf } from './route.ts';
import { formatRate } from './shared/call-text.ts';
import { mayOperate, maySubmit, now } from './state.ts';
import { type Series, TimeChart } from './time-chart.tsx';
import { Facts, formatCount, Section } from './widgets.tsx';

/** Each series includes the ones drawn over it, so that the bars appear stacked. */
export const CALL_SERIES: readonly Series<Counts>[] = [
  { label: 'no capacity', colour: '--ink', read: ({ calls, rejected }) => calls + rejected },
  { label: 'succeeded', colour: '--accent', read: ({ calls }) => calls },
  { label: 'failed', colour: '--warn', read: ({ errors }) => errors },
];
const LATENCY: readonly Series<Interval>[] = [
  { label: 'p99', colour: '--warn', read: ({ p99_ms }) => p99_ms },
  { label: 'p95', colour: '--soft', read: ({ p95_ms }) => p95_ms },
  { label: 'p50', colour: '--accent', read: ({ p50_ms }) => p50_ms },
];

export const latency = (ms: number | null): string => (ms === null ? '–' : formatSeconds(ms / 1000));

/** Names only the remedies that the caller can apply. */
export const RejectionAdvice = () =>
  maySubmit.value && (
    <>
      Check <code>--max-instances</code> and the <a href={addressOf('tenants')}>tenant's quota</a>
      {mayOperate.value && (
        <>
          , and the load of the <a href={addressOf('nodes')}>nodes</a>
        </>
      )}
      .
    </>
  );

export const MissingNodes = ({ nodes }: { readonly nodes: readonly string[] }) =>
  nodes.length > 0 && <p class="mend notice">The data is incomplete: {nodes.join(', ')} did not respond.</p>;

interface StatsProps {
  readonly stats: FunctionStats;
}

export function CallFigures({ stats }: StatsProps) {
  const { total, intervals, failed_responses: responses = [] } = stats;
  // A call that returns a 5xx status has not failed, but `fsched function list` counts it as an error.
  const errors = responses.reduce((sum, { count }) => sum + count, total.errors);
  return (
    <Facts
      look="tiles"
      facts={[
        ['Calls', formatCount(total.calls)],
        ['Rate (1 min)', `${formatRate(callRate(intervals, now.value))}/s`],
        ['Error rate', total.calls === 0 ? '–' : `${formatRate(100 * Math.min(1, errors / total.calls))}%`],
        ['Rejected', formatCount(countRejected(stats))],
        ['Latency p50', latency(total.p50_ms)],
        ['Latency p95', latency(total.p95_ms)],
        ['Latency p99', latency(total.p99_ms)],
        ['Cold starts', formatCount(total.cold_starts)],
      ]}
    />
  );
}

export function Rejections({ stats }: StatsProps) {
  if (countRejected(stats) === 0) return null;
  return (
    <Section title="Rejected requests">
      {stats.total.rejected > 0 && (
        <p class="refused-calls">
          <strong>{formatCount(stats.total.rejected)} had no capacity:</strong> a full queue, a quota or a
          connection limit. <RejectionAdvice />
        </p>
      )}
      {stats.refusals?.map(({ count, status, cause }) => (
        <p key={`${status} ${cause}`} class="refused-calls">
          <strong>
            {formatCount(count)} with status {status}:
          </strong>{' '}
          {cause}
        </p>
      ))}
    </Section>
  );
}

export function CallCharts({ stats: { intervals } }: StatsProps) {
  if (intervals.length === 0) return null;
  const slots = slotsOf(intervals, now.value);
  return (
    <div class="columns notice">
      <TimeChart title="Calls per 10 s" kind="bars" slots={slots} series={CALL_SERIES} />
      <TimeChart title="Latency in ms" kind="lines" slots={slots} series={LATENCY} />
    </div>
  );
}
