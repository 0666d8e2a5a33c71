import assert from 'node:assert/strict';
import { test } from 'node:test';
import { planOf, read, refusal, serverless } from './read.ts';
import { arn, lambda, ref, resource, samFunction, template } from './templates.ts';

const ARN = 'arn:aws:sqs:eu-west-1:111122223333:jobs';
const URL = 'https://sqs.eu-west-1.amazonaws.com/111122223333/jobs';
const KEYS = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret' };
const QUEUE = { queue_url: URL, region: 'eu-west-1' };

const sam = (Type: string, Properties: object, Variables: object = KEYS) =>
  template({
    Jobs: resource('SQS::Queue'),
    Work: samFunction({
      AutoPublishAlias: 'live',
      Environment: { Variables },
      Events: { In: { Type, Properties } },
    }),
  });
const service = (...events: object[]) =>
  serverless(
    [`environment: ${JSON.stringify(KEYS)}`, `events: ${JSON.stringify(events)}`],
    ['runtime: nodejs20.x'],
  );
const effectOf = (...given: Parameters<typeof read>) => {
  const { plan, findings, questions } = read(...given);
  assert.deepEqual([plan?.sources, questions], [undefined, []]);
  return findings
    .filter(({ path }) => /events|mapping/i.test(path))
    .map(({ effect }) => effect)
    .join('|');
};

test("SAM's SQS event calls the alias, with all of its settings", () => {
  const properties = {
    Queue: arn('Jobs'),
    BatchSize: 20,
    MaximumBatchingWindowInSeconds: 2,
    Enabled: false,
    FunctionResponseTypes: ['ReportBatchItemFailures'],
    ScalingConfig: { MaximumConcurrency: 4 },
    FilterCriteria: { Filters: [{ Pattern: '{"body": ["a"]}' }] },
  };
  const { plan, findings } = read(sam('SQS', properties), { answers: { 'Jobs.Arn': ARN } });
  assert.deepEqual(plan?.sources, [
    {
      name: 'shop-work-in',
      function_name: `${plan?.functions[0]?.name}@live`,
      sqs: QUEUE,
      batch_size: 20,
      paused: true,
      batch_window_seconds: 2,
      report_batch_item_failures: true,
      max_concurrency: 4,
      filters: [{ body: ['a'] }],
    },
  ]);
  assert.deepEqual(
    findings.map(({ path }) => path),
    ['Jobs'],
  );
  const named = planOf(sam('SQS', properties), { answers: { 'queue:shop-work-in': 'http://a/b' } });
  assert.deepEqual(named.sources?.[0]?.sqs, { queue_url: 'http://a/b' });
});

test('an event that cannot be connected is listed with the remedy, and the function still deploys', () => {
  assert.match(
    effectOf(sam('SQS', { Queue: arn('Jobs') })),
    /Jobs\.Arn.*--param queue:shop-work-in=QUEUE_URL/,
  );
  assert.match(effectOf(sam('SQS', { Queue: ARN }, {})), /AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY/);
  assert.match(effectOf(sam('SQS', { Queue: ARN, BatchSize: 20 })), /batch window/);
  assert.match(effectOf(sam('SQS', { Queue: ARN, BatchSize: 0 })), /batch_size/);
  assert.match(effectOf(sam('SQS', { Queue: ARN, BatchSize: 'many' })), /BatchSize: expected a number/);
  assert.match(effectOf(sam('S3', { Bucket: 'b' })), /--param queue:shop-work-in=QUEUE_URL/);
  assert.match(effectOf(sam('Kinesis', { Stream: 's' })), /not supported/);
  const kafka = { KafkaBootstrapServers: ['b:1'], Topics: ['t'] };
  assert.match(
    effectOf(sam('SelfManagedKafka', { ...kafka, SchemaRegistryConfig: { a: 1 } })),
    /schema registry/,
  );
  assert.match(
    effectOf(sam('SelfManagedKafka', { ...kafka, SourceAccessConfigurations: [{ Type: 'BASIC_AUTH' }] })),
    /KAFKA_PASSWORD/,
  );
});

