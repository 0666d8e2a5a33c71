/** The logs and statistics of direct calls on a real daemon, through the command line. */
import assert from 'node:assert/strict';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { startLogCollector } from '../../support/log-collector.ts';

const HANDLER = `def handler(event, context):
    print("order", event["id"])
    if event["id"] == 2: raise ValueError("Out of stock")
`;

test('logs and statistics are exported, survive a restart, and are deleted with their function', async () => {
  await using collector = await startLogCollector();
  await using cluster = await TestCluster.of(1, ['--otlp-logs-endpoint', collector.url]);
  const node = cluster.first;
  const deploy = async (): Promise<string> => {
    const headers = { 'content-type': 'application/octet-stream' };
    const { sha256 } = (await node.request('/files', { method: 'POST', headers, body: HANDLER })).json;
    return (await node.post('/functions', { sha256, file_name: 'shop.py', name: 'shop' })).json.task_id;
  };
  const taskId = await deploy();
  for (const id of [1, 2]) await node.post('/functions/shop/invoke', { id });
  const { cursor } = (await node.get('/functions/shop/logs')).json;
  const exported = await eventually('an exported entry', async () =>
    collector.records.find(({ body }) => String(body).includes('order 1')),
  );
  assert.deepEqual([exported['faas.name'], exported['log.iostream']], ['shop', 'stdout']);
  await eventually('the failure and the statistics', async () => {
    await node.get('/functions/shop/stats?since=2020-01-01T00:00:00Z');
    const calls = collector.records.reduce((sum, record) => sum + Number(record['fsched.calls'] ?? 0), 0);
    return calls === 2 && collector.records.some(({ severityText }) => severityText === 'ERROR');
  });

  await node.kill('SIGTERM');
  await node.start();
  await eventually(
    'a call after the restart',
    async () => (await node.post('/functions/shop/invoke', { id: 3 })).status === 200,
  );
  const texts = async (query: string): Promise<string> =>
    (await node.get(`/functions/shop/logs?${query}`)).json.entries
      .map(({ text }: { text: string }) => text)
      .join('');
  assert.equal(await texts(`cursor=${cursor}`), 'order 3\n');
  assert.equal(await texts('until=2020-01-01T00:00:00Z'), '');
  assert.equal((await node.get('/functions/shop/logs?since=yesterday')).status, 400);
  const { total } = (await node.get('/functions/shop/stats')).json;
  assert.deepEqual([total.calls, total.errors], [3, 1]);
  using user = new FunctionUser(node);
  const found = await user.json('logs', '--function', 'shop', '--since', '1h', '--search', 'ORDER 1');
  assert.equal(found.text, 'order 1\n');
  assert.deepEqual((await user.json('stats', 'shop', '--since', '2d')).total, total);
  assert.match(
    await (await node.fetch('/metrics')).text(),
    /^fsched_function_logs_dropped_total{reason="disk"} 0$/m,
  );

  await user.ok('task', 'delete', taskId, '--force');
  await eventually('no files', async () => (await readdir(join(node.dataDir, 'function-logs'))).length === 0);
  await deploy();
  assert.equal(await texts(''), '');
  assert.equal((await node.get('/functions/shop/stats')).json.total.calls, 0);
});
