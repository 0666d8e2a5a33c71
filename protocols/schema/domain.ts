/**
 * A custom domain is a second host name for a function's URL, an alias's URL or a route set. A grant says which names
 * a tenant may use.
 *
 * The grants of two tenants never match the same name, and a grant of its tenant matches every domain.
 */
import Type from 'typebox';
import { AliasName, parseAlias } from './alias.ts';
import { FunctionName, moment, nullable, type Value } from './fields.ts';
import { HostLabel, isHostLabel } from './function-url.ts';
import { fail, type Outcome, succeed } from './outcome.ts';
import { TenantName } from './tenant.ts';

export const MAX_DOMAINS_PER_TENANT = 1_000;
export const MAX_GRANTS_PER_TENANT = 1_000;
export const MAX_NAME_LENGTH = 253;
export const LABEL = '[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?';
const ROUTES = 'routes:';

/** Names and patterns are stored in lower-case ASCII, without a final dot. */
const DomainName = Type.String({ maxLength: MAX_NAME_LENGTH, pattern: `^(${LABEL}\\.)+${LABEL}$` });
/** A name, or `*.SUFFIX` for the names at any depth below SUFFIX. */
const DomainPattern = Type.String({
  maxLength: MAX_NAME_LENGTH,
  pattern: `^(\\*\\.|${LABEL}\\.)(${LABEL}\\.)*${LABEL}$`,
});

const DomainTarget = Type.Union([
  Type.Object({ type: Type.Literal('function'), name: FunctionName, alias: nullable(AliasName) }),
  Type.Object({ type: Type.Literal('routes'), name: HostLabel }),
]);
export type DomainTarget = Value<typeof DomainTarget>;

export const Domain = Type.Object({
  name: DomainName,
  tenant: TenantName,
  target: DomainTarget,
  /** Set when the target is deleted, so that a later target with the same name does not inherit the domain. */
  detached: Type.Optional(Type.Literal(true)),
  updatedAtMs: moment(),
});
export type Domain = Value<typeof Domain>;

export const DomainGrant = Type.Object({ pattern: DomainPattern, tenant: TenantName, createdAtMs: moment() });
export type DomainGrant = Value<typeof DomainGrant>;

export const DOMAIN_COMMANDS = [
  /**
   * Creates a domain or changes its target. Fails with `STALE` unless the tenant may use the name, and with
   * `NOT_FOUND` if the target is missing.
   */
  Type.Object({ type: Type.Literal('domain-put'), domain: Domain }),
  Type.Object({ type: Type.Literal('domain-delete'), tenant: TenantName, name: DomainName }),
  /** Fails with `EXISTS` if a grant of another tenant matches one of the names. */
  Type.Object({ type: Type.Literal('domain-grant-put'), grant: DomainGrant }),
  /** If domains depend on the grant, `force` deletes them too. Without it, the command fails with `IN_USE`. */
  Type.Object({ type: Type.Literal('domain-grant-delete'), pattern: DomainPattern, force: Type.Boolean() }),
] as const;

/** Returns the name and its parents: `a.b.c`, `b.c` and `c`. */
export const suffixesOf = (name: string): readonly string[] =>
  name.split('.').map((_, index, labels) => labels.slice(index).join('.'));

/** Returns every pattern that matches the name. */
export const patternsOf = (name: string): readonly string[] =>
  suffixesOf(name).map((suffix, index) => (index === 0 ? suffix : `*.${suffix}`));

/** Whether some name matches both patterns. */
export const overlap = (left: string, right: string): boolean =>
  patternsOf(left).includes(right) || patternsOf(right).includes(left);

/** Parses FUNCTION, FUNCTION@ALIAS or routes:NAME. */
export function parseTarget(text: string): Outcome<DomainTarget, string> {
  if (text.startsWith(ROUTES)) {
    const name = text.slice(ROUTES.length);
    return isHostLabel(name)
      ? succeed({ type: 'routes', name })
      : fail(`${ROUTES} must be followed by the name of a project or route set, such as ${ROUTES}shop`);
  }
  const alias = parseAlias(text);
  if (alias !== null) return succeed({ type: 'function', name: alias.functionName, alias: alias.name });
  return text.includes('@')
    ? fail(`the target ${text} is not FUNCTION@ALIAS; to serve one version, point an alias to it`)
    : succeed({ type: 'function', name: text, alias: null });
}

export function formatTarget(target: DomainTarget): string {
  if (target.type === 'routes') return `${ROUTES}${target.name}`;
  return target.alias === null ? target.name : `${target.name}@${target.alias}`;
}
