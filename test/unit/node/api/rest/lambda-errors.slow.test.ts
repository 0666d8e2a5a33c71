/** The not-found and conflict errors of Lambda's API, also when fsched's own API changes the function meanwhile. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { OPERATIONS } from '../../../../../node/api/rest/lambda/management/routes.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import {
  CONFLICT,
  ERROR_CASES,
  type ErrorCase,
  MISSING,
  NEW_FUNCTION,
  type Parameters,
  parametersOf,
  type Request,
  SET_UP,
  STALE,
} from '../../../../support/lambda/error-cases.ts';
import { TASK } from '../../cluster/state/fixtures.ts';
import { outcomeOf } from './lambda-client.ts';
import { startManaged } from './lambda-master.ts';

/** Builds the HTTP request as an SDK would. */
function encode(request: Request | ErrorCase): [method: string, url: string, body: string] {
  const { method, url, query = [] } = OPERATIONS.find(({ name }) => name === request[0]) ?? assert.fail();
  const { TagKeys: tagKeys, ...given } = parametersOf(request);
  const fields: Record<string, unknown> = { ...given, tagKeys };
  const take = (...keys: string[]) => {
    const value = keys.map((key) => fields[key]).find((each) => each !== undefined);
    for (const key of keys) delete fields[key];
    return value === undefined ? undefined : encodeURIComponent(String(value));
  };
  const path = url
    .replace(':name', () => `${take('FunctionName', 'Resource')}`)
    .replace(':item', () => `${take('Name', 'StatementId', 'UUID')}`);
  const pairs = ['Qualifier', ...query].flatMap((key) => (fields[key] ? `${key}=${take(key)}` : []));
  const body = JSON.stringify(fields, (key, value) =>
    key === 'ZipFile' ? btoa(`PK${JSON.stringify(value)}`) : value,
  );
  return [method, pairs.length > 0 ? `${path}?${pairs.join('&')}` : path, body];
}

async function setUp(level?: number) {
  const rest = await startManaged(true, level);
  const { stateStore, apply } = rest;
  const call = (...request: Request) => rest.send(...encode(request));
  apply({ type: 'task-create', task: { ...TASK, id: 'plain', name: 'plain' } });
  for (const request of [...SET_UP, ['CreateFunction', { ...NEW_FUNCTION, FunctionName: 'g' }] as const])
    assert.ok((await call(...request)).status < 300, request[0]);
  const aliasOf = (name: string) =>
    stateStore.aliases.get({ tenant: 'default', functionName: 'f', name }) ?? assert.fail();
  let ids = 0;
  /** The changes of fsched's own API. */
  const own = {
    deploy: (name: string): Command => ({
      type: 'task-create',
      task: { ...handlerTask(name), id: `own${++ids}` },
    }),
    delete: (reference: string): Command => ({
      type: 'task-delete',
      keepsVersions: true,
      taskId: stateStore.taskNamed(reference)?.id ?? assert.fail(),
    }),
    createAlias: (name: string): Command => ({
      type: 'alias-put',
      alias: { ...aliasOf('bare'), name },
      replaces: null,
    }),
    removeUrl: (name: string): Command => ({
      type: 'alias-put',
      alias: { ...aliasOf(name), url: 'none', revision: `own${++ids}` },
      replaces: aliasOf(name).revision,
    }),
    deleteAlias: (name: string): Command => ({
      type: 'alias-delete',
      key: { tenant: 'default', functionName: 'f', name },
      revision: aliasOf(name).revision,
    }),
  };
  return { ...rest, call, own };
}

test('a missing or duplicate object, or an old revision, gets its error and changes nothing', async () => {
  await using rest = await setUp();
  const { stateStore } = rest;
  const resources = () =>
    [null, 'live', 'bare'].map((alias) =>
      stateStore.lambdaResources.get({ tenant: 'default', functionName: 'f', alias }),
    );
  const stateNow = () => JSON.stringify([stateStore.tasks(), stateStore.aliases.all(), resources()]);
  const before = stateNow();
  const cases = ERROR_CASES.filter(([operation]) => !operation.startsWith('Invoke'));
  const seen: ErrorCase[] = [];
  for (const [operation, parameters] of cases)
    seen.push([operation, parameters, outcomeOf(await rest.call(operation, parameters))]);
  assert.deepEqual(seen, cases);
  assert.equal(stateNow(), before);
  const uncovered = OPERATIONS.filter(({ name }) => !cases.some(([operation]) => operation === name));
  assert.deepEqual(
    uncovered.map(({ name }) => name),
    ['ListFunctions', 'CreateEventSourceMapping', 'ListEventSourceMappings'],
  );
});

