/** Tests the requests that a node sends to members for logs and statistics, and how it merges their pages. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ClusterActivity } from '../../../../../node/calls/routing/activity.ts';
import { type CallHistory, CallStats } from '../../../../../node/calls/routing/call-stats.ts';
import {
  combineLogs,
  cursorKey,
  matcherOf,
  parseCursor,
  sumGaps,
} from '../../../../../node/calls/routing/log-pages.ts';
import { type ActivityRequest, answerActivity } from '../../../../../node/calls/routing/node-activity.ts';
import { OutcomeLog } from '../../../../../node/calls/routing/outcome-log.ts';
import { RefusalLog } from '../../../../../node/calls/routing/refusal-log.ts';
import type { Mesh } from '../../../../../node/cluster/mesh/types.ts';
import {
  INTERVAL_MS,
  type LogEntry,
  type LogGap,
  MAX_LOG_ENTRIES,
  type NodeLog,
} from '../../../../../protocols/schema/function-activity.ts';
import type { ControlResponse } from '../../../../../protocols/schema/messages.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { aHistory, unexpected } from '../../../../support/builders/calls.ts';
import { aHostedProcess } from '../../../../support/builders/calls-host.ts';
import { memberOf, peerId } from '../../../../support/builders/entities.ts';
import { stateWithTask, TASK } from '../../cluster/state/fixtures.ts';

const entry = (sequence: number, more = {}) =>
  ({
    sequence,
    atMs: sequence,
    version: 1,
    requestId: 'abc',
    stream: 'stdout',
    text: 'Hello',
    ...more,
  }) as LogEntry;
const gap = (sequence: number, atMs: number | null, count: number | null): LogGap => ({
  reason: 'damaged',
  sequence,
  atMs,
  count,
});
const part = (name: string, log: NodeLog) => ({ member: { id: `peer-of-${name.repeat(8)}`, name }, log });

test('a log entry matches a filter only if it meets every condition', () => {
  const accepted = [
    {},
    { sinceMs: 5, untilMs: 6 },
    { versions: [1, 2] },
    { requestId: 'ab' },
    { search: 'hELL' },
  ];
  const refused = [{ sinceMs: 6 }, { untilMs: 5 }, { versions: [2] }, { requestId: 'bc' }, { search: 'x' }];
  assert.deepEqual(
    [...accepted, ...refused].filter((filter) => matcherOf(filter)(entry(5))),
    accepted,
  );
  assert.equal(matcherOf({ requestId: 'a' })(entry(5, { requestId: null })), false);
});

test('a merged log page is sorted by time, and is truncated to the page size in the reading direction', () => {
  const entries = Array.from({ length: MAX_LOG_ENTRIES + 2 }, (_, at) => entry(at + 1, { atMs: 1e6 - at }));
  const pageOf = (count: number, isForward: boolean) => {
    const halves = [0, 1].map((odd) =>
      entries.slice(0, count).filter(({ sequence }) => sequence % 2 === odd),
    );
    const parts = halves.map((half, at) => part('ab'.charAt(at), { entries: half }));
    const page = combineLogs(parts, { isForward }, new Map());
    return [
      page.entries.length,
      1e6 - (page.entries.at(-1)?.atMs ?? 0),
      page.more,
      parseCursor(page.cursor).get('aaaaaaaa'),
    ];
  };
  const most = MAX_LOG_ENTRIES;
  assert.deepEqual(pageOf(most, false), [most, 0, false, most]);
  assert.deepEqual(pageOf(most + 2, false), [most, 2, true, most + 2]);
  assert.deepEqual(pageOf(most + 2, true), [most, 0, true, most]);
});

test('merging log pages never moves the cursor back, and counts missing entries up to the page end', () => {
  const gaps = [gap(1, 7, 2), gap(5, 9, 3), gap(6, 99, 99)];
  const parts = [
    part('a', { entries: [], position: 2, gaps }),
    part('b', { entries: [], position: 5, stoppedAt: 5, gaps: [] }),
    part('c', { entries: [] }),
  ];
  const page = combineLogs(parts, { isForward: true }, parseCursor('aaaaaaaa-4'));
  assert.deepEqual(
    [page.cursor, page.gaps],
    ['aaaaaaaa-4.bbbbbbbb-5', [{ node: 'a', reason: 'damaged', atMs: 9, count: 5 }]],
  );
  assert.deepEqual(sumGaps('a', [gap(0, null, null)]), [
    { node: 'a', reason: 'damaged', atMs: null, count: null },
  ]);
});

/** A cluster of the members a, b and c, of which only a responds. */
function asking(response: ControlResponse) {
  const { stateStore, apply } = stateWithTask();
  for (const name of ['a', 'b', 'c']) apply({ type: 'member-put', member: memberOf(peerId(name), { name }) });
  const requests: object[] = [];
  const call: Mesh['call'] = async (to, request, options) => {
    if (to === peerId('b')) return succeed({ type: 'refused', code: 'UNAVAILABLE', message: '' });
    if (to === peerId('c')) return fail({ code: 'UNREACHABLE', message: '' });
    requests.push({ ...request, ...options });
    return succeed(response);
  };
  return {
    requests,
    activity: new ClusterActivity({ stateStore, clock: { nowMs: () => 0 }, mesh: { call } }),
  };
}

