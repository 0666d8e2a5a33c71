import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import { test } from 'node:test';
import { toMessage } from '../../../../../node/calls/sources/sqs/records.ts';
import { connectSqs, SqsSource } from '../../../../../node/calls/sources/sqs/source.ts';
import { compileFilter } from '../../../../../protocols/schema/event-filter.ts';
import { MAX_EVENT_BYTES } from '../../../../../protocols/schema/invocation.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { listenOnFreePort } from '../../../../support/local-server.ts';
import { SQS, settingsOf } from './fixtures.ts';

const DENIED = { name: 'AccessDenied', $metadata: { httpStatusCode: 403 } };
const NEVER = new AbortController().signal;

async function open(count: number, fields = {}, Body = 'x') {
  const clock = new FakeClock();
  const settings = settingsOf({ sqs: SQS, ...fields });
  const openedAtMs = clock.monotonicMs();
  const waiting = Array.from({ length: count }, (_, at) => ({
    MessageId: `m${at}`,
    ReceiptHandle: `${at}`,
    Body,
  }));
  const world = {
    log: [] as string[],
    problems: [] as string[],
    /** The time and the wait in seconds of each receive. */
    polls: [] as string[],
    denied: '',
    error: DENIED as object,
    Failed: [] as object[],
  };
  // biome-ignore lint/suspicious/noExplicitAny: any command
  const send = async ({ constructor: { name }, input }: any) => {
    if (world.denied && name.startsWith(world.denied)) throw world.error;
    if (name.startsWith('Get'))
      return { Attributes: { VisibilityTimeout: '30', ApproximateNumberOfMessages: `${waiting.length}` } };
    if (name.startsWith('Receive')) {
      world.polls.push(`${clock.monotonicMs() - openedAtMs}:${input.WaitTimeSeconds}`);
      return { Messages: waiting.splice(0, input.MaxNumberOfMessages) };
    }
    const handles = input.Entries.map(({ ReceiptHandle }: { ReceiptHandle: string }) => ReceiptHandle);
    world.log.push(
      `${name.startsWith('Delete') ? 'delete' : `hide ${input.Entries[0].VisibilityTimeout}`}: ${handles}`,
    );
    return { Failed: world.Failed };
  };
  const context = {
    settings,
    credentials: {},
    createdAtMs: 0,
    clock,
    onProblem: (text: string) => world.problems.push(text),
  };
  const source = new SqsSource(settings.sqs ?? assert.fail(), context, { send, destroy() {} });
  assert.deepEqual(await source.backlog(), { messages: count, partitions: null });
  return { clock, world, source };
}

test('a batch stays hidden until it is settled, and only its successes are deleted', async () => {
  for (const [blame, last] of [
    ['call', []],
    ['nobody', ['hide 0: 1']],
  ] as const) {
    const { clock, world, source } = await open(3);
    const batch = (await source.next(NEVER)) ?? assert.fail();
    await clock.pass(10_000);
    await batch.settle({ ids: new Set(['m1']), cause: '', blame });
    await clock.pass(60_000);
    assert.deepEqual(
      [world.log, batch.isFull, await source.next(NEVER)],
      [['hide 30: 0,1,2', 'delete: 0,2', ...last], false, null],
    );
  }
});

test('an entry that SQS itself has failed is sent three times', async () => {
  const { world, source } = await open(2);
  world.Failed = [{ Id: '1', Code: 'InternalError', SenderFault: false }];
  await (await source.next(NEVER))?.settle(null);
  assert.deepEqual([world.log, world.problems.length], [['delete: 0,1', 'delete: 1', 'delete: 1'], 1]);
});

test('after a pause beyond the visibility timeout, only a FIFO batch is revoked, and no message is touched', async () => {
  for (const suffix of ['', '.fifo']) {
    const { clock, world, source } = await open(1, { sqs: { queue_url: SQS.queue_url + suffix } });
    const batch = (await source.next(NEVER)) ?? assert.fail();
    for (const pauseMs of [29_000, 29_000]) await clock.block(pauseMs);
    assert.equal(batch.isRevoked?.(), false);
    await clock.block(30_000);
    assert.equal(batch.isRevoked?.(), suffix !== '');
    await batch.settle({ ids: new Set(['m0']), cause: '', blame: 'nobody' });
    assert.ok(!world.log.includes('hide 0: 0'));
  }
});

