import assert from 'node:assert/strict';
import { appendFile, readdir, readFile, rm, stat, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { InvocationMetrics } from '../../../../../node/api/rest/invocation-metrics.ts';
import { systemClock, systemRandom } from '../../../../../node/base/os/adapters.ts';
import { FunctionHistory } from '../../../../../node/calls/logs/history.ts';
import { statsRangeOf } from '../../../../../node/calls/routing/call-interval.ts';
import { summarize } from '../../../../../node/calls/routing/call-stats.ts';
import { combineLogs, parseCursor } from '../../../../../node/calls/routing/log-pages.ts';
import type { LoggedRequest, OmittedRequests } from '../../../../../node/calls/routing/types.ts';
import { keyOfFunction } from '../../../../../node/cluster/state/task-versions.ts';
import { type LogSelection, MAX_LOG_TEXT } from '../../../../../protocols/schema/function-activity.ts';
import { NODE_LOST } from '../../../../../protocols/schema/invocation.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import type { RequestSelection } from '../../../../../protocols/schema/request-log.ts';
import { sumOf } from '../../../../../protocols/schema/statistics.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { stateWithTask } from '../../cluster/state/fixtures.ts';

const f = handlerTask('f');
const g = handlerTask('g');
const HOUR_MS = 3_600_000;

/** No timer fires, so the disk is written only by `restart`, and `time.ms` moves only when the test sets it. */
async function setUp(t: TestContext) {
  const root = directoryWith(t);
  const directory = join(root, 'logs');
  const { stateStore, apply } = stateWithTask();
  for (const task of [f, g]) apply({ type: 'task-create', task });
  const state = { ms: Date.now(), isCurrent: true, hasRoom: true, msPerLook: 0, doubtMs: 0 };
  const retention = { keepLogsFor: 24 * HOUR_MS, keepLogsBytes: 1024 ** 2 };
  let monotonicMs = 0;
  const clock = {
    ...systemClock,
    nowMs: () => state.ms,
    certainMs: () => state.ms - state.doubtMs,
    monotonicMs: () => {
      monotonicMs += state.msPerLook;
      return monotonicMs;
    },
    after: () => () => {},
    every: () => () => {},
  };
  const start = async () => {
    const history = new FunctionHistory(directory, retention, {
      stateStore,
      clock,
      random: systemRandom,
      logger: silentLogger,
      exporter: null,
      isCurrent: () => state.isCurrent,
      hasRoom: () => state.hasRoom,
    });
    await history.start();
    return history;
  };
  const rig = {
    directory,
    apply,
    state,
    retention,
    history: await start(),
    print: (task: Task, text: string, requestId: string | null = null) =>
      rig.history.writerFor(task)({ requestId, stream: 'stdout', text }),
    read: (task: Task, selection: Partial<LogSelection> = {}) =>
      rig.history.logs(task, { after: 0, ...selection }),
    texts: async (task: Task, selection: Partial<LogSelection> = {}) =>
      (await rig.read(task, selection)).entries.map(({ text }) => text),
    reasons: async (task: Task, selection: Partial<LogSelection> = {}) =>
      (await rig.read(task, selection)).gaps?.map(({ reason, count }) => [reason, count]),
    logRequests: (changes: readonly Partial<LoggedRequest>[], omitted: OmittedRequests[] = []) => {
      const plain = {
        atMs: state.ms,
        requestId: 'r',
        method: 'GET',
        path: '/',
        status: 200,
        durationMs: 1,
        failed: false,
      };
      const requests = changes.map((each) => ({ ...plain, ...each }));
      rig.history.recordRequests(f, { tenant: 'default', reference: f.id, requests, omitted });
    },
    requests: async (selection: Partial<RequestSelection> = {}) => {
      const parts = await rig.history.requests(f, { after: 0, ...selection });
      const member = { id: 'n', name: 'n' };
      return combineLogs(
        parts.map((log) => ({ member, log })),
        selection,
        new Map(),
      );
    },
    restart: async (meanwhile: () => unknown = () => {}) => {
      await rig.history.stop();
      await meanwhile();
      rig.history = await start();
    },
    files: async (suffix = '.logs') =>
      (await readdir(directory, { recursive: true }))
        .filter((name) => name.endsWith(suffix))
        .map((name) => join(directory, name)),
  };
  return rig;
}

test('the log history selects entries by time, text and request id, in memory and after a restart', async (t) => {
  const rig = await setUp(t);
  rig.state.ms -= 2 * HOUR_MS;
  const startMs = rig.state.ms;
  for (const [index, text] of ['one', 'Said "Grüße"\n', 'three'].entries()) {
    rig.print(f, text, `call-${index}`);
    rig.state.ms += HOUR_MS;
  }
  for (const _ of ['memory', 'disk']) {
    assert.deepEqual(await rig.texts(f, { search: 'said "GRÜße"\n' }), ['Said "Grüße"\n']);
    assert.deepEqual(await rig.texts(f, { search: 'stdout' }), []);
    assert.deepEqual(await rig.texts(f, { requestId: 'call-2' }), ['three']);
    assert.deepEqual(await rig.texts(f, { sinceMs: startMs + 1, untilMs: startMs + 2 * HOUR_MS }), [
      'Said "Grüße"\n',
    ]);
    assert.deepEqual(await rig.texts(g), []);
    await rig.restart();
  }
});

test('a log cursor stays valid after an incomplete write and after the clock is set back', async (t) => {
  const rig = await setUp(t);
  rig.print(f, 'before');
  const { position = 0 } = await rig.read(f);
  await rig.restart(async () => appendFile((await rig.files())[0] as string, '[17,'));
  rig.state.ms -= HOUR_MS;
  rig.print(f, 'after');
  await rig.restart();
  assert.deepEqual(await rig.texts(f), ['before', 'after']);
  assert.deepEqual(await rig.reasons(f), [['damaged', null]]);
  assert.deepEqual(await rig.texts(f, { after: position }), ['after']);
});

test("a function that floods the log displaces its own oldest entries, within its tenant's limit", async (t) => {
  const rig = await setUp(t);
  rig.print(g, 'kept');
  for (let index = 0; index < 300; index++) rig.print(f, `${index} `.padEnd(10_000, 'x'));
  await rig.restart();
  const sizes = await Promise.all((await rig.files()).map(async (path) => (await stat(path)).size));
  const total = sizes.reduce((sum, size) => sum + size);
  assert.ok(total <= 1024 ** 2 && total > 0.8 * 1024 ** 2, String(total));
  assert.deepEqual([await rig.texts(g), await rig.reasons(g)], [['kept'], []]);
  assert.equal((await rig.texts(f)).at(-1)?.slice(0, 4), '299 ');
  assert.deepEqual(await rig.reasons(f, { isForward: true }), [['deleted', null]]);
  assert.deepEqual(await rig.reasons(f, { sinceMs: rig.state.ms + HOUR_MS }), []);

  rig.state.msPerLook = 1_000;
  const slow = await rig.read(f, { search: '299 ', isForward: true });
  assert.deepEqual([slow.entries, slow.stoppedAt], [[], slow.position]);
  assert.deepEqual(await rig.reasons(f), [['unread', null]]);
});

test('long output is divided into entries between lines, or else between characters', async (t) => {
  const rig = await setUp(t);
  const short = (by: number) => 'x'.repeat(MAX_LOG_TEXT - by);
  const outputs = [
    [`a\n${short(2)}`],
    ['a\nb\n', `${short(4)}\n`],
    [`a\n${short(3)}\n`, 'b'],
    [short(0), short(0), 'x'],
    [short(1), '🙂'],
    [`${short(2)}🙂`, '🙂'],
  ];
  for (const entries of outputs) rig.print(f, entries.join(''));
  assert.deepEqual(await rig.texts(f), outputs.flat());
});

test('old log entries expire', async (t) => {
  const rig = await setUp(t);
  rig.print(f, 'old');
  await rig.restart();
  rig.state.ms += 25 * HOUR_MS;
  rig.print(f, 'new');
  await rig.restart();
  assert.deepEqual([await rig.texts(f), await rig.reasons(f)], [['new'], [['deleted', null]]]);
});

test('a log file that a wrong system clock has dated expires neither early nor a month late', async (t) => {
  for (const wrongMs of [720 * HOUR_MS, -720 * HOUR_MS]) {
    const rig = await setUp(t);
    rig.state.ms -= 2 * HOUR_MS;
    rig.print(f, 'first');
    rig.state.ms += 2 * HOUR_MS;
    rig.print(f, 'second');
    const wrong = new Date(rig.state.ms + wrongMs);
    await rig.restart(async () => utimes((await rig.files())[0] as string, wrong, wrong));
    rig.print(f, 'third');
    const textsAfter = async (hours: number) => {
      rig.state.ms += hours * HOUR_MS;
      rig.print(g, 'a write applies the limits');
      await rig.restart();
      return rig.texts(f);
    };
    assert.deepEqual(await textsAfter(23), ['first', 'second', 'third']);
    assert.deepEqual(await textsAfter(3), []);
  }
});

test('no log entry expires by a clock that is not confirmed', async (t) => {
  const rig = await setUp(t);
  rig.print(f, 'kept');
  rig.state.ms += 720 * HOUR_MS;
  rig.state.doubtMs = 720 * HOUR_MS;
  await rig.restart();
  assert.deepEqual(await rig.texts(f), ['kept']);
});

for (const fault of ['reserve', 'failing writes'])
  test(`the log writer queues entries, counts the overflow and resumes after a disk fault (${fault})`, async (t) => {
    const rig = await setUp(t);
    rig.retention.keepLogsBytes = 1024 ** 3;
    if (fault === 'reserve') rig.state.hasRoom = false;
    else await writeFile(rig.directory, 'not a directory');
    rig.print(f, 'first');
    await rig.history.stop();
    for (let index = 0; index < 200; index++) rig.print(f, 'x'.repeat(32_768));
    assert.deepEqual(rig.history.dropped, { overload: 0, disk: 72, export: 0 });
    assert.deepEqual(await rig.reasons(f, { search: 'first' }), [['dropped', 72]]);
    rig.state.hasRoom = true;
    if (fault === 'reserve') await assert.rejects(rig.files(), { code: 'ENOENT' });
    else await rm(rig.directory);
    await rig.restart();
    assert.deepEqual(await rig.texts(f, { search: 'first' }), ['first']);
    assert.deepEqual(await rig.reasons(f, { search: 'first' }), [['dropped', 72]]);
  });

for (const when of ['up', 'down'])
  test(`a new function sees no logs of its namesake that was deleted while the node was ${when}`, async (t) => {
    const rig = await setUp(t);
    const namesake = { ...f, id: 'later' };
    rig.print(f, 'secret');
    rig.history.record({ task: f, answer: succeed(NODE_LOST), latencyMs: 1 }, rig.state.ms);
    await rig.restart();
    const late = rig.history.writerFor(f);
    const replace = () => {
      rig.apply({ type: 'task-delete', taskId: f.id });
      rig.apply({ type: 'task-create', task: namesake });
    };
    if (when === 'up') replace();
    else await rig.restart(replace);
    late({ requestId: null, stream: 'stdout', text: 'late' });
    assert.deepEqual(await rig.texts(namesake), []);
    assert.deepEqual(rig.history.recent.read(keyOfFunction(f), rig.state.ms).intervals, []);
    await rig.restart();
    assert.deepEqual(await readdir(rig.directory), []);
  });

test('logs survive the deletion of their version, and the Raft log replay after a restart', async (t) => {
  const rig = await setUp(t);
  const next = { ...f, id: 'next' };
  rig.print(f, 'of version 1');
  rig.apply({ type: 'task-create', task: next });
  rig.apply({ type: 'task-delete', taskId: f.id });
  rig.state.isCurrent = false;
  await rig.restart(() => rig.apply({ type: 'task-delete', taskId: next.id }));
  await rig.restart();
  rig.apply({ type: 'task-create', task: next });
  assert.deepEqual(await rig.texts(next), ['of version 1']);
});

test('call statistics add up across restarts, both in the recent window and in a time range', async (t) => {
  const rig = await setUp(t);
  const nowMs = rig.state.ms;
  for (const [atMs, latencyMs] of [
    [nowMs - 5 * HOUR_MS, 64],
    [nowMs, 2],
    [nowMs, 2],
  ] as const) {
    rig.history.record({ task: f, answer: succeed(NODE_LOST), latencyMs }, atMs);
    await rig.restart();
  }
  assert.equal(summarize(rig.history.recent.read(keyOfFunction(f), nowMs).intervals).errors, 2);
  const read = async (asked: object, only?: string[]) => {
    const range = statsRangeOf(asked, nowMs) ?? assert.fail();
    const { calls, p99Ms } = summarize((await rig.history.stats(f, range, only)).intervals);
    return [calls, p99Ms];
  };
  assert.deepEqual(await read({ sinceMs: nowMs - 6 * HOUR_MS }), [3, 64]);
  assert.deepEqual(await read({ sinceMs: nowMs - HOUR_MS }), [2, 2]);
  assert.deepEqual(await read({ sinceMs: 0, untilMs: nowMs - HOUR_MS }), [1, 64]);
  assert.deepEqual(await read({ sinceMs: 0 }, ['other']), [0, null]);
});

test('timings and time-shared calls survive a restart, and the metrics agree with them', async (t) => {
  const rig = await setUp(t);
  const nowMs = rig.state.ms;
  const cache = {
    class: 'shared',
    ways: 1,
    mask: null,
    enforcement: 'unenforced',
    timeShared: true,
  } as const;
  const timing = {
    weight: 4,
    computeMs: 5,
    cpuWaitMs: 3,
    ownWaitMs: 0,
    unknownMs: 0,
    mostCpuWaitMs: 3,
    overheadMs: 0,
  };
  const call = {
    task: { ...f, settings: { maxSlowdown: 1.1 } },
    answer: succeed({ ...NODE_LOST, cache, timing }),
    latencyMs: 9,
  };
  rig.history.record(call, nowMs);
  await rig.restart();
  const { timings, guarantee } = await rig.history.stats(
    f,
    statsRangeOf({ sinceMs: 0 }, nowMs) ?? assert.fail(),
  );
  assert.partialDeepStrictEqual(timings, { platformMs: 4, queueMs: 0, cpuWaitMs: 12, cpu_wait: 4 });
  assert.deepEqual(guarantee, { enforced: 0, emulated: 0, missed: 1, timeShared: 1 });
  assert.deepEqual(rig.history.recent.read(keyOfFunction(f), nowMs).timings, timings);
  const metrics = new InvocationMetrics();
  metrics.observe(call);
  const text = await metrics.registry.metrics();
  for (const line of [
    /phase="cpu_wait"\} 0.012$/m,
    /phase="platform"\} 0.004$/m,
    /"missed",cause="cpu_wait"\} 4$/m,
    /time_shared_total.* 1$/m,
  ])
    assert.match(text, line);
});

