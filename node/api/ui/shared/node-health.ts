/** A node's health in one word. */
import type { Worker } from '../../../../client/index.ts';

type Node = Pick<Worker, 'alive' | 'stalled' | 'drained' | 'drain' | 'runs' | 'troubles'>;

export function nodeHealth({ alive, stalled, drained, drain, runs, troubles }: Node): string {
  if (!alive) return 'down';
  if (stalled) return 'stalled';
  if (drained) return runs > 0 || drain?.in_progress || drain?.obstacles.length ? 'draining' : 'drained';
  return troubles.length > 0 ? 'troubled' : 'well';
}
