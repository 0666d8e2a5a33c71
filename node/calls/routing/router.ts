/**
 * Routes the calls that clients send to this node, and reports the load of those calls and this node's resource
 * measurements to the master. The router never commits to the Raft log.
 */

import { LRUCache } from 'lru-cache';
import {
  type CallUsage,
  type FunctionUse,
  type LoadReport,
  MAX_REPORTED,
} from '../../../protocols/schema/budget.ts';
import type { NodeId } from '../../../protocols/schema/fields.ts';
import type { ExecutedCall } from '../../../protocols/schema/invocation.ts';
import type { Answer, ApiFailure } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import type { CallMaster } from '../host/placed-site.ts';
import type { RoutedCall } from '../host/types.ts';
import type { HostedWork } from './hosted-work.ts';
import { NodeLoads } from './node-loads.ts';
import { RecentCalls } from './recent-calls.ts';
import { Route, type RouteDependencies } from './route.ts';
import { UsageBatch } from './usage-batch.ts';

export interface RouterDependencies
  extends Omit<RouteDependencies, 'onNews' | 'onUsage' | 'nodeLoads' | 'recent'> {
  readonly hostedWork: Pick<HostedWork, 'warmSlots' | 'current' | 'mean' | 'cpus'>;
  readonly callMaster: CallMaster;
  readonly leader: () => NodeId | null;
}

export class Router {
  readonly #deps: RouterDependencies;
  readonly #routes = new Map<string, Route>();
  readonly #recent = new LRUCache<string, RecentCalls>({
    max: MAX_REPORTED,
    memoMethod: () => new RecentCalls(),
  });
  readonly #nodeLoads: NodeLoads;
  readonly #usage = new UsageBatch();
  /** This node's measurements at the last tick. Null once they have been reported. */
  #measured: Pick<LoadReport, 'uses' | 'work'> | null = null;
  #epoch = { calls: 0 };
  /** The report in flight. `isOutdated` means that another must follow it. */
  #report: { readonly to: NodeId; isOutdated: boolean } | null = null;

  constructor(dependencies: RouterDependencies) {
    this.#deps = dependencies;
    this.#nodeLoads = new NodeLoads(dependencies.self, dependencies.hostedWork);
  }

  /** Returns a function that tells whether any of the calls now in progress is still unfinished. */
  inProgress(): () => boolean {
    const earlier = this.#epoch;
    this.#epoch = { calls: 0 };
    return () => earlier.calls > 0;
  }

  async invoke(task: Task, call: RoutedCall, isAbandoned?: () => boolean): Promise<Answer<ExecutedCall>> {
    const route = this.routeOf(task);
    const epoch = this.#epoch;
    epoch.calls += 1;
    const answer = await route.invoke(call, isAbandoned);
    epoch.calls -= 1;
    return answer;
  }

  /** Opens the route if there is none. A route without load ends at the next tick, so do not retain it. */
  routeOf(task: Task): Route {
    let route = this.#routes.get(task.id);
    if (route === undefined) {
      route = new Route(task, {
        ...this.#deps,
        nodeLoads: this.#nodeLoads,
        recent: this.#recent.memo(task.id),
        onNews: () => void this.#reportLoad(),
        onUsage: (usage) => this.#usage.add(usage),
      });
      this.#routes.set(task.id, route);
    }
    return route;
  }

  /** Updates the routes of these function versions from the cluster state, or by default all routes. */
  follow(taskIds: Iterable<string> = this.#routes.keys()): void {
    for (const taskId of taskIds) this.#routes.get(taskId)?.follow();
  }

  /**
   * @param uses the functions' resource use on this node since the previous tick
   * @param charges the usage on this node in that time that belongs to no call
   */
  tick(uses: readonly FunctionUse[], charges: readonly CallUsage[] = []): void {
    for (const each of charges) this.#usage.add(each);
    const isQuiet = this.#routes.size === 0 && this.#usage.isEmpty;
    for (const [taskId, route] of this.#routes) {
      route.tick();
      if (route.load.concurrency === 0) this.#routes.delete(taskId);
    }
    const work = this.#deps.hostedWork.mean;
    this.#measured = { uses, work };
    if (!isQuiet || uses.length > 0 || work > 0) void this.#reportLoad();
  }

  /** Fails the queued calls of each function version for which `failureOf` returns a failure. */
  refuseQueued(failureOf: (taskId: string) => ApiFailure | null): void {
    for (const [taskId, route] of this.#routes) {
      const failure = failureOf(taskId);
      if (failure !== null) route.refuse(failure);
    }
  }

  /** Reports the load to the master, one report at a time. A report to a deposed master, which may hang, does not count. */
  async #reportLoad(): Promise<void> {
    const to = this.#deps.leader();
    if (to === null) return;
    if (this.#report?.to === to) {
      this.#report.isOutdated = true;
      return;
    }
    const report = { to, isOutdated: false };
    this.#report = report;
    const loads = this.#routes
      .values()
      .take(MAX_REPORTED)
      .map(({ load }) => load)
      .toArray();
    const usage: readonly CallUsage[] = this.#usage.take();
    const measured = this.#measured;
    this.#measured = null;
    const response = await this.#deps.callMaster({
      type: 'instance-load',
      loads,
      usage,
      ...measured,
    });
    // Resend the usage totals only after a `not-master` response. If no response came, the master may already have
    // counted the usage.
    if (response?.type === 'not-master') for (const each of usage) this.#usage.add(each);
    if (this.#report !== report) return;
    const shortages = new Map(
      response?.type === 'instance-load' ? response.shortages.map((each) => [each.taskId, each]) : [],
    );
    for (const [taskId, route] of this.#routes) route.explain(shortages.get(taskId));
    this.#report = null;
    if (report.isOutdated) void this.#reportLoad();
  }
}
