import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { describe, test } from 'node:test';
import { HANG_MS } from '../../../support/eventually.ts';
import { type FakeAnswer, framed } from '../../../support/fake-node.ts';
import { serveLocally } from '../../../support/local-server.ts';
import { bundle, folder, fsched, serving, TASKS } from './command-fixture.ts';
import { cluster, joinToken, result, run, runEnded, task, taskDetail } from './fixtures.ts';

test('NAME@VERSION selects one version among tasks with the same name', async () => {
  const older = { ...task, task_id: 'an-older-one', version: 1 };
  const answers = {
    'GET /tasks': [200, { tasks: [{ ...task, version: 2 }, older] }],
    [`GET /tasks/${older.task_id}`]: [200, { ...taskDetail, ...older }],
    'GET /functions/sort%401': [200, { ...taskDetail, ...older }],
  } as const;
  assert.match((await fsched(['task', 'list'], answers)).stdout, / sort@2 .*\n.* sort@1 /);
  assert.match(
    (await fsched(['task', 'show', 'sort@1'], answers)).stdout,
    /an-older-one\nfunction +sort, version 1/,
  );
  assert.equal((await fsched(['task', 'show', 'sort@3'], answers)).exitCode, 6);
});

test('task delete names the deleted task, and cancels its runs only with --force', async () => {
  const path = `/tasks/${task.task_id}`;
  const answer = (runs: readonly string[]): FakeAnswer => [
    200,
    { task_id: task.task_id, name: 'sort', cancelled_runs: runs },
  ];
  const plain = await fsched(['task', 'delete', 'sort'], {
    ...TASKS,
    [`DELETE ${path}`]: answer([]),
  });
  assert.equal(plain.stdout, `task ${task.task_id} (sort@${task.version}) deleted\n`);
  assert.equal(plain.seen.at(-1)?.request, `DELETE ${path}`);
  const forced = await fsched(['task', 'delete', 'sort', '--force'], {
    ...TASKS,
    [`DELETE ${path}`]: answer(['r1', 'r2']),
  });
  assert.match(forced.stdout, /deleted\nruns cancelled: 2\n$/);
  assert.equal(forced.seen.at(-1)?.request, `DELETE ${path}?force=true`);
  const refused = await fsched(['task', 'delete', 'sort'], {
    ...TASKS,
    [`DELETE ${path}`]: [409, { message: '1 runs of task x wait or run; wait', code: 'CONFLICT' }],
  });
  assert.deepEqual([refused.exitCode, refused.stdout], [5, '']);
  assert.match(refused.stderr, /1 runs of task x/);
});

test('task limit sets or removes the concurrency limit of a function', async () => {
  const path = `/tasks/${task.task_id}/limits`;
  const limit = (runs: string, max_running: number | null) =>
    fsched(['task', 'limit', 'sort', runs], {
      ...TASKS,
      [`PUT ${path}`]: [200, { ...task, max_running }],
    });
  const limited = await limit('3', 3);
  assert.equal(limited.stdout, `${task.name}: 3 runs at a time\n`);
  assert.equal(limited.seen.at(-1)?.body, '{"max_running":3}');
  assert.equal((await limit('none', null)).stdout, `${task.name}: no concurrency limit\n`);
  const refused = await limit('0', null);
  assert.deepEqual([refused.exitCode, refused.seen.length], [2, 0]);
  assert.match(refused.stderr, /runs .*\b1 to 1000000\b.*none/);
});

