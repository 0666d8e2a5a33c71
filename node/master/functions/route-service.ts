/** Stores and deletes HTTP route sets. */

import { type Answer, badRequest, conflict, fail, succeed } from '../../../protocols/schema/outcome.ts';
import {
  calleesOf,
  MAX_ROUTE_SETS_PER_TENANT,
  type RouteSet,
  routeSetProblem,
} from '../../../protocols/schema/route-set.ts';
import type { QualifiedName } from '../../../protocols/schema/tenant.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { resolveFunction, unknownName } from '../names.ts';
import { type Propose, unavailable } from '../propose.ts';
import { type HostState, requireFreeHost } from './host-names.ts';

export type RouteSetRequest = Omit<RouteSet, 'updatedAtMs'>;

export interface RouteServiceDependencies {
  readonly stateStore: HostState;
  readonly propose: Propose;
  readonly clock: Pick<Clock, 'nowMs'>;
}

export class RouteService {
  readonly #deps: RouteServiceDependencies;

  constructor(dependencies: RouteServiceDependencies) {
    this.#deps = dependencies;
  }

  /** Creates the route set, or replaces all of it. */
  async put(wanted: RouteSetRequest): Promise<Answer<RouteSet>> {
    const valid = this.#check(wanted);
    if (!valid.ok) return valid;
    const routeSet = { ...wanted, updatedAtMs: this.#deps.clock.nowMs() };
    const outcome = await this.#deps.propose({ type: 'routes-put', routeSet });
    if (!outcome.ok) return unavailable(outcome.error);
    if (outcome.value.ok) return succeed(routeSet);
    if (outcome.value.code === 'FULL') return tooManyRouteSets(wanted.tenant);
    return conflict('a function of the routes changed meanwhile; try again');
  }

  async delete({ tenant, name }: QualifiedName): Promise<Answer<RouteSet>> {
    const routeSet = this.#deps.stateStore.routeSets.named({ tenant, name });
    if (routeSet === undefined) return unknownName('route set', { tenant, name });
    const outcome = await this.#deps.propose({ type: 'routes-delete', tenant, name });
    return outcome.ok ? succeed(routeSet) : unavailable(outcome.error);
  }

  #check(wanted: RouteSetRequest): Answer<void> {
    const { stateStore } = this.#deps;
    const { name, tenant } = wanted;
    const problem = routeSetProblem(wanted);
    if (problem !== null) return badRequest(problem);
    const free = requireFreeHost(
      stateStore,
      wanted,
      [{ kind: 'route set', name }],
      'choose another name for the routes',
    );
    if (!free.ok) return free;
    for (const { name: caller, functionName } of calleesOf(wanted)) {
      const task = resolveFunction(stateStore, { tenant, name: functionName });
      if (!task.ok) return fail({ ...task.error, message: `${caller}: ${task.error.message}` });
      if (task.value.deployment?.handler) continue;
      const message = `${caller}: ${functionName} is a plain program, but a route needs a handler`;
      return badRequest(message);
    }
    return succeed(undefined);
  }
}

export const tooManyRouteSets = (tenant: string): Answer<never> =>
  conflict(`tenant ${tenant} has ${MAX_ROUTE_SETS_PER_TENANT} route sets, the limit; delete one`);
