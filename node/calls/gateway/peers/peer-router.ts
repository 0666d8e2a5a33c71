/** Keeps a `PeerRoute` for each function version whose calls the daemon has sent to other nodes. */

import type { Call, ExecutedCall } from '../../../../protocols/schema/invocation.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import { tenantOf } from '../../../../protocols/schema/tenant.ts';
import { TenantPool } from '../../../base/lib/tenant-shares.ts';
import { PeerRoute, type PeerRouteDependencies } from './peer-route.ts';
import type { FromRouter, ToRouter } from './placements.ts';

/** The calls of versions beyond a tenant's share queue in the daemon. */
export const MAX_ROUTES = 4096;

interface Dependencies extends PeerRouteDependencies {
  readonly send: (message: FromRouter) => void;
}

export class PeerRouter {
  readonly #deps: Dependencies;
  readonly #routes = new Map<string, PeerRoute>();
  readonly #shares = new TenantPool(MAX_ROUTES);

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  /** Whether the version is known to run only on other nodes. */
  isPlaced(taskId: string): boolean {
    return this.#routes.get(taskId)?.isPlaced === true;
  }

  /** Call this when the daemon has sent a ticket of the version to another node. */
  noteSent(task: Task): void {
    const { send } = this.#deps;
    const tenant = tenantOf(task);
    if (this.#routes.has(task.id) || this.#shares.remaining(tenant) <= 0) return;
    const onEnd = (): void => {
      this.#routes.delete(task.id);
      this.#shares.add(tenant, -1);
      send({ type: 'unwatch', taskId: task.id });
    };
    this.#shares.add(tenant, 1);
    this.#routes.set(task.id, new PeerRoute(task, { ...this.#deps, onEnd }));
    send({ type: 'watch', taskId: task.id });
  }

  /** Returns or resolves with null if the call has not started, and must queue in the daemon. */
  invoke(task: Task, call: Call, isAbandoned?: () => boolean): Promise<ExecutedCall | null> | null {
    return this.#routes.get(task.id)?.invoke(call, isAbandoned) ?? null;
  }

  receive({ taskId, placement }: ToRouter): void {
    this.#routes.get(taskId)?.follow(placement);
  }
}
