/** Keeps a `PeerRoute` for each function version whose calls a gateway would otherwise often queue in the daemon. */

import type { Call, ExecutedCall } from '../../../../protocols/schema/invocation.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import { tenantOf } from '../../../../protocols/schema/tenant.ts';
import type { Cancel, Clock } from '../../../base/lib/ports.ts';
import { REPORT_MS, reportPeriodMs } from '../call-groups.ts';
import { PeerRoute, type PeerRouteDependencies } from './peer-route.ts';
import type { PeerReport, Placement } from './placements.ts';

/** A version is busy from its second call within this time, and until it has had none for this long. */
export const BUSY_MS = 1000;

interface Dependencies extends PeerRouteDependencies {
  readonly review: (report: PeerReport) => Promise<Placement | null>;
  readonly clock: Pick<Clock, 'monotonicMs' | 'after' | 'every'>;
}

interface Routed {
  /** Null until the version is busy. */
  route: PeerRoute | null;
  readonly tenant: string;
  calledAtMs: number;
  reviewedAtMs: number;
  isReviewing: boolean;
}

export class PeerRouter {
  readonly #deps: Dependencies;
  readonly #routes = new Map<string, Routed>();
  #cancelReports: Cancel | null = null;

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  /** Whether the version is known to run only on other nodes. */
  isPlaced(taskId: string): boolean {
    return this.#routes.get(taskId)?.route?.isPlaced === true;
  }

  /** Returns or resolves with null if the call has not started, and must queue in the daemon. */
  invoke(task: Task, call: Call, isAbandoned?: () => boolean): Promise<ExecutedCall | null> | null {
    const calledAtMs = this.#deps.clock.monotonicMs();
    const routed = this.#routes.get(task.id);
    if (routed === undefined) {
      this.#cancelReports ??= this.#deps.clock.every(REPORT_MS, () => this.report());
      const first = { route: null, reviewedAtMs: Number.NEGATIVE_INFINITY, isReviewing: false };
      this.#routes.set(task.id, { ...first, tenant: tenantOf(task), calledAtMs });
      return null;
    }
    routed.calledAtMs = calledAtMs;
    routed.route ??= new PeerRoute(task, this.#deps);
    return routed.route.invoke(call, isAbandoned);
  }

  /**
   * Reports to the daemon, and renews the placements.
   * @param isLast whether the gateway is about to exit
   */
  report(isLast = false): void {
    const nowMs = this.#deps.clock.monotonicMs();
    const sinceMs = nowMs - reportPeriodMs(this.#routes.size);
    for (const [taskId, routed] of this.#routes) {
      const { route, calledAtMs, reviewedAtMs, isReviewing } = routed;
      const isBusy = !isLast && nowMs - calledAtMs < BUSY_MS;
      if (route === null && !isBusy) this.#routes.delete(taskId);
      if (route === null || !(isLast || (!isReviewing && reviewedAtMs <= sinceMs))) continue;
      routed.reviewedAtMs = nowMs;
      if (!isBusy) route.follow(null);
      void this.#review(taskId, routed, { calls: route.calls, isBusy });
    }
    if (!isLast && this.#routes.size > 0) return;
    this.#cancelReports?.();
    this.#cancelReports = null;
  }

  async #review(
    taskId: string,
    routed: Routed,
    report: Omit<PeerReport, 'taskId' | 'tenant'>,
  ): Promise<void> {
    if (report.calls === 0 && !report.isBusy) this.#routes.delete(taskId);
    routed.isReviewing = true;
    const placement = await this.#deps.review({ ...report, taskId, tenant: routed.tenant }).catch(() => null);
    routed.route?.follow(placement);
    routed.isReviewing = false;
  }
}
