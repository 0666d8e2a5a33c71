/**
 * The entry daemon's side of the calls that a gateway sends to other nodes: it says where a function runs, and records
 * those calls as its own router would.
 */
import type { BudgetBlock } from '../../../../protocols/schema/budget.ts';
import type { Cancel } from '../../../base/lib/ports.ts';
import { type ConnectionShares, holderOf } from '../../http/connection-shares.ts';
import type { GatewayCalls } from '../../routing/gateway-calls.ts';
import type { Invocations } from '../../routing/invocations.ts';
import type { Policy } from '../../routing/policy.ts';
import type { CallGroup } from '../../routing/types.ts';

/** The most calls of one function version that a gateway may have on other nodes at once. */
export const MAX_PEER_CALLS = 64;

/** What a gateway has done since its previous report for a function version. */
export interface PeerReport {
  readonly taskId: string;
  readonly tenant: string;
  readonly groups: readonly CallGroup[];
  readonly wayMs: number;
  /** The time that calls have spent waiting or in progress. */
  readonly demandMs: number;
  /** How many calls are in progress, and how many the gateway wants to have at once. Both are 0 in a last report. */
  readonly calls: number;
  readonly wanted: number;
}

/** The reply to a report. It is valid until the next reply. */
export interface Placement {
  readonly records: readonly BudgetBlock[];
  readonly policy: Policy;
  readonly maxCalls: number;
}

export interface PlacementDependencies {
  readonly invocations: Pick<Invocations, 'resolveId'>;
  readonly gatewayCalls: Pick<GatewayCalls, 'remotePlacement' | 'beginSending' | 'recordSent'>;
  readonly shares: Pick<ConnectionShares, 'takeSpare'>;
  readonly onCalls: (count: number) => void;
}

interface OpenPlacement {
  readonly task: Parameters<typeof holderOf>[0];
  readonly shares: Cancel[];
  /** Set while the gateway has calls on other nodes, or may send some. */
  endSending?: Cancel | undefined;
}

function endSending(open: OpenPlacement): void {
  open.endSending?.();
  open.endSending = undefined;
}

export class Placements {
  readonly #deps: PlacementDependencies;
  /** By task id. Each call that the gateway may send counts against the function's share of the connections. */
  readonly #open = new Map<string, OpenPlacement>();

  constructor(dependencies: PlacementDependencies) {
    this.#deps = dependencies;
  }

  /** Returns null if the gateway must leave new calls to the daemon. */
  review({ taskId, tenant, groups, wayMs, demandMs, calls, wanted }: PeerReport): Placement | null {
    const { invocations, gatewayCalls, shares, onCalls } = this.#deps;
    const found = invocations.resolveId(taskId, tenant);
    const open: OpenPlacement | undefined =
      this.#open.get(taskId) ?? (found.ok ? { task: found.value, shares: [] } : undefined);
    if (open === undefined) return null;
    const { task } = open;
    for (const { count } of groups) onCalls(count);
    if (demandMs > 0) gatewayCalls.recordSent(task, groups, { wayMs, demandMs });
    const placement = found.ok && wanted > 0 ? gatewayCalls.remotePlacement(task) : null;
    const needed = Math.max(calls, placement === null ? 0 : Math.min(MAX_PEER_CALLS, wanted));
    for (const release of open.shares.splice(needed)) release();
    while (open.shares.length < needed) {
      const release = shares.takeSpare(holderOf(task));
      if (release === null) break;
      open.shares.push(release);
    }
    if (needed > 0) open.endSending ??= gatewayCalls.beginSending();
    else endSending(open);
    if (calls + wanted === 0) this.#open.delete(taskId);
    else this.#open.set(taskId, open);
    return placement && { ...placement, maxCalls: open.shares.length };
  }

  close(): void {
    for (const open of this.#open.values()) {
      for (const release of open.shares) release();
      endSending(open);
    }
    this.#open.clear();
  }
}
