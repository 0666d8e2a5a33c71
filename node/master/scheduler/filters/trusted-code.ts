/** Keeps untrusted work off the nodes that cannot make a sandbox. */
import type { CapacityNotice } from '../../../../protocols/schema/capacity.ts';
import { isTrusted, SANDBOX_REMEDY, TRUSTED_ONLY } from '../../../../protocols/schema/trust.ts';
import type { NodeId } from '../../../cluster/consensus/types.ts';
import type { StateStore } from '../../../cluster/state/state-store.ts';
import type { Demand } from '../demand.ts';
import type { Filter } from '../types.ts';
import { excluding } from './basic.ts';

const NONE: ReadonlySet<NodeId> = new Set();

export class TrustedOnlyNodes {
  readonly #stateStore: Pick<StateStore, 'task'>;
  readonly #nodes = new Set<NodeId>();

  constructor({ stateStore }: { readonly stateStore: Pick<StateStore, 'task'> }) {
    this.#stateStore = stateStore;
  }

  heard({ node, trustedOnly }: Pick<CapacityNotice, 'node' | 'trustedOnly'>): void {
    if (trustedOnly) this.#nodes.add(node);
    else this.#nodes.delete(node);
  }

  /** The nodes that would refuse the demand. */
  refusing(demand: Demand): ReadonlySet<NodeId> {
    if (this.#nodes.size === 0) return NONE;
    return isTrusted(demand) && isTrusted(this.#stateStore.task(demand.taskId) ?? {}) ? NONE : this.#nodes;
  }
}

export const trustedCode: Filter = {
  kind: 'static',
  code: 'no-sandbox',
  text: 'had no sandbox',
  waitText: `${TRUSTED_ONLY}; ${SANDBOX_REMEDY}`,
  isSelective: true,
  key: () => 'untrusted',
  create: ({ trustedOnly }) =>
    trustedOnly ? { prepare: (demand) => excluding(trustedOnly.refusing(demand)) } : null,
};
