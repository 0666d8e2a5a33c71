import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FakeNode } from '../../../support/fake-node.ts';
import { bundle } from './command-fixture.ts';

test('the CLI does not send settings or events to an older master that would ignore them', async () => {
  const task = { task_id: 't1', name: 'f', version: 1, tenant: 'default', command: 'sh' };
  await using node = await FakeNode.start({ 'GET /tasks': [200, { tasks: [task], total: 1, next: null }] });
  for (const args of [
    ['task', 'upload', import.meta.filename, '--no-network'],
    ['run', 'f', '1', '--event', '{}'],
  ]) {
    const { exitCode, stderr } = await bundle.run([...args, '--api', node.url]);
    assert.equal(exitCode, 5, stderr);
  }
  assert.deepEqual(
    node.seen.filter(({ request }) => request.startsWith('POST')),
    [],
  );
});
