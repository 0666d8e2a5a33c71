/** Calls from the gateway of one node to the gateway of another. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { Agent, request } from 'node:http';
import { json } from 'node:stream/consumers';
import { test } from 'node:test';
import { type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { gatewaysOf } from '../../support/gateways.ts';

const HANDLER = `def handler(event, context):
    print("from", context.aws_request_id)
    return event
`;
const BURST = 16;

async function metric(node: DaemonProcess, name: string): Promise<number> {
  const lines = (await (await node.fetch('/metrics')).text()).split('\n');
  return Number(lines.find((line) => line.startsWith(`${name} `))?.split(' ')[1] ?? 0);
}
const pathOf = (node: DaemonProcess, path: string) =>
  metric(node, `fsched_gateway_calls_total{path="${path}"}`);
const COUNTED = 'fsched_invocation_duration_seconds_count{tenant="default",function="f",outcome="success"}';

test('a busy function is called from gateway to gateway, counted once, and survives the loss of the link', {
  timeout: 600_000,
}, async () => {
  await using cluster = await TestCluster.of(2, ['--gateways', '1']);
  const [entry = assert.fail(), host = assert.fail()] = cluster.nodes;
  using user = new FunctionUser(entry);
  await entry.post(`/cluster/workers/${entry.peer}/drain`, { drained: true });
  user.write({ 'f.py': HANDLER });
  await user.ok('deploy', 'f.py', '--max-instances', '1');
  const ids: string[] = [];
  const agent = new Agent({ keepAlive: true });
  using _ = { [Symbol.dispose]: () => agent.destroy() };
  const call = async (n: number) => {
    const headers = { authorization: `Bearer ${entry.apiToken}` };
    const sent = request(`${entry.rest}/functions/f/invoke`, { method: 'POST', headers, agent }).end(`${n}`);
    const [response] = await once(sent, 'response');
    assert.deepEqual([response.statusCode, await json(response)], [200, n]);
    ids.push(response.headers['fsched-request-id']);
  };
  const untilSent = async () => {
    const earlier = await pathOf(entry, 'sent');
    while ((await pathOf(entry, 'sent')) < earlier + 100)
      for (let round = 0; round < 10; round++)
        await Promise.all(Array.from({ length: BURST }, (_, n) => call(n)));
  };
  await untilSent();
  await eventually('all reports', async () => (await metric(entry, COUNTED)) >= ids.length);
  assert.deepEqual([await metric(entry, COUNTED), await metric(host, COUNTED)], [ids.length, 0]);
  await eventually(
    'the calls on the host',
    async () => (await pathOf(host, 'received')) === (await pathOf(entry, 'sent')),
  );
  const { entries } = (await entry.get(`/functions/f/logs?request_id=${ids.at(-1)}`)).json;
  assert.equal(entries.map((each: { text: string }) => each.text).join(''), `from ${ids.at(-1)}\n`);

  process.kill(gatewaysOf(host.pid)[0] ?? assert.fail(), 'SIGKILL');
  await eventually('the failure', async () => (await metric(host, 'fsched_gateway_failures_total')) === 1);
  await untilSent();
  assert.equal(await host.kill('SIGTERM'), 0);
});
