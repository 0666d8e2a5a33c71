import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { RunDetail } from '../../../../client/index.ts';
import { type FakeAnswer, FakeNode, framed } from '../../../support/fake-node.ts';
import { bundle } from './command-fixture.ts';
import { cluster, result, run } from './fixtures.ts';

const waiting: RunDetail = {
  ...run,
  state: 'queued',
  node: null,
  attempts: 0,
  assigned_at: null,
  started_at: null,
  finished_at: null,
  result: null,
  waits: { ahead: 2, why: 'all ways are lent', turn_in_seconds: null },
};
const running: RunDetail = { ...run, state: 'running', finished_at: null, result: null };

/** Returns the responses in order, and then repeats the last one. */
const inTurn = (...answers: readonly FakeAnswer[]): FakeAnswer => {
  let asked = 0;
  return () => {
    const answer = answers[Math.min(asked, answers.length - 1)] as readonly [number, unknown];
    asked += 1;
    return answer;
  };
};
const output: FakeAnswer = [200, framed('written\n')];

test('watch follows a run to its end, even through a period without a master', async () => {
  const failed = { ...run, state: 'failed', result: { ...result, state: 'failed', exit_status: 3 } };
  await using node = await FakeNode.start({
    'GET /runs/run123': inTurn(
      [200, waiting],
      [200, waiting],
      [200, waiting],
      [503, { code: 'NO_MASTER', message: 'there is no master' }],
      [200, running],
      [200, failed],
    ),
    'GET /runs/run123/output': output,
    'GET /cluster': [200, cluster],
  });
  const { exitCode, stdout, stderr } = await bundle.run(['watch', 'run123', '--api', node.url]);
  assert.equal(exitCode, 1);
  assert.equal(stdout, 'written\n');
  const said = stderr.split('\n').filter((line) => line !== 'written');
  assert.deepEqual(said.slice(0, 3), [
    "fsched: run run123 waits: 2 runs ahead in its tenant's queue; all ways are lent",
    'fsched: there is no master',
    'fsched: run run123 is on alpha with 4 ways, attempt 1',
  ]);
  assert.match(said[3] ?? '', /run run123 failed: exit 3, 1.50 s, 4 ways/);
});

test('watch exits when its token is revoked, even if the output stream is still open', async () => {
  await using node = await FakeNode.start({
    'GET /runs/run123': inTurn(
      [200, waiting],
      [401, { code: 'UNAUTHORIZED', message: 'the token was revoked' }],
    ),
    'GET /runs/run123/output': 'silence',
  });
  const { exitCode, stderr } = await bundle.run(['watch', 'run123', '--api', node.url]);
  assert.equal(exitCode, 5);
  assert.match(stderr, /the token was revoked/);
});

test('watch reports why a run never started, and --json prints the whole run', async () => {
  const cancelled = {
    ...waiting,
    state: 'cancelled',
    finished_at: run.finished_at,
    waits: null,
    ways_reason: null,
    node_reason: null,
    receipt: null,
    error: 'it was cancelled',
  };
  await using node = await FakeNode.start({
    'GET /runs/run123': [200, cancelled],
    'GET /runs/run123/output': [200, framed('')],
  });
  const ended = await bundle.run(['watch', 'run123', '--json', '--api', node.url]);
  assert.equal(ended.exitCode, 1);
  assert.match(ended.stderr, /run run123 cancelled: it was cancelled/);
  assert.deepEqual(JSON.parse(ended.stdout), cancelled);
  assert.ok(!node.seen.some(({ request }) => request.includes('/output')));
});
