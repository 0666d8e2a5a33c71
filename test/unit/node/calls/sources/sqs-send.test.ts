import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { createServer } from 'node:http';
import { test } from 'node:test';
import { sendToQueue } from '../../../../../node/calls/sources/sqs/send.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { aPermit } from '../../../../support/builders/permits.ts';
import { serveLocally } from '../../../../support/local-server.ts';

test('a connection to a queue is reused only under an equal permit', async () => {
  process.env.AWS_EC2_METADATA_DISABLED = 'true';
  let connections = 0;
  const reply = JSON.stringify({ MD5OfMessageBody: hash('md5', 'body') });
  await using server = await serveLocally(
    createServer((_, response) => response.end(reply)).on('connection', () => connections++),
  );
  const send = async (tenant: string, rules: string[]) => {
    const sending = {
      use: { tenant, purpose: 'events' } as const,
      queue: { queueUrl: `${server.url}/1/jobs`, region: 'eu-north-1', unwrap: null },
      credentials: { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'key' },
      message: { body: 'body', attributes: {} },
    };
    assert.deepEqual(await sendToQueue(sending, aPermit({ rules: [{ tenant, rules }] })), succeed(undefined));
  };
  await send('acme', ['127.0.0.1']);
  await send('acme', ['127.0.0.1']);
  assert.equal(connections, 1, 'an equal permit');
  await send('beta', ['127.0.0.1']);
  assert.equal(connections, 2, 'another tenant');
  await send('acme', ['127.0.0.0/8']);
  assert.equal(connections, 3, 'changed rules');
});