type Own = Awaited<ReturnType<typeof setUp>>['own'];
/** Stands for the revision that the target had before the other change. */
const READ = { RevisionId: 'read' };
const G = { FunctionName: 'g' };
const LIVE = { Qualifier: 'live' };

const RACES: readonly (readonly [string, Parameters, rival: keyof Own, subject: string, outcome: string])[] =
  [
    ['CreateFunction', { ...NEW_FUNCTION, FunctionName: 'h' }, 'deploy', 'h', CONFLICT],
    ...['UpdateFunctionCode', 'UpdateFunctionConfiguration'].flatMap((operation) => [
      [operation, G, 'delete', 'g', MISSING] as const,
      [operation, READ, 'deploy', 'f', STALE] as const,
      [operation, {}, 'deploy', 'f', '200'] as const,
    ]),
    ['PublishVersion', G, 'delete', 'g', MISSING],
    ['PublishVersion', READ, 'deploy', 'f', STALE],
    ['PutFunctionConcurrency', G, 'delete', 'g', MISSING],
    ['PutFunctionConcurrency', {}, 'delete', 'f', '200'],
    ['TagResource', G, 'delete', 'g', MISSING],
    ['AddPermission', READ, 'deploy', 'f', STALE],
    ['AddPermission', {}, 'deploy', 'f', '201'],
    ['AddPermission', LIVE, 'deleteAlias', 'live', MISSING],
    ['AddPermission', { ...LIVE, ...READ }, 'removeUrl', 'live', STALE],
    ['RemovePermission', LIVE, 'removeUrl', 'live', MISSING],
    ['UpdateFunctionUrlConfig', LIVE, 'removeUrl', 'live', MISSING],
    ['DeleteFunctionUrlConfig', LIVE, 'removeUrl', 'live', MISSING],
    ['CreateAlias', {}, 'createAlias', 'new', CONFLICT],
    ['CreateAlias', { ...G, FunctionVersion: '$LATEST' }, 'delete', 'g', MISSING],
    ['UpdateAlias', {}, 'deleteAlias', 'live', MISSING],
    ['UpdateAlias', READ, 'removeUrl', 'live', STALE],
    ['UpdateAlias', {}, 'removeUrl', 'live', '200'],
    ['DeleteAlias', {}, 'deleteAlias', 'live', '204'],
  ];

for (const [operation, parameters, rival, subject, outcome] of RACES)
  test(`${operation} (${Object.keys(parameters)}) gets ${outcome} if "${rival} ${subject}" commits first`, async () => {
    await using rest = await setUp();
    const read = await rest.call(subject === 'live' ? 'GetAlias' : 'GetFunctionConfiguration', {});
    const revision = 'RevisionId' in parameters && { RevisionId: read.json.RevisionId };
    rest.rivals.push(() => rest.own[rival](subject));
    assert.equal(outcomeOf(await rest.call(operation, { ...parameters, ...revision })), outcome);
    assert.deepEqual(rest.rivals, []);
  });

test('an update that other changes keep overtaking ends with a conflict', async () => {
  await using rest = await setUp();
  rest.rivals.push(...Array.from({ length: 6 }, () => () => rest.own.deploy('f')));
  assert.equal(outcomeOf(await rest.call('UpdateFunctionConfiguration', {})), CONFLICT);
  assert.equal(rest.rivals.length, 1);
});

test('of concurrent requests that create the same object or use the same revision, one succeeds', async () => {
  await using rest = await setUp();
  const { RevisionId } = (await rest.call('GetFunctionConfiguration', {})).json;
  for (const [operation, parameters, outcomes] of [
    ['UpdateFunctionCode', { RevisionId }, ['200', STALE, STALE]],
    ['CreateFunction', { ...NEW_FUNCTION, FunctionName: 'h' }, ['201', CONFLICT, CONFLICT]],
    ['CreateAlias', {}, ['201', CONFLICT, CONFLICT]],
    ['AddPermission', {}, ['201', CONFLICT, CONFLICT]],
    ['DeleteFunction', G, ['204', MISSING, MISSING]],
  ] as const) {
    const replies = await Promise.all(outcomes.map(() => rest.call(operation, parameters)));
    assert.deepEqual(replies.map(outcomeOf).sort(), outcomes, operation);
  }
});
