/** Decides what happens to a project's running triggers that its new plan does not have. Pure. */
import type { EventSource } from '../../../client/index.ts';
import { queueParameterOf } from '../aws/event-sources.ts';
import { ProjectError } from '../reading/document.ts';
import type { ProjectPlan } from '../reading/plan.ts';

/**
 * Returns the triggers whose events are gone from the file.
 * @param parameters every name that the file accepts for `--param`
 * @throws ProjectError if an event is still in the file, but is no longer connected
 */
export function removedTriggers(
  plan: Pick<ProjectPlan, 'name' | 'sources'>,
  parameters: ReadonlySet<string>,
  running: readonly Pick<EventSource, 'name' | 'project'>[],
): string[] {
  const removed = running
    .filter(({ name, project }) => project === plan.name && !plan.sources?.some((each) => each.name === name))
    .map(({ name }) => name);
  const forgotten = removed.find((name) => parameters.has(queueParameterOf(name)));
  if (forgotten === undefined) return removed;
  throw new ProjectError(
    `nothing was deployed, because the running trigger ${forgotten} would be removed; connect its event as described above, or first run "fsched trigger remove ${forgotten}"`,
  );
}
