/** Queues jobs and submits events at a steady rate, and follows each to its end. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { DaemonProcess } from '../../../support/daemon-process.ts';
import type { AcceptedEvent, Item } from './analysis.ts';
import type { Celery } from './celery.ts';

const PERIOD_MS = 500;
export const EVENT_FUNCTION = 'events';
/** Every second event prefers this label, because otherwise all events might miss the host and its fault. */
export const HOST_LABEL = 'host';

export class Load implements Disposable {
  readonly jobs: Item[] = [];
  readonly events: AcceptedEvent[] = [];
  readonly #entry: DaemonProcess;
  readonly #submissions: Promise<unknown>[] = [];
  readonly #timer: NodeJS.Timeout;

  constructor(entry: DaemonProcess, celery: Pick<Celery, 'queue'>) {
    this.#entry = entry;
    this.#timer = setInterval(() => {
      const number = this.jobs.length;
      this.jobs.push({ id: `job-${number}`, sentAtMs: performance.now() });
      celery.queue(`job-${number}`);
      const options = number % 2 === 0 ? { prefers: [HOST_LABEL] } : {};
      this.#submissions.push(this.submit(`event-${number}`, EVENT_FUNCTION, options));
    }, PERIOD_MS);
  }

  /** The events of the steady load, without those that a scenario has submitted. */
  get steadyEvents(): AcceptedEvent[] {
    return this.events.filter(({ id }) => id.startsWith('event-'));
  }

  /** Submits an event with two retries, as Lambda's have. Returns null if it is not accepted. */
  async submit(id: string, name: string, options: object = {}): Promise<AcceptedEvent | null> {
    const sentAtMs = performance.now();
    const body = { function_name: name, parameters: { id }, retries: 2, ...options };
    const reply = await this.#entry.post('/submit', body).catch(() => null);
    if (reply === null || reply.status >= 300) return null;
    const event = { id, sentAtMs, runId: reply.json.run_id, end: null };
    this.events.push(event);
    return event;
  }

  /**
   * Waits until a job is half done. Celery takes a job from Redis and marks it unacknowledged in two steps, so a fault
   * just after its arrival would lose it under any supervisor.
   */
  untilMidJob(): Promise<void> {
    const sinceMs = performance.now() - (this.jobs.at(-1)?.sentAtMs ?? 0);
    return sleep(Math.max(0, 1.5 * PERIOD_MS - sinceMs));
  }

  /** Asks for the ends of the events that have none yet. */
  async poll(): Promise<void> {
    for (const event of this.events.filter(({ end }) => end === null)) {
      if ((await this.#entry.get(`/runs/${event.runId}`)).json.state === 'succeeded') event.end = 'succeeded';
      else if ((await this.#entry.get(`/failed-events/${event.runId}`)).status === 200) event.end = 'failed';
    }
  }

  async finish(): Promise<void> {
    clearInterval(this.#timer);
    await Promise.all(this.#submissions);
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }
}
