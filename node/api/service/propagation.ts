/**
 * Waits for a change to reach other nodes. Every node resolves names and tokens from its own copy of the state. A
 * deploy, a deletion or a change of a token therefore responds only when the reachable members and their gateways have
 * applied it, so that the client's next call sees it at any node.
 */
import { pause } from '../../base/lib/pause.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { Consensus } from '../../cluster/consensus/types.ts';
import type { Mesh } from '../../cluster/mesh/types.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { ApplyResult } from '../../cluster/state/types.ts';

const TIMEOUT_MS = 2_000;
const POLL_MS = 5;

export interface PropagationDependencies {
  readonly consensus: Pick<Consensus<ApplyResult>, 'status'>;
  readonly stateStore: Pick<StateStore, 'members'>;
  readonly mesh: Pick<Mesh, 'call'>;
}

export async function propagate({ consensus, stateStore, mesh }: PropagationDependencies): Promise<void> {
  const request = { type: 'await-applied', index: consensus.status().commitIndex } as const;
  await Promise.all(stateStore.members().map(({ id }) => mesh.call(id, request, { timeoutMs: TIMEOUT_MS })));
}

export async function awaitApplied(
  index: number,
  { consensus, clock }: Pick<PropagationDependencies, 'consensus'> & { readonly clock: Clock },
): Promise<void> {
  for (
    let waitedMs = 0;
    waitedMs < TIMEOUT_MS && consensus.status().appliedIndex < index;
    waitedMs += POLL_MS
  )
    await pause(clock, POLL_MS);
}
