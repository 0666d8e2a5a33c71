/** No command that changes something may guess its object. A new command must be added to one of the two lists. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { Command } from 'commander';
import { CliError, EXIT } from '../../../cli/exit-codes.ts';
import { makeProgram } from '../../../cli/program.ts';
import { directoryWith } from '../../support/builders/directories.ts';
import { type FakeAnswer, FakeNode } from '../../support/fake-node.ts';
import { isolate } from './run-command.ts';

/**
 * The commands that change or execute an existing object, with their arguments. `X` is the object. A number is the
 * length of the shortest id that the command takes, and null means that it takes only names.
 */
const CHANGES: Readonly<Record<string, readonly [args: string, shortestId: number | null]>> = {
  'alias promote': ['X@live', null],
  'alias remove': ['X@live', null],
  'alias set': ['X@live 1', null],
  'array cancel': ['X', 12],
  'array delete': ['X', 12],
  'array retry-failed': ['X', 12],
  cancel: ['X', 8],
  'domains add': ['X X', null],
  'domains allow': ['X X', null],
  'domains remove': ['X', null],
  'domains withdraw': ['X', null],
  drain: ['X', 12],
  exec: ['X -- true', null],
  'failed-events discard': ['X', 8],
  'failed-events replay': ['X', 8],
  'files delete': ['X', 8],
  'function delete': ['X', null],
  'instances stop': ['X', 8],
  'log-level': ['info X', 12],
  'node remove': ['X --yes', 12],
  'node transfer': ['X', 12],
  'project delete': ['X', null],
  'project rollback': ['X 1', null],
  'registry login': ['X --username u --password-file FILE', null],
  'registry logout': ['X', null],
  rollback: ['X 1', null],
  'routes delete': ['X', null],
  'routes set': ['X FILE', null],
  'schedule add': ['X X --cron @daily', null],
  'schedule delete': ['X', null],
  'schedule pause': ['X', null],
  'schedule resume': ['X', null],
  'secret delete': ['X', null],
  'stage delete': ['X --yes', null],
  submit: ['X', null],
  'task delete': ['X', 12],
  'task limit': ['X 1', 12],
  'tenants delete': ['X', null],
  'tenants set': ['X', null],
  'token confirm': ['X', 16],
  'token revoke': ['X', 16],
  'token rotate': ['X', 16],
  'trigger add': ['X X --amqp amqp://127.0.0.1 --queue q', null],
  'trigger pause': ['X', null],
  'trigger remove': ['X', null],
  'trigger resume': ['X', null],
  undrain: ['X', 12],
  update: ['X --env A=b', null],
  'volume accept': ['X', null],
  'volume delete': ['X --yes', null],
  'volume import': ['X FILE', null],
  'volume restore': ['X --force', null],
  'webhook add': ['X http://127.0.0.1/hook --secret-file FILE', null],
  'webhook delete': ['X', null],
};

/** The other commands with arguments. They only read or run a task, or their arguments are files, addresses or numbers. */
const OTHERS = `alias list, alias show, array results, array status, array wait, backup, completion, deploy,
  failed-events, failed-events list, failed-events show, files get, files list, files upload, function show, inspect,
  login, logs, model explain, model select, node add, node show, profile, project show, restore, routes list, runs, runs show,
  schedule show, stats, support-bundle, task show, task upload, trigger show, volume export, watch,
  backups setup, benchmark, invoke, run, selftest calls, secret import, secret set`;

const ID = 'b4c1d2e3f4a5968778695a4b3c2d1e0f';
const OTHER_ID = 'f'.repeat(32);

/** Every list has one object, which a prefix of its id or name, or its name in another case, would select. */
function clusterWith(name: string): Record<string, FakeAnswer> {
  const ids = { id: ID, task_id: ID, run_id: ID, array_id: ID };
  const object = { ...ids, name, function_name: name, tenant: 'default', version: 1, profiles: [] };
  const lists =
    `aliases arrays domains event-sources functions instances projects registries routes runs schedules stages
    tasks tenants tokens triggers volumes webhooks`.split(/\s+/);
  return {
    ...Object.fromEntries(
      lists.map((list) => [`GET /${list}`, [200, { [list.replace('-', '_')]: [object], unreachable: [] }]]),
    ),
    ...Object.fromEntries(['arrays', 'runs', 'tasks'].map((list) => [`GET /${list}/${ID}`, [200, object]])),
    'GET /functions/b4/resources': [404, { code: 'NOT_FOUND', message: 'there is no such function' }],
    'GET /whoami': [200, {}],
    'GET /cluster': [200, { members: [object] }],
    'GET /cluster/worker/list': [200, { [ID]: object }],
  };
}

/** Returns the requests that would change something, and the error. The fake node refuses all such requests. */
async function run(t: TestContext, words: readonly string[], answers: Record<string, FakeAnswer>) {
  await using node = await FakeNode.start(answers);
  using _ = isolate(t, { FSCHED_API: node.url });
  const program = await makeProgram({}, ...words);
  const error = await program.parseAsync(words, { from: 'user' }).then(
    () => null,
    (thrown: unknown) => (thrown instanceof CliError ? thrown : assert.fail(String(thrown))),
  );
  const changes = node.seen.filter(({ request }) => !request.startsWith('GET'));
  return { error, sent: changes.map(({ request, body }) => `${request} ${body}`).join('\n') };
}

