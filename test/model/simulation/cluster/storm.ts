/**
 * Simulates whole nodes from one seed. A cluster is founded and grows. During the storm, clients submit and read runs
 * while nodes crash, pause and are partitioned. Then the faults stop, and every accepted run must succeed exactly
 * once.
 */

import type { Logger } from '../../../../node/base/lib/ports.ts';
import { encodeCommand } from '../../../../node/cluster/state/commands.ts';
import { MOVE_BEGINS } from '../../../../node/master/budgets/function-ejector.ts';
import { BUDGET_MOVES } from '../../../../node/master/budgets/function-spreader.ts';
import { NODE_EJECTED } from '../../../../node/master/scheduler/ejections.ts';
import type { Command } from '../../../../protocols/schema/command.ts';
import { supports } from '../../../../protocols/schema/features.ts';
import { isTerminal, MAX_ATTEMPTS, type Run } from '../../../../protocols/schema/run.ts';
import { memberOf, peerId } from '../../../support/builders/entities.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { MemoryDisk } from '../../../support/memory-log-store.ts';
import { silentLogger } from '../../../support/silent-logger.ts';
import { TASK } from '../../../unit/node/cluster/state/fixtures.ts';
import { Violation } from '../checker.ts';
import { type Prng, prng } from '../prng.ts';
import { Clients } from './clients.ts';
import { Events } from './events.ts';
import { Callers, HANDLER_SETUP } from './instances.ts';
import { Network, NO_FAULTS } from './network.ts';
import { WholeNode, type World } from './node.ts';
import { playOutage } from './outage.ts';
import { POISON } from './programs.ts';
import { SHORT_TASK, ShortRuns } from './short-runs.ts';
import { playSickness } from './sickness.ts';

const STORM_MS = 20_000;
const LONGEST_CALM_MS = 1_500;
const LONGEST_ABSENCE_MS = 4_000;
/**
 * The recovery deadline. A dead node is declared lost after ten seconds, and a run may wait for several such nodes.
 */
const RECOVERY_MS = 120_000;
const MAX_CLOCK_SKEW_MS = 5_000;

export interface StormResult {
  readonly accepted: number;
  /** The number of direct invocations that returned their value. */
  readonly invoked: number;
  /** How often a function's budget moved to a less busy node. */
  readonly moves: number;
  /** The number of runs that were queued on a worker behind another run, and shared that run's reservation. */
  readonly pipelined: number;
  /** The runs of asynchronous events by final state, and the `replays` among them. */
  readonly events: Readonly<Record<string, number>>;
  /** Attempts that had to be repeated. */
  readonly repeated: number;
  /** Runs that got a speculative attempt. `overtaken` counts those whose speculative attempt won. */
  readonly raced: number;
  readonly overtaken: number;
  readonly faults: Readonly<Record<string, number>>;
  /** The fingerprint of the final cluster state, which is the same for the same seed. */
  readonly digest: string;
}

/**
 * Runs the fault simulation for one seed, and returns its statistics.
 * @throws Violation if an invariant is broken
 */
export async function storm(seed: number, trace: (line: string) => void = () => {}): Promise<StormResult> {
  const cluster = new Cluster(seed, trace);
  await cluster.found();
  return cluster.play();
}

/**
 * Like `storm`, but handlers also get direct calls and bursts of short runs.
 * @throws Violation if an invariant is broken
 */
export async function stormWithInstances(
  seed: number,
  trace: (line: string) => void = () => {},
): Promise<StormResult> {
  const cluster = new Cluster(seed, trace);
  await cluster.found();
  return cluster.play(() => cluster.invokeDuringStorm());
}

/**
 * Like `storm`, with asynchronous events for functions that keep changing. See `Events` for the checks.
 * @throws Violation if an invariant is broken
 */
export async function stormWithEvents(
  seed: number,
  trace: (line: string) => void = () => {},
): Promise<StormResult> {
  const cluster = new Cluster(seed, trace);
  await cluster.found();
  return cluster.play(() => cluster.sendEventsDuringStorm());
}

/**
 * Runs a simulation whose only fault is a run that crashes every node that executes it.
 * @throws Violation if an invariant is broken
 */
export async function outbreak(seed: number, trace: (line: string) => void = () => {}): Promise<StormResult> {
  const cluster = new Cluster(seed, trace);
  await cluster.found();
  return cluster.play(() => cluster.poison());
}

/**
 * Runs a simulation in which a majority of the voters is lost under direct calls. See `playOutage` for the checks.
 * @throws Violation if an invariant is broken
 */