test("a log request resumes at each member's cursor, and filters by request id or else by version", async () => {
  const { activity, requests } = asking({
    type: 'function-logs',
    entries: [entry(9), entry(10, { version: 2 })],
  });
  const task = { ...TASK, selection: { qualifier: 'live', versions: [{ ...TASK, version: 2 }] } };
  const cursor = `${cursorKey({ id: peerId('a') })}-7`;
  const pages = [
    await activity.logs(task, { cursor }),
    await activity.logs(task, { requestId: 'ab' }),
    await activity.logs(TASK, {}),
  ];
  const common = { type: 'function-logs', taskId: TASK.id, timeoutMs: 2000, after: 0 };
  assert.deepEqual(requests, [
    { ...common, after: 7, versions: [2] },
    { ...common, requestId: 'ab' },
    common,
  ]);
  for (const { unreachable } of pages) assert.deepEqual(unreachable.toSorted(), ['b', 'c']);
});

test('a statistics request for a time range has a longer timeout, and passes on its range', async () => {
  const untilMs = 180 * INTERVAL_MS;
  const range = { sinceMs: INTERVAL_MS, untilMs, stepMs: 2 * INTERVAL_MS };
  const node = asking({ type: 'function-stats', intervals: [] });
  const stats = await node.activity.stats(TASK, range);
  assert.equal(stats.intervalSeconds, range.stepMs / 1000);
  assert.deepEqual(node.requests, [{ type: 'function-stats', taskId: TASK.id, range, timeoutMs: 8000 }]);
});

test('a node reads its disk only for logs and time ranges, and lists its oldest processes first', async () => {
  const { stateStore } = stateWithTask();
  let confirmed = 0;
  const stored = { atMs: 0, calls: 77, errors: 0, rejected: 0, coldStarts: 0, latency: [] };
  const history = aHistory({
    confirm: () => confirmed++,
    logs: async () => ({ entries: [entry(1)] }),
    stats: async () => ({ intervals: [stored] }),
  });
  const processes = [3, 1, 2].map((createdAtMs) =>
    aHostedProcess({
      id: `p${createdAtMs}`,
      createdAtMs,
      task: { ...TASK, name: createdAtMs === 1 ? 'other' : TASK.name },
    }),
  );
  const deps = {
    stateStore,
    stats: new CallStats(),
    refusals: new RefusalLog(),
    failedResponses: new RefusalLog(),
    neutralResponses: new RefusalLog(),
    outcomes: new OutcomeLog({ stateStore: { task: () => undefined }, clock: { nowMs: () => 0 } }),
    hosted: { processes: () => processes, crashLoops: () => [], stopProcess: unexpected },
    clock: { nowMs: () => 0 },
  };
  const ask = async (request: ActivityRequest, more: { history?: CallHistory } = { history }) => {
    const answer = await answerActivity(request, { ...deps, ...more });
    const {
      entries,
      intervals,
      processes = [],
    } = answer as { entries?: []; intervals?: { calls: number }[]; processes?: { id: string }[] };
    return `${entries?.length ?? intervals?.map(({ calls }) => calls) ?? ''} ${processes.map(({ id }) => id)}`.trim();
  };
  const recent = { type: 'function-stats', taskId: TASK.id } as const;
  const stats = { ...recent, range: { sinceMs: 0, untilMs: 1, stepMs: 1 } };
  assert.deepEqual(
    [
      await ask({ type: 'function-logs', taskId: TASK.id, after: 0 }),
      await ask(stats),
      await ask(recent),
      await ask({ type: 'process-list', within: null }),
    ],
    ['1', '77 p3,p2', 'p3,p2', 'p1,p2,p3'],
  );
  assert.deepEqual(
    [await ask(stats, {}), await ask({ ...stats, taskId: 'gone' }, {}), confirmed],
    ['p3,p2', '', 4],
  );
});
