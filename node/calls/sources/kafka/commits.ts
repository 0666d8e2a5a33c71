/**
 * Commits the offsets of handled records in the background. A commit takes a broker milliseconds, and it serves one
 * request of a connection at a time, so a commit per batch would limit a node to about 150 batches a second.
 */
import type { Consumer } from '@platformatic/kafka';
import type { Clock } from '../../../base/lib/ports.ts';

/** A crash repeats the records that were handled in this time. */
export const COMMIT_DELAY_MS = 100;

export interface CommitDependencies {
  readonly client: Pick<Consumer, 'assignments' | 'commit'>;
  readonly clock: Pick<Clock, 'after'>;
  readonly onError: (error: unknown) => void;
}

export class Commits {
  readonly #topic: string;
  readonly #deps: CommitDependencies;
  readonly #waiting = new Map<number, bigint>();
  #latest = Promise.resolve();

  constructor(topic: string, dependencies: CommitDependencies) {
    this.#topic = topic;
    this.#deps = dependencies;
  }

  /** @param offset the first record that has not been handled */
  add(partition: number, offset: bigint): void {
    if (this.#waiting.size === 0) this.#deps.clock.after(COMMIT_DELAY_MS, () => void this.flush());
    this.#waiting.set(partition, offset);
  }

  /** Resolves when every offset so far is committed, or its failure has been reported. */
  flush(): Promise<void> {
    this.#latest = this.#latest.then(() => this.#send()).catch(this.#deps.onError);
    return this.#latest;
  }

  async #send(): Promise<void> {
    const { client } = this.#deps;
    const own = client.assignments?.flatMap(({ partitions }) => partitions) ?? [];
    // After a late call, a commit could move the offset of the partition's next owner back.
    const offsets = [...this.#waiting]
      .filter(([partition]) => own.includes(partition))
      .map(([partition, offset]) => ({ topic: this.#topic, partition, offset, leaderEpoch: -1 }));
    this.#waiting.clear();
    if (offsets.length > 0) await client.commit({ offsets });
  }
}
