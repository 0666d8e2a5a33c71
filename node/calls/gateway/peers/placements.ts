/** The entry daemon's side of the calls that a gateway sends to other nodes by itself: it says where a function runs. */
import { isDeepStrictEqual } from 'node:util';
import type { BudgetBlock } from '../../../../protocols/schema/budget.ts';
import type { Cancel } from '../../../base/lib/ports.ts';
import type { GatewayCalls } from '../../routing/gateway-calls.ts';
import type { Policy } from '../../routing/policy.ts';

export interface RemotePlacement {
  readonly records: readonly BudgetBlock[];
  readonly policy: Policy;
}

/** `unwatch` answers the last placement, once the gateway's calls of the version have ended. */
export type FromRouter =
  { readonly type: 'watch'; readonly taskId: string } | { readonly type: 'unwatch'; readonly taskId: string };

/** With a null placement, the gateway must leave new calls to the daemon. */
export interface ToRouter {
  readonly type: 'placement';
  readonly taskId: string;
  readonly placement: RemotePlacement | null | 'last';
}

interface Dependencies {
  readonly gatewayCalls: Pick<GatewayCalls, 'remotePlacement' | 'beginSending' | 'onMoved'>;
  readonly send: (message: ToRouter) => void;
}

export class Placements {
  readonly #deps: Dependencies;
  readonly #watched = new Map<string, { sent: ToRouter['placement']; endSending?: Cancel }>();
  #stopListening: Cancel | undefined;

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  receive({ type, taskId }: FromRouter): void {
    this.#watched.get(taskId)?.endSending?.();
    if (type === 'unwatch') return void this.#watched.delete(taskId);
    this.#stopListening ??= this.#deps.gatewayCalls.onMoved((taskIds) => {
      for (const each of taskIds ?? this.#watched.keys()) this.#push(each);
    });
    this.#watched.set(taskId, { sent: null });
    this.#push(taskId);
  }

  close(): void {
    this.#stopListening?.();
    for (const taskId of this.#watched.keys()) this.receive({ type: 'unwatch', taskId });
  }

  #push(taskId: string): void {
    const { gatewayCalls, send } = this.#deps;
    const watched = this.#watched.get(taskId);
    if (watched === undefined || watched.sent === 'last') return;
    const placement = gatewayCalls.remotePlacement(taskId);
    if (isDeepStrictEqual(placement, watched.sent)) return;
    if (placement !== 'last') watched.endSending ??= gatewayCalls.beginSending();
    watched.sent = placement;
    send({ type: 'placement', taskId, placement });
  }
}