function runOn(t: TestContext, command: string, object: string, name = 'payments') {
  const file = join(directoryWith(t, { file: '{"routes": []}' }), 'file');
  const args = (CHANGES[command]?.[0] ?? '').split(' ');
  const words = args.map((each) => (each === 'FILE' ? file : each.replace(/^X/, object)));
  return run(t, [...command.split(' '), ...words], clusterWith(name));
}

test('every command with an argument is listed as one that changes an object, or as one that does not', async () => {
  const withArguments = (command: Command, path: string): string[] => [
    ...(command.registeredArguments.length > 0 ? [path] : []),
    ...command.commands.flatMap((each) => withArguments(each, `${path} ${each.name()}`.trim())),
  ];
  assert.deepEqual(
    withArguments(await makeProgram({}), '').sort(),
    [...Object.keys(CHANGES), ...OTHERS.split(/,\s+/)].sort(),
  );
});

for (const [command, [, shortestId]] of Object.entries(CHANGES))
  test(`${command} does not guess its object`, async (t) => {
    for (const name of ['b4-payments', 'B4']) {
      const { sent, error } = await runOn(t, command, 'b4', name);
      assert.equal(error?.exitCode, EXIT.NOT_FOUND, error?.message);
      assert.doesNotMatch(sent, new RegExp(`${ID}|${name}`));
    }
    if (shortestId === null) return;
    const short = await runOn(t, command, ID.slice(0, shortestId - 1));
    assert.equal(short.sent, '');
    assert.equal(short.error?.exitCode, EXIT.NOT_FOUND);
    assert.match(short.error?.message ?? '', new RegExp(`at least ${shortestId} characters`));
    const half = shortestId / 2;
    for (const printed of [ID.slice(0, shortestId), `${ID.slice(0, half)}…${ID.slice(-half)}`])
      assert.match((await runOn(t, command, printed)).sent, new RegExp(ID), printed);
  });

test('a command that only reads takes a short prefix', async (t) => {
  const { error } = await run(t, ['node', 'show', 'b4', '--json'], clusterWith('payments'));
  assert.equal(error, null);
});

test('both ends of a shortened id must match, and its ellipsis does not count as a character', async (t) => {
  for (const word of [`${ID.slice(0, 6)}…${OTHER_ID.slice(-6)}`, `${ID.slice(0, 6)}…${ID.slice(-5)}`]) {
    const { sent, error } = await runOn(t, 'task delete', word);
    assert.equal(sent, '', word);
    assert.equal(error?.exitCode, EXIT.NOT_FOUND, word);
  }
});

test('a prefix of several ids selects none', async (t) => {
  const members = [ID, `${ID.slice(0, 12)}0`].map((id) => ({ id, name: id.slice(-3) }));
  const { error, sent } = await run(t, ['drain', ID.slice(0, 12)], { 'GET /cluster': [200, { members }] });
  assert.equal(sent, '');
  assert.equal(error?.exitCode, EXIT.USAGE);
});

test('cancel does not take the short prefix of an array', async (t) => {
  const answers: Record<string, FakeAnswer> = {
    ...clusterWith('payments'),
    'GET /runs': [200, { runs: [] }],
  };
  const { sent, error } = await run(t, ['cancel', ID.slice(0, 8)], answers);
  assert.equal(sent, '');
  assert.match(error?.message ?? '', /at least 12 characters/);
});

for (const word of [ID, ID.slice(0, 12)])
  test(`a name of ${word.length} characters that is also the id of another task selects neither`, async (t) => {
    const { error, sent } = await run(t, ['task', 'delete', word], {
      ...clusterWith('payments'),
      [`GET /functions/${word}`]: [200, { task_id: OTHER_ID, name: word, version: 1 }],
    });
    assert.equal(sent, '');
    assert.equal(error?.exitCode, EXIT.USAGE);
  });

test('task delete does not take an alias for the version that it points to', async (t) => {
  const { error, sent } = await run(t, ['task', 'delete', 'payments@live'], {
    'GET /functions/payments%40live': [200, { task_id: ID, name: 'payments', version: 2 }],
  });
  assert.equal(sent, '');
  assert.equal(error?.exitCode, EXIT.USAGE);
});

test('an empty stage or branch does not mean production', async (t) => {
  for (const flags of [
    ['--stage', ''],
    ['--stage', 'preview/'],
    ['--stage', 'qa', '--tenant', ''],
  ]) {
    const { error, sent } = await run(t, ['schedule', 'delete', 'nightly', ...flags], clusterWith('nightly'));
    assert.equal(sent, '');
    assert.equal(error?.exitCode, EXIT.USAGE);
  }
});

test('an empty --tenant does not mean the default tenant', async (t) => {
  const { error, sent } = await run(t, ['schedule', 'delete', 'nightly', '--tenant', ''], {});
  assert.equal(sent, '');
  assert.equal(error?.exitCode, EXIT.USAGE);
});
