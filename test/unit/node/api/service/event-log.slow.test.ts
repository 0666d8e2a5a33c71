import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EventLog } from '../../../../../node/api/service/events/event-log.ts';
import { encodeCommand } from '../../../../../node/cluster/state/commands.ts';
import { StateStore } from '../../../../../node/cluster/state/state-store.ts';
import { isValid } from '../../../../../protocols/schema/check.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { ClusterEvent, type EventFilter } from '../../../../../protocols/schema/event.ts';
import type { Profile } from '../../../../../protocols/schema/task.ts';
import { prng } from '../../../../model/simulation/prng.ts';
import type { SimNode } from '../../../../model/simulation/sim-node.ts';
import { stateWorkload } from '../../../../model/simulation/workload.ts';
import { memberOf, peerId } from '../../../../support/builders/entities.ts';
import {
  assignment,
  candidate,
  EXPIRE,
  earliestState,
  finish,
  spec,
  TASK,
} from '../../cluster/state/fixtures.ts';

const ALL: EventFilter = { type: null, run: null, task: null, node: null, within: null };
const M1 = peerId('m1');
const M2 = peerId('m2');

function allOf(log: EventLog, after = 0, filter = ALL): ClusterEvent[] {
  const events: ClusterEvent[] = [];
  for (let at = after; ;) {
    const read = log.read(at, filter);
    events.push(...read.events);
    if (read.upTo === at) return events;
    at = read.upTo;
  }
}

function setUp(options: ConstructorParameters<typeof EventLog>[0] = {}) {
  const { stateStore, apply } = earliestState();
  const log = new EventLog(options, { stateStore });
  const tell = (...commands: readonly Command[]): readonly ClusterEvent[] => {
    const { last } = log;
    for (const command of commands) apply(command);
    return allOf(log, last);
  };
  const join = (id: string, name: string): void => {
    apply({ type: 'member-put', member: memberOf(id, { name }) });
  };
  join(M1, 'one.example');
  join(M2, 'two');
  return { stateStore, apply, log, tell };
}

const about = { runId: 'r1', taskId: TASK.id, functionName: TASK.name, purpose: 'run' } as const;
const at = { term: 1, attempt: 1, atMs: 1_500 };

test('each log entry in the lifecycle of a run produces an event', () => {
  const { tell } = setUp();
  const events = tell(
    { type: 'run-create', spec: spec('r1'), assignment: null },
    { type: 'run-assign', runId: 'r1', assignment: assignment({ node: M2 }) },
    { type: 'run-start', runId: 'r1', ...at },
    { type: 'run-requeue', runId: 'r1', attempt: 1, reason: 'its node is gone', atMs: 1_600 },
    { type: 'run-assign', runId: 'r1', assignment: assignment({ node: M1, attempt: 2 }) },
    finish('r1', 2, 1, { exitStatus: 0, executionTimeNs: 25_000_000 }),
    finish('r1', 2, 1),
  );
  const two = { node: M2, nodeName: 'two', attempt: 1 };
  const one = { node: M1, nodeName: 'one.example', attempt: 2 };
  assert.deepEqual(events, [
    { type: 'run-queued', id: 4, atMs: 1_000, ...about },
    { type: 'run-placed', id: 5, atMs: 1_001, ...about, ...two, domain: 0, ways: 4 },
    { type: 'run-started', id: 6, atMs: 1_500, ...about, ...two },
    { type: 'run-requeued', id: 7, atMs: 1_600, ...about, ...two, reason: 'its node is gone' },
    { type: 'run-placed', id: 8, atMs: 1_001, ...about, ...one, domain: 0, ways: 4 },
    {
      type: 'run-ended',
      id: 9,
      atMs: 2_000,
      ...about,
      ...one,
      state: 'succeeded',
      exitStatus: 0,
      seconds: 0.025,
      error: null,
    },
  ]);
});

