/**
 * Reads the replicated state as plain rows. The checks search these by their fields, and not by what the tables
 * declare, so that a wrong declaration is found. Pure.
 */

import { isDeepStrictEqual } from 'node:util';
import type { Row, RowOf } from '../../../../node/cluster/state/snapshot.ts';
import { NO_LIMITS, type Tenant } from '../../../../protocols/schema/tenant.ts';
import type { Scope } from '../../../../protocols/schema/token.ts';

/** Something that users have set, and that changes only at their request. */
export interface Setting {
  readonly tenant: string | null;
  /** The scopes that are needed to create or change it, and to delete it. */
  readonly scopes: readonly [put: Scope, remove: Scope];
  readonly value: string;
}
export type Settings = ReadonlyMap<string, Setting>;

type Reading = readonly [key: string, value: unknown, put: Scope, remove?: Scope];
/** `activity` changes by itself. `history` does too, and outlives what it refers to. */
type Readers = { [T in Row['type']]: 'activity' | 'history' | ((row: RowOf<T>) => Reading | null) };

const isImplicit = ({ name, weight, limits, network, retention }: Tenant): boolean =>
  name === 'default' && weight === 1 && !network && !retention && isDeepStrictEqual(limits, NO_LIMITS);

const READERS: Readers = {
  member: ({ member }) => [member.id, true, 'admin'],
  drained: ({ id }) => [id, true, 'operate'],
  // The first stage of the default tenant gives that a row.
  tenant: ({ tenant }) =>
    isImplicit(tenant) ? null : [tenant.name, tenant, tenant.stage ? 'deploy' : 'admin', 'admin'],
  'secret-store': ({ store }) => (store.secrets.length === 0 ? null : ['', store.secrets, 'deploy']),
  // A restore suspends a token, and the deletion of a function or tenant narrows it.
  'api-token': ({ token: { isUnconfirmed: _suspended, calls: _narrowed, ...token } }) =>
    token.revokedAtMs === null ? [token.id, token, 'admin'] : null,
  'join-token': ({ token }) => (token.revokedAtMs === null ? [token.id, true, 'admin'] : null),
  'domain-grant': ({ grant }) => [grant.pattern, grant, 'admin'],
  'backup-plan': ({ plan }) => ['', [plan.address, plan.cron, plan.timezone, plan.keepSeconds], 'admin'],
  restoration: ({ restoration }) => ['', restoration.role, 'admin'],
  task: ({ task }) => (task.staged ? null : [task.id, task, 'submit', 'operate']),
  schedule: ({ state: { schedule, paused } }) => [schedule.name, [schedule, paused], 'submit'],
  'route-set': ({ routeSet }) => [routeSet.name, routeSet, 'submit'],
  project: ({ project }) => [project.name, project, 'submit'],
  array: ({ header }) => [header.spec.id, true, 'submit'],
  alias: ({ alias }) => [`${alias.functionName}@${alias.name}`, alias, 'operate'],
  domain: ({ domain }) => [domain.name, domain, 'operate'],
  trigger: ({ trigger }) => [trigger.id, trigger, 'operate'],
  'event-source': ({ source }) => [source.id, [source.settings, source.paused], 'operate'],
  webhook: ({ state }) => [state.webhook.id, state.webhook, 'operate'],
  'registry-login': ({ login }) => [login.registry, login, 'operate'],
  volume: ({ volume }) =>
    volume.state === 'ready' ? [volume.name, volume.sizeBytes, 'submit', 'operate'] : null,
  'lambda-resource': 'activity',
  file: 'activity',
  instance: 'activity',
  profile: 'activity',
  'run-times': 'activity',
  observation: 'activity',
  deliveries: 'activity',
  'webhook-events': 'activity',
  'array-chunk': 'activity',
  'ended-references': 'activity',
  'network-exception': 'activity',
  certificate: 'activity',
  'acme-account': 'activity',
  'blob-storage': 'activity',
  'cluster-key': 'activity',
  'feature-level': 'activity',
  models: 'activity',
  tokens: 'activity',
  versions: 'activity',
  run: 'history',
  finished: 'history',
  'pinned-run': 'history',
  'expired-runs': 'history',
  segment: 'history',
  release: 'history',
  audit: 'history',
  removal: 'history',
  'tenant-account': 'history',
};
/** Key rotations and a version's first start change these fields. */
const VOLATILE = ['sealed', 'startStatus'];
/** Their rows omit the default tenant. */
const OF_DEFAULT: readonly Row['type'][] = ['task', 'schedule', 'run', 'array', 'instance', 'trigger'];

export const rowsOf = <T extends Row['type']>(rows: readonly Row[], type: T): RowOf<T>[] =>
  rows.filter((row): row is RowOf<T> => row.type === type);

/** Yields each field of a value, at any depth. */
export function* fieldsOf(value: unknown): Generator<readonly [key: string, value: unknown]> {
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return;
  for (const [key, inner] of Object.entries(value)) {
    // What a webhook was told stays on record until it has been told of the end.
    if (key === 'reported') continue;
    yield [key, inner];
    yield* fieldsOf(inner);
  }
}

export function stringsAt(row: Row, path: string): string[] {
  const found = path.split('.').reduce<unknown>((value, key) => Object(value)[key], row);
  return typeof found === 'string' ? [found] : [];
}

export function tenantOfRow(row: Row): string | null {
  if (row.type === 'tenant') return row.tenant.name;
  const [, tenant] =
    fieldsOf(row).find(([key, value]) => key === 'tenant' && typeof value === 'string') ?? [];
  return tenant === undefined ? (OF_DEFAULT.includes(row.type) ? 'default' : null) : String(tenant);
}

/** Whether a row must not refer to anything that was deleted. */
export function isLive(row: Row): boolean {
  if (row.type === 'run') return row.run.finishedAtMs === null;
  if (row.type === 'api-token') return row.token.revokedAtMs === null;
  if (row.type === 'secret-store') return row.store.secrets.length > 0;
  if (row.type === 'volume') return row.volume.state !== 'deleted';
  return READERS[row.type] !== 'history';
}

export function settingsOf(rows: readonly Row[]): Map<string, Setting> {
  const settings = new Map<string, Setting>();
  for (const row of rows) {
    const reader = READERS[row.type] as (row: Row) => Reading | null;
    const reading = typeof reader === 'function' ? reader(row) : null;
    if (reading === null) continue;
    const [key, content, put, remove = put] = reading;
    const tenant = tenantOfRow(row);
    const value = JSON.stringify(content, (name, inner) => (VOLATILE.includes(name) ? undefined : inner));
    settings.set(`${row.type} ${tenant}/${key}`, { tenant, scopes: [put, remove], value });
  }
  return settings;
}

export interface Change {
  readonly key: string;
  readonly tenant: string | null;
  readonly scope: Scope;
}

export function changesOf(before: Settings, after: Settings): Change[] {
  const put = [...after].filter(([key, { value }]) => before.get(key)?.value !== value);
  const removed = [...before].filter(([key]) => !after.has(key));
  return [
    ...put.map(([key, { tenant, scopes }]) => ({ key, tenant, scope: scopes[0] })),
    ...removed.map(([key, { tenant, scopes }]) => ({ key: `${key} (deleted)`, tenant, scope: scopes[1] })),
  ];
}