test('requests are selected by status, duration and their own time, also after a restart', async (t) => {
  const rig = await setUp(t);
  const atMs = rig.state.ms - 500;
  rig.logRequests([
    { path: '/ok', atMs },
    { path: '/slow', durationMs: 1000 },
    { path: '/missing', status: 404, durationMs: 99 },
    { path: '/threw', status: 422, failed: true },
    { path: '/down', status: 503, failed: true },
  ]);
  await rig.restart();
  const paths = async (selection: Partial<RequestSelection>) =>
    (await rig.requests(selection)).entries.map(({ path }) => path).join(' ');
  assert.equal(await paths({}), '/ok /slow /missing /threw /down');
  assert.equal(await paths({ status: '4xx' }), '/missing /threw');
  assert.equal(await paths({ status: '404,5xx' }), '/missing /down');
  assert.equal(await paths({ status: 'failed' }), '/threw /down');
  assert.equal(await paths({ minDurationMs: 99 }), '/slow /missing');
  assert.equal(await paths({ untilMs: atMs + 1 }), '/ok');
  assert.equal(await paths({ sinceMs: atMs + 1, status: '2xx' }), '/slow');
  assert.deepEqual(await rig.texts(f), []);
});

test('omitted requests are counted if they may match the selection', async (t) => {
  const rig = await setUp(t);
  for (let count = 0; count < 300; count++) rig.logRequests([], [{ statusClass: 2, belowMs: 100, count: 2 }]);
  rig.logRequests(
    [],
    [
      { statusClass: 4, belowMs: 1000, count: 30 },
      { statusClass: 5, belowMs: 100, count: 4 },
    ],
  );
  const omitted = async (selection: Partial<RequestSelection>) =>
    (await rig.requests(selection)).gaps.map(({ reason, count }) => `${reason} ${count}`).join();
  assert.equal(await omitted({}), 'sampled 634');
  assert.equal(await omitted({ status: '404' }), 'sampled 34');
  assert.equal(await omitted({ status: 'failed' }), 'sampled 4');
  assert.equal(await omitted({ minDurationMs: 100 }), 'sampled 30');
  assert.equal(await omitted({ versions: [9] }), '');
  assert.equal(await omitted({ untilMs: rig.state.ms }), '');
  const parts = await rig.history.requests(f, { after: 0 });
  assert.ok(sumOf(parts, ({ gaps }) => gaps.length) <= 65);
});