test('a speculative attempt produces an event when it is created and when it finishes the run', () => {
  const { tell } = setUp();
  const first = assignment({ node: M1, atMs: 1_000 });
  const [placed, raced, ended, ...more] = tell(
    { type: 'run-create', spec: spec('r1', { race: true }), assignment: first },
    {
      type: 'run-create',
      spec: spec('s1', { createdAtMs: 31_000, rivalOf: { runId: 'r1', expectedMs: 9_500 } }),
      assignment: assignment({ node: M2, atMs: 31_001 }),
    },
    { type: 'run-start', runId: 's1', ...at },
    { ...finish('r1'), rival: 's1' },
  );
  assert.equal(placed?.type, 'run-placed');
  assert.deepEqual(raced, {
    type: 'run-raced',
    id: 5,
    atMs: 31_001,
    ...about,
    node: M2,
    nodeName: 'two',
    afterSeconds: 30,
    expectedSeconds: 9.5,
  });
  assert.ok(ended?.type === 'run-ended' && ended.nodeName === 'two' && ended.attempt === 2);
  assert.deepEqual(more, []);
});

test('a run produces one end event, whether it was cancelled while placed or queued, or was lost', () => {
  const { tell } = setUp();
  const [placed, cancelled, ...more] = tell(
    { type: 'run-create', spec: spec('r1'), assignment: assignment({ node: M1 }) },
    { type: 'run-cancel', runId: 'r1', atMs: 7 },
    finish('r1'),
  );
  assert.deepEqual([placed?.type, more], ['run-placed', []]);
  assert.ok(
    cancelled?.type === 'run-ended' && cancelled.state === 'cancelled' && cancelled.exitStatus === null,
  );
  const [, never] = tell(
    { type: 'run-create', spec: spec('r2'), assignment: null },
    { type: 'run-cancel', runId: 'r2', atMs: 7 },
  );
  assert.ok(never?.type === 'run-ended' && never.node === null && never.attempt === 0);
  const [, lost] = tell(
    { type: 'run-create', spec: spec('r3', { purpose: 'benchmark' }), assignment: assignment({ node: M1 }) },
    { type: 'run-requeue', runId: 'r3', attempt: 1, reason: 'gone', atMs: 8 },
  );
  assert.ok(lost?.type === 'run-ended' && lost.state === 'lost' && lost.purpose === 'benchmark');
});

test('member, task, master and model events carry names and are not repeated', () => {
  const { tell, apply } = setUp();
  apply({ type: 'run-create', spec: spec('r1'), assignment: assignment({ node: M2 }) });
  const profile: Profile = {
    taskId: TASK.id,
    inputSize: 9,
    command: 'x',
    note: null,
    ways: 1,
    wayBytes: 1,
    cpuModel: 'c',
    profiler: 'wallclock',
    node: M1,
    points: [],
    measuredAtMs: 5,
  };
  const events = tell(
    { type: 'member-put', member: memberOf(M2, { name: 'two', addresses: ['/ip4/10.0.0.9/tcp/1'] }) },
    { type: 'member-drain', id: M2, drained: true, atMs: 3 },
    { type: 'member-drain', id: M2, drained: true, atMs: 4 },
    { type: 'member-drain', id: M2, drained: false, atMs: 5 },
    { type: 'member-remove', id: M2, atMs: 6 },
    { type: 'run-requeue', runId: 'r1', attempt: 1, reason: 'its node was removed', atMs: 7 },
    { type: 'run-cancel', runId: 'r1', atMs: 8 },
    { type: 'master-begin', id: M1, term: 4, atMs: 9 },
    { type: 'profile-put', profile },
    { type: 'task-delete', taskId: TASK.id, atMs: 10 },
    { type: 'task-delete', taskId: TASK.id, atMs: 11 },
    { type: 'model-put', model: candidate() },
    { type: 'model-select', version: 0 },
  );
  const told = events.map(({ type, atMs, ...event }) => [
    type,
    atMs,
    'nodeName' in event ? event.nodeName : null,
    'functionName' in event ? event.functionName : null,
  ]);
  assert.deepEqual(told, [
    ['member-drained', 3, 'two', null],
    ['member-undrained', 5, 'two', null],
    ['member-left', 6, 'two', null],
    ['run-requeued', 7, 'two', 'sort'],
    ['run-ended', 8, 'two', 'sort'],
    ['master-changed', 9, 'one.example', null],
    ['task-benchmarked', 5, 'one.example', 'sort'],
    ['task-deleted', 10, null, 'sort'],
    ['model-changed', 5_000, null, null],
    // This command has no timestamp, like the commands that an older release proposes.
    ['model-changed', null, null, null],
  ]);
});

