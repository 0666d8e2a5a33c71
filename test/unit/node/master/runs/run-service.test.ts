import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { keyIdOf, seal } from '../../../../../node/base/secrets/sealing.ts';
import type { SubmitRequest } from '../../../../../node/master/requests.ts';
import { RunService } from '../../../../../node/master/runs/run-service.ts';
import { WayPlanner } from '../../../../../node/master/sizing/way-planner.ts';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import type { Secret } from '../../../../../protocols/schema/secret.ts';
import type { ProfilerName } from '../../../../../protocols/schema/task.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { aliasOf, profileOf } from '../../../../support/builders/entities.ts';
import { mounting } from '../../../../support/builders/volumes.ts';
import { CurveFitHost } from '../../../../support/curve-fit-host.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { memoryArchive } from '../../../../support/memory-archive.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { stateWithTask, TASK } from '../../cluster/state/fixtures.ts';

const KEY = new Uint8Array(32);

function setUp() {
  const { stateStore, apply } = stateWithTask();
  apply({ type: 'cluster-key-put', id: keyIdOf(KEY), removals: 0 });
  const sealing: string[] = [];
  let ids = 0;
  const random = { next: () => 0.5, id: () => `run-${++ids}` };
  const service = new RunService(
    { timeLimitMs: 60_000 },
    {
      stateStore,
      ...memoryArchive(stateStore),
      statusCache: { get: () => undefined },
      scheduler: {
        admit: async (spec) => {
          // Simulates the delay of a quorum write.
          await settled();
          const result = apply({ type: 'run-create', spec, assignment: null });
          const run = stateStore.run(result.runId ?? spec.id);
          assert.ok(run);
          return succeed(run);
        },
      },
      planner: new WayPlanner({
        self: 'node-a',
        stateStore,
        scheduler: { domains: () => [] },
        predictor: new CurveFitHost(),
        clock: new FakeClock(),
        logger: silentLogger,
      }),
      secretService: {
        seal: async (owner, secrets) => {
          sealing.push(owner);
          return succeed(secrets.map((secret) => seal(KEY, owner, secret)));
        },
      },
      clock: new FakeClock(),
      random,
    },
  );
  const submit = async (parameters: unknown, secrets: readonly Secret[] = []) => {
    const answer = await service.submit({
      functionName: TASK.name,
      parameters: typeof parameters === 'string' ? parameters : (JSON.stringify(parameters) ?? null),
      secrets,
      maxSlowdown: null,
      idempotencyKey: 'once',
    });
    return answer.ok ? answer.value.spec.id : answer.error.code;
  };
  return { apply, submit, service, sealing, random };
}

describe('a run of a function', () => {
  /** Submits a run after the function was benchmarked with these profilers. */
  async function specOf(
    profilers: readonly { readonly profiler: ProfilerName; readonly seconds: readonly number[] }[],
    inputSize = 100,
  ) {
    const { apply, service } = setUp();
    for (const { profiler, seconds } of profilers) {
      const points = seconds.map((second, way) => ({ ways: way + 1, seconds: [second] }));
      const geometry = { note: null, ways: seconds.length, wayBytes: 1024, cpuModel: 'x', node: 'n' };
      const profile = { taskId: TASK.id, inputSize: 100, command: 'c', profiler, points, measuredAtMs: 1 };
      apply({ type: 'profile-put', profile: { ...profile, ...geometry } });
    }
    const answer = await service.submit({
      functionName: TASK.name,
      parameters: JSON.stringify({ input_size: inputSize }),
      secrets: [],
      maxSlowdown: null,
      idempotencyKey: null,
    });
    assert.ok(answer.ok);
    const { sensitive, ways } = answer.value.spec;
    return { sensitive, ways };
  }
  const FLAT = [1.02, 1.01, 1, 1];
  const STEEP = [3, 2, 1.5, 1];

  test('a cache-insensitive run goes to the shared pool of cache ways', async () => {
    assert.deepEqual(await specOf([{ profiler: 'cachegrind', seconds: FLAT }]), {
      sensitive: false,
      ways: 1,
    });
  });
  test('a cache-sensitive run gets dedicated cache ways', async () => {
    assert.equal((await specOf([{ profiler: 'cachegrind', seconds: STEEP }])).sensitive, true);
  });
  test('a run of a function that was never benchmarked gets an equal share of the cache ways', async () => {
    assert.deepEqual(await specOf([]), { sensitive: true, ways: 1 });
  });
  test('wallclock times alone never send a run to the shared pool of cache ways', async () => {
    assert.equal((await specOf([{ profiler: 'wallclock', seconds: FLAT }])).sensitive, true);
    const both = await specOf([
      { profiler: 'cachegrind', seconds: STEEP },
      { profiler: 'wallclock', seconds: FLAT },
    ]);
    assert.equal(both.sensitive, true);
  });
  test('a flat cache curve at a very different input size does not send a run to the shared cache pool', async () => {
    assert.equal((await specOf([{ profiler: 'cachegrind', seconds: FLAT }], 5000)).sensitive, true);
  });
});

