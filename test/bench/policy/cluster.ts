/**
 * Simulates fsched with its shipped model, way planner, scheduling loop, dispatcher and partition manager. Commits are
 * immediate. Samples and benchmarks precede the first arrival, and fsched learns from the runs' times.
 */

import assert from 'node:assert/strict';
import { emptyStatus } from '../../../node/cluster/consensus/status-view.ts';
import { NodeStatusCache } from '../../../node/cluster/membership/node-status-cache.ts';
import type { Mesh } from '../../../node/cluster/mesh/types.ts';
import { StateStore } from '../../../node/cluster/state/state-store.ts';
import { HeldLease } from '../../../node/llc/partitions/held-lease.ts';
import type { PartitionLease } from '../../../node/llc/partitions/types.ts';
import type { Propose } from '../../../node/master/propose.ts';
import { Dispatcher } from '../../../node/master/runs/dispatcher.ts';
import { SchedulingLoop } from '../../../node/master/runs/scheduling-loop.ts';
import { COMMIT_MS, ObservationService } from '../../../node/master/sizing/observation-service.ts';
import { recordedChoice, WayPlanner } from '../../../node/master/sizing/way-planner.ts';
import { describeCapacity } from '../../../node/worker/capacity.ts';
import { programKey } from '../../../node/worker/observation/subject.ts';
import { ModelPredictor } from '../../../predictor/model/model-predictor.ts';
import { readWeights, WEIGHTS_FILE } from '../../../predictor/model/shipped.ts';
import { FootprintModel } from '../../../predictor/observed/footprint-model.ts';
import type { FootprintPredictor, Prediction, Predictor } from '../../../predictor/types.ts';
import type { Dispatch } from '../../../protocols/schema/attempt.ts';
import type { Command } from '../../../protocols/schema/command.ts';
import { SUPPORTED_LEVEL } from '../../../protocols/schema/features.ts';
import { succeed } from '../../../protocols/schema/outcome.ts';
import type { Profile, Task } from '../../../protocols/schema/task.ts';
import { type Prng, prng } from '../../model/simulation/prng.ts';
import {
  memberOf,
  noticeOf,
  profileOf,
  resultOf,
  specOf,
  withPython,
} from '../../support/builders/entities.ts';
import { handlerTask } from '../../support/builders/handler-task.ts';
import { emptySecretService } from '../../support/empty-secret-service.ts';
import { FakeClock } from '../../support/fake-clock.ts';
import { silentLogger as logger } from '../../support/silent-logger.ts';
import type { VirtualClock } from '../../support/virtual-clock.ts';
import { TASK } from '../../unit/node/cluster/state/fixtures.ts';
import type { CalledFunction } from './call-scenarios.ts';
import { drawSamples } from './observations.ts';
import { LINE_RATE, type Program } from './programs.ts';
import { type Job, MEAN_WORK_MS, type Server } from './scenarios.ts';
import type { Policy } from './simulate.ts';
import { partitionsOf, topologyOf } from './worker.ts';

export const NODE = 'server';
const GOSSIP_MS = 500;
/** A node reserves this many cache ways for the rest of the system, so benchmarks cannot use them. */
const SYSTEM_WAYS = 2;
/** Each simulated timing has a relative error of at most this fraction. */
export const NOISE = 0.01;

export interface Variant {
  readonly isEnforced: boolean;
  /**
   * Programs are known from footprint samples, from one noisy benchmark over the allocatable ways, or not at all.
   * @default 'observed'
   */
  readonly knowledge?: 'observed' | 'benchmarked' | 'none';
  readonly disabledScores?: readonly string[];
  /** Nodes without cache allocation, by id, which replace the one server. */
  readonly nodes?: ReadonlyMap<string, Server>;
}

