import assert from 'node:assert/strict';
import { test } from 'node:test';
import { problemOf } from '../../../../../node/base/net/amqp-queue-check.ts';

const problem = (code: number, message: string) =>
  problemOf('q', Object.assign(new Error(message), { code }));

// The first two error messages in this test are the ones that RabbitMQ 3.10.8 sends.
test('the queue check concludes that a queue is not a stream only if the broker refuses the stream offset', () => {
  assert.equal(
    problem(
      406,
      "invalid arg 'x-stream-offset' for queue 'q' in vhost '/' of queue type rabbit_classic_queue",
    ),
    null,
  );
  const starting = problem(406, "queue 'queue 'q' in vhost '/'' does not have a replica on the local node");
  for (const each of [starting, problemOf('q', null)]) assert.match(String(each), /is a stream/);
  assert.match(String(problem(403, 'access refused')), /read permission/);
  assert.match(String(problem(406, 'anything else')), /anything else/);
});
