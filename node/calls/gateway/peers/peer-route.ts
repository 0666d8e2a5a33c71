/**
 * Sends the calls of one function version to other nodes, while this node has no instance of it. The nodes are chosen
 * by the daemon's own balancer.
 */
import type { NodeId } from '../../../../protocols/schema/fields.ts';
import type { Call, ExecutedCall } from '../../../../protocols/schema/invocation.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import type { QueuedCall } from '../../queue/call-queue.ts';
import { Balancer, type Host } from '../../routing/balancer.ts';
import type { NodeLinks } from '../../routing/node-links.ts';
import type { NodeLoads } from '../../routing/node-loads.ts';
import { RecentCalls } from '../../routing/recent-calls.ts';
import { CallGroups } from '../call-groups.ts';
import { ShortQueue, type Supply } from '../short-queue.ts';
import { linkKindOf, type PeerLinks } from './peer-links.ts';
import type { PeerReport, Placement } from './placements.ts';

/** A route asks for twice its recent peak of simultaneous calls, and at least for this many. */
export const FEWEST_WANTED = 4;

export interface PeerRouteDependencies {
  readonly links: Pick<PeerLinks, 'want'>;
  readonly nodes: Pick<NodeLinks, 'call'>;
  readonly nodeLoads: NodeLoads;
  readonly clock: Pick<Clock, 'monotonicMs' | 'after'>;
}

export class PeerRoute {
  readonly #taskId: string;
  readonly #deps: PeerRouteDependencies;
  readonly #balancer: Balancer;
  readonly #queue: ShortQueue;
  readonly #groups = new CallGroups();
  #nodes: readonly NodeId[] = [];
  #maxCalls = 0;
  #calls = 0;
  #period = { peak: 0, wayMs: 0, demandMs: 0 };
  #accountedAtMs = 0;

  constructor(taskId: string, dependencies: PeerRouteDependencies) {
    const { nodeLoads, clock } = dependencies;
    this.#taskId = taskId;
    this.#deps = dependencies;
    this.#balancer = new Balancer({ self: '', nodeLoads, recent: new RecentCalls() });
    this.#queue = new ShortQueue({
      acquire: () => this.#acquire(),
      // Without a call in progress, no result will come that frees a slot.
      expectSlots: () => (this.#calls === 0 ? 0 : Math.max(1, this.#balancer.slots)),
      clock,
    });
  }

  get isPlaced(): boolean {
    return this.#maxCalls > 0;
  }

  /** Whether calls went to the daemon because the placement allows too few at once. */
  get isShort(): boolean {
    return this.isPlaced && this.#period.peak > this.#maxCalls;
  }

  follow(placement: Placement | null): void {
    this.#maxCalls = placement?.maxCalls ?? 0;
    if (placement === null) this.#queue.forwardAll();
    else {
      this.#nodes = [...new Set(placement.records.map(({ assignment }) => assignment.node))];
      this.#balancer.update(placement.records, placement.policy, 0);
      this.#queue.dispatch();
    }
  }

  /** Returns or resolves with null if the call has not started, and must be forwarded to the daemon. */
  invoke(call: Call): Promise<ExecutedCall | null> | null {
    const load = this.#calls + this.#queue.length + 1;
    this.#period.peak = Math.max(this.#period.peak, load);
    if (load > this.#maxCalls) return null;
    // Use links only if every node has one, because the others would get no calls.
    const kind = linkKindOf(call);
    if (this.#nodes.filter((node) => !this.#deps.links.want(node, kind)).length > 0) return null;
    this.#account();
    return this.#queue.invoke(call);
  }

  /** @param isBusy whether more calls are expected */
  report(isBusy: boolean): Omit<PeerReport, 'taskId' | 'tenant'> {
    this.#account();
    const { peak, wayMs, demandMs } = this.#period;
    const wanted = isBusy ? Math.max(FEWEST_WANTED, 2 * peak) : 0;
    this.#period = { peak: 0, wayMs: 0, demandMs: 0 };
    if (!isBusy) this.follow(null);
    return { groups: this.#groups.take(), wayMs, demandMs, calls: this.#calls, wanted };
  }

  #acquire(): ReturnType<Supply['acquire']> {
    const host = this.#calls < this.#maxCalls ? this.#balancer.acquire(this.#deps.clock.monotonicMs()) : null;
    return host && ((queued) => this.#send(queued, host));
  }

  async #send({ call, sinceMs }: QueuedCall, host: Host): Promise<ExecutedCall | null> {
    const { chargedWays } = host;
    this.#calls += 1;
    const result = await this.#deps.nodes.call(host, this.#taskId, call);
    const nowMs = this.#account();
    this.#calls -= 1;
    this.#balancer.release(host, result, nowMs);
    if (result.type === 'not-started') return null;
    this.#period.wayMs += result.durationMs * chargedWays;
    this.#groups.add(result, (call.stream?.beganAtMs ?? nowMs) - sinceMs);
    return result;
  }

  #account(): number {
    const nowMs = this.#deps.clock.monotonicMs();
    this.#period.demandMs += (this.#calls + this.#queue.length) * (nowMs - this.#accountedAtMs);
    this.#accountedAtMs = nowMs;
    return nowMs;
  }
}
