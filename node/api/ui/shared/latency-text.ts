/** The phases of a function's latency and the outcome of its target in words, for the CLI and the dashboard. Pure. */
import type { FunctionStats } from '../../../../client/index.ts';
import { formatSeconds, formatShare, plural } from '../../../base/lib/format.ts';

type Split = NonNullable<FunctionStats['latency_split']>;

const LABELS = {
  platform: 'platform overhead',
  queue: 'queue',
  cold_start: 'cold start',
  cpu_wait: 'waiting for a CPU',
  compute: 'computing',
  own_wait: 'own waiting',
  unknown: 'not attributable',
} as const;
/** Samples that stand for less than this share of the calls leave out more than chance usually does. */
const COVERED = 0.75;

export const TARGET_METHOD =
  "Compares each sampled call's latency with that latency less queue, cold start and waiting for a CPU. Computing that cache contention slowed is not seen.";

export function phaseRows(split: Split): { label: string; time: string; share: number }[] {
  const phases = (Object.keys(LABELS) as (keyof typeof LABELS)[])
    .filter((phase) => (phase === 'unknown' ? split.unknown_ms > 0 : `${phase}_ms` in split))
    .map((phase) => ({ label: LABELS[phase], ms: split[`${phase}_ms`] ?? 0 }));
  const totalMs = phases.reduce((sum, { ms }) => sum + ms, 0);
  return phases.map(({ label, ms }) => ({
    label,
    time: formatSeconds(ms / 1000),
    share: ms && ms / totalMs,
  }));
}

export function describeSamples(split: Split | undefined, calls: number): string {
  if (split === undefined) return 'unknown: no call was sampled';
  const basis = `mean of ${plural(split.samples, 'sampled call')}`;
  if (split.calls >= COVERED * calls) return basis;
  return `${basis}, standing for only about ${formatShare(split.calls / calls)} of the calls`;
}

export function describeTarget(target: FunctionStats['target']): string {
  if (target === undefined) return 'outcome unknown: no call with a target was sampled';
  const { kept, missed, unknown, main_cause: cause, samples } = target;
  return [
    `kept by about ${formatShare(kept)} of calls (${plural(samples, 'sample')})`,
    ...(cause === null ? [] : [`missed by ${formatShare(missed)}, main cause: ${LABELS[cause]}`]),
    ...(unknown > 0
      ? [
          `cannot tell for ${formatShare(unknown)} (short-lived threads, work that overlaps, or unusual overhead)`,
        ]
      : []),
  ].join('; ');
}
