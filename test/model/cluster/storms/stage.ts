/** The cluster of one seed, with what all parts of a storm share: a clock, the faults so far, and the first violation. */

import type { Cancel } from '../../../../node/base/lib/ports.ts';
import { Violation } from '../../simulation/checker.ts';
import type { Prng } from '../../simulation/prng.ts';
import { SimulatedCluster } from '../cluster.ts';
import type { SimulatedNode } from '../node.ts';
import { CALM } from '../ports/network.ts';
import { ProcessClock } from '../ports/process-clock.ts';
import { World } from '../world.ts';

/** Logs are short, so that nodes take and transfer snapshots. Nodes allocate ways only if they can partition. */
const FLAGS = { compactAfter: '300', llc: 'emulated', logLevel: 'debug', rateLimit: 'none' };
const MAX_CLOCK_SKEW_MS = 5_000;
const LONGEST_CALM_MS = 1_500;
const LONGEST_ABSENCE_MS = 4_000;
const STORM_MS = 20_000;
/** A dead node is declared lost after ten seconds, and a run may wait for several such nodes. */
const RECOVERY_MS = 120_000;

export type Trace = (line: string) => void;

/** @throws Violation */
export function check(holds: unknown, property: string, detail: unknown = ''): asserts holds {
  if (!holds) throw new Violation(property, String(detail));
}

export class Stage extends SimulatedCluster {
  readonly random: Prng = this.world.random.fork();
  /** The clock of the clients and the faults. It ends with the stage. */
  readonly clock = new ProcessClock(this.time, 0);
  readonly faults: Record<string, number> = {};
  readonly #trace: Trace;

  constructor(seed: number, trace: Trace) {
    super(new World(seed), FLAGS);
    this.#trace = trace;
  }

  async found(): Promise<void> {
    const size = this.random.pick([3, 4, 5]);
    while (this.nodes.length < size) {
      const [first] = this.nodes;
      const node = this.add(first && { join: [first.meshTarget], tokenFile: first.tokenFile });
      node.aheadMs = this.random.between(0, MAX_CLOCK_SKEW_MS);
      await node.start();
    }
    await this.grow(size);
  }

  /** The nodes that run and believe that they are the master, even if that belief is stale. */
  get masters(): SimulatedNode[] {
    return this.up.filter(({ parts, clock }) => parts.master() !== null && !clock.isPaused);
  }

  /** Runs `task` periodically. If it throws, the storm fails. */
  every(periodMs: number, task: () => void): Cancel {
    return this.clock.every(periodMs, task);
  }

  /** Lets `work` go on in the background. If it rejects, the storm fails. */
  spawn(work: Promise<unknown>): void {
    work.catch((error) => this.world.fail(error));
  }

  /** @throws Violation if an invariant has been broken, or a node has thrown */
  async pass(ms: number): Promise<void> {
    await this.time.pass(ms);
    for (const error of this.world.failures)
      throw error instanceof Violation ? error : new Violation('nodes go on', Object(error).stack ?? error);
  }

  async until(what: string, holds: () => boolean): Promise<void> {
    for (let waitedMs = 0; !holds(); waitedMs += 20) {
      check(waitedMs < RECOVERY_MS, 'liveness', `no ${what} within ${RECOVERY_MS} ms`);
      await this.pass(20);
    }
  }

  crash(node: SimulatedNode, awayMs = this.#drawAbsence(), kind = 'crash'): void {
    this.#note(kind, node, awayMs);
    node.crash();
    this.clock.after(awayMs, () => this.spawn(node.start()));
  }

  /** Crashes, pauses and partitions nodes at random. */
  async storm(): Promise<void> {
    for (const endMs = this.time.monotonicMs() + STORM_MS; this.time.monotonicMs() < endMs;) {
      await this.calm();
      this.#injectFault();
    }
  }

  calm(): Promise<void> {
    return this.pass(this.random.between(1, LONGEST_CALM_MS));
  }

  async endFaults(): Promise<void> {
    this.log('peace');
    this.world.network.heal();
    this.world.network.weather = CALM;
    for (const node of this.nodes) node.clock.resume();
    await this.until('return of all nodes', () => this.up.length === this.nodes.length);
  }

  log(what: string): void {
    this.#trace(`${Math.round(this.time.monotonicMs())} ${what}`);
  }

  /** `pass` reports the failures of the world. */
  override [Symbol.dispose](): void {
    this.clock.end();
    this.world.failures.length = 0;
    super[Symbol.dispose]();
  }

  #injectFault(): void {
    const { random, up } = this;
    const { network } = this.world;
    const node = random.pick(up);
    const awayMs = this.#drawAbsence();
    const kind = random.pick(['crash', 'crash', 'pause', 'cut', 'one-way cut', 'weather', 'mend'] as const);
    // At least one node stays up as the target of requests, and of the next fault.
    if (kind === 'crash' && up.length === 1) return;
    if (kind !== 'crash') this.#note(kind, node, awayMs);
    if (kind === 'crash') this.crash(node, awayMs);
    else if (kind === 'pause') {
      const { clock } = node;
      clock.pause();
      this.clock.after(awayMs, () => clock.resume());
    } else if (kind === 'weather') {
      network.weather = {
        loss: random.pick([0, 0.01, 0.1]),
        doubles: random.pick([0, 0.05]),
        slowestMs: random.pick([2, 20, 200]),
      };
    } else if (kind === 'mend') network.heal();
    else {
      for (const other of this.nodes.filter((each) => each !== node && random.chance(0.7))) {
        network.cut(node, other);
        if (kind === 'cut') network.cut(other, node);
      }
      this.clock.after(awayMs, () => network.heal());
    }
  }

  #drawAbsence(): number {
    return this.random.between(100, LONGEST_ABSENCE_MS);
  }

  #note(kind: string, { name }: SimulatedNode, awayMs: number): void {
    this.faults[kind] = (this.faults[kind] ?? 0) + 1;
    this.log(`${kind} ${name} ${awayMs}`);
  }
}
