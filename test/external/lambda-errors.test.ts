/** The table of Lambda's not-found and conflict errors, against botocore's service model and through boto3. */
import assert from 'node:assert/strict';
import { TestCluster } from '../support/daemon-process.ts';
import { FunctionUser } from '../support/function-user.ts';
import { Boto3, installClients, type Key } from '../support/lambda/clients.ts';
import {
  ERROR_CASES,
  type ErrorCase,
  parametersOf,
  type Request,
  SET_UP,
} from '../support/lambda/error-cases.ts';
import { testOnLoopback } from '../support/loopback-only.ts';

interface Modelled {
  readonly method: string;
  readonly requestUri: string;
  readonly errors: Readonly<Record<string, number>>;
}

/** The errors of features that fsched does not have. A request that needs such a feature gets a 400. */
const IMPOSSIBLE = [
  / (CodeSigningConfigNotFound|DurableExecutionAlreadyStarted)$/,
  / (SnapStartNotReady|SnapStartRegenerationFailure|Runtime(Alias|Version)Deleted)$/,
  / CodeArtifactUser(Deleted|Pending|Failed)$/,
  // A new function can refer to no other Lambda resource, such as a layer.
  /^CreateFunction 404 ResourceNotFound$/,
  // A missing function is an invalid parameter of a new mapping, and has an empty list of mappings.
  /^(Create|List)EventSourceMappings? 404 /,
  // These need a mapping, and so a broker. test/unit/node/api/rest/lambda-mappings.slow.test.ts has them.
  /^(Create|Update)EventSourceMapping 409 /,
  // A mapping has no transitional state that could delay its deletion.
  /^DeleteEventSourceMapping 409 /,
];

const options = { file: import.meta.filename, prepare: installClients };

testOnLoopback("errors are those of Lambda's service model", options, async (t) => {
  await using cluster = await TestCluster.of(2, ['--function-urls', '127.0.0.1:0']);
  const node = await cluster.follower();
  using user = new FunctionUser(node);
  using boto3 = new Boto3();
  const created = await user.json('token', 'create', '--aws', '--scope', 'operate');
  const key: Key = [created.aws_access_key_id, created.aws_secret_access_key];
  const outcomeOf = async (...request: Request): Promise<string> => {
    const method = request[0].replace(/(?<=.)[A-Z]/g, '_$&').toLowerCase();
    const { Error: error, ResponseMetadata } = await boto3.call(
      node.rest,
      key,
      method,
      parametersOf(request),
    );
    return `${ResponseMetadata.HTTPStatusCode} ${error?.Code.replace('Exception', '') ?? ''}`.trim();
  };

  await t.test('each such error of an operation that fsched serves has a case', async () => {
    const model: Record<string, Modelled> = await boto3.call(node.rest, key, 'model', {});
    const modelled = new Set<string>();
    for (const [operation, { method, requestUri, errors }] of Object.entries(model)) {
      // An unknown operation is refused before authentication.
      const response = await fetch(node.rest + requestUri.replace(/\{.*?\}/g, 'a'), { method });
      await response.arrayBuffer();
      if (response.headers.get('x-amzn-errortype') === 'UnknownOperationException') continue;
      for (const [name, status] of Object.entries(errors))
        if ([404, 409, 412].includes(status))
          modelled.add(`${operation} ${status} ${name.replace('Exception', '')}`);
    }
    const expected = [...modelled].filter((error) => !IMPOSSIBLE.some((pattern) => pattern.test(error)));
    const covered = ERROR_CASES.flatMap(([operation, , outcome]) =>
      outcome === '204' ? [] : `${operation} ${outcome}`,
    );
    assert.deepEqual([...new Set(covered)].sort(), expected.sort());
  });

  await t.test('boto3 gets the error of each case', async () => {
    user.write({ 'plain.py': 'print(1)' });
    await user.ok('task', 'upload', 'plain.py', '--name', 'plain');
    for (const request of SET_UP) assert.match(await outcomeOf(...request), /^20\d$/, request[0]);
    const seen: ErrorCase[] = [];
    for (const [operation, parameters] of ERROR_CASES)
      seen.push([operation, parameters, await outcomeOf(operation, parameters)]);
    assert.deepEqual(seen, ERROR_CASES);
  });
});