test('a task with secrets cannot be run or benchmarked with another command', async () => {
  const { apply, service } = setUp();
  const measured = { inputSize: 100, profiler: 'wallclock', points: [{ ways: 1, seconds: [1] }] } as const;
  const where = { note: null, ways: 1, wayBytes: 1024, cpuModel: 'x', node: 'n', measuredAtMs: 1 };
  apply({ type: 'profile-put', profile: { taskId: TASK.id, command: 'python3', ...measured, ...where } });
  const request = {
    taskId: TASK.id,
    inputSize: 100,
    timeLimitMs: null,
    idempotencyKey: null,
    maxSlowdown: null,
  };
  const run = async (command: string) => service.run({ ...request, command, secrets: [] });
  const measure = async (command: string) =>
    service.measure({ ...request, command }, { ways: 1, measure: null, pinnedTo: null, timeLimitMs: 1 });
  const thief = "sh -c 'cat $FSCHED_SECRETS_DIR/*'";
  assert.ok((await run(thief)).ok, 'any command is allowed without secrets');
  const secret = { name: 'A', value: new Uint8Array(1) };
  apply({ type: 'task-secrets', taskId: TASK.id, secrets: [seal(KEY, `task ${TASK.id}`, secret)] });
  for (const ask of [run, measure]) {
    const refused = await ask(thief);
    assert.ok(!refused.ok && refused.error.code === 'UNPROCESSABLE');
    assert.match(refused.error.message, /secrets.*\(python3\)/);
    assert.ok((await ask('python3')).ok);
  }
});

