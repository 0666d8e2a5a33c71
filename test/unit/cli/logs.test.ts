import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { registerLogs } from '../../../cli/commands/logs.ts';
import { EXIT } from '../../../cli/exit-codes.ts';
import { type FakeAnswer, framed } from '../../support/fake-node.ts';
import { runCommand } from './run-command.ts';

const ID = 'db0123456789abcdef0123456789abcd';
const RUN = { run_id: ID, state: 'succeeded', finished_at: null, result: null };
const ENTRY = {
  at: 'now',
  node: 'a',
  version: 1,
  request_id: null,
  stream: 'stdout',
  text: 'of the function',
};

/** Returns the output of a command on a cluster with one run, and with these functions. */
async function logs(t: TestContext, line: string, ...functions: string[]): Promise<string> {
  const log: FakeAnswer = [200, { entries: [ENTRY] }];
  const { stdout } = await runCommand(t, registerLogs, `logs ${line}`, {
    'GET /runs': [200, { runs: [RUN] }],
    [`GET /runs/${ID}`]: [200, RUN],
    [`GET /runs/${ID}/output`]: [200, framed('of the run')],
    ...Object.fromEntries(functions.map((name) => [`GET /functions/${name}/logs`, log])),
  });
  return stdout;
}

test("a name shows the function's logs, with or without a filter", async (t) => {
  for (const line of ['shop', 'shop --since 1h', 'shop --request worker', '--function shop'])
    assert.match(await logs(t, line, 'shop'), /of the function/, line);
  assert.match(await logs(t, 'deadbeef', 'deadbeef'), /of the function/);
});

test('a name goes before a short prefix of a run id, and a printed id before a name', async (t) => {
  assert.match(await logs(t, 'db', 'db'), /of the function/);
  assert.equal(await logs(t, 'db'), 'of the run');
  assert.equal(await logs(t, 'db012345', 'db012345'), 'of the run');
  assert.equal(await logs(t, ID), 'of the run');
  assert.match(await logs(t, '--function db012345', 'db012345'), /of the function/);
});

test('an unknown word gets the error of what it looks like', async (t) => {
  await assert.rejects(logs(t, 'shop'), { exitCode: EXIT.NOT_FOUND, message: /functions\/shop/ });
  await assert.rejects(logs(t, 'abc'), { exitCode: EXIT.NOT_FOUND, message: /runs\/abc/ });
});

test('flags of a function and of a run do not mix', async (t) => {
  for (const line of ['shop --function shop', 'shop --since 1h --attempt 1', '--since 1h'])
    await assert.rejects(logs(t, line, 'shop'), { exitCode: EXIT.USAGE }, line);
});
