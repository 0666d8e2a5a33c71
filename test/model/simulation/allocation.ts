/**
 * A workload in which masters allocate cache ways with the production placement code, from the applied state plus
 * their pending proposals. Both current and deposed masters create, place, start, finish, requeue and cancel runs of
 * varied sizes.
 */

import type { Restoration } from '../../../node/cluster/consensus/types.ts';
import { decodeCommand, encodeCommand } from '../../../node/cluster/state/commands.ts';
import { createRun } from '../../../node/cluster/state/run-lifecycle.ts';
import { StateStore } from '../../../node/cluster/state/state-store.ts';
import type { ApplyResult } from '../../../node/cluster/state/types.ts';
import { Offers } from '../../../node/master/scheduler/capacity/offer-index.ts';
import { type DomainOffer, offersOf } from '../../../node/master/scheduler/capacity/offers.ts';
import { PendingPlacements } from '../../../node/master/scheduler/capacity/pending-placements.ts';
import type { Step } from '../../../node/master/scheduler/plan.ts';
import { Scheduler } from '../../../node/master/scheduler/scheduler.ts';
import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import type { Command } from '../../../protocols/schema/command.ts';
import { type Assignment, isPlaced, type Run, type RunSpec } from '../../../protocols/schema/run.ts';
import { domainOf, specOf } from '../../support/builders/entities.ts';
import { Violation } from './checker.ts';
import type { Prng } from './prng.ts';
import type { SimMachine } from './sim-machine.ts';

type Worker = Pick<CapacityNotice, 'node' | 'domains' | 'runs' | 'takesRuns'>;

const cpus = (count: number): number[] => Array.from({ length: count }, (_, cpu) => cpu);

/**
 * The workers' caches include reserved cache ways, LLC domains of unequal size, and a CPU whose partitions need at
 * least two ways.
 */
const WORKERS: readonly Worker[] = [
  {
    node: 'w1',
    runs: [],
    takesRuns: true,
    domains: [
      domainOf({ id: 0, cpus: cpus(4), ways: 12, freeWays: 10, wayBytes: 1 }),
      domainOf({ id: 8, cpus: cpus(20), ways: 12, freeWays: 11, wayBytes: 1 }),
    ],
  },
  {
    node: 'w2',
    runs: [],
    takesRuns: true,
    domains: [domainOf({ id: 3, cpus: cpus(8), ways: 20, freeWays: 16, wayBytes: 1, minWays: 2 })],
  },
];
const TASK = 'task';
const MAX_ACTIVE = 40;
/** The starvation threshold. In this workload, time is counted in commands and not in milliseconds. */
const STARVATION = 60;

export class AllocationMachine implements SimMachine {
  readonly stateStore = new StateStore({ keptFinishedRuns: 20 });
  readonly #random: Prng;
  /** The placements that this node has proposed as master of `#term` and not yet applied. */
  readonly #pending = new PendingPlacements();
  readonly #outgoing: Command[] = [];
  #term = 0;

  constructor(random: Prng) {
    this.#random = random;
  }

  apply(data: Uint8Array, index: number): ApplyResult {
    const result = this.stateStore.apply(data, index);
    const command = decodeCommand(data);
    if (command?.type === 'run-create') this.#pending.delete(command.spec.id);
    if (command?.type === 'run-assign') this.#pending.delete(command.runId);
    checkAllocations(this.stateStore.activeRuns());
    return result;
  }

  reset(): void {
    this.stateStore.reset();
    this.#forget();
  }

  snapshot(): Iterable<Uint8Array> {
    return this.stateStore.snapshot();
  }

  restore(): Restoration {
    return this.stateStore.restore();
  }

  digest(): string {
    return this.stateStore.fingerprint();
  }

