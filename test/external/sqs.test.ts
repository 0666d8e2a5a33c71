/** Event sources against ElasticMQ. */

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { AWS_KEYS, ElasticMq } from '../support/elasticmq.ts';
import {
  consumeThroughOperations,
  consumeUnderKills,
  type Json,
  SourceSite,
} from '../support/event-sources.ts';
import { eventually } from '../support/eventually.ts';
import { NO_MAVEN } from '../support/java-server.ts';
import { CONTRACT_MAX_RECEIVES, checkQueueContract } from '../support/queue-contract.ts';

const broker = new ElasticMq();
after(() => broker[Symbol.asyncDispose]());
if (!NO_MAVEN) await broker.start();

const fields = (queue_url: string, more = {}) => ({ sqs: { queue_url }, credentials: AWS_KEYS, ...more });
const emptied = (url: string) => eventually('an empty queue', async () => (await broker.count(url)) === 0);
const bodiesOf = ({ Records }: Json): string[] => Records.map(({ body }: Json) => body);

test('ElasticMQ keeps the contract of the model', { skip: NO_MAVEN }, async () => {
  const { sqs } = broker;
  const dead = await broker.queue('expired.fifo');
  const deadLetterTargetArn = 'arn:aws:sqs:us-east-1:000000000000:expired.fifo';
  const RedrivePolicy = JSON.stringify({ deadLetterTargetArn, maxReceiveCount: CONTRACT_MAX_RECEIVES });
  const QueueUrl = await broker.queue('contract.fifo', { RedrivePolicy });
  const isAccepted = ({ Failed = [] }: Json): boolean => Failed.length === 0;
  await checkQueueContract({
    send: (number, group) =>
      broker.send(QueueUrl, [{ MessageBody: `${number}`, MessageGroupId: `${group}` }]),
    async receive(MaxNumberOfMessages, VisibilityTimeout) {
      const { Messages = [] } = await sqs.receiveMessage({
        QueueUrl,
        MaxNumberOfMessages,
        VisibilityTimeout,
      });
      return Messages.map(({ Body, ReceiptHandle = '' }) => ({
        number: Number(Body),
        receipt: ReceiptHandle,
      }));
    },
    hide: (ReceiptHandle, VisibilityTimeout) =>
      sqs
        .changeMessageVisibilityBatch({ QueueUrl, Entries: [{ Id: '0', ReceiptHandle, VisibilityTimeout }] })
        .then(isAccepted),
    delete: (ReceiptHandle) =>
      sqs.deleteMessageBatch({ QueueUrl, Entries: [{ Id: '0', ReceiptHandle }] }).then(isAccepted),
    deadLetters: () => eventually('a dead letter', async () => (await broker.count(dead)) || false),
    wait: delay,
  });
});