export async function startCluster(
  { isEnforced, knowledge = 'observed', nodes, ...options }: Variant,
  server: Server,
  clock: VirtualClock,
  jobs: readonly Job[],
  functions: readonly CalledFunction[] = [],
) {
  const stateStore = new StateStore();
  let index = 0;
  const commit = (command: Command) => stateStore.applyDecoded(command, ++index);
  const propose = async (command: Command) => succeed(commit(command));
  const subjects = subjectsOf(jobs, functions);
  const members = [...(nodes?.keys() ?? [NODE])];
  const setUp: Command[] = [
    ...members.map((id): Command => ({ type: 'member-put', member: memberOf(id) })),
    { type: 'feature-level', level: SUPPORTED_LEVEL, members },
    ...subjects.map(({ task }): Command => ({ type: 'task-create', task })),
    ...(knowledge === 'benchmarked' ? benchmarks(subjects, server, clock.nowMs()) : []),
  ];
  for (const command of setUp) assert.ok(commit(command).ok, command.type);
  if (knowledge === 'observed') await observe(subjects, stateStore, propose);

  const counts = { maskWrites: 0 };
  const partitions = partitionsOf(server, isEnforced, clock, () => void counts.maskWrites++);
  await partitions.start();
  // A run without a cache mask stays in resctrl's root group. If partitions are enforced, that group has only the
  // cache ways that are reserved for the system.
  const unallocated = 2 ** server.ways - (isEnforced ? 2 ** (server.ways - SYSTEM_WAYS) : 1);
  const byId = new Map(jobs.map((job) => [job.id, job]));
  const leases = new Map<Job, PartitionLease>();
  const orders = new Map<string, Dispatch>();
  const call: Mesh['call'] = async (_node, request) => {
    assert.ok(request.type === 'dispatch');
    const lease = await partitions.acquire(request.dispatch);
    if (!lease.ok) return succeed({ type: 'refused', code: 'FULL', message: lease.error.message });
    // A lease records its weakest isolation from its first process on. No thread exists that it would have to move.
    HeldLease.of(lease.value).entered(0);
    HeldLease.of(lease.value).pids.clear();
    orders.set(request.dispatch.runId, request.dispatch);
    leases.set(byId.get(request.dispatch.runId) ?? assert.fail(), lease.value);
    return succeed({ type: 'ok' });
  };
  const statusCache = new NodeStatusCache({ clock, logger });
  const gossiping = Array.from(nodes ?? [[NODE, server] as const], ([id, own]) => ({
    id,
    topology: topologyOf(own),
    cpus: own.domains * own.cores,
    partitions: nodes ? partitionsOf(own, false, clock) : partitions,
  }));
  const gossip = (): void => {
    for (const { id, topology, cpus, partitions } of gossiping)
      statusCache.receive(
        noticeOf(id, {
          ...describeCapacity(topology, partitions),
          cpus,
          ...withPython('simulated'),
          featureLevel: SUPPORTED_LEVEL,
          enforcement: isEnforced ? 'enforced' : 'unenforced',
          sequence: clock.monotonicMs(),
        }),
      );
  };
  gossip();
  clock.every(GOSSIP_MS, gossip);

  const common = { self: NODE, stateStore, statusCache, clock, logger, propose, call, term: () => 1 };
  const dispatcher = new Dispatcher({
    ...common,
    secretService: emptySecretService,
    slowdowns: (...run) => planner.slowdowns(...run),
    memoryStallShare: (...run) => planner.expected(...run)?.waiting ?? 0,
    interference: (...run) => planner.interference(...run),
    observedTraffic: (...work) => planner.expected(...work)?.traffic,
    callCurve: (...block) => planner.callCurve(...block),
  });
  const scheduler = new SchedulingLoop(
    { ...options, queueLimit: jobs.length },
    {
      ...common,
      dispatcher,
      consensus: { status: () => emptyStatus(NODE) },
      expected: (...run) => planner.expected(...run),
      random: { next: prng(1).next, id: () => '' },
    },
  );
  const planner: WayPlanner = new WayPlanner({ ...common, scheduler, predictor: await memoizedModel() });
  scheduler.start();

  const runs: Pick<Policy, 'submit' | 'finish'> = {
    submit: async ({ id, program, maxSlowdown }) => {
      const task = stateStore.task(program.name) ?? assert.fail();
      const plan = planner.plan(task, { command: null, inputSize: 1, maxSlowdown });
      const spec = specOf({
        id,
        taskId: task.id,
        inputSize: 1,
        createdAtMs: clock.nowMs(),
        ways: plan.ways,
        sensitive: plan.sensitive,
        choice: recordedChoice(plan),
        ...(plan.yields && { yields: true }),
      });
      assert.ok((await scheduler.admit(spec)).ok);
    },
    finish: async (job, tookMs) => {
      const lease = leases.get(job) ?? assert.fail();
      leases.delete(job);
      const { usualWays, recorded } = lease;
      const result =
        tookMs === undefined
          ? null
          : resultOf({
              executionTimeNs: Math.round(1e6 * tookMs),
              enforcement: recorded.enforcement,
              llc: { ways: server.ways, wayBytes: server.wayBytes, cpuModel: 'simulated' },
              ...(usualWays !== null && { usualWays }),
            });
      await partitions.release(lease);
      const end = { state: 'succeeded', result, error: null, atMs: clock.nowMs() } as const;
      assert.ok(commit({ type: 'run-finish', runId: job.id, term: 1, attempt: lease.attempt, ...end }).ok);
    },
  };
  return {
    ...common,
    ...runs,
    dispatcher,
    scheduler,
    planner,
    partitions,
    leases,
    orders,
    unallocated,
    counts,
    observe: () => observe(subjects, stateStore, propose),
  };
}