describe('a submission that is repeated with its Idempotency-Key', () => {
  test('a repeated submission returns the same run if its secrets have the same names and sizes', async () => {
    const { apply, submit, sealing } = setUp();
    const [a, b] = ['aaa', 'bbb'].map((text) => new TextEncoder().encode(text)) as [Uint8Array, Uint8Array];
    assert.equal(await submit(1, [{ name: 'A', value: a }]), 'run-1');
    assert.deepEqual(sealing, ['run run-1'], 'for this run only');
    for (const over of [false, true]) {
      if (over) apply({ type: 'run-cancel', runId: 'run-1', atMs: 5 });
      assert.equal(await submit(1, [{ name: 'A', value: a }]), 'run-1');
      // Only the names and sizes of secrets are stored, so the two secret values cannot be distinguished.
      assert.equal(await submit(1, [{ name: 'A', value: b }]), 'run-1');
      assert.equal(await submit(1, [{ name: 'A', value: a.subarray(1) }]), 'CONFLICT');
      assert.equal(await submit(1, [{ name: 'B', value: a }]), 'CONFLICT');
      assert.equal(await submit(1), 'CONFLICT');
    }
  });

  test('a repeated submission returns the same run after a newer version was uploaded', async () => {
    const { apply, submit } = setUp();
    assert.equal(await submit({ word: 'a' }), 'run-1');
    apply({ type: 'task-create', task: { ...TASK, id: 'task-2', command: null } });
    assert.equal(await submit({ word: 'a' }), 'run-1');
  });

  test('a repeated submission returns the same run after its task was deleted', async () => {
    const { apply, submit, service } = setUp();
    assert.equal(await submit({ word: 'a' }), 'run-1');
    apply({ type: 'run-cancel', runId: 'run-1', atMs: 5 });
    apply({ type: 'task-delete', taskId: TASK.id });
    assert.equal(await submit({ word: 'a' }), 'run-1');
    assert.equal(await submit({ word: 'b' }), 'CONFLICT');
    const request = { command: 'python3', inputSize: 12, timeLimitMs: null, maxSlowdown: null, secrets: [] };
    const run = async (idempotencyKey: string) => {
      const answer = await service.run({ ...request, taskId: TASK.id, idempotencyKey });
      return answer.ok ? answer.value?.spec.id : answer.error.code;
    };
    assert.equal(await run('another'), 'NOT_FOUND');
    assert.equal(await run('once'), 'CONFLICT', 'that one had parameters');
  });

  test('a repeated submission returns the same run, but conflicts if it names another version', async () => {
    const { apply, service } = setUp();
    apply({ type: 'task-create', task: { ...TASK, id: 'task-2' } });
    const submit = async (functionName: string) => {
      const asked = { functionName, parameters: null, secrets: [], maxSlowdown: null, idempotencyKey: 'k' };
      const answer = await service.submit(asked);
      return answer.ok ? answer.value.spec.taskId : answer.error.code;
    };
    const names = ['sort@1', 'sort@1', 'sort@2', 'sort', 'sort@3'];
    const answers: string[] = [];
    for (const name of names) answers.push(await submit(name));
    assert.deepEqual(answers, ['task-1', 'task-1', 'CONFLICT', 'task-1', 'CONFLICT']);
  });

  test('a repeated submission is checked for conflicts after the finished run drops its parameters', async () => {
    const { apply, submit } = setUp();
    assert.equal(await submit({ word: 'a' }), 'run-1');
    apply({ type: 'run-cancel', runId: 'run-1', atMs: 5 });
    assert.equal(await submit({ word: 'a' }), 'run-1');
    assert.equal(await submit({ word: 'b' }), 'CONFLICT');
    assert.equal(await submit(undefined), 'CONFLICT');
  });

  test('a conflicting submission is refused with the name of the field that differs', async () => {
    const { service } = setUp();
    const asked = {
      functionName: 'sort',
      parameters: '1',
      secrets: [],
      maxSlowdown: null,
      idempotencyKey: 'k',
    };
    const retry = { times: 2, backoffMs: 0, exits: null, timeouts: false };
    const made = await service.submit({ ...asked, priority: 1, retry });
    assert.ok(made.ok);
    const told = async (changes: object): Promise<string> => {
      const answer = await service.submit({ ...asked, priority: 1, retry: { ...retry }, ...changes });
      return answer.ok ? answer.value.spec.id : (/\((\w+) differs\)/.exec(answer.error.message)?.[1] ?? '');
    };
    assert.equal(await told({ startByMs: 5 }), made.value.spec.id, 'relative deadlines may differ');
    for (const [changes, what] of [
      [{ parameters: '2' }, 'parameters'],
      [{ priority: 2 }, 'priority'],
      [{ retry: { ...retry, times: 3 } }, 'retries'],
      [{ requires: ['gpu'] }, 'requires'],
      [{ prefers: ['gpu'] }, 'prefers'],
      [{ spread: true }, 'spread'],
      [{ race: true }, 'race'],
      [{ timeLimitMs: 7 }, 'time_limit_seconds'],
    ] as const)
      assert.equal(await told(changes), what);
  });

  test('a repeated submission is compared by its whole `after` list, even once the run has finished', async () => {
    const { service, apply } = setUp();
    const call = { functionName: 'sort', parameters: '1', secrets: [], maxSlowdown: null };
    for (const idempotencyKey of ['a', 'b', 'c']) await service.submit({ ...call, idempotencyKey });
    const submit = async (others: string[]) => {
      const answer = await service.submit({
        ...call,
        idempotencyKey: 'k',
        after: { runId: 'run-1', succeeded: true, others },
      });
      return answer.ok ? answer.value.spec.id : answer.error.code;
    };
    const repeats = async () => [
      await submit(['run-2']),
      await submit(['run-3']),
      await submit(['run-2', 'run-3']),
    ];
    assert.deepEqual(await repeats(), ['run-4', 'CONFLICT', 'CONFLICT']);
    apply({ type: 'run-cancel', runId: 'run-4', atMs: 5 });
    assert.deepEqual(await repeats(), ['run-4', 'CONFLICT', 'CONFLICT']);
  });

  test('a repeated submission is recognized even before the first is committed', async () => {
    const { submit } = setUp();
    const together = ['a', 'b', 'a'].map((word) => submit({ word }));
    assert.deepEqual(await Promise.all(together), ['run-1', 'CONFLICT', 'run-1']);
  });

  test('parameters are compared as text, so large integers that parse alike still conflict', async () => {
    const { submit } = setUp();
    assert.equal(await submit('{"n":9007199254740993}'), 'run-1');
    assert.equal(await submit('{"n":9007199254740993}'), 'run-1');
    assert.equal(await submit('{"n":9007199254740992}'), 'CONFLICT');
  });

  test('a repeated submission conflicts if its parameters differ but have the same size', async () => {
    const { submit } = setUp();
    assert.equal(await submit({ word: 'a' }), 'run-1');
    assert.equal(await submit({ word: 'b' }), 'CONFLICT');
    assert.equal(await submit(undefined), 'CONFLICT');
  });
});

