/** Plots the demo's result, and divides the gain between CPU priority and cache time sharing. */
import { wrap } from '../../table.ts';
import { callsOf, estimate, formatEstimate, latencyMs, slowdown, throughput } from './estimates.ts';
import { CASES, type Case, IDLE, type Round, TARGET } from './experiment.ts';

const BAR_COLUMNS = 28;
const LABEL_COLUMNS = 24;
const LABELS: Record<Case, string> = {
  none: 'neighbour, no target',
  weights: '+ CPU priority',
  full: '+ cache time sharing',
};

export type Gain =
  | { readonly kind: 'unclear' | 'not-time-shared' | 'cache-unclear' }
  | { readonly kind: 'divided'; readonly cacheShare: number };

/** A difference between two medians counts only if its confidence interval excludes zero. */
export function attributeGain(rounds: readonly Round[], beside: string): Gain {
  const gainOver = (which: Case) =>
    estimate([rounds], (some) => slowdown(beside, which, 0.5)(some) - slowdown(beside, 'full', 0.5)(some));
  const total = gainOver('none');
  const cache = gainOver('weights');
  if (total.low <= 0) return { kind: 'unclear' };
  if (!callsOf(rounds, beside, 'full').some(({ isTimeShared }) => isTimeShared))
    return { kind: 'not-time-shared' };
  if (cache.low <= 0) return { kind: 'cache-unclear' };
  return { kind: 'divided', cacheShare: Math.min(1, cache.value / total.value) };
}

function describeGain(gain: Gain): string {
  switch (gain.kind) {
    case 'unclear':
      return 'This measurement cannot tell whether the target helps: any gain is within the noise.';
    case 'not-time-shared':
      return 'All of the gain is CPU priority: the node did not use cache time sharing.';
    case 'cache-unclear':
      return 'The target helps, but this measurement cannot tell whether cache time sharing adds to CPU priority.';
    case 'divided': {
      const cache = Math.round(100 * gain.cacheShare);
      return `About ${100 - cache} % of the gain is CPU priority, and ${cache} % is cache time sharing.`;
    }
  }
}

export function describeRounds(rounds: readonly Round[], beside: string): string[] {
  const longest = Math.max(1, ...CASES.map((which) => slowdown(beside, which, 0.5)(rounds)));
  const bar = (label: string, value: number): string =>
    label.padEnd(LABEL_COLUMNS) + '█'.repeat(Math.round((BAR_COLUMNS * value) / longest)).padEnd(BAR_COLUMNS);
  const idleMs = latencyMs(callsOf(rounds, IDLE, 'full'), 0.5);
  const kept = formatEstimate(estimate([rounds], throughput(beside, 'full')));
  return [
    `${'Latency over that on the idle node'.padEnd(LABEL_COLUMNS + BAR_COLUMNS)} median (95 % CI)  p90`,
    `${bar(`idle (${Math.round(idleMs)} ms)`, 1)} 1.00              1.00`,
    ...CASES.map((which) => {
      const median = estimate([rounds], slowdown(beside, which, 0.5));
      const p90 = slowdown(beside, which, 0.9)(rounds);
      return `${bar(LABELS[which], median.value)} ${formatEstimate(median)}  ${p90.toFixed(2)}`;
    }),
    '',
    ...wrap(
      `The last row is --max-slowdown ${TARGET}, without a benchmark or cache partitions. ` +
        `${describeGain(attributeGain(rounds, beside))} The neighbour retained ${kept} of its throughput.`,
    ),
  ];
}
