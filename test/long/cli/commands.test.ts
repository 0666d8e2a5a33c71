import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { after, before, describe, test } from 'node:test';
import displayWidth from 'string-width';
import { eventually, HANG_MS } from '../../support/eventually.ts';
import {
  audit,
  cluster,
  explanation,
  health,
  joinToken,
  model,
  otherTask,
  result,
  run,
  runEnded,
  task,
  taskDetail,
} from './fixtures.ts';
import { Bundle, type FakeAnswer, FakeNode } from './run-cli.ts';

let bundle: Bundle;
let folder: string;
before(async () => {
  bundle = new Bundle();
  folder = await mkdtemp(join(tmpdir(), 'fsched-cli-'));
});
after(async () => {
  bundle[Symbol.dispose]();
  await rm(folder, { recursive: true });
});

const NO_MASTER: FakeAnswer = [503, { message: 'There is no master; try again.', code: 'NO_MASTER' }];
const tasks: FakeAnswer = [200, { tasks: [task, otherTask] }];

async function fsched(
  args: readonly string[],
  answers: Readonly<Record<string, FakeAnswer>>,
  environment = {},
) {
  await using node = await FakeNode.start(answers);
  const ended = await bundle.run([...args, '--api', node.url], environment);
  return { ...ended, seen: node.seen };
}

