import assert from 'node:assert/strict';
import { test } from 'node:test';
import { presentEvent } from '../../../../../node/api/rest/schemas/webhooks.ts';
import { aRun } from './fixtures.ts';
import { startRest } from './harness.ts';

const SECRET = 'MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw';
const BODY = { name: 'ci', url: 'https://example.com/x?y=1', secret: `whsec_${SECRET}` };

test('webhooks are listed without their secrets', async () => {
  await using rest = await startRest();
  const { json } = await rest.call('GET', '/webhooks');
  const at = '2025-01-31T12:00:00.000Z';
  const ci = {
    name: 'ci',
    url: 'https://example.com/hook',
    function_name: null,
    created_at: at,
    created_by: 'test',
    tenant: null,
    pending: 1,
    last_sent_at: at,
    last_given_up: { run_id: 'r0', at, reason: 'it answered 500' },
    trouble: 'it answered 502',
  };
  assert.deepEqual(json, { webhooks: [ci] });
});

test('a new webhook accepts a base64 secret with or without its prefix, and its name is audited', async () => {
  await using rest = await startRest();
  const { status, text } = await rest.call('POST', '/webhooks', BODY);
  assert.equal(status, 201, text);
  await rest.call('POST', '/webhooks', { ...BODY, secret: SECRET, function_name: 'sort' });
  const [first, second] = rest.backend.webhookRequests;
  assert.deepEqual(Buffer.from(first?.secret ?? []).toString('base64'), SECRET);
  assert.deepEqual(second?.secret, first?.secret);
  assert.deepEqual([first?.url, first?.functionName, second?.functionName], [BODY.url, null, 'sort']);
  assert.deepEqual(
    rest.backend.auditEvents.map(({ action, subject }) => [action, subject]),
    [
      ['POST /webhooks', 'ci'],
      ['POST /webhooks', 'ci'],
    ],
  );
  assert.equal((await rest.call('DELETE', '/webhooks/ci')).status, 200);
  assert.equal((await rest.call('DELETE', '/webhooks/none')).status, 404);
});

test('an invalid webhook URL or secret is refused without echoing the secret', async () => {
  await using rest = await startRest();
  for (const changes of [
    { url: 'example.com' },
    { url: 'ftp://example.com' },
    { url: 'file:///etc/passwd' },
    { url: 'https://user:password@example.com' },
    { url: `https://example.com/${'x'.repeat(2048)}` },
    { secret: 'too-short-a-secret' },
    { secret: undefined },
    { secret: undefined, events: 'runs' },
    { format: 'slack' },
    { events: 'heartbeat', function_name: 'sort' },
  ]) {
    const refused = await rest.call('POST', '/webhooks', { ...BODY, ...changes });
    assert.equal(refused.status, 400, `${JSON.stringify(changes)}: ${refused.text}`);
    assert.doesNotMatch(refused.text, /too-short|password/);
  }
  assert.deepEqual(rest.backend.webhookRequests, []);
});

test('a webhook event has the final state and the summary of the run', () => {
  const event = JSON.parse(presentEvent(aRun('r1', { state: 'failed' }), { functionName: 'sort' }));
  assert.deepEqual([event.type, event.timestamp], ['run.failed', '2025-01-31T12:00:00.040Z']);
  assert.deepEqual([event.data.run_id, event.data.state, event.data.result], ['r1', 'failed', undefined]);
});
