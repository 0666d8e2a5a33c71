/** Runs requests on the master role of this node. */

import { type Answer, type ApiFailure, fail } from '../../../protocols/schema/outcome.ts';
import type { Consensus } from '../../cluster/consensus/types.ts';
import type { Master } from '../../master/master.ts';
import { type PropagationDependencies, propagate } from './propagation.ts';

const NO_MASTER: ApiFailure = {
  code: 'NO_MASTER',
  message: 'this node is no longer the master; try again',
  retryAfterSeconds: 1,
};

type Work<T> = (master: Master) => Promise<Answer<T>>;

export interface MasterAccessDependencies extends PropagationDependencies {
  readonly master: () => Master | null;
  readonly consensus: Pick<Consensus<unknown>, 'status' | 'confirmLeadership'>;
}

export class MasterAccess {
  readonly #deps: MasterAccessDependencies;

  constructor(dependencies: MasterAccessDependencies) {
    this.#deps = dependencies;
  }

  /** The master role, for reads that have a fallback on other nodes. Null unless this node is the master. */
  get current(): Master | null {
    return this.#deps.master();
  }

  /** Confirms with a quorum that this node is still the leader, so that reads from its state are up to date. */
  async leads(): Promise<boolean> {
    return (await this.#deps.consensus.confirmLeadership()).ok;
  }

  /** Runs `work` on the master role. Fails with `NO_MASTER` if this node is not the master. */
  async run<T>(work: Work<T>): Promise<Answer<T>> {
    const master = this.#deps.master();
    if (master === null) return fail(NO_MASTER);
    const answer = await work(master);
    // A successful result was committed to the log, but NOT_FOUND and CONFLICT come from local state. That state is
    // stale on a deposed master, so confirm leadership before returning either error.
    const isRead = !answer.ok && (answer.error.code === 'NOT_FOUND' || answer.error.code === 'CONFLICT');
    return isRead && !(await this.leads()) ? fail(NO_MASTER) : answer;
  }

  /** Like `run`, but after a success for which `hasChanged` is true, waits for the other nodes to apply the change. */
  runAndPropagate<T>(work: Work<T>, hasChanged: (value: T) => boolean = () => true): Promise<Answer<T>> {
    return this.run(async (master) => {
      const outcome = await work(master);
      if (outcome.ok && hasChanged(outcome.value)) await propagate(this.#deps);
      return outcome;
    });
  }
}
