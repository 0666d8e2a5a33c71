/**
 * Searches the join targets again when this node has no master and some members are disconnected. If all machines get
 * new addresses at once, as containers can, every stored address is stale but the DNS name still works. A node that
 * finds the master reports its new address, which the log then replicates to all members.
 */

import { PeriodicService } from '../../base/lib/periodic.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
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

export class PeerRediscovery extends PeriodicService {
  readonly #deps: PeerRediscoveryDependencies;
  #searching = false;

  constructor(dependencies: PeerRediscoveryDependencies) {
    super(dependencies.clock, SEARCH_PERIOD_MS);
    this.#deps = dependencies;
  }

  protected async tick(): Promise<void> {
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
