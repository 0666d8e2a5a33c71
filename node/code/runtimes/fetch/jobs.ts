/** Runs what a schedule calls. A schedule's event reaches the server like any other, as a POST from the bridge. */
import type { IncomingMessage } from 'node:http';
import { orNull } from '../../../base/lib/or-null.ts';
import type { Loaded } from './forms.ts';
import { guarded, type Listener, peekBody, responseFrom, sendText } from './listener.ts';

interface Tick {
  readonly cron: string;
  readonly scheduledTime: number;
}

export interface Job {
  /** Absent if every schedule calls it. */
  readonly cron?: string;
  run(tick: Tick): Promise<void>;
}

const MAX_TICK_BYTES = 4096;

/**
 * The node removes the first header from a visitor's request. A node of an earlier release does not, but it adds the
 * second.
 */
const isEvent = ({ method, headers }: IncomingMessage): boolean =>
  method === 'POST' &&
  headers['x-fsched-deadline-ms'] !== undefined &&
  headers['x-forwarded-port'] === undefined;

/** Vercel's cron jobs call public paths, whose functions may know them by this name. */
const posesAsJob = ({ headers }: IncomingMessage): boolean =>
  /vercel-cron/i.test(headers['user-agent'] ?? '');

/** As on Cloudflare, the job includes its background work. @param spellings the Worker's own for each expression */
export const workerJob = (
  scheduled: NonNullable<Loaded['scheduled']>,
  spellings: ReadonlyMap<string, string>,
): Job => ({
  async run({ cron, scheduledTime }) {
    const work: Promise<unknown>[] = [];
    const controller = {
      type: 'scheduled',
      cron: spellings.get(cron) ?? cron,
      scheduledTime,
      noRetry: () => {},
    };
    const add = (each: unknown): void => {
      const promise = Promise.resolve(each);
      // It is awaited below.
      promise.catch(() => {});
      work.push(promise);
    };
    await scheduled(controller, add);
    for (const each of work) await each;
  },
});

export const requestJob = (
  cron: string,
  listener: Listener,
  path: string,
  init: Omit<RequestInit, 'headers'> & { readonly headers?: Record<string, string> },
): Job => ({
  cron,
  async run() {
    const response = await responseFrom(
      listener,
      new Request(new URL(path, 'http://localhost'), {
        ...init,
        headers: { ...init.headers, host: 'localhost' },
      }),
    );
    await response.arrayBuffer();
    // A redirect, such as that of `trailingSlash`, means that the function has not run.
    if (!response.ok) throw new Error(`${path} returned ${response.status}`);
  },
});

async function runJobs(jobs: readonly Job[], tick: Tick): Promise<string[]> {
  if (jobs.length === 0)
    return [
      'the function has no `scheduled` handler or cron job; to post a schedule to it, set --event-path',
    ];
  const due = jobs.filter(({ cron }) => cron === undefined || cron === tick.cron);
  if (due.length === 0)
    return [`no job has the schedule "${tick.cron}", only ${jobs.map(({ cron }) => `"${cron}"`).join(', ')}`];
  const results = await Promise.allSettled(due.map((job) => job.run(tick)));
  return results.flatMap((result) => {
    if (result.status === 'fulfilled') return [];
    console.error(result.reason);
    return String(result.reason);
  });
}

/** @param listener gets requests and other events. Without one, every event runs the jobs. */
export const withJobs =
  (jobs: readonly Job[], listener: Listener | undefined): Listener =>
  (incoming, outgoing) => {
    if (posesAsJob(incoming)) return sendText(outgoing, 403, 'Forbidden');
    if (!isEvent(incoming))
      return listener ? listener(incoming, outgoing) : sendText(outgoing, 404, 'Not Found');
    return peekBody(incoming, MAX_TICK_BYTES, (body) =>
      guarded(outgoing, async () => {
        const { cron, scheduledTime } = Object(orNull(() => JSON.parse(body.toString())));
        const isTick = typeof cron === 'string' && typeof scheduledTime === 'number';
        // Visitors can post to `/` beside a schedule, so the handler of requests never gets a tick there.
        const isForJobs = isTick && (jobs.length > 0 || incoming.url === '/');
        if (!isForJobs && listener !== undefined) return listener(incoming, outgoing);
        incoming.resume();
        const failures = await runJobs(
          jobs,
          isTick ? { cron, scheduledTime } : { cron: '', scheduledTime: Date.now() },
        );
        return sendText(outgoing, failures.length === 0 ? 200 : 500, failures.join('\n'));
      }),
    );
  };
