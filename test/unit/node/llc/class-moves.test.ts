/** The mask writes with which guaranteed classes change places. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { CallSpan } from '../../../../node/llc/classes/types.ts';
import { domainState } from '../../../support/builders/ways.ts';
import { call, guaranteed, host, observed, unownedWays } from './classes-rig.ts';
import { Rig } from './partitions-rig.ts';

/** Renews the claim of class a, which moves it behind b. Returns the classes in the order of their writes. */
async function swap({ needOfB = 2, failing = '' }): Promise<string[]> {
  await using rig = new Rig();
  let onWrite = (_path: string): void => {};
  const claim = { need: 2, ways: 2 };
  const claims = new Map([
    ['a', claim],
    ['b', { ...claim, need: needOfB }],
  ]);
  const fs = {
    ...observed(rig, () => {}),
    write: async (path: string) => onWrite(path),
  };
  const unowned = await unownedWays(rig, new Map([[0, 0xfff]]), { claims }, fs);
  const fit = () =>
    unowned.fit(
      [domainState()],
      () => 0,
      async () => {},
    );
  for (const key of claims.keys()) await unowned.classes.create('guaranteed', key);
  await fit();
  const groups = unowned.classes.guaranteed;
  const written: string[] = [];
  onWrite = (path) => {
    const { key } = groups.find(({ name }) => path.startsWith(name)) ?? assert.fail(path);
    written.push(key);
    if (key === failing) throw new Error('refused');
  };
  claims.delete('a');
  claims.set('a', claim);
  await fit();
  assert.ok(!groups.some((group) => unowned.isMoving(0, group)));
  return written;
}

test('the class with the newer claim makes room, unless the other is idle', async () => {
  assert.deepEqual(await swap({}), ['a', 'b', 'a']);
  assert.deepEqual(await swap({ needOfB: 0 }), ['b', 'a', 'b']);
});

test('a class that a failed write has removed is not written again', async () => {
  assert.deepEqual(await swap({ failing: 'a' }), ['a', 'b']);
});

test('a call that arrives while its class moves keeps a guarantee of half the cache', async () => {
  await using rig = new Rig();
  let onWrite = async (): Promise<void> => {};
  const node = await rig.node(
    'node-a',
    observed(rig, () => onWrite()),
  );
  const blue = await host(rig, node, guaranteed(5, 'blue'));
  await call(await host(rig, node, guaranteed(2, 'red')));
  await node.maintain();
  await call(blue);
  let span: CallSpan | Promise<CallSpan> | undefined;
  onWrite = async () => {
    span ??= blue.member.beginCall();
  };
  await node.maintain();
  assert.equal((await span)?.end().class, 'guaranteed');
});
