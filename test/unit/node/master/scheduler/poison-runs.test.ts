/** Simulates nodes that crash because of a run or for other reasons, under the real scheduler and reconciler. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { emptyStatus } from '../../../../../node/cluster/consensus/status-view.ts';
import type { ConsensusStatus } from '../../../../../node/cluster/consensus/types.ts';
import { NodeStatusCache } from '../../../../../node/cluster/membership/node-status-cache.ts';
import type { Mesh } from '../../../../../node/cluster/mesh/types.ts';
import { Dispatcher } from '../../../../../node/master/runs/dispatcher.ts';
import { Reconciler } from '../../../../../node/master/runs/reconciler.ts';
import { SchedulingLoop } from '../../../../../node/master/runs/scheduling-loop.ts';
import type { ControlRequest, ControlResponse } from '../../../../../protocols/schema/messages.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { domainOf, memberOf, noticeOf, peerId } from '../../../../support/builders/entities.ts';
import { emptySecretService } from '../../../../support/empty-secret-service.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { spec, stateWithTask } from '../../cluster/state/fixtures.ts';

const MASTER = peerId('master');
const WAYS = 16;

/** A worker as the master sees it. */
class Machine {
  readonly id: string;
  readonly held = new Map<string, Extract<ControlRequest, { type: 'dispatch' }>['dispatch']>();
  upSinceMs = 0;
  isUp = true;
  takesRuns = true;
  missingInterpreters: readonly string[] = [];

  constructor(name: string) {
    this.id = peerId(name);
  }

  die(): void {
    this.isUp = false;
    this.held.clear();
  }

  restart(atMs: number): void {
    this.die();
    this.isUp = true;
    this.upSinceMs = atMs;
  }
}

class World {
  readonly clock = new FakeClock();
  readonly machines: readonly Machine[];
  readonly stateStore;
  readonly scheduler: SchedulingLoop;
  /** Runs that crash their machine. */
  readonly poison = new Set<string>();
  /** Every run start so far, as `run@node`. */
  readonly starts: string[] = [];
  readonly #statusCache: NodeStatusCache;
  #notices = 0;

  constructor(names: readonly string[], voters: readonly string[]) {
    const { clock } = this;
    this.machines = names.map((name) => new Machine(name));
    const { stateStore, apply } = stateWithTask();
    this.stateStore = stateStore;
    this.#statusCache = new NodeStatusCache({ clock, logger: silentLogger });
    for (const { id } of this.machines) apply({ type: 'member-put', member: memberOf(id) });
    const propose = async (command: Parameters<typeof apply>[0]) => succeed(apply(command));
    const call: Mesh['call'] = async (to, request) => {
      const machine = this.machines.find(({ id }) => id === to);
      return machine?.isUp
        ? succeed(this.#answer(machine, request))
        : fail({ code: 'UNREACHABLE', message: '' });
    };
    const consensus = { status: () => this.#status([MASTER, ...voters.map(peerId)]) };
    const common = {
      stateStore,
      statusCache: this.#statusCache,
      propose,
      call,
      consensus,
      term: () => 1,
      clock,
    };
    const parts = { ...common, random: { next: () => 0.5, id: () => 'id' }, logger: silentLogger };
    const dispatcher = new Dispatcher({
      ...parts,
      secretService: emptySecretService,
      slowdowns: () => null,
      memoryStallShare: () => 0,
    });
    this.scheduler = new SchedulingLoop(
      { queueLimit: 1000 },
      { ...parts, self: MASTER, dispatcher, expected: () => null },
    );
    this.#tell();
    this.scheduler.start();
    new Reconciler({ ...parts, dispatcher }).start();
  }

  machine(name: string): Machine {
    const found = this.machines.find(({ id }) => id === peerId(name));
    assert.ok(found);
    return found;
  }

  async submit(...ids: readonly string[]): Promise<void> {
    for (const id of ids)
      assert.ok((await this.scheduler.admit(spec(id, { ways: 1, createdAtMs: this.clock.nowMs() }))).ok);
    await settled();
  }

  async pass(seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second += 1) {
      this.#tell();
      this.clock.advance(1_000);
      await settled();
    }
  }

  run(id: string) {
    const run = this.stateStore.run(id);
    assert.ok(run);
    return run;
  }

  /** Returns the node that has the run, or else the run's state. */
  at(id: string): string {
    const { state, assignment } = this.run(id);
    const machine = this.machines.find(({ held }) => held.has(id));
    return machine !== undefined && machine.id === assignment?.node ? machine.id : state;
  }

  #answer(machine: Machine, request: ControlRequest): ControlResponse {
    if (request.type === 'held') {
      const attempts = [...machine.held.values()].map(({ runId, attempt, term, domain, ways }) => {
        return { runId, attempt, term, domain, ways, phase: 'running' } as const;
      });
      return { type: 'held', attempts, upMs: this.clock.monotonicMs() - machine.upSinceMs };
    }
    if (request.type === 'dispatch') {
      const { runId } = request.dispatch;
      machine.held.set(runId, request.dispatch);
      this.starts.push(`${runId}@${machine.id}`);
      if (this.poison.has(runId)) this.clock.after(100, () => machine.held.has(runId) && machine.die());
    }
    return { type: 'ok' };
  }

