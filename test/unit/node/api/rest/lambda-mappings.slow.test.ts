import assert from 'node:assert/strict';
import { test } from 'node:test';
import { settingsOf } from '../../../../../node/api/rest/schemas/event-sources.ts';
import { ARN, column, FUNCTIONS, startManaged, ZIP } from './lambda-master.ts';

const MAPPINGS = '/2015-03-31/event-source-mappings';
const QUEUE = 'arn:aws:sqs:eu-west-1:111122223333:jobs';
const REQUEST = { FunctionName: 'f', EventSourceArn: QUEUE };

test('an event source mapping is created, found, changed and deleted', async () => {
  await using rest = await startManaged();
  await rest.create();
  const created = await rest.send('POST', `${MAPPINGS}/`, { ...REQUEST, BatchSize: 5, Enabled: false });
  const url = `${MAPPINGS}/${created.json.UUID}`;
  assert.partialDeepStrictEqual(created, {
    status: 202,
    json: { FunctionArn: `${ARN}:f`, EventSourceArn: QUEUE, State: 'Disabled' },
  });
  await rest.send('PUT', url, { FunctionResponseTypes: ['ReportBatchItemFailures'] });
  assert.partialDeepStrictEqual(await rest.json('GET', url), {
    BatchSize: 5,
    State: 'Disabled',
    FunctionResponseTypes: ['ReportBatchItemFailures'],
  });
  assert.partialDeepStrictEqual(await rest.json('PUT', url, { Enabled: true, BatchSize: 2 }), {
    BatchSize: 2,
    State: 'Enabled',
  });
  const count = async (query: string) =>
    Object(await rest.json('GET', `${MAPPINGS}?${query}`)).EventSourceMappings.length;
  assert.deepEqual(
    [await count('FunctionName=f'), await count('FunctionName=g'), await count('EventSourceArn=other')],
    [1, 0, 0],
  );
  assert.equal((await rest.send('POST', MAPPINGS, REQUEST)).status, 409);
  assert.equal((await rest.json('DELETE', url)).State, 'Deleting');
  for (const method of ['GET', 'DELETE']) assert.equal((await rest.send(method, url)).status, 404);
});

test("a mapping's tags outlast an update, and leave with it", async () => {
  await using rest = await startManaged();
  await rest.create();
  const { UUID, EventSourceMappingArn } = await rest.json('POST', MAPPINGS, {
    ...REQUEST,
    Tags: { a: '1', b: '2' },
  });
  const url = `/2017-03-31/tags/${encodeURIComponent(String(EventSourceMappingArn))}`;
  await rest.send('POST', url, { Tags: { a: '3', c: '4' } });
  await rest.send('DELETE', `${url}?tagKeys=c`);
  await rest.send('PUT', `${MAPPINGS}/${UUID}`, { BatchSize: 2 });
  assert.deepEqual(await rest.json('GET', url), { Tags: { a: '3', b: '2' } });
  assert.deepEqual(await rest.json('GET', '/2017-03-31/tags/f'), { Tags: {} });
  await rest.send('DELETE', `${MAPPINGS}/${UUID}`);
  assert.equal((await rest.send('GET', url)).status, 404);
});

test('of two concurrent changes to a mapping, the later one gets a conflict', async () => {
  await using rest = await startManaged();
  await rest.create();
  const { UUID } = await rest.json('POST', MAPPINGS, REQUEST);
  rest.rivals.push(() => ({
    type: 'event-source-delete',
    id: rest.stateStore.eventSources.all()[0]?.id ?? '',
  }));
  assert.equal((await rest.send('PUT', `${MAPPINGS}/${UUID}`, { BatchSize: 2 })).status, 409);
  assert.deepEqual(rest.stateStore.eventSources.all(), []);
});

test('a mapping that cannot work is refused, and nothing is stored', async () => {
  await using rest = await startManaged();
  await rest.create();
  for (const [change, cause] of [
    [{ FunctionName: 'g' }, /no handler function/],
    [{ EventSourceArn: `${QUEUE}-missing` }, /no such queue/],
    [{ EventSourceArn: 'arn:aws:kinesis:eu-west-1:1:stream/a' }, /not supported/],
    [{ ParallelizationFactor: 2 }, /ParallelizationFactor/],
    [{ BatchSize: 11 }, /window/],
  ] as const) {
    const { status, json } = await rest.send('POST', MAPPINGS, { ...REQUEST, ...change });
    assert.equal(status, 400);
    assert.match(String(json.message), cause);
  }
  assert.deepEqual(rest.stateStore.eventSources.all(), []);
});

