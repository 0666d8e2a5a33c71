/**
 * Follows a consumer group through its rebalances: opens the assigned partitions, commits their positions, and hands
 * them over. Commits run in the background, because a broker serves one request of a connection at a time, so a commit
 * per batch would limit a node to about 150 batches a second.
 */
import type { KafkaTopic } from '../../../../protocols/schema/event-source.ts';
import { Mutex } from '../../../base/lib/mutex.ts';
import { pause } from '../../../base/lib/pause.ts';
import type { Cancel } from '../../../base/lib/ports.ts';
import { Signal } from '../../../base/lib/signal.ts';
import type { SourceContext } from '../types.ts';
import { untilRaised } from '../until-raised.ts';
import { Assignment } from './assignment.ts';
import { readStarts } from './offsets.ts';
import type { Partition } from './partition.ts';
import type { Generation, TopicClient, TopicState } from './types.ts';

/** A crash repeats the records that were handled in this time. */
export const COMMIT_DELAY_MS = 100;
/** A rebalance waits this long for calls in progress. No heartbeat is sent meanwhile. */
export const HANDOVER_MS = 8000;
const FLUSH_MS = 1000;
/** The delay before a partition that could not be read is tried again. */
export const LEADER_RETRY_MS = 1000;

interface Dependencies
  extends Pick<SourceContext, 'settings' | 'createdAtMs' | 'origin' | 'onProblem' | 'clock'> {
  readonly client: TopicClient;
  /** Called for a new assignment, and when a partition may be fetched that could not be before. */
  readonly onChange: () => void;
}

export class Membership {
  readonly changed = new Signal();
  /** Null during a rebalance, and after an error. */
  assignment: Assignment | null = null;
  topic: TopicState | null = null;
  error: Error | null = null;
  readonly #settings: KafkaTopic;
  readonly #deps: Dependencies;
  /** The latest assignment, whose positions are committed for as long as the broker allows. */
  #latest: Assignment | null = null;
  /** The partitions of earlier generations, by index. A call can outlast several rebalances. */
  readonly #earlier = new Map<number, Partition>();
  readonly #commits = new Mutex();
  #cancelCommit: Cancel | null = null;
  #cancelRetry: Cancel | null = null;
  #hasJoined = false;

  constructor(settings: KafkaTopic, dependencies: Dependencies) {
    this.#settings = settings;
    this.#deps = dependencies;
  }