interface Subject {
  readonly task: Task;
  readonly program: Program;
  readonly workMs: number;
  /** It comes from a random duration of the traffic, so samples differ between seeds but not between policies. */
  readonly seed: number;
}

function subjectsOf(jobs: readonly Job[], functions: readonly CalledFunction[]): Subject[] {
  const seedOf = (ms = 0): number => Math.round(1e6 * ms);
  return [
    ...[...Map.groupBy(jobs, ({ program }) => program)].map(([program, [first]]) => ({
      task: { ...TASK, id: program.name, name: program.name },
      program,
      workMs: MEAN_WORK_MS,
      seed: seedOf(first?.workMs),
    })),
    ...functions.map(({ name, program, cpuMs, maxSlowdown }) => ({
      task: { ...handlerTask(name), settings: maxSlowdown === null ? {} : { maxSlowdown } },
      program,
      workMs: cpuMs,
      seed: seedOf(cpuMs),
    })),
  ];
}

/** Samples arrive one at a time, so the state has the last summary that the master found worth committing. */
async function observe(
  subjects: readonly Subject[],
  stateStore: StateStore,
  propose: Propose,
): Promise<void> {
  const clock = new FakeClock();
  const service = new ObservationService({ stateStore, propose, clock });
  service.start();
  for (const { task, program, seed } of subjects) {
    for (const sample of await drawSamples(program, prng(seed))) {
      service.add({ taskId: task.id, program: programKey(task.command ?? ''), inputSize: 1, sample });
      clock.advance(COMMIT_MS);
    }
    assert.equal(stateStore.observations.of(task.id).length, 1, task.id);
  }
  service.stop();
}

function benchmarks(subjects: readonly Subject[], server: Server, measuredAtMs: number): Command[] {
  const random = prng(1);
  const { ways, wayBytes } = server;
  return subjects.map(({ task, program, workMs }) => {
    const points = benchmark(program, workMs, server, random);
    return {
      type: 'profile-put',
      profile: profileOf({ taskId: task.id, ways, wayBytes, points, measuredAtMs }),
    };
  });
}

function benchmark(
  { time, missRate }: Program,
  workMs: number,
  { ways, wayBytes }: Server,
  random: Prng,
): Profile['points'] {
  return Array.from({ length: ways - SYSTEM_WAYS }, (_, at) => {
    const bytes = (at + 1) * wayBytes;
    const seconds = ((workMs / 1000) * time(bytes)) / time(ways * wayBytes);
    return {
      ways: at + 1,
      seconds: Array.from({ length: 3 }, () => seconds * (1 + NOISE * (2 * random.next() - 1))),
      bandwidthBytesPerSecond: missRate(bytes) * LINE_RATE,
    };
  });
}

/** Returns the shipped model with cached predictions, because the measured curves rarely change in a simulation. */
async function memoizedModel(): Promise<Predictor & FootprintPredictor> {
  const footprints = await FootprintModel.open();
  const model = new ModelPredictor(await readWeights(WEIGHTS_FILE));
  const known = new Map<string, Prediction>();
  return {
    info: () => ({ name: 'shipped', version: 0, sha256: null, description: 'The shipped weights.' }),
    predictObserved: (...request) => footprints.predict(...request),
    predict: (curves, inputSize, geometry) => {
      const key = JSON.stringify([curves.map(({ points }) => points), inputSize, geometry]);
      const prediction = known.get(key) ?? model.predict(curves, inputSize, geometry);
      known.set(key, prediction);
      return prediction;
    },
  };
}
