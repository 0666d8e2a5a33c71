/** Two real daemons that each have one CPU. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readAllowedCpus } from '../../../node/llc/cpu-list.ts';
import { deployCopies } from '../../bench/traffic/testbed.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';

const [one, other] = (await readAllowedCpus()) ?? [];
const pinnedTo = (cpu: number | undefined) => ['taskset', '--cpu-list', String(cpu)];

test('a second node takes calls of quiet functions that together saturate the first', {
  skip: other === undefined && 'needs two CPUs',
}, async () => {
  await using cluster = await TestCluster.create();
  const entry = await cluster.add([], undefined, pinnedTo(one));
  await cluster.untilVoters(1);
  const names = await deployCopies(entry, 4);
  const statuses = new Set<number>();
  const call = async (name: string): Promise<number> => {
    const { status, json } = await entry.post(`/functions/${name}/invoke`, { cpu_ms: 100 });
    statuses.add(status);
    return json.cpu;
  };
  assert.deepEqual(new Set(await Promise.all(names.map(call))), new Set([one]));
  await cluster.join([], undefined, pinnedTo(other));

  // Each function has one call at a time, which its process on the first node can always take.
  const moved = new Set<string>();
  let isOver = false;
  const clients = names.map(async (name) => {
    while (!isOver) if ((await call(name)) === other) moved.add(name);
  });
  try {
    await eventually('a call on the second node', async () => moved.size > 0);
  } finally {
    isOver = true;
    await Promise.all(clients);
  }
  assert.deepEqual(statuses, new Set([200]));
});
