import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BlockLedger } from '../../../../../node/master/budgets/ledger.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { masterRig } from './master-rig.ts';

/** A ledger of a new master, which has inherited one block. */
async function setUp() {
  const { report, master, record, dependencies, apply } = masterRig([handlerTask('f')]);
  await report({ f: 1 });
  master().stop();
  const log = { hasQuorum: true };
  const ledger = new BlockLedger({
    ...dependencies,
    async propose(command) {
      await Promise.resolve();
      return log.hasQuorum ? succeed(apply(command)) : fail({ code: 'UNKNOWN' });
    },
  });
  ledger.start();
  const block = record('i1');
  const seen = () => [ledger.blocksOn(block.assignment), ...ledger.ofTask('f').map(({ state }) => state)];
  return { ledger, log, block, record, seen, apply };
}

test('a proposed block counts at once, and is forgotten if it is not committed', async () => {
  const { ledger, log, block, seen } = await setUp();
  for (const hasQuorum of [false, true]) {
    log.hasQuorum = hasQuorum;
    assert.deepEqual(seen(), [1, 'active']);
    const created = ['x', 'y'].map((id) =>
      ledger.create({ ...block, spec: { ...block.spec, id }, state: 'idle' }),
    );
    assert.deepEqual(seen(), [3, 'active', 'idle', 'idle']);
    assert.deepEqual(await Promise.all(created), [hasQuorum, hasQuorum]);
  }
  assert.deepEqual(seen(), [3, 'active', 'idle', 'idle']);
});

test('a block has one change at a time, from its latest generation, and counts until its removal commits', async () => {
  const { ledger, block, record, seen } = await setUp();
  assert.deepEqual(ledger.returning(), []);
  const changes = [ledger.update(block, { state: 'releasing' }), ledger.remove(block)];
  assert.deepEqual(
    [seen(), ledger.isChanging(block), ledger.returning().length],
    [[1, 'releasing'], true, 1],
  );
  assert.deepEqual([await Promise.all(changes), await ledger.remove(block)], [[true, false], false]);
  const removed = ledger.remove(record('i1'));
  assert.deepEqual([seen(), ledger.returning().length], [[1, 'draining'], 1]);
  assert.deepEqual([await removed, seen(), ledger.isChanging(block)], [true, [0], false]);
});

test('a block that commits does not hide another that is still proposed, and an empty block is not counted', async () => {
  const { ledger, block, seen, apply } = await setUp();
  const [x, y] = ['x', 'y'].map((id) => ({ ...block, spec: { ...block.spec, id } }));
  assert.ok(x && y);
  const created = [ledger.create(x), ledger.create({ ...y, state: 'idle', processes: 0 })];
  apply({ type: 'instance-put', instance: x, atMs: 0 });
  assert.deepEqual(seen(), [2, 'active', 'active', 'idle']);
  await Promise.all(created);
});
