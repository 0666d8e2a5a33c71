/** The real state machine, run service, archive and event services, with a fake log and a fake queue. */
import assert from 'node:assert/strict';
import type { QueueSending, Sent } from '../../../../../node/calls/sources/types.ts';
import type { SecretService } from '../../../../../node/master/access/secret-service.ts';
import { createAsyncEvents } from '../../../../../node/master/async-events/index.ts';
import type { SubmitRequest } from '../../../../../node/master/requests.ts';
import { RunService } from '../../../../../node/master/runs/run-service.ts';
import { WayPlanner } from '../../../../../node/master/sizing/way-planner.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import type { FunctionSettings } from '../../../../../protocols/schema/function-settings.ts';
import { type ApiFailure, fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import type { Run, RunResult } from '../../../../../protocols/schema/run.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { CurveFitHost } from '../../../../support/curve-fit-host.ts';
import { emptySecretService } from '../../../../support/empty-secret-service.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { memoryArchive } from '../../../../support/memory-archive.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { assignment, finish, stateAtLevel } from '../../cluster/state/fixtures.ts';

export const MAIL = { tenant: 'default', name: 'mail' };
export const QUEUE = 'https://sqs.eu-west-1.amazonaws.com/111122223333/dead';
export const EXCEPTION = { type: 'KeyError', message: 'no address', stack: 'line 1\n\nline 2\n' };

export function rig(settings: FunctionSettings = {}, level = SUPPORTED_LEVEL) {
  const { stateStore, apply } = stateAtLevel(level);
  const clock = new FakeClock();
  const archive = memoryArchive(stateStore);
  const world = {
    /** How many more runs the queue takes. */
    room: Number.POSITIVE_INFINITY,
    commits: true,
    sent: [] as QueueSending[],
    open: (_owner: string): ReturnType<SecretService['open']> => succeed([]),
    queue: (_sending: QueueSending): Sent | Promise<Sent> => succeed(undefined),
  };
  const full: ApiFailure = { code: 'QUEUE_FULL', message: 'the queue is full', retryAfterSeconds: 1 };
  let ids = 0;
  const common = { ...archive, stateStore, clock, logger: silentLogger };
  const runs = new RunService(
    { timeLimitMs: 60_000 },
    {
      ...common,
      statusCache: { get: () => undefined },
      secretService: emptySecretService,
      random: { next: () => 0.5, id: () => `run${++ids}` },
      planner: new WayPlanner({
        ...common,
        self: 'node-a',
        scheduler: { domains: () => [] },
        predictor: new CurveFitHost(),
      }),
      scheduler: {
        async admit(spec) {
          if (world.room-- <= 0) return fail(full);
          const { runId = spec.id } = apply({ type: 'run-create', spec, assignment: null });
          return succeed(stateStore.run(runId) ?? assert.fail());
        },
      },
    },
  );
  /** Each call makes the services of a new master. */
  const elect = () =>
    createAsyncEvents({
      ...common,
      runs,
      secretService: { open: (owner) => world.open(owner) },
      propose: async (command: Command) =>
        world.commits ? succeed(apply(command)) : fail({ code: 'NOT_LEADER', leader: null }),
      async sendToQueue(sending) {
        world.sent.push(sending);
        return world.queue(sending);
      },
    });
  const deploy = (name: string, own: FunctionSettings = {}, more: Partial<Task> = {}): string => {
    const task = { ...handlerTask(name), id: `task${++ids}`, settings: own, ...more };
    assert.ok(apply({ type: 'task-create', task }).ok);
    return task.id;
  };
  const ask = (parameters: string | null, more: Partial<SubmitRequest> = {}, isAsync = true) =>
    runs.submit({
      functionName: 'mail',
      parameters,
      secrets: [],
      maxSlowdown: null,
      idempotencyKey: null,
      ...(isAsync && { asyncEvent: {} }),
      ...more,
    });
  const submit = async (...request: Parameters<typeof ask>): Promise<Run> => {
    const answer = await ask(...request);
    assert.ok(answer.ok, JSON.stringify(answer));
    return answer.value;
  };
  const current = (id: string): Run => stateStore.run(id) ?? assert.fail(`${id} is not in memory`);
  /** Ends the next attempt of a run. */
  const end = (
    { spec: { id } }: Run,
    state: 'succeeded' | 'failed' | 'timed_out',
    result: Partial<RunResult> = {},
  ) => {
    const attempt = current(id).attempts + 1;
    apply({ type: 'run-assign', runId: id, assignment: assignment({ attempt }) });
    const own =
      state === 'failed' && !result.exitStatus ? { exitStatus: 1, exception: EXCEPTION, ...result } : result;
    const error = state === 'succeeded' ? null : `it ${state}`;
    assert.ok(apply({ ...finish(id, attempt, 1, own), state, error, atMs: clock.nowMs() }).ok);
    return current(id);
  };
  return {
    ...archive,
    ...elect(),
    stateStore,
    apply,
    clock,
    world,
    elect,
    deploy,
    ask,
    submit,
    current,
    end,
    taskId: deploy('mail', settings),
    failure: async (...request: Parameters<typeof ask>) => end(await submit(...request), 'failed'),
    async archiveAll() {
      const evict = [...stateStore.finishedRuns()];
      assert.ok((await archive.writer.edit(async () => ({ tenant: 'default', evict, store: evict }))).ok);
    },
    queued: () => stateStore.activeRuns().map(({ spec }) => spec),
  };
}