  #tell(): void {
    for (const { id, isUp, missingInterpreters, takesRuns } of this.machines) {
      const domain = domainOf({ cpus: Array.from({ length: WAYS }, (_, cpu) => cpu), ways: WAYS });
      const sequence = ++this.#notices;
      if (isUp)
        this.#statusCache.receive(
          noticeOf(id, { missingInterpreters, takesRuns, sequence, domains: [domain] }),
        );
    }
  }

  #status(voters: readonly string[]): ConsensusStatus {
    const progress = this.machines.map(({ id, isUp }) => {
      return [id, { matchIndex: 0, nextIndex: 0, active: isUp, caughtUp: isUp }] as const;
    });
    const configuration = { voters, learners: [] };
    return { ...emptyStatus(MASTER), configuration, progress: new Map(progress) };
  }
}

const names = (count: number, prefix = 'other'): readonly string[] =>
  Array.from({ length: count }, (_, at) => `${prefix}-${at}`);
const deadOf = (world: World): readonly string[] =>
  world.machines.filter(({ isUp }) => !isUp).map(({ id }) => id);

test('a run that crashes two nodes fails with an explanation, and the other runs continue', async () => {
  const world = new World(['a', 'b', 'c', 'd'], []);
  world.poison.add('poison');
  await world.submit('one', 'poison', 'two');
  await world.pass(60);
  const { state, error, attempts } = world.run('poison');
  assert.deepEqual([state, attempts, deadOf(world).length], ['failed', 2, 2]);
  for (const id of deadOf(world)) assert.ok(error?.includes(id), `${error}`);
  assert.match(error ?? '', /died soon after .* submit it again/);
  for (const id of ['one', 'two']) assert.equal(world.run(id).state, 'assigned');
});

test('runs that were together on two crashed nodes are retried one at a time, and only the culprit fails', async () => {
  const world = new World(['a', 'b', 'c', 'd'], []);
  world.poison.add('poison');
  const others = names(15);
  await world.submit(...others.slice(0, 3), 'poison', ...others.slice(3, 12));
  await world.pass(25);
  assert.equal(deadOf(world).length, 2);
  assert.match(world.scheduler.waitOf(world.run('poison'))?.why ?? '', /one at a time$/);
  // Runs that were not on a crashed node do not wait for the retries of the suspected runs.
  await world.submit(...others.slice(12));
  for (const id of others.slice(12)) assert.equal(world.run(id).state, 'assigned');
  await world.pass(400);
  assert.deepEqual([world.run('poison').state, deadOf(world).length], ['failed', 3]);
  for (const id of others) assert.notEqual(world.run(id).state, 'failed', id);
});

test('a run is not blamed for crashes long after its start, or for repeated crashes of the same node', async () => {
  const world = new World(['a', 'b'], []);
  await world.submit('young');
  const crash = async (afterSeconds: number) => {
    await world.pass(afterSeconds);
    const machine = world.machines.find(({ id }) => id === world.at('young'));
    machine?.restart(world.clock.monotonicMs());
    const other = world.machines.find((each) => each !== machine);
    await world.pass(3);
    return other;
  };
  // The second node accepts no runs, so the run returns to the node that crashed.
  const other = await crash(31);
  assert.deepEqual([world.run('young').deaths, world.run('young').attempts], [undefined, 2]);
  assert.ok(other);
  other.takesRuns = false;
  await world.pass(6);
  for (const attempts of [3, 4]) {
    await crash(1);
    assert.equal(world.run('young').attempts, attempts);
  }
  assert.deepEqual([world.run('young').state, world.run('young').deaths?.length], ['assigned', 1]);
});

test('a node that is drained or has announced its shutdown does not count as crashed', async () => {
  const world = new World(['a', 'b'], []);
  await world.submit('run');
  const first = world.machines.find(({ id }) => id === world.at('run'));
  assert.ok(first);
  first.takesRuns = false;
  await world.pass(1);
  first.die();
  await world.pass(15);
  assert.deepEqual([world.run('run').attempts, world.run('run').deaths], [2, undefined]);
});

test('after its node crashes, a run moves to a non-voter that has capacity', async () => {
  const world = new World(['a', 'b', 'c', 'd'], ['a', 'b', 'c']);
  world.poison.add('poison');
  world.machine('d').takesRuns = false;
  await world.pass(1);
  await world.submit('poison');
  world.machine('d').takesRuns = true;
  await world.pass(14);
  const [first, second] = world.starts;
  assert.notEqual(first, `poison@${peerId('d')}`);
  assert.equal(second, `poison@${peerId('d')}`);
});

test('while the quorum is at risk, a run suspected of crashing nodes waits 5 s or until a voter returns', async () => {
  for (const returns of [false, true]) {
    const world = new World(['a', 'b'], ['a', 'b']);
    world.poison.add('poison');
    await world.submit('poison');
    const [first, other] = world.at('poison') === peerId('a') ? ['a', 'b'] : ['b', 'a'];
    await world.pass(14);
    assert.deepEqual([world.run('poison').state, world.starts.length], ['queued', 1]);
    assert.match(world.scheduler.waitOf(world.run('poison'))?.why ?? '', /quorum/);
    if (returns) {
      world.machine(first).restart(world.clock.monotonicMs());
      await world.pass(1);
      assert.equal(world.starts.length, 2);
    }
    await world.pass(5);
    assert.deepEqual(world.starts, [`poison@${peerId(first)}`, `poison@${peerId(other)}`]);
  }
});

test('while the quorum is at risk, a run suspected of crashing nodes waits if no non-voter can start it', async () => {
  const world = new World(['a', 'b', 'c'], ['a', 'b']);
  world.machine('c').missingInterpreters = ['python3'];
  await world.pass(1);
  world.poison.add('poison');
  await world.submit('poison');
  await world.pass(14);
  assert.deepEqual([world.run('poison').state, world.starts.length], ['queued', 1]);
});
