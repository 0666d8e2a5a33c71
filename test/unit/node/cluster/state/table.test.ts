import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RecordsByName } from '../../../../../node/cluster/state/table.ts';
import { aVolume } from '../../../../support/builders/volumes.ts';

test('records of two tenants stay apart, even if tenant and name join to the same text', () => {
  const items = [
    aVolume({ tenant: 'a', name: 'bc' }),
    aVolume({ tenant: 'ab', name: 'c' }),
    aVolume({ tenant: 'a', name: 'c' }),
  ];
  const records = new RecordsByName('volume', 'volume');
  for (const item of items) records.put(item);
  assert.deepEqual(
    items.map((item) => records.named(item)),
    items,
  );
  records.deleteWhere(({ tenant }) => tenant === 'a');
  assert.deepEqual(records.rows(), [{ type: 'volume', volume: items[1] }]);
});
