/** Virtual time for the broker models, and nodes that can be paused like a process. */

import type { Cancel, Clock } from '../../../node/base/lib/ports.ts';
import { TenantPool } from '../../../node/base/lib/tenant-shares.ts';
import { Consumer } from '../../../node/calls/sources/consumer.ts';
import type { CallOutcome, Source } from '../../../node/calls/sources/types.ts';
import type { SourceSettings } from '../../../protocols/schema/event-source.ts';
import { FakeClock, settled } from '../../support/fake-clock.ts';
import { cases } from '../../support/thorough.ts';
import { type Prng, prng } from '../simulation/prng.ts';

export class World {
  readonly clock = new FakeClock();
  readonly random: Prng;
  /** The broken invariants. */
  readonly violations: string[] = [];

  constructor(seed: number) {
    this.random = prng(seed);
  }

  get nowMs(): number {
    return this.clock.monotonicMs();
  }

  check(isTrue: boolean, violation: string): void {
    if (!isTrue) this.violations.push(`${this.nowMs}: ${violation}`);
  }

  /** Runs the timers in order, and settles the promises after each. */
  async pass(forMs: number, isDone = (): boolean => false): Promise<void> {
    await settled();
    for (const untilMs = this.nowMs + forMs; this.nowMs < untilMs && !isDone(); await settled())
      this.clock.advance(Math.min(Math.max(0, this.clock.pending()[0] ?? forMs), untilMs - this.nowMs));
  }
}

/** A process. While it is paused, its timers and the replies to it wait, but its clock runs on. */
export class ModelNode implements Clock {
  readonly world: World;
  consumer: Consumer | null = null;
  hasEnded = false;
  #held: (() => void)[] | null = null;

  constructor(world: World) {
    this.world = world;
  }

  get isPaused(): boolean {
    return this.#held !== null;
  }

  nowMs = (): number => this.world.clock.nowMs();
  monotonicMs = (): number => this.world.nowMs;
  soon = (task: () => void): void => void this.after(0, task);

  after(delayMs: number, task: () => void): Cancel {
    let isCancelled = false;
    const cancel = this.world.clock.after(delayMs, () => this.#run(() => isCancelled || task()));
    return () => {
      isCancelled = true;
      cancel();
    };
  }

  every(periodMs: number, task: () => void): Cancel {
    const tick = (): void => {
      cancel = this.after(periodMs, tick);
      task();
    };
    let cancel = this.after(periodMs, tick);
    return () => cancel();
  }

  /** Runs `serve` at the broker, with a delay on each way. */
  request<T>(serve: () => T | Promise<T>): Promise<T> {
    const { clock, random } = this.world;
    return new Promise((resolve, reject) =>
      clock.after(random.between(1, 20), () =>
        Promise.resolve()
          .then(serve)
          .then(
            (value) => this.after(random.between(1, 20), () => resolve(value)),
            (error) => this.after(random.between(1, 20), () => reject(error)),
          ),
      ),
    );
  }

  pause(): void {
    this.#held ??= [];
  }

  resume(): void {
    const held = this.#held ?? [];
    this.#held = null;
    for (const task of held) task();
  }

  consume(
    settings: SourceSettings,
    connect: () => Source,
    call: (event: string) => Promise<CallOutcome>,
  ): void {
    const random = { id: () => 'id', next: () => this.world.random.next() };
    const dependencies = { clock: this, random, credentials: {}, connect: async () => connect(), call };
    this.consumer = new Consumer(settings, 4, { ...dependencies, memory: new TenantPool(2 ** 30) });
    void this.consumer.run().then(() => {
      this.hasEnded = true;
    });
  }

  #run(task: () => void): void {
    if (this.#held === null) task();
    else this.#held.push(task);
  }
}

/** Applies 50 random operations with random pauses, and then lets the sequence check its end. */
export async function play<Sequence extends { readonly world: World; finish(): Promise<void> }>(
  sequence: Sequence,
  operations: readonly ((sequence: Sequence) => unknown)[],
): Promise<void> {
  const { world } = sequence;
  for (let step = 0; step < 50; step++) {
    world.random.pick(operations)(sequence);
    await world.pass(world.random.pick([0, 20, 200, 1500, 5000]));
  }
  await sequence.finish();
}

/** The variable SEED selects a single seed. */
export const seedsOf = (count: number): number[] =>
  process.env.SEED
    ? [Number(process.env.SEED)]
    : Array.from({ length: cases(count) }, (_, index) => index + 1);
