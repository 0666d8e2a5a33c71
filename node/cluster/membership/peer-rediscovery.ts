/**
 * Searches the join targets again when this node has no master and some members are disconnected. If all machines get
 * new addresses at once, as containers can, every stored address is stale but the DNS name still works. A node that
 * finds the master reports its new address, which the log then replicates to all members.
 */

import type { Cancel, Clock, Logger } from '../../base/lib/ports.ts';
import type { ConsensusStatus } from '../consensus/types.ts';
import type { Mesh } from '../mesh/types.ts';
import type { Discovery } from './discovery.ts';

const SEARCH_PERIOD_MS = 5_000;

export interface PeerRediscoveryDependencies {
  readonly mesh: Pick<Mesh, 'reach'> & { peers(): readonly { readonly connected: boolean }[] };
  readonly consensus: { status(): Pick<ConsensusStatus, 'leader'> };
  readonly discovery: Pick<Discovery, 'find'>;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class PeerRediscovery {
  readonly #deps: PeerRediscoveryDependencies;
  #stop: Cancel = () => {};
  #searching = false;

  constructor(dependencies: PeerRediscoveryDependencies) {
    this.#deps = dependencies;
  }

  start(): void {
    this.#stop = this.#deps.clock.every(SEARCH_PERIOD_MS, () => void this.#search());
  }

  stop(): void {
    this.#stop();
  }

  async #search(): Promise<void> {
    if (this.#searching || !this.#isLost()) return;
    this.#searching = true;
    try {
      for (const { target } of await this.#deps.discovery.find()) {
        if (!this.#isLost()) return;
        const reached = await this.#deps.mesh.reach(target);
        this.#deps.logger.debug({ target, reached }, 'searched for lost members');
      }
    } finally {
      this.#searching = false;
    }
  }

  #isLost(): boolean {
    const { mesh, consensus } = this.#deps;
    return consensus.status().leader === null && mesh.peers().some(({ connected }) => !connected);
  }
}
