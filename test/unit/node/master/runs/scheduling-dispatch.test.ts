import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { keyIdOf, open, seal } from '../../../../../node/base/secrets/sealing.ts';
import { MAX_OWN_BACKOFF_MS } from '../../../../../node/master/runs/dispatcher.ts';
import { LARGE_EVENTS } from '../../../../../node/master/runs/scheduling-loop.ts';
import type { ControlResponse } from '../../../../../protocols/schema/messages.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { peerId, profileOf } from '../../../../support/builders/entities.ts';
import type { emptySecretService } from '../../../../support/empty-secret-service.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { finish, spec, TASK } from '../../cluster/state/fixtures.ts';
import { bestFit, NODE_A, NODE_B, notice, setUp } from './scheduling-fixture.ts';

test("a dispatch carries the run's predicted slowdowns, so that the node can lend spare cache ways", async () => {
  const { scheduler, calls } = setUp({ nodes: [notice(NODE_A)] });
  await scheduler.admit(spec('r1', { ways: 3 }));
  const [request] = calls.map((call) => call.request).filter(({ type }) => type === 'dispatch');
  assert.ok(request?.type === 'dispatch');
  assert.deepEqual(request.dispatch.slowdowns, [3, notice(NODE_A).domains[0]?.ways]);
});

