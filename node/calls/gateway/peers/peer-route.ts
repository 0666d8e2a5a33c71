/**
 * Sends the calls of one function version to other nodes, while this node has no instance of it. The nodes are chosen
 * by the daemon's own balancer.
 */

import type { NodeId } from '../../../../protocols/schema/fields.ts';
import type { Call, ExecutedCall } from '../../../../protocols/schema/invocation.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import type { Payer } from '../../entries/control.ts';
import { payerOf } from '../../entries/control.ts';
import { Balancer, type Host } from '../../routing/balancer.ts';
import type { NodeLoads } from '../../routing/node-loads.ts';
import { RecentCalls } from '../../routing/recent-calls.ts';
import { linkKindOf } from '../call-links.ts';
import type { Reports } from '../child/reports.ts';
import { ShortQueue, type Supply } from '../short-queue.ts';
import type { PeerLinks } from './peer-links.ts';
import type { ToRouter } from './placements.ts';

/** The most calls of one function version that a gateway sends by itself at once. The others queue in the daemon. */
export const MAX_PEER_CALLS = 64;

export interface PeerRouteDependencies {
  readonly links: Pick<PeerLinks, 'want' | 'call'>;
  readonly reports: Pick<Reports, 'of'>;
  readonly nodeLoads: NodeLoads;
  readonly clock: Pick<Clock, 'monotonicMs' | 'after'>;
}

interface Dependencies extends PeerRouteDependencies {
  /** Called when the route has had its last placement, and has no call left. */
  readonly onEnd: () => void;
}

export class PeerRoute {
  readonly #taskId: string;
  readonly #payer: Payer;
  readonly #deps: Dependencies;
  readonly #balancer: Balancer;
  readonly #queue: ShortQueue;

  #nodes: readonly NodeId[] = [];
  isPlaced = false;
  #isEnding = false;
  #calls = 0;

  constructor(task: Task, dependencies: Dependencies) {
    const { nodeLoads, clock } = dependencies;
    this.#taskId = task.id;
    this.#payer = payerOf(task);
    this.#deps = dependencies;
    this.#balancer = new Balancer({ self: '', nodeLoads, recent: new RecentCalls() });
    this.#queue = new ShortQueue({
      acquire: () => this.#acquire(),
      // Without a call in progress, no result will come that frees a slot.
      expectSlots: () => (this.#calls === 0 ? 0 : Math.max(1, this.#balancer.slots)),
      clock,
    });
  }

  follow(placement: ToRouter['placement']): void {
    this.#isEnding = placement === 'last';
    this.isPlaced = placement !== null && !this.#isEnding;
    if (this.#isEnding && this.#calls === 0) this.#deps.onEnd();
    if (placement === null || placement === 'last') this.#queue.forwardAll();
    else {
      this.#nodes = [...new Set(placement.records.map(({ assignment }) => assignment.node))];
      this.#balancer.update(placement.records, placement.policy, 0);
      this.#queue.dispatch();
    }
  }

  /** Returns or resolves with null if the call has not started, and must queue in the daemon. */
  invoke(call: Call, isAbandoned?: () => boolean): Promise<ExecutedCall | null> | null {
    if (!this.isPlaced || this.#calls + this.#queue.length >= MAX_PEER_CALLS) return null;
    // Use links only if every node has one, because the others would get no calls.
    const kind = linkKindOf(call);
    if (this.#nodes.filter((node) => this.#deps.links.want(node, kind, this.#payer) !== true).length > 0)
      return null;
    return this.#queue.invoke(call, isAbandoned);
  }

  #acquire(): ReturnType<Supply['acquire']> {
    const host = this.isPlaced ? this.#balancer.acquire(this.#deps.clock.monotonicMs()) : null;
    return host && ((call) => this.#send(call, host));
  }

  async #send(call: Call, host: Host): Promise<ExecutedCall | null> {
    const { chargedWays } = host;
    this.#calls += 1;
    const result = await this.#deps.links.call(host, this.#payer, this.#taskId, call);
    if (--this.#calls === 0 && this.#isEnding) this.#deps.onEnd();
    this.#balancer.release(host, result, this.#deps.clock.monotonicMs());
    if (result.type === 'not-started') return null;
    const { remote } = this.#deps.reports.of(this.#taskId);
    remote.callMs += result.durationMs;
    remote.wayMs += result.durationMs * chargedWays;
    return result;
  }
}
