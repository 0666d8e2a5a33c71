import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import type { Command } from 'commander';
import { registerFunction } from '../../../cli/commands/function.ts';
import { registerTask } from '../../../cli/commands/task.ts';
import type { FunctionResources, FunctionSummary } from '../../../client/index.ts';
import { presentTaskDetail } from '../../../node/api/rest/schemas/tasks.ts';
import { deletionWarnings, ownedFacts } from '../../../node/api/ui/shared/resource-text.ts';
import { aTask } from '../node/api/rest/fixtures.ts';
import { runCommand } from './run-command.ts';

const RESOURCES: FunctionResources = {
  tenant: 'default',
  name: 'shop',
  versions: [1, 2, 3, 5, 7, 8],
  aliases: ['live'],
  workers: 2,
  unfinished_runs: 0,
  schedules: [],
  triggers: [],
  domains: [],
  named_by: { route_sets: ['api'], functions: ['sender'], projects: ['mall'] },
};
const ANSWERS = {
  'GET /functions/shop/resources': [200, RESOURCES],
  'DELETE /functions/shop': [200, RESOURCES],
} as const;

test('resources are described without empty facts, and with ranges of versions', () => {
  assert.deepEqual(ownedFacts(RESOURCES), [
    ['versions', '1-3, 5, 7-8'],
    ['aliases', 'live'],
    ['workers', '2'],
  ]);
  assert.equal(deletionWarnings(RESOURCES).length, 3);
});

test('with --yes, delete asks nothing, and warns on standard error', async (t) => {
  const { sent, stdout, stderr } = await runCommand(
    t,
    registerFunction,
    'function delete shop --json --yes',
    ANSWERS,
  );
  assert.deepEqual([sent, JSON.parse(stdout)], [['DELETE /functions/shop'], RESOURCES]);
  assert.equal(stderr.match(/warning/g)?.length, 3);
});

test('at a terminal, delete needs a yes or --yes', async (t) => {
  const requestsAfter = async (line: string, answer: string) => {
    const stdin = Object.assign(Readable.from([answer]), { isTTY: true });
    const { mock } = t.mock.getter(process, 'stdin', () => stdin);
    const registerAtTerminal = (program: Command): void => {
      Object.assign(process.stderr, { isTTY: true });
      registerFunction(program);
    };
    const ran = runCommand(t, registerAtTerminal, line, ANSWERS).finally(() => mock.restore());
    return ran.then(
      ({ sent }) => sent.length,
      (error) => `exit ${error.exitCode}`,
    );
  };
  assert.equal(await requestsAfter('function delete shop', 'y\n'), 1);
  assert.equal(await requestsAfter('function delete shop', 'n\n'), 'exit 1');
  assert.equal(await requestsAfter('function delete shop --json', ''), 'exit 1');
  assert.equal(await requestsAfter('function delete shop --yes', ''), 1);
});

test('the list never truncates a URL, and names the nodes that are missing from it', async (t) => {
  const url = `http://${'a'.repeat(60)}.localhost:8280`;
  const shop = { ...RESOURCES, version: 8, kind: 'server', health: 'healthy', calls: 4, errors: 0, url };
  const { stdout, stderr } = await runCommand(t, registerFunction, 'function', {
    'GET /functions': [200, { functions: [shop], total: 1, next: null, unreachable: ['beta'] }],
  });
  assert.deepEqual(stdout.split('\n')[1]?.split(/ +/), ['shop', '8', 'server', 'healthy', '4', '0', url]);
  assert.match(stderr, /beta/);
});

test('show asks for the one function, and prints the command only of a plain program', async (t) => {
  const task = presentTaskDetail(
    { task: { ...aTask('t8'), command: './shop' }, profiles: [], drift: null },
    () => null,
  );
  const show = (kind: FunctionSummary['kind']) => {
    const shop = { task_id: 't8', version: 8, kind, health: 'idle', problems: [], calls: 0, errors: 0 };
    Object.assign(shop, kind === 'program' && { placement: 'on a by CPU load' });
    return runCommand(t, registerFunction, 'function show shop', {
      ...ANSWERS,
      'GET /functions': [200, { functions: [shop], unreachable: [] }],
      'GET /tasks/t8': [200, task],
    });
  };
  const { requests, stdout } = await show('program');
  assert.ok(requests.includes('GET /functions?name=shop'), requests.join());
  assert.match(stdout, /^command +\.\/shop$/m);
  assert.match(stdout, /^placement +on a by CPU load$/m);
  assert.doesNotMatch((await show('server')).stdout, /^(command|placement)/m);
});

test('show prints the URL and its access in one line', async (t) => {
  const stored = { ...aTask('t8'), settings: { url: 'public' } } as const;
  const task = presentTaskDetail({ task: stored, profiles: [], drift: null }, () => null);
  const linesFor = async (url: string | null) => {
    const { stdout } = await runCommand(t, registerFunction, 'function show shop', {
      ...ANSWERS,
      'GET /functions': [200, { functions: [{ task_id: 't8', problems: [], url }], unreachable: [] }],
      'GET /tasks/t8': [200, task],
    });
    return stdout.replaceAll(/ +/g, ' ').match(/^(url|address) .*/gm);
  };
  assert.deepEqual(await linesFor('http://shop.localhost'), ['url public, http://shop.localhost']);
  assert.deepEqual(await linesFor(null), ['url public']);
});

test('a function whose name a URL would drop is referred to the task command', async (t) => {
  await assert.rejects(runCommand(t, registerFunction, 'function delete .', {}), /use "fsched task"/);
});

test('task delete names the version that now or still serves, if the master reports it', async (t) => {
  const printed = async (more: object) => {
    const { stdout } = await runCommand(t, registerTask, 'task delete shop@3', {
      'GET /functions/shop%403': [200, { task_id: 't3', name: 'shop', version: 3 }],
      'DELETE /tasks/t3': [200, { task_id: 't3', name: 'shop', cancelled_runs: [], ...more }],
    });
    return stdout.match(/shop(@\d)?( \w+ serves)?/g);
  };
  assert.deepEqual(await printed({ newest_version: 2 }), ['shop@3', 'shop@2 now serves']);
  assert.deepEqual(await printed({ newest_version: 4 }), ['shop@3', 'shop@4 still serves']);
  assert.deepEqual(await printed({ newest_version: null }), ['shop@3', 'shop']);
  assert.deepEqual(await printed({}), ['shop@3']);
});