test('an SQS queue', { skip: NO_MAVEN }, async (t) => {
  await using site = await new SourceSite().start();

  await t.test("the CLI's credentials are sealed, and the event is Lambda's", async () => {
    const url = await broker.queue('shape');
    const MessageAttributes = { tag: { DataType: 'Binary', BinaryValue: Buffer.from([0, 255]) } };
    await broker.send(url, [{ MessageBody: '{"é": 12345678901234567890}', MessageAttributes }]);
    const events: Json[] = [];
    site.handle = (event) => void events.push(event);
    site.user.write({
      keys: Object.entries(AWS_KEYS)
        .map((pair) => `export ${pair.join('=')}\r\n`)
        .join(''),
    });
    await site.user.ok('trigger', 'add', 'shape', 'relay', '--sqs', url, '--credentials', 'keys');
    await emptied(url);
    const [{ body, attributes, messageAttributes, eventSource, eventSourceARN }] = events[0].Records;
    assert.deepEqual(
      [
        body,
        attributes.ApproximateReceiveCount,
        messageAttributes.tag.binaryValue,
        eventSource,
        eventSourceARN,
      ],
      ['{"é": 12345678901234567890}', '1', 'AP8=', 'aws:sqs', 'arn:aws:sqs:us-east-1:000000000000:shape'],
    );
    await site.status('shape', ({ succeeded, backlog }) => succeeded === 1 && backlog === 0);
    const shown =
      (await site.user.ok('trigger', 'show', 'shape')) + (await site.user.ok('trigger', '--json'));
    assert.match(shown, /1 succeeded/);
    assert.ok(!(shown + site.cluster.first.logs).includes(AWS_KEYS.AWS_SECRET_ACCESS_KEY));
    const metrics = await (await site.cluster.first.fetch('/metrics')).text();
    assert.match(
      metrics,
      /fsched_trigger_messages_total\{tenant="default",trigger="shape",outcome="succeeded"\} 1/,
    );
    await site.user.ok('trigger', 'remove', 'shape');
  });

  await t.test("only reported messages return, until the queue's redrive policy takes them", async () => {
    const dead = await broker.queue('dead');
    const policy = { deadLetterTargetArn: 'arn:aws:sqs:us-east-1:000000000000:dead', maxReceiveCount: 2 };
    const url = await broker.queue('partial', {
      VisibilityTimeout: '1',
      RedrivePolicy: JSON.stringify(policy),
    });
    await broker.send(url, ['good', 'bad', 'unwanted']);
    const seen: string[] = [];
    site.handle = (event) => {
      seen.push(...bodiesOf(event));
      const bad = event.Records.filter(({ body }: Json) => body === 'bad');
      return { batchItemFailures: bad.map(({ messageId }: Json) => ({ itemIdentifier: messageId })) };
    };
    const filters = [{ body: [{ 'anything-but': 'unwanted' }] }];
    await site.add('partial', fields(url, { report_batch_item_failures: true, filters }));
    await emptied(url);
    assert.deepEqual([seen.sort(), await broker.count(dead)], [['bad', 'bad', 'good'], 1]);
    await site.status('partial', ({ failed, filtered }) => failed === 2 && filtered === 1);
    await site.remove('partial');
  });

  await t.test('a message stays hidden during a call that outlasts its visibility timeout', async () => {
    const url = await broker.queue('slow', { VisibilityTimeout: '4' });
    await broker.send(url, ['slow']);
    let calls = 0;
    site.handle = () => delay(9000, void calls++);
    await site.add('slow', fields(url));
    await emptied(url);
    assert.equal(calls, 1);
    await site.remove('slow');
  });

  await t.test('a missing function uses up no receive count, and a pause leaves messages alone', async () => {
    const url = await broker.queue('waiting', { VisibilityTimeout: '3' });
    await site.user.ok('alias', 'set', 'relay@live', '1');
    await site.add('waiting', fields(url, { function_name: 'relay@live' }));
    await site.status('waiting', ({ state }) => state === 'consuming');
    await site.user.ok('alias', 'remove', 'relay@live');
    await broker.send(url, Array.from({ length: 30 }, String));
    assert.match((await site.status('waiting', ({ state }) => state === 'stalled')).error, /relay@live/);
    await delay(7000);
    const counts: string[] = [];
    site.handle = ({ Records }) =>
      void counts.push(...Records.map((each: Json) => each.attributes.ApproximateReceiveCount));
    await site.user.ok('alias', 'set', 'relay@live', '1');
    await emptied(url);
    assert.deepEqual(counts, Array(30).fill('1'));
    await site.user.ok('trigger', 'pause', 'waiting');
    await site.status('waiting', ({ state, nodes }) => state === 'paused' && nodes.length === 0);
    await broker.send(url, ['later']);
    await delay(1500);
    assert.equal(counts.length, 30);
    await site.user.ok('trigger', 'resume', 'waiting');
    await emptied(url);
    await site.remove('waiting');
  });

  await t.test('a window fills a large batch, within the maximum concurrency', async () => {
    const url = await broker.queue('large');
    await broker.send(
      url,
      Array.from({ length: 125 }, (_, at) => `${at}`),
    );
    let running = 0;
    let most = 0;
    const sizes: number[] = [];
    site.handle = async ({ Records }) => {
      most = Math.max(most, ++running);
      sizes.push(Records.length);
      await delay(300);
      running--;
    };
    await site.add('large', fields(url, { batch_size: 25, batch_window_seconds: 5, max_concurrency: 2 }));
    await emptied(url);
    assert.ok(most <= 2 && Math.max(...sizes) === 25, `${most} calls at once, of ${sizes}`);
    await site.remove('large');
  });

  await t.test(
    'with one receive allowed, a change of credentials or settings loses no held message',
    async () => {
      const dead = await broker.queue('unseen');
      const policy = { deadLetterTargetArn: 'arn:aws:sqs:us-east-1:000000000000:unseen', maxReceiveCount: 1 };
      const url = await broker.queue('held', { RedrivePolicy: JSON.stringify(policy) });
      const seen: string[] = [];
      site.handle = (event) => void seen.push(...bodiesOf(event));
      const window = { batch_size: 100, batch_window_seconds: 300 };
      await site.add('held', fields(url, window));
      await broker.send(
        url,
        Array.from({ length: 30 }, (_, at) => `${at}`),
      );
      await site.status('held', ({ state, backlog }) => state === 'consuming' && backlog === 0);
      await site.add(
        'held',
        fields(url, { ...window, credentials: { ...AWS_KEYS, AWS_ACCESS_KEY_ID: 'next' } }),
      );
      await site.add('held', fields(url));
      await broker.send(url, ['during the stop']);
      await emptied(url);
      assert.deepEqual([seen.length, new Set(seen).size, await broker.count(dead)], [31, 31, 0]);
      await site.remove('held');
    },
  );

  await t.test('long jobs reach the maximum concurrency before the first one ends', async () => {
    const url = await broker.queue('jobs');
    await broker.send(
      url,
      Array.from({ length: 200 }, (_, at) => `${at}`),
    );
    const { promise, resolve } = Promise.withResolvers<void>();
    let started = 0;
    site.handle = () => promise.then(void started++);
    const fromMs = performance.now();
    await site.add('jobs', fields(url, { batch_size: 1, max_concurrency: 100 }));
    await eventually('100 calls', () => started === 100);
    t.diagnostic(`100 calls after ${Math.round(performance.now() - fromMs)} ms`);
    resolve();
    await emptied(url);
    assert.equal(started, 200);
    await site.remove('jobs');
  });

  await t.test(
    "destinations get Lambda's record and dead letter, and a refused message is dropped",
    async () => {
      const records = await broker.queue('records');
      const letters = await broker.queue('letters');
      const variables = Object.entries({ ...AWS_KEYS, AWS_ENDPOINT_URL_SQS: broker.endpoint });
      await site.deploy(
        'failing',
        ...['--on-failure', records, '--dead-letter-queue', 'arn:aws:sqs:us-east-1:000000000000:letters'],
        ...variables.flatMap((pair) => ['--env', pair.join('=')]),
      );
      site.handle = () => Promise.reject(new Error('bell \x07 é'));
      const event = '{"id": 12345678901234567890, "text": "\uffff 😀"}';
      const id = await site.user.ok('submit', 'failing', event);
      const receive = (QueueUrl: string) =>
        eventually(
          'a message',
          async () =>
            (await broker.sqs.receiveMessage({ QueueUrl, MessageAttributeNames: ['All'] })).Messages?.[0],
        );
      const sent = event.replace('\uffff', '\\uffff');
      assert.ok((await receive(records)).Body?.includes(`"requestPayload":${sent},`));
      assert.partialDeepStrictEqual(await receive(letters), {
        Body: sent,
        MessageAttributes: {
          RequestID: { DataType: 'String', StringValue: id },
          ErrorCode: { DataType: 'Number', StringValue: '200' },
          ErrorMessage: { DataType: 'String', StringValue: 'bell \ufffd é' },
        },
      });
      await site.cluster.first.post('/functions/failing/invoke', JSON.stringify('x'.repeat(1024 ** 2 - 2)), {
        prefer: 'respond-async',
      });
      await eventually('two dropped deliveries', async () => {
        const { destinations } = await site.user.json('failed-events', 'failing');
        assert.partialDeepStrictEqual(destinations, Array(2).fill({ pending: 0, delivered: 1, dropped: 1 }));
        return true;
      });
    },
  );

  await t.test('a queue that cannot be used is refused with the cause', async () => {
    const url = await broker.queue('exists');
    for (const [body, cause] of [
      [fields(`${url}-not`), /the queue does not exist/],
      [fields(url, { credentials: {} }), /AWS_ACCESS_KEY_ID/],
      [fields(url.replace('127.0.0.1', '127.0.0.2')), /127\.0\.0\.2 is on a private network/],
    ] as const) {
      const { status, json } = await site.put('refused', body);
      assert.deepEqual([status, cause.test(json.message)], [422, true], json.message);
    }
  });

  await t.test(
    "a SAM template's queue uses the function's variables, and leaves with the project",
    async () => {
      const url = await broker.queue('sam');
      const template = {
        Transform: 'AWS::Serverless-2016-10-31',
        Resources: {
          Jobs: { Type: 'AWS::SQS::Queue' },
          Work: {
            Type: 'AWS::Serverless::Function',
            Properties: {
              Runtime: 'nodejs24.x',
              Handler: 'index.handler',
              InlineCode: 'exports.handler = async () => {};',
              Events: { Jobs: { Type: 'SQS', Properties: { Queue: { 'Fn::GetAtt': ['Jobs', 'Arn'] } } } },
            },
          },
        },
      };
      site.user.write({
        'shop/template.json': JSON.stringify(template),
        secret: AWS_KEYS.AWS_SECRET_ACCESS_KEY,
      });
      const keys = [
        '--env',
        `AWS_ACCESS_KEY_ID=${AWS_KEYS.AWS_ACCESS_KEY_ID}`,
        '--secret-env',
        'AWS_SECRET_ACCESS_KEY=secret',
      ];
      await site.user.ok('deploy', 'shop/template.json', ...keys, '--param', `queue:shop-work-jobs=${url}`);
      await broker.send(url, ['job']);
      await site.status('shop-work-jobs', ({ succeeded }) => succeeded === 1);
      assert.match(
        await site.user.fails(2, 'deploy', 'shop/template.json', ...keys),
        /shop-work-jobs would be removed/,
      );
      await site.user.ok('project', 'delete', 'shop');
      assert.deepEqual((await site.user.json('trigger', 'list')).event_sources, []);
    },
  );
});

