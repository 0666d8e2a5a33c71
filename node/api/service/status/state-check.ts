/**
 * Checks that this node's replicated state matches the master's. The same log produces the same state, unless memory
 * fails or a disk silently returns wrong data. At a fixed interval of changes, each node computes a checksum of its
 * whole state, one chunk at a time. The master gossips its checksum, and the other nodes compare it with theirs.
 */

import { createHash } from 'node:crypto';
import { setImmediate as breathe } from 'node:timers/promises';
import type { ClusterDigest, TableChecksum } from '../../../../protocols/schema/capacity.ts';
import { MOVE_AWAY } from '../../../../protocols/schema/volume-advice.ts';
import type { Cancel } from '../../../base/lib/ports.ts';
import type { StateStore } from '../../../cluster/state/state-store.ts';

const CHANGES = 10_000;
const LONG_QUEUE = 5000;
/**
 * How many checksums are retained. Several are needed, because this node may be ahead of or behind the master's
 * gossiped checksum.
 */
const RETAINED_FINGERPRINTS = 4;

export interface StateCheckOptions {
  /** Number of changes between checksums. @default 10000 */
  readonly changes?: number;
}

export interface StateCheckDependencies {
  readonly stateStore: Pick<StateStore, 'changes' | 'queueLength' | 'snapshot' | 'onApplied' | 'onReplaced'>;
  /** The last cluster summary (digest) that the master gossiped, or null. */
  readonly lastDigest: () => ClusterDigest | null;
}

export class StateCheck {
  readonly #every: number;
  readonly #deps: StateCheckDependencies;
  /** This node's checksums, oldest first. */
  #own: TableChecksum[] = [];
  #number: number;
  #isBusy = false;
  #stops: Cancel[] = [];

  constructor({ changes = CHANGES }: StateCheckOptions, dependencies: StateCheckDependencies) {
    this.#every = changes;
    this.#deps = dependencies;
    this.#number = this.#due();
  }

  /**
   * Starts the checks. Call this before the log is replayed, because all nodes count changes from the log's beginning.
   */
  start(): void {
    const { stateStore } = this.#deps;
    this.#stops = [
      stateStore.onApplied(() => this.#applied()),
      stateStore.onReplaced(() => {
        this.#number = this.#due();
      }),
    ];
  }

  stop(): void {
    for (const stop of this.#stops.splice(0)) stop();
  }

  /**
   * The latest checksum, which this node gossips while it is the master. Undefined until a checksum has been computed.
   */
  get newest(): TableChecksum | undefined {
    return this.#own.at(-1);
  }

  /** A health warning for the operator, or null. */
  get healthWarning(): string | null {
    const theirs = this.#deps.lastDigest()?.checksum;
    const own = this.#own.find(({ number }) => number === theirs?.number);
    if (theirs === undefined || own === undefined || own.sha256 === theirs.sha256) return null;
    return `its replicated state differs from the master's, so one of them has a memory or disk fault: examine both; if only this node reports it, remove the node, ${MOVE_AWAY}, and rejoin`;
  }

  #due(): number {
    return Math.floor(this.#deps.stateStore.changes / this.#every);
  }

  #applied(): void {
    const number = this.#due();
    if (number === this.#number) return;
    this.#number = number;
    // A checksum reads every queued run, so a long queue is checked less often. All nodes skip the same checksums.
    const stride = 2 ** Math.ceil(Math.log2(Math.max(1, this.#deps.stateStore.queueLength / LONG_QUEUE)));
    if (number % stride !== 0) return;
    // Skip this checksum if the previous one is still being computed. A later checksum will reveal any difference from
    // the master's state.
    if (!this.#isBusy) void this.#compute(number, this.#deps.stateStore.snapshot());
  }

  async #compute(number: number, state: Iterable<Uint8Array>): Promise<void> {
    this.#isBusy = true;
    const hash = createHash('sha256');
    for (const chunk of state) {
      hash.update(chunk);
      await breathe();
    }
    this.#own = [...this.#own.slice(1 - RETAINED_FINGERPRINTS), { number, sha256: hash.digest('hex') }];
    this.#isBusy = false;
  }
}
