/** Checks the run queue against a linear scan of all queued runs. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { createRun } from '../../../../../node/cluster/state/run-lifecycle.ts';
import { type FunctionKey, keyOfFunction } from '../../../../../node/cluster/state/task-versions.ts';
import { minimumWays } from '../../../../../node/master/scheduler/capacity/offers.ts';
import { FairShare } from '../../../../../node/master/scheduler/queue/fair-share.ts';
import { RunQueue } from '../../../../../node/master/scheduler/queue/run-queue.ts';
import { MAX_GUARANTEED_STREAK } from '../../../../../node/master/scheduler/queue/tenant-queue.ts';
import type { Run, RunSpec } from '../../../../../protocols/schema/run.ts';
import { NO_LIMITS, tenantOf } from '../../../../../protocols/schema/tenant.ts';
import { specOf } from '../../../../support/builders/entities.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

const TENANTS = ['a', 'b', 'c'];
/** Functions with a concurrency limit. */
const LIMITED = ['t1', 't2'];
const keyOf = (taskId: string): FunctionKey => keyOfFunction({ name: taskId });

const run: fc.Arbitrary<Partial<RunSpec>> = fc.record(
  {
    tenant: fc.constantFrom(...TENANTS),
    taskId: fc.constantFrom('t0', 't0', ...LIMITED),
    ways: fc.integer({ min: 1, max: 9 }),
    sensitive: fc.boolean(),
    priority: fc.constantFrom(0, 0, 1),
    startByMs: fc.constantFrom(10, 20),
    pinnedTo: fc.constantFrom(null, null, { node: 'a', domain: 0 }),
  },
  { requiredKeys: ['tenant', 'taskId', 'ways', 'sensitive', 'pinnedTo'] },
);
/** What the planner does with a run that the queue offers, and the most cache ways available to the next run. */
const answer = fc.record({
  is: fc.constantFrom('placed', 'hopeless', 'left alone'),
  most: fc.integer({ min: 0, max: 9 }),
});
const asksMore = ({ pinnedTo, sensitive }: RunSpec): boolean => pinnedTo !== null || !sensitive;

test('the run queue yields the same next run as a linear scan, whatever happened to earlier runs', async () => {
  let shown = 0;
  const held = fc.array(fc.constantFrom(...TENANTS), { maxLength: 6 });
  await fc.assert(
    fc.property(
      fc.array(run, { maxLength: 40, size: 'max' }),
      held,
      fc.array(answer, { minLength: 1, maxLength: 40, size: 'max' }),
      fc.subarray(LIMITED),
      (changes, has, answers, full) => {
        const clock = new FakeClock();
        const limits = { ...NO_LIMITS, runs: 3 };
        const get = (name: string) => (name === 'c' ? { weight: 2, limits } : undefined);
        const shares = new FairShare({ tenants: { get, wayMsOn: () => 0 }, clock });
        const isFull = (key: FunctionKey): boolean => full.some((taskId) => keyOf(taskId) === key);
        const waiting = new RunQueue(shares, {
          limited: ({ taskId }) => (LIMITED.includes(taskId) ? keyOf(taskId) : null),
          isFull,
        });
        for (const [at, tenant] of has.entries()) shares.hold({ id: `held ${at}`, tenant }, 1 + at);
        clock.advance(500);
        let there = changes.map((each, at) => createRun(specOf({ ...each, id: `r${at}` }), null));
        for (const each of there) waiting.put(each);

        const closed: RunSpec[] = [];
        const next = (most: number): Run | undefined => {
          const mayBe = ({ spec }: Run): boolean =>
            !isFull(keyOf(spec.taskId)) &&
            (asksMore(spec) || minimumWays(spec) <= most) &&
            !closed.some((other) => asksAsMuch(spec, other));
          const firsts = [...Map.groupBy(there.filter(mayBe), ({ spec }) => tenantOf(spec)).values()]
            .flatMap((of) => of.sort(inOrder).slice(0, 1))
            .filter(({ spec }) => shares.obstacle(spec) === null);
          const compare = shares.order();
          const byShare = (one: Run, other: Run): number =>
            compare(shares.pathOf(tenantOf(one.spec)), shares.pathOf(tenantOf(other.spec))) ||
            numberOf(one) - numberOf(other);
          return firsts.sort(byShare)[0];
        };

        let most = 9;
        const queue = waiting.queue(() => most);
        let isUnschedulable = false;
        for (const { is, most: left } of answers) {
          const expected = next(most);
          const found = queue.next(isUnschedulable);
          assert.equal(found.value?.spec.id, expected?.spec.id);
          if (found.done === true || expected === undefined) return;
          shown += 1;
          isUnschedulable = is === 'hopeless';
          if (isUnschedulable) closed.push(expected.spec);
          else there = there.filter((each) => each !== expected);
          if (is === 'placed') {
            waiting.leave(expected.spec.id);
            shares.hold(expected.spec, expected.spec.ways);
          }
          most = left;
        }
        queue.return();
        const placed = answers.filter(({ is }) => is === 'placed').length;
        assert.equal(waiting.size, changes.length - placed);
        assert.equal(
          TENANTS.reduce((sum, tenant) => sum + waiting.within(tenant), 0),
          waiting.size,
        );
      },
    ),
  );
  assert.ok(shown > 200, `${shown} runs were shown`);
});