  /**
   * Returns this node's next proposal. If the node is not `ready` as the master of `term`, the proposal places no run
   * and may be stale.
   */
  next(atMs: number, term: number, ready: boolean): Uint8Array {
    if (term !== this.#term) this.#forget();
    this.#term = term;
    return encodeCommand(ready ? this.#lead(atMs) : this.#step(atMs));
  }

  /** Releases the placement of a command that never entered the log. */
  refused(data: Uint8Array): void {
    const command = decodeCommand(data);
    if (command?.type === 'run-create') this.#pending.delete(command.spec.id);
    if (command?.type === 'run-assign') this.#pending.delete(command.runId);
  }

  /** Returns commands that finish every run. */
  drain(atMs: number): Uint8Array[] {
    const outgoing = this.#outgoing.splice(0);
    const ends = this.stateStore.activeRuns().map((run) => endOf(run, atMs));
    return [...outgoing, ...ends].map(encodeCommand);
  }

  /** Checks that every cache way can be allocated again after all runs have finished. */
  checkDrained(atMs: number): void {
    const active = this.stateStore.activeRuns();
    if (active.length > 0) throw new Violation('ways are free again', `${active.length} runs never ended`);
    const whole = this.#domains().map((domain) =>
      createRun(
        {
          ...newSpec('whole', atMs),
          ways: domain.ways,
          pinnedTo: { node: domain.node, domain: domain.domain },
        },
        null,
      ),
    );
    const placed = this.#plan(whole, atMs);
    if (placed.length !== whole.length || this.#domains().some(({ ways, freeWays }) => ways !== freeWays)) {
      throw new Violation(
        'ways are free again',
        `only ${placed.length} of ${whole.length} domains can be lent whole`,
      );
    }
  }

  #forget(): void {
    this.#pending.clear();
    this.#outgoing.length = 0;
  }

  #lead(atMs: number): Command {
    const { stateStore } = this;
    if (stateStore.task(TASK) === undefined) return { type: 'task-create', task: TASK_ROW };
    const active = stateStore.activeRuns();
    const waiting = active.filter((run) => !isPlaced(run) && !this.#pending.has(run.spec.id));
    if (active.length + this.#pending.size < MAX_ACTIVE && this.#random.chance(0.4)) {
      const spec = this.#drawSpec(atMs);
      const candidate = createRun(spec, null);
      const placement = this.#plan([...waiting, candidate], atMs).find(
        ({ run }) => run === candidate,
      )?.placement;
      const assignment =
        placement === undefined ? null : { ...placement, term: this.#term, attempt: 1, atMs };
      this.#pending.add({ spec, assignment, isNew: true });
      return { type: 'run-create', spec, assignment };
    }
    // A whole plan is reserved at once, and then proposed one command at a time.
    if (this.#outgoing.length === 0 && this.#random.chance(0.4)) this.#pump(waiting, atMs);
    return this.#outgoing.shift() ?? this.#step(atMs);
  }

  #pump(waiting: readonly Run[], atMs: number): void {
    for (const { run, placement } of this.#plan(waiting, atMs)) {
      const assignment: Assignment = { ...placement, term: this.#term, attempt: run.attempts + 1, atMs };
      this.#pending.add({ spec: run.spec, assignment, isNew: false });
      this.#outgoing.push({ type: 'run-assign', runId: run.spec.id, assignment });
    }
  }

  /** Returns a command that advances a random run. The command's attempt number or term is sometimes stale. */
  #step(atMs: number): Command {
    const random = this.#random;
    const active = this.stateStore.activeRuns();
    if (active.length === 0) return { type: 'run-cancel', runId: 'nobody', atMs };
    const run = random.pick(active);
    const runId = run.spec.id;
    const attempt = (run.assignment?.attempt ?? 1) - (random.chance(0.15) ? 1 : 0);
    const term = (run.assignment?.term ?? 1) - (random.chance(0.1) ? 1 : 0);
    const dice = random.next();
    if (dice < 0.3) return { type: 'run-start', runId, term, attempt, atMs };
    if (dice < 0.7)
      return {
        type: 'run-finish',
        runId,
        term,
        attempt,
        state: 'succeeded',
        result: null,
        error: null,
        atMs,
      };
    if (dice < 0.9) return { type: 'run-requeue', runId, attempt, reason: 'refused', atMs };
    return { type: 'run-cancel', runId, atMs };
  }

