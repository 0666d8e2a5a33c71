/** Clients of simulated nodes. They retry an unanswered write with the same idempotency key. */
import { isTerminal, type Run } from '../../../../protocols/schema/run.ts';
import type { FakeClock } from '../../../support/fake-clock.ts';
import { History, type SeenRun } from '../../../system/gauntlet/history.ts';
import type { Prng } from '../prng.ts';
import type { WholeNode } from './node.ts';

const COUNT = 3;
const REQUEST_TIMEOUT_MS = 2_000;
const PAUSE_MS = 50;
/** The probability that a client repeats a write as if the response had been lost. */
const RESEND_CHANCE = 0.3;
/**
 * The prefix of the idempotency keys of runs that allow speculative execution. The option is derived from the key,
 * because a retry must be the same request.
 */
const RACE = 'race ';

export class Clients {
  readonly history = new History();
  readonly #clock: FakeClock;
  readonly #random: Prng;
  readonly #nodes: () => readonly WholeNode[];
  #keys = 0;
  #isStopped = false;

  constructor(clock: FakeClock, random: Prng, nodes: () => readonly WholeNode[]) {
    this.#clock = clock;
    this.#random = random;
    this.#nodes = nodes;
  }

  start(): void {
    for (let client = 0; client < COUNT; client += 1) void this.#runClient();
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Records a linearizable read in the history, unless it fails or times out. */
  async read(node: WholeNode, runId: string): Promise<void> {
    const beganAtMs = this.#clock.monotonicMs();
    const run = await this.#ask(node, async () => {
      const confirmed = await node.consensus.confirmLeadership();
      return confirmed.ok ? { found: node.stateStore.run(runId) ?? null } : null;
    });
    if (run === null) return;
    const sight = { runId, via: node.id, beganAtMs, endedAtMs: this.#clock.monotonicMs() };
    this.history.reads.push({ ...sight, run: run.found && seen(run.found) });
  }

  async #runClient(): Promise<void> {
    while (!this.#isStopped) {
      this.#keys += 1;
      const key = `${this.#keys % 3 === 0 ? '' : RACE}${this.#keys}`;
      const runId = await this.#write(key);
      if (this.#random.chance(RESEND_CHANCE)) await this.#write(key);
      for (const id of [runId, this.#random.pick(this.history.accepted).runId]) {
        const node = this.#pick();
        if (node !== undefined) await this.read(node, id);
      }
      await this.#pause(this.#random.between(0, 20 * PAUSE_MS));
    }
  }

  /** Retries until the write is accepted, and returns the run id. */
  async #write(key: string): Promise<string> {
    for (;;) {
      const node = this.#pick();
      const answer = node && (await this.#ask(node, async () => (await this.#submit(node, key)) ?? null));
      if (node && answer?.ok) {
        const runId = answer.value.spec.id;
        this.history.accepted.push({ key, runId, via: node.id, endedAtMs: this.#clock.monotonicMs() });
        return runId;
      }
      await this.#pause(PAUSE_MS);
    }
  }

  async #submit(node: WholeNode, idempotencyKey: string) {
    return node.master?.runs.submit({
      functionName: 'sort',
      parameters: '{"input_size":1}',
      secrets: [],
      maxSlowdown: null,
      idempotencyKey,
      ...(idempotencyKey.startsWith(RACE) && { race: true }),
    });
  }

  /** Picks a node that believes it is the master, even if that belief is stale. */
  #pick(): WholeNode | undefined {
    const masters = this.#nodes().filter((node) => node.master !== null && !node.clock.isPaused);
    return masters.length === 0 ? undefined : this.#random.pick(masters);
  }

  /** Sends a request to a node. Resolves to null on a timeout, such as when the node is paused or crashes. */
  #ask<T>(node: WholeNode, question: () => Promise<T | null>): Promise<T | null> {
    return new Promise((resolve) => {
      const cancel = this.#clock.after(REQUEST_TIMEOUT_MS, () => resolve(null));
      void question().then((answer) =>
        node.clock.run(() => {
          cancel();
          resolve(answer);
        }),
      );
    });
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => this.#clock.after(ms, resolve));
  }
}

function seen(run: Run): SeenRun {
  const { state, attempts, finishedAtMs, error, result } = run;
  const outcome = JSON.stringify([state, finishedAtMs, error, result?.stdout]);
  return { state, attempts, outcome: isTerminal(run) ? outcome : null };
}
