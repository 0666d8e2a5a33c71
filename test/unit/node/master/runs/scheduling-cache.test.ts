/** Cache decisions on the topologies of real servers and virtual machines. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { SchedulingLoopDependencies } from '../../../../../node/master/runs/scheduling-loop.ts';
import type { CapacityNotice, DomainCapacity } from '../../../../../protocols/schema/capacity.ts';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import { isPlaced, type RunSpec } from '../../../../../protocols/schema/run.ts';
import { domainOf, noticeOf } from '../../../../support/builders/entities.ts';
import { finish, spec } from '../../cluster/state/fixtures.ts';
import { NODE_A, NODE_B, setUp } from './scheduling-fixture.ts';

const MiB = 2 ** 20;

/** The function is 1.74 times slower unless it has 24 MiB of cache. */
const expected: SchedulingLoopDependencies['expected'] = (_demand, { ways, wayBytes }) => ({
  predictedCurve: {
    slowdown: Array.from({ length: ways }, (_, i) => ((i + 1) * wayBytes < 24 * MiB ? 1.74 : 1)),
    quantiles: [],
  },
});

const guaranteed = (ways: number): Partial<RunSpec> => ({
  ways,
  choice: {
    ways,
    needed: ways,
    expectedSlowdown: 1.002,
    atMost: 1.002,
    maxSlowdown: 1.05,
    model: 'test',
    modelVersion: null,
  },
});
const PROFILED = { ...guaranteed(12), yields: true } as const;
const UNPROFILED = { ways: 1, yields: true } as const;

function server(
  node: string,
  cpus: number,
  domains: readonly Partial<DomainCapacity>[],
  more: Partial<CapacityNotice> = {},
): CapacityNotice {
  return noticeOf(node, {
    featureLevel: SUPPORTED_LEVEL,
    enforcement: 'enforced',
    domains: domains.map(({ ways = 16, ...rest }, id) =>
      domainOf({
        id,
        ways,
        freeWays: ways,
        wayBytes: 2 * MiB,
        cpus: Array.from({ length: cpus }, (_, i) => id * cpus + i),
        ...rest,
      }),
    ),
    ...more,
  });
}
const VM = server(NODE_A, 2, [{}], { enforcement: 'unenforced' });

function cluster(...nodes: CapacityNotice[]) {
  const fixture = setUp({ nodes, expected, queueLimit: 100 });
  const { stateStore, scheduler, apply } = fixture;
  assert.ok(
    apply({ type: 'feature-level', level: SUPPORTED_LEVEL, members: nodes.map(({ node }) => node) }).ok,
  );
  let count = 0;
  const admit = async (changes: Partial<RunSpec>) => {
    const run = await scheduler.admit(
      spec(`r${count++}`, { createdAtMs: fixture.clock.nowMs(), ...changes }),
    );
    assert.ok(run.ok);
    return run.value;
  };
  const end = (id: string, result: Parameters<typeof finish>[3] = {}): void => {
    assert.ok(apply(finish(id, 1, 1, result)).ok);
    scheduler.pump();
  };
  const orders = () =>
    fixture.calls.flatMap(({ request }) => (request.type === 'dispatch' ? [request.dispatch] : []));
  return { ...fixture, admit, end, orders, running: () => stateStore.activeRuns().filter(isPlaced) };
}

describe('best-effort runs', () => {
  const socket = { ways: 11, partitions: 14 };
  for (const [name, kind] of Object.entries({
    unprofiled: UNPROFILED,
    profiled: PROFILED,
    insensitive: { ways: 1, sensitive: false },
  })) {
    test(`${name} best-effort runs fill all 80 CPUs of a two-socket server`, async () => {
      const { admit, end, running } = cluster(server(NODE_A, 40, [socket, socket]));
      for (let i = 0; i < 81; i++) await admit(kind);
      assert.equal(running().length, 80);
      end('r79');
      assert.equal(running().length, 80);
    });
  }

  test('best-effort runs share the whole cache, and shrink to three cache ways for a guaranteed run', async () => {
    const { admit, orders } = cluster(server(NODE_A, 40, [{ ways: 15, partitions: 14 }]));
    for (let i = 0; i < 30; i++) await admit(UNPROFILED);
    assert.equal(orders()[0]?.yields?.wanted, 15);
    assert.equal((await admit(guaranteed(12))).assignment?.ways, 12);
    assert.equal((await admit({ ways: 4 })).state, 'queued');
  });

  test('a best-effort run records the slowdown for the cache that it is placed on', async () => {
    const { assignment } = await cluster(VM).admit(PROFILED);
    assert.deepEqual([assignment?.choice?.needed, assignment?.choice?.atMost], [12, 1]);
  });

  test('best-effort runs take idle cores before SMT siblings', async () => {
    const { admit, running } = cluster(server(NODE_A, 4, [{ cores: 2 }, { cores: 2 }]));
    for (let i = 0; i < 4; i++) await admit(UNPROFILED);
    assert.deepEqual(
      running()
        .map(({ assignment }) => assignment?.domain)
        .sort(),
      [0, 0, 1, 1],
    );
  });
});

