/** Tenants as JSON. */
import Type, { type Static } from 'typebox';
import { nullable } from '../../../../protocols/schema/fields.ts';
import {
  NetworkRules,
  NO_LIMITS,
  Tenant,
  TenantLimits,
  TenantName,
  TenantRetention,
} from '../../../../protocols/schema/tenant.ts';
import type { TenantView } from '../../../master/access/tenant-service.ts';
import { jsonProperties, toJson } from '../json.ts';
import { decimal, documented, integer, named } from './fields.ts';

export const TenantParams = Type.Object({ name: TenantName });

const { runs, ways, waySecondsPerDay, queued, storedBytes } = TenantLimits.properties;
const limits = named('TenantLimits', jsonProperties(TenantLimits.properties));

export const TenantBody = documented('TenantRequest', {
  description:
    'Omitted fields reset to their defaults: weight 1 and no limits. An omitted `retention` is unchanged; send {} to reset it. An omitted `network` is unchanged; send null to remove the rules.',
  properties: {
    weight: Type.Optional(Tenant.properties.weight),
    retention: Type.Optional(TenantRetention),
    network: Type.Optional(nullable(NetworkRules)),
    limits: Type.Optional(
      Type.Object({
        runs: Type.Optional(runs),
        ways: Type.Optional(ways),
        way_seconds_per_day: Type.Optional(waySecondsPerDay),
        queued: Type.Optional(queued),
        stored_bytes: Type.Optional(storedBytes),
      }),
    ),
  },
  examples: [{ weight: 3, limits: { runs: 64, way_seconds_per_day: 500_000 } }],
});

const TenantJson = named('Tenant', {
  name: TenantName,
  weight: Tenant.properties.weight,
  limits,
  retention: Type.Optional(TenantRetention),
  network: Type.Optional(NetworkRules),
  running: integer('Runs placed on a node. All usage figures include sub-tenants.'),
  ways: integer('Ways currently allocated to the tenant.'),
  queued: Type.Integer(),
  stored_bytes: integer("Bytes of the tenant's stored files."),
  ended_runs: integer('Total number of finished runs.'),
  calls: Type.Optional(integer('Direct invocations. Absent before the first.')),
  call_seconds: Type.Optional(decimal('Handler time of direct invocations.')),
  cpu_seconds: Type.Optional(decimal('Total CPU time of all kinds of work. Absent before the first.')),
  memory_bytes: Type.Optional(
    integer("Memory of the tenant's processes on the nodes that answer, at most 10 s old. Only in the list."),
  ),
  way_seconds: decimal('Total cache usage, in ways times seconds.'),
  way_seconds_today: decimal('Way-seconds used today (UTC), including current allocations.'),
  warnings: Type.Optional(
    Type.Array(Type.String(), {
      description: 'What the network rules give away. Only in the response to a request that sets them.',
    }),
  ),
});
export type TenantJson = Static<typeof TenantJson>;

const example: TenantJson = {
  name: 'acme',
  weight: 3,
  limits: { ...toJson(NO_LIMITS), runs: 64 },
  running: 12,
  ways: 40,
  queued: 3,
  stored_bytes: 81_920,
  ended_runs: 5123,
  way_seconds: 81_234.5,
  way_seconds_today: 2310.25,
};

export const TenantAnswer = { ...TenantJson, description: 'The tenant.', examples: [example] };
export const TenantList = documented('TenantList', {
  description: 'Tenants, sorted by name. `default` always exists.',
  properties: { tenants: Type.Array(TenantJson) },
  examples: [{ tenants: [example] }],
});

export const presentTenant = ({ tenant, wayMs, wayMsToday, ...rest }: TenantView): TenantJson => ({
  name: tenant.name,
  weight: tenant.weight,
  limits: toJson(tenant.limits),
  ...(tenant.retention && { retention: tenant.retention }),
  ...(tenant.network && { network: [...tenant.network] }),
  running: rest.running,
  ways: rest.ways,
  queued: rest.queued,
  stored_bytes: rest.storedBytes,
  ended_runs: rest.endedRuns,
  ...(rest.calls > 0 && { calls: rest.calls, call_seconds: rest.callMs / 1000 }),
  ...(rest.cpuMs > 0 && { cpu_seconds: rest.cpuMs / 1000 }),
  way_seconds: wayMs / 1000,
  way_seconds_today: wayMsToday / 1000,
});
