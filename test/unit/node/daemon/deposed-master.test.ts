/** A master that is unaware of being deposed sends requests to a worker that already follows the new master. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { emptyStatus } from '../../../../node/cluster/consensus/status-view.ts';
import type { ConsensusStatus } from '../../../../node/cluster/consensus/types.ts';
import type { Mesh } from '../../../../node/cluster/mesh/types.ts';
import type { StateStore } from '../../../../node/cluster/state/state-store.ts';
import { RpcRouter } from '../../../../node/daemon/rpc-router.ts';
import { Dispatcher } from '../../../../node/master/runs/dispatcher.ts';
import { Reconciler } from '../../../../node/master/runs/reconciler.ts';
import type { Command } from '../../../../protocols/schema/command.ts';
import type { ControlResponse } from '../../../../protocols/schema/messages.ts';
import { fail, succeed } from '../../../../protocols/schema/outcome.ts';
import { memberOf, peerId } from '../../../support/builders/entities.ts';
import { emptySecretService } from '../../../support/empty-secret-service.ts';
import { FakeClock, settled } from '../../../support/fake-clock.ts';
import { silentLogger } from '../../../support/silent-logger.ts';
import { assignment, spec, stateWithTask } from '../cluster/state/fixtures.ts';
import { WorkerBench } from '../worker/worker-bench.ts';

const [WORKER, OLD, NEW] = ['worker', 'old', 'new'].map(peerId) as [string, string, string];

/** A worker whose known leader and term are set by the test. */
async function workerOf(bench: WorkerBench) {
  const listeners = new Set<(status: ConsensusStatus) => void>();
  let status = emptyStatus(WORKER);
  const ok = async (): Promise<ControlResponse> => ({ type: 'ok' });
  const desk = new RpcRouter({
    master: () => null,
    invocations: { report: () => assert.fail(), preload: () => assert.fail() },
    consensus: {
      status: () => status,
      snapshotChunk: async () => null,
      onChange: (listener) => {
        listeners.add(listener);
        return () => listeners.delete(listener);
      },
    },
    attempts: bench.worker,
    keys: { keep: ok, handleRequest: () => ({ type: 'ok' }) },
    log: { level: 'silent' },
    onDuplicateReport: () => {},
    clock: bench.clock,
  });
  const follow = (leader: string, term: number): void => {
    status = { ...status, leader, term };
    for (const listener of listeners) listener(status);
  };
  return { desk, follow };
}

/** Makes node `id` act as the master of `term`, with a separate state store. Its proposals are never committed. */
function masterOf(
  id: string,
  term: number,
  stateStore: StateStore,
  { desk }: Awaited<ReturnType<typeof workerOf>>,
) {
  const answers: string[] = [];
  const proposed: Command[] = [];
  const call: Mesh['call'] = async (_, request) => {
    const answer = await desk.answer(id, request);
    answers.push(`${request.type}: ${answer.type === 'refused' ? answer.code : answer.type}`);
    return succeed(answer);
  };
  const propose = async (command: Command) => {
    proposed.push(command);
    return fail({ code: 'NOT_LEADER', leader: null } as const);
  };
  const clock = new FakeClock();
  const statusCache = { abilities: {}, get: () => undefined };
  const parts = { stateStore, statusCache, call, propose, term: () => term, clock, logger: silentLogger };
  const dispatcher = new Dispatcher({
    ...parts,
    secretService: emptySecretService,
    slowdowns: () => null,
    memoryStallShare: () => 0,
  });
  return { answers, proposed, dispatcher, reconciler: new Reconciler({ ...parts, dispatcher }) };
}

test("a deposed master cannot cancel its successor's runs, even if its node becomes leader again", async () => {
  await using bench = await WorkerBench.create();
  const worker = await workerOf(bench);
  const { stateStore, apply } = stateWithTask();
  apply({ type: 'member-put', member: memberOf(WORKER) });
  const deposed = masterOf(OLD, 5, stateStore, worker);

  const later = stateWithTask();
  later.apply({ type: 'member-put', member: memberOf(WORKER) });
  later.apply({ type: 'run-create', spec: spec('r'), assignment: assignment({ node: WORKER, term: 6 }) });
  worker.follow(NEW, 6);
  const run = later.stateStore.run('r');
  assert.ok(run);
  const next = masterOf(NEW, 6, later.stateStore, worker);
  await next.dispatcher.send(run);
  await settled();
  assert.deepEqual(next.answers, ['dispatch: ok']);

  deposed.reconciler.start();
  deposed.dispatcher.cancel(WORKER, 'r', { attempt: 1, term: 6 });
  await settled();
  worker.follow(OLD, 7);
  await settled();
  deposed.reconciler.stop();
  assert.deepEqual(deposed.answers, ['held: NOT_MASTER', 'cancel: NOT_MASTER']);
  assert.deepEqual(deposed.proposed, []);
  assert.equal(bench.executor.last.kill.aborted, false);
  assert.deepEqual(bench.reports, []);
});
