import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  arnOfQueue,
  queueOfArn,
  toSourceFields,
  toSourceSettings,
} from '../../../../../protocols/schema/event-source-fields.ts';
import { fromMapping, toMapping } from '../../../../../protocols/schema/event-source-mapping.ts';
import { KAFKA, SQS, settingsOf, TARGET } from './fixtures.ts';

const RABBIT = { url: 'amqp://broker', queue: 'jobs' };
const ARN = 'arn:aws:sqs:eu-west-1:111122223333:jobs';
const SERVERS = {
  SelfManagedEventSource: { Endpoints: { KAFKA_BOOTSTRAP_SERVERS: KAFKA.brokers } },
  Topics: ['jobs'],
};

test("the defaults are Lambda's, and settings convert back to the same fields", () => {
  const all = [{ sqs: SQS }, { kafka: KAFKA }, { rabbitmq: RABBIT }].map((fields) => settingsOf(fields));
  assert.deepEqual(
    all.map(({ batchSize, batchWindowMs, maxConcurrency }) => [batchSize, batchWindowMs, maxConcurrency]),
    [
      [10, 0, null],
      [100, 500, null],
      [100, 500, 1],
    ],
  );
  assert.deepEqual(
    [all[0]?.sqs?.region, all[1]?.kafka?.group, all[1]?.kafka?.start],
    ['eu-west-1', 'fsched.default.jobs', 'earliest'],
  );
  for (const settings of all) assert.deepEqual(settingsOf(toSourceFields(settings)), settings);
});

test('fields that contradict each other are refused with the rule', () => {
  const fifo = { queue_url: `${SQS.queue_url}.fifo` };
  for (const [fields, rule] of [
    [{}, /exactly one/],
    [{ sqs: SQS, kafka: KAFKA }, /exactly one/],
    ...['jobs', 'ftp://a/b', 'https://a/', 'https://u:p@a/b'].map(
      (queue_url) => [{ sqs: { queue_url } }, /queue URL/] as const,
    ),
    [{ sqs: SQS, batch_size: 11, batch_window_seconds: 0.9 }, /window of at least/],
    [{ sqs: fifo, batch_size: 11 }, /FIFO/],
    [{ sqs: fifo, batch_window_seconds: 1 }, /FIFO/],
    [{ sqs: { ...SQS, unwrap: 's3' }, report_batch_item_failures: true }, /unwrapped/],
    [{ sqs: SQS, filters: [{ value: ['a'] }] }, /under "body"/],
    [{ sqs: SQS, filters: [{ body: ['a'.repeat(4096)] }] }, /4096/],
    ...['broker', 'a:0', 'a:65536', 'a/b:1'].map(
      (broker) => [{ kafka: { ...KAFKA, brokers: [broker] } }, /HOST:PORT/] as const,
    ),
    [{ kafka: { ...KAFKA, max_retries: 1 } }, /need each other/],
    [{ kafka: { ...KAFKA, dead_letter_topic: 'dead' } }, /need each other/],
    [{ kafka: { ...KAFKA, max_retries: 1, dead_letter_topic: 'jobs' } }, /must differ/],
    [{ rabbitmq: { ...RABBIT, url: 'amqp://me:pw@broker' } }, /without credentials/],
    [{ rabbitmq: RABBIT, report_batch_item_failures: true }, /RabbitMQ/],
  ] as const) {
    const outcome = toSourceSettings(TARGET, fields);
    assert.match(outcome.ok ? 'accepted' : outcome.error, rule, JSON.stringify(fields));
  }
  settingsOf({ sqs: SQS, batch_size: 11, batch_window_seconds: 1 });
  settingsOf({ kafka: { ...KAFKA, brokers: ['[::1]:65535'] } });
});

test("an ARN names a queue at the function's endpoint", () => {
  const urlOf = (variables = {}, arn = ARN) => queueOfArn(arn, variables)?.queue_url;
  assert.deepEqual(
    [
      urlOf(),
      urlOf({ AWS_ENDPOINT_URL: 'http://a/' }),
      urlOf({ AWS_ENDPOINT_URL: 'http://a', AWS_ENDPOINT_URL_SQS: 'http://b' }),
    ],
    [SQS.queue_url, 'http://a/111122223333/jobs', 'http://b/111122223333/jobs'],
  );
  for (const arn of [ARN, 'arn:aws-cn:sqs:cn-north-1:1:a.fifo', 'arn:aws-us-gov:sqs:us-gov-west-1:1:a'])
    assert.equal(
      arnOfQueue(settingsOf({ sqs: { queue_url: String(urlOf({}, arn)) } }).sqs ?? assert.fail()),
      arn,
    );
});