describe('a virtual machine', () => {
  /** Three runs took 1 s alone, and three took `together` seconds beside another run. */
  async function observed(together: readonly number[]) {
    const fixture = cluster(VM);
    for (const [neighbours, times] of [[1, 1, 1], together].entries()) {
      for (const seconds of times) {
        const run = await fixture.admit(PROFILED);
        fixture.end(run.spec.id, { enforcement: 'unenforced', neighbours, executionTimeNs: seconds * 1e9 });
      }
    }
    await fixture.admit(PROFILED);
    await fixture.admit(PROFILED);
    return fixture;
  }

  test('placement on a VM uses both CPUs unless measured times clearly favour one run at a time', async () => {
    for (const together of [[], [2, 2, 2], [5, 5], [5, 1, 5]])
      assert.equal((await observed(together)).running().length, 2, `${together}`);
  });

  test('placement on a VM delays only runs measured to slow each other, until the measurements expire', async () => {
    const { running, admit, end, clock, reportAll, scheduler } = await observed([3, 3, 3]);
    assert.equal(running().length, 1);
    const other = await admit({ ...PROFILED, inputSize: 7 });
    const queued = await admit({ ...PROFILED, inputSize: 7 });
    end(other.spec.id);
    end(queued.spec.id);
    assert.equal(running().length, 1);
    clock.advance(601_000);
    reportAll();
    scheduler.pump();
    assert.equal(running().length, 2);
  });
});

describe('guaranteed runs', () => {
  test('cache reserved for the system affects the sizing of guaranteed runs, but not best-effort runs', async () => {
    const falling: typeof expected = (_demand, { ways }) => ({
      predictedCurve: {
        slowdown: Array.from({ length: ways }, (_, i) => 1.01 ** (ways - 1 - i)),
        quantiles: [],
      },
    });
    const masks = { reserve: 0xc000, foreign: 0, io: 0, pool: 0 };
    const nodes = [server(NODE_A, 4, [{ freeWays: 14, masks }])];
    const place = async (changes: Partial<RunSpec>) => {
      const { scheduler, apply } = setUp({ nodes, expected: falling });
      apply({ type: 'feature-level', level: SUPPORTED_LEVEL, members: [NODE_A] });
      const run = await scheduler.admit(spec('r', changes));
      const { ways, choice } = (run.ok && run.value.assignment) || assert.fail();
      return [ways, choice?.needed, choice?.atMost.toFixed(4)];
    };
    assert.deepEqual(await place(guaranteed(10)), [12, 12, '1.0406']);
    assert.deepEqual(await place({ ...guaranteed(10), yields: true }), [10, 10, '1.0406']);
  });

  test('guaranteed runs get the ways that they need on each cache, and record that choice', async () => {
    const { admit } = cluster(server(NODE_A, 1, [{ ways: 15, wayBytes: 7 * MiB }]), server(NODE_B, 4, [{}]));
    const runs = [await admit(guaranteed(4)), await admit(guaranteed(4))];
    assert.deepEqual(
      Object.fromEntries(
        runs.map(({ assignment: at }) => [at?.node, [at?.ways, at?.choice?.needed, at?.choice?.atMost]]),
      ),
      { [NODE_A]: [4, 4, 1], [NODE_B]: [12, 12, 1] },
    );
    assert.equal((await admit(guaranteed(4))).state, 'queued', 'four small ways are not enough');
  });

  test('guaranteed runs wait for a free CLOSID, and each CLOSID serves one partition per domain', async () => {
    const { admit, end, running, orders } = cluster(
      server(NODE_A, 8, [{ partitions: 2 }, { partitions: 2 }]),
    );
    for (let i = 0; i < 5; i++) await admit({ ways: 1 });
    assert.deepEqual(
      orders().map(({ exclusive }) => exclusive),
      [true, true, true, true],
    );
    end('r0');
    assert.equal(running().length, 4);
    assert.equal((await admit(UNPROFILED)).state, 'assigned');
  });

  test('guaranteed runs wait for a node that enforces partitions, if the cluster has one', async () => {
    const { admit } = cluster(VM, server(NODE_B, 1, [{}]));
    assert.equal((await admit(guaranteed(12))).assignment?.node, NODE_B);
    assert.equal((await admit(guaranteed(12))).state, 'queued');
    assert.equal((await cluster(VM).admit(guaranteed(12))).state, 'assigned');
  });
});

test('a long-waiting guaranteed run holds back later guaranteed runs, but no best-effort run', async () => {
  const { admit, end, stateStore, clock } = cluster(server(NODE_A, 4, [{}]));
  await admit(guaranteed(12));
  await admit({ ...guaranteed(12), createdAtMs: clock.nowMs() - 60_000 });
  await clock.pass(500);
  assert.deepEqual(
    [(await admit({ ways: 1 })).state, (await admit(UNPROFILED)).state],
    ['queued', 'assigned'],
  );
  end('r0');
  assert.equal(stateStore.run('r1')?.state, 'assigned');
});
