/** Splits the life of a run into two parts that add up to its total time. Pure. */
import type { Run } from '../../../../client/index.ts';

export interface RunTimes {
  /** The time until the run's last attempt started: queueing, preparation on the node, and any earlier attempts. */
  readonly waitedSeconds: number;
  /** How long the run has executed, or null if it has not started. */
  readonly ranSeconds: number | null;
  readonly totalSeconds: number;
}

export function timesOf(
  run: Pick<Run, 'created_at' | 'started_at' | 'finished_at'>,
  nowMs: number,
): RunTimes {
  const elapsed = (at: string | null): number =>
    Math.max(0, (at === null ? nowMs : Date.parse(at)) - Date.parse(run.created_at)) / 1000;
  const totalSeconds = elapsed(run.finished_at);
  if (run.started_at === null) return { waitedSeconds: totalSeconds, ranSeconds: null, totalSeconds };
  const waitedSeconds = Math.min(totalSeconds, elapsed(run.started_at));
  return { waitedSeconds, ranSeconds: totalSeconds - waitedSeconds, totalSeconds };
}
