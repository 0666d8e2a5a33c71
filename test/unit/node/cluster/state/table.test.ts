import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RecordsById, RecordsByName } from '../../../../../node/cluster/state/table.ts';

test('records of two tenants stay apart, even if tenant and name join to the same text', () => {
  const items = [
    { tenant: 'a', name: 'bc' },
    { tenant: 'ab', name: 'c' },
    { tenant: 'a', name: 'c' },
  ];
  const records = new RecordsByName();
  for (const item of items) records.put(item);
  assert.deepEqual(
    items.map((item) => records.named(item)),
    items,
  );
});

test('a table deletes only the records that match, and is empty once it is cleared', () => {
  const items = ['a', 'b'].map((tenant) => ({
    id: tenant,
    tenant,
    name: 'n',
    settings: { tenant, name: 'n' },
  }));
  for (const records of [new RecordsByName(), new RecordsById()]) {
    for (const item of items) records.put(item);
    records.deleteWhere(({ tenant }) => tenant === 'a');
    assert.deepEqual([records.all(), records.isEmpty], [items.slice(1), false]);
    records.clear();
    assert.equal(records.isEmpty, true);
  }
});
