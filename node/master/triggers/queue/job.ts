/**
 * The work for one message: its run, its reply and its dead letter. A job outlives the broker session that delivered
 * the message, so that the job can retry a failing step without taking the message from the queue again.
 */
import type { Answer } from '../../../../protocols/schema/outcome.ts';
import type { Trigger } from '../../../../protocols/schema/trigger.ts';
import { type BackOffRange, backOff, withJitter } from '../../../base/lib/back-off.ts';
import { pause } from '../../../base/lib/pause.ts';
import type { Clock, Random } from '../../../base/lib/ports.ts';
import { type Delivery, reasonOf } from '../../../base/net/broker.ts';
import { type MessageDependencies, resultOf, startRun } from './run-message.ts';

export const RETRY: BackOffRange = { firstMs: 250, longestMs: 10_000 };

export interface JobDependencies extends MessageDependencies {
  readonly clock: Clock;
  readonly random: Random;
}

export class Job {
  readonly #trigger: Trigger;
  readonly #deps: JobDependencies;
  /** The latest delivery of the message. */
  delivery: Delivery;
  /** The error after which the current step is being retried, or null. */
  stall: unknown = null;
  /**
   * The job's outcome, which is set once only acknowledging or rejecting the delivery remains. `failure` says why the
   * message was dead-lettered.
   */
  outcome: { readonly failure: string | null } | null = null;

  constructor(delivery: Delivery, trigger: Trigger, dependencies: JobDependencies) {
    this.delivery = delivery;
    this.#trigger = trigger;
    this.#deps = dependencies;
  }

  /** Runs the job, retrying any step that fails. Rejects only when `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { delivery: message } = this;
    const { deadLetterQueue } = this.#trigger.settings;
    const id = message.id ?? this.#deps.random.id();
    const received = { message, id, trigger: this.#trigger, atMs: this.#deps.clock.nowMs() };
    const result = await this.#retry(async () => {
      const started = unwrap(await startRun(received, this.#deps));
      this.stall = null;
      return 'spec' in started ? unwrap(await resultOf(message, started, this.#deps, signal)) : started;
    }, signal);
    const { reply } = result;
    if (reply !== null) await this.#retry(() => message.reply(reply), signal);
    const failure = result.failure === null ? null : reasonOf(result.failure);
    if (failure !== null && deadLetterQueue !== null)
      await this.#retry(() => message.copyTo(deadLetterQueue, failure), signal);
    this.outcome = { failure };
  }

  /**
   * Acknowledges or rejects the delivery at the broker. Returns false if the job has not finished, or the delivery's
   * session has ended.
   */
  settle(): boolean {
    if (this.outcome === null) return false;
    const rejects = this.outcome.failure !== null && this.#trigger.settings.deadLetterQueue === null;
    return this.delivery.settle(rejects ? 'reject' : 'acknowledge');
  }

  async #retry<T>(step: () => Promise<T>, signal: AbortSignal): Promise<T> {
    const { clock, random } = this.#deps;
    for (let failures = 0; ; failures++) {
      signal.throwIfAborted();
      try {
        const value = await step();
        this.stall = null;
        return value;
      } catch (error) {
        this.stall = error;
      }
      await pause(clock, withJitter(backOff(RETRY, failures), random), signal);
    }
  }
}

function unwrap<T>(answer: Answer<T>): T {
  if (!answer.ok) throw new Error(answer.error.message);
  return answer.value;
}
