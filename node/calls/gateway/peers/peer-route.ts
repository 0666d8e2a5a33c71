/**
 * Sends the calls of one busy function version to other nodes, while this node has no instance of it. The nodes are
 * chosen by the daemon's own balancer. A call waits here only for a moment: any real backlog goes to the daemon.
 */
import type { NodeId } from '../../../../protocols/schema/fields.ts';
import type { Call, ExecutedCall } from '../../../../protocols/schema/invocation.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import { Balancer, type Target } from '../../routing/balancer.ts';
import type { NodeLoads } from '../../routing/node-loads.ts';
import { RecentCalls } from '../../routing/recent-calls.ts';
import { mayQueue, WAIT_MS } from '../loans/local-route.ts';
import { linkKindOf, type PeerLinks } from './peer-links.ts';
import type { PeerCallGroup, PeerReport, Placement } from './placements.ts';

/** Calls whose latencies differ by less than about 4 % form one group. */
const STEPS_PER_DOUBLING = 16;
/** How many simultaneous calls are asked for at first. Later, twice the peak of the last period. */
const FEWEST_WANTED = 16;

export interface PeerRouteDependencies {
  readonly links: Pick<PeerLinks, 'want' | 'call'>;
  readonly nodeLoads: NodeLoads;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

interface Waiting {
  readonly call: Call;
  readonly sinceMs: number;
  readonly resolve: (result: ExecutedCall | null) => void;
}

export class PeerRoute {
  readonly #taskId: string;
  readonly #deps: PeerRouteDependencies;
  readonly #recent = new RecentCalls();
  readonly #balancer: Balancer;
  readonly #queue: Waiting[] = [];
  readonly #groups = new Map<string, { -readonly [Key in keyof PeerCallGroup]: PeerCallGroup[Key] }>();
  #nodes: readonly NodeId[] = [];
  #maxCalls = 0;
  #calls = 0;
  #period = { peak: 0, wayMs: 0, demandMs: 0 };
  #accountedAtMs = 0;

  constructor(taskId: string, dependencies: PeerRouteDependencies) {
    this.#taskId = taskId;
    this.#deps = dependencies;
    this.#balancer = new Balancer({ self: '', nodeLoads: dependencies.nodeLoads, recent: this.#recent });
  }

  follow(placement: Placement | null): void {
    this.#maxCalls = placement?.maxCalls ?? 0;
    if (placement !== null) {
      this.#nodes = [...new Set(placement.records.map(({ assignment }) => assignment.node))];
      this.#balancer.update(placement.records, placement.policy, 0);
    }
    this.#pump();
  }

  /** Resolves with null if the call has not started, and must be forwarded to the daemon. */
  invoke(call: Call): Promise<ExecutedCall | null> | null {
    const { links, clock } = this.#deps;
    const load = this.#calls + this.#queue.length + 1;
    this.#period.peak = Math.max(this.#period.peak, load);
    if (load > this.#maxCalls) return null;
    // Use links only if every node has one, because the others would get no calls.
    const kind = linkKindOf(call);
    if (this.#nodes.filter((node) => !links.want(node, kind)).length > 0) return null;
    return new Promise((resolve) => {
      this.#account();
      this.#queue.push({ call, sinceMs: clock.monotonicMs(), resolve });
      this.#pump();
      const slots = Math.max(1, this.#balancer.slots);
      if (!mayQueue(this.#queue.length, this.#recent.durationMs, slots)) this.#queue.pop()?.resolve(null);
    });
  }

  /** @param isBusy whether more calls are expected */
  report(isBusy: boolean): Omit<PeerReport, 'taskId' | 'tenant'> {
    this.#account();
    const { peak, wayMs, demandMs } = this.#period;
    const groups = [...this.#groups.values()];
    this.#groups.clear();
    this.#period = { peak: 0, wayMs: 0, demandMs: 0 };
    if (!isBusy) this.follow(null);
    return {
      groups,
      wayMs,
      demandMs,
      calls: this.#calls,
      wanted: isBusy ? Math.max(FEWEST_WANTED, 2 * peak) : 0,
    };
  }

  #pump(): void {
    const nowMs = this.#deps.clock.monotonicMs();
    for (let first = this.#queue[0]; first !== undefined; first = this.#queue[0]) {
      const isLeft = this.#calls >= this.#maxCalls || nowMs - first.sinceMs >= WAIT_MS.longest;
      const target = isLeft ? undefined : this.#balancer.acquire(nowMs);
      // Without a call in progress, no result will come that frees a slot.
      if (target === null && this.#calls > 0) return;
      this.#queue.shift();
      if (target) void this.#send(first, target);
      else first.resolve(null);
    }
  }

  async #send({ call, sinceMs, resolve }: Waiting, target: Target): Promise<void> {
    const { links } = this.#deps;
    const { chargedWays } = target;
    this.#calls += 1;
    const result = await links.call(target.node, this.#taskId, call);
    const nowMs = this.#account();
    this.#calls -= 1;
    this.#balancer.release(target, result, nowMs);
    if (result.type !== 'not-started') {
      this.#period.wayMs += result.durationMs * chargedWays;
      this.#count(result, (call.stream?.beganAtMs ?? nowMs) - sinceMs);
    }
    this.#pump();
    resolve(result.type === 'not-started' ? null : result);
  }

  #count({ type, durationMs, cache, coldStartMs, timing }: ExecutedCall, latencyMs: number): void {
    const step = Math.round(STEPS_PER_DOUBLING * Math.log2(latencyMs + 1e-3));
    // A sampled call is a group of its own.
    const key = timing
      ? `sample ${this.#groups.size}`
      : `${step} ${type} ${cache?.class} ${cache?.ways} ${cache?.enforcement} ${cache?.timeShared} ${coldStartMs}`;
    const group = this.#groups.get(key);
    if (group === undefined) {
      const rest = {
        ...(cache && { cache }),
        ...(coldStartMs !== undefined && { coldStartMs }),
        ...(timing && { timing }),
      };
      this.#groups.set(key, { type, durationMs, latencyMs, count: 1, ...rest });
    } else {
      group.latencyMs += (latencyMs - group.latencyMs) / ++group.count;
      group.durationMs += (durationMs - group.durationMs) / group.count;
    }
  }

  #account(): number {
    const nowMs = this.#deps.clock.monotonicMs();
    this.#period.demandMs += (this.#calls + this.#queue.length) * (nowMs - this.#accountedAtMs);
    this.#accountedAtMs = nowMs;
    return nowMs;
  }
}
