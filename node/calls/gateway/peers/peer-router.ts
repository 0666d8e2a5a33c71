/** Keeps a `PeerRoute` for each function version whose calls the daemon has recently sent to other nodes. */

import type { Call, ExecutedCall } from '../../../../protocols/schema/invocation.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import { tenantOf } from '../../../../protocols/schema/tenant.ts';
import type { Cancel, Clock } from '../../../base/lib/ports.ts';
import { TenantPool } from '../../../base/lib/tenant-shares.ts';
import { CALLS_PER_REPORT, LONGEST_REPORT_MS, reportPeriodMs } from '../call-groups.ts';
import { PeerRoute, type PeerRouteDependencies } from './peer-route.ts';
import type { PeerReport, RemotePlacement } from './placements.ts';

/** A version is busy until it has had no call on another node for this long. */
export const BUSY_MS = 10_000;
/** Each route costs the daemon a review twice a second. The calls of versions beyond a tenant's share queue there. */
export const MAX_ROUTES = 512;

interface Dependencies extends PeerRouteDependencies {
  readonly review: (report: PeerReport) => Promise<RemotePlacement | null>;
  readonly clock: Pick<Clock, 'monotonicMs' | 'after' | 'every'>;
}

interface Routed {
  readonly route: PeerRoute;
  readonly tenant: string;
  calledAtMs: number;
  reviewedAtMs: number;
  callsSinceReview: number;
  isReviewing: boolean;
}

export class PeerRouter {
  readonly #deps: Dependencies;
  readonly #routes = new Map<string, Routed>();
  readonly #shares = new TenantPool(MAX_ROUTES);
  #cancelReports: Cancel | null = null;

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  /** Whether the version is known to run only on other nodes. */
  isPlaced(taskId: string): boolean {
    return this.#routes.get(taskId)?.route.isPlaced === true;
  }

  /** Call this when the daemon has sent a ticket of the version to another node. */
  noteSent(task: Task): void {
    const routed = this.#routes.get(task.id) ?? this.#add(task);
    if (routed !== null) routed.calledAtMs = this.#deps.clock.monotonicMs();
  }

  /** Returns or resolves with null if the call has not started, and must queue in the daemon. */
  invoke(task: Task, call: Call, isAbandoned?: () => boolean): Promise<ExecutedCall | null> | null {
    const routed = this.#routes.get(task.id);
    if (routed === undefined) return null;
    const nowMs = this.#deps.clock.monotonicMs();
    const isDue = nowMs - routed.reviewedAtMs >= reportPeriodMs(this.#routes.size) && !routed.isReviewing;
    if (routed.route.isPlaced) routed.calledAtMs = nowMs;
    if (++routed.callsSinceReview >= CALLS_PER_REPORT && isDue) void this.#review(task.id, routed, true);
    return routed.route.invoke(call, isAbandoned);
  }

  /**
   * Reports to the daemon, and renews the placements.
   * @param isLast whether the gateway is about to exit
   */
  report(isLast = false): void {
    const nowMs = this.#deps.clock.monotonicMs();
    for (const [taskId, routed] of this.#routes) {
      const isBusy = !isLast && nowMs - routed.calledAtMs < BUSY_MS;
      if (!isBusy) routed.route.follow(null);
      if (isLast || !routed.isReviewing) void this.#review(taskId, routed, isBusy);
    }
    if (!isLast && this.#routes.size > 0) return;
    this.#cancelReports?.();
    this.#cancelReports = null;
  }

  #add(task: Task): Routed | null {
    const tenant = tenantOf(task);
    if (this.#shares.remaining(tenant) <= 0) return null;
    this.#shares.add(tenant, 1);
    const routed = {
      route: new PeerRoute(task, this.#deps),
      tenant,
      calledAtMs: 0,
      reviewedAtMs: Number.NEGATIVE_INFINITY,
      callsSinceReview: 0,
      isReviewing: false,
    };
    this.#cancelReports ??= this.#deps.clock.every(LONGEST_REPORT_MS, () => this.report());
    this.#routes.set(task.id, routed);
    return routed;
  }

  async #review(taskId: string, routed: Routed, isBusy: boolean): Promise<void> {
    const { route, tenant } = routed;
    if (route.calls === 0 && !isBusy && this.#routes.delete(taskId)) this.#shares.add(tenant, -1);
    routed.isReviewing = true;
    routed.reviewedAtMs = this.#deps.clock.monotonicMs();
    routed.callsSinceReview = 0;
    route.follow(await this.#deps.review({ taskId, tenant, calls: route.calls, isBusy }).catch(() => null));
    routed.isReviewing = false;
  }
}