export async function lostQuorum(
  seed: number,
  trace: (line: string) => void = () => {},
): Promise<StormResult> {
  const cluster = new Cluster(seed, trace);
  await cluster.found();
  return cluster.play(() => cluster.invokeWithoutQuorum());
}

/**
 * Runs a simulation in which single nodes are sick or unreachable under direct calls. See `playSickness` for the checks.
 * @throws Violation if an invariant is broken
 */
export async function sickNodes(
  seed: number,
  trace: (line: string) => void = () => {},
): Promise<StormResult> {
  const cluster = new Cluster(seed, trace);
  await cluster.found();
  return cluster.play(() => cluster.invokeOnSickNodes());
}

class Cluster {
  readonly #clock = new FakeClock(0);
  readonly #random: Prng;
  readonly #network: Network;
  readonly #world: World;
  readonly #ids: readonly string[];
  readonly #ahead: ReadonlyMap<string, number>;
  readonly #nodes = new Map<string, WholeNode>();
  /** The disks of the nodes that are currently down. */
  readonly #disks = new Map<string, MemoryDisk>();
  readonly #callers: Callers;
  readonly #shortRuns: ShortRuns;
  readonly #events: Events;
  readonly #outputs = new Set<string>();
  readonly #faults: Record<string, number> = {};
  readonly #trace: (line: string) => void;
  #moves = 0;

