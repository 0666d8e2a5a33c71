/** Finds the stored settings that their tenant's network rules exclude, before an event or a visitor needs them. */
import { isIP } from 'node:net';
import type { SourceSettings } from '../../../protocols/schema/event-source.ts';
import { ENDPOINT_VARIABLES } from '../../../protocols/schema/event-source-mapping.ts';
import { functionNameIn, keyOfProblem, type Problem } from '../../../protocols/schema/problem.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { PeriodicService } from '../../base/lib/periodic.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { HostPort } from '../../base/net/addresses.ts';
import { endpointOf } from '../../base/net/endpoints.ts';
import { type HostNameDependencies, HostNames } from '../../base/net/host-names.ts';
import type { PermitFor } from '../../base/net/outbound-policy.ts';
import { judgeBy } from '../../base/net/permit.ts';
import type { AddressRule } from '../../base/net/permitted-lookup.ts';
import { queuesOf, type StoredUse } from '../../cluster/state/outside-uses.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';

export const REVIEW_MS = 5_000;
export const LOOKUP_PATIENCE_MS = 2_000;
const EXCEPTED = 'only an exception from before the upgrade admits it';

export interface ExcludedUsesDependencies extends Pick<HostNameDependencies, 'lookup'> {
  readonly stateStore: Pick<StateStore, 'outsideUses'>;
  readonly permitFor: PermitFor;
  /** The event sources with a connection that only an exception admits. Kafka's brokers are in no setting. */
  readonly excepted: () => readonly { readonly settings: SourceSettings; readonly refusal: string }[];
  /** Returns null if the variables cannot be unsealed. */
  readonly variablesOf: (task: Task, names: readonly string[]) => Readonly<Record<string, string>> | null;
  readonly clock: Clock;
}

interface Case {
  readonly stored: StoredUse;
  readonly endpoint: HostPort;
  /** The rule without any exception. */
  readonly rule: AddressRule;
  /** The rule that connections obey. */
  readonly inForce: AddressRule;
}

export class ExcludedUses extends PeriodicService {
  readonly #deps: ExcludedUsesDependencies;
  readonly #names: HostNames;
  #problems: readonly Problem[] = [];

  constructor(dependencies: ExcludedUsesDependencies) {
    super(dependencies.clock, REVIEW_MS);
    this.#deps = dependencies;
    this.#names = new HostNames(dependencies);
  }

  problems(): readonly Problem[] {
    const known = new Set(this.#problems.map(keyOfProblem));
    const observed = this.#deps.excepted().map(
      ({ settings: { tenant, name, functionName }, refusal }): Problem => ({
        code: 'outside-rules',
        subject: { kind: 'trigger', tenant, name },
        functionName: functionNameIn(functionName),
        details: `${EXCEPTED}, because ${refusal}`,
      }),
    );
    return [...this.#problems, ...observed.filter((problem) => !known.has(keyOfProblem(problem)))];
  }

  /** What a deploy says about the destinations of its version. */
  async warningsOf(task: Task): Promise<string[]> {
    const problems = await this.#judge(await this.#casesOf(queuesOf(task, task.settings)));
    return problems.map(({ details }) => `a destination of ${task.name}: ${details}`);
  }

  protected async tick(): Promise<void> {
    const cases = await this.#casesOf(withoutRepeats(this.#deps.stateStore.outsideUses()));
    this.#names.keepOnly(namesIn(cases));
    this.#problems = await this.#judge(cases);
  }

  async #casesOf(uses: readonly StoredUse[]): Promise<Case[]> {
    const { permitFor, variablesOf } = this.#deps;
    const casesOf = async (stored: StoredUse): Promise<Case[]> => {
      const permit = await permitFor(stored.use);
      // An earlier version matters only while an exception lets its events out.
      if (permit.rules.length === 0 || !(stored.isCurrent || permit.isExempt)) return [];
      const inForce = judgeBy(permit);
      const rule = permit.isExempt ? judgeBy({ ...permit, isExempt: false }) : inForce;
      const urls = stored.urls((task) => variablesOf(task, ENDPOINT_VARIABLES));
      return urls
        .flatMap((text) => URL.parse(text) ?? [])
        .map((url) => ({ stored, endpoint: endpointOf(url), rule, inForce }));
    };
    return (await Promise.all(uses.map(casesOf))).flat();
  }

  async #judge(cases: readonly Case[]): Promise<Problem[]> {
    await Promise.all(
      Array.from(
        Map.groupBy(cases, ({ stored }) => stored.use.tenant),
        ([tenant, own]) =>
          this.#names.refreshWithin(namesIn(own), tenant, LOOKUP_PATIENCE_MS, this.#deps.clock),
      ),
    );
    const problems = new Map<string, Problem>();
    for (const { stored, endpoint, rule, inForce } of cases) {
      const { subject, functionName } = stored;
      const addresses =
        rule.mayResolve || isIP(endpoint.host) !== 0 ? this.#names.expand([endpoint.host]) : [];
      const isRefusedBy = (each: AddressRule): boolean =>
        addresses.length === 0 ? !each.mayResolve : !addresses.some((one) => each.permits(endpoint, one));
      if (!isRefusedBy(rule)) continue;
      const state = isRefusedBy(inForce) ? 'it cannot be reached' : EXCEPTED;
      const details = `${state}, because ${rule.refusalOf(endpoint, addresses).message}`;
      const problem: Problem = {
        code: 'outside-rules',
        subject,
        details,
        ...(functionName && { functionName }),
      };
      problems.set(JSON.stringify(problem), problem);
    }
    return [...problems.values()];
  }
}

/** Keeps the current uses, and the last earlier version of each setting that none of them has. */
function withoutRepeats(uses: readonly StoredUse[]): StoredUse[] {
  const keyOf = ({ use }: StoredUse): string => JSON.stringify(use);
  const current = uses.filter(({ isCurrent }) => isCurrent);
  const earlier = new Map(uses.map((each) => [keyOf(each), each]));
  for (const each of current) earlier.delete(keyOf(each));
  return [...current, ...earlier.values()];
}

const namesIn = (cases: readonly Case[]): string[] => [
  ...new Set(
    cases.flatMap(({ endpoint: { host }, rule }) => (rule.mayResolve && isIP(host) === 0 ? [host] : [])),
  ),
];
