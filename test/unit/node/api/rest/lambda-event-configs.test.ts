import assert from 'node:assert/strict';
import { test } from 'node:test';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { ARN, column, FUNCTIONS, startManaged, ZIP } from './lambda-master.ts';

const QUEUE = 'arn:aws:sqs:eu-west-1:111122223333:dead';
const pathOf = (name: string) => `/2019-09-25/functions/${name}/event-invoke-config`;
const onFailure = (Destination: string) => ({ DestinationConfig: { OnFailure: { Destination } } });

test('a Put replaces an EventInvokeConfig, and an Update changes it', async () => {
  await using rest = await startManaged();
  await rest.create();
  const path = pathOf('f');
  assert.deepEqual(
    [await rest.outcome('GET', path), await rest.outcome('DELETE', path)],
    ['404 ResourceNotFound', '404 ResourceNotFound'],
  );
  await rest.send('PUT', path, { MaximumRetryAttempts: 0, ...onFailure(QUEUE) });
  const { LastModified, ...updated } = await rest.json('POST', path, { MaximumEventAgeInSeconds: 60 });
  assert.deepEqual(updated, {
    FunctionArn: `${ARN}:f:$LATEST`,
    MaximumRetryAttempts: 0,
    MaximumEventAgeInSeconds: 60,
    DestinationConfig: { OnSuccess: {}, OnFailure: { Destination: QUEUE } },
  });
  assert.equal(LastModified, 1_700_001_000);
  const empty = { OnSuccess: {}, OnFailure: {} };
  assert.deepEqual((await rest.json('POST', path, onFailure(''))).DestinationConfig, empty);
  await rest.send('PUT', path, { MaximumRetryAttempts: 1 });
  await rest.send('PUT', `${FUNCTIONS}/f/configuration`, { Timeout: 9 });
  const replaced = await rest.json('GET', path);
  assert.deepEqual([replaced.MaximumRetryAttempts, replaced.MaximumEventAgeInSeconds], [1, undefined]);
  assert.deepEqual(
    [await rest.outcome('DELETE', path), await rest.outcome('GET', path)],
    ['204', '404 ResourceNotFound'],
  );
});

test('$LATEST, a version and an alias each have their own EventInvokeConfig, which leaves with them', async () => {
  await using rest = await startManaged();
  await rest.create({ ...ZIP, Publish: true });
  await rest.send('POST', `${FUNCTIONS}/f/aliases`, { Name: 'live', FunctionVersion: '1' });
  for (const [MaximumRetryAttempts, name] of ['f', 'f:1', 'f:live'].entries())
    await rest.send('PUT', pathOf(name), { MaximumRetryAttempts });
  const listed = async (field: string) =>
    column((await rest.json('GET', `${pathOf('f')}/list`)).FunctionEventInvokeConfigs, field);
  assert.deepEqual(await listed('FunctionArn'), [`${ARN}:f:$LATEST`, `${ARN}:f:1`, `${ARN}:f:live`]);
  assert.deepEqual(await listed('MaximumRetryAttempts'), [0, 1, 2]);
  await rest.send('DELETE', `${FUNCTIONS}/f/aliases/live`);
  await rest.send('DELETE', `${FUNCTIONS}/f?Qualifier=1`);
  await rest.send('POST', pathOf('f'), { MaximumRetryAttempts: 2 });
  const key = { tenant: 'default', functionName: 'f', alias: null };
  assert.deepEqual(
    [await listed('MaximumRetryAttempts'), rest.stateStore.lambdaResources.get(key).eventConfigs?.length],
    [[2], 1],
  );
  await rest.send('DELETE', `${FUNCTIONS}/f`);
  await rest.create();
  assert.deepEqual(await listed('FunctionArn'), []);
});

test('an EventInvokeConfig that cannot work is refused', async () => {
  await using rest = await startManaged();
  await rest.create();
  for (const [body, outcome] of [
    [{}, 'InvalidParameterValue'],
    [{ MaximumRetryAttempts: 3 }, 'Validation'],
    [{ MaximumEventAgeInSeconds: 59 }, 'Validation'],
    [onFailure('dead'), 'Validation'],
    ...[`${QUEUE}.fifo`, 'arn:aws:sns:eu-west-1:1:topic', `${ARN}:f`, `${ARN}:missing`].map(
      (arn) => [onFailure(arn), 'InvalidParameterValue'] as const,
    ),
  ] as const)
    assert.equal(await rest.outcome('PUT', pathOf('f'), body), `400 ${outcome}`, JSON.stringify(body));
});

test("fsched's own settings are shown as ARNs, and are not changed through an EventInvokeConfig", async () => {
  await using rest = await startManaged();
  const queue = 'https://sqs.eu-west-1.amazonaws.com/111122223333/dead';
  const settings = { onSuccess: 'next@live', onFailure: queue, deadLetterQueue: queue };
  rest.apply({ type: 'task-create', task: { ...handlerTask('own'), settings } });
  assert.deepEqual((await rest.json('GET', pathOf('own'))).DestinationConfig, {
    OnSuccess: { Destination: `${ARN}:next:live` },
    OnFailure: { Destination: QUEUE },
  });
  assert.deepEqual((await rest.json('GET', `${FUNCTIONS}/own/configuration`)).DeadLetterConfig, {
    TargetArn: QUEUE,
  });
  assert.equal(await rest.outcome('PUT', pathOf('own'), { MaximumRetryAttempts: 0 }), '409 ResourceConflict');
  assert.equal(await rest.outcome('DELETE', pathOf('own')), '409 ResourceConflict');
});

test('an Update creates a missing EventInvokeConfig, as scripts for 0.4.0 may expect', async () => {
  await using rest = await startManaged();
  await rest.create();
  await rest.send('POST', pathOf('f'), { MaximumRetryAttempts: 1 });
  assert.equal((await rest.json('GET', pathOf('f'))).MaximumRetryAttempts, 1);
});

test('an Update keeps the age and the destination that it does not name', async () => {
  await using rest = await startManaged();
  await rest.create();
  const OnSuccess = { Destination: `${QUEUE}2` };
  await rest.send('PUT', pathOf('f'), { MaximumEventAgeInSeconds: 90, DestinationConfig: { OnSuccess } });
  assert.partialDeepStrictEqual(await rest.json('POST', pathOf('f'), onFailure(QUEUE)), {
    MaximumEventAgeInSeconds: 90,
    DestinationConfig: { OnSuccess, OnFailure: { Destination: QUEUE } },
  });
});