describe('other commands', () => {
  test('tenants lists usage against limits, and tenants set changes only the given limits', async () => {
    const limits = { runs: 8, ways: null, way_seconds_per_day: 5000, queued: null, stored_bytes: 2 ** 31 };
    const tenant = {
      name: 'acme.web',
      weight: 3,
      limits,
      running: 2,
      ways: 7,
      queued: 1,
      stored_bytes: 2048,
      ended_runs: 9,
      way_seconds: 70.5,
      way_seconds_today: 12.4,
    };
    const answers = {
      'GET /tenants': [200, { tenants: [tenant] }],
      'PUT /tenants/acme.web': [200, tenant],
    } as const;
    const listed = await fsched(['tenants'], answers);
    assert.match(listed.stdout, /TENANT +WEIGHT +RUNS +WAYS +QUEUED +TODAY +CALLS +CPU +MEMORY +FILES/);
    assert.match(listed.stdout, /acme\.web +3 +2 of 8 +7 +1 +12 of 5000 +\d+ +0 s +2 KiB of 2 GiB/);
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

  test('submit sends the priority, deadlines, time limit and tenant', async () => {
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

  test('a name inherited from Object.prototype is an unknown command', async () => {
    for (const name of ['constructor', 'toString']) {
      const { exitCode, stderr } = await fsched([name], {});
      assert.equal(exitCode, 2);
      assert.match(stderr, /unknown command/);
    }
  });

  test('task upload sends the file name unchanged, and refuses anything but a readable regular file', async () => {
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
      [join(folder, 'none'), /^fsched: .*: ENOENT: .*none'\n$/],
      [folder, /regular file\n$/],
      [fifo, /regular file\n$/],
    ] as const) {
      const refused = await fsched(['task', 'upload', path], {});
      assert.deepEqual([refused.exitCode, refused.seen.length], [2, 0]);
      assert.match(refused.stderr, why);
    }
  });

  test('task upload exits after a refusal, even if the node stops reading the body', {
    timeout: HANG_MS,
  }, async () => {
    const file = join(folder, 'large');
    await writeFile(file, Buffer.alloc(32 * 2 ** 20));
    // By default, the server would close the connection after five seconds.
    const server = createServer({ keepAliveTimeout: 0 }, (_request, response) => {
      response.writeHead(413).end(JSON.stringify({ message: 'too large', code: 'TOO_LARGE' }));
    });
    await using node = await serveLocally(server);
    const ended = await bundle.run(['task', 'upload', file, '--api', node.url]);
    assert.deepEqual([ended.exitCode, ended.stderr], [5, 'fsched: too large\n']);
  });

  test("a node's warning about ignored keys is shown once, on standard error", async () => {
    let requests = 0;
    await using node = await serving((_request, response) => {
      const isFirst = requests++ === 0;
      response.writeHead(isFirst ? 429 : 200, {
        'fsched-warning': 'ignored unknown key "k" in the query',
        'retry-after': '0',
      });
      response.end(JSON.stringify(isFirst ? { message: 'wait', code: 'RATE_LIMITED' } : { tenants: [] }));
    });
    const ended = await bundle.run(['tenants', '--json', '--api', node.url]);
    assert.deepEqual([ended.exitCode, requests], [0, 2]);
    assert.match(ended.stderr, /^fsched: warning: .*"k" in the query.*\n$/);
  });

  test('an error message from a node cannot move the cursor', async () => {
    const { stderr } = await fsched(['model'], {
      'GET /predictor/model': [409, { message: 'a\u001b[2Jb', code: 'CONFLICT' }],
    });
    assert.equal(stderr, 'fsched: a�[2Jb\n');
  });

  test('benchmark shows the profile', async () => {
    const { exitCode, stdout } = await fsched(['benchmark', 'sort', '1000'], {
      ...TASKS,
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

  test('binary output is passed on byte for byte, with a warning', async () => {
    const stdout_base64 = Buffer.from('the bytes').toString('base64');
    const binary = { ...run, result: { ...result, stdout: 'the text', stdout_base64 } };
    const waited = await fsched(['submit', 'sort', '--wait', '5s'], { 'POST /submit': [200, binary] });
    assert.equal(waited.stdout, 'the bytes');
    assert.match(waited.stderr, /standard output .*binary/);
    const { stderr } = await fsched(['logs', 'run123'], {
      'GET /runs/run123': [200, binary],
      'GET /runs/run123/output': [200, framed('the bytes')],
    });
    assert.match(stderr, /standard output .*binary/);
  });

  test('logs passes the output through, and its exit code reflects the state of the run', async () => {
    const { exitCode, stdout, seen } = await fsched(['logs', '0123abcd', '--follow'], {
      'GET /runs/0123abcd': [200, { ...run, run_id: '0123abcd', state: 'failed' }],
      'GET /runs/0123abcd/output': [200, framed('line\n')],
    });
    assert.deepEqual([exitCode, stdout], [1, 'line\n']);
    assert.equal(seen[1]?.request, 'GET /runs/0123abcd/output?stream=stdout&follow=true');
  });

  test('logs --follow gives up when --timeout expires, and not before', async () => {
    await using server = await serving(({ url }, response) => {
      if (url === '/runs/0123abcd') response.end(JSON.stringify(run));
      else response.write(framed('begun\n').replace(/\n.*/s, '\n'));
    });
    const args = ['logs', '0123abcd', '--follow', '--timeout', '300ms', '--api', server.url];
    const { exitCode, stdout, stderr } = await bundle.run(args);
    assert.deepEqual([exitCode, stdout], [7, 'begun\n'], stderr);
    assert.match(stderr, /within 300 ms/);
    assert.equal(server.asked, 2);
  });

  test('events reconnects from the last id after a disconnection, until the node refuses', async () => {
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
      // The stream comes in two chunks, and the second is cut off. An id without data still advances the position.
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
    assert.match(stderr, /reconnecting.*\n.*reconnected.*\n.*revoked/);
  });

  test('fsched events exits when its node is removed, and prints how to resume at another node', async () => {
    const reason = 'this node was removed from its cluster';
    const end = { type: 'events-ended', id: 43, at: null, reason };
    await using node = await serving((_, response) => {
      response.writeHead(200, { 'content-type': 'text/event-stream' });
      response.end(`retry: 60000\nid: 43\ndata: ${JSON.stringify(end)}\n\n`);
    });
    const { exitCode, stdout, stderr } = await bundle.run(['events', '--api', node.url]);
    assert.deepEqual([exitCode, stdout.trim()], [5, reason]);
    assert.match(stderr, /--api URL --after 43/);
  });

  test('an empty id is refused, even if only one object exists', async () => {
    const answers: Readonly<Record<string, FakeAnswer>> = {
      'GET /runs': [200, { runs: [run] }],
      ...TASKS,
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
      ['node', 'remove'],
      ['node', 'transfer'],
      ['drain'],
    ]) {
      const { exitCode, stderr, seen } = await fsched([...command, ''], answers);
      assert.equal(exitCode, 2, stderr);
      assert.match(stderr, /empty.* (runs|tasks|tokens|nodes)/);
      assert.ok(seen.every(({ request }) => request.startsWith('GET ')));
    }
  });

  test('cancel takes a run id, and node remove resolves a node name', async () => {
    const answers: Readonly<Record<string, FakeAnswer>> = {
      'GET /runs': [200, { runs: [run] }],
      'GET /runs/run123': [200, run],
      'DELETE /runs/run123': [200, { ...run, state: 'cancelled' }],
      'GET /cluster/worker/list': [
        200,
        Object.fromEntries(cluster.members.map((member) => [member.id, member])),
      ],
      [`DELETE /cluster/workers/${cluster.members[1]?.id}`]: [
        200,
        { message: 'removed', revoked_tokens: [] },
      ],
      'GET /volumes': [200, { volumes: [] }],
    };
    assert.equal((await fsched(['cancel', 'run123'], answers)).stdout, 'run run123 is cancelled\n');
    assert.match(
      (await fsched(['node', 'remove', 'beta'], answers)).stdout,
      /^beta .* was removed from the cluster/,
    );
    assert.equal((await fsched(['node', 'remove', 'nobody'], answers)).exitCode, 6);
  });

  test('drain waits for runs and for the next master, and says whether the node can be stopped', async () => {
    const [alpha, beta] = cluster.members;
    assert.ok(alpha && beta);
    const gamma = { ...alpha, id: `${alpha.id}3`, name: 'gamma', role: 'voter' as const, runs: 0 };
    const voters = [alpha.id, beta.id, gamma.id];
    const others = [{ ...beta, alive: true }, gamma];
    const views = [
      { ...cluster, voters, members: [{ ...alpha, runs: 2, drained: true }, ...others] },
      { ...cluster, voters, members: [{ ...alpha, runs: 2, drained: true }, ...others] },
      { ...cluster, voters, members: [{ ...alpha, runs: 0, drained: true }, ...others] },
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
    assert.match(drained.stderr, /alpha still has 2 runs\n.*alpha .*leadership/);
    assert.equal(drained.stdout, 'alpha is drained: it is safe to stop it\n');
    asked = 0;
    const late = await bundle.run(['drain', 'alpha', '--timeout', '1ms', '--api', node.url]);
    assert.deepEqual([late.exitCode, /it stays drained/.test(late.stderr)], [7, true], late.stderr);
  });

  test('drain fails if the quorum or a function needs the node, or if the node is undrained meanwhile', async () => {
    const [alpha = assert.fail(), beta = assert.fail()] = cluster.members;
    const stuck = { in_progress: false, obstacles: ['function shop: it does not start'] };
    for (const [voter, state, reason] of [
      [alpha, { drained: true, runs: 0 }, /quorum.* 0 of 1 voters/],
      [beta, { drained: true, runs: 1, drain: stuck }, /function shop: it does not start/],
      [beta, { drained: false, runs: 0 }, /undrained/],
    ] as const)
      for (const format of [[], ['--json']]) {
        const members = [{ ...alpha, ...state }, beta];
        const { exitCode, stdout, stderr } = await fsched(['drain', 'alpha', ...format], {
          'GET /cluster': [200, { ...cluster, master: voter.id, voters: [voter.id], members }],
          [`POST /cluster/workers/${alpha.id}/drain`]: [200, { drained: true }],
        });
        assert.deepEqual({ exitCode, stdout }, { exitCode: 1, stdout: '' });
        assert.match(stderr, reason);
      }
  });

  test('members transfer reports which node is master afterwards', async () => {
    const [alpha, beta] = cluster.members;
    const answers = (master: string | undefined, term: number): Readonly<Record<string, FakeAnswer>> => ({
      'GET /cluster': [200, { ...cluster, master, term }],
      'POST /cluster/master/transfer': [202, { to: beta?.id, term: 3 }],
    });
    const done = await fsched(['node', 'transfer', 'beta'], answers(beta?.id, 4));
    assert.equal(done.stdout, 'beta is master now, in term 4\n');
    assert.deepEqual(JSON.parse(String(done.seen.at(-2)?.body)), { to: beta?.id });
    const failed = await fsched(['node', 'transfer'], answers(alpha?.id, 3));
    assert.equal(failed.exitCode, 7);
    assert.match(failed.stderr, /beta .*\bnot\b.*alpha .*master/);
  });
});

test('the output of fsched benchmark ends with the recommended command', async () => {
  const recommendation = { message: 'Cache matters.', command: 'fsched deploy PATH', notes: ['Simulated.'] };
  const { stdout } = await fsched(['benchmark', 'sort', '1000'], {
    ...TASKS,
    'POST /controller/task/benchmark': [200, { message: 'done', exec_time: {} }],
    [`GET /tasks/${task.task_id}`]: [200, taskDetail],
    'GET /predictor/explain': [200, { recommendation }],
  });
  assert.ok(stdout.endsWith('\nSimulated.\n\nCache matters.\n  fsched deploy PATH\n'), stdout);
});