test('another tenant can neither see nor change a mapping', async () => {
  await using rest = await startManaged();
  await rest.create();
  const { UUID } = await rest.json('POST', MAPPINGS, REQUEST);
  const acme = { 'fsched-tenant': 'acme' };
  assert.deepEqual(await rest.json('GET', MAPPINGS, '', acme), { EventSourceMappings: [] });
  for (const method of ['GET', 'PUT', 'DELETE'])
    assert.equal((await rest.send(method, `${MAPPINGS}/${UUID}`, '', acme)).status, 404);
});

test("mappings differ by their version, alias, queue or topic, and can move to another of the function's names", async () => {
  await using rest = await startManaged();
  await rest.create({ ...ZIP, Publish: true });
  await rest.send('POST', `${FUNCTIONS}/f/aliases`, { Name: 'live', FunctionVersion: '1' });
  const SelfManagedEventSource = { Endpoints: { KAFKA_BOOTSTRAP_SERVERS: ['kafka.test:9092'] } };
  const topic = (name: string) => ({ EventSourceArn: null, SelfManagedEventSource, Topics: [name] });
  for (const [change, status] of [
    [{}, 202],
    [{ FunctionName: 'f:$LATEST' }, 409],
    [{ FunctionName: 'f:1' }, 202],
    [{ EventSourceArn: `${QUEUE}2` }, 202],
    [topic('a'), 202],
    [topic('b'), 202],
    [topic('a'), 409],
    [topic(''), 400],
  ] as const)
    assert.equal(
      (await rest.send('POST', MAPPINGS, { ...REQUEST, ...change })).status,
      status,
      JSON.stringify(change),
    );
  const list = async (query: string, field: string) =>
    column((await rest.json('GET', `${MAPPINGS}?${query}`)).EventSourceMappings, field).sort();
  const [uuid] = await list('FunctionName=f%3A1', 'UUID');
  const move = async (FunctionName: string) =>
    (await rest.send('PUT', `${MAPPINGS}/${uuid}`, { FunctionName })).status;
  assert.deepEqual([await move('f:1'), await move('f:live'), await move('f')], [202, 202, 409]);
  assert.deepEqual(await list(`EventSourceArn=${encodeURIComponent(QUEUE)}`, 'FunctionArn'), [
    `${ARN}:f`,
    `${ARN}:f:live`,
  ]);
});

test("an update keeps the settings that Lambda's API cannot express, and a RabbitMQ source is no mapping", async () => {
  await using rest = await startManaged();
  await rest.create();
  const sources = Object.entries({
    kafka: { kafka: { brokers: ['kafka.test:9092'], topic: 'a', sasl: 'PLAIN' }, batch_window_seconds: 0.2 },
    queue: { sqs: { queue_url: 'http://sqs.test/1/jobs', unwrap: 'sns' } },
    rabbit: { rabbitmq: { url: 'amqp://rabbit.test', queue: 'a' } },
  } as const).map(([name, fields]) => settingsOf({ tenant: 'default', name, functionName: 'f' }, fields));
  for (const settings of sources) assert.ok((await rest.service.sources.put({ settings, by: 'ci' })).ok);
  const uuids = column((await rest.json('GET', MAPPINGS)).EventSourceMappings, 'UUID');
  const stored = () => rest.service.sources.list().map(({ source }) => source.settings);
  assert.equal(uuids.length, 2);
  for (const uuid of uuids) await rest.send('PUT', `${MAPPINGS}/${uuid}`, { BatchSize: 3 });
  assert.deepEqual(
    stored(),
    sources.map((each) => (each.rabbitmq ? each : { ...each, batchSize: 3 })),
  );
  await rest.send('PUT', `${MAPPINGS}/${uuids[0]}`, {
    SourceAccessConfigurations: [{ Type: 'SASL_SCRAM_256_AUTH' }],
  });
  assert.partialDeepStrictEqual(stored()[0]?.kafka, { sasl: 'SCRAM-SHA-256', tls: true });
});