test('pages have each request once, although failed ones are stored apart', async (t) => {
  const rig = await setUp(t);
  const sent = Array.from({ length: 4500 }, (_, at) => ({ path: `/${at}`, failed: at % 7 === 0 }));
  rig.logRequests(sent);
  const paths: string[] = [];
  for (let page = { more: true, cursor: '' }; page.more;) {
    const next = await rig.requests({ isForward: true, after: parseCursor(page.cursor).get('n') ?? 0 });
    paths.push(...next.entries.map(({ path }) => path));
    page = next;
  }
  assert.deepEqual(
    paths,
    sent.map(({ path }) => path),
  );
  assert.deepEqual(
    (await rig.requests()).entries.map(({ path }) => path),
    paths.slice(-2000),
  );
});

test('ordinary requests displace neither output nor failures, and output displaces no request', async (t) => {
  const rig = await setUp(t);
  const printKiB = (count: number) => {
    for (let at = 0; at < count; at++) rig.print(f, 'x'.repeat(1000));
  };
  printKiB(900);
  rig.logRequests([{ path: '/down', status: 503, failed: true }]);
  rig.logRequests(Array.from({ length: 2000 }, () => ({ path: '/'.repeat(200) })));
  await rig.restart();
  assert.equal((await rig.texts(f)).length, 900);
  assert.partialDeepStrictEqual(await rig.requests({ status: '5xx' }), { entries: [{ path: '/down' }] });
  const { entries, gaps } = await rig.requests();
  assert.ok(entries.length > 500 && entries.length < 1000, String(entries.length));
  assert.deepEqual(
    gaps.map(({ reason }) => reason),
    ['deleted'],
  );
  printKiB(2000);
  await rig.restart();
  assert.deepEqual((await rig.requests()).entries, entries);
});

test('a directory from before the request log opens whole', async (t) => {
  const rig = await setUp(t);
  rig.print(f, 'old');
  await rig.restart(async () => {
    const [path = ''] = await rig.files('function.json');
    const owner = JSON.parse(await readFile(path, 'utf8'));
    await writeFile(path, JSON.stringify({ ...owner, deletedUntilMs: { logs: 0, stats: 0 } }));
  });
  assert.deepEqual(await rig.texts(f), ['old']);
  assert.deepEqual((await rig.requests()).gaps, []);
});
