/** Runs every policy on the same mixes of functions, and compares the results. Pure. */
import type { FunctionCurve } from '../../../../predictor/curves/types.ts';
import { FSCHED } from './policies/fsched.ts';
import { KPART } from './policies/kpart.ts';
import { UCP } from './policies/look-ahead.ts';
import { improve, ORACLE } from './policies/oracle.ts';
import { asAsked, EQUAL, SHARED } from './policies/simple.ts';
import type { Cache, Policy, Tenant } from './policy.ts';
import type { Scenario } from './scenarios.ts';
import { type Division, slowdownsOf } from './shared-cache.ts';
import { ASKING } from './tenants.ts';

/** The rounding tolerance for comparing a slowdown with its limit. */
const EPSILON = 1e-9;

/** The curves that a policy gets: none, predictions for unseen functions and sizes, or the true ones. */
export type Knowledge = 'nothing' | 'predicted' | 'truth';

interface Contestant {
  readonly policy: Policy;
  readonly knows: Knowledge;
}

const BY_CURVES = [FSCHED, UCP, KPART];

export const CONTESTANTS: readonly Contestant[] = [
  ...[SHARED, EQUAL].map((policy) => ({ policy, knows: 'nothing' as const })),
  ...ASKING.map(({ name }) => ({ policy: asAsked(name), knows: 'predicted' as const })),
  ...BY_CURVES.map((policy) => ({ policy, knows: 'predicted' as const })),
  ...BY_CURVES.map((policy) => ({ policy, knows: 'truth' as const })),
];

export interface Row extends Metrics {
  readonly scenario: Scenario;
  readonly policy: string;
  readonly knows: Knowledge;
  /**
   * Throughput relative to utility-based cache partitioning (UCP) with the true curves. `spread` is half the width of
   * the 95 % confidence interval over the mixes of functions.
   */
  readonly ofUcp: { readonly value: number; readonly spread: number };
}

export interface CurveKnowledge {
  readonly truth: Tenant;
  readonly predicted: Tenant;
}

/**
 * Runs all policies on each of `mixes`, which must not be empty. Yields a progress count, and returns the result rows.
 */
export function* compare(
  scenario: Scenario,
  mixes: readonly (readonly FunctionCurve[])[],
  knowledgeOf: (curve: FunctionCurve) => CurveKnowledge,
  ways: number,
): Generator<number, Row[]> {
  const cache = { ways, classes: scenario.classes };
  const found = new Map<
    string,
    { readonly of: Pick<Row, 'policy' | 'knows'>; readonly metrics: Metrics[] }
  >();
  const note = (of: Pick<Row, 'policy' | 'knows'>, metrics: Metrics): void => {
    const key = `${of.policy} ${of.knows}`;
    const known = found.get(key) ?? { of, metrics: [] };
    known.metrics.push(metrics);
    found.set(key, known);
  };
  for (const [done, mix] of mixes.entries()) {
    const knowledge = mix.map(knowledgeOf);
    const truth = knowledge.map((each) => each.truth);
    const workloads = truth.map(({ workload }) => workload);
    const judge = (division: Division): Metrics =>
      metricsOf(
        slowdownsOf(workloads, division),
        truth.map(({ maxSlowdown }) => maxSlowdown),
      );
    const divisions = CONTESTANTS.map(({ policy, knows }) => {
      const tenants = knows === 'truth' ? truth : knowledge.map((each) => each.predicted);
      const division = divideAll(policy, tenants, scenario, cache);
      assertSound(policy.name, division, scenario, cache);
      note({ policy: policy.name, knows }, judge(division));
      return division;
    });
    note({ policy: ORACLE, knows: 'truth' }, judge(improve(workloads, divisions, cache)));
    yield done + 1;
  }
  const ucp = found.get(`${UCP.name} truth`)?.metrics ?? [];
  return [...found.values()].map(({ of, metrics }) => ({
    scenario,
    ...of,
    ...meanOf(metrics),
    ofUcp: ratioOf(metrics, ucp),
  }));
}

/** Throws if a division of the cache is invalid, because all results of a broken policy would be meaningless. */
function assertSound(
  name: string,
  division: Division,
  { functions, caches }: Scenario,
  { ways }: Cache,
): void {
  for (let i = 0; i < caches; i += 1) {
    const own = division.filter(({ cache = 0 }) => cache === i);
    const allocated = own.reduce((sum, each) => sum + each.ways, 0);
    if (allocated > ways || own.some((each) => each.ways < 1))
      throw new Error(`${name} allocates ${own.map((each) => each.ways).join(' + ')} of ${ways} ways`);
  }
  const members = division.flatMap((each) => each.members);
  if (members.length !== functions || new Set(members).size !== functions)
    throw new Error(`${name} puts ${functions} functions into classes as ${members.join(', ')}`);
}

function divideAll(policy: Policy, tenants: readonly Tenant[], { caches }: Scenario, cache: Cache): Division {
  if (caches === 1) return policy.divide(tenants, cache);
  const placed = Array.from({ length: caches }, (_, i) =>
    [...tenants.keys()].filter((member) => member % caches === i),
  );
  return placed.flatMap((members, i) =>
    policy
      .divide(
        members.map((member) => tenants[member] as Tenant),
        cache,
      )
      .map((each) => ({ ...each, cache: i, members: each.members.map((member) => members[member] ?? 0) })),
  );
}

function meanOf(metrics: readonly Metrics[]): Metrics {
  const mean = (key: keyof Metrics): number =>
    metrics.reduce((sum, each) => sum + each[key], 0) / metrics.length;
  return { stp: mean('stp'), antt: mean('antt'), unfairness: mean('unfairness'), broken: mean('broken') };
}

function ratioOf(metrics: readonly Metrics[], reference: readonly Metrics[]): Row['ofUcp'] {
  const all = metrics.reduce((sum, { stp }) => sum + stp, 0);
  const value = all / reference.reduce((sum, { stp }) => sum + stp, 0);
  const mean = all / value / metrics.length;
  // The variance of a ratio of sums, by the delta method.
  const variance =
    metrics.reduce((sum, { stp }, i) => sum + (stp - value * (reference[i]?.stp ?? 0)) ** 2, 0) /
    Math.max(1, metrics.length - 1);
  return { value, spread: (1.96 * Math.sqrt(variance / metrics.length)) / mean };
}

interface Metrics {
  /**
   * System throughput, or weighted speed-up (Eyerman and Eeckhout, IEEE Micro 2008): each function's speed relative to
   * running alone, averaged over the functions. 1 is best.
   */
  readonly stp: number;
  /** Average normalized turnaround time, from the same paper: the mean slowdown. 1 is best. */
  readonly antt: number;
  /** The largest slowdown divided by the smallest (Mutlu and Moscibroda, MICRO 2007). 1 is best. */
  readonly unfairness: number;
  /** The share of functions that exceed their slowdown target. */
  readonly broken: number;
}

/** Scores one mix of functions. `slowdowns` must not be empty, and each slowdown must be at least 1. */
export function metricsOf(slowdowns: readonly number[], maxSlowdowns: readonly number[]): Metrics {
  const mean = (measure: (slowdown: number, i: number) => number): number =>
    slowdowns.reduce((sum, slowdown, i) => sum + measure(slowdown, i), 0) / slowdowns.length;
  return {
    stp: mean((slowdown) => 1 / slowdown),
    antt: mean((slowdown) => slowdown),
    unfairness: Math.max(...slowdowns) / Math.min(...slowdowns),
    broken: mean((slowdown, i) => (slowdown > (maxSlowdowns[i] ?? 1) + EPSILON ? 1 : 0)),
  };
}
