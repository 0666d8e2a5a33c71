import assert from 'node:assert/strict';
import { test } from 'node:test';
import { read, serverless } from './read.ts';
import { arn, lambda, ref, resource, samFunction, template } from './templates.ts';

const QUEUE = 'arn:aws:sqs:eu-west-1:111122223333:dead';
const URL = 'https://sqs.eu-west-1.amazonaws.com/111122223333/dead';
const KEYS = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret' };
const Environment = { Variables: KEYS };

/** The first function's settings for asynchronous events, and the findings as "PATH: EFFECT". */
function outcomeOf(...given: Parameters<typeof read>) {
  const { plan, findings, questions } = read(...given);
  assert.deepEqual(questions, []);
  const entries = Object.entries(plan?.functions[0]?.config ?? {});
  return {
    settings: Object.fromEntries(entries.filter(([key]) => /^(event|on|dead)_/.test(key))),
    listed: findings.filter(({ path }) => path !== 'Dead').map(({ path, effect }) => `${path}: ${effect}`),
  };
}

const sam = (properties: object) =>
  template({
    Work: samFunction({ Environment, ...properties }),
    Next: samFunction({ AutoPublishAlias: 'live' }),
    Dead: resource('SQS::Queue'),
  });
const onFailure = (OnFailure: object) => ({ EventInvokeConfig: { DestinationConfig: { OnFailure } } });

test("SAM's retries, age, destinations and dead-letter queue become settings", () => {
  const file = sam({
    DeadLetterQueue: { Type: 'SQS', TargetArn: arn('Dead') },
    EventInvokeConfig: {
      MaximumRetryAttempts: 0,
      MaximumEventAgeInSeconds: '60',
      DestinationConfig: {
        OnSuccess: { Type: 'Lambda', Destination: ref('Next.Alias') },
        OnFailure: { Type: 'SQS' },
      },
    },
  });
  assert.deepEqual(outcomeOf(file, { answers: { 'Dead.Arn': QUEUE, 'queue:shop-work-on-failure': URL } }), {
    settings: {
      event_retries: 0,
      event_max_age_seconds: 60,
      on_success: 'shop-next@live',
      on_failure: URL,
      dead_letter_queue: QUEUE,
    },
    listed: [],
  });
});

test('a setting that cannot be applied is listed with its remedy, and asks nothing', () => {
  for (const [properties, expected] of [
    [onFailure({ Destination: arn('Dead') }), /OnFailure: .*--param queue:shop-work-on-failure=QUEUE_URL/],
    [
      onFailure({ Destination: 'arn:aws:sns:eu-west-1:1:topic' }),
      /SQS queue, or a function; name an SQS queue/,
    ],
    [onFailure({ Destination: `${QUEUE}.fifo` }), /FIFO/],
    [{ ...onFailure({ Destination: arn('Dead') }), Environment: {} }, /QUEUE_URL, and give .* --secret-env/],
    [
      onFailure({ Destination: 'arn:aws:lambda:eu-west-1:1:function:other' }),
      /no function or alias of this project/,
    ],
    [onFailure({ Destination: arn('Work') }), /its own destination/],
    [{ ...onFailure({ Destination: QUEUE }), Environment: {} }, /AWS_ACCESS_KEY_ID .* --secret-env/],
    [
      { DeadLetterQueue: { TargetArn: arn('Next') } },
      /^Work.DeadLetterQueue: .*queue:shop-work-dead-letter-queue/,
    ],
    [{ EventInvokeConfig: { MaximumRetryAttempts: 3 } }, /MaximumRetryAttempts: .*0 to 2/],
    [{ EventInvokeConfig: { MaximumRetryAttempts: ref('Unknown') } }, /needs --param for Unknown/],
    [{ EventInvokeConfig: 'yes' }, /^Work.EventInvokeConfig: .*expected a mapping/],
    [{ EventInvokeConfig: { MaximumRetries: 1 } }, /MaximumRetries: unknown/],
  ] as const) {
    const { settings, listed } = outcomeOf(sam(properties));
    assert.deepEqual([settings, listed.length], [{}, 1], JSON.stringify([properties, listed]));
    assert.match(listed.join(), expected);
  }
  assert.deepEqual(outcomeOf(sam({ DeadLetterQueue: ref('AWS::NoValue') })), { settings: {}, listed: [] });
});

test("CloudFormation's EventInvokeConfig applies to its function, once", () => {
  const config = (Qualifier: unknown, MaximumRetryAttempts: number, FunctionName: unknown = ref('Work')) =>
    resource('Lambda::EventInvokeConfig', {
      FunctionName,
      Qualifier,
      MaximumRetryAttempts,
      DestinationConfig: { OnFailure: { Destination: arn('Next') } },
    });
  const { settings, listed } = outcomeOf(
    template({
      Work: lambda({ Environment, DeadLetterConfig: { TargetArn: QUEUE } }),
      Next: lambda(),
      Version: resource('Lambda::Version', { FunctionName: ref('Work') }),
      Old: config('3', 2),
      Foreign: config('$LATEST', 2, 'other'),
      First: config({ 'Fn::GetAtt': ['Version', 'Version'] }, 1),
      Second: config('$LATEST', 0),
    }),
  );
  assert.deepEqual(settings, { event_retries: 1, on_failure: 'shop-next', dead_letter_queue: QUEUE });
  assert.deepEqual(
    listed.map((each) => each.split(':')[0]),
    ['Old', 'Foreign', 'Second'],
  );
});

test('the Serverless Framework names a destination by its key, by an ARN or by a mapping', () => {
  const service = (...lines: string[]) =>
    serverless(
      [`environment: ${JSON.stringify(KEYS)}`, ...lines],
      ['runtime: nodejs20.x'],
      '  next:\n    handler: a.b',
    );
  const file = service(
    'maximumRetryAttempts: 0',
    'maximumEventAge: 7200',
    `onError: ${QUEUE}`,
    `destinations: {onSuccess: next, onFailure: {type: sqs, arn: "${QUEUE}"}}`,
  );
  assert.deepEqual(outcomeOf(file), {
    settings: {
      event_retries: 0,
      event_max_age_seconds: 7200,
      on_success: 'shop-dev-next',
      on_failure: QUEUE,
      dead_letter_queue: QUEUE,
    },
    listed: [],
  });
  const byArn = service('destinations: {onFailure: {type: function, arn: !GetAtt NextLambdaFunction.Arn}}');
  assert.deepEqual(outcomeOf(byArn).settings, { on_failure: 'shop-dev-next' });
  assert.match(
    outcomeOf(service('destinations: {onFailure: typo}')).listed.join(),
    /onFailure: .*no function/,
  );
});

test('a parameter replaces a function as the destination, but only with a queue', () => {
  const given = (value: string) =>
    outcomeOf(sam(onFailure({ Destination: arn('Next') })), {
      answers: { 'queue:shop-work-on-failure': value },
    });
  assert.deepEqual(given(URL).settings, { on_failure: URL });
  assert.match(given('other').listed.join(), /not applied; name an SQS queue with \S+ \S+=QUEUE_URL$/);
});

test('a queue needs both credentials', () => {
  const file = sam({
    ...onFailure({ Destination: QUEUE }),
    Environment: { Variables: { AWS_ACCESS_KEY_ID: 'id' } },
  });
  assert.match(outcomeOf(file).listed.join(), /--secret-env$/);
});
