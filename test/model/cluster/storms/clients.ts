/**
 * Clients that submit and read runs at any node. They repeat an unanswered submission with the same idempotency key.
 * Their history must be linearizable, and every accepted run must succeed exactly once.
 */
import { pause } from '../../../../node/base/lib/pause.ts';
import { isTerminal, MAX_ATTEMPTS } from '../../../../protocols/schema/run.ts';
import { History } from '../../../system/gauntlet/history.ts';
import type { Caller, Reply } from '../caller.ts';
import type { SimulatedNode } from '../node.ts';
import { check, type Stage } from './stage.ts';

const COUNT = 3;
const TIMEOUT_MS = 2_000;
const PAUSE_MS = 50;
/** The probability that a client repeats a submission as if the response had been lost. */
const RESEND_CHANCE = 0.3;
export const PROGRAM = 'sort';

export class Clients {
  readonly #history = new History();
  readonly #stage: Stage;
  #keys = 0;
  #isStopped = false;
  #ended: Promise<unknown> = Promise.resolve();

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  async start(): Promise<void> {
    await this.#stage.first.api.upload(PROGRAM, '// processes.ts plays this program.', { command: 'node' });
    this.#ended = Promise.all(Array.from({ length: COUNT }, () => this.#runClient()));
    this.#stage.spawn(this.#ended);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#stage.time.during('the last requests', this.#ended);
  }

  /** Returns how many submissions were accepted, and how many runs got a speculative attempt, or one that won. */
  async judge(master: SimulatedNode, outputs: ReadonlySet<string>) {
    const { accepted } = this.#history;
    const ids = [...new Set(accepted.map(({ runId }) => runId))];
    for (const id of ids) await this.#read(id, master);
    const runs = ids.flatMap((id) => master.parts.stateStore.run(id) ?? []);
    for (const { spec, result } of runs)
      if (result?.stdout.kind === 'inline')
        check(outputs.has(result.stdout.data), 'results are true', `${spec.id}: "${result.stdout.data}"`);
    // The master may abandon a run that has repeatedly lost its node, or that it blames for random crashes.
    const abandoned = runs.filter(({ state, attempts, deaths }) =>
      state === 'lost' ? attempts >= MAX_ATTEMPTS : state === 'failed' && deaths && this.#stage.faults.crash,
    );
    for (const violation of this.#history.violations()) {
      const isAbandoned = abandoned.some(({ spec }) => violation.message.includes(spec.id));
      if (violation.property !== 'every run ends well' || !isAbandoned) throw violation;
    }
    return {
      accepted: accepted.length,
      repeated: runs.reduce((sum, { attempts }) => sum + attempts - 1, 0),
      raced: runs.filter(({ rival }) => rival !== undefined).length,
      overtaken: runs.filter(({ rival }) => rival?.beaten !== undefined).length,
    };
  }

  async #runClient(): Promise<void> {
    const { random, clock } = this.#stage;
    while (!this.#isStopped) {
      const key = ++this.#keys;
      const runId = await this.#submit(key);
      if (random.chance(RESEND_CHANCE)) await this.#submit(key);
      await this.#read(runId);
      await this.#read(random.pick(this.#history.accepted).runId);
      await pause(clock, random.between(0, 20 * PAUSE_MS));
    }
  }

  /** Retries until the run is accepted, and returns its id. */
  async #submit(number: number): Promise<string> {
    const { clock } = this.#stage;
    const key = String(number);
    const body = { function_name: PROGRAM, parameters: { input_size: 1 }, race: number % 3 > 0 };
    for (; ; await pause(clock, PAUSE_MS)) {
      const node = this.#pick();
      const reply = await this.#request(node, 'POST', '/submit', body, { 'idempotency-key': key });
      if (reply?.status !== 202) continue;
      const runId = reply.json.run_id;
      this.#history.accepted.push({ key, runId, via: node.name, endedAtMs: clock.monotonicMs() });
      return runId;
    }
  }

  async #read(runId: string, node = this.#pick()): Promise<void> {
    const { clock } = this.#stage;
    const beganAtMs = clock.monotonicMs();
    const reply = await this.#request(node, 'GET', `/runs/${runId}`);
    if (reply?.status !== 200 && reply?.status !== 404) return;
    const { state, attempts, finished_at, error, result } = reply.json;
    const outcome = isTerminal({ state })
      ? JSON.stringify([state, finished_at, error, result?.stdout])
      : null;
    const run = reply.status === 404 ? null : { state, attempts, outcome };
    this.#history.reads.push({ runId, via: node.name, beganAtMs, endedAtMs: clock.monotonicMs(), run });
  }

  #pick(): SimulatedNode {
    return this.#stage.random.pick(this.#stage.nodes);
  }

  /** Resolves to null on a timeout. The request may still take effect. */
  #request({ api }: SimulatedNode, ...words: Parameters<Caller['request']>): Promise<Reply | null> {
    return Promise.race([api.request(...words), pause(this.#stage.clock, TIMEOUT_MS).then(() => null)]);
  }
}