test('a FIFO queue loses nothing and keeps its order while nodes and the broker die', {
  skip: NO_MAVEN,
}, async (t) => {
  await using site = await new SourceSite().start(3);
  const url = await broker.queue('numbers.fifo', { VisibilityTimeout: '15' });
  const total = 10_000;
  const all = Array.from({ length: total }, (_, at) => ({
    MessageBody: `${at}`,
    MessageGroupId: `g${at % 200}`,
  }));
  // ElasticMQ sorts the messages that it reloads from disk as those of a standard queue, so their order is not checked.
  // They also disturb the order of new messages in their group. The last fifth is therefore sent once they are gone.
  const early = 0.8 * total;
  let reloaded = 0;
  let seen = 0;
  await broker.send(url, all.slice(0, early));
  const resume = async () => {
    reloaded = early;
    await broker.resume();
    // ElasticMQ reports an empty queue until it has reloaded it.
    await eventually('the reloaded messages', () => seen === early);
    await emptied(url);
    await broker.send(url, all.slice(early));
  };
  await site.add('numbers', fields(url, { paused: true }));
  const options = { name: 'numbers', total, broker: { kill: () => broker.kill(), resume } };
  const ledger = await consumeUnderKills(site, options, (event, each) => {
    for (const { body, attributes } of event.Records)
      each.record(Number(body), body < reloaded ? body : attributes.MessageGroupId);
    seen = each.seen.size;
  });
  await emptied(url);
  assert.deepEqual(ledger.disorder, []);
  t.diagnostic(`${ledger.duplicates} duplicates`);
});

test('a FIFO queue loses nothing through seeded operations and a paused node', {
  skip: NO_MAVEN,
}, async (t) => {
  await using site = await new SourceSite().start(3);
  const url = await broker.queue('operated.fifo', { VisibilityTimeout: '15' });
  const total = 10_000;
  await broker.send(
    url,
    Array.from({ length: total }, (_, at) => ({ MessageBody: `${at}`, MessageGroupId: `g${at % 200}` })),
  );
  const fieldsOf = (round: number) =>
    fields(url, {
      max_concurrency: 8 + (round >> 1),
      credentials: { ...AWS_KEYS, AWS_ACCESS_KEY_ID: `key${round}` },
    });
  const { ledger, plannedDuplicates } = await consumeThroughOperations(
    site,
    { name: 'operated', total, fieldsOf },
    (event, each) => {
      for (const { body, attributes } of event.Records) each.record(Number(body), attributes.MessageGroupId);
    },
  );
  await emptied(url);
  assert.deepEqual([ledger.disorder, plannedDuplicates], [[], 0]);
  assert.ok(ledger.duplicates <= 10 * 10, `${ledger.duplicates} duplicates`);
  t.diagnostic(`${ledger.duplicates} duplicates`);
});