/** A node whose answers take their own way. */
async function serving(listener: RequestListener) {
  let asked = 0;
  const server = createServer((request, response) => {
    asked += 1;
    listener(request, response);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    get asked() {
      return asked;
    },
    [Symbol.asyncDispose]: async () => {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

describe('usage', () => {
  const COMMANDS = [
    '',
    'start',
    'status',
    'top',
    'peers',
    'workers',
    'workers add',
    'workers remove',
    'members',
    'members transfer',
    'drain',
    'undrain',
    'capacity',
    'task',
    'task upload',
    'task list',
    'task show',
    'task limit',
    'benchmark',
    'run',
    'submit',
    'schedule',
    'schedule add',
    'schedule list',
    'schedule show',
    'schedule pause',
    'schedule resume',
    'schedule delete',
    'webhook',
    'webhook add',
    'webhook list',
    'webhook delete',
    'runs',
    'what-if',
    'logs',
    'watch',
    'events',
    'array',
    'cancel',
    'model',
    'model explain',
    'model select',
    'model train',
    'token',
    'token create',
    'token list',
    'token revoke',
    'token rotate',
    'audit',
    'inspect',
    'config check',
    'backup',
    'restore',
    'recover',
    'demo',
    'completion',
  ];
  for (const command of COMMANDS) {
    test(`fsched ${command} --help fits 80 columns`, async () => {
      const { exitCode, stdout } = await bundle.run([...command.split(' ').filter(Boolean), '--help']);
      assert.equal(exitCode, 0);
      assert.match(stdout, new RegExp(`^Usage: fsched ${command}`));
      for (const line of stdout.split('\n')) assert.ok(displayWidth(line) <= 80, line);
    });
  }

  for (const args of [
    ['statsu'],
    ['status', '--jsn'],
    ['run', 'task'],
    [],
    ['run', 'sort', '-1'],
    ['start', '--voters', '4'],
    ['submit', 'sort', '--wait', '30'],
  ]) {
    test(`fsched ${args.join(' ')} ends with 2`, async () => {
      const { exitCode, stdout, stderr } = await bundle.run(args);
      assert.equal(exitCode, 2);
      assert.equal(stdout, '');
      assert.notEqual(stderr, '');
      assert.doesNotMatch(stderr, /\n {4}at /);
    });
  }

  test('names what was probably meant', async () => {
    assert.match((await bundle.run(['statsu'])).stderr, /Did you mean status\?/);
  });

  test('config check tells all that is wrong at once, and ends with 2', async () => {
    const file = join(folder, 'config.json');
    await writeFile(file, '{"voters": 4, "quueLimit": 7}');
    const { exitCode, stdout } = await bundle.run(['config', 'check', '--config', file]);
    assert.equal(exitCode, 2);
    assert.match(stdout, /^.*did you mean "queueLimit"\?\n"voters" in .*write 1, 3, 5 or 7.*\n$/);
    await writeFile(file, '{"voters": 3}');
    assert.equal((await bundle.run(['config', 'check', '--config', file])).exitCode, 0);
  });

  test('tells the version', async () => {
    assert.match((await bundle.run(['--version'])).stdout, /^\d+\.\d+\.\d+\n$/);
  });
});

describe('exit codes', () => {
  test('3 and a sentence when no node answers', async () => {
    const { exitCode, stderr } = await bundle.run(['status'], { FSCHED_API: 'http://127.0.0.1:1' });
    assert.equal(exitCode, 3);
    assert.match(stderr, /^fsched: no node answers at http:\/\/127\.0\.0\.1:1 .*"fsched start".*\n$/);
  });

  test('3 when something else than a node answers', async () => {
    const { exitCode, stderr } = await fsched(['runs'], { 'GET /runs': [200, '<html>'] });
    assert.equal(exitCode, 3);
    assert.match(stderr, /is no fsched node/);
  });

  test('waits as long as a node says that is asked too often, and only then', async () => {
    await using server = await serving((_request, response) => {
      const limited = JSON.stringify({ message: 'too many requests', code: 'RATE_LIMITED' });
      if (server.asked === 1) response.writeHead(429, { 'retry-after': '0' }).end(limited);
      else response.end(JSON.stringify({ runs: [] }));
    });
    assert.equal((await bundle.run(['runs', '--api', server.url])).exitCode, 0);
    assert.equal(server.asked, 2);
    const full = await fsched(['runs'], { 'GET /runs': [429, { message: 'full', code: 'QUEUE_FULL' }] });
    assert.equal(full.exitCode, 5);
    assert.equal(full.seen.length, 1);
  });

  const refusals: readonly (readonly [number, string, number])[] = [
    [400, 'BAD_REQUEST', 5],
    [401, 'UNAUTHORIZED', 5],
    [404, 'NOT_FOUND', 6],
    [409, 'CONFLICT', 5],
    [422, 'UNPROCESSABLE', 1],
    [429, 'QUEUE_FULL', 5],
    [500, 'INTERNAL', 8],
    [503, 'NO_MASTER', 4],
  ];
  for (const [status, code, expected] of refusals) {
    test(`${expected} for ${status} ${code}, with the node's message`, async () => {
      const { exitCode, stderr } = await fsched(['model'], {
        'GET /predictor/model': [status, { message: 'Do this.', code }],
      });
      assert.equal(exitCode, expected);
      assert.equal(stderr, 'fsched: Do this.\n');
    });
  }

  test('7 when the answer takes too long', async () => {
    const { exitCode, stderr } = await fsched(['model', '--timeout', '100ms'], {
      'GET /predictor/model': 'silence',
    });
    assert.equal(exitCode, 7);
    assert.match(stderr, /within 100 ms/);
  });
});

describe('status', () => {
  test('sums the cluster up', async () => {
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

  test('falls back on the node itself when there is no master', async () => {
    const { exitCode, stdout, stderr } = await fsched(['status'], {
      'GET /cluster': NO_MASTER,
      'GET /healthz': [200, { ...health, status: 'no_master', master: null }],
    });
    assert.equal(exitCode, 4);
    assert.match(stdout, /alpha \(voter\)/);
    assert.match(stderr, /There is no master/);
  });

  test('says when the node was removed, and what to do', async () => {
    const message = 'this node was removed; stop it';
    const { stdout } = await fsched(['status'], {
      'GET /cluster': NO_MASTER,
      'GET /healthz': [200, { ...health, status: 'removed', message, master: null }],
    });
    assert.match(stdout, /state +removed: this node was removed; stop it/);
    assert.doesNotMatch(stdout, /master +none now/);
  });

  test('bears the API token', async () => {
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
    'GET /tasks': tasks,
    [`GET /tasks/${task.task_id}`]: [200, taskDetail],
    'GET /runs': [200, { runs: [run] }],
    'GET /runs/run123': [200, run],
  };
  const COMMANDS = [
    ['peers'],
    ['workers'],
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

  test('peers: a node that is down was not heard now', async () => {
    const members = cluster.members.map((member) => ({ ...member, last_heard_seconds: 0.2 }));
    const { stdout } = await fsched(['peers'], { 'GET /cluster': [200, { ...cluster, members }] });
    const [, alpha, beta] = stdout.split('\n');
    assert.match(alpha ?? '', /up +now/);
    assert.match(beta ?? '', /down +1 s ago/);
  });

  test('--json is the answer of the API', async () => {
    const { stdout } = await fsched(['runs', '--json', '--state', 'failed', '--limit', '3'], answers);
    assert.deepEqual(JSON.parse(stdout), { runs: [run] });
  });

  test('runs and audit: call nodes by their names', async () => {
    assert.match((await fsched(['runs'], answers)).stdout, /run123 .* alpha /);
    const unknown = await fsched(['runs'], { 'GET /runs': [200, { runs: [run] }] });
    assert.match(unknown.stdout, /run123 .* …aaaaaaaa /);
  });

  test('runs: tells of a second attempt, why there was one, and who has won', async () => {
    const race = {
      ...{ run_id: 's1', node: 'beta', after_seconds: 61, expected_seconds: 20, beaten_node: null },
    };
    const tell = async (changes: object): Promise<string> => {
      const answer = { ...run, race: { ...race, ...changes } };
      const { stdout } = await fsched(['runs', 'run123'], { 'GET /runs/run123': [200, answer] });
      return /^raced +(.*)$/m.exec(stdout.replaceAll(/\n +/g, ' '))?.[1] ?? '';
    };
    const why = ', and 20.0 s are usual, so there was a second attempt on beta: it';
    assert.equal(await tell({ state: 'cancelled' }), `it took 61.0 s${why} was ended, for it was not needed`);
    assert.equal(await tell({ state: 'failed' }), `it took 61.0 s${why} came to nothing (fsched runs s1)`);
    const won = await tell({ state: 'succeeded', beaten_node: 'alpha' });
    assert.equal(won, `it took 61.0 s on alpha${why} succeeded first`);
  });

  test('runs: tells why there, and what sharing cost', async () => {
    const band = { alone_seconds: 2, alone_least_seconds: 1.5, alone_most_seconds: 2.5 };
    const receipt = { ...band, sharing_cost_seconds: 1, basis: 'it had 2 ways' };
    const answer = { ...run, node_reason: 'alpha had room for it', receipt };
    const { stdout } = await fsched(['runs', 'show', 'run123'], { 'GET /runs/run123': [200, answer] });
    assert.match(stdout, /^why there +alpha had room for it$/m);
    assert.match(stdout, /^alone +2.00 s \(1.50 s to 2.50 s\) with the whole cache$/m);
    assert.match(stdout, /^sharing cost +about 1.00 s of its 3.00 s for lack of cache: it had 2 ways$/m);
  });

  test('runs: says how many more there are', async () => {
    const page = { runs: [run], total: 310, next: '1.run123' };
    const { stdout } = await fsched(['runs', '--limit', '1'], { 'GET /runs': [200, page] });
    assert.match(stdout, /… and 309 more: --limit 310\n$/);
  });

  test('task list and audit: so do they', async () => {
    const tasks = { tasks: [task], total: 8, next: '1.a' };
    const list = await fsched(['task', 'list', '--limit', '1'], { 'GET /tasks': [200, tasks] });
    assert.match(list.stdout, /… and 7 more: --limit 8\n$/);
    const trail = { ...audit, total: 30, next: '1.1' };
    const told = await fsched(['audit', '--limit', '1'], { 'GET /audit': [200, trail] });
    assert.match(told.stdout, /… and 29 more: --limit 30\n$/);
  });

  test('runs: asks for the next pages until there are as many as wanted', async () => {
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

  test('asks for what was filtered', async () => {
    const { seen } = await fsched(['runs', '--state', 'failed', '--task', 'sort'], answers);
    const asked = seen.map(({ request }) => request);
    assert.ok(asked.includes(`GET /runs?state=failed&task_id=${task.task_id}&limit=20`), asked.join());
  });
});

test("without GET /functions, a name still resolves in the caller's tenant only", async () => {
  const all = ['red.web', 'red', 'default'].map((tenant) => ({ ...task, task_id: `id-${tenant}`, tenant }));
  for (const tenant of [null, 'red']) {
    const { seen } = await fsched(['task', 'delete', 'sort'], {
      'GET /tasks': [200, { tasks: all }],
      'GET /whoami': [200, { tenant }],
    });
    assert.equal(seen.at(-1)?.request, `DELETE /tasks/id-${tenant ?? 'default'}`);
  }
});

test('NAME@VERSION names one of several tasks', async () => {
  const older = { ...task, task_id: 'an-older-one', version: 1 };
  const answers = {
    'GET /tasks': [200, { tasks: [{ ...task, version: 2 }, older] }],
    [`GET /tasks/${older.task_id}`]: [200, { ...taskDetail, ...older }],
  } as const;
  assert.match((await fsched(['task', 'list'], answers)).stdout, / sort@2 .*\n.* sort@1 /);
  assert.match(
    (await fsched(['task', 'show', 'sort@1'], answers)).stdout,
    /an-older-one\nfunction +sort, version 1/,
  );
  assert.equal((await fsched(['task', 'show', 'sort@3'], answers)).exitCode, 6);
});

test('what is no text is passed on names what is gone, and cancels runs only when it is told to', async () => {
  const path = `/tasks/${task.task_id}`;
  const answer = (runs: readonly string[]): FakeAnswer => [
    200,
    { task_id: task.task_id, name: 'sort', cancelled_runs: runs },
  ];
  const plain = await fsched(['task', 'delete', 'sort'], {
    'GET /tasks': tasks,
    [`DELETE ${path}`]: answer([]),
  });
  assert.equal(plain.stdout, `task ${task.task_id} (sort) is deleted\n`);
  assert.equal(plain.seen.at(-1)?.request, `DELETE ${path}`);
  const forced = await fsched(['task', 'delete', 'sort', '--force'], {
    'GET /tasks': tasks,
    [`DELETE ${path}`]: answer(['r1', 'r2']),
  });
  assert.match(forced.stdout, /is deleted\nruns cancelled for it: 2\n$/);
  assert.equal(forced.seen.at(-1)?.request, `DELETE ${path}?force=true`);
  const refused = await fsched(['task', 'delete', 'sort'], {
    'GET /tasks': tasks,
    [`DELETE ${path}`]: [409, { message: '1 runs of task x wait or run; wait', code: 'CONFLICT' }],
  });
  assert.deepEqual([refused.exitCode, refused.stdout], [5, '']);
  assert.match(refused.stderr, /1 runs of task x/);
});

test('a function is given so many runs at a time, or none such limit', async () => {
  const path = `/tasks/${task.task_id}/limits`;
  const limit = (runs: string, max_running: number | null) =>
    fsched(['task', 'limit', 'sort', runs], {
      'GET /tasks': tasks,
      [`PUT ${path}`]: [200, { ...task, max_running }],
    });
  const limited = await limit('3', 3);
  assert.equal(limited.stdout, `${task.name}: 3 runs at a time\n`);
  assert.equal(limited.seen.at(-1)?.body, '{"max_running":3}');
  assert.equal((await limit('none', null)).stdout, `${task.name}: as many runs as there is room for\n`);
  const refused = await limit('0', null);
  assert.deepEqual([refused.exitCode, refused.seen.length], [2, 0]);
  assert.match(refused.stderr, /runs must be a whole number from 1 to 1000000, or none/);
});

describe('Ctrl-C while a run is waited for', () => {
  /** Ends it once the node was asked for `request`. */
  async function interrupted(
    args: readonly string[],
    answers: Readonly<Record<string, FakeAnswer>>,
    request: string,
  ) {
    await using node = await FakeNode.start(answers);
    const env = { PATH: process.env.PATH, HOME: folder };
    const child = spawn(process.execPath, [bundle.program, ...args, '--api', node.url], { env });
    const said = text(child.stderr);
    const ended = once(child, 'exit');
    await eventually(request, () => node.seen.some((seen) => seen.request.startsWith(request)));
    child.kill('SIGINT');
    const [exitCode] = await ended;
    return { exitCode, stderr: await said };
  }
  const asked = 'POST /controller/task/run';
  const waiting = { ...run, state: 'running', input_size: 1000, finished_at: null };

  test('says which run goes on, and how to end it', async () => {
    const answers = {
      'GET /tasks': tasks,
      [asked]: 'silence',
      'GET /runs': [200, { runs: [waiting] }],
    } as const;
    const { exitCode, stderr } = await interrupted(['run', 'sort', '1000'], answers, asked);
    assert.equal(exitCode, 130);
    assert.match(
      stderr,
      /interrupted; run run123 goes on: "fsched logs run123" follows it, "fsched cancel run123" ends it/,
    );
  });

  test('does not guess between two, and does not wait for a node that is silent', async () => {
    const two = [waiting, { ...waiting, run_id: 'run124' }];
    for (const runs of [[200, { runs: two }], 'silence'] as const) {
      const answers = { 'GET /tasks': tasks, [asked]: 'silence', 'GET /runs': runs } as const;
      const { exitCode, stderr } = await interrupted(['run', 'sort', '1000'], answers, asked);
      assert.equal(exitCode, 130);
      assert.match(stderr, /the run goes on if the node had taken it: "fsched runs" lists it/);
    }
  });
});

describe('run', () => {
  const answering = (answer: unknown): Readonly<Record<string, FakeAnswer>> => ({
    'GET /tasks': tasks,
    'POST /controller/task/run': [200, answer],
  });

  test("passes the program's output on, with a line about the run on standard error", async () => {
    const { exitCode, stdout, stderr, seen } = await fsched(
      ['run', 'sort', '1000'],
      answering({ result, mode: 'BENCHMARKED' }),
    );
    assert.equal(exitCode, 0);
    assert.equal(stdout, 'sorted\n');
    assert.match(stderr, /^a warning\nfsched: run run123 succeeded: exit 0, 1\.50 s, 4 ways, BENCHMARKED/);
    const sent = seen.at(-1);
    assert.deepEqual(JSON.parse(sent?.body ?? ''), {
      command: 'python3',
      task_id: task.task_id,
      input_size: 1000,
    });
    assert.match(String(sent?.headers['idempotency-key']), /^[0-9a-f-]{36}$/);
  });

  test('tells in a line why it got so many ways, and passes on what slowdown is allowed', async () => {
    const { stderr, seen } = await fsched(
      ['run', 'sort', '1000', '--max-slowdown', '1.2'],
      answering({ result, mode: 'BENCHMARKED' }),
    );
    assert.match(
      stderr,
      /\nfsched: 4 ways \(3 needed\) for 1\.05x: 1\.01x expected, 1\.03x at most, by fsched v2\n/,
    );
    assert.equal(JSON.parse(seen.at(-1)?.body ?? '').max_slowdown, 1.2);
    for (const wrong of ['0.9', '101', 'x', '-1', '1e1']) {
      const refused = await fsched(['run', 'sort', '1', `--max-slowdown=${wrong}`], {});
      assert.equal(refused.exitCode, 2, wrong);
      assert.match(refused.stderr, /^fsched: --max-slowdown: write a factor from 1 to 100/);
    }
  });

  test('ends with 1 when the program failed and 7 at its time limit', async () => {
    for (const [state, expected] of [
      ['failed', 1],
      ['timed_out', 7],
      ['lost', 1],
    ] as const) {
      const answer = { result: { ...result, state, error: 'It went wrong.' }, mode: 'ASSISTED' };
      const { exitCode, stderr } = await fsched(['run', 'sort', '1'], answering(answer));
      assert.equal(exitCode, expected, state);
      assert.match(stderr, /It went wrong/);
    }
  });

  test('one that takes longer is followed, and told as if it had been waited for', async () => {
    let asked = 0;
    const { exitCode, stdout, stderr, seen } = await fsched(['run', 'sort', '1000', '--unmeasured'], {
      'GET /tasks': tasks,
      'GET /cluster': [200, cluster],
      'GET /runs/run123': [200, run],
      'GET /runs/run123/output': [200, 'as it came\n'],
      'POST /controller/task/run': () => {
        asked += 1;
        return asked === 1 ? [202, { run_id: 'run123', state: 'queued' }] : [200, { result, mode: 'INOP' }];
      },
    });
    assert.deepEqual([exitCode, stdout], [0, 'as it came\n'], stderr);
    assert.match(stderr, /run run123 succeeded: exit 0, 1\.50 s, 4 ways, INOP, .*on alpha/);
    const [first, second] = seen.filter(({ request }) => request.startsWith('POST'));
    assert.equal(first?.headers.prefer, 'respond-async, wait=1');
    assert.equal(second?.headers.prefer, undefined);
    assert.equal(first?.headers['idempotency-key'], second?.headers['idempotency-key']);
    assert.equal(JSON.parse(first?.body ?? '').unmeasured, true);
  });

  test('says what to do when the task was never benchmarked', async () => {
    const { exitCode, stderr } = await fsched(
      ['run', 'sort', '9'],
      answering({ message: 'Task is not yet ready' }),
    );
    assert.equal(exitCode, 5);
    assert.match(stderr, /fsched benchmark sort 9.* --unmeasured/);
  });

  test('finds the task by id, beginning of an id or name', async () => {
    for (const wanted of [task.task_id, task.task_id.slice(0, 6), 'sort']) {
      const { seen } = await fsched(['run', wanted, '1'], answering({ result, mode: 'ASSISTED' }));
      assert.equal(JSON.parse(seen.at(-1)?.body ?? '').task_id, task.task_id, wanted);
    }
    assert.equal((await fsched(['run', '3f1c', '1'], answering({}))).exitCode, 2);
    assert.equal((await fsched(['run', 'nothing', '1'], answering({}))).exitCode, 6);
  });
});

describe('model', () => {
  const answers: Readonly<Record<string, FakeAnswer>> = {
    'GET /tasks': tasks,
    'GET /predictor/model': [200, model],
    'GET /predictor/explain': [200, explanation],
    'POST /predictor/model/select': [200, { message: 'version 1 is the current one', current: 1 }],
    'POST /predictor/model/train': [202, { message: 'training has begun', tasks: 4, points: 30 }],
  };
  const narrow = (text: string): void => {
    for (const line of text.split('\n')) assert.ok(displayWidth(line) <= 80, line);
  };

  test('shows what is in use, versions with scores, who holds which, and what was dropped', async () => {
    const { exitCode, stdout } = await fsched(['model'], answers);
    assert.equal(exitCode, 0);
    narrow(stdout);
    for (const fact of [
      /^model +fsched, version 2\nwhat it is +A learned model\.\ngenerosity +-0\.1$/m,
      /^current +version 2, held by 1 of 2 nodes$/m,
      /^training +running since 5 h, on 30 points of 4 tasks; last: version 2 was\n +accepted$/m,
      /^→ +2 +1 +0\.7 +0\.9 +96\.0 % +1\.10x +4 /m,
      /^Dropped.*\n.*\n +2 +0\.8 +0\.7 /m,
      /^alpha +up +version 2 +12D3/m,
      /^beta +down +no weights/m,
    ])
      assert.match(stdout, fact);
    const json = await fsched(['model', '--json'], answers);
    assert.deepEqual(JSON.parse(json.stdout), model);
  });

  test('explains a choice with a drawing, as JSON, and as a picture in a file', async () => {
    const { exitCode, stdout, seen } = await fsched(
      ['model', 'explain', 'sort', '1000', '--max-slowdown', '1.2'],
      answers,
    );
    assert.equal(exitCode, 0);
    narrow(stdout);
    assert.match(stdout, /● measured {3}━ expected {3}░ 5 to 95 % {3}│ chosen {3}╌ allowed/);
    assert.match(stdout, /^ways +3 of 4 × 1 MiB \(2 needed\)$/m);
    assert.match(stdout, /^known +2 points at 1000 by cachegrind; 1 point at 1000 by runs in held\n +ways$/m);
    assert.match(
      stdout,
      /^a miss +costs 0\.3 times what was simulated, by 12 runs; aims at 91 % of the\n +slowdown allowed$/m,
    );
    assert.equal(
      seen.at(-1)?.request,
      `GET /predictor/explain?task_id=${task.task_id}&input_size=1000&max_slowdown=1.2`,
    );
    const json = await fsched(['model', 'explain', 'sort', '1000', '--json'], answers);
    assert.deepEqual(JSON.parse(json.stdout), explanation);

    const drawn: Readonly<Record<string, FakeAnswer>> = {
      ...answers,
      'GET /predictor/explain': [200, '<svg/>'],
    };
    const piped = await fsched(['model', 'explain', 'sort', '1000', '--svg', '-'], drawn);
    assert.deepEqual([piped.exitCode, piped.stdout], [0, '<svg/>']);
    assert.match(piped.seen.at(-1)?.request ?? '', /&format=svg$/);
    const file = join(folder, 'picture.svg');
    const saved = await fsched(['model', 'explain', 'sort', '1000', '--svg', file], answers);
    assert.equal(saved.exitCode, 0);
    assert.deepEqual(JSON.parse(await readFile(file, 'utf8')), explanation, 'the bytes as they came');
    const nowhere = await fsched(
      ['model', 'explain', 'sort', '1', '--svg', join(folder, 'no', 'x')],
      answers,
    );
    assert.equal(nowhere.exitCode, 2);
    assert.match(nowhere.stderr, /--svg: the picture can't be written/);
  });

  test('tells a task that was never benchmarked without a drawing', async () => {
    const why = 'the task was never benchmarked';
    const inop = { ...explanation, mode: 'INOP', ways: 1, needed: null, why, slowdown: [], quantiles: [] };
    const nothing = {
      ...inop,
      measured: [],
      expected_slowdown: null,
      at_most: null,
      full_cache_seconds: null,
    };
    const { stdout } = await fsched(['model', 'explain', 'sort', '5'], {
      ...answers,
      'GET /predictor/explain': [200, nothing],
    });
    assert.match(
      stdout,
      /^sort at input size 1000\nways +1 of 4 × 1 MiB\nwhy +the task was never benchmarked\n/,
    );
    assert.match(stdout, /^known +nothing$/m);
  });

  test('selects and trains, and passes refusals on', async () => {
    const selected = await fsched(['model', 'select', '1'], answers);
    assert.deepEqual([selected.exitCode, selected.stdout], [0, 'version 1 is the current one\n']);
    assert.deepEqual(JSON.parse(selected.seen[0]?.body ?? ''), { version: 1 });
    assert.equal((await fsched(['model', 'select', 'x'], answers)).exitCode, 2);
    const begun = await fsched(['model', 'train', '--json'], answers);
    assert.equal(JSON.parse(begun.stdout).points, 30);
    const conflict = await fsched(['model', 'train'], {
      'POST /predictor/model/train': [409, { message: 'It is running.', code: 'CONFLICT' }],
    });
    assert.deepEqual([conflict.exitCode, conflict.stderr], [5, 'fsched: It is running.\n']);
    assert.equal((await fsched(['model', 'select', '9'], {})).exitCode, 6);
    assert.equal((await fsched(['model', 'explain', 'nothing', '9'], answers)).exitCode, 6);
  });
});

describe('other commands', () => {
  test('tenants are listed with what they have of what they may have, and changed in part', async () => {
    const limits = { runs: 8, ways: null, way_seconds_per_day: 5000, queued: null, stored_bytes: 2 ** 31 };
    const tenant = {
      ...{ name: 'acme.web', weight: 3, limits, running: 2, ways: 7, queued: 1, stored_bytes: 2048 },
      ...{ ended_runs: 9, way_seconds: 70.5, way_seconds_today: 12.4 },
    };
    const answers = {
      'GET /tenants': [200, { tenants: [tenant] }],
      'PUT /tenants/acme.web': [200, tenant],
    } as const;
    const listed = await fsched(['tenants'], answers);
    assert.match(listed.stdout, /TENANT +WEIGHT +RUNS +WAYS +QUEUED +TODAY +FILES/);
    assert.match(listed.stdout, /acme\.web +3 +2 of 8 +7 +1 +12 of 5000 +2 KiB of 2 GiB/);
    const { seen, exitCode } = await fsched(
      ['tenants', 'set', 'acme.web', '--runs', 'none', '--ways', '5'],
      answers,
    );
    assert.equal(exitCode, 0);
    assert.deepEqual(JSON.parse(seen.at(-1)?.body ?? ''), {
      weight: 3,
      limits: { ...limits, runs: null, ways: 5 },
    });
    assert.equal((await fsched(['tenants', 'set', 'acme.web', '--stored', 'much'], answers)).exitCode, 2);
  });

  test('a run is handed in with how urgent it is, for a tenant', async () => {
    const answers = { 'POST /submit': [202, { run_id: 'run123', state: 'queued' }] } as const;
    const flags = ['--priority', '-3', '--start-by', '10m', '--finish-by', '2030-01-31T12:00:00Z'];
    const { seen } = await fsched(
      ['submit', 'sort', ...flags, '--time-limit', '90s', '--tenant', 'acme'],
      answers,
    );
    const [request] = seen;
    assert.equal(request?.headers['fsched-tenant'], 'acme');
    const { function_name: _, ...urgency } = JSON.parse(request?.body ?? '');
    assert.deepEqual(urgency, {
      time_limit_seconds: 90,
      priority: -3,
      start_by: 600,
      finish_by: '2030-01-31T12:00:00Z',
    });
  });

  test('task upload streams the file as a form', async () => {
    const file = join(folder, 'sort.py');
    await writeFile(file, 'print("sorted")\n'.repeat(5000));
    const answers: Readonly<Record<string, FakeAnswer>> = {
      'POST /controller/task/new': [200, { task_id: 'new' }],
    };
    const { exitCode, stdout, seen } = await fsched(
      ['task', 'upload', file, '--command', 'python3', '--entry', 'a/b.py', '--env', 'A=b=c', '--env', 'B='],
      answers,
    );
    assert.equal(exitCode, 0);
    assert.equal(stdout, 'new\n');
    const [sent] = seen;
    assert.equal(Number(sent?.headers['content-length']), sent?.body.length);
    const form = await new Response(sent?.body ?? '', {
      headers: { 'content-type': String(sent?.headers['content-type']) },
    }).formData();
    assert.deepEqual([form.get('command'), form.get('entry')], ['python3', 'a/b.py']);
    assert.equal(form.get('environment'), '{"A":"b=c","B":""}');
    for (const wrong of ['A', '=b', 'LD_PRELOAD=x'])
      assert.equal((await fsched(['task', 'upload', file, '--env', wrong], {})).exitCode, 2);
    const uploaded = form.get('file');
    assert.ok(uploaded instanceof File);
    assert.equal(uploaded.name, 'sort.py');
    assert.equal(await uploaded.text(), 'print("sorted")\n'.repeat(5000));
  });

  test('a name that every object has is no command', async () => {
    for (const name of ['constructor', 'toString']) {
      const { exitCode, stderr } = await fsched([name], {});
      assert.equal(exitCode, 2);
      assert.match(stderr, /unknown command/);
    }
  });

  test('task upload sends the name of a file as it is, and refuses what is no file that it may read', async () => {
    const file = join(folder, 'a "name" of ü.py');
    await writeFile(file, 'x');
    const fifo = join(folder, 'fifo');
    execFileSync('mkfifo', [fifo]);
    const { seen } = await fsched(['task', 'upload', file], {
      'POST /controller/task/new': [200, { task_id: 'new' }],
    });
    const type = String(seen[0]?.headers['content-type']);
    const form = await new Response(seen[0]?.body, { headers: { 'content-type': type } }).formData();
    assert.deepEqual([...form.keys()], ['file']);
    const sent = form.get('file');
    assert.ok(sent instanceof File);
    assert.equal(sent.name, 'a "name" of ü.py');
    for (const [path, why] of [
      [join(folder, 'none'), /^fsched: the file can't be read: ENOENT: .*none'\n$/],
      [folder, /is no file: give the path of one regular file\n$/],
      [fifo, /is no file: give the path of one regular file\n$/],
    ] as const) {
      const refused = await fsched(['task', 'upload', path], {});
      assert.deepEqual([refused.exitCode, refused.seen.length], [2, 0]);
      assert.match(refused.stderr, why);
    }
  });

  test('task upload ends when it is refused, though the node takes no more of it', {
    timeout: HANG_MS,
  }, async () => {
    const file = join(folder, 'large');
    await writeFile(file, Buffer.alloc(32 * 2 ** 20));
    // It would close the connection after five seconds by itself.
    const server = createServer({ keepAliveTimeout: 0 }, (_request, response) => {
      response.writeHead(413).end(JSON.stringify({ message: 'too large', code: 'TOO_LARGE' }));
    });
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const { port } = server.address() as AddressInfo;
    const ended = await bundle.run(['task', 'upload', file, '--api', `http://127.0.0.1:${port}`]);
    server.closeAllConnections();
    server.close();
    assert.deepEqual([ended.exitCode, ended.stderr], [5, 'fsched: too large\n']);
  });

  test('a message of a node cannot move the cursor', async () => {
    const { stderr } = await fsched(['model'], {
      'GET /predictor/model': [409, { message: 'a\u001b[2Jb', code: 'CONFLICT' }],
    });
    assert.equal(stderr, 'fsched: a�[2Jb\n');
  });

  test('benchmark shows the profile', async () => {
    const { exitCode, stdout } = await fsched(['benchmark', 'sort', '1000'], {
      'GET /tasks': tasks,
      'POST /controller/task/benchmark': [200, { message: 'Benchmarking was successful', exec_time: {} }],
      [`GET /tasks/${task.task_id}`]: [200, taskDetail],
    });
    assert.equal(exitCode, 0);
    assert.match(
      stdout,
      /successful\n +2\.00 x ┤●(?:.*\n)+? +└─+\n[ 16]+ways\ninput size 1000.*\nWAYS +TIME +SPREAD\n +1 +30\.0 ms +█+\n +16 +15\.0 ms +█+\n$/,
    );
  });

  test('submit prints the id, or waits and shows the result', async () => {
    const accepted = { run_id: 'run123', status_url: '/runs/run123', state: 'queued' };
    const written = '{"a": 1.0, "b":9007199254740993}';
    const first = await fsched(['submit', 'sort', written], { 'POST /submit': [202, accepted] });
    assert.deepEqual([first.exitCode, first.stdout], [0, 'run123\n']);
    assert.equal(first.seen[0]?.body, `{"function_name":"sort","parameters":${written}}`);

    const waited = await fsched(['submit', 'sort', '--wait', '5s'], { 'POST /submit': [200, run] });
    assert.deepEqual([waited.exitCode, waited.stdout], [0, 'sorted\n']);
    assert.equal(waited.seen[0]?.request, 'POST /submit?wait=1');

    const late = await fsched(['submit', 'sort', '--wait', '1100ms'], {
      'POST /submit': [202, accepted],
      'GET /runs/run123': [200, { ...run, state: 'running', finished_at: null, result: null }],
    });
    assert.deepEqual([late.exitCode, late.stdout], [7, 'run123\n']);
    assert.equal((await fsched(['submit', 'sort', '{'], {})).exitCode, 2);
  });

  test('without arrays, submit --batch makes a run of each line, and waits while the queue is full', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'fsched-batch-'));
    try {
      const file = join(folder, 'sizes.ndjson');
      await writeFile(file, '{"input_size": 1}\n\n {"input_size": 2.0}\r\n');
      let asked = 0;
      const answer = () => {
        asked += 1;
        if (asked === 2) return [503, { code: 'NO_MASTER', message: 'none' }] as const;
        const full = { code: 'QUEUE_FULL', message: 'full' };
        return [
          202,
          {
            runs:
              asked === 1 ? [{ run_id: 'r1', state: 'queued' }, full] : [{ run_id: 'r2', state: 'queued' }],
          },
        ] as const;
      };
      const noArrays = () => [404, { code: 'NOT_FOUND', message: 'there is nothing at /arrays' }] as const;
      const {
        exitCode,
        stdout,
        seen: [, ...seen],
      } = await fsched(['submit', 'sort', '--batch', file], {
        'POST /arrays': noArrays,
        'POST /runs/batch': answer,
      });
      assert.deepEqual([exitCode, stdout], [0, 'r1\nr2\n']);
      const [one, two] = ['{"input_size": 1}', '{"input_size": 2.0}'].map(
        (parameters) => `{"function_name":"sort","parameters":${parameters}}`,
      );
      assert.deepEqual(
        seen.map(({ body }) => body),
        [`{"runs":[${one},${two}]}`, `{"runs":[${two}]}`, `{"runs":[${two}]}`],
      );
      const keys = seen.map(({ headers }) => headers['idempotency-key']);
      assert.ok(keys[0] !== keys[1] && keys[1] === keys[2]);
      await writeFile(file, '1\n\n2\n3\n4\n');
      const submitWith = (...answers: string[][]) =>
        fsched(['submit', 'sort', '--batch', file], {
          'POST /arrays': noArrays,
          'POST /runs/batch': () =>
            [
              202,
              {
                runs: answers
                  .shift()
                  ?.map((each) =>
                    each.startsWith('r') ? { run_id: each } : { code: each, message: 'refused' },
                  ),
              },
            ] as const,
        });
      const gap = await submitWith(['r1', 'QUEUE_FULL', 'r3', 'r4'], ['r2']);
      assert.equal(gap.stdout, 'r1\nr2\nr3\nr4\n');
      assert.equal(
        gap.seen.at(-1)?.body,
        '{"runs":[{"function_name":"sort","parameters":{"input_size":2}}]}',
      );
      const refused = await submitWith(['r1', 'BAD_REQUEST', 'r3', 'r4']);
      assert.deepEqual([refused.exitCode, refused.stdout], [1, 'r1\nr3\nr4\n']);
      assert.match(refused.stderr, /line 3: refused; accepted 3 of 4: line 1, line 4 to line 5/);
      await writeFile(file, '{}\n{\n');
      const bad = await fsched(['submit', 'sort', '--batch', file], {});
      assert.equal(bad.exitCode, 2);
      assert.match(bad.stderr, /line 2 is not valid JSON/);
      assert.equal((await fsched(['submit', 'sort', '1', '--batch', file], {})).exitCode, 2);
    } finally {
      await rm(folder, { recursive: true });
    }
  });

  test('what is no text is passed on to the byte, and flagged', async () => {
    const stdout_base64 = Buffer.from('the bytes').toString('base64');
    const binary = { ...run, result: { ...result, stdout: 'the text', stdout_base64 } };
    const waited = await fsched(['submit', 'sort', '--wait', '5s'], { 'POST /submit': [200, binary] });
    assert.equal(waited.stdout, 'the bytes');
    assert.match(waited.stderr, /standard output is binary/);
    const { stderr } = await fsched(['logs', 'run123'], {
      'GET /runs/run123': [200, binary],
      'GET /runs/run123/output': [200, 'the bytes'],
    });
    assert.match(stderr, /standard output is binary/);
  });

  test('logs passes the bytes on and ends like the run', async () => {
    const { exitCode, stdout, seen } = await fsched(['logs', 'run123', '--follow'], {
      'GET /runs/run123': [200, { ...run, state: 'failed' }],
      'GET /runs/run123/output': [200, 'line\n'],
    });
    assert.deepEqual([exitCode, stdout], [1, 'line\n']);
    assert.equal(seen[1]?.request, 'GET /runs/run123/output?stream=stdout&follow=true');
  });

  test('logs gives up when --timeout is over, and not before', async () => {
    await using server = await serving(({ url }, response) => {
      if (url === '/runs/run123') response.end(JSON.stringify(run));
      else response.write('begun\n');
    });
    const args = ['logs', 'run123', '--follow', '--timeout', '300ms', '--api', server.url];
    const { exitCode, stdout, stderr } = await bundle.run(args);
    assert.deepEqual([exitCode, stdout], [7, 'begun\n'], stderr);
    assert.match(stderr, /did not answer within 300 ms/);
    assert.equal(server.asked, 2);
  });

  test('events go on after a break by the last id, until the node refuses', async () => {
    const seen: unknown[] = [];
    const left = { type: 'member-left', id: 43, at: null, node: runEnded.node, node_name: null };
    await using node = await serving(({ url, headers }, response) => {
      const { 'last-event-id': after } = headers;
      seen.push([url, after]);
      if (after === '43') {
        response
          .writeHead(401)
          .end(JSON.stringify({ code: 'UNAUTHORIZED', message: 'the token was revoked' }));
        return;
      }
      response.writeHead(200, { 'content-type': 'text/event-stream' });
      // In two pieces, of which the second breaks off; a position without data counts.
      const text = `retry: 1000\nid: 7\n\nid: 41\ndata: ${JSON.stringify(runEnded)}\n\n:\nid: 42\n\nid: 4`;
      if (after === undefined) {
        response.write(text.slice(0, 50), () => response.write(text.slice(50), () => response.destroy()));
      } else response.end(`id: 43\ndata: ${JSON.stringify(left)}\n\n`);
    });
    const args = ['events', '--task', 'sort', '--after', '7', '--api', node.url];
    const { exitCode, stdout, stderr } = await bundle.run(args, { TZ: 'UTC' });
    assert.deepEqual(seen, [
      ['/events?task=sort&after=7', undefined],
      ['/events?task=sort&after=7', '42'],
      ['/events?task=sort&after=7', '43'],
    ]);
    assert.deepEqual(stdout.split('\n'), [
      '2025-01-31 12:00:00  run run123 of sort failed on alpha after 25.0 ms: it ended with 3',
      '                     …aaaaaa was removed',
      '',
    ]);
    assert.equal(exitCode, 5);
    assert.match(stderr, /it is asked until it answers.*\n.*answers again\n.*the token was revoked/);
  });

  test('events end when their node was removed, and it is said where to go on', async () => {
    const reason = 'this node was removed from its cluster';
    const end = { type: 'events-ended', id: 43, at: null, reason };
    await using node = await serving((_, response) => {
      response.writeHead(200, { 'content-type': 'text/event-stream' });
      response.end(`retry: 60000\nid: 43\ndata: ${JSON.stringify(end)}\n\n`);
    });
    const { exitCode, stdout, stderr } = await bundle.run(['events', '--api', node.url]);
    assert.deepEqual([exitCode, stdout.trim()], [5, reason]);
    assert.match(stderr, /tells no more events; go on at a member with --api URL --after 43/);
  });

  test('an empty id names nothing, were there only one', async () => {
    const answers: Readonly<Record<string, FakeAnswer>> = {
      'GET /runs': [200, { runs: [run] }],
      'GET /tasks': tasks,
      'GET /tokens': [200, { tokens: [joinToken] }],
      'GET /cluster/worker/list': [200, { a: cluster.members[0] }],
      'GET /cluster': [200, { ...cluster, members: cluster.members.slice(0, 1) }],
    };
    for (const command of [
      ['cancel'],
      ['logs'],
      ['task', 'show'],
      ['token', 'revoke'],
      ['token', 'rotate'],
      ['workers', 'remove'],
      ['members', 'transfer'],
      ['drain'],
    ]) {
      const { exitCode, stderr, seen } = await fsched([...command, ''], answers);
      assert.equal(exitCode, 2, stderr);
      assert.match(stderr, /an empty id names none of the (runs|tasks|tokens|members)/);
      assert.ok(seen.every(({ request }) => request.startsWith('GET ')));
    }
  });

  test('cancel and workers remove find what is meant', async () => {
    const answers: Readonly<Record<string, FakeAnswer>> = {
      'GET /runs': [200, { runs: [run] }],
      'GET /runs/run123': [200, run],
      'DELETE /runs/run123': [200, { ...run, state: 'cancelled' }],
      'GET /cluster/worker/list': [
        200,
        Object.fromEntries(cluster.members.map((member) => [member.id, member])),
      ],
      [`DELETE /cluster/workers/${cluster.members[1]?.id}`]: [200, { message: 'removed' }],
    };
    assert.equal((await fsched(['cancel', 'run1'], answers)).stdout, 'run run123 is cancelled\n');
    assert.match(
      (await fsched(['workers', 'remove', 'beta'], answers)).stdout,
      /^beta .* no longer a member/,
    );
    assert.equal((await fsched(['workers', 'remove', 'nobody'], answers)).exitCode, 6);
  });

  test('drain waits for runs and for the next master, and says whether the node can be stopped', async () => {
    const [alpha, beta] = cluster.members;
    assert.ok(alpha && beta);
    const gamma = { ...alpha, id: `${alpha.id}3`, name: 'gamma', role: 'voter' as const, runs: 0 };
    const voters = [alpha.id, beta.id, gamma.id];
    const others = [{ ...beta, alive: true }, gamma];
    const views = [
      { ...cluster, voters, members: [{ ...alpha, runs: 2 }, ...others] },
      { ...cluster, voters, members: [{ ...alpha, runs: 2 }, ...others] },
      { ...cluster, voters, members: [{ ...alpha, runs: 0 }, ...others] },
      { ...cluster, voters, master: gamma.id, members: [{ ...alpha, runs: 0, drained: true }, ...others] },
    ];
    let asked = 0;
    const seen: unknown[] = [];
    await using node = await serving(async (request, response) => {
      response.setHeader('content-type', 'application/json');
      if (request.method === 'POST') {
        seen.push([request.url, JSON.parse(await text(request))]);
        response.end(JSON.stringify({ id: alpha.id, drained: true }));
      } else response.end(JSON.stringify(views[Math.min(asked++, views.length - 1)]));
    });
    const drained = await bundle.run(['drain', 'alpha', '--api', node.url]);
    assert.deepEqual(seen, [[`/cluster/workers/${alpha.id}/drain`, { drained: true }]]);
    assert.match(drained.stderr, /alpha still has 2 runs\n.*alpha is handing over/);
    assert.equal(drained.stdout, 'alpha is drained: it is safe to stop it\n');
    asked = 0;
    const late = await bundle.run(['drain', 'alpha', '--timeout', '1ms', '--api', node.url]);
    assert.deepEqual([late.exitCode, /it stays drained/.test(late.stderr)], [7, true], late.stderr);
  });

  test('drain warns of a voter without which there is no master', async () => {
    const answers: Readonly<Record<string, FakeAnswer>> = {
      'GET /cluster': [200, { ...cluster, members: cluster.members.map((each) => ({ ...each, runs: 0 })) }],
      [`POST /cluster/workers/${cluster.members[0]?.id}/drain`]: [200, { drained: true }],
    };
    const { stdout } = await fsched(['drain', 'alpha'], answers);
    assert.match(stdout, /no master while it is stopped, for only 0 of 1 voters are left/);
  });

  test('members transfer tells who leads in the end', async () => {
    const [alpha, beta] = cluster.members;
    const answers = (master: string | undefined, term: number): Readonly<Record<string, FakeAnswer>> => ({
      'GET /cluster': [200, { ...cluster, master, term }],
      'POST /cluster/master/transfer': [202, { to: beta?.id, term: 3 }],
    });
    const done = await fsched(['members', 'transfer', 'beta'], answers(beta?.id, 4));
    assert.equal(done.stdout, 'beta is master now, in term 4\n');
    assert.deepEqual(JSON.parse(String(done.seen.at(-2)?.body)), { to: beta?.id });
    const vain = await fsched(['members', 'transfer'], answers(alpha?.id, 3));
    assert.equal(vain.exitCode, 7);
    assert.match(vain.stderr, /beta did not take over, and alpha is master still/);
  });
});
