/**
 * Tenants share the cluster, and each task, run and token belongs to one tenant. `acme.web` is a sub-tenant of `acme`:
 * it gets a part of acme's share of the cluster, and its usage counts towards acme's limits.
 */
import Type from 'typebox';
import { listOf, moment, name, nullable, type Value, whole } from './fields.ts';

/** The tenant that owns every object for which no tenant is given. It exists without being created. */
export const DEFAULT_TENANT = 'default';

export const TenantName = Type.String({
  maxLength: 128,
  pattern: '^[a-z0-9]([a-z0-9-]*[a-z0-9])?(\\.[a-z0-9]([a-z0-9-]*[a-z0-9])?){0,3}$',
  description: 'Tenant name. `acme.web` is a sub-tenant of `acme`.',
  'x-expected': 'a tenant name: up to four dot-separated parts of lower-case letters, digits and hyphens',
  examples: ['acme.web'],
});

const limit = (description: string) => nullable(whole({ description: `${description}. Null for no limit.` }));

export const TenantLimits = Type.Object({
  runs: limit('Maximum concurrent runs'),
  ways: limit('Maximum cache ways allocated at a time'),
  waySecondsPerDay: limit('Maximum way-seconds per day (UTC); further runs wait for the next day'),
  queued: limit('Maximum queued runs'),
  storedBytes: limit('Maximum bytes of stored files'),
});
export type TenantLimits = Value<typeof TenantLimits>;

export const TenantRetention = Type.Object(
  {
    runs: Type.Optional(whole({ minimum: 1, description: 'Number of finished runs to retain.' })),
    seconds: Type.Optional(whole({ minimum: 60, description: 'Seconds to retain a run after it finishes.' })),
    bytes: Type.Optional(
      whole({
        minimum: 1024 ** 2,
        description: 'Maximum bytes of retained run records, logs and return values.',
      }),
    ),
  },
  { description: 'An absent setting comes from the parent tenant, or else from the options of the master.' },
);
export type TenantRetention = Value<typeof TenantRetention>;

export const MAX_NETWORK_RULES = 64;

export const NetworkRules = listOf(name(300), MAX_NETWORK_RULES, {
  description:
    "The destinations that the tenant's functions may reach with `network`: `public`, an address or a CIDR range, each with an optional port, or a host name or a wildcard such as `*.example.com` with a port. A sub-tenant is also bound by its parents' rules.",
  examples: [['public', '127.0.0.1:5432', '10.0.3.0/24', 'db.internal:6379']],
});

/** Marks a sub-tenant that a deploy has created. A preview has a branch, and also gets its parent's stored secrets. */
export const Stage = Type.Object({
  branch: Type.Optional(name(255, { description: 'The branch of a preview.' })),
  expiresAtMs: Type.Optional(moment()),
});

export const Tenant = Type.Object({
  name: TenantName,
  weight: whole({
    minimum: 1,
    maximum: 1000,
    description: 'Fair-share weight. Competing tenants share scarce ways in proportion to their weights.',
  }),
  limits: TenantLimits,
  retention: Type.Optional(TenantRetention),
  network: Type.Optional(NetworkRules),
  stage: Type.Optional(Stage),
  createdAtMs: moment(),
});
export type Tenant = Value<typeof Tenant>;

/** The network rules that one tenant has of its own. */
export interface TenantRules {
  readonly tenant: string;
  readonly rules: readonly string[];
}

export const NO_LIMITS: TenantLimits = {
  runs: null,
  ways: null,
  waySecondsPerDay: null,
  queued: null,
  storedBytes: null,
};

/** The accumulated usage of a tenant's finished runs and direct calls. */
export const TenantAccount = Type.Object({
  name: TenantName,
  runs: whole({ description: 'Number of finished runs.' }),
  wayMs: whole({ description: 'Cache usage, in ways times milliseconds.' }),
  /** Days since the Unix epoch, in UTC. */
  day: whole(),
  /** The part of `wayMs` that was used on `day`. */
  wayMsOfDay: whole(),
  /** The number of direct invocations, and their total handler time. Absent before the tenant's first invocation. */
  calls: Type.Optional(whole()),
  callMs: Type.Optional(whole()),
  cpuMs: Type.Optional(whole()),
});
export type TenantAccount = Value<typeof TenantAccount>;

export const tenantOf = ({ tenant = DEFAULT_TENANT }: { readonly tenant?: string }): string => tenant;

/** The tenants whose limits apply to `name`: for `acme.web`, these are `acme` and `acme.web`. */
export function lineageOf(name: string): readonly string[] {
  const parts = name.split('.');
  return parts.map((_, index) => parts.slice(0, index + 1).join('.'));
}

export const parentOf = (name: string): string | undefined => lineageOf(name).at(-2);

/** The top-level tenant: `acme` for `acme.web`. */
export function topTenantOf(name: string): string {
  const dot = name.indexOf('.');
  return dot < 0 ? name : name.slice(0, dot);
}

/** Whether the tenant `name` is `ancestor` or one of the sub-tenants of `ancestor`. */
export const isWithin = (name: string, ancestor: string): boolean =>
  name === ancestor || name.startsWith(`${ancestor}.`);

/** The most tenants that a node's `--share-with` can name. */
export const MAX_SHARED_WITH = 32;

/**
 * Whether a tenant may use what is a node's own: its whole network, and its registry credentials. Sub-tenants do not
 * inherit this, because their tokens may be in other hands.
 * @param sharedWith the node's `--share-with`: tenant names, or `*` for all
 */
export const isSharedWith = (tenant: string, sharedWith: readonly string[]): boolean =>
  tenant === DEFAULT_TENANT || sharedWith.includes(tenant) || sharedWith.includes('*');

/** How a tenant without network rules gets network access. */
export const networkAdvice = (tenant: string): string =>
  `have an admin list its destinations, as in "fsched tenants set ${tenant} --network public,127.0.0.1:5432", or start nodes with --allow-network${tenant === DEFAULT_TENANT ? '' : ` --share-with ${tenant}`}`;

/** A name, with the tenant in which it is looked up. */
export interface QualifiedName {
  readonly tenant: string;
  readonly name: string;
}
