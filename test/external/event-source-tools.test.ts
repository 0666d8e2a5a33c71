/** Event sources with AWS's own software: Powertools in the handlers, boto3 for mappings, and moto as the services. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { AWS_KEYS } from '../support/elasticmq.ts';
import { SourceSite } from '../support/event-sources.ts';
import { eventually } from '../support/eventually.ts';
import { NO_MAVEN } from '../support/java-server.ts';
import { Kafka } from '../support/kafka.ts';
import { Boto3, buildBootstrap, installClients } from '../support/lambda/clients.ts';
import { startMoto } from '../support/moto.ts';

const HANDLERS = join(import.meta.dirname, '../support/powertools');
const KAFKA_HANDLERS = join(import.meta.dirname, '../support/kafka-handlers');
const ARN = 'arn:aws:sqs:us-east-1:123456789012';

test("event sources work with AWS's tools", async (t) => {
  using moto = await startMoto();
  await using site = await new SourceSite().start();
  const { user } = site;
  const urlOf = (queue: string) => `${moto.endpoint}/123456789012/${queue}`;
  const variables = Object.entries({ ...AWS_KEYS, AWS_ENDPOINT_URL: moto.endpoint }).flatMap((pair) => [
    '--env',
    pair.join('='),
  ]);
  const deploy = (name: string) =>
    user.ok(
      'deploy',
      HANDLERS,
      '--name',
      name,
      '--handler',
      `app.${name}`,
      '--time-limit',
      '5m',
      ...variables,
    );
  const parsedBy = (name: string, count = 1) =>
    eventually(`the output of ${name}`, async () => {
      const lines = (await user.ok('logs', '--function', name)).match(/(?<=parsed ).*/g) ?? [];
      assert.equal(lines.length, count, JSON.stringify(await site.status(name)));
      return lines.sort();
    });

  await t.test("boto3 manages a mapping, and the batch processor's failures alone return", async () => {
    await Promise.all([deploy('batch'), installClients()]);
    await moto.run(`
sqs.create_queue(QueueName="dead")
policy = json.dumps({"deadLetterTargetArn": "${ARN}:dead", "maxReceiveCount": 2})
url = sqs.create_queue(QueueName="batch", Attributes={"VisibilityTimeout": "3", "RedrivePolicy": policy})["QueueUrl"]
for body in ("2", "no number", "4"):
    sqs.send_message(QueueUrl=url, MessageBody=body, MessageAttributes={"a": {"DataType": "String", "StringValue": "b"}})`);
    using boto3 = new Boto3();
    const key = await user.json('token', 'create', '--aws', '--scope', 'operate');
    const call = (operation: string, parameters: object) =>
      boto3.call(
        site.cluster.first.rest,
        [key.aws_access_key_id, key.aws_secret_access_key],
        operation,
        parameters,
      );
    const mapping = { FunctionName: 'batch', EventSourceArn: `${ARN}:batch`, Enabled: false };
    const { UUID } = await call('create_event_source_mapping', mapping);
    assert.equal(
      (await call('create_event_source_mapping', mapping)).Error.Code,
      'ResourceConflictException',
    );
    await call('update_event_source_mapping', {
      UUID,
      Enabled: true,
      FunctionResponseTypes: ['ReportBatchItemFailures'],
    });
    const [{ EventSourceMappings }] = await call('paginate list_event_source_mappings', {
      FunctionName: 'batch',
    });
    assert.partialDeepStrictEqual(EventSourceMappings, [
      { UUID, State: 'Enabled', EventSourceArn: `${ARN}:batch` },
    ]);
    const dead = await eventually('a dead letter', () =>
      moto.run(`print(json.dumps(sqs.receive_message(QueueUrl="${urlOf('dead')}")["Messages"]))`),
    );
    assert.partialDeepStrictEqual(dead, [{ Body: 'no number' }]);
    assert.deepEqual((await user.ok('logs', '--function', 'batch')).match(/(?<=parsed )\d.*/g)?.sort(), [
      '1 in delivery 1',
      '2 in delivery 1',
    ]);
    assert.equal((await call('delete_event_source_mapping', { UUID })).State, 'Deleting');
  });

  await t.test('the parsers accept unwrapped notifications of S3, SNS and EventBridge', async () => {
    await moto.run(`
for name in ("s3", "sns", "eventbridge"):
    sqs.create_queue(QueueName=name)
s3.create_bucket(Bucket="uploads")
queues = [{"QueueArn": "${ARN}:s3", "Events": ["s3:ObjectCreated:*"]}]
s3.put_bucket_notification_configuration(Bucket="uploads", NotificationConfiguration={"QueueConfigurations": queues})
s3.put_object(Bucket="uploads", Key="from-s3", Body=b"x")
topic = sns.create_topic(Name="news")["TopicArn"]
sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint="${ARN}:sns")
sns.publish(TopicArn=topic, Message="from-sns")
events.put_rule(Name="all", EventPattern='{"source": ["shop"]}')
events.put_targets(Rule="all", Targets=[{"Id": "queue", "Arn": "${ARN}:eventbridge"}])
events.put_events(Entries=[{"Source": "shop", "DetailType": "order", "Detail": '{"word": "from-eventbridge"}'}])`);
    for (const name of ['s3', 'sns', 'eventbridge']) {
      await deploy(name);
      await user.ok(
        'trigger',
        'add',
        name,
        name,
        '--sqs',
        urlOf(name),
        '--unwrap',
        name,
        '--function-credentials',
      );
      const status = await site.status(name, ({ succeeded, failed }) => succeeded + failed > 0);
      assert.equal(status.last_failure, null);
      assert.deepEqual(await parsedBy(name), [`from-${name}`]);
      await site.remove(name);
    }
  });

  await t.test(
    "AWS's libraries for Python, Go and Java decode a Kafka event",
    { skip: NO_MAVEN },
    async () => {
      await using kafka = await new Kafka().start();
      const record = {
        key: Buffer.from('key'),
        value: Buffer.from('{"word": "é"}'),
        headers: new Map([[Buffer.from('tag'), Buffer.from('në')]]),
      };
      await kafka.send(await kafka.topic('words'), [record]);
      await deploy('kafka');
      await buildBootstrap(join(user.directory, 'go'), join(KAFKA_HANDLERS, 'main.go'));
      await user.ok('deploy', 'go/bootstrap', '--name', 'go');
      await user.ok('deploy', join(KAFKA_HANDLERS, 'java'), '--name', 'java', '--handler', 'demo.App');
      for (const name of ['kafka', 'go', 'java']) {
        await user.ok('trigger', 'add', name, name, '--kafka', kafka.broker, '--topic', 'words');
        const status = await site.status(name, ({ succeeded, failed }) => succeeded + failed > 0);
        assert.equal(status.last_failure, null);
        assert.deepEqual(await parsedBy(name), [name === 'kafka' ? 'é në key' : '6ec3ab']);
        await site.remove(name);
      }
    },
  );

  await t.test('a wrong secret key and each denied permission are named, and the message stays', async () => {
    const actions = [
      'GetQueueAttributes',
      'DeleteMessageBatch',
      'ChangeMessageVisibilityBatch',
      'ReceiveMessage',
      'Nothing',
    ];
    const keys = await moto.run(`
sqs.send_message(QueueUrl=sqs.create_queue(QueueName="guarded")["QueueUrl"], MessageBody="kept")
keys = []
for action in ${JSON.stringify(actions)}:
    iam.create_user(UserName=action)
    rules = [{"Effect": effect, "Action": f"sqs:{name}", "Resource": "*"} for effect, name in (("Allow", "*"), ("Deny", action))]
    iam.put_user_policy(UserName=action, PolicyName="p", PolicyDocument=json.dumps({"Version": "2012-10-17", "Statement": rules}))
    key = iam.create_access_key(UserName=action)["AccessKey"]
    keys.append({"AWS_ACCESS_KEY_ID": key["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": key["SecretAccessKey"]})
print(json.dumps(keys))`);
    await moto.authenticate();
    const sqs = { queue_url: urlOf('guarded') };
    const refusalOf = async (credentials: object) =>
      (await site.put('guarded', { sqs, credentials })).json.message;
    assert.match(
      await refusalOf({ ...keys[4], AWS_SECRET_ACCESS_KEY: 'wrong' }),
      /the credentials are wrong/,
    );
    for (const at of [0, 1, 2])
      assert.match(
        await refusalOf(keys[at]),
        new RegExp(`sqs:${actions[at]?.replace('Batch', '')} failed: .* lack this permission`),
      );
    await site.add('guarded', { sqs, credentials: keys[3] });
    await site.status('guarded', ({ error }) => /ReceiveMessage failed: .* lack this permission/.test(error));
    await site.add('guarded', { sqs, credentials: keys[4] });
    await site.status('guarded', ({ succeeded }) => succeeded === 1);
  });
});