test('after a slow poll, a FIFO batch is revoked unless its messages can still be hidden', async () => {
  for (const Failed of [[], [{ Code: 'ReceiptHandleIsInvalid' }]]) {
    const { clock, world, source } = await open(1, { sqs: { queue_url: `${SQS.queue_url}.fifo` } });
    world.Failed = Failed;
    const polled = source.next(NEVER);
    clock.advance(31_000);
    assert.deepEqual([(await polled)?.isRevoked?.(), world.log], [Failed.length > 0, ['hide 30: 0']]);
  }
});

test('a window collects several receives, up to the batch size or its end', async () => {
  const { clock, world, source } = await open(27, { batch_size: 25, batch_window_seconds: 1 });
  const batch = (await source.next(NEVER)) ?? assert.fail();
  await batch.settle(null);
  assert.deepEqual(
    [JSON.parse(source.eventOf(batch.messages)).Records.length, batch.isFull, world.log.length],
    [25, true, 3],
  );
  const rest = source.next(NEVER);
  await settled();
  await clock.pass(1000);
  assert.equal((await rest)?.messages.length, 2);
});

test('a denied action is named, and a lost message handle is reported without ending the connection', async () => {
  const { clock, world, source } = await open(2, { batch_size: 1 });
  world.Failed = [{ Code: 'ReceiptHandleIsInvalid' }];
  await source.check();
  const first = await source.next(NEVER);
  const second = await source.next(NEVER);
  await first?.settle(null);
  await clock.pass(10_000);
  assert.match(
    world.problems.join('|'),
    /^messages that succeeded.*ReceiptHandleIsInvalid\|messages in progress[^|]*$/,
  );
  for (const action of ['ChangeMessageVisibility', 'GetQueueAttributes', 'DeleteMessage']) {
    world.denied = action;
    await assert.rejects(
      source.check(),
      new RegExp(`sqs:${action} failed: the credentials lack this permission`),
    );
  }
  await assert.rejects(second?.settle(null) ?? assert.fail(), /DeleteMessage/);
  world.denied = 'Receive';
  await assert.rejects(source.next(NEVER), /ReceiveMessage/);
  assert.equal(await source.next(AbortSignal.abort()), null);
  world.error = Object.assign(new SyntaxError('not JSON'), { $metadata: { httpStatusCode: 503 } });
  await assert.rejects(source.next(NEVER), /ReceiveMessage failed: HTTP 503, with a body/);
  Object.assign(world.error, { $metadata: DENIED.$metadata });
  await assert.rejects(source.next(NEVER), /credentials are wrong, or lack this permission/);
});

test("a notification is unwrapped into its service's event, and anything else fails", () => {
  const unwrapped = (unwrap: 's3' | 'sns' | 'eventbridge', body: unknown) => {
    const Body = typeof body === 'string' ? body : JSON.stringify(body);
    const { json, problem } = toMessage(
      { MessageId: 'm', Body },
      { queueUrl: 'q', region: 'r', unwrap },
      'arn',
    );
    return problem === undefined ? json : 'failed';
  };
  const s3 = '{"Records": [{"eventSource": "aws:s3"}]}';
  const bridge = '{"detail-type": "a", "n": 12345678901234567890}';
  const sns = {
    Type: 'Notification',
    Message: s3,
    SigningCertURL: 'c',
    UnsubscribeURL: 'https://a/?SubscriptionArn=s',
  };
  assert.deepEqual(
    [
      unwrapped('s3', s3),
      unwrapped('s3', sns),
      unwrapped('s3', { Event: 's3:TestEvent' }),
      unwrapped('eventbridge', bridge),
    ],
    [s3, s3, null, bridge],
  );
  const Sns = {
    Type: 'Notification',
    Message: s3,
    Subject: null,
    MessageAttributes: {},
    SigningCertUrl: 'c',
    UnsubscribeUrl: sns.UnsubscribeURL,
  };
  assert.deepEqual(JSON.parse(String(unwrapped('sns', sns))).Records, [
    { EventSource: 'aws:sns', EventVersion: '1.0', EventSubscriptionArn: 's', Sns },
  ]);
  for (const kind of ['s3', 'sns', 'eventbridge'] as const)
    for (const body of [
      'text',
      { Records: [{}] },
      { Type: 'Notification' },
      { ...sns, Type: 'SubscriptionConfirmation' },
    ])
      assert.equal(unwrapped(kind, body), 'failed');
});

