/** Keeps a `PeerRoute` for each function version whose calls a gateway would otherwise often forward to the daemon. */
import type { Call, ExecutedCall } from '../../../../protocols/schema/invocation.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import { tenantOf } from '../../../../protocols/schema/tenant.ts';
import { PeerRoute, type PeerRouteDependencies } from './peer-route.ts';
import type { PeerReport, Placement } from './placements.ts';

/** A version is busy for `forMs` after it got this many calls between two reports, so that it is between bursts too. */
export const BUSY = { calls: 10, forMs: 1000 };

interface Dependencies extends PeerRouteDependencies {
  readonly review: (report: PeerReport) => Promise<Placement | null>;
}

interface Routed {
  readonly route: PeerRoute;
  readonly tenant: string;
  busyUntilMs: number;
  isReviewing: boolean;
}

export class PeerRouter {
  readonly #deps: Dependencies;
  readonly #routes = new Map<string, Routed>();
  /** The calls since the last report. */
  readonly #counts = new Map<string, number>();

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  /** Returns or resolves with null if the call has not started, and must be forwarded to the daemon. */
  invoke(task: Task, call: Call): Promise<ExecutedCall | null> | null {
    const count = (this.#counts.get(task.id) ?? 0) + 1;
    this.#counts.set(task.id, count);
    let routed = this.#routes.get(task.id);
    if (count === BUSY.calls) {
      routed ??= {
        route: new PeerRoute(task.id, this.#deps),
        tenant: tenantOf(task),
        busyUntilMs: 0,
        isReviewing: false,
      };
      routed.busyUntilMs = this.#deps.clock.monotonicMs() + BUSY.forMs;
      this.#routes.set(task.id, routed);
    }
    return routed?.route.invoke(call) ?? null;
  }

  /**
   * Reports to the daemon, and renews the placements. Call this every few tens of milliseconds.
   * @param isLast whether the gateway is about to exit
   */
  report(isLast = false): void {
    const nowMs = this.#deps.clock.monotonicMs();
    for (const [taskId, routed] of this.#routes)
      if (isLast || !routed.isReviewing)
        void this.#review(taskId, routed, !isLast && nowMs < routed.busyUntilMs);
    this.#counts.clear();
  }

  async #review(taskId: string, routed: Routed, isBusy: boolean): Promise<void> {
    const report = routed.route.report(isBusy);
    if (report.calls + report.wanted === 0) this.#routes.delete(taskId);
    routed.isReviewing = true;
    routed.route.follow(
      await this.#deps.review({ ...report, taskId, tenant: routed.tenant }).catch(() => null),
    );
    routed.isReviewing = false;
  }
}
