/** A file's functions, while the resources around them add aliases, URLs, routes and schedules. */

import { shapeOf } from '../../../node/base/lib/route-fallback.ts';
import { routeKeyOf, routeSetProblem } from '../../../protocols/schema/route-set.ts';
import { labelOf } from '../aws/lambda-parts.ts';
import {
  type PlannedFunction,
  type PlannedRoute,
  type PlannedSchedule,
  type PlannedSource,
  referenceTo,
  type Unit,
} from '../reading/plan.ts';
import type { Section } from '../reading/section.ts';

/** A function's name, its ARN or API Gateway's URI for it, each with an optional qualifier. */
const FUNCTION_REFERENCE =
  /(?:^|:function:)([^:/]+)(?::([^:/]+))?(?:\/(?:response-streaming-)?invocations)?$/;

/** Returns the function that a value names. The user is not asked for the region or the account in an ARN. */
export function functionIn(section: Section): { readonly name: string; readonly qualifier: string } {
  const { text = '' } = section.reading.unasked(() => ({ text: section.text() })) ?? { text: section.text() };
  const [, name = '', qualifier = '$LATEST'] = FUNCTION_REFERENCE.exec(text) ?? [];
  return { name, qualifier };
}

export interface Target {
  readonly planned: PlannedFunction;
  /** NAME or NAME@ALIAS. */
  readonly reference: string;
}

export class Draft {
  readonly name: string;
  #units: readonly Unit[];

  constructor(name: string, units: readonly Unit[]) {
    this.name = name;
    this.#units = units;
  }

  get units(): readonly Unit[] {
    return this.#units;
  }

  /** Finds the function or alias of this project that a value names. */
  target(section: Section): Target | undefined {
    const { name, qualifier } = functionIn(section);
    const functions = this.#units.map((unit) => unit.planned);
    const planned =
      functions.find((each) => each.name === name) ??
      functions.find((each) => each.config.url !== undefined && each.name === labelOf(name));
    if (planned === undefined) return undefined;
    if (qualifier === '$LATEST') return { planned, reference: planned.name };
    return qualifier === planned.alias ? { planned, reference: referenceTo(planned) } : undefined;
  }

  readonly reference = (section: Section): string | undefined => this.target(section)?.reference;

  amend(planned: PlannedFunction): void {
    this.#change(planned.name, (unit) => ({ ...unit, planned }));
  }

  /** `place` defines the route, and is named if the route is refused. */
  addRoute(route: PlannedRoute, place: Section): void {
    const others = this.#units.flatMap((unit) => unit.routes);
    const rival = others.find(
      (other) => shapeOf(other) === shapeOf(route) && other.api.path !== route.api.path,
    );
    if (rival !== undefined)
      place.refuse(
        `${rival.api.path} also has the route ${routeKeyOf(route)}, and all APIs of a project share one host name; change one of the paths`,
      );
    const problem = routeSetProblem({
      routes: [...others.filter((each) => shapeOf(each) === shapeOf(route)), route],
    });
    if (problem !== null) place.refuse(problem);
    this.#change(route.functionName, (unit) => ({ ...unit, routes: [...unit.routes, route] }));
  }

  addSchedule(schedule: PlannedSchedule): void {
    this.#change(schedule.functionName, (unit) => ({ ...unit, schedules: [...unit.schedules, schedule] }));
  }

  addSource(source: PlannedSource): void {
    this.#change(source.function_name, (unit) => ({ ...unit, sources: [...(unit.sources ?? []), source] }));
  }

  #change(reference: string, change: (unit: Unit) => Unit): void {
    const at = this.#units.findIndex(({ planned }) =>
      [planned.name, referenceTo(planned)].includes(reference),
    );
    this.#units = this.#units.map((unit, index) => (index === at ? change(unit) : unit));
  }
}
