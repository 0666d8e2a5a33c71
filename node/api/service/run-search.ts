/** The parts of a run filter that need the names of functions and nodes. */

import type { Run } from '../../../protocols/schema/run.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { numbered } from '../../cluster/state/task-versions.ts';
import type { RunFilter } from '../rest/backend.ts';

export function taskMatcher(
  { taskId, function: wanted }: RunFilter,
  stateStore: StateStore,
): (id: string) => boolean {
  const versions = wanted && new Set(stateStore.versionsOf(wanted.name, wanted.tenant).map(({ id }) => id));
  return (id) => (taskId ?? id) === id && (versions?.has(id) ?? true);
}

/**
 * Returns a predicate for a search text. Every search word must be a prefix of the run's id or node id, or occur in
 * the run's NAME@VERSION, node name or error.
 */
export function textMatcher(search: string, stateStore: StateStore): (run: Run) => boolean {
  const words = search.toLowerCase().match(/\S+/g);
  if (words === null) return () => true;
  const tasks = numbered(stateStore.tasks().filter(({ staged }) => !staged));
  const labels = new Map(tasks.map(({ id, name, version }) => [id, `${name}@${version}`]));
  return ({ spec, assignment, error }) => {
    const node = assignment?.node ?? '';
    const ids = [spec.id.toLowerCase(), node.toLowerCase()];
    const label = labels.get(spec.taskId) ?? spec.functionName;
    const text = [label, stateStore.member(node)?.name, error].join(' ').toLowerCase();
    return words.every((word) => text.includes(word) || ids.some((id) => id.startsWith(word)));
  };
}