describe('a node that could not start a run', () => {
  const A = notice(NODE_A);
  const B = notice(NODE_B);
  const C = notice(peerId('node-c'));
  /** Reports that the run cannot start on its node. Returns its next node, or null if it may not move. */
  const fails = async ({ stateStore, apply, scheduler }: ReturnType<typeof setUp>, id: string) => {
    const run = stateStore.run(id);
    assert.ok(run?.assignment);
    if (!scheduler.mayMove(run, run.assignment.node)) return null;
    const { attempt } = run.assignment;
    const why = { reason: 'no python3', excused: true, unfit: true } as const;
    apply({ type: 'run-requeue', runId: id, attempt, atMs: 1, ...why });
    scheduler.pump();
    await settled();
    return stateStore.run(id)?.assignment?.node;
  };

  test('a node that could not start a program gets no runs of that program for five minutes', async () => {
    const bench = setUp({ nodes: [A, B] });
    const { scheduler, stateStore, clock, reportAll } = bench;
    await scheduler.admit(spec('r1'));
    const first = stateStore.run('r1')?.assignment?.node;
    const second = await fails(bench, 'r1');
    assert.notEqual(second, first);
    const placed = async (id: string, command = 'python3') => {
      await scheduler.admit(spec(id, { command, ways: 1 }));
      return stateStore.run(id)?.assignment?.node;
    };
    assert.equal(await placed('r2', 'python3 -O'), second);
    assert.equal(await placed('r3'), second);
    // The runs that do not fit on the other node have to wait, and runs of other programs overtake them.
    for (const id of ['r4', 'r5']) await placed(id);
    assert.equal(stateStore.run('r5')?.state, 'queued');
    assert.equal(await placed('r6', 'node'), first);
    clock.advance(300_000);
    reportAll();
    scheduler.pump();
    assert.equal(stateStore.run('r5')?.assignment?.node, first);
  });

  test('a health warning names the failing node once the program has run elsewhere', async () => {
    const bench = setUp({ nodes: [A, B] });
    await bench.scheduler.admit(spec('r1'));
    await fails(bench, 'r1');
    assert.equal(bench.scheduler.healthWarning, null);
    bench.apply(finish('r1', 2));
    assert.match(bench.scheduler.healthWarning ?? '', /^12D3\S+ can't start python3, and others can: /);
  });

  test('a run does not move if there is no other node, or if three nodes could not start it', async () => {
    const alone = setUp({ nodes: [A] });
    await alone.scheduler.admit(spec('r1'));
    assert.equal(await fails(alone, 'r1'), null);
    const four = setUp({ nodes: [A, B, C, notice(peerId('node-d'))] });
    await four.scheduler.admit(spec('r1'));
    const tried = [
      four.stateStore.run('r1')?.assignment?.node,
      await fails(four, 'r1'),
      await fails(four, 'r1'),
    ];
    assert.equal(new Set(tried).size, 3);
    assert.equal(await fails(four, 'r1'), null);
  });
});

test('a dispatch carries the expected memory bandwidth, except for a measurement run', async () => {
  const { scheduler, apply, calls } = setUp();
  const point = { ways: 2, seconds: [1], bandwidthBytesPerSecond: 5e6 };
  const profile = { taskId: TASK.id, inputSize: 100, command: 'python3', profiler: 'resctrl' } as const;
  const machine = { note: null, ways: 16, wayBytes: 1, cpuModel: 'test', node: NODE_A, measuredAtMs: 1 };
  apply({ type: 'profile-put', profile: { ...profile, ...machine, points: [point] } });
  await scheduler.admit(spec('r1'));
  await scheduler.admit(spec('r2', { ways: 1 }));
  await scheduler.admit(spec('r3', { purpose: 'benchmark' }));
  await settled();
  const told = calls.flatMap(({ request }) =>
    request.type === 'dispatch' ? [request.dispatch.bandwidthBytesPerSecond] : [],
  );
  assert.deepEqual(told, [5e6, undefined, undefined]);
});

test('a best-effort run is dispatched with its traffic in one way, if that is known', async () => {
  for (const [fewestWays, changes, expected] of [
    [1, {}, 1e8],
    [1, { yields: true }, 8e9],
    [2, { yields: true }, 1e8],
  ] as const) {
    const { scheduler, apply, calls } = setUp();
    const points = [
      { ways: fewestWays, seconds: [2], bandwidthBytesPerSecond: 8e9 },
      { ways: 4, seconds: [1], bandwidthBytesPerSecond: 1e8 },
    ];
    apply({
      type: 'profile-put',
      profile: profileOf({ taskId: TASK.id, inputSize: 100, wayBytes: 1, points }),
    });
    await scheduler.admit(spec('r1', { ways: 4, ...changes }));
    await settled();
    const traffic = calls.map(
      ({ request }) => request.type === 'dispatch' && request.dispatch.bandwidthBytesPerSecond,
    );
    assert.deepEqual(traffic, [expected]);
  }
});

describe('a node that overstates its capacity', () => {
  const BLACK_HOLE = notice(NODE_A, 64, 1000);

  test('a node that never responds gets at most 64 runs, and the rest go elsewhere', async () => {
    const { scheduler, answers, dispatched } = setUp({
      queueLimit: 1000,
      nodes: [notice(NODE_B, 64, 1000), { ...BLACK_HOLE, domains: BLACK_HOLE.domains.map(bestFit) }],
    });
    const never = new Promise<ControlResponse>(() => {});
    answers.set(NODE_A, () => never as unknown as ControlResponse);
    void Promise.all(Array.from({ length: 100 }, (_, i) => scheduler.admit(spec(`r${i}`, { ways: 1 }))));
    await settled();
    const there = dispatched().filter((run) => run.endsWith(NODE_A)).length;
    assert.ok(there <= 64, `${there} runs went to the unresponsive node`);
    assert.ok(dispatched().length > there, 'others run');
  });

  test('a node that refuses every run is retried with growing backoff until it accepts one', async () => {
    const { scheduler, answers, clock, dispatched, reportAll } = setUp({ queueLimit: 10 });
    answers.set(NODE_A, (request) =>
      request.type === 'dispatch' ? { type: 'refused', code: 'NO', message: 'no' } : { type: 'ok' },
    );
    await scheduler.admit(spec('r'));
    const tries = async (ms: number): Promise<number> => {
      const before = dispatched().length;
      for (let passed = 0; passed < ms; passed += 250) {
        clock.advance(250);
        reportAll();
        await settled();
      }
      return dispatched().length - before;
    };
    const early = await tries(10_000);
    const late = await tries(10_000);
    assert.ok(late < early && late <= 2, `${early} tries, then ${late}`);
    answers.set(NODE_A, () => ({ type: 'ok' }));
    await tries(60_000);
    await scheduler.admit(spec('taken'));
    answers.set(NODE_A, () => ({ type: 'refused', code: 'NO', message: 'no' }));
    await scheduler.admit(spec('next'));
    const again = await tries(3_000);
    assert.ok(again >= 2, `a success resets the backoff: ${again} tries`);
  });
});

// A run fails after a few refusals with NO_TASK_FILE, so it takes several runs to lengthen the backoff.
for (const [code, runs] of [
  ['FULL', 1],
  ['NO_TASK_FILE', 14],
] as const)
  test(`runs that are refused with ${code} close their node to others only briefly`, async () => {
    const { scheduler, answers, clock, reportAll, stateStore } = setUp({ nodes: [notice(NODE_A)] });
    answers.set(NODE_A, (request) =>
      request.type === 'dispatch' && request.dispatch.runId !== 'other'
        ? { type: 'refused', code, message: 'not this run' }
        : { type: 'ok' },
    );
    const pass = async (ms: number) => {
      for (let passed = 0; passed < ms; passed += 250) {
        clock.advance(250);
        reportAll();
        await settled();
      }
    };
    for (let at = 0; at < runs; at++) {
      await scheduler.admit(spec(`refused${at}`, { ways: 1 }));
      await pass(70_000 / runs);
    }
    await scheduler.admit(spec('other', { ways: 1 }));
    await pass(MAX_OWN_BACKOFF_MS + 500);
    assert.equal(stateStore.run('other')?.assignment?.node, NODE_A);
  });

test("a tenant's large events wait for each other, and leave room in the log for other tenants", async () => {
  const { scheduler, log } = setUp({ queueLimit: 1000 });
  const commit = Promise.withResolvers<void>();
  log.delay = commit.promise;
  const parameters = JSON.stringify('x'.repeat(LARGE_EVENTS.fromLength));
  const admitted = Array.from({ length: 100 }, (_, at) => scheduler.admit(spec(`r${at}`, { parameters })));
  void scheduler.admit(spec('other', { parameters, tenant: 'beta' }));
  void scheduler.admit(spec('small'));
  await settled();
  assert.equal(log.proposed.length, LARGE_EVENTS.atOnce + 2);
  commit.resolve();
  assert.ok((await Promise.all(admitted)).every(({ ok }) => ok));
});

describe('the secrets of a run', () => {
  const KEY = new Uint8Array(32);
  const secret = (name: string, text: string) => ({ name, value: new TextEncoder().encode(text) });
  const ownSecrets = [seal(KEY, 'run r', secret('A', 'own'))];

  function withSecrets(open: typeof emptySecretService.open) {
    const bench = setUp({ open });
    const { apply } = bench;
    apply({ type: 'cluster-key-put', id: keyIdOf(KEY), removals: 0 });
    const secrets = ['A', 'B'].map((name) => seal(KEY, `task ${TASK.id}`, secret(name, 'shared')));
    apply({ type: 'task-secrets', taskId: TASK.id, secrets });
    const dispatchedSecrets = () =>
      bench.calls.flatMap(({ request }) => (request.type === 'dispatch' ? [request.dispatch.secrets] : []));
    return { ...bench, dispatchedSecrets };
  }
  const opener: typeof emptySecretService.open = (owner, sealed) =>
    succeed(sealed.map((each) => open(KEY, owner, each) ?? assert.fail(`${each.name} is not for ${owner}`)));

  test("secrets are dispatched decrypted, and a run's secret overrides the task's of the same name", async () => {
    const { scheduler, dispatchedSecrets } = withSecrets(opener);
    await scheduler.admit(spec('r', { secrets: ownSecrets }));
    assert.deepEqual(dispatchedSecrets(), [[secret('B', 'shared'), secret('A', 'own')]]);
  });

  test('a dispatch waits for a missing cluster key without using up attempts', async () => {
    let hasKey = false;
    const { scheduler, dispatchedSecrets, reconciler, stateStore, clock, answers } = withSecrets(
      (owner, sealed) => (hasKey ? opener(owner, sealed) : fail({ code: 'NO_KEY', message: 'not yet' })),
    );
    answers.set(NODE_A, ({ type }) => (type === 'held' ? { type, attempts: [] } : { type: 'ok' }));
    await scheduler.admit(spec('r', { secrets: ownSecrets }));
    reconciler.start();
    await clock.pass(10_000);
    assert.deepEqual(
      [dispatchedSecrets(), stateStore.run('r')?.state, stateStore.run('r')?.attempts],
      [[], 'assigned', 1],
    );
    hasKey = true;
    await clock.pass(1_500);
    assert.equal(dispatchedSecrets().length, 1);
    reconciler.stop();
  });

  test('a damaged secret ends the run with an error that names the secret', async () => {
    const damaged = { code: 'DAMAGED', message: 'the secret A is damaged: submit it again' } as const;
    const { scheduler, stateStore, clock, dispatchedSecrets } = withSecrets(() => fail(damaged));
    await scheduler.admit(spec('r', { secrets: ownSecrets }));
    await clock.pass(5_000);
    assert.deepEqual([stateStore.run('r')?.state, dispatchedSecrets()], ['lost', []]);
    assert.match(stateStore.run('r')?.error ?? '', /the secret A is damaged/);
  });

  test('a run whose secrets are sealed under a replaced key is refused as UNAVAILABLE', async () => {
    const { scheduler, apply } = withSecrets(opener);
    apply({ type: 'cluster-key-put', id: '0'.repeat(32), removals: 0 });
    const refused = await scheduler.admit(spec('r', { secrets: ownSecrets }));
    assert.ok(!refused.ok && refused.error.code === 'UNAVAILABLE');
  });
});

describe('dispatch', () => {
  test('a run that one node refuses moves to another node', async () => {
    const { scheduler, stateStore, answers, clock, dispatched } = setUp({
      nodes: [notice(NODE_A), notice(NODE_B)],
    });
    let refusals = 0;
    const refuseOnce = () => {
      refusals += 1;
      return refusals === 1
        ? ({ type: 'refused', code: 'FULL', message: 'no ways' } as const)
        : ({ type: 'ok' } as const);
    };
    for (const node of [NODE_A, NODE_B]) answers.set(node, refuseOnce);
    await scheduler.admit(spec('r'));
    await settled();
    clock.advance(1);
    await settled();
    assert.deepEqual(dispatched().sort(), [`r@${NODE_A}`, `r@${NODE_B}`]);
    assert.equal(stateStore.run('r')?.assignment?.attempt, 2);
  });

  test('a dispatch marks a cache-insensitive run, and such runs share one cache way', async () => {
    const { scheduler, calls } = setUp();
    await scheduler.admit(spec('own'));
    await scheduler.admit(spec('shares', { ways: 1, sensitive: false }));
    const told = calls.map(({ request }) =>
      request.type === 'dispatch' ? request.dispatch.sensitive : null,
    );
    assert.deepEqual(told, [true, false]);
    assert.equal(scheduler.freeWays(), 16 - 4 - 1);
    for (const id of ['a', 'b', 'c']) await scheduler.admit(spec(id, { ways: 1, sensitive: false }));
    assert.equal(scheduler.freeWays(), 16 - 4 - 1, 'four share one way (and here their CPUs are used up)');
  });

  test('a cancelled run is stopped on its node', async () => {
    const { scheduler, apply, calls } = setUp();
    await scheduler.admit(spec('r'));
    apply({ type: 'run-cancel', runId: 'r', atMs: 1 });
    const request = { type: 'cancel', runId: 'r', attempt: 1, term: 1, masterTerm: 1 };
    assert.deepEqual(calls.at(-1), { to: NODE_A, request });
  });
});

test('a refusal for lack of capacity does not use up an attempt', async () => {
  const { scheduler, stateStore, answers } = setUp();
  answers.set(NODE_A, () => ({ type: 'refused', code: 'FULL', message: 'it can lend 2 ways at most' }));
  await scheduler.admit(spec('r1'));
  await settled();
  const { state, attempts, excused } = stateStore.run('r1') ?? assert.fail();
  assert.deepEqual([state, attempts, excused], ['queued', 1, 1]);
});
