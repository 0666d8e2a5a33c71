/** Statistics and instances over three members, with fake processes and the real wire format. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { HostedProcess } from '../../../../../node/calls/host/types.ts';
import { ClusterActivity } from '../../../../../node/calls/routing/activity.ts';
import { CallStats } from '../../../../../node/calls/routing/call-stats.ts';
import { type ActivityRequest, answerActivity } from '../../../../../node/calls/routing/node-activity.ts';
import { OutcomeLog } from '../../../../../node/calls/routing/outcome-log.ts';
import { RefusalLog } from '../../../../../node/calls/routing/refusal-log.ts';
import type { Mesh } from '../../../../../node/cluster/mesh/types.ts';
import {
  MAX_OVERVIEW_CLASSES,
  MAX_OVERVIEW_FUNCTIONS,
} from '../../../../../protocols/schema/call-overview.ts';
import { MAX_LISTED_PROCESSES } from '../../../../../protocols/schema/function-activity.ts';
import { type CallCache, NODE_LOST } from '../../../../../protocols/schema/invocation.ts';
import { ControlRequest, ControlResponse } from '../../../../../protocols/schema/messages.ts';
import { type Answer, fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { decode, encode } from '../../../../../protocols/wire/codec.ts';
import { memberOf, peerId } from '../../../../support/builders/entities.ts';
import { assignment, spec, stateWithTask, TASK } from '../../cluster/state/fixtures.ts';

const SHARED: CallCache = { class: 'shared', ways: 10, mask: 0xffc0, enforcement: 'shared' };
const OWN: CallCache = { class: 'guaranteed', ways: 4, mask: 0x3c, enforcement: 'enforced' };

const f1: Task = { ...TASK, id: 'f1', name: 'f' };
const f2: Task = { ...f1, id: 'f2', settings: { maxSlowdown: 1.05 } };
const namesake: Task = { ...TASK, id: 'w1', name: 'f', tenant: 'acme.web' };
const deleted: Task = { ...TASK, id: 'gone', name: 'stuck', tenant: 'acme' };

const processOf = (id: string, task: Task, cache = SHARED): HostedProcess => ({
  sample: () => null,
  id,
  task,
  taskId: task.id,
  cache,
  state: 'active',
  domain: 0,
  mode: 'INOP',
  calls: 1,
  finishedCalls: 0,
  createdAtMs: 1,
});
const codeOf = (answer: Answer<unknown>) => (answer.ok ? 'ok' : answer.error.code);

function setUp(createdAtMs = 0) {
  const { stateStore, apply } = stateWithTask();
  const time = { ms: 1_000_000 };
  const nodeOf = (name: string) => {
    const node = {
      id: peerId(name),
      name,
      kind: 'current' as 'current' | 'down',
      refusals: new RefusalLog(),
      failedResponses: new RefusalLog(),
      neutralResponses: new RefusalLog(),
      stats: new CallStats(),
      outcomes: new OutcomeLog({ stateStore, clock: { nowMs: () => time.ms } }),
      processes: [] as HostedProcess[],
      memory: [] as { tenant: string; bytes: number }[],
      served: (count: number, task: Task, cache?: CallCache, type: 'value' | 'error' = 'value') => {
        const result = type === 'error' ? NODE_LOST : { type, value: new Uint8Array(), durationMs: 1 };
        const answer = succeed({ ...result, ...(cache && { cache }) });
        for (let each = 0; each < count; each++) node.stats.record({ task, answer, latencyMs: 1 }, time.ms);
      },
      rejected: (count: number, task: Task) => {
        const answer = fail({ code: 'QUEUE_FULL', message: 'full' } as const);
        for (let each = 0; each < count; each++) node.stats.record({ task, answer, latencyMs: 0 }, time.ms);
      },
    };
    apply({ type: 'member-put', member: { ...memberOf(node.id), name } });
    return node;
  };
  const a = nodeOf('a');
  const b = nodeOf('b');
  const c = nodeOf('c');
  for (const name of ['acme', 'acme.web'])
    apply({ type: 'tenant-put', tenant: { name, weight: 1, limits: NO_LIMITS, createdAtMs } });
  for (const task of [f1, f2, namesake]) apply({ type: 'task-create', task });
  const call: Mesh['call'] = async (to, sent) => {
    const node = [a, b, c].find(({ id }) => id === to) ?? a;
    const request = decode(ControlRequest, encode(ControlRequest, sent)) as ActivityRequest;
    if (node.kind === 'down') return fail({ code: 'UNREACHABLE', message: 'the stream was reset' });
    const hosted = {
      processes: () => node.processes,
      crashLoops: () => [],
      stopProcess: (id: string) => {
        node.processes = node.processes.filter((each) => each.id !== id);
        return true;
      },
    };
    const response = await answerActivity(request, {
      stateStore,
      stats: node.stats,
      refusals: node.refusals,
      failedResponses: node.failedResponses,
      neutralResponses: node.neutralResponses,
      outcomes: node.outcomes,
      hosted,
      usage: { memory: () => node.memory },
      clock: { nowMs: () => time.ms },
    });
    return succeed(decode(ControlResponse, encode(ControlResponse, response)));
  };
  const record = (id: string, node: string) => {
    const instance = {
      spec: spec(id, { taskId: f1.id }),
      assignment: assignment({ node, ways: 3, attempt: 1 }),
      ...({ state: 'active', isAllocated: true, generation: 1 } as const),
    };
    assert.ok(apply({ type: 'instance-put', instance, atMs: 1 }).ok);
  };
  const activity = new ClusterActivity({ stateStore, mesh: { call }, clock: { nowMs: () => time.ms } });
  return {
    a,
    b,
    c,
    time,
    record,
    apply,
    activity,
  };
}

test('statistics report the cache ways that calls ran with, and whether slowdown guarantees were met', async () => {
  const { a, b, time, activity } = setUp();
  a.served(9, f1, SHARED);
  a.served(5, f2, OWN);
  time.ms += 10_000;
  b.served(2, f2, { ...OWN, mask: 0xf0 });
  b.served(3, f2, { ...OWN, enforcement: 'emulated' });
  b.served(1, f2, SHARED, 'error');
  b.served(1, f2, { ...OWN, enforcement: 'unenforced' });
  b.served(1, f2, undefined, 'error');
  b.served(50, namesake, OWN);
  const stats = await activity.stats(f2);
  assert.deepEqual(
    stats.cache.map((had) => [had.class, had.ways, had.enforcement, had.calls]),
    [
      ['shared', 10, 'shared', 10],
      ['guaranteed', 4, 'enforced', 7],
      ['guaranteed', 4, 'emulated', 3],
      ['guaranteed', 4, 'unenforced', 1],
    ],
  );
  assert.deepEqual([stats.total.calls, stats.maxSlowdown], [22, 1.05]);
  assert.deepEqual(stats.guarantee, { enforced: 7, emulated: 3, missed: 2 });
  time.ms += 15 * 60_000;
  assert.deepEqual((await activity.stats(f2)).cache, []);
});

test('in an upgraded cluster, the instance list omits the stored records of an unresponsive node', async () => {
  const { c, record, activity } = setUp();
  record('block', c.id);
  c.kind = 'down';
  const { instances, unreachable } = await activity.stats(f1);
  assert.deepEqual([instances, unreachable], [[], ['c']]);
  assert.equal(codeOf(await activity.stopInstance('unknown', null)), 'UNAVAILABLE');
});

test("a deleted function's process can be listed and stopped, but only by its own tenant", async () => {
  const { b, activity } = setUp();
  b.processes = [processOf('mine', f1), processOf('stuck', deleted)];
  const { instances } = await activity.instances('acme');
  assert.deepEqual(
    instances.map((each) => [each.id, each.functionName, each.version]),
    [['stuck', 'stuck', null]],
  );
  for (const within of ['default', 'acme.web', 'ac'])
    assert.equal(codeOf(await activity.stopInstance('stuck', within)), 'NOT_FOUND');
  assert.equal(b.processes.length, 2);
  assert.deepEqual(await activity.stopInstance('stuck', 'acme'), succeed(instances[0]));
  assert.deepEqual(
    b.processes.map(({ id }) => id),
    ['mine'],
  );
});

test('the call overview sums all nodes, puts functions with rejected calls first, and filters by tenant', async () => {
  const { a, b, time, activity } = setUp();
  a.served(500, namesake, SHARED);
  a.served(60, f2, OWN);
  a.rejected(30, f2);
  time.ms += 10_000;
  b.served(3, f2, OWN, 'error');
  b.rejected(7, f2);
  b.processes = [processOf('p1', f2, OWN), processOf('p2', f2, OWN), processOf('stuck', deleted)];
  const all = await activity.overview(null);
  const counts = { calls: 63, errors: 3, rejected: 37, callsPerSecond: 1.26, lastRejectedAtMs: time.ms };
  assert.deepEqual(all.functions[0], {
    tenant: 'default',
    name: 'f',
    taskId: 'f2',
    ...counts,
    guarantee: { enforced: 63, emulated: 0, missed: 0 },
    cache: [{ node: 'b', domain: 0, ...OWN, instances: 2 }],
  });
  assert.deepEqual(
    all.functions.map(({ taskId }) => taskId),
    ['f2', 'w1', null],
  );
  assert.deepEqual(
    all.intervals.map(({ calls, rejected }) => [calls, rejected]),
    [
      [560, 30],
      [3, 7],
    ],
  );

  const own = await activity.overview('default');
  assert.deepEqual([own.total, own.functions.length, own.intervals[0]?.calls], [counts, 1, 60]);

  time.ms += 60_000;
  assert.deepEqual((await activity.overview('default')).total, { ...counts, callsPerSecond: 0 });
  time.ms += 15 * 60_000;
  const { total } = await activity.overview(null);
  assert.deepEqual([total.rejected, total.lastRejectedAtMs], [0, null]);
});

test('the reports of a node with very many functions and processes fit in a message', async () => {
  const { a, activity } = setUp();
  const tasks = Array.from({ length: 5000 }, (_, index) => ({ ...TASK, id: `t${index}`, name: `f${index}` }));
  a.processes = tasks.map((task) => processOf(task.id, task));
  for (const task of tasks.slice(0, 2 * MAX_OVERVIEW_FUNCTIONS)) a.served(1, task, SHARED);
  assert.equal((await activity.instances(null)).instances.length, MAX_LISTED_PROCESSES);
  assert.equal((await activity.overview(null)).functions.length, MAX_OVERVIEW_CLASSES);
});

test("statistics are broken down by version, and selecting a version counts only that version's calls", async () => {
  const { a, b, time, activity } = setUp();
  a.served(9, f1, SHARED);
  a.served(2, f2, OWN, 'error');
  time.ms += 10_000;
  b.served(3, f2, OWN);
  b.rejected(4, f1);
  a.processes = [processOf('p1', f1), processOf('p2', f2)];
  const figures = async (versions?: Task[]) => {
    const stats = await activity.stats({
      ...f2,
      ...(versions && { selection: { qualifier: 'live', versions } }),
    });
    return {
      versions: stats.versions.map(({ version, calls, errors, rejected }) => [
        version,
        calls,
        errors,
        rejected,
      ]),
      calls: [stats.total, ...stats.intervals, ...stats.cache].map(({ calls }) => calls),
      instances: stats.instances.map(({ id }) => id),
    };
  };
  const both = {
    versions: [
      [2, 5, 2, 0],
      [1, 9, 0, 4],
    ],
    calls: [14, 11, 3, 9, 5],
    instances: ['p1', 'p2'],
  };
  assert.deepEqual([await figures(), await figures([f1, f2])], [both, both]);
  assert.deepEqual(await figures([f2]), { versions: [[2, 5, 2, 0]], calls: [5, 2, 3, 5], instances: ['p2'] });
  time.ms += 15 * 60_000;
  assert.deepEqual([(await figures()).versions, (await figures([f2])).versions], [[], [[2, 0, 0, 0]]]);
});

test('a tenant does not see the last processes of a deleted tenant with its name', async () => {
  const { a, activity } = setUp(2);
  a.processes = [
    processOf('old', deleted),
    processOf('live', namesake),
    { ...processOf('own', deleted), createdAtMs: 2 },
  ];
  const seenBy = async (within: string | null) =>
    (await activity.instances(within)).instances.map(({ id }) => id).sort();
  assert.deepEqual(await seenBy('acme'), ['live', 'own']);
  assert.deepEqual(await seenBy(null), ['live', 'old', 'own']);
});

test('an unanswered probe outlasts the statistics, and ends with a successful call of that version on any node', async () => {
  const { a, b, time, activity } = setUp();
  const unanswered = async () => (await activity.stats(f2)).unanswered;
  a.outcomes.recordCheck(f2.id, 'GET / returned 500');
  time.ms += 3_600_000;
  b.served(1, f1);
  b.served(1, f2, SHARED, 'error');
  assert.equal(await unanswered(), 'GET / returned 500');
  assert.equal((await activity.stats(f2, { sinceMs: 0 })).unanswered, undefined, 'for a time range');
  b.served(1, f2);
  assert.equal(await unanswered(), undefined, 'after a success');
});

test("the overview lists a function whose newest version is unanswered, within the caller's tenant", async () => {
  const { a, activity } = setUp();
  const listed = async (within: string | null) =>
    (await activity.overview(within)).functions.map(({ taskId }) => taskId);
  a.outcomes.recordCheck(f1.id, 'GET / returned 500');
  assert.deepEqual(await listed(null), [], 'a replaced version');
  a.outcomes.recordCheck(f2.id, 'GET / returned 500');
  assert.deepEqual(await listed(null), [f2.id]);
  assert.deepEqual(await listed('acme'), [], 'another tenant');
  a.outcomes.recordCheck(f2.id, null);
  assert.deepEqual(await listed(null), [], 'a later probe was answered');
});

test("a tenant's memory includes its sub-tenants' on the nodes that answer", async () => {
  const { a, b, c, activity } = setUp();
  a.memory.push({ tenant: 'acme', bytes: 1 }, { tenant: 'acme.web', bytes: 2 });
  b.memory.push({ tenant: 'acme.web', bytes: 4 });
  c.kind = 'down';
  assert.deepEqual(Object.fromEntries((await activity.memory()) ?? []), { acme: 7, 'acme.web': 6 });
});

test('tallies sum all nodes and omit what strangers cause', async () => {
  const { a, b, c, time, activity } = setUp();
  const responses = (status: number, count: number) => ({ status, count, cause: '', lastAtMs: time.ms });
  c.kind = 'down';
  a.served(4, f1);
  a.served(9, { ...f1, id: 'next', staged: true });
  b.served(2, f2, undefined, 'error');
  b.rejected(1, f2);
  a.failedResponses.record(f1.id, responses(500, 3), 'default');
  a.failedResponses.record(f1.id, responses(501, 50), 'default');
  b.refusals.record(f2.id, responses(503, 7), 'default');
  b.refusals.record(f2.id, responses(429, 50), 'default');
  a.refusals.record(namesake.id, responses(500, 1), 'acme.web');
  const { byFunction, unreachable } = await activity.tallies(null);
  const own = { calls: 6, errors: 2, badResponses: 3, unserved: 8, missed: 0 };
  assert.partialDeepStrictEqual(byFunction.get('default/f'), own);
  assert.partialDeepStrictEqual(byFunction.get('acme.web/f'), { calls: 0, unserved: 1 });
  assert.deepEqual(unreachable, ['c']);
  assert.deepEqual([...(await activity.tallies('acme')).byFunction.keys()], ['acme.web/f']);
});
