/**
 * Retrains the model once the cluster has enough new measurements. A candidate that scores better on held-out tasks
 * becomes the next version, after its weights are stored at a quorum. Any other candidate is recorded as dropped.
 */

import { Readable } from 'node:stream';
import { evidenceOf } from '../../../predictor/evidence.ts';
import { MAX_WEIGHTS_BYTES } from '../../../predictor/model/weights-file.ts';
import type { ModelHost } from '../../../predictor/model-host.ts';
import type { TrainingResult, TrainingTask } from '../../../predictor/types.ts';
import type { WritableBlobStore } from '../../../protocols/blob/index.ts';
import type { DroppedModel, LearnedFrom, ModelScore } from '../../../protocols/schema/model.ts';
import { type Answer, fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Cancel, Logger, Random } from '../../base/lib/ports.ts';
import { selectByWeight } from '../../base/lib/tenant-shares.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import type { ProposerDependencies } from '../propose.ts';
import { cachePoints, isTimeToTrain, TRAINING_RULE, type TrainingRule } from './training-plan.ts';

const CHECK_PERIOD_MS = 15_000;
/** The number of tasks to process before yielding to the event loop. */
const TASKS_PER_TURN = 16;
/** Each tenant's newest tasks with cache curves are used. More would only lengthen the training. */
export const MAX_TRAINING_TASKS = 512;

export interface TrainingView {
  readonly running: { readonly sinceMs: number; readonly learned: LearnedFrom } | null;
  /** The outcome of the last model training under this master; null if there was none. */
  readonly last: string | null;
}

export interface TrainerOptions {
  /** @default TRAINING_RULE */
  readonly rule?: TrainingRule;
}

export interface TrainerDependencies extends ProposerDependencies {
  readonly self: NodeId;
  readonly host: ModelHost;
  readonly blobStore: Pick<WritableBlobStore, 'ingest'>;
  readonly replicate: (sha256: string) => Promise<Answer<void>>;
  readonly random: Pick<Random, 'next'>;
  readonly logger: Logger;
}

/** Training needs at least one task to train on, and one task to validate with. */
const MIN_TASKS = 2;
const TOO_FEW =
  'there is only one task to train on, and none to validate with; benchmark another function first';
const NOTHING_TO_LEARN =
  'there is nothing to learn from: training needs a task that was measured at two way counts, by cachegrind, resctrl or enforced runs; benchmark a function first';

type Learned = LearnedFrom & { readonly taskIds: readonly string[] };

export class Trainer {
  readonly #rule: TrainingRule;
  readonly #deps: TrainerDependencies;
  readonly #stopped = new AbortController();
  #stops: Cancel[] = [];
  #running: { readonly sinceMs: number; readonly learned: LearnedFrom } | null = null;
  /** The outcome of the last training on this node; null if there was none. */
  #lastOutcome: string | null = null;
  /** The monotonic time of this node's last attempt. A failed attempt leaves no trace in the replicated state. */
  #triedAtMs = Number.NEGATIVE_INFINITY;
  #seen = '';

  constructor(options: TrainerOptions, dependencies: TrainerDependencies) {
    this.#rule = options.rule ?? TRAINING_RULE;
    this.#deps = dependencies;
  }

  start(): void {
    this.#stops = [this.#deps.clock.every(CHECK_PERIOD_MS, () => void this.check())];
  }

