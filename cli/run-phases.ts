/** Draws the phases of a run on a timeline. */

import type { RunDetail } from '../client/index.ts';
import { type Phase, phasesOf } from '../node/api/ui/shared/run-phases.ts';
import { formatSeconds } from './format.ts';
import { formatTable } from './table.ts';

const BAR_WIDTH = 50;

/** Returns the timeline's lines, or no lines for a run that was never placed. */
export function describePhases(run: RunDetail): readonly string[] {
  const phases = phasesOf(run);
  const columns = (phases.at(-1)?.toMs ?? 0) === 0 ? 0 : BAR_WIDTH / (phases.at(-1)?.toMs ?? 1);
  const bar = ({ fromMs, toMs }: Phase): string => {
    const start = Math.round(fromMs * columns);
    return ' '.repeat(start) + ('█'.repeat(Math.round(toMs * columns) - start) || '▏');
  };
  if (phases.length === 0) return [];
  return formatTable(phases, [
    { title: 'PHASE', value: ({ name }) => name },
    { title: 'TIME', value: ({ fromMs, toMs }) => formatSeconds((toMs - fromMs) / 1000), align: 'right' },
    { title: '', value: bar },
  ]);
}
