/** Workers and always-on instances on their node, and the thaw during a release. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MAX_LOG_BYTES } from '../../../../../node/calls/host/call-log.ts';
import { versionsInRelease } from '../../../../../node/cluster/state/release-commands.ts';
import { instanceWorkload, workerWorkload } from '../../../../../node/worker/workload.ts';
import { toSettings } from '../../../../../protocols/schema/function-config.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { BUDGET, createSite, ORDER } from './site-fixture.ts';

const handler = { runtime: 'http', file: 'a', name: 'server', command: 'serve' } as const;
const SERVER = { ...ORDER, deployment: { handler, dependencies: null, revision: 2 } };
const TASK = { settings: toSettings({ processes: { clock: 'tick', worker: 'work' } }) };
const WORKER = workerWorkload(SERVER, TASK, 'worker');

async function started(order = WORKER) {
  const all = createSite();
  all.site.setBudget({ ...BUDGET, processes: 1, busy: 1, loaded: 1 });
  all.site.setWorkload(order);
  await all.clock.pass(50);
  /** The work that the first process has registered with the CPU scheduler. */
  const work: string[] = [];
  const begin = (kind: string) => work.push(kind) && (() => void work.splice(work.indexOf(kind), 1));
  const priority = {
    begin,
    follow() {},
    watchPauses: () => () => {},
    watchTimeSharing: () => () => false,
    pausedMs: 0,
  };
  Object.assign(all.launched[0] ?? assert.fail(), { priority });
  async function seconds(count: number) {
    for (let second = 0; second < count; second++) {
      all.clock.advance(1000);
      await settled();
      all.site.review();
      await settled();
    }
  }
  return { ...all, work, seconds, last: () => all.launched.at(-1) ?? assert.fail() };
}

test("a worker has its own command and grace period, and nothing of its server's target or health path", () => {
  const order = workerWorkload(
    { ...SERVER, maxSlowdown: 1.1, guaranteedWays: 4, healthPath: '/up' },
    TASK,
    'worker',
  );
  assert.deepEqual(order, WORKER);
  assert.deepEqual([order.process.deployment?.handler?.command, order.process.graceMs], ['work', 30_000]);
  assert.equal(workerWorkload({ ...SERVER, graceMs: 5 }, TASK, 'clock').process.graceMs, 5);
});

test('an idle process that is always on is background work, and is not frozen', async () => {
  for (const [order, expected] of [
    [instanceWorkload(ORDER), ['frozen', []]],
    [instanceWorkload({ ...ORDER, alwaysOn: true }), ['running', ['best-effort']]],
    [WORKER, ['running', ['best-effort']]],
    [workerWorkload({ ...SERVER, cpuLimit: 1 }, TASK, 'worker'), ['running', ['reserved']]],
  ] as const) {
    const { last, work, seconds } = await started(order);
    await seconds(3);
    assert.deepEqual([last().state, work], expected);
  }
});

test('a call ends the background work, so that it alone decides the priority', async () => {
  const { work, seconds, call, clock } = await started(instanceWorkload({ ...ORDER, alwaysOn: true }));
  await seconds(2);
  void call();
  await clock.pass(1);
  assert.deepEqual(work, ['call']);
});

test('a worker restarts with a backoff, which starts over after a minute of running', async () => {
  const { launched, last, seconds, logs, clock } = await started();
  async function restart(end = {}) {
    const before = launched.length;
    last().exit(end);
    await clock.pass(1);
    let waited = 0;
    for (; launched.length === before; waited++) await seconds(1);
    return waited;
  }
  const waits = [];
  for (let count = 0; count < 8; count++) waits.push(await restart());
  await seconds(60);
  assert.deepEqual([...waits, await restart({ exitStatus: 0 })], [1, 2, 4, 8, 16, 32, 60, 60, 1]);
  assert.equal(logs.at(-1)?.text, '[worker ended: it exited with status 0; it starts again in 1 s]\n');
});

test('a worker is asked to stop at any revision, and its replacement waits until it has ended', async () => {
  const { site, launched, last, seconds, after, logs } = await started();
  const [shown] = site.processes();
  assert.partialDeepStrictEqual(shown, { state: 'active', processType: 'worker' });
  const frames: string[] = [];
  last().onCall = (id) => void frames.push(id);
  site.stopProcess(shown?.id ?? '');
  await seconds(29);
  assert.deepEqual([frames, launched.length, await after(null)], [['stop'], 1, 'draining']);
  await seconds(1);
  assert.deepEqual([launched.length, await after(null)], [2, 'active']);
  assert.match(logs[0]?.text ?? '', /did not exit within its grace period\]/);
});

test('an always-on instance is replaced without a call, but not while a durable run has it', async () => {
  const order = instanceWorkload({ ...ORDER, alwaysOn: true });
  const { pool, launched, last, seconds, after } = await started(order);
  for (let crashes = 0; crashes < 5; crashes++) {
    last().exit();
    await seconds(2);
  }
  assert.equal(launched.length, 6);
  const process = pool.find(order, () => true) ?? assert.fail();
  assert.equal(process.isIdle, false);
  process.acquire('run');
  await seconds(3);
  process.release('run');
  await seconds(1);
  assert.deepEqual([launched.length, await after(null)], [6, 'idle']);
});

test('no durable run gets a worker', async () => {
  const { pool } = await started(
    workerWorkload(SERVER, { settings: toSettings({ processes: { a: 'serve' } }) }, 'a'),
  );
  assert.equal(
    pool.find(instanceWorkload(SERVER), () => true),
    null,
  );
});

test("a worker's log is limited per second, and not for its whole life", async () => {
  const { last, logs, seconds, launched } = await started();
  const line = `${'x'.repeat(200_000)}\n`;
  for (let bytes = 0; bytes < 2 * MAX_LOG_BYTES; bytes += line.length) {
    last().print(line);
    await seconds(1);
  }
  assert.deepEqual([launched.length, logs.some(({ text }) => text.includes('truncated'))], [1, false]);
});

test('the processes of a function run while a version with a release command is staged', async () => {
  const live = { ...handlerTask('f'), id: ORDER.taskId };
  const others = [handlerTask('g'), { ...handlerTask('f'), id: 'other', tenant: 'acme' }];
  const staged = { ...live, id: 'next', staged: true, settings: { release: 'migrate' } } as const;
  assert.deepEqual([...versionsInRelease([live, ...others, staged])], [live.id, 'next']);
  assert.equal(
    versionsInRelease([
      { ...live, settings: staged.settings },
      { ...staged, settings: {} },
    ]).size,
    0,
  );
  const { pool, last, seconds, work } = await started(instanceWorkload(ORDER));
  await seconds(2);
  pool.holdAwake(new Set([live.id]));
  await seconds(2);
  assert.deepEqual([last().state, work], ['running', ['best-effort']]);
  pool.holdAwake(new Set());
  assert.deepEqual([last().state, work], ['frozen', []]);
});
