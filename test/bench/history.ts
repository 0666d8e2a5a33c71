/**
 * Finishes many runs on one real daemon, restarts it, reads every run back, and prints the daemon's memory usage along
 * the way.
 *
 *     npm run bench -- history [--runs 100000] [--execute-every 100]
 *
 * One run in `--execute-every` executes and prints its number. The other runs depend on a failed run, so they are
 * cancelled without starting a process.
 */
import assert from 'node:assert/strict';
import { parseArgs } from 'node:util';
import { TestCluster } from '../support/daemon-process.ts';
import { eventually } from '../support/eventually.ts';
import { TenantCaller } from '../support/tenant-caller.ts';
import { addProbedNode } from './probed-node.ts';

const BATCH = 500;
const READERS = 8;
const { values } = parseArgs({
  options: {
    runs: { type: 'string', default: '100000' },
    'execute-every': { type: 'string', default: '100' },
  },
});
const total = Number(values.runs);
const executes = (index: number): boolean => index % Number(values['execute-every']) === 0;

await using cluster = await TestCluster.create(['--rate-limit', 'none']);
const { node, readMemory } = await addProbedNode(cluster);
await cluster.master();
const api = new TenantCaller(node);

async function report(step: string): Promise<void> {
  const usage = await readMemory();
  const sizes = (['heapUsed', 'external', 'rss'] as const).map(
    (key) => `${key} ${Math.round(usage[key] / 1024 ** 2)} MiB`,
  );
  process.stdout.write(`${step.padEnd(20)} ${sizes.join(', ')}\n`);
}

await api.upload('echo', 'echo "$1"');
await api.upload('fail', 'exit 1');
const { run_id: failed } = await api.ok('POST', '/submit?wait=300', { function_name: 'fail' });
await report('started');

const ids: string[] = [];
while (ids.length < total) {
  const runs = Array.from({ length: Math.min(BATCH, total - ids.length) }, (_, at) => ({
    function_name: 'echo',
    parameters: { input_size: ids.length + at },
    ...(!executes(ids.length + at) && { after: failed }),
  }));
  for (const answer of (await api.ok('POST', '/runs/batch', { runs })).runs)
    ids.push(answer.run_id ?? assert.fail(answer.message));
  await eventually('the batch to finish', async () => {
    const [{ queued, running }] = (await api.ok('GET', '/tenants')).tenants;
    return queued + running === 0;
  });
  if (ids.length % 10_000 === 0) await report(`${ids.length} finished`);
}

await node.kill('SIGKILL');
await node.start();
await cluster.master();
await report('restarted');

const listed: string[] = [];
for (let query: string | null = ''; query !== null;) {
  const page = await api.ok('GET', `/runs?limit=1000${query}`);
  for (const run of page.runs) listed.push(run.run_id);
  query = page.next && `&cursor=${page.next}`;
}
assert.deepEqual(listed.toSorted(), [failed, ...ids].sort());
await report(`${listed.length} listed`);

const unread = ids.entries();
await Promise.all(
  Array.from({ length: READERS }, async () => {
    for (const [index, id] of unread) {
      const { input_size: size, state, result } = await api.ok('GET', `/runs/${id}`);
      assert.deepEqual(
        [size, state, result.stdout],
        executes(index) ? [index, 'succeeded', `${index}\n`] : [index, 'cancelled', ''],
      );
      if ((index + 1) % 20_000 === 0) await report(`${index + 1} read`);
    }
  }),
);
await report('all correct');
