import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { registerUpdate } from '../../../cli/commands/update.ts';
import { runCommand } from './run-command.ts';

const DEPLOYED = { name: 'shop', version: 2, task_id: 't2', warnings: [], settings: { scale: { mail: 2 } } };
const READY = {
  task_id: 't2',
  type: 'mail',
  state: 'ready',
  wanted: 2,
  running: 2,
  outdated: 0,
  failing: 0,
  reason: null,
};
const FAILING = { state: 'failing', running: 1, outdated: 1, failing: 1, reason: 'it exited' };
const line = (text: string, more = {}) => ({
  node: 'a',
  request_id: 'mail',
  stream: 'stderr',
  text,
  ...more,
});
const crash = line('[mail ended: it exited]\n', { stream: 'error' });
const entries = [
  line('earlier\n'),
  crash,
  line('Traceback\nImportError\n'),
  line('elsewhere\n', { node: 'b' }),
  line('other\n', { request_id: 'mailer' }),
  crash,
  line('next\n'),
];

/** The last status repeats. Without any, the master lacks the route. */
const update = (t: TestContext, flags: string, ...statuses: object[]) =>
  runCommand(t, registerUpdate, `update shop --env A=1 ${flags}`.trim(), {
    'PATCH /functions/shop': [200, DEPLOYED],
    'GET /functions/shop%402/logs': [200, { entries }],
    ...(statuses.length > 0 && {
      'GET /process-types': () => [
        200,
        {
          process_types: [
            { ...READY, ...statuses[0], type: 'clock', state: 'ready' },
            { ...READY, ...(statuses.length > 1 ? statuses.shift() : statuses[0]) },
          ],
        },
      ],
    }),
  });

test('a deploy waits until its workers are ready', async (t) => {
  const { stderr, stdout, exitCode } = await update(t, '--require-workers', { state: 'starting' }, {});
  assert.match(stderr, /mail of shop: 2 of 2 running\n$/);
  assert.deepEqual([stdout, exitCode], ['shop@2\n', undefined]);
});

test("a crash loop is a warning with the last process's output, and a failure on request", async (t) => {
  const { stderr, exitCode } = await update(t, '', FAILING);
  assert.match(
    stderr,
    /warning: .*1 of 2 running, 1 in a crash loop, 1 of an earlier .*rollback shop VERSION"\n.*Traceback\n.*ImportError\n$/,
  );
  const strict = await update(t, '--require-workers --json', FAILING);
  assert.deepEqual([exitCode, strict.exitCode, JSON.parse(strict.stdout).warnings.length], [undefined, 1, 1]);
});

test('workers that are blocked, late, superseded or unknown do not pass the check', async (t) => {
  for (const [statuses, expected] of [
    [[{ state: 'blocked', reason: 'no room' }], /no room\n$/],
    [[{ state: 'starting' }], /replacement continues/],
    [[{ task_id: 't3' }], /replaced or deleted/],
    [[], /not checked/],
  ] as const) {
    const { stderr, exitCode } = await update(t, '--require-workers --no-verify --timeout 1s', ...statuses);
    assert.match(stderr, expected);
    assert.equal(exitCode, 1);
  }
});

test('--no-verify and an older master skip the check', async (t) => {
  assert.doesNotMatch((await update(t, '--no-verify', FAILING)).stderr, /warning/);
  assert.doesNotMatch((await update(t, '')).stderr, /warning/);
});
