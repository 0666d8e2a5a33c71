import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createState } from '../../../../../node/cluster/state/registry.ts';
import { RELATIONS } from '../../../../../node/cluster/state/relations.ts';
import { Row } from '../../../../../node/cluster/state/snapshot.ts';
import { StateStore } from '../../../../../node/cluster/state/state-store.ts';
import type { Table } from '../../../../../node/cluster/state/table.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';

const TABLES: Record<string, Table> = createState();

/** The tables that have a field in their row schemas, although they declare no such relation. */
function undeclared(
  field: string,
  declaresNone: (relations: (typeof RELATIONS)[number]) => boolean,
): string[] {
  const rows = Row.anyOf.filter((row) => JSON.stringify(row).includes(`"${field}":{`));
  const hasField = (table: string): boolean =>
    rows.some((row) => TABLES[table]?.rowTypes.includes(row.properties.type.const));
  return RELATIONS.filter(declaresNone)
    .map(({ table }) => table)
    .filter(hasField);
}

test('a table declares the secrets, tenants and functions that its row schemas contain', () => {
  // A block has the spec of a typical call, without secrets. A run loses its secrets when it finishes.
  assert.deepEqual(
    undeclared('sealed', ({ secrets }) => secrets === 'none'),
    ['blocks', 'archive'],
  );
  // The audit trail outlives the tenants that it names.
  assert.deepEqual(
    undeclared('tenant', ({ ofTenant }) => ofTenant === 'cluster-wide'),
    ['audit'],
  );
  assert.deepEqual(
    undeclared('functionName', ({ references }) => references === 'none'),
    [],
  );
});

test('a cluster is in use once a user has stored anything', () => {
  const commands: Command[] = [
    { type: 'domain-grant-put', grant: { pattern: 'a.test', tenant: 'default', createdAtMs: 1 } },
  ];
  for (const command of commands) {
    const stateStore = new StateStore();
    stateStore.applyDecoded({ type: 'feature-level', level: SUPPORTED_LEVEL, members: [] }, 1);
    assert.ok(stateStore.isEmpty);
    assert.ok(stateStore.applyDecoded(command, 2).ok);
    assert.ok(!stateStore.isEmpty, command.type);
  }
});
