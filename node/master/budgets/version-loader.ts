/**
 * Loads a version's handler without calling it. The processes are ordinary instances on the nodes that serve the
 * replaced version, so they take over its calls without a cold start.
 */
import type { HandlerException } from '../../../protocols/schema/function.ts';
import type { PreloadStatus } from '../../../protocols/schema/preload.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { reasonOf } from '../../calls/host/site-health.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import type { Mesh } from '../../cluster/mesh/types.ts';
import type { FunctionScaler } from './function-scaler.ts';

const POLL_MS = 50;
/**
 * How long to wait for a node that can take the version. This is enough for a node that has just started, or whose
 * blocks of processes are changing.
 */
const PLACE_WAIT_MS = 1_000;
/** The number of consecutive unanswered requests after which the loader stops trying a node. */
const MAX_MISSES = 2;
/**
 * Once the first process has loaded, the remaining processes get three times its load time, but at least this long.
 */
const MIN_WARM_UP_MS = 10_000;
/**
 * The overall time limit. It is longer than a node's own limits for fetching and loading, which normally end the wait.
 */
const LIMIT_MS = 1_260_000;

export type LoadResult =
  | { readonly type: 'loaded' }
  | { readonly type: 'failed'; readonly error: HandlerException; readonly output: string }
  /** `no-node` means that no node can start the version. `unknown` means that the attempt ended without a response. */
  | { readonly type: 'no-node' | 'unknown'; readonly reason: string };

export interface LoadOptions {
  /** Id of the version whose calls the new version takes over. If absent, a single loaded process suffices. */
  readonly replaces?: string | undefined;
  readonly signal: AbortSignal;
}

interface Scaler extends Pick<FunctionScaler, 'hold' | 'leave' | 'placeLike' | 'explain'> {
  readonly budget: Pick<FunctionScaler['budget'], 'unfit' | 'usable'>;
  readonly ejector: Pick<FunctionScaler['ejector'], 'report'>;
}

export interface VersionLoaderDependencies {
  readonly autoscaler: { scalerOf(taskId: string): Scaler | undefined; updateNodes(): void };
  readonly call: Mesh['call'];
  readonly clock: Clock;
}

export async function loadVersion(
  taskId: string,
  { replaces, signal }: LoadOptions,
  { autoscaler, call, clock }: VersionLoaderDependencies,
): Promise<LoadResult> {
  const scaler = autoscaler.scalerOf(taskId);
  if (scaler === undefined) return { type: 'unknown', reason: 'the version was deleted' };
  using _held = scaler.hold();
  const startedAtMs = clock.monotonicMs();
  const elapsedMs = (): number => Math.ceil(clock.monotonicMs() - startedAtMs);
  const nodes = new LoadNodes(scaler);
  let untilMs = LIMIT_MS;
  let placedAtMs = 0;
  let hasLoaded = false;
  while (!signal.aborted && elapsedMs() < untilMs && autoscaler.scalerOf(taskId) === scaler) {
    autoscaler.updateNodes();
    const targets = nodes.place(replaces === undefined ? undefined : autoscaler.scalerOf(replaces));
    if (targets.length === 0 && elapsedMs() - placedAtMs >= PLACE_WAIT_MS)
      return { type: 'no-node', reason: nodes.whyNone() };
    const request = {
      type: 'version-load',
      taskId,
      elapsedMs: elapsedMs(),
      ...(replaces && { replaces }),
    } as const;
    const statuses = await Promise.all(
      targets.map(async (node) => {
        const answer = await call(node, request, { signal });
        return nodes.record(node, answer.ok && answer.value.type === 'version-load' ? answer.value : null);
      }),
    );
    if (targets.length > 0) placedAtMs = elapsedMs();
    const hasProcess = statuses.some(({ state }) => state === 'loaded' || state === 'partial');
    if (hasProcess && (replaces === undefined || statuses.every(({ state }) => state === 'loaded')))
      return { type: 'loaded' };
    const { error, output } = statuses.find(({ state }) => state === 'failed') ?? {};
    if (error !== undefined) return { type: 'failed', error, output: Buffer.from(output ?? []).toString() };
    if (hasProcess && !hasLoaded) untilMs = elapsedMs() + Math.max(MIN_WARM_UP_MS, 3 * elapsedMs());
    hasLoaded ||= hasProcess;
    await pause(clock, POLL_MS, signal);
  }
  return hasLoaded ? { type: 'loaded' } : { type: 'unknown', reason: 'no node reported a result' };
}

/** The nodes that load one version. A node that cannot start the version, or does not respond, is not tried again. */
class LoadNodes {
  readonly #scaler: Scaler;
  readonly #excluded = new Map<NodeId, string>();
  readonly #misses = new Map<NodeId, number>();
  #isPlaced = false;

  constructor(scaler: Scaler) {
    this.#scaler = scaler;
  }

  /** Creates any blocks of processes that the version lacks, and returns the nodes that host the version's blocks. */
  place(replaced: Scaler | undefined): readonly NodeId[] {
    const { budget } = this.#scaler;
    for (const [node, { reason }] of budget.unfit) this.#excluded.set(node, reason);
    for (const [node, reason] of this.#excluded) this.#scaler.leave(node, reason);
    const current = (): NodeId[] =>
      [...new Set(budget.usable().map(({ assignment }) => assignment.node))].filter(
        (node) => !this.#excluded.has(node),
      );
    if (!this.#isPlaced || current().length === 0) this.#scaler.placeLike(replaced?.budget.usable() ?? []);
    this.#isPlaced = true;
    return current();
  }

  /**
   * Records a node's response, and excludes a node that keeps failing to respond.
   * @param status null if the node did not respond
   */
  record(node: NodeId, status: PreloadStatus | null): PreloadStatus {
    const misses = status === null ? (this.#misses.get(node) ?? 0) + 1 : 0;
    this.#misses.set(node, misses);
    if (misses >= MAX_MISSES) this.#excluded.set(node, 'the node of its instance did not respond');
    // The handler's failure counts only once the master has no other node to try.
    const isEjected =
      status?.state === 'failed' &&
      status.error !== undefined &&
      this.#scaler.ejector.report(node, { state: 'load-failed', reason: reasonOf(status.error) });
    return status === null || isEjected ? { state: 'loading' } : status;
  }

  whyNone(): string {
    return this.#excluded.values().next().value ?? this.#scaler.explain().reason;
  }
}
