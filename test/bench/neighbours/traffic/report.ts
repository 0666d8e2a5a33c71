/** Summarizes the rounds of a row, and judges them by the goals. Pure. */
import { TARGET } from '../../../../cli/demo/neighbours/experiment.ts';
import { quantile } from '../../statistics.ts';
import { countsBytes, fillsQueue, type Load } from './loads.ts';
import type { Timing } from './probe-host.ts';
import type { Round } from './subject.ts';

const GOALS = { median: 1.15, p90: 1.4, rate: 0.75, health: 5 };
/** `stats` counts no delay of up to this length as a miss, so the client does not either. */
const TOLERATED_MS = 1;

export interface Figures {
  readonly calls: number;
  readonly idleMs: number;
  readonly median: number;
  readonly p90: number;
  /** Megabytes or requests a second. */
  readonly rate: number;
  /** The protected server's calls and the health checks that failed. */
  readonly failed: number;
  readonly neighbourFailed: number;
  /** The p90 of `/healthz` over its idle p90, on the worst node. Null without nodes. */
  readonly health: number | null;
  readonly elections: number;
  /** The share of loaded calls that kept the target. Null if `stats` sampled none. */
  readonly keptByStats: number | null;
  readonly keptByClient: number;
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

const latencyMs = (timings: readonly Timing[], level: number): number =>
  quantile(
    timings.map(({ ms }) => ms),
    level,
  );

export function summarize(load: Load, rounds: readonly Round[]): Figures {
  const total = (read: (round: Round) => number): number => sum(rounds.map(read));
  const idle = rounds.flatMap((round) => round.idle.calls);
  const loaded = rounds.flatMap((round) => round.loaded.calls);
  const healthMs = (phase: 'idle' | 'loaded', node: number): number =>
    latencyMs(
      rounds.flatMap((round) => round[phase].health[node] ?? []),
      0.9,
    );
  const health = rounds[0]?.idle.health.map((_, node) => healthMs('loaded', node) / healthMs('idle', node));
  const checks = rounds.flatMap((round) => [...round.idle.health, ...round.loaded.health].flat());
  const idleMs = latencyMs(idle, 0.5);
  const allowedMs = Math.max(TARGET * idleMs, idleMs + TOLERATED_MS);
  const judged = total(({ verdicts }) => verdicts.judged);
  const amount = total(({ work }) => (countsBytes(load) ? work.bytes / 1e6 : work.done));
  return {
    calls: loaded.length,
    idleMs,
    median: latencyMs(loaded, 0.5) / idleMs,
    p90: latencyMs(loaded, 0.9) / latencyMs(idle, 0.9),
    rate: amount / total(({ work }) => work.seconds),
    failed: [...idle, ...loaded, ...checks].filter(({ isOk }) => !isOk).length,
    neighbourFailed: total(({ work }) => work.broken + (fillsQueue(load) ? 0 : work.refused)),
    health: health?.length ? Math.max(...health) : null,
    elections: total(({ elections }) => elections),
    keptByStats:
      judged > 0 ? Math.min(1, Math.max(0, total(({ verdicts }) => verdicts.kept) / judged)) : null,
    keptByClient: loaded.filter(({ ms, isOk }) => isOk && ms <= allowedMs).length / loaded.length,
  };
}

/** Lists the goals that a row misses. A figure that could not be measured is a miss. */
export function missedGoals(figures: Figures, baseline?: Figures): string[] {
  const isMet = {
    median: figures.median <= GOALS.median,
    p90: figures.p90 <= GOALS.p90,
    rate: figures.rate > 0 && figures.rate >= GOALS.rate * (baseline?.rate ?? 0),
    failures: figures.failed + figures.neighbourFailed === 0,
    healthz: (figures.health ?? Number.NaN) <= GOALS.health,
    elections: figures.elections === 0,
  };
  return Object.entries(isMet).flatMap(([goal, met]) => (met ? [] : [goal]));
}

export const LEGEND = `Latency is over the same quantile in the row's idle phases. "failed" counts the protected tenant's requests, then the
neighbour's. "kept" is the share of loaded calls within the target, or within ${TOLERATED_MS} ms of idle: by stats, then by the client.
stats samples about one call in twelve, so its share needs more --seconds or --rounds than the other figures.
Goals: median <= ${GOALS.median}, p90 <= ${GOALS.p90}, rate >= ${GOALS.rate} x the baseline's, /healthz p90 <= ${GOALS.health}, no failure and no election.`;

const COLUMNS = Object.entries({
  load: -26,
  system: -8,
  calls: 5,
  'idle ms': 7,
  median: 6,
  p90: 6,
  neighbour: 10,
  'x base': 6,
  failed: 7,
  healthz: 7,
  elections: 9,
  'kept %': 8,
});

/** Rows are printed as they finish, so the widths are fixed. A negative width aligns to the left. */
const line = (cells: readonly string[]): string =>
  cells
    .map((cell, index) => {
      const width = COLUMNS[index]?.[1] ?? 0;
      return width < 0 ? cell.padEnd(-width) : cell.padStart(width);
    })
    .join(' ')
    .trimEnd();

export const HEADER = line(COLUMNS.map(([title]) => title));

const percent = (share: number | null): string => (share === null ? '-' : (100 * share).toFixed(0));

export type Role = 'build' | 'baseline' | 'nginx';

export function formatRow(load: Load, row: ReadonlyMap<Role, Figures>): string {
  const baseline = row.get('baseline');
  const lines = [...row].map(([role, figures]) => {
    const missed = missedGoals(figures, baseline);
    const verdict = missed.length === 0 ? ' met' : ` MISSED ${missed.join(', ')}`;
    return line([
      role === 'build' ? load.name : '',
      role,
      String(figures.calls),
      ...[figures.idleMs, figures.median, figures.p90].map((value) => value.toFixed(2)),
      figures.rate.toFixed(figures.rate < 100 ? 1 : 0) + (countsBytes(load) ? ' MB/s' : '/s'),
      baseline && role !== 'baseline' ? (figures.rate / baseline.rate).toFixed(2) : '',
      `${figures.failed}, ${figures.neighbourFailed}`,
      figures.health?.toFixed(1) ?? '-',
      role === 'nginx' ? '-' : String(figures.elections),
      `${percent(figures.keptByStats)}, ${percent(figures.keptByClient)}`,
      role === 'build' ? verdict : '',
    ]);
  });
  return lines.join('\n');
}
