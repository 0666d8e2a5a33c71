import assert from 'node:assert/strict';
import { createHmac, randomBytes } from 'node:crypto';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { NODE, SQUARES } from './programs.ts';

test('the next master delivers a webhook event that the previous master could not deliver', async () => {
  const secret = randomBytes(32);
  const events: { readonly isSigned: boolean; readonly type: string; readonly id: string }[] = [];
  let status = 500;
  const receiver = createServer(async (request, response) => {
    const { headers } = request;
    const body = await text(request);
    const signed = `${headers['webhook-id']}.${headers['webhook-timestamp']}.${body}`;
    const signature = `v1,${createHmac('sha256', secret).update(signed).digest('base64')}`;
    const { type, data } = JSON.parse(body);
    events.push({ isSigned: signature === headers['webhook-signature'], type, id: data.run_id });
    response.writeHead(status).end();
  });
  await new Promise<void>((resolve) => receiver.listen(0, '127.0.0.1', resolve));
  const url = `http://localhost:${(receiver.address() as AddressInfo).port}/`;
  try {
    await using cluster = await TestCluster.of(3, ['--allow-dial', '127.0.0.0/8']);
    const master = await cluster.master();
    await master.upload('squares.mjs', SQUARES, { command: NODE });
    // The master refuses to create the webhook until all members have reported that they support webhooks.
    await eventually('the webhook', async () => {
      const body = { name: 'ci', url, secret: secret.toString('base64') };
      return (await master.post('/webhooks', body)).status === 201;
    });
    const { json } = await master.post('/submit', {
      function_name: 'squares',
      parameters: { input_size: 4 },
    });
    await eventually('a rejected delivery', () => events.length > 0);
    await master.kill('SIGKILL');
    status = 204;
    const next = await cluster.master();
    await eventually('an accepted delivery', async () => {
      const [webhook] = (await next.get('/webhooks')).json.webhooks;
      return webhook.pending === 0 && webhook.last_sent_at !== null;
    });
    assert.ok(events.length >= 2);
    for (const event of events)
      assert.deepEqual(event, { isSigned: true, type: 'run.succeeded', id: json.run_id });
  } finally {
    receiver.closeAllConnections();
    receiver.close();
  }
});
