import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ReleaseTable } from '../../../../../node/cluster/state/project-releases.ts';
import { KEPT_RELEASES } from '../../../../../protocols/schema/project.ts';

const SHOP = { tenant: 'a', name: 'shop' };

function keptOf(count: number, bytes: number): number[] {
  const table = new ReleaseTable();
  const content = { functions: [], schedules: [], eventSources: [], routeSet: null };
  for (let number = 1; number <= count; number++)
    table.put({ tenant: 'a', project: 'shop', number, by: 'x'.repeat(bytes), atMs: 0, content });
  const restored = new ReleaseTable();
  for (const row of table.rows()) restored.restore(row);
  assert.deepEqual(restored.all(), table.all());
  return table.of(SHOP).map(({ number }) => number);
}

test('releases are bounded by their number and size, but the previous one stays', () => {
  assert.equal(keptOf(25, 10).length, KEPT_RELEASES.count);
  assert.equal(keptOf(25, 10).at(-1), 25);
  assert.deepEqual(keptOf(9, Math.floor(0.3 * KEPT_RELEASES.bytes)), [7, 8, 9]);
  assert.deepEqual(keptOf(9, KEPT_RELEASES.bytes), [8, 9]);
});
