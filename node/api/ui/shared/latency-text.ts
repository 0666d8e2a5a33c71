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
type Phase = keyof typeof LABELS;
const HANDLER_PHASES: readonly Phase[] = ['cpu_wait', 'compute', 'own_wait'];
const UNKNOWN_CAUSES = 'short-lived threads, work that overlaps, or unusual overhead';
/** Samples that stand for less than this share of the calls leave out more than chance usually does. */
const COVERED = 0.75;

export const TARGET_METHOD =
  "Compares each sampled call's latency with that latency less queue, cold start and waiting for a CPU. Computing that cache contention slowed is not seen.";

export function phaseRows(split: Split): { label: string; time: string; share: number }[] {
  // Time that is not attributable belongs to the handler's phases, so a zero among them is no measurement.
  const hiddenAtZero: readonly Phase[] = split.unknown_ms > 0 ? HANDLER_PHASES : ['unknown'];
  const phases = (Object.keys(LABELS) as Phase[])
    .filter(
      (phase) => `${phase}_ms` in split && !(split[`${phase}_ms`] === 0 && hiddenAtZero.includes(phase)),
    )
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
  if (target === undefined) return 'unknown: no call with a target was sampled';
  const { kept, missed, unknown, main_cause: cause, samples } = target;
  const basis = plural(samples, 'sample');
  if (kept + missed === 0) return `unknown: ${basis} could not be judged (${UNKNOWN_CAUSES})`;
  const [first, ...others] = [
    ...(kept > 0 ? [`kept by about ${formatShare(kept)} of calls`] : []),
    ...(cause === null ? [] : [`missed by ${formatShare(missed)}, main cause: ${LABELS[cause]}`]),
    ...(unknown > 0 ? [`unknown for ${formatShare(unknown)} (${UNKNOWN_CAUSES})`] : []),
  ];
  return [`${first} (${basis})`, ...others].join('; ');
}
