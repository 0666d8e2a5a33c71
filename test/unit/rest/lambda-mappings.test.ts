import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ARN, startManaged } from './lambda-master.ts';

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
