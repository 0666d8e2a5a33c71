/**
 * REST clients that write and read through all nodes while nodes fail. A write that gets no response or a retryable
 * status is repeated on another node with the same idempotency key.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { isTerminal } from '../../../protocols/schema/run.ts';
import { Violation } from '../../model/simulation/checker.ts';
import type { Prng } from '../../model/simulation/prng.ts';
import type { DaemonProcess, Reply } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { type Acceptance, History, type SeenRun } from './history.ts';

const FUNCTION = 'gauntlet';
/** Prints the attempt number, so that the results of different attempts differ. */
const PROGRAM = 'echo "$FSCHED_RUN_ID $FSCHED_ATTEMPT"\n';
/** The mean pause between a client's rounds. Three clients submit about five runs per second. */
const PAUSE_MS = 500;
/** The pause between writes while a client measures or retries through an outage. */
const RETRY_MS = 10;
/**
 * The request timeout. It is short, so that clients keep sending to a paused node. When that node resumes, it finds
 * requests that are newer than its own state.
 */
const REQUEST_TIMEOUT_MS = 1000;
/** Retryable statuses: the queue is full, or there is no master. */
const RETRYABLE_STATUSES: readonly number[] = [429, 503];
/** A client rereads one of this many most recently accepted runs. */
const RECENT_RUNS = 100;
/** The probability that a client repeats a write as if the response had been lost. */
const RESEND_CHANCE = 0.2;

export class Clients implements AsyncDisposable {
  readonly history = new History();
  readonly unexpected: Violation[] = [];
  readonly #nodes: readonly DaemonProcess[];
  readonly #random: Prng;
  readonly #name: string;
  #keys = 0;
  #isStopped = false;
  #loops: readonly Promise<void>[] = [];

  /** @param name the prefix of idempotency keys, which must be unique within the cluster */
  constructor(name: string, nodes: readonly DaemonProcess[], random: Prng) {
    this.#name = name;
    this.#nodes = nodes;
    this.#random = random;
  }

  async start(): Promise<void> {
    const [first] = this.#nodes;
    await first?.upload('gauntlet.sh', PROGRAM, { name: FUNCTION, command: 'sh' });
    this.#loops = this.#nodes.map((_, at) => this.#runClient(at));
  }

  /**
   * Keeps writing until the promise `over` has settled and writes succeed. Returns the longest gap between accepted
   * writes, in ms.
   */
  async longestGap(via: readonly DaemonProcess[], over: Promise<unknown>): Promise<number> {
    const accepted = [performance.now()];
    let isOver = false;
    const write = async (at: number): Promise<void> => {
      do {
        await this.#write(via, at);
        accepted.push(performance.now());
        await sleep(RETRY_MS);
      } while (!isOver && !this.#isStopped);
    };
    const writing = via.map((_, at) => write(at));
    try {
      await over;
    } finally {
      isOver = true;
    }
    await Promise.all(writing);
    return Math.max(...accepted.slice(1).map((atMs, before) => atMs - (accepted[before] ?? 0)));
  }

  /** Waits for all accepted runs to finish, reads each once more, and returns the violations. */
  async verdict(): Promise<Violation[]> {
    await this[Symbol.asyncDispose]();
    const ids = this.history.accepted.map(({ runId }) => runId);
    const isIdle = async (): Promise<boolean> => {
      const reply = await this.#nodes[0]?.get('/cluster');
      return reply?.status === 200 && reply.json.queued + reply.json.running === 0;
    };
    // A timeout is ignored here, because the history reports stuck runs.
    await eventually('all runs to finish', isIdle).catch(() => undefined);
    const readers = this.#nodes.map(async (node) => {
      for (let runId = ids.pop(); runId !== undefined; runId = ids.pop())
        await this.#readWithRetries(node, runId);
    });
    await Promise.all(readers);
    return [...this.unexpected, ...this.history.violations()];
  }

  /** Stops all clients. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#loops);
  }

  /** Writes through node `at`, reads that run through the next node, and reads an older run through node `at`. */
  async #runClient(at: number): Promise<void> {
    while (!this.#isStopped) {
      const accepted = await this.#write(this.#nodes, at);
      if (accepted === null) return;
      await this.#read(this.#nodes[(at + 1) % this.#nodes.length], accepted.runId);
      if (this.#random.chance(RESEND_CHANCE)) await this.#write(this.#nodes, at + 1, accepted.key);
      const older = this.#random.pick(this.history.accepted.slice(-RECENT_RUNS));
      await this.#read(this.#nodes[at], older.runId);
      await sleep(this.#random.between(0, 2 * PAUSE_MS));
    }
  }

  /** Retries until the write is accepted. Returns null if the clients are stopped first. */
  async #write(
    nodes: readonly DaemonProcess[],
    first: number,
    key = `${this.#name}-${++this.#keys}`,
  ): Promise<Acceptance | null> {
    for (let tries = first; !this.#isStopped; tries++) {
      const node = nodes[tries % nodes.length];
      const reply = await ask(node, '/submit', {
        method: 'POST',
        headers: { 'content-type': 'application/json', 'idempotency-key': key },
        body: JSON.stringify({ function_name: FUNCTION, parameters: { input_size: 1 } }),
      });
      if (node !== undefined && reply?.status === 202) {
        const accepted = { key, runId: reply.json.run_id, via: node.name, endedAtMs: performance.now() };
        this.history.accepted.push(accepted);
        return accepted;
      }
      if (reply !== null && !RETRYABLE_STATUSES.includes(reply.status))
        this.#recordUnexpected(node, 'a write', reply);
      await sleep(RETRY_MS);
    }
    return null;
  }

  #readWithRetries(node: DaemonProcess, runId: string): Promise<unknown> {
    return eventually(`a response from ${node.name} for ${runId}`, () => this.#read(node, runId));
  }

  /** Reads a run and records the result in the history. Returns whether the node gave a definite response. */
  async #read(node: DaemonProcess | undefined, runId: string): Promise<boolean> {
    const beganAtMs = performance.now();
    const reply = await ask(node, `/runs/${runId}`);
    if (node === undefined || reply === null || RETRYABLE_STATUSES.includes(reply.status)) return false;
    if (reply.status === 200 || reply.status === 404) {
      const run = reply.status === 404 ? null : seen(reply);
      this.history.reads.push({ runId, via: node.name, beganAtMs, endedAtMs: performance.now(), run });
    } else this.#recordUnexpected(node, 'a read', reply);
    return true;
  }

  #recordUnexpected(node: DaemonProcess | undefined, what: string, { status, json }: Reply): void {
    const detail = `${node?.name} answered ${what} with ${status} ${JSON.stringify(json)}`;
    this.unexpected.push(new Violation('answers are to be expected', detail));
  }
}

/** Sends a request and returns the reply, or null if the node is down or the request times out. */
async function ask(
  node: DaemonProcess | undefined,
  path: string,
  init: RequestInit = {},
): Promise<Reply | null> {
  if (node?.isUp !== true) return null;
  return node.request(path, { ...init, signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) }).catch(() => null);
}

function seen({ json }: Reply): SeenRun {
  const { state, attempts, finished_at, error, result } = json;
  const outcome = [state, finished_at, result?.stdout.trim(), error].filter(Boolean).join(' ');
  return { state, attempts, outcome: isTerminal(json) ? outcome : null };
}
