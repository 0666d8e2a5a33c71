import assert from 'node:assert/strict';
import { test } from 'node:test';
import { toTriggerRequest } from '../../../../../node/api/rest/schemas/triggers.ts';
import type { ApiError } from '../../../../../node/calls/http/errors.ts';

const read = (url: string) =>
  toTriggerRequest({ name: 't', function_name: 'f', queue: 'q', url }, 'default', 'root');

test('a queue trigger accepts broker URLs in the forms that other AMQP clients use', () => {
  for (const rest of [
    '',
    '/',
    '//',
    '/%2F',
    '//shop',
    '/shop?heartbeat=30',
    '?heartbeat=0',
    '//?heartbeat=0',
  ])
    assert.equal(read(`amqp://me:secret@broker:5672${rest}`).settings.url, `amqp://broker:5672${rest}`);
});

test('the error for an invalid broker URL names the faulty part, and never the password', () => {
  for (const [url, cause] of [
    ['amqp://me:secret@broker?connection_attempts=3', /"connection_attempts"/],
    ['amqp://me:secret@broker?heartbeat=-1', /heartbeat .* 0/],
    ['amqp://me:secret@broker/a/b', /%2F/],
    ['amqp://me:1?secret@broker', /percent-encoded/],
    ['amqp://me:1/secret@broker', /percent-encoded/],
  ] as const)
    assert.throws(
      () => read(url),
      ({ code, message }: ApiError) =>
        code === 'BAD_REQUEST' && cause.test(message) && !message.includes('secret'),
      url,
    );
});