test('events contain no parameters, secrets or output of a program', () => {
  const { tell } = setUp();
  const output = { kind: 'inline', encoding: 'utf8', data: 'hunter2', size: 7, truncated: false } as const;
  const secrets = [{ name: 'hunter2', size: 1, sealed: { keyId: '1'.repeat(32), box: 'hunter2' } }];
  const created = spec('r1', { parameters: '"hunter2"', idempotencyKey: 'hunter2', command: 'hunter2' });
  const events = tell(
    { type: 'cluster-key-put', id: '1'.repeat(32), removals: 0 },
    { type: 'task-create', task: { ...TASK, id: 'other', secrets } },
    { type: 'run-create', spec: { ...created, secrets }, assignment: assignment({ node: M1 }) },
    finish('r1', 1, 1, { stdout: output, stderr: output }),
  );
  assert.equal(events.length, 3);
  assert.doesNotMatch(JSON.stringify(events), /hunter2/);
});

test('the event log filters by type, run, task and node, and always reports missed events', () => {
  const { log, apply } = setUp({ retainedEvents: 3 });
  apply({ type: 'run-create', spec: spec('r1'), assignment: assignment({ node: M1 }) });
  apply({ type: 'run-create', spec: spec('r2'), assignment: assignment({ node: M2 }) });
  const ids = (filter: Partial<EventFilter>) => allOf(log, 0, { ...ALL, ...filter }).map(({ id }) => id);
  assert.deepEqual(ids({}), [2, 3, 4, 5]);
  assert.deepEqual(ids({ type: 'member-joined' }), [2, 3]);
  assert.deepEqual(ids({ run: 'r2' }), [5]);
  assert.deepEqual(
    [ids({ task: 'sort' }), ids({ task: TASK.id }), ids({ task: 'so' })],
    [[4, 5], [4, 5], []],
  );
  assert.deepEqual(
    [ids({ node: 'two' }), ids({ node: M2 })],
    [
      [3, 5],
      [3, 5],
    ],
  );
  for (const id of ['r3', 'r4', 'r5']) apply({ type: 'run-create', spec: spec(id), assignment: null });
  const [missed, ...others] = allOf(log, 2, { ...ALL, run: 'r5' });
  assert.deepEqual(missed, { type: 'events-missed', id: 5, atMs: null, after: 2 });
  assert.deepEqual(
    others.map(({ id }) => id),
    [8],
  );
  assert.equal(allOf(log, 5)[0]?.id, 6, 'who had come so far has missed nothing');
});

test('a node restored from a snapshot reports the gap, and then the same events as other nodes', () => {
  const seen = new Set<string>();
  for (let seed = 1; seed <= 4; seed += 1) {
    const workload = stateWorkload(prng(seed));
    const whole = new StateStore();
    const late = new StateStore();
    const logs = [new EventLog({}, { stateStore: whole }), new EventLog({}, { stateStore: late })] as const;
    const image = 200 * seed;
    for (let index = 1; index <= 1_500; index += 1) {
      const command = workload.nextCommand({} as SimNode);
      whole.apply(command, index);
      if (index > image) late.apply(command, index);
      if (index !== image) continue;
      const restoration = late.restore(image);
      for (const chunk of whole.snapshot()) restoration.take(chunk);
      restoration.finish();
    }
    const events = allOf(logs[0], image);
    // The names of members that were removed before the snapshot are lost.
    const nameless = (event: ClusterEvent) => ({ ...event, nodeName: null });
    assert.deepEqual(allOf(logs[1], image).map(nameless), events.map(nameless), `seed ${seed}`);
    const [first] = allOf(logs[1], image - 1);
    assert.deepEqual(first, { type: 'events-missed', id: image, atMs: null, after: image - 1 });
    for (const event of events) {
      assert.ok(isValid(ClusterEvent, event), JSON.stringify(event));
      seen.add(event.type);
    }
  }
  assert.ok(seen.size >= 10, [...seen].join(' '));
});

