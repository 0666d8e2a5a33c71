/** The `--network` flag of `fsched tenants set`, and the display of a tenant's rules. */
import type { Tenant, TenantRequest } from '../client/index.ts';
import { lineageOf } from '../protocols/schema/tenant.ts';
import { CliError, EXIT } from './exit-codes.ts';

/** @param values those of all occurrences of the flag */
export function networkOf(
  values: readonly string[] | undefined,
  known: Tenant['network'],
): Pick<TenantRequest, 'network'> {
  if (values === undefined) return {};
  const usage = (why: string): CliError => new CliError(EXIT.USAGE, `--network: ${why}`);
  const words = values.flatMap((value) => value.split(/[\s,]+/)).filter(Boolean);
  const [first] = words;
  if (first === undefined) throw usage('give destinations such as public,127.0.0.1:5432, or none, or host');
  const keyword = words.find((word) => word === 'none' || word === 'host');
  if (keyword !== undefined && words.length > 1)
    throw usage(`${keyword} cannot be combined with destinations`);
  if (keyword !== undefined) return { network: keyword === 'host' ? null : [] };
  const adds = first.startsWith('+');
  if (!adds && words.some((word) => word.startsWith('+')))
    throw usage('start with + to add to the rules, or omit each + to replace them');
  if (adds && known === undefined) throw usage('the tenant has no rules of its own to add to; omit the +');
  return {
    network: [...((adds && known) || []), ...words.map((word) => word.replace(/^\+/, '')).filter(Boolean)],
  };
}

/** @param all the tenants that the caller can see */
export function describeNetwork({ name, network }: Tenant, all: readonly Tenant[]): string[] {
  const parents = lineageOf(name).slice(0, -1);
  const binding = all.filter((each) => parents.includes(each.name) && each.network !== undefined);
  const ofParents = `the rules of ${binding.map((each) => each.name).join(' and ')}`;
  if (network === undefined) return binding.length === 0 ? [] : [`${name} may reach what ${ofParents} allow`];
  if (network.length === 0) return [`${name} may reach nothing`];
  return [`${name} may reach ${network.join(', ')}${binding.length === 0 ? '' : `, within ${ofParents}`}`];
}
