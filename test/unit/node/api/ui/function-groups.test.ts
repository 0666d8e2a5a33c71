import assert from 'node:assert/strict';
import { test } from 'node:test';
import { groupRows } from '../../../../../node/api/ui/function-groups.ts';

test('functions are grouped by their own project and stage', () => {
  const functions = [{ name: 'api', version: 1 }];
  const projects = ['a', 'a.staging'].map((tenant) => ({ tenant, name: 'shop', functions }));
  const rows = [
    { tenant: 'a.staging', name: 'api' },
    { tenant: 'a.staging', name: 'tool' },
    { tenant: 'a', name: 'api' },
    { tenant: 'b', name: 'api' },
  ];
  assert.deepEqual(groupRows(rows, projects, [{ tenant: 'a.staging', name: 'staging' }]), [
    ['', [rows[3]]],
    ['shop', [rows[2]]],
    ['shop · staging', [rows[0]]],
    ['staging', [rows[1]]],
  ]);
});
