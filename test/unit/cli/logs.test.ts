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

const REQUEST = {
  node: 'a',
  version: 2,
  request_id: ID,
  method: 'GET',
  status: 200,
  duration_ms: 12,
  failed: false,
};
const PROJECT: FakeAnswer = [200, { functions: [{ name: 'web' }, { name: 'gone' }, { name: 'db' }] }];
const requestAt = (second: number, changes = {}) => ({
  ...REQUEST,
  at: `2025-01-31T12:00:0${second}.000Z`,
  path: `/${second}`,
  ...changes,
});

function pages(...bodies: object[]): FakeAnswer {
  return () => [200, { cursor: `n-${bodies.length}`, more: bodies.length > 1, ...bodies.shift() }];
}

test('a filter of requests lists them, as text that cannot control a terminal', async (t) => {
  const entries = [requestAt(1, { path: '/\u001b[2J\n', status: 422, failed: true })];
  const { stdout, requests } = await runCommand(
    t,
    registerLogs,
    'logs web --status 4xx,failed --slower-than 1.5s',
    {
      'GET /functions/web/requests': pages({ entries }),
    },
  );
  assert.equal(stdout, '2025-01-31T12:00:01.000Z a v2 db012345 422 12.0 ms GET /�[2J� (failed)\n');
  assert.equal(requests.at(-1), 'GET /functions/web/requests?status=4xx%2Cfailed&min_duration_ms=1500');
  for (const line of [
    '--status 5',
    '--slower-than soon',
    '--requests --stderr',
    '--requests --attempt 1',
    '--project shop',
  ])
    await assert.rejects(logs(t, `shop ${line}`, 'shop'), { exitCode: EXIT.USAGE }, line);
});

test("a project's requests are merged in the order of time across pages, and omitted ones are summed", async (t) => {
  const sampled = (count: number) => [{ node: 'a', reason: 'sampled', at: 'then', count }];
  const { stdout, stderr, requests } = await runCommand(
    t,
    registerLogs,
    'logs shop --requests --since 1h --json',
    {
      'GET /projects/shop': PROJECT,
      'GET /functions/web/requests': pages(
        { entries: [requestAt(1)], gaps: sampled(40) },
        { entries: [] },
        { entries: [requestAt(3), requestAt(5)], gaps: sampled(2) },
      ),
      'GET /functions/db/requests': pages({ entries: [requestAt(2), requestAt(4)] }),
    },
  );
  const printed = stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  assert.equal(
    printed.map((each) => each.function_name + each.path).join(' '),
    'web/1 db/2 web/3 db/4 web/5',
  );
  assert.match(stderr, /^fsched: web: .* 42 [^\n]*\n$/);
  assert.match(requests.at(-1) ?? '', /cursor=n-2&from=oldest/);
});

test('a function goes before a project of its name, unless --project is given', async (t) => {
  const shown = async (line: string) => {
    const log: FakeAnswer = [200, { entries: [ENTRY] }];
    const answers = {
      'GET /projects/web': PROJECT,
      'GET /projects/shop': PROJECT,
      'GET /functions/web/logs': log,
      'GET /functions/db/logs': log,
    };
    return (await runCommand(t, registerLogs, `logs ${line}`, answers)).stdout.match(/^now a .*v1/gm);
  };
  assert.deepEqual(await shown('web'), ['now a v1']);
  for (const line of ['--project web', 'shop'])
    assert.deepEqual(await shown(line), ['now a web  v1', 'now a db   v1']);
});