  /** Aborts a training in progress. The next master decides whether to train again. */
  stop(): void {
    this.#stopped.abort();
    for (const stop of this.#stops.splice(0)) stop();
  }

  view(): TrainingView {
    return { running: this.#running, last: this.#lastOutcome };
  }

  /** Starts a training if one is due. It is cheap while there are no new measurements. */
  async check(): Promise<void> {
    const { stateStore, clock } = this.#deps;
    if (this.#running || this.#whyUnavailable() !== null) return;
    if (clock.monotonicMs() - this.#triedAtMs < this.#rule.intervalMs) return;
    const { profiles, observations, models } = stateStore.versions();
    const seen = `${profiles} ${observations} ${models}`;
    const last = stateStore.models.lastTraining();
    // Use the absolute difference, because the clock of an earlier master may have been far ahead.
    const sinceLastMs = last ? Math.abs(clock.nowMs() - last.trainedAtMs) : Number.POSITIVE_INFINITY;
    if (seen === this.#seen || sinceLastMs < this.#rule.intervalMs) return;
    this.#seen = seen;
    const learned = await this.#trainingData();
    if (this.#running || this.#stopped.signal.aborted) return;
    if (isTimeToTrain(learned, last?.learned ?? null, sinceLastMs, this.#rule)) void this.#train(learned);
  }

  /** Starts a training on request, and returns the amount of training data. */
  async train(): Promise<Answer<LearnedFrom>> {
    const why = this.#whyUnavailable();
    if (why !== null) return fail({ code: 'CONFLICT', message: why });
    const learned = await this.#trainingData();
    if (this.#running) {
      const message = 'the model is already being trained; GET /predictor/model shows when it has finished';
      return fail({ code: 'CONFLICT', message });
    }
    if (learned.tasks === 0) return fail({ code: 'CONFLICT', message: NOTHING_TO_LEARN });
    if (learned.tasks < MIN_TASKS) return fail({ code: 'CONFLICT', message: TOO_FEW });
    void this.#train(learned);
    return succeed({ tasks: learned.tasks, points: learned.points });
  }

  /** Why this node cannot train now; null if it can. */
  #whyUnavailable(): string | null {
    const { host, stateStore } = this.#deps;
    const { version, name } = host.info();
    const { current } = stateStore.models;
    if (version === null) return `the predictor in use (${name}) has no weights that could be trained`;
    // If the master had not loaded the cluster's current model version, the candidate would be compared with a model
    // that the cluster does not use.
    if (version === current) return null;
    return `the master uses version ${version} of the model and does not have version ${current} yet; try again later`;
  }

  async #trainingData(): Promise<Learned> {
    const { stateStore } = this.#deps;
    const measured: Task[] = [];
    let points = 0;
    for (const [at, task] of stateStore.tasks().toReversed().entries()) {
      if (at % TASKS_PER_TURN === TASKS_PER_TURN - 1) await this.#yieldToEventLoop();
      const found = cachePoints(stateStore.profiles(task.id), stateStore.runTimes(task.id));
      if (found === 0) continue;
      points += found;
      measured.push(task);
    }
    const selected = selectByWeight(measured, MAX_TRAINING_TASKS, tenantOf, stateStore.tenants);
    return { tasks: measured.length, points, taskIds: selected.map(({ id }) => id) };
  }

  #yieldToEventLoop(): Promise<void> {
    return new Promise((resolve) => this.#deps.clock.after(0, resolve));
  }

  async #train({ taskIds, ...learned }: Learned): Promise<void> {
    const { clock, logger, random, host } = this.#deps;
    const { signal } = this.#stopped;
    this.#triedAtMs = clock.monotonicMs();
    const trainedAtMs = clock.nowMs();
    this.#running = { sinceMs: trainedAtMs, learned };
    try {
      const base = host.info().version ?? 0;
      const seed = Math.floor(random.next() * 2 ** 31);
      logger.info({ ...learned, base, seed }, 'training begins');
      const tasks = await this.#evidence(taskIds, trainedAtMs);
      if (signal.aborted) return;
      const outcome = await host.train({ tasks, seed }, signal);
      if (signal.aborted) return;
      const ended = outcome.ok
        ? await this.#commitResult(outcome.value, { base, seed, learned, trainedAtMs })
        : fail(`the training failed: ${outcome.error}`);
      this.#lastOutcome = ended.ok ? ended.value : ended.error;
      if (!ended.ok) logger.warn({ base, seed, reason: ended.error }, 'training produced no model');
    } catch (error) {
      this.#lastOutcome = "the training failed unexpectedly; the master's log has the cause";
      logger.error({ err: error }, 'training failed unexpectedly');
    } finally {
      this.#running = null;
    }
  }

  async #evidence(taskIds: readonly string[], nowMs: number): Promise<TrainingTask[]> {
    const { stateStore } = this.#deps;
    const tasks: TrainingTask[] = [];
    for (const [at, taskId] of taskIds.entries()) {
      if (at % TASKS_PER_TURN === TASKS_PER_TURN - 1) await this.#yieldToEventLoop();
      if (this.#stopped.signal.aborted) return tasks;
      const { curves } = evidenceOf(stateStore.profiles(taskId), stateStore.runTimes(taskId), nowMs);
      tasks.push({ taskId, curves });
    }
    return tasks;
  }

  /**
   * Commits the result of a training. The value describes the outcome, and the error says why nothing was committed.
   */
  async #commitResult(
    result: TrainingResult,
    origin: Pick<DroppedModel, 'base' | 'seed' | 'learned' | 'trainedAtMs'>,
  ): Promise<Outcome<string, string>> {
    const { before, after, extent, backend, weights } = result;
    if (!isFiniteScore(before) || !isFiniteScore(after)) return fail('the training produced invalid scores');
    const { self: node, logger } = this.#deps;
    const model: DroppedModel = { ...origin, before, after, extent, backend, node };
    const scores = `loss ${round(after.loss)} instead of ${round(before.loss)} on tasks that were held out`;
    if (!(after.loss < before.loss)) {
      const dropped = await this.#deps.propose({ type: 'model-drop', model });
      if (!dropped.ok) return fail('the outcome could not be committed');
      logger.info({ base: origin.base, before, after }, 'model candidate dropped');
      return succeed(`a candidate was dropped: ${scores}`);
    }
    const stored = await this.#deps.blobStore.ingest(Readable.from([weights]), MAX_WEIGHTS_BYTES);
    if (!stored.ok) return fail(`the weights could not be stored: ${stored.error.message}`);
    const replicated = await this.#deps.replicate(stored.value.sha256);
    if (!replicated.ok) return fail(`the weights could not be stored: ${replicated.error.message}`);
    if (this.#stopped.signal.aborted) return fail('this node stopped being master');
    const put = await this.#deps.propose({ type: 'model-put', model: { ...model, ...stored.value } });
    if (!put.ok) return fail('the version could not be committed');
    if (!put.value.ok)
      return fail('another version was selected during training, so the comparison is out of date');
    const version = put.value.modelVersion ?? 0;
    logger.info(
      { version, base: origin.base, sha256: stored.value.sha256, before, after },
      'model version accepted',
    );
    return succeed(`version ${version} was accepted: ${scores}`);
  }
}

const isFiniteScore = (score: ModelScore): boolean =>
  Object.values(score).every((value) => Number.isFinite(value));
const round = (value: number): string => String(Number(value.toPrecision(4)));
