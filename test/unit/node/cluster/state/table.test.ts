import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RecordsByName } from '../../../../../node/cluster/state/table.ts';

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