  #drawSpec(atMs: number): RunSpec {
    const random = this.#random;
    const spec = { ...newSpec(`run${atMs}`, atMs), ways: random.between(1, 24) };
    const dice = random.next();
    if (dice < 0.3) return { ...spec, ways: 1, sensitive: false };
    if (dice < 0.5) return { ...spec, ways: random.between(1, 3) };
    const worker = random.pick(WORKERS);
    const pinnedTo = { node: worker.node, domain: random.pick(worker.domains).id };
    if (dice < 0.6) return { ...spec, pinnedTo };
    if (dice > 0.65) return spec;
    const ways = random.between(1, 10);
    return {
      ...spec,
      ways,
      pinnedTo,
      purpose: 'benchmark',
      measure: { profiler: 'resctrl', ways, wayBytes: 1 },
    };
  }

  #plan(queue: readonly Run[], nowMs: number): readonly Step<Run>[] {
    const cluster = { offers: () => new Offers(this.#domains()), clock: { nowMs: () => nowMs } };
    return [...new Scheduler({ starvationMs: STARVATION }, cluster).plan(queue)];
  }

  #domains(): DomainOffer[] {
    return offersOf(WORKERS, [this.stateStore.allocated, this.#pending.allocated]);
  }
}

function endOf(run: Run, atMs: number): Command {
  const runId = run.spec.id;
  if (run.assignment === null || !isPlaced(run)) return { type: 'run-cancel', runId, atMs };
  const { term, attempt } = run.assignment;
  return { type: 'run-finish', runId, term, attempt, state: 'succeeded', result: null, error: null, atMs };
}

/** Recounts the allocations in the cluster state, independently of the scheduler's sums. */
function checkAllocations(active: readonly Run[]): void {
  const placed = active.filter(isPlaced);
  for (const run of placed) {
    const { assignment } = run;
    const known = WORKERS.find(({ node }) => node === assignment?.node)?.domains.some(
      ({ id }) => id === assignment?.domain,
    );
    if (known !== true) throw new Violation('no run beyond a domain', `${run.spec.id} is nowhere`);
  }
  for (const { node, domains } of WORKERS) {
    for (const {
      id,
      freeWays: lendable,
      minWays = 1,
      cpus: { length: most },
    } of domains) {
      const here = placed.filter(({ assignment }) => assignment?.node === node && assignment.domain === id);
      const where = `domain ${id} of ${node}`;
      const ways = here.map(({ assignment }) => assignment?.ways ?? 0);
      if (ways.some((each) => each < minWays || each > lendable))
        throw new Violation(
          'no run beyond a domain',
          `${ways.join(' + ')} ways on ${where}, which lends ${minWays} to ${lendable}`,
        );
      // Cache-insensitive runs own no ways: their pool yields to a run that needs them.
      const owned = here.reduce(
        (sum, { spec, assignment }) => sum + (spec.sensitive === false ? 0 : (assignment?.ways ?? 0)),
        0,
      );
      if (owned > lendable)
        throw new Violation('no way is lent twice', `${owned} of ${lendable} ways of ${where}`);
      if (here.length > most)
        throw new Violation('no CPU is lent twice', `${here.length} of ${most} of ${where}`);
      if (here.length > 1 && here.some(({ spec }) => spec.measure != null))
        throw new Violation('measured alone', `${here.length} runs on ${where}`);
    }
  }
}

const TASK_ROW = {
  id: TASK,
  name: 'function',
  fileName: 'f.py',
  sha256: '0'.repeat(64),
  size: 1,
  command: null,
  secrets: [],
  createdAtMs: 1,
};

const newSpec = (id: string, createdAtMs: number): RunSpec =>
  specOf({ id, taskId: TASK, inputSize: 1, ways: 1, timeLimitMs: 1000, createdAtMs });
