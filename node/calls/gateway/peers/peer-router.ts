/** Keeps a `PeerRoute` for each function version whose calls a gateway would otherwise often forward to the daemon. */
import type { Call, ExecutedCall } from '../../../../protocols/schema/invocation.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import { tenantOf } from '../../../../protocols/schema/tenant.ts';
import { reportPeriodMs } from '../call-groups.ts';
import { PeerRoute, type PeerRouteDependencies } from './peer-route.ts';
import type { PeerReport, Placement } from './placements.ts';

/** A version is busy from its second call within this time, and until it has had none for this long. */
export const BUSY_MS = 1000;

interface Dependencies extends PeerRouteDependencies {
  readonly review: (report: PeerReport) => Promise<Placement | null>;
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

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  /** Whether the version is known to run only on other nodes. */
  isPlaced(taskId: string): boolean {
    return this.#routes.get(taskId)?.route?.isPlaced === true;
  }

  /** Returns or resolves with null if the call has not started, and must be forwarded to the daemon. */
  invoke(task: Task, call: Call): Promise<ExecutedCall | null> | null {
    const calledAtMs = this.#deps.clock.monotonicMs();
    const routed = this.#routes.get(task.id);
    if (routed === undefined) {
      const first = { route: null, reviewedAtMs: Number.NEGATIVE_INFINITY, isReviewing: false };
      this.#routes.set(task.id, { ...first, tenant: tenantOf(task), calledAtMs });
      return null;
    }
    routed.calledAtMs = calledAtMs;
    routed.route ??= new PeerRoute(task.id, this.#deps);
    return routed.route.invoke(call);
  }

  /**
   * Reports to the daemon, and renews the placements. Call this every REPORT_MS.
   * @param isLast whether the gateway is about to exit
   */
  report(isLast = false): void {
    const nowMs = this.#deps.clock.monotonicMs();
    const sinceMs = nowMs - reportPeriodMs(this.#routes.size);
    for (const [taskId, routed] of this.#routes) {
      const { route, calledAtMs, reviewedAtMs, isReviewing } = routed;
      const isBusy = !isLast && nowMs - calledAtMs < BUSY_MS;
      if (route === null && !isBusy) this.#routes.delete(taskId);
      if (route === null || !(isLast || (!isReviewing && (reviewedAtMs <= sinceMs || route.isShort))))
        continue;
      routed.reviewedAtMs = nowMs;
      void this.#review(taskId, routed, route.report(isBusy));
    }
  }

  async #review(
    taskId: string,
    routed: Routed,
    report: Omit<PeerReport, 'taskId' | 'tenant'>,
  ): Promise<void> {
    if (report.calls + report.wanted === 0) this.#routes.delete(taskId);
    routed.isReviewing = true;
    const placement = await this.#deps.review({ ...report, taskId, tenant: routed.tenant }).catch(() => null);
    routed.route?.follow(placement);
    routed.isReviewing = false;
  }
}