test('a notification comes from the queue that the user names', () => {
  const unwrapOf = (text: string, name: string) =>
    planOf(text, { answers: { [`queue:${name}`]: URL } }).sources?.[0]?.sqs?.unwrap;
  const events = [
    ['S3', {}],
    ['SNS', {}],
    ['SNS', { SqsSubscription: true }],
    ['EventBridgeRule', {}],
  ] as const;
  assert.deepEqual(
    events.map(([type, properties]) => unwrapOf(sam(type, properties), 'shop-work-in')),
    ['s3', 'sns', null, 'eventbridge'],
  );
  assert.equal(unwrapOf(service({ s3: 'bucket' }), 'shop-dev-fn-s3-1'), 's3');
  assert.equal(
    unwrapOf(service({ eventBridge: { pattern: { source: ['a'] } } }), 'shop-dev-fn-eventbridge-1'),
    'eventbridge',
  );
});

test('a disabled rule gives a paused trigger, also if a reference disables it', () => {
  const isPaused = (text: string, name: string) =>
    planOf(text, { answers: { [`queue:${name}`]: URL } }).sources?.[0]?.paused;
  for (const [type, properties, paused] of [
    ['EventBridgeRule', { State: 'DISABLED' }, true],
    ['EventBridgeRule', { State: 'ENABLED' }, false],
    ['CloudWatchEvent', { Enabled: false }, true],
    ['SNS', { SqsSubscription: { Enabled: false } }, true],
    ['SNS', { SqsSubscription: true }, false],
  ] as const)
    assert.equal(isPaused(sam(type, properties), 'shop-work-in'), paused, JSON.stringify(properties));
  for (const enabled of [true, false]) {
    const rule = service({ eventBridge: { pattern: {}, enabled: `\${self:custom.on, ${enabled}}` } });
    assert.equal(isPaused(rule, 'shop-dev-fn-eventbridge-1'), !enabled);
  }
});

test('a named queue replaces a reference that is the whole event', () => {
  for (const type of ['sqs', 'sns']) {
    const answers = { [`queue:shop-dev-fn-${type}-1`]: URL };
    assert.equal(planOf(service({ [type]: arn('Jobs') }), { answers }).sources?.[0]?.sqs?.queue_url, URL);
  }
});

test("the Serverless Framework's events and plain mappings are read alike", () => {
  const kafka = {
    topic: 't',
    bootstrapServers: ['b:1'],
    startingPosition: 'LATEST',
    consumerGroupId: 'g',
    accessConfigurations: { serverRootCaCertificate: 'a' },
  };
  const sqs = {
    arn: ARN,
    batchSize: 3,
    functionResponseType: 'ReportBatchItemFailures',
    filterPatterns: [{ body: ['a'] }],
  };
  const { plan, findings } = read(service({ sqs: ARN }, { kafka }, { sqs }));
  const topic = { brokers: ['b:1'], topic: 't', start: 'latest', group: 'g', tls: true };
  assert.partialDeepStrictEqual(plan?.sources, [
    { name: 'shop-dev-fn-sqs-1', sqs: QUEUE, report_batch_item_failures: false },
    { name: 'shop-dev-fn-kafka-1', kafka: topic },
    {
      name: 'shop-dev-fn-sqs-2',
      sqs: QUEUE,
      batch_size: 3,
      report_batch_item_failures: true,
      filters: [{ body: ['a'] }],
    },
  ]);
  assert.deepEqual(
    findings.map(({ path }) => path),
    ['functions.fn.events[1].kafka.accessConfigurations.serverRootCaCertificate'],
  );
  const plain = (properties: object) =>
    template({
      Table: resource('DynamoDB::Table'),
      Fn: lambda({ Environment: { Variables: { ...KEYS, AWS_ENDPOINT_URL: 'http://local' } } }),
      Mapping: resource('Lambda::EventSourceMapping', { FunctionName: ref('Fn'), ...properties }),
    });
  assert.equal(
    planOf(plain({ EventSourceArn: ARN })).sources?.[0]?.sqs?.queue_url,
    'http://local/111122223333/jobs',
  );
  const servers = {
    SelfManagedEventSource: { Endpoints: { KafkaBootstrapServers: ['b:1'] } },
    Topics: ['t'],
    MaximumRetryAttempts: -1,
  };
  assert.partialDeepStrictEqual(planOf(plain(servers)).sources, [
    { name: 'shop-mapping', kafka: { topic: 't', tls: false, max_retries: null } },
  ]);
  assert.match(
    effectOf(plain({ EventSourceArn: { 'Fn::GetAtt': ['Table', 'StreamArn'] } })),
    /not supported/,
  );
});

