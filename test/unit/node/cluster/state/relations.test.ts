import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createState } from '../../../../../node/cluster/state/registry.ts';
import { RELATIONS } from '../../../../../node/cluster/state/relations.ts';
import { Row } from '../../../../../node/cluster/state/snapshot.ts';
import { StateStore } from '../../../../../node/cluster/state/state-store.ts';
import type { Table } from '../../../../../node/cluster/state/table.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { apiTokenOf, memberOf, peerId } from '../../../../support/builders/entities.ts';
import { aRoute, aRouteSet } from '../../../../support/builders/routes.ts';
import { arraySpec } from './fixtures.ts';

const TABLES: Record<string, Table> = createState();

/** The tables whose row schemas have the field, although their declaration denies the relation. */
function denying(field: string, relation: 'secrets' | 'ofTenant' | 'references', denial: string): string[] {
  const rows = Row.anyOf.filter((row) => JSON.stringify(row).includes(`"${field}":{`));
  const hasField = (table: string): boolean =>
    rows.some((row) => TABLES[table]?.rowTypes.includes(row.properties.type.const));
  return RELATIONS.flatMap((each) => (each[relation] === denial && hasField(each.table) ? each.table : []));
}

test('a table declares the secrets, tenants and functions that its row schemas contain', () => {
  // A block has the spec of a typical call, without secrets. A run loses its secrets when it finishes.
  assert.deepEqual(denying('sealed', 'secrets', 'none'), ['blocks', 'archive']);
  // The audit trail outlives the tenants that it names.
  assert.deepEqual(denying('tenant', 'ofTenant', 'cluster-wide'), ['audit']);
  assert.deepEqual(denying('functionName', 'references', 'none'), []);
});

test("a backup's summary can name each record whose secrets only the user can enter again", () => {
  const unnamed = RELATIONS.flatMap(({ table, secrets }) =>
    secrets === 'none' || secrets.label ? [] : table,
  );
  assert.deepEqual(unnamed, ['runs', 'arrays', 'acmeAccounts', 'certificates']);
});

test('a route set or project names a function also beside others', () => {
  const callee = { tenant: 'default', name: 'a', isTarget: ({ functionName = '' }) => functionName === 'a' };
  const records = {
    routeSets: aRouteSet({ routes: ['a', 'b'].map((functionName) => aRoute('GET /', { functionName })) }),
    projects: { name: 'mall', functions: [{ name: 'a' }, { name: 'b' }] },
  };
  for (const [name, record] of Object.entries(records)) {
    const references = RELATIONS.find(({ table }) => table === name)?.references;
    assert.ok(typeof references === 'object' && references.names(record, callee), name);
  }
});

test('a join may discard only what the cluster fills by itself, or what ends with a task', () => {
  const discarded = RELATIONS.filter(
    ({ isUserData, ofTenant }) => !isUserData && ofTenant !== 'ends-with-task',
  );
  assert.equal(
    discarded.map(({ table }) => table).join(' '),
    'versions clusterKeys models audit blobStorage restoration blocks networkExceptions acmeAccounts certificates',
  );
});

test('a cluster is in use once it has a second member, or a user has stored anything', () => {
  const contents = { functions: [], schedules: [], hasRoutes: false };
  const project = { tenant: 'default', name: 'mall', revision: 'r', deployedAtMs: 1, ...contents };
  const commands: Command[] = [
    { type: 'domain-grant-put', grant: { pattern: 'a.test', tenant: 'default', createdAtMs: 1 } },
    { type: 'tenant-put', tenant: { name: 'acme', weight: 1, limits: NO_LIMITS, createdAtMs: 1 } },
    { type: 'api-token-put', token: apiTokenOf('t'), replaces: null },
    { type: 'member-put', member: memberOf(peerId('second')) },
    { type: 'array-create', array: arraySpec() },
    { type: 'project-put', project, replaces: null, tasks: [], schedules: [], aliases: [], routeSet: null },
  ];
  for (const command of commands) {
    const stateStore = new StateStore();
    stateStore.applyDecoded({ type: 'feature-level', level: SUPPORTED_LEVEL, members: [] }, 1);
    stateStore.applyDecoded({ type: 'member-put', member: memberOf(peerId('founder')) }, 2);
    assert.ok(stateStore.isEmpty);
    assert.ok(stateStore.applyDecoded(command, 3).ok);
    assert.ok(!stateStore.isEmpty, command.type);
  }
});