  /** Reads the topic's leaders. Rejects after a change that only a new connection can follow. */
  async describe(): Promise<TopicState> {
    const topic = await this.#deps.client.describe();
    const known = this.topic ?? topic;
    if (topic.id !== known.id) throw new Error('the topic was deleted and created again');
    if (this.#hasJoined && topic.leaders.length > known.leaders.length)
      throw new Error('the number of partitions has changed');
    // A broker that lags can know fewer partitions.
    if (topic.leaders.length >= known.leaders.length) this.topic = topic;
    return this.topic ?? topic;
  }

  readStarts(topic: TopicState, partitions: readonly number[]): ReturnType<typeof readStarts> {
    const { client, createdAtMs, origin } = this.#deps;
    return readStarts(client, topic, partitions, { ...this.#settings, createdAtMs, origin });
  }

  join(): void {
    if (this.#hasJoined) return;
    this.#hasJoined = true;
    this.#deps.client.join({
      onRevoke: () => this.#revoke(),
      onAssign: (generation, partitions) => void this.#assign(generation, partitions).catch(this.fail),
      onHeartbeat: (sentAtMs) => {
        this.assignment?.renew(sentAtMs);
        this.changed.raise();
      },
      onError: this.fail,
    });
  }

  /** Call this after each change of a partition. */
  review(): void {
    const { clock } = this.#deps;
    this.changed.raise();
    if (this.error !== null) return;
    if (this.#cancelCommit === null && this.#latest?.uncommitted.size)
      this.#cancelCommit = clock.after(COMMIT_DELAY_MS, () => void this.#flush());
    if (this.assignment?.open.some(({ isUnreadable }) => isUnreadable))
      this.#cancelRetry ??= clock.after(LEADER_RETRY_MS, () => void this.#retryLeaders().catch(this.fail));
  }

  readonly fail = (error: unknown): void => {
    this.error ??= error instanceof Error ? error : new Error(String(error));
    this.assignment?.end();
    this.assignment = null;
    this.#cancelRetry?.();
    this.changed.raise();
  };

  /** Resolves when the positions are committed, or cannot be. */
  stop(): Promise<void> {
    this.fail(new Error('the consumer has stopped'));
    return this.#flush();
  }

  async #retryLeaders(): Promise<void> {
    await this.describe();
    this.#cancelRetry = null;
    for (const partition of this.assignment?.open ?? []) partition.retryRead();
    this.#deps.onChange();
  }

  /** Lets the calls in progress finish and commit, so that the next owner does not repeat or overtake them. */
  async #revoke(): Promise<void> {
    const { clock } = this.#deps;
    const open = this.assignment?.open ?? [];
    this.assignment?.end();
    this.assignment = null;
    for (const partition of open) this.#earlier.set(partition.index, partition);
    const untilMs = clock.monotonicMs() + HANDOVER_MS;
    while (open.some(({ isTaken }) => isTaken) && clock.monotonicMs() < untilMs)
      await untilRaised(this.changed, clock, untilMs - clock.monotonicMs());
    await Promise.race([this.#flush(), pause(clock, FLUSH_MS)]);
  }

  async #assign(generation: Generation, partitions: readonly number[]): Promise<void> {
    const { clock, settings } = this.#deps;
    if (this.error !== null) return;
    const assignment = new Assignment(generation, partitions, { ...settings, ...this.#settings });
    this.assignment = assignment;
    this.#latest = assignment;
    this.#deps.onChange();
    for (const [index, { isTaken }] of this.#earlier)
      if (!isTaken && !partitions.includes(index)) this.#earlier.delete(index);
    while (!assignment.hasEnded && assignment.closed.length > 0) {
      // A call that has outlasted the handover must not run beside this node's next call for its partition.
      const free = assignment.closed.filter((index) => !this.#earlier.get(index)?.isTaken);
      if (free.length > 0) await this.#open(assignment, free);
      if (assignment.closed.some((index) => free.includes(index))) await pause(clock, LEADER_RETRY_MS);
      else if (assignment.closed.length > 0) await untilRaised(this.changed, clock, LEADER_RETRY_MS);
    }
  }

  /** Commits the starts before any call, so that no later owner has to guess them. */
  async #open(assignment: Assignment, partitions: readonly number[]): Promise<void> {
    const { clock, onProblem, onChange } = this.#deps;
    const starts = await this.readStarts(await this.describe(), partitions);
    const offsets = new Map<number, bigint>();
    for (const index of partitions) if (!starts.has(index)) assignment.noteUnreadable(index);
    for (const [index, { offset, end, problem }] of starts) {
      // The broker has refused the commit of a call that outlasted its generation.
      const handled = this.#earlier.get(index)?.position ?? offset;
      offsets.set(index, handled > offset && handled <= end ? handled : offset);
      if (problem !== undefined && handled <= offset) onProblem(problem);
    }
    const sentAtMs = clock.monotonicMs();
    if (assignment.hasEnded || !(await this.#commit(assignment, () => offsets))) return;
    for (const index of offsets.keys()) this.#earlier.delete(index);
    assignment.renew(sentAtMs);
    onChange();
    this.changed.raise();
  }

  async #flush(): Promise<void> {
    const assignment = this.#latest;
    this.#cancelCommit?.();
    this.#cancelCommit = null;
    if (assignment !== null) await this.#commit(assignment, () => assignment.uncommitted).catch(this.fail);
  }

  /** Sends one commit at a time. Resolves with whether it was accepted. */
  #commit(assignment: Assignment, offsetsOf: () => ReadonlyMap<number, bigint>): Promise<boolean> {
    return this.#commits.take(async () => {
      const offsets = offsetsOf();
      if (offsets.size === 0 || this.topic === null) return false;
      const isAccepted = await this.#deps.client.commit(assignment.generation, this.topic.id, offsets);
      if (isAccepted) assignment.noteCommitted(offsets);
      else assignment.end();
      return isAccepted;
    });
  }
}