test('a mapping comes back as it was given', () => {
  const common = {
    BatchSize: 5,
    MaximumBatchingWindowInSeconds: 2,
    FunctionResponseTypes: ['ReportBatchItemFailures'],
  } as const;
  for (const mapping of [
    {
      ...common,
      EventSourceArn: ARN,
      ScalingConfig: { MaximumConcurrency: 3 },
      FilterCriteria: { Filters: [{ Pattern: '{"body":["a"]}' }] },
    },
    {
      ...common,
      ...SERVERS,
      StartingPosition: 'LATEST',
      SelfManagedKafkaEventSourceConfig: { ConsumerGroupId: 'g' },
      SourceAccessConfigurations: [{ Type: 'SASL_SCRAM_256_AUTH' }],
      MaximumRetryAttempts: 0,
      DestinationConfig: { OnFailure: { Destination: 'kafka://dead' } },
    },
  ]) {
    const fields = fromMapping({ ...mapping, Enabled: false }, {});
    assert.ok(fields.ok && fields.value.paused && fields.value.kafka?.tls !== false);
    assert.deepEqual(toMapping(settingsOf(fields.value)), mapping);
  }
});

test('a mapping can start at a time, bisect, keep records of any age, and present a certificate', () => {
  const kept = {
    StartingPosition: 'AT_TIMESTAMP',
    StartingPositionTimestamp: 1.5,
    BisectBatchOnFunctionError: true,
  };
  const SourceAccessConfigurations = [{ Type: 'CLIENT_CERTIFICATE_TLS_AUTH' }];
  const fields = fromMapping(
    { ...SERVERS, ...kept, MaximumRecordAgeInSeconds: -1, SourceAccessConfigurations },
    {},
  );
  const settings = settingsOf(fields.ok ? fields.value : assert.fail(fields.error));
  assert.partialDeepStrictEqual(settings.kafka, {
    start: 'earliest',
    startAtMs: 1500,
    bisect: true,
    tls: true,
  });
  assert.partialDeepStrictEqual(toMapping(settings), kept);
  assert.deepEqual(settingsOf(toSourceFields(settings)), settings);
});

test('what a mapping cannot have here is refused by name', () => {
  for (const [mapping, name] of [
    [{ EventSourceArn: 'arn:aws:kinesis:eu-west-1:1:stream/a' }, /not supported/],
    [{ EventSourceArn: ARN, StartingPosition: 'LATEST' }, /StartingPosition/],
    [{ EventSourceArn: ARN, FilterCriteria: { Filters: [{ Pattern: '{' }] } }, /Pattern/],
    [{ SelfManagedEventSource: SERVERS.SelfManagedEventSource }, /Topics/],
    [{ ...SERVERS, StartingPosition: 'AT_TIMESTAMP' }, /StartingPosition/],
    [{ ...SERVERS, StartingPositionTimestamp: 1 }, /AT_TIMESTAMP/],
    [{ ...SERVERS, MaximumRecordAgeInSeconds: 60 }, /MaximumRecordAgeInSeconds/],
    [{ EventSourceArn: ARN, BisectBatchOnFunctionError: true }, /Bisect/],
    [{ ...SERVERS, SourceAccessConfigurations: [{ Type: 'IAM_AUTH' }] }, /IAM_AUTH/],
    [{ ...SERVERS, DestinationConfig: { OnFailure: { Destination: ARN } } }, /kafka:/],
  ] as const) {
    const outcome = fromMapping(mapping, {});
    assert.match(outcome.ok ? 'accepted' : outcome.error, name);
  }
});

test("a topic's mapping has an access configuration only with TLS or a login", () => {
  const accessOf = (tls: boolean) =>
    toMapping(settingsOf({ kafka: { ...KAFKA, tls } })).SourceAccessConfigurations;
  assert.deepEqual([accessOf(false), accessOf(true)], [undefined, [{ Type: 'SERVER_ROOT_CA_CERTIFICATE' }]]);
});

test("a queue in AWS's China partition has that partition's domain", () => {
  assert.equal(
    queueOfArn('arn:aws-cn:sqs:cn-north-1:1:q', {})?.queue_url,
    'https://sqs.cn-north-1.amazonaws.com.cn/1/q',
  );
});
