import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import * as fc from 'fast-check';
import { AllocatedWays, type Holder, holderOf } from '../../../../../node/cluster/state/allocated-ways.ts';
import { createRun } from '../../../../../node/cluster/state/run-lifecycle.ts';
import { Offers } from '../../../../../node/master/scheduler/capacity/offer-index.ts';
import { offersOf } from '../../../../../node/master/scheduler/capacity/offers.ts';
import type { Step } from '../../../../../node/master/scheduler/plan.ts';
import { Scheduler } from '../../../../../node/master/scheduler/scheduler.ts';
import type { Run, RunSpec } from '../../../../../protocols/schema/run.ts';
import { domainOf, noticeOf, specOf } from '../../../../support/builders/entities.ts';

const WAYS = 16;
/** Each task's slowdown with 1, 2, … cache ways. */
const CURVES: Readonly<Record<string, readonly number[]>> = {
  slope: Array.from({ length: WAYS }, (_, i) => 1 + 0.05 * Math.max(0, 7 - i)),
  cliff: Array.from({ length: WAYS }, (_, i) => (i < 11 ? 6 : 1)),
  flat: Array.from({ length: WAYS }, () => 1),
};

const yielding = (id: string, taskId: string, ways: number): RunSpec =>
  specOf({ id, taskId, ways, yields: true });

/** One LLC domain with a scheduler that places runs on it. */
class Domain {
  readonly #scheduler = new Scheduler(
    {},
    {
      offers: () => this.offers(),
      clock: { nowMs: () => 0 },
      expected: ({ taskId }) => {
        const slowdown = CURVES[taskId];
        return slowdown === undefined ? null : { predictedCurve: { slowdown, quantiles: [] } };
      },
    },
  );
  readonly #cpus: number;
  readonly running = new Map<string, { readonly spec: RunSpec; readonly holder: Holder }>();

  constructor(cpus = 8) {
    this.#cpus = cpus;
  }

  offers(): Offers {
    const ids = Array.from({ length: this.#cpus }, (_, i) => i);
    const domains = [domainOf({ id: 0, ways: WAYS, freeWays: WAYS, cpus: ids })];
    const lent = new AllocatedWays([...this.running.values()].map(({ holder }) => holder));
    return new Offers(offersOf([noticeOf('n1', { domains })], [lent]));
  }

  /** @returns the ways granted to each run that starts, by id */
  start(...specs: readonly RunSpec[]): Record<string, number> {
    const started: Record<string, number> = {};
    const waiting = new Map(specs.map((spec) => [spec.id, createRun(spec, null)]));
    const take = ({ run, placement }: Step<Run>): void => {
      const { spec } = run;
      waiting.delete(spec.id);
      started[spec.id] = placement.ways;
      this.running.set(spec.id, { spec, holder: holderOf(spec, placement) });
      this.#scheduler.reserve(spec, placement);
    };
    for (const step of this.#scheduler.plan([...waiting.values()])) take(step);
    return started;
  }

  end(id: string): void {
    this.running.delete(id);
    this.#scheduler.unreserve(id);
  }
}

describe('when there are too few free ways', () => {
  test('when cache ways are scarce, a new best-effort run gets an equal share with other best-effort runs', () => {
    const domain = new Domain();
    assert.deepEqual(domain.start(yielding('a', 'slope', 8), yielding('b', 'slope', 8)), { a: 8, b: 8 });
    assert.deepEqual(domain.start(yielding('c', 'slope', 8)), { c: 5 });
    assert.deepEqual(domain.start(yielding('d', 'slope', 8)), { d: 4 });
  });

  test('when cache ways are scarce, a best-effort run starts with the ways that a guaranteed run leaves free', () => {
    const domain = new Domain();
    assert.deepEqual(domain.start(specOf({ id: 'a', ways: 10 })), { a: 10 });
    assert.deepEqual(domain.start(yielding('b', 'slope', 8)), { b: 6 });
  });

  test('a best-effort run starts at once even if it is predicted to be slow with the cache ways it gets', () => {
    const domain = new Domain();
    assert.deepEqual(domain.start(yielding('a', 'cliff', 12)), { a: 12 });
    assert.deepEqual(domain.start(yielding('b', 'cliff', 12)), { b: 8 });
  });

  test('a guaranteed run reclaims every way of best-effort runs and of the pool', () => {
    const pooled = specOf({ id: 'p', taskId: 'flat', ways: 1, sensitive: false });
    for (const others of [[pooled], [pooled, yielding('a', 'slope', 8), yielding('b', 'slope', 7)]]) {
      const current = new Domain();
      current.start(...others);
      assert.deepEqual(current.start(specOf({ id: 'c', ways: WAYS })), { c: WAYS });
      assert.deepEqual(current.start(specOf({ id: 'd', ways: 1 })), {});
    }
  });

  test('overcommitting cache ways does not let a run start without a free CPU', () => {
    const domain = new Domain(1);
    domain.start(yielding('a', 'slope', 8));
    assert.deepEqual(domain.start(yielding('b', 'slope', 8)), {});
  });
});

describe('for any sequence of runs', () => {
  const asked = fc.record({
    task: fc.constantFrom('slope', 'slope', 'cliff', 'flat', 'unknown'),
    ways: fc.integer({ min: 1, max: WAYS }),
    yields: fc.boolean(),
  });

  test('guaranteed runs get all of their cache ways, and their total never exceeds the cache', async () => {
    await fc.assert(
      fc.property(fc.array(asked, { maxLength: 20 }), (all) => {
        const domain = new Domain();
        for (const [index, { task, ways, yields }] of all.entries()) {
          const plain = specOf({ id: `r${index}`, taskId: task, ways });
          const started = domain.start(yields ? { ...plain, yields: true } : plain);
          if (!yields && plain.id in started) assert.equal(started[plain.id], ways);
          const kept = [...domain.running.values()].map(({ spec, holder }) =>
            spec.yields === true ? 0 : holder.ways,
          );
          assert.ok(kept.reduce((sum, each) => sum + each, 0) <= WAYS);
          if (index % 3 === 2) domain.end([...domain.running.keys()][0] ?? '');
        }
      }),
    );
  });

  test('every run eventually starts when cache ways are overcommitted', async () => {
    await fc.assert(
      fc.property(fc.array(asked, { minLength: 1, maxLength: 12 }), (all) => {
        const domain = new Domain();
        let waiting = all.map(({ task, ways, yields }, index) => {
          const plain = specOf({ id: `r${index}`, taskId: task, ways });
          return yields ? { ...plain, yields: true as const } : plain;
        });
        for (let round = 0; waiting.length > 0; round += 1) {
          assert.ok(round <= all.length, `${waiting.map(({ id }) => id)} never start`);
          const started = domain.start(...waiting);
          waiting = waiting.filter(({ id }) => !(id in started));
          domain.end([...domain.running.keys()][0] ?? '');
        }
      }),
    );
  });

  test('with enough cache ways for all runs, best-effort runs get as many ways as guaranteed runs', async () => {
    await fc.assert(
      fc.property(fc.array(asked, { maxLength: 8 }), (all) => {
        const sum = all.reduce((total, { ways }) => total + ways, 0);
        fc.pre(sum <= WAYS);
        const specs = all.map(({ task, ways }, index) => specOf({ id: `r${index}`, taskId: task, ways }));
        const started = new Domain().start(...specs.map((spec) => ({ ...spec, yields: true as const })));
        assert.deepEqual(started, new Domain().start(...specs));
      }),
    );
  });
});