test('a measurement run uses the idempotency key of its plan, not that of the benchmark request', async () => {
  const { service } = setUp();
  const request = { command: 'python3', inputSize: 1, timeLimitMs: null, idempotencyKey: 'of the request' };
  const plan = { ways: 1, measure: null, pinnedTo: null, timeLimitMs: 1 };
  const keyWith = async (changes: { readonly idempotencyKey?: string }) => {
    const answer = await service.measure({ ...request, taskId: TASK.id }, { ...plan, ...changes });
    return answer.ok ? answer.value.spec.idempotencyKey : answer.error.code;
  };
  assert.equal(await keyWith({}), null);
  assert.equal(await keyWith({ idempotencyKey: 'of the plan' }), 'of the plan');
});

describe('a function of a tenant', () => {
  const OTHER = { ...TASK, id: 'theirs', tenant: 'acme' };
  const request = { functionName: TASK.name, parameters: null, secrets: [], maxSlowdown: null } as const;

  test('functions, runs and idempotency keys are scoped to their tenant', async () => {
    const { apply, service } = setUp();
    apply({ type: 'tenant-put', tenant: { name: 'acme', weight: 1, limits: NO_LIMITS, createdAtMs: 1 } });
    const unknown = await service.submit({ ...request, tenant: 'acme', idempotencyKey: 'k' });
    assert.ok(!unknown.ok && unknown.error.code === 'NOT_FOUND');
    apply({ type: 'task-create', task: OTHER });
    const ours = await service.submit({ ...request, idempotencyKey: 'k' });
    const theirs = await service.submit({ ...request, tenant: 'acme', idempotencyKey: 'k' });
    assert.ok(ours.ok && theirs.ok);
    assert.deepEqual([ours.value.spec.taskId, ours.value.spec.tenant], [TASK.id, undefined]);
    assert.deepEqual([theirs.value.spec.taskId, theirs.value.spec.tenant], ['theirs', 'acme']);
    const nobody = await service.submit({ ...request, tenant: 'nobody', idempotencyKey: null });
    assert.ok(!nobody.ok && nobody.error.code === 'NOT_FOUND');
    assert.match(nobody.error.message, /no tenant nobody/);
    const executed = { taskId: 'theirs', command: 'python3', inputSize: 1, timeLimitMs: null, secrets: [] };
    for (const [within, code] of [
      ['other', 'NOT_FOUND'],
      ['acme', null],
      [null, null],
    ] as const) {
      const answer = await service.run({ ...executed, maxSlowdown: null, idempotencyKey: null, within });
      assert.equal(answer.ok ? null : answer.error.code, code, `within ${within}`);
    }
  });

  test("a run gets no more cache ways than its tenant's quota", async () => {
    const { apply, service } = setUp();
    const limits = { ...NO_LIMITS, ways: 2 };
    apply({ type: 'tenant-put', tenant: { name: 'acme', weight: 1, limits, createdAtMs: 1 } });
    apply({ type: 'task-create', task: OTHER });
    const points = [1, 2, 3, 4].map((ways) => ({ ways, seconds: [ways < 4 ? 9 : 1] }));
    const machine = { note: null, ways: 4, wayBytes: 1024, cpuModel: 'x', node: 'n', measuredAtMs: 1 };
    const profile = {
      taskId: 'theirs',
      inputSize: 0,
      command: 'python3',
      profiler: 'cachegrind',
      points,
    } as const;
    apply({ type: 'profile-put', profile: { ...profile, ...machine } });
    const answer = await service.submit({ ...request, tenant: 'acme', idempotencyKey: null });
    assert.ok(answer.ok);
    assert.deepEqual([answer.value.spec.ways, answer.value.spec.choice?.ways], [2, 4]);
  });
});