test('fsched.json refuses a trigger that is wrong', () => {
  const file = (jobs: object) => JSON.stringify({ functions: { work: { triggers: { jobs } } } });
  const options = { file: 'fsched.json' };
  assert.deepEqual(planOf(file({ sqs: QUEUE }), options).sources, [
    { sqs: QUEUE, name: 'jobs', function_name: 'work' },
  ]);
  assert.throws(
    () => planOf(file({ sqs: { ...QUEUE, unwarp: 's3' } }), options),
    refusal(/jobs\.sqs has the unknown key "unwarp"/),
  );
  assert.throws(() => planOf(file({ batch_size: 1 }), options), refusal(/triggers\.jobs: give exactly one/));
});

const TOPIC = { Topics: ['clicks'], StartingPosition: 'LATEST' };
const kafkaTemplates = (config: object, shared: object = {}) => [
  sam('SelfManagedKafka', { ...TOPIC, KafkaBootstrapServers: ['b:9092'], ...config, ...shared }),
  template({
    Work: lambda(),
    Mapping: resource('Lambda::EventSourceMapping', {
      ...TOPIC,
      ...shared,
      FunctionName: ref('Work'),
      SelfManagedKafkaEventSourceConfig: config,
      SelfManagedEventSource: { Endpoints: { KafkaBootstrapServers: ['b:9092'] } },
    }),
  }),
];

test('a topic is connected only in the mode of consumer groups, and without a schema registry', () => {
  for (const file of kafkaTemplates({ ConsumptionMode: 'Stream', ConsumerGroupId: 'g' })) {
    assert.equal(planOf(file).sources?.[0]?.kafka?.group, 'g');
    assert.doesNotMatch(JSON.stringify(read(file).findings), /Consum/);
  }
  for (const file of kafkaTemplates({ ConsumptionMode: 'Queue' }))
    assert.match(effectOf(file), /not connected; ConsumptionMode must be Stream/);
  for (const file of kafkaTemplates({ SchemaRegistryConfig: { EventRecordFormat: 'JSON' } }))
    assert.match(effectOf(file), /not connected.*schema registry/);
});

test('a misspelt key inside the settings of a mapping is listed, and so is a secret that is not read', () => {
  const shared = {
    FilterCriteria: { Filter: [{ Pattern: '{"value": ["a"]}' }] },
    ScalingConfig: { MaxConcurrency: 4 },
    DestinationConfig: { OnFailure: { Target: 'kafka://dead' } },
    SourceAccessConfigurations: [{ Type: 'SERVER_ROOT_CA_CERTIFICATE', URI: 'arn:secret' }],
  };
  for (const file of kafkaTemplates({}, shared)) {
    const paths = read(file)
      .findings.map(({ path }) => path)
      .filter((path) => /Events|Mapping/.test(path));
    assert.deepEqual(
      paths.map((path) => path.split('.').at(-1)),
      ['Filter', 'MaxConcurrency', 'Target', 'URI'],
    );
  }
});

test('a connected notification runs, and is listed because its own filters do not apply', () => {
  const { plan, findings } = read(service({ s3: 'bucket' }), { answers: { 'queue:shop-dev-fn-s3-1': URL } });
  assert.equal(plan?.sources?.[0]?.paused, false);
  assert.match(findings.map(({ effect }) => effect).join(), /own filters and input are not applied/);
});