test('only the messages of a FIFO queue have an order', () => {
  const keyIn = (queueUrl: string) =>
    toMessage({ Attributes: { MessageGroupId: 'g' } }, { queueUrl, region: 'r', unwrap: null }, 'arn')
      .orderKey;
  assert.deepEqual([keyIn('q.fifo'), keyIn('q')], ['g', null]);
});

test("a request is signed for the queue's region, with the given key and session token", async () => {
  process.env.AWS_EC2_METADATA_DISABLED = 'true';
  let seen = '';
  await using server = createServer(({ headers }, response) => {
    seen = `${headers['x-amz-security-token']} ${headers.authorization}`;
    response.end('{}');
  });
  const queueUrl = `http://127.0.0.1:${await listenOnFreePort(server)}/1/jobs`;
  const credentials = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'key', AWS_SESSION_TOKEN: 'session' };
  const context = {
    credentials,
    settings: settingsOf(),
    createdAtMs: 0,
    onProblem: assert.fail,
    clock: new FakeClock(),
  };
  const source = connectSqs({ queueUrl, region: 'eu-north-1', unwrap: null }, context);
  await source.backlog();
  assert.match(seen, /^session AWS4-HMAC-SHA256 Credential=id\/\d+\/eu-north-1\/sqs\//);
  source.setCredentials?.({ AWS_ACCESS_KEY_ID: 'next', AWS_SECRET_ACCESS_KEY: 'key' });
  await source.backlog().finally(() => source.close());
  assert.match(seen, /^undefined AWS4-HMAC-SHA256 Credential=next\//);
});

test('no poll outlasts the window, and its last second is polled once', async () => {
  const { clock, world, source } = await open(1, { batch_window_seconds: 1 });
  const batch = source.next(NEVER);
  await settled();
  await clock.block(50);
  await clock.pass(950);
  assert.deepEqual([(await batch)?.messages.length, world.polls], [1, ['0:5', '0:1', '50:0']]);
});

test('a window ends early once its messages fill an event, or a receive fails', async () => {
  const window = { batch_size: 30, batch_window_seconds: 9 };
  const large = await open(30, window, 'x'.repeat(Math.ceil(MAX_EVENT_BYTES / 20)));
  assert.equal((await large.source.next(NEVER))?.messages.length, 20);
  const { world, source } = await open(30, window);
  const batch = source.next(NEVER);
  world.denied = 'Receive';
  assert.equal((await batch)?.messages.length, 10);
});

test('an unwrapped message is the whole event of a call of its own', async () => {
  const event = '{"detail-type": "a"}';
  const { source } = await open(1, { sqs: { ...SQS, unwrap: 'eventbridge' } }, event);
  const { messages } = (await source.next(NEVER)) ?? assert.fail();
  assert.deepEqual([source.maxPerCall, source.eventOf(messages)], [1, event]);
  assert.equal((await open(0)).source.maxPerCall, Number.POSITIVE_INFINITY);
});

test('a binary attribute is passed as base64, and a text one as it is', () => {
  const MessageAttributes = {
    b: { DataType: 'Binary', BinaryValue: Uint8Array.of(255) },
    s: { DataType: 'String', StringValue: 'é' },
  };
  const { json } = toMessage({ MessageAttributes }, { queueUrl: 'q', region: 'r', unwrap: null }, 'arn');
  assert.partialDeepStrictEqual(JSON.parse(json ?? '').messageAttributes, {
    b: { dataType: 'Binary', binaryValue: '/w==' },
    s: { dataType: 'String', stringValue: 'é' },
  });
});

test('a filter drops a body of the other format, even if it asks for a missing field', () => {
  const queue = { queueUrl: 'http://sqs.test/1/q', region: 'r', unwrap: null };
  const bodies = ['text', '[info] text', '{"a":1}', '{"b":1}', '[1]'];
  const passing = (pattern: object) => {
    const filter = compileFilter(pattern, ['body', 'awsRegion']);
    assert.ok(filter.ok);
    return bodies.filter((Body) => filter.value(toMessage({ Body }, queue, 'arn').fields()));
  };
  assert.deepEqual(passing({ body: { a: [{ exists: false }] } }), ['{"b":1}', '[1]']);
  assert.deepEqual(passing({ body: ['text', { exists: false }] }), ['text']);
  assert.deepEqual(passing({ awsRegion: ['r'] }), bodies);
});
