/**
 * Sends assigned runs to their nodes. A dispatch is fenced by (term, attempt) and is idempotent. A node that refuses
 * a dispatch or is unreachable is put in backoff, so that queued runs do not use up their attempts on that node.
 */

import type { PredictedInterference } from '../../../predictor/interference.ts';
import type { CacheGeometry } from '../../../predictor/types.ts';
import type { Dispatch } from '../../../protocols/schema/attempt.ts';
import type { DomainCapacity } from '../../../protocols/schema/capacity.ts';
import type { Command } from '../../../protocols/schema/command.ts';
import { type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { type Assignment, isPlaced, type Run, type RunSpec } from '../../../protocols/schema/run.ts';
import type { TraceParent } from '../../../protocols/schema/trace.ts';
import { type BackOffRange, backOff } from '../../base/lib/back-off.ts';
import type { Logger } from '../../base/lib/ports.ts';
import { type Tracing, traced } from '../../base/tracing/tracing.ts';
import type { CacheTraits } from '../../calls/host/domain-choice.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import type { NodeStatusCache } from '../../cluster/membership/node-status-cache.ts';
import type { Mesh } from '../../cluster/mesh/types.ts';
import type { SecretService } from '../access/secret-service.ts';
import type { ProposerDependencies } from '../propose.ts';
import { minimumWays } from '../scheduler/capacity/offers.ts';
import { isBestEffort, isGuaranteedRun } from '../scheduler/demand.ts';
import { neededBandwidth } from '../scheduler/scores/bandwidth.ts';
import type { CallCurve, PredictedWork } from '../sizing/call-curve.ts';
import { baseDispatch } from './base-dispatch.ts';

/** A node may have to fetch the task's file before it responds. */
const DISPATCH_TIMEOUT_MS = 60_000;
const UNREACHABLE_BACKOFF_MS = 5_000;
const REFUSED_BACKOFF_MS = 500;
/** The backoff doubles with each consecutive failure, up to this limit. */
const MAX_BACKOFF_MS = 30_000;
/** These refusals can concern one function only, and the backoff closes the node to all tenants. */
const OWN_CODES: readonly string[] = ['FULL', 'NO_TASK_FILE'];
export const MAX_OWN_BACKOFF_MS = 2_000;
/** The limit on unacknowledged dispatches per node, so that an unresponsive node stops receiving runs. */
const MAX_UNACKNOWLEDGED = 64;

/**
 * Refusals caused by the node alone: the node is stopping, or has less capacity than it reported. These refusals do
 * not use up one of the run's attempts.
 */
const NODE_CODES: readonly string[] = ['STOPPING', 'FULL', 'DISK_FULL'];

/** Identifies an attempt of a run and the term of the master that assigned it. */
type Fence = Pick<Dispatch, 'attempt' | 'term'>;

/** The flags that are recorded with an abandoned attempt. */
type RequeueFlags = Pick<Extract<Command, { type: 'run-requeue' }>, 'excused' | 'died'>;

export interface DispatcherDependencies extends ProposerDependencies {
  readonly statusCache: Pick<NodeStatusCache, 'get'>;
  readonly secretService: Pick<SecretService, 'open'>;
  /** The run's predicted slowdown with 1, 2, … ways of a cache; null if the run should get no spare cache ways. */
  readonly slowdowns: (run: RunSpec, ways: number, cache: CacheGeometry) => readonly number[] | null;
  /** The fraction of its time that a run stalls on memory even with the whole cache. */
  readonly memoryStallShare: (run: RunSpec, cache: CacheGeometry) => number;
  /**
   * Returns the cache curve of the function that `block` serves, from which a node chooses the function's cache class;
   * null if there is no curve.
   */
  readonly callCurve?: (block: PredictedWork, cache: CacheGeometry) => CallCurve | null;
  readonly interference?: (work: PredictedWork, cache: CacheGeometry) => PredictedInterference;
  /** The memory traffic with 1, 2, … ways, if it is predicted from observations. */
  readonly observedTraffic?: (work: PredictedWork, cache: CacheGeometry) => readonly number[] | undefined;
  /** This master's term. Nodes reject requests from earlier terms. */
  readonly term: () => number;
  readonly call: Mesh['call'];
  /** Absent if tracing is disabled. */
  readonly tracing?: Tracing;
  readonly logger: Logger;
}

const traceField = (traceparent: TraceParent | undefined): Pick<Dispatch, 'traceparent'> =>
  traceparent === undefined ? {} : { traceparent };

const failureOf = (response: Awaited<ReturnType<Mesh['call']>>): string | null => {
  if (!response.ok) return response.error.message;
  return response.value.type === 'refused' ? response.value.message : null;
};

/**
 * A run without a cache curve is never confined to less than this fraction of the cache. If the run's share would be
 * smaller, the run shares the whole cache instead.
 */
const MIN_UNPROFILED_SHARE = 1 / 4;

/**
 * Returns the number of cache ways that a best-effort run gets if enough ways are free. Otherwise the run shares ways
 * with the other best-effort runs.
 */
function wantedWays(spec: RunSpec, { choice }: Assignment, llc: DomainCapacity | undefined): number {
  if (spec.choice !== null) return choice?.needed ?? minimumWays(spec);
  return llc !== undefined && 1 / llc.cpus.length < MIN_UNPROFILED_SHARE ? llc.ways : spec.ways;
}

type Work = RunSpec & PredictedWork;

const workOf = (spec: RunSpec, processType: string | undefined): Work =>
  processType === undefined ? spec : { ...spec, processType, sizeGuess: { field: null } };

export class Dispatcher {
  readonly #deps: DispatcherDependencies;
  readonly #sent = new Map<string, { readonly attempt: number; acknowledged: boolean }>();
  /** The nodes in backoff: when the backoff ends (monotonic time), and the number of consecutive failures. */
  readonly #nodeBackoff = new Map<NodeId, { readonly untilMs: number; readonly failures: number }>();
  readonly #unacknowledged = new Map<NodeId, number>();

  constructor(dependencies: DispatcherDependencies) {
    this.#deps = dependencies;
  }

  isInBackoff(node: NodeId): boolean {
    const backoff = this.#nodeBackoff.get(node);
    return backoff !== undefined && backoff.untilMs > this.#deps.clock.monotonicMs();
  }

  /** How many more runs a node may be sent now. */
  credit(node: NodeId): number {
    return MAX_UNACKNOWLEDGED - (this.#unacknowledged.get(node) ?? 0);
  }

  /** Whether the node has acknowledged the run's current attempt; null if this master never sent it. */
  acknowledged(run: Run): boolean | null {
    const sent = this.#sent.get(run.spec.id);
    return sent && sent.attempt === run.assignment?.attempt ? sent.acknowledged : null;
  }

  forget(runId: string): void {
    this.#sent.delete(runId);
  }

  /** Everything that a node needs for a run or a block. */
  buildDispatch(
    spec: RunSpec,
    assignment: Assignment,
  ): Outcome<Dispatch, { readonly code: string; readonly message: string }> {
    const base = baseDispatch(spec, assignment, this.#deps);
    if (!base.ok) return base;
    return succeed({
      ...base.value,
      ...this.#cacheSettings(spec, assignment),
      ...this.#interference(spec, assignment),
    });
  }

  /** What is predicted of a function's calls, or of its workers of one type, on an LLC domain. */
  traitsOf(spec: RunSpec, llc: CacheGeometry, processType?: string): CacheTraits {
    const work = workOf(spec, processType);
    return { ...this.#callSettings(work, llc), ...this.#interferenceOn(work, llc) };
  }

  async send(run: Run): Promise<void> {
    const { assignment, spec } = run;
    if (!assignment || !this.#deps.stateStore.task(spec.taskId) || !isPlaced(run)) return;
    const prepared = this.buildDispatch(spec, assignment);
    if (!prepared.ok) {
      const { code, message } = prepared.error;
      // The cluster key may arrive later. Reconciliation then finds that the dispatch was never sent, and retries it.
      if (code === 'NO_KEY') return this.#deps.logger.warn({ run: spec.id }, message);
      return code === 'INVALID' ? this.fail(run, message) : this.requeue(run, message);
    }
    const sent = { attempt: assignment.attempt, acknowledged: false };
    this.#sent.set(spec.id, sent);
    const dispatch = prepared.value;
    const step = {
      cause: this.#deps.tracing?.ofRun(spec),
      name: 'dispatch',
      side: 'client',
      attributes: { 'fsched.node': assignment.node, 'fsched.attempt': assignment.attempt },
    } as const;
    const response = await traced(
      this.#deps,
      step,
      (at) => this.#call(assignment.node, { ...dispatch, ...traceField(at ?? spec.traceparent) }),
      failureOf,
    );
    if (response.ok && response.value.type === 'ok') {
      sent.acknowledged = true;
      this.#nodeBackoff.delete(assignment.node);
      return;
    }
    // The node has a newer attempt or has finished this attempt, so the node's report will decide the run's state.
    const code = response.ok && response.value.type === 'refused' ? response.value.code : '';
    if (code === 'STALE') return;
    const why = !response.ok
      ? `its node could not be reached (${response.error.message})`
      : response.value.type === 'refused'
        ? `its node refused it (${response.value.message})`
        : `its node answered ${response.value.type}`;
    // The run waited behind a slower run in its lane (the node's queue of short runs), which is not the node's
    // fault.
    if (code === 'LANE_BUSY') return this.requeue(run, why, { excused: true });
    this.#backOff(assignment.node, {
      firstMs: response.ok ? REFUSED_BACKOFF_MS : UNREACHABLE_BACKOFF_MS,
      longestMs: OWN_CODES.includes(code) ? MAX_OWN_BACKOFF_MS : MAX_BACKOFF_MS,
    });
    await this.requeue(run, why, NODE_CODES.includes(code) ? { excused: true } : {});
  }

  /** A profile describes neither a function's builds and commands, nor its runs under a profiler. */
  #interference(spec: RunSpec, { node, domain }: Assignment): Pick<Dispatch, 'sensitivity' | 'pressure'> {
    const llc = this.#deps.statusCache.get(node)?.notice.domains.find(({ id }) => id === domain);
    return llc === undefined || spec.purpose !== 'run' ? {} : this.#interferenceOn(this.#workOf(spec), llc);
  }

  #interferenceOn(work: PredictedWork, llc: CacheGeometry): Pick<Dispatch, 'sensitivity' | 'pressure'> {
    const { sensitivity, pressure } = this.#deps.interference?.(work, llc) ?? {};
    return {
      ...(sensitivity && { sensitivity: sensitivity.value }),
      ...(pressure && { pressure: pressure.value }),
    };
  }

  #workOf(spec: RunSpec): Work {
    return workOf(spec, this.#deps.stateStore.blocks.get(spec.id)?.processType);
  }

  #callSettings(work: Work, llc: CacheGeometry): Pick<Dispatch, keyof CallCurve> {
    // A call shares its cache, so its traffic is that with one way. An observed curve brings its own estimate.
    const traffic = this.#traffic(work, llc, 1);
    return { ...(traffic && { bandwidthBytesPerSecond: traffic }), ...this.#deps.callCurve?.(work, llc) };
  }

  #traffic(work: Work, llc: CacheGeometry, ways: number): number | null {
    const profiles = work.processType === undefined ? this.#deps.stateStore.profiles(work.taskId) : [];
    const observed = this.#deps.observedTraffic?.(work, llc)?.[ways - 1];
    return observed ?? neededBandwidth(profiles, work, ways * llc.wayBytes);
  }

  /** The cache settings of a dispatch. Measurement runs get no bandwidth limit. */
  #cacheSettings(spec: RunSpec, assignment: Assignment): Pick<Dispatch, keyof CallCurve | 'exclusive'> {
    const { stateStore, statusCache } = this.#deps;
    const { node, domain, ways } = assignment;
    const notice = statusCache.get(node)?.notice;
    const llc = notice?.domains.find(({ id }) => id === domain);
    if (stateStore.blocks.get(spec.id) !== undefined)
      return llc ? this.#callSettings(this.#workOf(spec), llc) : {};
    // A node refuses a request for more exclusive cache ways than are free, even if the node does not enforce
    // partitions.
    const isOnlyCounted = notice?.enforcement === 'unenforced' && isGuaranteedRun(spec);
    const sharing = {
      ...(isOnlyCounted
        ? { yields: { wanted: ways, waiting: 0 } }
        : !isBestEffort(spec) && { exclusive: true }),
      ...(spec.yields === true && {
        yields: {
          wanted: wantedWays(spec, assignment, llc),
          waiting: llc && spec.choice ? this.#deps.memoryStallShare(spec, llc) : 0,
        },
      }),
    };
    if (spec.purpose !== 'run' || (spec.sizeGuess !== undefined && spec.choice === null) || llc === undefined)
      return sharing;
    // A best-effort run loses its ways to guaranteed calls, which is when its traffic matters.
    const squeezed = isBestEffort(spec) ? this.#traffic(spec, llc, 1) : null;
    const needed = squeezed ?? this.#traffic(spec, llc, ways);
    const slowdowns = this.#deps.slowdowns(spec, ways, llc);
    return {
      ...(needed !== null && { bandwidthBytesPerSecond: needed }),
      ...(slowdowns !== null && { slowdowns }),
      ...sharing,
    };
  }

  /** Abandons the run's current attempt. */
  async requeue(run: Run, reason: string, flags: RequeueFlags = {}): Promise<void> {
    const { assignment, spec } = run;
    if (!assignment) return;
    this.#deps.logger.warn(
      { run: spec.id, node: assignment.node, attempt: assignment.attempt, reason },
      'run requeued',
    );
    await this.#deps.propose({
      type: 'run-requeue',
      runId: spec.id,
      attempt: assignment.attempt,
      reason,
      atMs: this.#deps.clock.nowMs(),
      ...flags,
    });
  }

  /** Fails the run without a report from its node. */
  async fail(run: Run, error: string): Promise<void> {
    const { assignment, spec } = run;
    if (!assignment) return;
    const { node, attempt, term } = assignment;
    this.#deps.logger.error({ run: spec.id, node, attempt, reason: error }, 'run given up');
    const atMs = Math.max(this.#deps.clock.nowMs(), assignment.atMs, run.startedAtMs ?? 0);
    const end = { state: 'failed', result: null, error, atMs } as const;
    await this.#deps.propose({ type: 'run-finish', runId: spec.id, attempt, term, ...end });
  }

  /** Tells the node to stop an attempt. If the request is lost, reconciliation repeats the request. */
  cancel(node: NodeId, runId: string, { attempt, term }: Fence): void {
    void this.#deps.call(node, { type: 'cancel', runId, attempt, term, masterTerm: this.#deps.term() });
  }

  async #call(node: NodeId, dispatch: Dispatch): ReturnType<Mesh['call']> {
    const request = { type: 'dispatch', dispatch, masterTerm: this.#deps.term() } as const;
    const count = (by: number): number => (this.#unacknowledged.get(node) ?? 0) + by;
    this.#unacknowledged.set(node, count(1));
    try {
      return await this.#deps.call(node, request, { timeoutMs: DISPATCH_TIMEOUT_MS });
    } finally {
      if (count(-1) === 0) this.#unacknowledged.delete(node);
      else this.#unacknowledged.set(node, count(-1));
    }
  }

  /**
   * Starts a node's backoff. Failures during a backoff do not extend the backoff, so concurrent failures count once.
   */
  #backOff(node: NodeId, range: BackOffRange): void {
    const now = this.#deps.clock.monotonicMs();
    const known = this.#nodeBackoff.get(node);
    if (known !== undefined && known.untilMs > now) return;
    const failures = known?.failures ?? 0;
    const untilMs = now + backOff(range, failures);
    this.#nodeBackoff.set(node, { untilMs, failures: failures + 1 });
  }
}