const numberOf = ({ spec }: Run): number => Number(spec.id.slice(1));

function inOrder(one: Run, other: Run): number {
  const urgency = (other.spec.priority ?? 0) - (one.spec.priority ?? 0);
  const soon = one.spec.startByMs ?? 1e9;
  const later = other.spec.startByMs ?? 1e9;
  return urgency || soon - later || numberOf(one) - numberOf(other);
}

/** Whether `spec` requests at least as much as `other`, so that it cannot fit where `other` does not. */
function asksAsMuch(spec: RunSpec, other: RunSpec): boolean {
  if (!asksMore(other)) return !asksMore(spec) && spec.ways >= other.ways;
  return (
    spec.ways === other.ways &&
    spec.sensitive === other.sensitive &&
    JSON.stringify(spec.pinnedTo) === JSON.stringify(other.pinnedTo)
  );
}

const GUARANTEED = { sizeGuess: { field: null } };
const BEST_EFFORT = { ...GUARANTEED, yields: true } as const;

function queueOf(specs: Record<string, Partial<RunSpec>>) {
  const shares = new FairShare({
    tenants: { get: () => undefined, wayMsOn: () => 0 },
    clock: new FakeClock(),
  });
  const waiting = new RunQueue(shares);
  const put = (id: string, spec: Partial<RunSpec>) => waiting.put(createRun(specOf({ ...spec, id }), null));
  for (const [id, spec] of Object.entries(specs)) put(id, spec);
  const start = (): string => {
    const [{ spec } = assert.fail('nothing is queued')] = waiting.queue();
    waiting.leave(spec.id);
    shares.hold(spec, spec.ways);
    return spec.id;
  };
  return { waiting, put, start, startAll: () => Array.from({ length: waiting.size }, start) };
}

test('within a tenant, guaranteed runs follow priorities and deadlines, and precede older runs', () => {
  const { waiting, startAll } = queueOf({
    old: BEST_EFFORT,
    pooled: { sensitive: false },
    low: { ...GUARANTEED, priority: -1 },
    guaranteed: GUARANTEED,
    labelled: { ...GUARANTEED, requires: ['x'] },
    due: { ...BEST_EFFORT, startByMs: 10 },
    urgent: { ...BEST_EFFORT, priority: 1 },
  });
  assert.equal(waiting.ahead('guaranteed'), 2);
  assert.deepEqual(startAll(), ['urgent', 'due', 'guaranteed', 'labelled', 'old', 'pooled', 'low']);
});

test('guaranteed runs gain their tenant nothing over another tenant', () => {
  const a = { ...BEST_EFFORT, tenant: 'a' };
  const b = { ...GUARANTEED, tenant: 'b' };
  assert.deepEqual(queueOf({ a1: a, a2: a, b1: b, b2: b }).startAll(), ['a1', 'b1', 'a2', 'b2']);
});

test('a steady stream of guaranteed runs lets a best-effort run start after each streak', () => {
  const { put, start } = queueOf({ first: BEST_EFFORT, second: BEST_EFFORT, third: BEST_EFFORT });
  const started = Array.from({ length: 2 * (MAX_GUARANTEED_STREAK + 1) }, (_, at) => {
    put(`g${at}`, GUARANTEED);
    return start();
  });
  assert.deepEqual(
    ['first', 'second', 'third'].map((id) => started.indexOf(id)),
    [MAX_GUARANTEED_STREAK, 2 * MAX_GUARANTEED_STREAK + 1, -1],
  );
});