test("a function's slowdown target is the default of its runs, also when a request is repeated", async () => {
  const { apply, service } = setUp();
  apply({ type: 'task-create', task: { ...TASK, id: 'f', name: 'f', settings: { maxSlowdown: 1.2 } } });
  const points = [3, 2, 1.1, 1].map((seconds, at) => ({ ways: at + 1, seconds: [seconds] }));
  apply({ type: 'profile-put', profile: profileOf({ taskId: 'f', ways: 4, points }) });
  const submit = async (maxSlowdown: number | null, idempotencyKey: string) => {
    const call = { functionName: 'f', parameters: '{"input_size":1}', secrets: [] };
    const answer = await service.submit({ ...call, maxSlowdown, idempotencyKey });
    return answer.ok ? [answer.value.spec.choice?.maxSlowdown, answer.value.spec.yields] : answer.error.code;
  };
  assert.deepEqual(await submit(null, 'a'), [1.2, undefined]);
  assert.deepEqual(await submit(null, 'a'), [1.2, undefined]);
  assert.deepEqual(await submit(1.5, 'b'), [1.5, undefined]);
});

test('each run of an alias picks a version by weight, and a retry finds its run after an alias change', async () => {
  const { apply, service, random } = setUp();
  for (const id of ['v2', 'v3']) apply({ type: 'task-create', task: { ...TASK, id } });
  apply({ type: 'task-create', task: { ...TASK, id: 'o1', name: 'other' } });
  const alias = aliasOf(TASK.name, TASK.id, { canary: { taskId: 'v2', weight: 0.25 } });
  apply({ type: 'alias-put', alias, replaces: null });
  const submit = async (draw: number, idempotencyKey: string, functionName = 'sort@live') => {
    random.next = () => draw;
    const request = {
      functionName,
      idempotencyKey,
      parameters: '{"input_size":1}',
      secrets: [],
      maxSlowdown: null,
    };
    const answer = await service.submit(request);
    if (!answer.ok) return answer.error.code;
    const { id, taskId, qualifier } = answer.value.spec;
    return `${id} ${taskId} ${qualifier}`;
  };
  assert.equal(await submit(0.24, 'a'), 'run-1 v2 live');
  assert.equal(await submit(0.25, 'b'), 'run-2 task-1 live');
  assert.equal(await submit(0.9, 'a'), 'run-1 v2 live');
  apply({ type: 'alias-put', alias: aliasOf(TASK.name, 'v3'), replaces: 'r1' });
  assert.equal(await submit(0, 'a'), 'run-1 v2 live');
  assert.equal(await submit(0, 'c'), 'run-3 v3 live');
  assert.ok(apply({ type: 'alias-delete', key: alias, revision: 'r1' }).ok);
  assert.equal(await submit(0, 'a'), 'run-1 v2 live');
  assert.deepEqual([await submit(0, 'd'), await submit(0, 'a', 'other@live')], ['NOT_FOUND', 'CONFLICT']);
});

test('new work for a version that has lost its volume is redirected or refused, unless an event can wait', async () => {
  const { apply, service } = setUp();
  apply({ type: 'feature-level', level: SUPPORTED_LEVEL, members: [] });
  for (const id of ['v1', 'v2']) apply({ type: 'task-create', task: mounting({ id }) });
  apply({ type: 'alias-put', alias: aliasOf('f', 'v1'), replaces: null });
  const common = { parameters: null, secrets: [], maxSlowdown: null, idempotencyKey: null };
  const codeOf = async (functionName: string, more: Partial<SubmitRequest> = {}) => {
    const answer = await service.validate({ ...common, functionName, ...more });
    return answer.ok ? 'accepted' : answer.error.code;
  };
  const item = { id: 'item', array: { id: 'array', index: 0 } };
  assert.equal(await codeOf('f@1', { asyncEvent: {} }), 'UNAVAILABLE');
  assert.equal(await codeOf('f@live'), 'UNAVAILABLE');
  assert.equal(await codeOf('f@live', { asyncEvent: {} }), 'accepted');
  assert.equal(await codeOf('f', { taskId: 'v1', item }), 'accepted');
  assert.equal(await codeOf('f', { taskId: 'v1', item: { ...item, isExact: true } }), 'CONFLICT');
  const byId = await service.run({
    ...common,
    timeLimitMs: null,
    taskId: 'v2',
    command: null,
    inputSize: 1,
    unmeasured: true,
  });
  assert.equal(byId.ok && byId.value?.spec.isExact, true);
});
