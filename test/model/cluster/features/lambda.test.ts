import assert from 'node:assert/strict';
import { test } from 'node:test';
import { signedHeaders } from '../../../support/lambda/sign.ts';
import { API_PORT } from '../caller.ts';
import { SimulatedCluster } from '../cluster.ts';
import type { SimulatedNode } from '../node.ts';

test('a retried Event creates one run, and signatures are verified during an election', async () => {
  using cluster = await SimulatedCluster.of(3);
  const { api, time } = cluster.first;
  await api.deploy('f', 'exports.handler = () => null;');
  const key = await api.ok('POST', '/tokens', { kind: 'api', aws: true });
  const invoke = (node: SimulatedNode, type: string, id: string) => {
    const url = '/2015-03-31/functions/f/invocations';
    const headers = {
      host: `${node.address}:${API_PORT}`,
      'x-amz-invocation-type': type,
      'amz-sdk-invocation-id': id,
    };
    const signer = { id: key.aws_access_key_id, secret: key.aws_secret_access_key, atMs: time.nowMs() };
    return node.api.request(
      'POST',
      url,
      '{}',
      signedHeaders(signer, { method: 'POST', url, headers, body: '{}' }),
    );
  };
  for (const node of cluster.nodes) assert.equal((await invoke(node, 'Event', 'same')).status, 202);
  assert.equal((await api.ok('GET', '/runs')).total, 1);
  (await cluster.master()).crash();
  for (const node of cluster.up) assert.equal((await invoke(node, 'DryRun', 'dry')).status, 204);
  for (const node of cluster.up) assert.equal((await invoke(node, 'Event', node.name)).status, 202);
});
