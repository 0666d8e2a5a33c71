/** Lets a token without the scope `operate` deploy a project whose aliases and triggers were never created. Pure. */
import type { Alias, EventSource } from '../../../client/index.ts';
import { type ProjectPlan, referenceTo } from '../reading/plan.ts';

/** Returns the aliases and triggers to leave out. Returns none if one of them exists, or if something calls an alias. */
export function dispensableParts(
  { name, functions, schedules, http, sources = [] }: ProjectPlan,
  aliases: readonly Pick<Alias, 'reference'>[],
  triggers: readonly Pick<EventSource, 'project'>[],
): string[] {
  const wanted = functions.filter(({ alias }) => alias !== undefined).map(referenceTo);
  const callers = [...schedules, ...(http?.routes ?? []), ...(http?.authorizers ?? [])];
  const isNeeded =
    triggers.some(({ project }) => project === name) ||
    aliases.some(({ reference }) => wanted.includes(reference)) ||
    callers.some((each) => 'functionName' in each && wanted.includes(each.functionName)) ||
    functions.some(({ config }) => config.url_alias !== undefined);
  return isNeeded ? [] : [...wanted, ...sources.map((each) => each.name)];
}
