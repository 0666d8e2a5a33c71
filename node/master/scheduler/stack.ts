/** Instantiates the plugin list for one cluster, and prepares it for one demand at a time. */
import type { Offers } from './capacity/offer-index.ts';
import type { Demand } from './demand.ts';
import { PLUGINS } from './plugins.ts';
import { sized, withMeasuredNeed } from './sizing.ts';
import type {
  Accepts,
  Cost,
  Filter,
  PluginContext,
  PluginInstance,
  Reserved,
  Reserver,
  Score,
} from './types.ts';

export interface Check {
  readonly plugin: Filter;
  readonly test: Accepts;
}

export interface Ranking {
  readonly plugin: Score;
  readonly test: Cost;
}

type Created<P, Test> = PluginInstance<Test> & { readonly plugin: P };

const NO_RESERVATIONS: Reserved = new Set();
const isScore = (plugin: Filter | Score): plugin is Score =>
  plugin.kind === 'exact' || plugin.kind === 'sampled';
const FILTERS = PLUGINS.filter((plugin): plugin is Filter => !isScore(plugin));
const KEYS = FILTERS.flatMap(({ kind, key, isSelective }) =>
  kind === 'soft' || isSelective ? [] : (key ?? []),
);

export class Stack {
  readonly reservers: readonly Reserver[];
  readonly #filters: readonly Created<Filter, Accepts>[];
  readonly #scores: readonly Created<Score, Cost>[];

  readonly #context: PluginContext;

  constructor(context: PluginContext, disabledScores: readonly string[] = []) {
    this.#context = context;
    this.#filters = FILTERS.flatMap((plugin) => created(plugin, plugin.create(context)));
    this.#scores = PLUGINS.filter(isScore)
      .filter(({ code }) => !disabledScores.includes(code))
      .flatMap((plugin) => created(plugin, plugin.create(context)));
    this.reservers = [...this.#filters, ...this.#scores].flatMap(({ reserver }) => reserver ?? []);
  }

  /** Prepares a demand's CPUs, and its ways for each cache. Filters, scores and the offer index take the result. */
  sized(demand: Demand): Demand {
    return sized(withMeasuredNeed(demand, this.#context), this.#context);
  }

  /** The filters that apply to a demand, including every soft one. */
  filters(demand: Demand, kept = NO_RESERVATIONS): readonly Check[] {
    return prepared(this.#filters, demand, kept);
  }

  /** Prepares only the static filters, so a soft filter can call this method without recursion. */
  static(demand: Demand): Accepts {
    const filters = this.#filters.filter(({ plugin }) => plugin.kind === 'static');
    return passing(prepared(filters, demand, NO_RESERVATIONS), 'static');
  }

  scores(demand: Demand): readonly Ranking[] {
    return prepared(this.#scores, demand, NO_RESERVATIONS);
  }
}

const created = <P, Test>(plugin: P, instance: PluginInstance<Test> | null): Created<P, Test>[] =>
  instance === null ? [] : [{ plugin, ...instance }];

function prepared<P, Test>(
  all: readonly Created<P, Test>[],
  demand: Demand,
  kept: Reserved,
): { plugin: P; test: Test }[] {
  const found: { plugin: P; test: Test }[] = [];
  for (const { plugin, prepare } of all) {
    const test = prepare(demand, kept);
    if (test !== null) found.push({ plugin, test });
  }
  return found;
}

/** Accepts the domains that pass all filters of the given kinds. */
export function passing(checks: readonly Check[], ...kinds: Filter['kind'][]): Accepts {
  const selected = checks.filter(({ plugin }) => kinds.includes(plugin.kind));
  return (domain) => selected.every(({ test }) => test(domain));
}

/** Accepts the domains where the demand could start now if enough cache ways were free. */
export const passingExceptWays =
  (checks: readonly Check[]): Accepts =>
  (domain) => {
    for (const { plugin, test } of checks) if (plugin.kind !== 'ways' && !test(domain)) return false;
    return true;
  };

export const isSelective = ({ plugin }: Check): boolean =>
  plugin.kind === 'soft' || plugin.isSelective === true;
const isSoft = ({ plugin }: Check): boolean => plugin.kind === 'soft';

/** Drops, in list order, each soft filter that would leave the demand without a feasible domain. */
export function relax(checks: readonly Check[], offers: Offers): readonly Check[] {
  if (!checks.some(isSoft)) return checks;
  let feasible = passing(checks, 'static');
  return checks.filter((check) => {
    if (!isSoft(check)) return true;
    const before = feasible;
    const narrowed: Accepts = (domain) => check.test(domain) && before(domain);
    if (!offers.some(narrowed)) return false;
    feasible = narrowed;
    return true;
  });
}

/**
 * Returns a key that is equal for demands with the same constraints, ignoring ways and soft filters. Returns null for
 * an unconstrained demand.
 */
export function constraintKey(demand: Demand): string | null {
  for (const key of KEYS)
    if ((key(demand) ?? null) !== null) return JSON.stringify(KEYS.map((each) => each(demand)));
  return null;
}

/** Returns a key that is equal for demands that the soft filters treat alike, or null if there is no such key. */
export function softKey(demand: Demand, checks: readonly Check[]): string | null {
  const keys = new Set(checks.filter(isSelective).map(({ plugin }) => plugin.key?.(demand)));
  return keys.has(undefined) ? null : JSON.stringify([...keys]);
}
