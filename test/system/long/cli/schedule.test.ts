import assert from 'node:assert/strict';
import { test } from 'node:test';
import displayWidth from 'string-width';
import type { FakeAnswer } from '../../../support/fake-node.ts';
import { fsched } from './command-fixture.ts';
import { schedule } from './fixtures.ts';

const scheduleCommand = (args: readonly string[], answers: Readonly<Record<string, FakeAnswer>>) =>
  fsched(['schedule', ...args], answers, { TZ: 'UTC' });

const ADD = ['add', 'nightly-report', 'sort', '--cron', '30 2 * * *'];
const PATH = '/schedules/nightly-report';

test('schedule add sends its options and prints the next due time', async () => {
  const asked = async (...args: string[]) => {
    const { seen, stdout, stderr } = await scheduleCommand([...ADD, ...args], {
      'POST /schedules': [201, schedule],
    });
    assert.equal(stdout, 'schedule nightly-report is next due at 2025-02-01 01:30 (UTC)\n', stderr);
    const { name, function_name, cron, ...rest } = JSON.parse(seen[0]?.body ?? '');
    assert.deepEqual([name, function_name, cron], ['nightly-report', 'sort', '30 2 * * *']);
    return rest;
  };
  assert.deepEqual(await asked(), {});
  assert.deepEqual(await asked('--input-size', '1000', '--missed', 'all', '--max-slowdown', '1.2'), {
    parameters: { input_size: 1000 },
    missed: 'all',
    max_slowdown: 1.2,
  });
  const zone = ['--timezone', 'Europe/Berlin', '--overlap', 'skip', '--parameters', '[1]'];
  assert.deepEqual(await asked(...zone), { timezone: 'Europe/Berlin', overlap: 'skip', parameters: [1] });
});

test('invalid schedule options are refused before any request', async () => {
  for (const args of [
    ['add', 'a', 'sort'],
    [...ADD, '--missed', 'never'],
    [...ADD, '--input-size', 'many'],
    [...ADD, '--parameters', '{'],
    [...ADD, '--parameters', '{}', '--input-size', '5'],
  ]) {
    const { exitCode, seen } = await scheduleCommand(args, {});
    assert.deepEqual([exitCode, seen.length], [2, 0], args.join(' '));
  }
});

test('schedule list and show report due and skipped runs, and the list fits 80 columns', async () => {
  const paused = { ...schedule, name: 'p'.repeat(64), paused: true, next_at: null, last_run: null };
  const answers: Readonly<Record<string, FakeAnswer>> = {
    'GET /schedules': [200, { schedules: [schedule, paused] }],
    [`GET ${PATH}`]: [200, { ...schedule, trouble: 'the queue is full' }],
  };
  for (const args of [[], ['list']]) {
    const { stdout } = await scheduleCommand(args, answers);
    assert.match(stdout, /nightly-rep.* +sort +30 2 \* \* \* +2025-02-01 01:30 +succeeded/);
    assert.match(stdout, /ppp… +sort +30 2 \* \* \* +paused/);
    for (const line of stdout.split('\n')) assert.ok(displayWidth(line) <= 80, line);
  }
  const { stdout } = await scheduleCommand(['show', 'nightly-report'], answers);
  assert.match(stdout, /cron +30 2 \* \* \* \(Europe\/Berlin\)/);
  assert.match(stdout, /due now +no run yet: the queue is full/);
  assert.match(stdout, /last run +run123, succeeded, due 2025-01-31 01:30/);
  assert.match(stdout, /last skipped +2025-01-30 01:30: run run122 was not over yet/);
  assert.match(
    (await scheduleCommand([], { 'GET /schedules': [200, { schedules: [] }] })).stdout,
    /^no schedules: /,
  );
  assert.equal((await scheduleCommand(['show', 'none'], answers)).exitCode, 6);
});

test('a schedule is paused, resumed and deleted by name', async () => {
  const answers: Readonly<Record<string, FakeAnswer>> = {
    [`POST ${PATH}/pause`]: [200, schedule],
    [`DELETE ${PATH}`]: [200, schedule],
  };
  const told = async (verb: string) => {
    const { stdout, seen } = await scheduleCommand([verb, 'nightly-report'], answers);
    return [stdout.trim(), seen[0]?.body];
  };
  assert.deepEqual(await told('pause'), ['schedule nightly-report is paused', '{"paused":true}']);
  const next = 'schedule nightly-report is next due at 2025-02-01 01:30 (UTC)';
  assert.deepEqual(await told('resume'), [next, '{"paused":false}']);
  assert.deepEqual(await told('delete'), ['schedule nightly-report deleted', '']);
});