  constructor(seed: number, trace: (line: string) => void) {
    const random = prng(seed);
    this.#random = random;
    this.#trace = trace;
    this.#network = new Network(this.#clock, random.fork());
    this.#ids = Array.from({ length: random.pick([3, 4, 5]) }, (_, at) => peerId(`N${at + 1}`));
    this.#ahead = new Map(this.#ids.map((id) => [id, random.between(0, MAX_CLOCK_SKEW_MS)]));
    this.#callers = new Callers(prng(seed).fork(), () => [...this.#nodes.values()]);
    this.#shortRuns = new ShortRuns(prng(seed + 1).fork(), () => [...this.#nodes.values()]);
    this.#events = new Events(prng(seed + 2).fork(), () => [...this.#nodes.values()]);
    const logger: Logger = {
      ...silentLogger,
      debug: (fields, message) => {
        if (message === BUDGET_MOVES) this.#moves += 1;
        if (message !== MOVE_BEGINS || !('function' in fields && 'peer' in fields && 'block' in fields))
          return;
        this.#callers.ejections.add(`${fields.function} ${fields.peer}`);
        this.#callers.replacements.set(String(fields.block), String(fields.peer));
      },
      warn: (fields, message) => {
        if (message === NODE_EJECTED && 'function' in fields && 'peer' in fields)
          this.#callers.ejections.add(`${fields.function} ${fields.peer}`);
      },
      child: () => logger,
    };
    this.#world = {
      onCallStart: (requestId) => this.#callers.started(requestId),
      sendToQueue: this.#events.sendToQueue,
      clock: this.#clock,
      network: this.#network,
      random: random.fork(),
      logger,
      gossip: (notice) => {
        for (const node of this.#nodes.values())
          this.#clock.after(this.#random.between(1, 300), () =>
            node.clock.run(() => node.statusCache.receive(notice)),
          );
      },
      onPoison: (id) => {
        const node = this.#nodes.get(id);
        if (node !== undefined) this.#crash(node, random.between(100, LONGEST_ABSENCE_MS), 'poison');
      },
    };
  }

  async found(): Promise<void> {
    for (const id of this.#ids) await this.#start(id);
    const [first, ...others] = [...this.#nodes.values()];
    if (first === undefined) return;
    await this.#during(first.consensus.bootstrap());
    await this.#until('first master', () => first.master !== null, 5_000);
    for (const node of others) node.consensus.introduce([first.id]);
    const members = this.#ids.map((id): Command => ({ type: 'member-put', member: memberOf(id) }));
    for (const command of [{ type: 'task-create', task: TASK } as const, ...members])
      await this.#during(first.consensus.propose(encodeCommand(command)));
    const voters = this.#ids.length - (this.#ids.length % 2 === 0 ? 1 : 0);
    const grown = (): boolean => first.consensus.status().configuration.voters.length === voters;
    await this.#until(`${voters} voters`, grown, 20_000);
  }

  async play(trouble = () => this.#storm()): Promise<StormResult> {
    const clients = new Clients(this.#clock, this.#random.fork(), () => [...this.#nodes.values()]);
    clients.start();
    await trouble();
    this.#log('peace');
    this.#network.heal();
    this.#network.faults = NO_FAULTS;
    for (const node of this.#nodes.values()) node.clock.resume();
    for (const id of [...this.#disks.keys()]) await this.#start(id);
    await this.#clock.pass(3_000);
    clients.stop();
    if (this.#callers.violation !== null) throw this.#callers.violation;
    await this.#until('end of all calls and instances', () => this.#callers.isQuiet, RECOVERY_MS);
    if (this.#callers.violation !== null) throw this.#callers.violation;
    await this.#until('end of all runs', () => this.#isIdle(), RECOVERY_MS);
    return this.#judge(clients);
  }

  async #deployHandlers(): Promise<void> {
    const master = [...this.#nodes.values()].find((node) => node.master !== null);
    for (const command of [...HANDLER_SETUP, { type: 'task-create', task: SHORT_TASK } as const])
      await this.#during(Promise.resolve(master?.consensus.propose(encodeCommand(command))));
  }

  async invokeDuringStorm(): Promise<void> {
    await this.#deployHandlers();
    const stops = [this.#callers.start(this.#clock), this.#shortRuns.start(this.#clock)];
    await this.#storm();
    for (const stop of stops) stop();
  }

  async sendEventsDuringStorm(): Promise<void> {
    const isReady = () =>
      [...this.#nodes.values()].every(({ stateStore }) => supports(stateStore.featureLevel, 'eventOutcomes'));
    await this.#until('current feature level', isReady, RECOVERY_MS);
    const stop = this.#events.start(this.#clock);
    await this.#storm();
    stop();
  }

  async invokeWithoutQuorum(): Promise<void> {
    await this.#deployHandlers();
    const stop = this.#callers.start(this.#clock);
    const nodes = (): WholeNode[] => [...this.#nodes.values()];
    await playOutage({
      clock: this.#clock,
      random: this.#random,
      callers: this.#callers,
      nodes,
      crash: (node, awayMs) => this.#crash(node, awayMs, 'crash'),
      stopCalls: stop,
    });
  }

  async invokeOnSickNodes(): Promise<void> {
    await this.#deployHandlers();
    const stop = this.#callers.start(this.#clock);
    const nodes = [...this.#nodes.values()];
    await playSickness({
      clock: this.#clock,
      random: this.#random,
      network: this.#network,
      callers: this.#callers,
      nodes,
    });
    stop();
  }

  async #storm(): Promise<void> {
    for (const endMs = this.#clock.monotonicMs() + STORM_MS; this.#clock.monotonicMs() < endMs; ) {
      await this.#clock.pass(this.#random.between(1, LONGEST_CALM_MS));
      await this.#injectFault();
    }
  }

  /** Submits the run that crashes nodes, and checks that it ends as failed. */
  async poison(): Promise<void> {
    await this.#clock.pass(this.#random.between(1, LONGEST_CALM_MS));
    const [master] = [...this.#nodes.values()].flatMap((node) => node.master ?? []);
    const parameters = JSON.stringify({ input_size: POISON });
    const request = {
      functionName: 'sort',
      parameters,
      secrets: [],
      maxSlowdown: null,
      idempotencyKey: null,
    };
    const answer = await this.#during(Promise.resolve(master?.runs.submit(request)));
    if (!answer?.ok) throw new Violation('liveness', 'nobody took the run that kills');
    const { id } = answer.value.spec;
    const ended = (): Run | undefined =>
      [...this.#nodes.values()].flatMap(({ stateStore }) => stateStore.run(id) ?? []).find(isTerminal);
    await this.#until('end of the run that kills', () => ended() !== undefined, RECOVERY_MS);
    const { state, error, attempts } = ended() ?? {};
    this.#log(`${state} after ${attempts}: ${error}`);
    if (state !== 'failed') throw new Violation('what kills is found', `it is ${state}: ${error}`);
  }

  async #judge(clients: Clients): Promise<StormResult> {
    const { history } = clients;
    const [node] = [...this.#nodes.values()].filter(({ master }) => master !== null);
    if (node === undefined) throw new Violation('liveness', 'no master in the end');
    for (const { programs } of this.#nodes.values())
      for (const words of programs.outputs) this.#outputs.add(words);
    const givenUp = new Set<string>();
    let repeated = 0;
    let raced = 0;
    let overtaken = 0;
    for (const runId of new Set(history.accepted.map((acceptance) => acceptance.runId))) {
      const run = node.stateStore.run(runId);
      repeated += (run?.attempts ?? 1) - 1;
      raced += run?.rival === undefined ? 0 : 1;
      overtaken += run?.rival?.beaten === undefined ? 0 : 1;
      // A run that repeatedly loses its node may be abandoned, and its state reports that.
      if (run?.state === 'lost' && run.attempts >= MAX_ATTEMPTS) givenUp.add(runId);
      // A run may also be abandoned if its nodes crashed at random and the master blamed the run for the crashes.
      if (run?.state === 'failed' && run.deaths !== undefined && this.#faults.crash) givenUp.add(runId);
      const stdout = run?.result?.stdout;
      if (stdout?.kind === 'inline' && !this.#outputs.has(stdout.data))
        throw new Violation('results are true', `${runId} is to have said "${stdout.data}"`);
      await this.#during(clients.read(node, runId));
    }
    const [violation] = history
      .violations()
      .filter(
        ({ property, message }) =>
          property !== 'every run ends well' || ![...givenUp].some((id) => message.includes(id)),
      );
    if (violation !== undefined) throw violation;
    const fingerprints = new Set([...this.#nodes.values()].map(({ stateStore }) => stateStore.fingerprint()));
    if (fingerprints.size > 1) throw new Violation('tables are equal', [...fingerprints].join(' '));
    const accepted = history.accepted.length;
    return {
      accepted,
      invoked: this.#callers.answered,
      moves: this.#moves,
      pipelined: this.#shortRuns.judge(node),
      events: this.#events.judge(node),
      repeated,
      raced,
      overtaken,
      faults: this.#faults,
      digest: [...fingerprints].join(),
    };
  }

  #isIdle(): boolean {
    const nodes = [...this.#nodes.values()];
    const applied = new Set(nodes.map(({ consensus }) => consensus.status().appliedIndex));
    return (
      applied.size === 1 &&
      nodes.every(({ stateStore }) => stateStore.activeRuns().length === 0 && stateStore.deliveries.isEmpty)
    );
  }

  async #injectFault(): Promise<void> {
    const random = this.#random;
    const node = random.pick([...this.#nodes.values()]);
    const awayMs = random.between(100, LONGEST_ABSENCE_MS);
    const kind = random.pick(['crash', 'crash', 'pause', 'cut', 'one-way cut', 'weather', 'mend'] as const);
    // At least one node stays up as the target of the next fault.
    if (kind === 'crash' && this.#nodes.size === 1) return;
    if (kind === 'crash') return this.#crash(node, awayMs, kind);
    this.#note(kind, node, awayMs);
    if (kind === 'pause') {
      node.clock.pause();
      this.#clock.after(awayMs, () => node.clock.resume());
    } else if (kind === 'weather') {
      this.#network.faults = {
        loss: random.pick([0, 0.01, 0.1]),
        doubles: random.pick([0, 0.05]),
        slowestMs: random.pick([2, 20, 200]),
      };
    } else if (kind === 'mend') this.#network.heal();
    else {
      for (const id of this.#ids.filter((other) => other !== node.id && random.chance(0.7))) {
        this.#network.cut(node.id, id);
        if (kind === 'cut') this.#network.cut(id, node.id);
      }
      this.#clock.after(awayMs, () => this.#network.heal());
    }
  }

  #crash(node: WholeNode, awayMs: number, kind: string): void {
    this.#note(kind, node, awayMs);
    for (const words of node.programs.outputs) this.#outputs.add(words);
    this.#disks.set(node.id, node.crash());
    this.#nodes.delete(node.id);
    this.#clock.after(awayMs, () => void this.#start(node.id));
  }

  #note(kind: string, { id }: WholeNode, awayMs: number): void {
    this.#faults[kind] = (this.#faults[kind] ?? 0) + 1;
    this.#log(`${kind} ${id.slice(9, 12)} ${awayMs}`);
  }

  async #start(id: string): Promise<void> {
    const disk = this.#disks.get(id) ?? new MemoryDisk();
    if (this.#nodes.has(id)) return;
    this.#disks.delete(id);
    this.#nodes.set(id, await WholeNode.start(id, disk, this.#ahead.get(id) ?? 0, this.#world));
  }

  async #until(what: string, condition: () => boolean, withinMs: number): Promise<void> {
    for (const endMs = this.#clock.monotonicMs() + withinMs; !condition(); ) {
      const broken = [...this.#nodes.values()].find(({ failure }) => failure !== null);
      if (broken !== undefined)
        throw new Violation('nodes go on', `${broken.id}: ${broken.failure?.message}`);
      if (this.#clock.monotonicMs() > endMs)
        throw new Violation('liveness', `no ${what} within ${withinMs} ms`);
      await this.#clock.pass(20);
    }
  }

  /** Advances virtual time until `work` settles. */
  async #during<T>(work: Promise<T>): Promise<T> {
    let isDone = false;
    void work.finally(() => {
      isDone = true;
    });
    await this.#until('answer', () => isDone, 10_000);
    return work;
  }

  #log(what: string): void {
    this.#trace(`${Math.round(this.#clock.monotonicMs())} ${what}`);
  }
}
