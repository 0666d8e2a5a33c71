import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { describe, test } from 'node:test';
import { eventually } from '../../../support/eventually.ts';
import { type FakeAnswer, FakeNode, framed } from '../../../support/fake-node.ts';
import { bundle, folder, fsched, TASKS } from './command-fixture.ts';
import { cluster, result, run, task } from './fixtures.ts';

describe('Ctrl-C while waiting for a run', () => {
  /** Interrupts the command once the node has received `request`. */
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

  test('after Ctrl-C, the CLI names the run that continues, and says how to cancel it', async () => {
    const answers = {
      ...TASKS,
      [asked]: 'silence',
      'GET /runs': [200, { runs: [waiting] }],
    } as const;
    const { exitCode, stderr } = await interrupted(['run', 'sort', '1000'], answers, asked);
    assert.equal(exitCode, 130);
    assert.match(stderr, /interrupted; run run123 .*"fsched logs run123".*"fsched cancel run123"/);
  });

  test('after Ctrl-C, the CLI points to fsched runs if it cannot identify the interrupted run', async () => {
    const two = [waiting, { ...waiting, run_id: 'run124' }];
    for (const runs of [[200, { runs: two }], 'silence'] as const) {
      const answers = { ...TASKS, [asked]: 'silence', 'GET /runs': runs } as const;
      const { exitCode, stderr } = await interrupted(['run', 'sort', '1000'], answers, asked);
      assert.equal(exitCode, 130);
      assert.match(stderr, /interrupted; .*"fsched runs"/);
    }
  });
});

describe('run', () => {
  const answering = (answer: unknown): Readonly<Record<string, FakeAnswer>> => ({
    ...TASKS,
    'POST /controller/task/run': [200, answer],
  });

  test("fsched run passes the program's output on, with a line about the run on standard error", async () => {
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

  test('fsched run explains the number of cache ways, and sends --max-slowdown', async () => {
    const { stderr, seen } = await fsched(
      ['run', 'sort', '1000', '--max-slowdown', '1.2'],
      answering({ result, mode: 'BENCHMARKED' }),
    );
    assert.match(
      stderr,
      /\nfsched: 4 ways \(3 needed\) for 1\.05x: 1\.01x expected, 1\.03x at p90, by fsched v2\n/,
    );
    assert.equal(JSON.parse(seen.at(-1)?.body ?? '').max_slowdown, 1.2);
    for (const wrong of ['0.9', '101', 'x', '-1', '1e1']) {
      const refused = await fsched(['run', 'sort', '1', `--max-slowdown=${wrong}`], {});
      assert.equal(refused.exitCode, 2, wrong);
      assert.match(refused.stderr, /^fsched: --max-slowdown: .* 1 to 100/);
    }
  });

  test('fsched run exits with 1 if the program failed, and with 7 if it timed out', async () => {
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

  test('fsched run follows a slow run, and reports it like a synchronous one', async () => {
    let asked = 0;
    const { exitCode, stdout, stderr, seen } = await fsched(['run', 'sort', '1000', '--unmeasured'], {
      ...TASKS,
      'GET /cluster': [200, cluster],
      'GET /runs/run123': [200, run],
      'GET /runs/run123/output': [200, framed('as it came\n')],
      'POST /controller/task/run': () => {
        asked += 1;
        return asked === 1 ? [202, { run_id: 'run123', state: 'queued' }] : [200, { result, mode: 'INOP' }];
      },
    });
    assert.deepEqual([exitCode, stdout], [0, 'as it came\n'], stderr);
    assert.match(stderr, /run run123 succeeded: exit 0, 1\.50 s, 4 ways, INOP \(.+\), .*on alpha/);
    const [first, second] = seen.filter(({ request }) => request.startsWith('POST'));
    assert.equal(first?.headers.prefer, 'respond-async, wait=1');
    assert.equal(second?.headers.prefer, undefined);
    assert.equal(first?.headers['idempotency-key'], second?.headers['idempotency-key']);
    assert.equal(JSON.parse(first?.body ?? '').unmeasured, true);
  });

  test('fsched run says what to do when the task was never benchmarked', async () => {
    const { exitCode, stderr } = await fsched(
      ['run', 'sort', '9'],
      answering({ message: 'Task is not yet ready' }),
    );
    assert.equal(exitCode, 5);
    assert.match(stderr, /fsched benchmark sort 9.* --unmeasured/);
  });

  test('fsched run finds the task by id, id prefix or name', async () => {
    for (const wanted of [task.task_id, task.task_id.slice(0, 6), 'sort']) {
      const { seen } = await fsched(['run', wanted, '1'], answering({ result, mode: 'ASSISTED' }));
      assert.equal(JSON.parse(seen.at(-1)?.body ?? '').task_id, task.task_id, wanted);
    }
    assert.equal((await fsched(['run', '3f1c', '1'], answering({}))).exitCode, 2);
    assert.equal((await fsched(['run', 'nothing', '1'], answering({}))).exitCode, 6);
  });
});
