/** The entry daemon's side of the calls that a gateway sends to other nodes by itself: it says where a function runs. */
import type { BudgetBlock } from '../../../../protocols/schema/budget.ts';
import type { Cancel } from '../../../base/lib/ports.ts';
import type { GatewayCalls } from '../../routing/gateway-calls.ts';
import type { Invocations } from '../../routing/invocations.ts';
import type { Policy } from '../../routing/policy.ts';

export interface PeerReport {
  readonly taskId: string;
  readonly tenant: string;
  /** How many calls are in progress on other nodes. */
  readonly calls: number;
  /** Whether more calls are expected. */
  readonly isBusy: boolean;
}

/** The reply to a report. It is valid until the next reply. */
export interface RemotePlacement {
  readonly records: readonly BudgetBlock[];
  readonly policy: Policy;
}

export interface PlacementDependencies {
  readonly invocations: Pick<Invocations, 'resolveId'>;
  readonly gatewayCalls: Pick<GatewayCalls, 'remotePlacement' | 'beginSending'>;
}

export class Placements {
  readonly #deps: PlacementDependencies;
  /** The versions of which the gateway has calls on other nodes, or may send some. */
  readonly #sending = new Map<string, Cancel>();

  constructor(dependencies: PlacementDependencies) {
    this.#deps = dependencies;
  }

  /** Returns null if the gateway must leave new calls to the daemon. */
  review({ taskId, tenant, calls, isBusy }: PeerReport): RemotePlacement | null {
    const { invocations, gatewayCalls } = this.#deps;
    const found = invocations.resolveId(taskId, tenant);
    const placement = found.ok && isBusy ? gatewayCalls.remotePlacement(found.value) : null;
    this.#sending.get(taskId)?.();
    if (placement === null && calls === 0) this.#sending.delete(taskId);
    else this.#sending.set(taskId, gatewayCalls.beginSending());
    return placement;
  }

  close(): void {
    for (const endSending of this.#sending.values()) endSending();
    this.#sending.clear();
  }
}
