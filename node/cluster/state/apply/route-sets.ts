/** Commands for HTTP route sets. */
import { MAX_ROUTE_SETS_PER_TENANT, type RouteSet } from '../../../../protocols/schema/route-set.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import type { State } from '../registry.ts';
import { EXISTS, FULL, NOT_FOUND, STALE } from '../results.ts';
import type { ApplyResult } from '../types.ts';
import { detachDomains } from './domains.ts';
import { changed, type Handlers } from './handler.ts';

export const ROUTE_HANDLERS = {
  'routes-put': (state, { routeSet }) => {
    const refusal = routeSetRefusal(state, routeSet);
    if (refusal !== null) return refusal;
    state.routeSets.put(routeSet);
    return changed(state, 'tasks');
  },
  'routes-delete': (state, name) => {
    if (!state.routeSets.delete(name)) return NOT_FOUND;
    detachDomains(state);
    return changed(state, 'tasks');
  },
} satisfies Partial<Handlers>;

export const hasRoomForRouteSet = (
  { routeSets }: { readonly routeSets: { all(): readonly Pick<RouteSet, 'tenant' | 'name'>[] } },
  { tenant, name }: Pick<RouteSet, 'tenant' | 'name'>,
): boolean =>
  routeSets.all().filter((each) => each.tenant === tenant && each.name !== name).length <
  MAX_ROUTE_SETS_PER_TENANT;

/**
 * Returns why the route set cannot be stored, or null if it can.
 * @param added the tasks that the same log entry creates in the route set's tenant
 */
export function routeSetRefusal(
  state: State,
  routeSet: RouteSet,
  added: readonly Task[] = [],
): ApplyResult | null {
  if (!state.versions.supports('routes')) return STALE;
  const find = (name: string): Task | undefined =>
    added.findLast((task) => task.name === name) ?? state.tasks.named(name, routeSet.tenant);
  if (find(routeSet.name)?.settings?.url !== undefined) return EXISTS;
  if (state.lambdaResources.at(routeSet.tenant, routeSet.name)) return EXISTS;
  if (!hasRoomForRouteSet(state, routeSet)) return FULL;
  // A tenant with a function cannot be deleted, so this also proves that the tenant still exists.
  const exists = (reference: string): boolean =>
    (find(reference) ?? find(reference.replace(/@[^@]*$/, ''))) !== undefined;
  return routeSet.routes.every(({ functionName }) => exists(functionName)) ? null : NOT_FOUND;
}
