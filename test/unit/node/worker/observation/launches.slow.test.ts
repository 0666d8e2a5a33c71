import assert from 'node:assert/strict';
import { test } from 'node:test';
import { residentBench } from '../resident-bench.ts';

test('a run is observed in a process of its own, and in a resident one', async () => {
  const seen: string[] = [];
  await using node = await residentBench({
    observe: ({ isOneRun }) => ({
      noteWork: ({ job }) => void seen.push(`${isOneRun ? 'own' : 'resident'} ${job.kind}`),
      end: () => void seen.push('end'),
    }),
  });
  await node.bench.run('', { command: 'sh' });
  await node.run({ ...(await node.define('python')), parameters: '"1"' });
  assert.deepEqual(seen, ['own run', 'end', 'resident run']);
});
