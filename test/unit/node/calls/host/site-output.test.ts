/** Where a site ends the lines of its processes' output. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { instanceWorkload } from '../../../../../node/worker/workload.ts';
import { BUDGET, createSite, ORDER } from './site-fixture.ts';

async function setUp(runtime: 'node' | 'http' = 'node') {
  const rig = createSite([0]);
  const deployment = { handler: { runtime, file: 'a', name: 'a' }, dependencies: null };
  rig.site.setBudget({ ...BUDGET, processes: 1, loaded: 1, concurrency: 3 });
  await rig.after(rig.site.setWorkload(instanceWorkload({ ...ORDER, deployment })));
  const process = rig.launched[0] ?? assert.fail();
  const entries = () =>
    rig.logs.splice(0).map(({ requestId, text }) => `${requestId ? 'call' : '-'}: ${text}`);
  return { ...rig, process, entries };
}

test("an unfinished line is logged before a handler's call, at its end, and at the end of the process", async () => {
  const { process, entries, after, call, finish } = await setUp();
  process.print('loading');
  await after(call());
  for (const piece of ['a', ' ', 'b', '\n', 'c']) process.print(piece);
  finish();
  assert.deepEqual(entries(), ['-: loading', 'call: a b\n', 'call: c']);
  process.print('last');
  await after(process.exit());
  assert.deepEqual(entries(), ['-: last']);
});

test('an unfinished line is logged before a gateway takes the pipes', async () => {
  const { process, entries, after, call, finish, lend } = await setUp();
  await after(call());
  await after(finish());
  process.print('idle');
  await after(lend());
  assert.deepEqual([process.isLent, entries()], [true, ['-: idle']]);
});

for (const [runtime, calls] of [
  ['http', 0],
  ['node', 2],
] as const)
  test(`a new call does not split a line that belongs to no call (${runtime})`, async () => {
    const { process, entries, after, call } = await setUp(runtime);
    await after(Array.from({ length: calls }, call));
    process.print('one ');
    await after(call());
    process.print('line\n');
    assert.deepEqual(entries(), ['-: one line\n']);
  });

test('each call resets the limit on the output between calls', async () => {
  const { process, entries, after, call, finish } = await setUp();
  process.print('\n'.repeat(300_000));
  await after(call());
  finish();
  process.print('again\n');
  assert.equal(entries().at(-1), '-: again\n');
});

test('the rest of a line follows its start when calls begin or cease to overlap', async () => {
  const { process, entries, after, call, finish } = await setUp();
  await after(call());
  process.print('a');
  await after(call());
  for (const piece of ['b', 'c\nd\ne']) process.print(piece);
  finish();
  for (const piece of ['f', 'g\n', 'h\n']) process.print(piece);
  assert.deepEqual(entries(), ['call: abc\n', '-: d\n', '-: efg\n', 'call: h\n']);
});

test("a call's unfinished line does not claim the output of the next call", async () => {
  const { process, entries, after, call, finish } = await setUp();
  await after(call());
  process.print('a');
  await after(call());
  finish();
  process.print('b\n');
  assert.deepEqual(entries(), ['call: a', 'call: b\n']);
});
