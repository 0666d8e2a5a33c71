/**
 * Checks that benchmarking does not slow a batch on a node without cache allocation. Two copies of a pointer chase run
 * in alternating batches, and only one copy is benchmarked. Needs a C compiler and valgrind.
 *
 *     npm run bench -- no-harm [--kib 20000] [--rounds 5] [--profiler cachegrind]
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { median } from '../../protocols/schema/statistics.ts';
import { AS_SHIPPED, TestCluster } from '../support/daemon-process.ts';

const { values } = parseArgs({
  options: {
    kib: { type: 'string', default: '20000' },
    rounds: { type: 'string', default: '5' },
    profiler: { type: 'string', default: 'cachegrind' },
  },
});
const RUNS = 4 * availableParallelism();
const size = { input_size: Number(values.kib) };

await using cluster = await TestCluster.of(1, [
  ...AS_SHIPPED,
  '--llc',
  'unenforced',
  '--llc-geometry',
  '16x2MiB',
]);
const node = await cluster.master();
const binary = join(node.dataDir, '..', 'chase');
execFileSync('cc', ['-O2', '-o', binary, join(import.meta.dirname, './research/functions/pointer_chase.c')]);
const call = async (name: string) => ({
  ...size,
  command: 'env',
  task_id: await node.upload(name, readFileSync(binary)),
});
const plain = await call('plain');
const profiled = await call('profiled');
const benchmark = await node.post('/controller/task/benchmark', { ...profiled, profiler: values.profiler });
assert.equal(benchmark.status, 200, JSON.stringify(benchmark.json));

async function batchSeconds(body: object): Promise<number> {
  const startMs = performance.now();
  const replies = await Promise.all(
    Array.from({ length: RUNS }, () => node.post('/controller/task/run', { ...body, unmeasured: true })),
  );
  for (const { json } of replies) assert.equal(json.result?.state, 'succeeded', JSON.stringify(json));
  return (performance.now() - startMs) / 1000;
}

const ratios: number[] = [];
for (let round = 0; round < Number(values.rounds); round++) {
  const before = await batchSeconds(plain);
  const after = await batchSeconds(profiled);
  console.log(`${RUNS} runs: ${before.toFixed(2)} s without a benchmark, ${after.toFixed(2)} s with one`);
  ratios.push(after / before);
}
console.log(`median ratio ${median(ratios).toFixed(2)} (goal: at most 1.10)`);
