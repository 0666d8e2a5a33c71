import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { registerExec } from '../../../cli/commands/exec.ts';
import { runCommand } from './run-command.ts';

const aRun = (state: string, more = {}) => ({
  run_id: 'r',
  task_id: 't',
  state,
  error: 'why',
  node: 'n',
  waits: null,
  finished_at: 'now',
  result: { exit_status: 0 },
  ...more,
});

const framed = (text: string) =>
  `${JSON.stringify({ type: 'data', attempt: 1, offset: 0, base64: btoa(text) })}\n{"type":"end"}\n`;

async function exec(t: TestContext, run: () => object, flags = '', answers = {}) {
  const { exitCode, stdout, stderr, sent } = await runCommand(t, registerExec, `exec f ${flags}-- ls -l`, {
    'POST /functions/f/exec': [202, { run_id: 'r' }],
    'GET /runs/r': () => [200, run()],
    'GET /runs/r/output': [200, framed('out\n')],
    ...answers,
  });
  return { exitCode, stdout, stderr, sent };
}

test("exec exits with the command's status, and explains every other end", async (t) => {
  const own = { error: 'the program ended with exit status 9', result: { exit_status: 9 } };
  for (const [run, exitCode, note] of [
    [aRun('succeeded'), 0, ''],
    [aRun('failed', own), 9, ''],
    [aRun('failed'), 1, 'fsched: run r failed: why\n'],
    [aRun('timed_out'), 7, 'fsched: run r timed_out: why\n'],
    [aRun('lost', { result: null }), 8, 'fsched: run r lost: why\n'],
    [aRun('cancelled', { result: null, node: null }), 1, 'fsched: run r cancelled: why\n'],
  ] as const) {
    const poll = t.mock.fn(() => run);
    const sent = ['POST /functions/f/exec {"command":["ls","-l"]}'];
    assert.deepEqual(await exec(t, poll), { exitCode, stdout: 'out\n', stderr: `out\n${note}`, sent });
    assert.equal(poll.mock.callCount(), 1);
  }
});

test('with --json, exec prints only the run, and still reports truncated output', async (t) => {
  const run = aRun('succeeded', { result: { stdout_truncated: true } });
  const { stdout, stderr, sent } = await exec(t, () => run, '--json --time-limit 2m ');
  assert.deepEqual(JSON.parse(stdout), run);
  assert.match(stderr, /^fsched: standard output was truncated/);
  assert.match(String(sent), /"time_limit_seconds":120/);
});

test('exec says once why a command has waited for 2 s', async (t) => {
  let polls = 0;
  t.mock.method(performance, 'now', () => 2000 * polls);
  const queued = aRun('queued', { finished_at: null, waits: { ahead: 0, why: 'no CPU' } });
  const { stderr, exitCode } = await exec(t, () => (++polls < 4 ? queued : aRun('succeeded')), '--json ');
  assert.deepEqual([stderr, exitCode], ["fsched: run r waits: next in its tenant's queue; no CPU\n", 0]);
});

test('an interrupt cancels the command, and exec waits for what it prints in its grace period', async (t) => {
  for (const [signal, exitCode] of [
    ['SIGINT', 130],
    ['SIGTERM', 143],
  ] as const) {
    let polls = 0;
    const listeners = process.listenerCount(signal);
    const poll = () => {
      if (polls++ === 0) process.listeners(signal).at(-1)?.(signal);
      return aRun('cancelled', polls < 3 ? { result: null } : {});
    };
    const { sent, ...ended } = await exec(t, poll, '', {
      'POST /runs/cancel': [200, {}],
      'GET /runs/r/output': () => [200, framed(polls < 3 ? 'out' : 'out, bye')],
    });
    assert.deepEqual(ended, { exitCode, stdout: 'out, bye', stderr: 'out, bye' });
    assert.deepEqual(
      [sent[1], polls, process.listenerCount(signal)],
      ['POST /runs/cancel {"run_ids":["r"]}', 3, listeners],
    );
  }
});

test("exec gives up on a cancelled command 5 s after the function's grace period", async (t) => {
  let polls = 0;
  t.mock.method(performance, 'now', () => 5000 * polls);
  const poll = () => aRun('cancelled', { result: null, error: `poll ${++polls}` });
  const { stderr } = await exec(t, poll, '--json ', {
    'GET /tasks/t': [200, { settings: { grace_seconds: 10 } }],
  });
  assert.equal(stderr, 'fsched: run r cancelled: poll 4\n');
});