test('an event is not connected with a default in place of a setting that is unknown or wrong', () => {
  const topic = { KafkaBootstrapServers: ['b:1'], Topics: ['a', 'b'] };
  assert.match(effectOf(sam('SQS', { Queue: ARN, BatchSize: ref('Jobs') })), /needs --param for Jobs,/);
  assert.throws(
    () => effectOf(sam('SQS', { Queue: ARN, FunctionResponseTypes: ['ReportBatchItemFailures', 'Other'] })),
    /FunctionResponseTypes\[1\]/,
  );
  assert.match(effectOf(sam('SelfManagedKafka', topic)), /expected one topic/);
  assert.match(effectOf(sam('SQS', { Queue: ARN }, { AWS_ACCESS_KEY_ID: 'id' })), /--secret-env/);
});

test('a deploy names the asynchronous settings that a notification does not use', () => {
  const warned = (text: string, name: string) =>
    read(text, { answers: { [`queue:${name}`]: URL } })
      .findings.filter(({ path, warning }) => warning && path === `trigger ${name}`)
      .map(({ effect }) => effect.match(/\w+_\w+/g)?.join());
  const DestinationConfig = { OnFailure: { Type: 'SQS', Destination: ARN } };
  for (const Type of ['S3', 'SNS', 'EventBridgeRule', 'SQS']) {
    const Work = samFunction({
      AutoPublishAlias: 'live',
      Environment: { Variables: KEYS },
      EventInvokeConfig: { MaximumRetryAttempts: 0, DestinationConfig },
      Events: { In: { Type, Properties: {} } },
    });
    assert.deepEqual(
      warned(template({ Work }), 'shop-work-in'),
      Type === 'SQS' ? [] : ['event_retries,on_failure'],
    );
    assert.deepEqual(warned(sam(Type, {}), 'shop-work-in'), []);
  }
  const keys = [`environment: ${JSON.stringify(KEYS)}`, 'maximumEventAge: 60', 'events: [{ s3: bucket }]'];
  assert.deepEqual(warned(serverless(keys, ['runtime: nodejs20.x']), 'shop-dev-fn-s3-1'), [
    'event_max_age_seconds',
  ]);
});

test('BisectBatchOnFunctionError is passed on only for a topic without a destination', () => {
  const asked = { BisectBatchOnFunctionError: true };
  const limited = {
    MaximumRetryAttempts: 2,
    DestinationConfig: { OnFailure: { Destination: 'kafka://dead' } },
  };
  for (const [shared, expected] of [
    [asked, true],
    [{ BisectBatchOnFunctionError: false }, undefined],
    [{ ...asked, ...limited }, undefined],
  ] as const)
    for (const file of kafkaTemplates({}, shared))
      assert.deepEqual(
        planOf(file).sources?.map(({ kafka }) => kafka?.bisect),
        [expected],
      );
  assert.deepEqual(planOf(sam('SQS', { Queue: ARN, ...asked })).sources?.[0]?.sqs, QUEUE);
});

test("a Kafka event's timestamp counts only with AT_TIMESTAMP", () => {
  const kafkaOf = (StartingPosition: string) =>
    JSON.stringify(
      planOf(
        sam('SelfManagedKafka', {
          ...TOPIC,
          KafkaBootstrapServers: ['b:9092'],
          StartingPosition,
          StartingPositionTimestamp: 86_400,
        }),
      ).sources?.[0]?.kafka,
    );
  assert.match(kafkaOf('AT_TIMESTAMP'), /1970-01-02/);
  assert.match(kafkaOf('LATEST'), /"latest"/);
});

test('a Kafka event with a client certificate needs the certificate and its key', () => {
  const SourceAccessConfigurations = [{ Type: 'VPC_SUBNET' }, { Type: 'CLIENT_CERTIFICATE_TLS_AUTH' }];
  const file = (variables: object) =>
    sam(
      'SelfManagedKafka',
      { ...TOPIC, KafkaBootstrapServers: ['b:9092'], SourceAccessConfigurations },
      variables,
    );
  assert.match(effectOf(file({ KAFKA_CLIENT_KEY: 'k' })), /KAFKA_CLIENT_CERTIFICATE and KAFKA_CLIENT_KEY/);
  assert.equal(planOf(file({ KAFKA_CLIENT_KEY: 'k', KAFKA_CLIENT_CERTIFICATE: 'c' })).sources?.length, 1);
});
