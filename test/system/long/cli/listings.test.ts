import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import displayWidth from 'string-width';
import type { FakeAnswer } from '../../../support/fake-node.ts';
import { folder, fsched, NO_MASTER, TASKS } from './command-fixture.ts';
import { audit, cluster, health, run, task, taskDetail } from './fixtures.ts';

describe('status', () => {
  test('status summarizes the cluster', async () => {
    const { exitCode, stdout } = await fsched(['status'], {
      'GET /cluster': [200, cluster],
      'GET /healthz': [200, health],
    });
    assert.equal(exitCode, 0);
    for (const fact of [
      /alpha \(voter\)/,
      /term +3/,
      /1 up, 1 down/,
      /12 of 16 free/,
      /degraded; beta is down/,
    ]) {
      assert.match(stdout, fact);
    }
  });

  test('status describes the local node when there is no master', async () => {
    const { exitCode, stdout, stderr } = await fsched(['status'], {
      'GET /cluster': NO_MASTER,
      'GET /healthz': [200, { ...health, status: 'no_master', master: null }],
    });
    assert.equal(exitCode, 4);
    assert.match(stdout, /alpha \(voter\)/);
    assert.match(stderr, /There is no master/);
  });

  test('status says when the node was removed, and what to do', async () => {
    const message = 'this node was removed; stop it';
    const { stdout } = await fsched(['status'], {
      'GET /cluster': NO_MASTER,
      'GET /healthz': [200, { ...health, status: 'removed', message, master: null }],
    });
    assert.match(stdout, /state +removed: this node was removed; stop it/);
    assert.doesNotMatch(stdout, /master +none now/);
  });

  test('status sends the API token', async () => {
    const file = join(folder, 'token');
    await writeFile(file, 'secret\n');
    const answers: Readonly<Record<string, FakeAnswer>> = {
      'GET /cluster': [200, cluster],
      'GET /healthz': [200, health],
    };
    const { seen } = await fsched(['status'], answers, { FSCHED_API_TOKEN_FILE: file });
    for (const { headers } of seen) assert.equal(headers.authorization, 'Bearer secret');
  });
});

