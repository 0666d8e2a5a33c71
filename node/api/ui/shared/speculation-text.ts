/** Describes the outcome of speculative execution, for the CLI and the dashboard. Pure. */
import type { Run, RunDetail } from '../../../../client/index.ts';
import { formatSeconds } from '../../../base/lib/format.ts';

const RACES: Readonly<Partial<Record<Run['state'], string>>> = {
  running: 'the first success wins',
  succeeded: 'it succeeded first',
  cancelled: 'it was cancelled as no longer needed',
};

/** Describes the speculative attempt, why it was started, and which attempt produced the result. */
export function describeRace(
  race: NonNullable<RunDetail['race']>,
  nameOf: (node: string) => string = String,
): string {
  const [took, usual] = [race.after_seconds, race.expected_seconds].map((seconds) => formatSeconds(seconds));
  const where = race.beaten_node === null ? '' : ` on ${nameOf(race.beaten_node)}`;
  const outcome = RACES[race.state] ?? `it failed (fsched runs ${race.run_id})`;
  return `the run took ${took}${where} instead of the expected ${usual}, so a speculative attempt started on ${nameOf(race.node)}: ${outcome}`;
}
