import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FakeNode } from '../../../support/fake-node.ts';
import { bundle } from './command-fixture.ts';

const cache = { class: 'guaranteed', ways: 6, mask: 0xfc000, enforcement: 'unenforced' };
const released = { id: 'aa11223344', version: 2, state: 'active', node: 'alpha', domain: 0, ways: 6 };
const instance = {
  ...released,
  cache,
  calls: 1,
  tenant: 'acme',
  function_name: 'f',
  created_at: '2025-01-31T12:00:00Z',
};
const total = { calls: 10, errors: 0, rejected: 0, cold_starts: 1, p50_ms: 1, p95_ms: 1, p99_ms: 1 };

async function stats(answer: object): Promise<string> {
  await using node = await FakeNode.start({
    'GET /functions/f/stats': [200, { total, unreachable: [], versions: [], ...answer }],
  });
  const { exitCode, stdout, stderr } = await bundle.run(['stats', 'f', '--api', node.url]);
  assert.equal(exitCode, 0, stderr);
  for (const line of stdout.split('\n')) assert.ok(line.length <= 80, line);
  return stdout;
}

test('stats reports whether calls got their guaranteed cache ways, and does not count emulated ways', async () => {
  const answer = { cache: [{ ...cache, calls: 10 }], max_slowdown: 1.05, instances: [instance] };
  const kept = await stats({ ...answer, guarantee: { enforced: 10, emulated: 0, missed: 0 } });
  assert.match(kept, /^protection +exclusive ways for 10 of 10 /m);
  assert.match(kept, /^aa112233 .* guaranteed +6 +fc000 +unenforced$/m);
  const missed = await stats({ ...answer, guarantee: { enforced: 5, emulated: 3, missed: 2 } });
  assert.match(missed, /^protection +exclusive ways for 5 of 10 .*3/m);
});

test('instances shows the finished calls, and those in progress if an instance has several', async () => {
  const listed = async (changes: object): Promise<string> => {
    await using node = await FakeNode.start({
      'GET /instances': [200, { instances: [{ ...instance, ...changes }], unreachable: [] }],
    });
    return (await bundle.run(['instances', '--api', node.url])).stdout;
  };
  assert.match(await listed({ finished_calls: 61 }), /CALLS +MEMORY.*\n.* active +61 +- /);
  assert.match(await listed({ finished_calls: 61, calls: 3 }), /CALLS +BUSY.*\n.* active +61 +3 /);
  assert.match(await listed({}), /CALLS +MEMORY.*\n.* active +- +- /, 'an older node');
});

test('an instance can be stopped by its listed id, unless that is ambiguous or empty', async () => {
  const stuck = { ...instance, id: 'aa99887766', version: null };
  await using node = await FakeNode.start({
    'GET /instances': [
      200,
      { instances: [instance, { ...instance, id: 'aa11223355' }, stuck], unreachable: [] },
    ],
    'DELETE /instances/aa99887766': [200, stuck],
  });
  const run = (...args: string[]) => bundle.run(['instances', ...args, '--api', node.url]);
  assert.match((await run()).stdout, /^aa998877 +f \(deleted\) .* acme$/m);
  for (const [wanted, exitCode] of [
    ['aa112233', 2],
    ['', 2],
    ['bbbbbbbb', 6],
    ['aa9', 6],
    ['aa998877', 0],
  ] as const)
    assert.equal((await run('stop', wanted)).exitCode, exitCode, wanted);
  assert.deepEqual(
    node.seen.map(({ request }) => request).filter((request) => request.startsWith('DELETE')),
    ['DELETE /instances/bbbbbbbb', 'DELETE /instances/aa99887766'],
  );
});
