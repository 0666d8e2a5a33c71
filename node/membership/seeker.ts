/**
 * A member that hears no master, and has lost some of the others, looks for them where it was told to join: when machines
 * get new addresses all at once, as containers do, nobody's table leads to anybody any more, but the name still does. Who
 * has found a master tells it its own address, and is known to all again.
 */
import type { ConsensusStatus } from '../consensus/types.ts';
import type { Cancel, Clock, Logger } from '../lib/ports.ts';
import type { Mesh } from '../mesh/types.ts';
import type { Discovery } from './discovery.ts';

const LOOK_PERIOD_MS = 5_000;

export interface SeekerDependencies {
  readonly mesh: Pick<Mesh, 'peers' | 'reach'>;
  readonly consensus: { status(): Pick<ConsensusStatus, 'leader'> };
  readonly discovery: Pick<Discovery, 'find'>;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class Seeker {
  readonly #deps: SeekerDependencies;
  #stop: Cancel = () => {};
  #looking = false;

  constructor(dependencies: SeekerDependencies) {
    this.#deps = dependencies;
  }

  start(): void {
    this.#stop = this.#deps.clock.every(LOOK_PERIOD_MS, () => void this.#look());
  }

  stop(): void {
    this.#stop();
  }

  async #look(): Promise<void> {
    if (this.#looking || !this.#isLost()) return;
    this.#looking = true;
    try {
      for (const { target } of await this.#deps.discovery.find()) {
        if (!this.#isLost()) return;
        const reached = await this.#deps.mesh.reach(target);
        this.#deps.logger.debug({ target, reached }, 'searched for lost members');
      }
    } finally {
      this.#looking = false;
    }
  }

  #isLost(): boolean {
    const { mesh, consensus } = this.#deps;
    return consensus.status().leader === null && mesh.peers().some(({ connected }) => !connected);
  }
}
