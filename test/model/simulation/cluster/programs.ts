/** Simulated programs that take a random time and print their run and attempt. */
import type { Executor } from '../../../../node/worker/process/executor.ts';
import { KILLED, type LaunchedProcess } from '../../../../node/worker/process/launch.ts';
import { fail, succeed } from '../../../../protocols/schema/outcome.ts';
import { FakeProgram } from '../../../unit/node/worker/fakes.ts';
import type { Prng } from '../prng.ts';
import type { NodeClock } from './node-clock.ts';

const LONGEST_MS = 3_000;
/** The probability that a program is a straggler, which triggers speculative execution if the run allows it. */
const STRAGGLER_CHANCE = 0.1;
const STRAGGLER_MS = [8_000, 20_000] as const;
/** A program with this input size crashes its machine instead of exiting. */
export const POISON = 666;
/** A program with this input size exits with status 1. */
export const FAILING = 13;

export class SimulatedPrograms {
  readonly #node: string;
  readonly #clock: NodeClock;
  readonly #random: Prng;
  readonly #onPoison: () => void;
  #isStopped = false;
  /** The outputs of the programs that exited normally. */
  readonly outputs = new Set<string>();

  constructor(node: string, clock: NodeClock, random: Prng, onPoison: () => void) {
    this.#node = node;
    this.#onPoison = onPoison;
    this.#clock = clock;
    this.#random = random;
  }

  launch: Executor['launch'] = async (order, kill) => {
    if (kill.aborted) return fail(KILLED);
    const program = new FakeProgram(order, kill);
    const words = `${order.name} ${order.attempt} on ${this.#node} at ${this.#clock.monotonicMs()}`;
    const random = this.#random;
    const takesMs = random.chance(STRAGGLER_CHANCE)
      ? random.between(...STRAGGLER_MS)
      : random.between(1, order.process.deployment ? 10 : LONGEST_MS);
    this.#clock.after(takesMs, () => {
      if (this.#isStopped || kill.aborted) return;
      if (order.job.inputSize === POISON) return this.#onPoison();
      if (order.job.inputSize === FAILING) return program.finish({ exitStatus: 1 });
      this.outputs.add(words);
      program.finish({ stdout: { bytes: Buffer.from(words), truncated: false } });
    });
    return succeed<LaunchedProcess>(program);
  };

  /** Called when the machine crashes. No program finishes afterwards. */
  end(): void {
    this.#isStopped = true;
  }
}