test('replaying the log does not deliver events twice', () => {
  const { log, apply, stateStore } = setUp();
  apply({ type: 'run-create', spec: spec('r1'), assignment: null });
  const { last } = log;
  stateStore.reset();
  const again = { type: 'member-put', member: memberOf(M1, { name: 'one.example' }) } as const;
  stateStore.apply(encodeCommand(again), 2);
  assert.deepEqual(allOf(log, last), []);
  assert.deepEqual(
    allOf(log, 0).map(({ type }) => type),
    ['events-missed', 'member-joined'],
  );
});

test('a tenant sees its own run and task events and cluster events, but not those of other tenants', () => {
  const { log, apply } = setUp();
  apply({ type: 'task-create', task: { ...TASK, id: 'theirs', tenant: 'acme.web' } });
  apply({ type: 'run-create', spec: spec('r1', { taskId: 'theirs', tenant: 'acme.web' }), assignment: null });
  apply({ ...EXPIRE, runId: 'r1', atMs: 2_000 });
  apply({ type: 'task-delete', taskId: 'theirs' });
  apply({ type: 'run-create', spec: spec('r2'), assignment: null });
  const types = (within: string) => allOf(log, 3, { ...ALL, within }).map(({ type }) => type);
  assert.deepEqual(types('acme'), ['task-uploaded', 'run-queued', 'run-ended', 'task-deleted']);
  assert.deepEqual(types('default'), ['run-queued']);
  assert.deepEqual(
    allOf(log, 0, { ...ALL, within: 'acme' }).filter(({ type }) => type === 'member-joined').length,
    2,
  );
});

test('a failed attempt that will be retried produces a requeue event, not an end event', () => {
  const { tell } = setUp();
  const retry = { times: 1, backoffMs: 1, exits: null, timeouts: false };
  const [, again, ended] = tell(
    { type: 'run-create', spec: spec('r1', { retry }), assignment: assignment({ node: M1 }) },
    { ...finish('r1', 1, 1, { exitStatus: 3 }), state: 'failed' },
    { type: 'run-cancel', runId: 'r1', atMs: 3_000 },
  );
  assert.ok(again?.type === 'run-requeued' && ended?.type === 'run-ended');
  assert.match(again.reason, /ended with status 3/);
});

test("a tenant resumes without a gap after any number of another tenant's events", () => {
  const { log, apply } = setUp({ retainedEvents: 8 });
  apply({ type: 'task-create', task: { ...TASK, id: 'theirs', tenant: 'quiet.web' } });
  for (let count = 0; count < 100; count++) {
    apply({ type: 'task-create', task: { ...TASK, id: `t${count}`, tenant: `loud.s${count % 10}` } });
    assert.notEqual(allOf(log, Math.max(0, log.last - 8))[0]?.type, 'events-missed');
  }
  const read = (within: string | null) => allOf(log, 0, { ...ALL, within });
  assert.deepEqual(
    read('quiet.web').map(({ id }) => id),
    [2, 3, 4],
  );
  for (const within of ['loud.s9', null]) {
    const [missed, ...rest] = read(within);
    assert.equal(missed?.type, 'events-missed');
    assert.ok(rest.length <= 24 && rest.every(({ id }) => id > missed.id));
  }
});
