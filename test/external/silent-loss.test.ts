/**
 * The clients of outside systems behind a proxy that stops forwarding, with their real timeouts. The times that this
 * prints are those of the table in docs/internals/failures.md.
 */

import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import { Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { describe, it, type TestContext } from 'node:test';
import { getJsonBy, postBy, sendRequest } from '../../node/base/net/http-client.ts';
import { judgeBy } from '../../node/base/net/permit.ts';
import { systemClock as clock, systemRandom as random } from '../../node/base/os/adapters.ts';
import { KEY_FETCH_LIMITS } from '../../node/calls/entries/authorizers/signing-keys.ts';
import { OtlpLogs } from '../../node/calls/logs/otlp-logs.ts';
import { Consumer } from '../../node/calls/sources/consumer.ts';
import { KafkaClient } from '../../node/calls/sources/kafka/client.ts';
import { KafkaSource } from '../../node/calls/sources/kafka/source.ts';
import { connectRabbit } from '../../node/calls/sources/rabbitmq/source.ts';
import { connectSqs } from '../../node/calls/sources/sqs/source.ts';
import type { Source, SourceContext } from '../../node/calls/sources/types.ts';
import { openS3 } from '../../node/cluster/store/blobs/s3-client.ts';
import type { BrokerCredentials } from '../../protocols/schema/event-source.ts';
import type { SourceFields } from '../../protocols/schema/event-source-fields.ts';
import { aPermit } from '../support/builders/permits.ts';
import { eventually } from '../support/eventually.ts';
import { KEYS, startQueue } from '../support/fake-sqs.ts';
import { NO_MAVEN } from '../support/java-server.ts';
import { Kafka } from '../support/kafka.ts';
import { listenOnFreePort } from '../support/local-server.ts';
import { startLogCollector } from '../support/log-collector.ts';
import { LossyProxy } from '../support/lossy-proxy.ts';
import { MockS3 } from '../support/mock-s3.ts';
import { PASSWORD, RabbitMq, WITHOUT_RABBITMQ } from '../support/rabbitmq.ts';
import { silentLogger } from '../support/silent-logger.ts';
import { returns, settingsOf } from '../unit/node/calls/sources/fixtures.ts';

Object.assign(process.env, KEYS, { AWS_EC2_METADATA_DISABLED: 'true' });

const LOOPBACK = aPermit({ allowed: ['127.0.0.1'] });
const LARGE = 'x'.repeat(4000);

async function proxyFor(address: string) {
  const url = new URL(address);
  const proxy = await LossyProxy.to(Number(url.port));
  url.port = String(proxy.port);
  return Object.assign(proxy, { url });
}

async function timed<T>(t: TestContext, what: string, work: Promise<T>): Promise<T> {
  const fromMs = performance.now();
  const result = await work;
  t.diagnostic(`${what} after ${Math.round((performance.now() - fromMs) / 1000)} s`);
  return result;
}

interface Broker {
  readonly proxy: LossyProxy;
  readonly fields: SourceFields;
  readonly credentials: BrokerCredentials;
  connect(context: SourceContext): Source | Promise<Source>;
  send(text: string): unknown;
}

/** A consumer must outlive the loss of its connections, and report a network that drops large packets. */
async function checkConsumer(t: TestContext, { proxy, fields, credentials, connect, send }: Broker) {
  const settings = settingsOf(fields);
  const events: string[] = [];
  const consumer = new Consumer(settings, 1, {
    connect: async (_, onProblem) => connect({ settings, credentials, onProblem, createdAtMs: 0, clock }),
    call: async (event) => returns(events.push(event)),
    memory: { add() {}, remaining: () => Number.POSITIVE_INFINITY },
    credentials,
    clock,
    random,
  });
  const deliver = async (text: string): Promise<void> => {
    await send(text);
    await eventually(text, () => events.some((event) => event.includes(text) || event.includes(btoa(text))));
  };
  const problem = () => consumer.report().error ?? consumer.report().blocked[0]?.error;
  void consumer.run();
  t.after(() => consumer.stop());
  await deliver('first message');
  proxy.silence();
  await timed(t, 'delivered again', deliver('second message'));
  await eventually('a healthy consumer', () => !problem());
  proxy.drops = (bytes, direction) => direction === 'back' && bytes.length > LARGE.length;
  await send(LARGE);
  t.diagnostic(await timed(t, 'reported', eventually('a report', problem)));
  assert.equal(events.filter((event) => event.length > LARGE.length).length, 0);
}

describe('silent loss', { concurrency: true }, () => {
  it('SQS', async (t) => {
    using queue = await startQueue();
    using proxy = await proxyFor(queue.sqs.queue_url);
    await checkConsumer(t, {
      proxy,
      fields: { sqs: { queue_url: proxy.url.href } },
      credentials: KEYS,
      connect: (context) => connectSqs(context.settings.sqs ?? assert.fail(), context),
      send: (text) => queue.messages.add(text),
    });
  });

  it('RabbitMQ', { skip: WITHOUT_RABBITMQ }, async (t) => {
    await using broker = await RabbitMq.create();
    await broker.start();
    const channel = await broker.channel();
    await channel.assertQueue('jobs');
    using proxy = await proxyFor(broker.url);
    await checkConsumer(t, {
      proxy,
      fields: { rabbitmq: { url: `amqp://127.0.0.1:${proxy.port}`, queue: 'jobs' } },
      credentials: { AMQP_USERNAME: 'fsched', AMQP_PASSWORD: PASSWORD },
      connect: (context) => connectRabbit(context.settings.rabbitmq ?? assert.fail(), context),
      send: (text) => channel.sendToQueue('jobs', Buffer.from(text)),
    });
  });

  it('Kafka', { skip: NO_MAVEN }, async (t) => {
    await using broker = new Kafka();
    await broker.start();
    await broker.topic('jobs');
    using proxy = await proxyFor(`tcp://${broker.broker}`);
    // The broker names its own address, so the proxy must take that place. The test's producer and the proxy bypass it.
    let isSending = false;
    const { connect } = Socket.prototype;
    t.mock.method(Socket.prototype, 'connect', function (this: Socket, ...args: unknown[]) {
      const options = Object(Array.isArray(args[0]) ? args[0][0] : args[0]);
      if (Number(options.port) === proxy.target && !options.allowHalfOpen && !isSending)
        options.port = proxy.port;
      return Reflect.apply(connect, this, args);
    });
    await checkConsumer(t, {
      proxy,
      fields: { kafka: { brokers: [broker.broker], topic: 'jobs', start: 'earliest' } },
      credentials: {},
      connect(context) {
        const topic = context.settings.kafka ?? assert.fail();
        return new KafkaSource(topic, context, new KafkaClient(topic, {}, clock));
      },
      async send(text) {
        isSending = true;
        await broker.send('jobs', [{ value: Buffer.from(text) }]);
        isSending = false;
      },
    });
  });

  it('S3', async (t) => {
    using bucket = await MockS3.start();
    using proxy = await proxyFor(bucket.endpoint);
    const store = await openS3({ bucket: 'b', endpoint: proxy.url.origin, region: 'us-east-1' });
    t.after(() => store.close());
    await store.put('first', Buffer.from(LARGE));
    proxy.silence();
    await timed(t, 'stored again', store.put('second', Buffer.from(LARGE)));
    assert.equal(bucket.objects.has('second'), true);
    proxy.drops = (bytes) => bytes.length > 1400;
    await timed(t, 'failed', assert.rejects(store.put('third', Buffer.from(LARGE))));
  });

  it('the export of logs', async (t) => {
    await using collector = await startLogCollector();
    using proxy = await proxyFor(collector.url);
    await using logs = new OtlpLogs(
      { endpoint: proxy.url.origin, resource: {} },
      { clock, logger: silentLogger },
    );
    const write = (text: string): void =>
      logs.addEntry(
        { tenant: 'default', name: 'f' },
        { atMs: 1, version: 1, requestId: null, stream: 'stdout', text },
      );
    write('first');
    await eventually('the first record', () => collector.records.length > 0);
    proxy.silence();
    write('second');
    await timed(
      t,
      'ended',
      eventually('the export', () => logs.dropped + collector.records.length > 1),
    );
    write('third');
    await eventually('a later record', () => collector.records.some(({ body }) => body === 'third'));
  });

  it('webhooks, signing keys and registries', async (t) => {
    const server = createServer((_request, response) => {
      response.write('[');
      setTimeout(() => response.end(`"${LARGE}"]`), 100);
    });
    t.after(() => server.close().closeAllConnections());
    const port = await listenOnFreePort(server);
    using proxy = await proxyFor(`http://127.0.0.1:${port}`);
    proxy.drops = (bytes) => bytes.length > 1400;
    assert.equal((await postBy({ timeoutMs: 1000 }, LOOPBACK)(proxy.url.href, {}, LARGE)).ok, false);
    assert.equal((await getJsonBy(KEY_FETCH_LIMITS)(proxy.url.href, LOOPBACK)).ok, false);
    const download = sendRequest(
      proxy.url,
      { headers: {}, signal: t.signal, idleMs: 1000 },
      judgeBy(LOOPBACK),
    );
    await assert.rejects(download.then(buffer));
  });
});
