/** Tells the admin who sets a tenant's network rules what they give away. */

import { isWithin } from '../../../protocols/schema/tenant.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { type ApiListener, exposuresOf, METADATA } from '../../base/net/exposure.ts';
import { isWildcard, type NetworkRule, parseNetworkRule } from '../../base/net/network-rules.ts';
import type { Machines } from '../../cluster/membership/machines.ts';
import type { StoredUse } from '../../cluster/state/outside-uses.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';

export const LOOKUP_PATIENCE_MS = 2_000;
const MAX_NAMED_MEMBERS = 3;

export interface RuleWarningDependencies {
  readonly machines: Pick<Machines, 'apis' | 'unreported'>;
  readonly lookup: (name: string) => Promise<readonly { readonly address: string }[]>;
  readonly clock: Clock;
}

export async function ruleWarnings(
  texts: readonly string[],
  dependencies: RuleWarningDependencies,
): Promise<string[]> {
  const { machines } = dependencies;
  const rules = texts.flatMap((text) => {
    const parsed = parseNetworkRule(text);
    return parsed.ok ? [{ text, rule: parsed.value }] : [];
  });
  const names = rules.flatMap(({ rule }) =>
    rule.kind === 'name' && !isWildcard(rule.name) ? [rule.name] : [],
  );
  const resolved = await resolve([...new Set(names)], dependencies);
  const apis = machines.apis();
  const warnings = rules.flatMap(({ text, rule }) => warningsOf(text, rule, resolved, apis));
  const unreported = rules.some(({ rule }) => rule.kind === 'public') ? machines.unreported() : [];
  if (unreported.length === 0) return warnings;
  const more = unreported.length > MAX_NAMED_MEMBERS ? ' and others' : '';
  return [
    ...warnings,
    `the rule public excludes only the mesh addresses of ${unreported.slice(0, MAX_NAMED_MEMBERS).join(', ')}${more}, until all nodes are upgraded and running`,
  ];
}

/** `none` promises that nothing leaves, which is untrue while a setting has an exception. */
export function exceptionWarnings(
  tenant: string,
  rules: readonly string[],
  stateStore: Pick<StateStore, 'outsideUses' | 'isExempt'>,
): string[] {
  const isExcepted = ({ use }: StoredUse): boolean =>
    use.purpose === 'events' && isWithin(use.tenant, tenant) && stateStore.isExempt(use);
  return rules.length === 0 && stateStore.outsideUses().some(isExcepted)
    ? ['destinations or triggers from before the upgrade still have an exception; "fsched status" lists them']
    : [];
}

function warningsOf(
  text: string,
  rule: NetworkRule,
  resolved: ReadonlyMap<string, readonly string[]>,
  apis: readonly ApiListener[],
): string[] {
  // Neither leads to a member or a metadata service.
  if (rule.kind === 'public' || (rule.kind === 'name' && isWildcard(rule.name))) return [];
  const ranges = rule.kind === 'range' ? [rule.range] : resolved.get(rule.name);
  if (ranges === undefined)
    return [`the rule ${text} was not checked, because its name did not resolve in time`];
  return exposuresOf(ranges, rule.port, apis).map((exposure) =>
    rule.kind === 'name' && exposure === METADATA
      ? `the rule ${text} leads to ${exposure.what}, which stays closed, because it would give away ${exposure.loss}`
      : `the rule ${text} opens ${exposure.what}, which gives the tenant's functions ${exposure.loss}: narrow or remove it`,
  );
}

/** A name whose lookup fails has no addresses. One whose lookup takes too long is absent. */
async function resolve(
  names: readonly string[],
  { lookup, clock }: RuleWarningDependencies,
): Promise<ReadonlyMap<string, readonly string[]>> {
  const resolved = new Map<string, readonly string[]>();
  const done = new AbortController();
  const lookUpOne = async (name: string): Promise<void> => {
    const found = await lookup(name).catch(() => []);
    resolved.set(
      name,
      found.map(({ address }) => address),
    );
  };
  void Promise.all(names.map(lookUpOne)).then(() => done.abort());
  await pause(clock, LOOKUP_PATIENCE_MS, done.signal);
  return resolved;
}
