/** Reports that the daemon's file descriptors have run out, which makes unrelated operations fail or wait. */
import { AFTERMATH_MS } from '../../protocols/schema/problem-codes.ts';
import { PeriodicService } from '../base/lib/periodic.ts';
import type { Clock, Logger } from '../base/lib/ports.ts';

const PERIOD_MS = 1000;
const SHORTAGE = "file descriptors have run out: raise the node's limit on open files";

export interface DescriptorWatchDependencies {
  readonly lacksDescriptors: () => boolean;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class DescriptorWatch extends PeriodicService {
  readonly #deps: DescriptorWatchDependencies;
  #isShort = false;
  #shortAtMs = Number.NEGATIVE_INFINITY;

  constructor(dependencies: DescriptorWatchDependencies) {
    super(dependencies.clock, PERIOD_MS);
    this.#deps = dependencies;
  }

  get healthWarning(): string | null {
    return this.#deps.clock.monotonicMs() - this.#shortAtMs < AFTERMATH_MS ? `its ${SHORTAGE}` : null;
  }

  protected tick(): void {
    const { lacksDescriptors, clock, logger } = this.#deps;
    const wasShort = this.#isShort;
    this.#isShort = lacksDescriptors();
    if (this.#isShort) this.#shortAtMs = clock.monotonicMs();
    if (this.#isShort && !wasShort) logger.error({}, SHORTAGE);
    if (wasShort && !this.#isShort) logger.info({}, 'file descriptors are available again');
  }
}