describe('tables', () => {
  const answers: Readonly<Record<string, FakeAnswer>> = {
    'GET /cluster': [200, cluster],
    'GET /cluster/worker/list': [
      200,
      Object.fromEntries(cluster.members.map((member) => [member.id, member])),
    ],
    ...TASKS,
    [`GET /tasks/${task.task_id}`]: [200, taskDetail],
    'GET /runs': [200, { runs: [run] }],
    'GET /runs/run123': [200, run],
  };
  const COMMANDS = [
    ['peers'],
    ['capacity'],
    ['task', 'list'],
    ['task', 'show', 'sort'],
    ['runs'],
    ['runs', 'run123'],
    ['runs', 'show', 'run123'],
  ];
  for (const args of COMMANDS) {
    test(`${args.join(' ')} fits 80 columns, without colours in a pipe`, async () => {
      const { exitCode, stdout } = await fsched(args, answers);
      assert.equal(exitCode, 0);
      assert.ok(stdout.includes('alpha') || stdout.includes(task.name) || stdout.includes('run123'), stdout);
      for (const line of stdout.split('\n')) assert.ok(displayWidth(line) <= 80, line);
      assert.ok(!stdout.includes('\u001b'));
    });
  }

  test('peers never shows the current time as the last contact with a node that is down', async () => {
    const members = cluster.members.map((member) => ({ ...member, last_heard_seconds: 0.2 }));
    const { stdout } = await fsched(['peers'], { 'GET /cluster': [200, { ...cluster, members }] });
    const [, alpha, beta] = stdout.split('\n');
    assert.match(alpha ?? '', /up +now/);
    assert.match(beta ?? '', /down +1 s ago/);
  });

  test('--json prints the API response', async () => {
    const { stdout } = await fsched(['runs', '--json', '--state', 'failed', '--limit', '3'], answers);
    assert.deepEqual(JSON.parse(stdout), { runs: [run] });
  });

  test('fsched runs shows nodes by name, or by id if the name is unknown', async () => {
    assert.match((await fsched(['runs'], answers)).stdout, /run123 .* alpha /);
    const unknown = await fsched(['runs'], { 'GET /runs': [200, { runs: [run] }] });
    assert.match(unknown.stdout, /run123 .* …aaaaaaaa /);
  });

  test('fsched runs shows a speculative attempt, its reason and its outcome', async () => {
    const race = {
      run_id: 's1',
      node: 'beta',
      after_seconds: 61,
      expected_seconds: 20,
      beaten_node: null,
    };
    const describeSpeculation = async (changes: object): Promise<string> => {
      const answer = { ...run, race: { ...race, ...changes } };
      const { stdout } = await fsched(['runs', 'run123'], { 'GET /runs/run123': [200, answer] });
      return /^speculation +(.*)$/m.exec(stdout.replaceAll(/\n +/g, ' '))?.[1] ?? '';
    };
    const why = ' instead of the expected 20.0 s, so a speculative attempt started on beta: it';
    assert.equal(
      await describeSpeculation({ state: 'cancelled' }),
      `the run took 61.0 s${why} was cancelled as no longer needed`,
    );
    assert.equal(
      await describeSpeculation({ state: 'failed' }),
      `the run took 61.0 s${why} failed (fsched runs s1)`,
    );
    const won = await describeSpeculation({ state: 'succeeded', beaten_node: 'alpha' });
    assert.equal(won, `the run took 61.0 s on alpha${why} succeeded first`);
  });

  test('fsched runs shows why the node was chosen, and the cost of sharing the cache', async () => {
    const band = { alone_seconds: 2, alone_least_seconds: 1.5, alone_most_seconds: 2.5 };
    const receipt = { ...band, sharing_cost_seconds: 1, basis: 'it had 2 ways' };
    const answer = { ...run, node_reason: 'alpha had room for it', receipt };
    const { stdout } = await fsched(['runs', 'show', 'run123'], { 'GET /runs/run123': [200, answer] });
    assert.match(stdout, /^node reason +alpha had room for it$/m);
    assert.match(stdout, /^alone +2.00 s \(1.50 s to 2.50 s\)/m);
    assert.match(stdout, /^sharing cost .* 1.00 s .* 3.00 s .*: it had 2 ways$/m);
  });

  test('fsched runs shows how many rows it omitted', async () => {
    const page = { runs: [run], total: 310, next: '1.run123' };
    const { stdout } = await fsched(['runs', '--limit', '1'], { 'GET /runs': [200, page] });
    assert.match(stdout, /… and 309 more: --limit 310\n$/);
  });

  test('task list and audit show how many rows they omitted', async () => {
    const tasks = { tasks: [task], total: 8, next: '1.a' };
    const list = await fsched(['task', 'list', '--limit', '1'], { 'GET /tasks': [200, tasks] });
    assert.match(list.stdout, /… and 7 more: --limit 8\n$/);
    const trail = { ...audit, total: 30, next: '1.1' };
    const told = await fsched(['audit', '--limit', '1'], { 'GET /audit': [200, trail] });
    assert.match(told.stdout, /… and 29 more: --limit 30\n$/);
  });

  test('fsched runs fetches more pages until it reaches --limit', async () => {
    const page = { runs: Array.from({ length: 1000 }, () => run), total: 5000, next: '1.run123' };
    const { seen, stdout } = await fsched(['runs', '--limit', '1500'], {
      'GET /runs': [200, page],
    });
    assert.deepEqual(
      seen.map(({ request }) => request),
      ['GET /runs?limit=1000', 'GET /runs?limit=500&cursor=1.run123', 'GET /cluster'],
    );
    assert.match(stdout, /… and 3000 more: --limit 5000\n$/);
  });

  test('fsched runs passes its filters to the API', async () => {
    const { seen } = await fsched(['runs', '--state', 'failed', '--task', 'sort'], answers);
    const asked = seen.map(({ request }) => request);
    assert.ok(asked.includes(`GET /runs?state=failed&task_id=${task.task_id}&limit=20`), asked.join());
  });
});
