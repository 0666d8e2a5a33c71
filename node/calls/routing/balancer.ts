/** Chooses the node for the next call of one function version: the one with the least expected delay. Pure. */

import { type BudgetBlock, isPreloaded, processesOf } from '../../../protocols/schema/budget.ts';
import type { NodeId } from '../../../protocols/schema/fields.ts';
import { type CallResult, type ExecutedCall, isUnreachable } from '../../../protocols/schema/invocation.ts';
import { sumOf } from '../../../protocols/schema/statistics.ts';
import { type BackOffRange, backOff } from '../../base/lib/back-off.ts';
import { isOpen, takesCalls } from '../host/budget.ts';
import { cpuMsOf, delayMs } from './call-delay.ts';
import { workOf } from './hosted-work.ts';
import type { NodeLoads } from './node-loads.ts';
import type { Policy } from './policy.ts';
import type { RecentCalls } from './recent-calls.ts';

/**
 * Each call slot is sent enough calls in advance to keep the handler busy for this long. A fast handler therefore does
 * not idle during a network round trip.
 */
const PIPELINE_MS = 1;
const MAX_PIPELINE = 8;
const RETRY: BackOffRange = { firstMs: 1, longestMs: 250 };
/** After this many refusals in a row (about 130 ms), a node's call slots no longer count as capacity. */
const UNUSABLE_AFTER = 7;
/**
 * A node that fails fast would take a whole backlog before the master ejects it. After `streak` failures in a row, each
 * further one pauses it, provided that the latest call on another node succeeded.
 */
export const FAILING = { streak: 20, pauseMs: 100 };
/** A gateway gives up its processes only if another node saves more than the relay through the daemon costs. */
const RELAY_MS = 2;
/** In an overload, a node is sent this multiple of the calls that it can work on. Its own queue is strictly FIFO. */
const OVERLOAD_MARGIN = 1.25;

/** A node with blocks of the function. */
export interface Host {
  readonly node: NodeId;
  timeLimitMs: number;
  /** The number of simultaneous calls that the node's process budget for the function allows. */
  slots: number;
  /**
   * The number of simultaneous calls that the node last reported it can usefully take. This is a preference and not a
   * limit: a handler may start to wait for nested calls without a new report, and those calls must still reach the
   * node.
   */
  capacity: number;
  /**
   * Whether the node has a process without a CPU reservation. Such a process serves calls only while no node has call
   * slots.
   */
  hasUnreserved: boolean;
  /**
   * The number of cache ways that are charged to the tenant for each call on the node. It is 0 if the ways are charged
   * through a block instead.
   */
  chargedWays: number;
  /** The number of call slots that are taken to be warm while no recent result tells. */
  assumedWarm: number;
  calls: number;
  /** The work and the exclusive cache ways of `calls`, as last added to the node's load. */
  work: number;
  ways: number;
  refusals: number;
  /** The number of calls in a row that have failed. Null until one has ended. */
  failures: number | null;
  isUnreachable: boolean;
  retryAtMs: number;
}

export interface BalancerDependencies {
  readonly self: NodeId;
  readonly nodeLoads: NodeLoads;
  readonly recent: RecentCalls;
}

export class Balancer {
  readonly #self: NodeId;
  readonly #loads: NodeLoads;
  readonly #recent: RecentCalls;
  /** The nodes that can take calls. The one with the oldest block is first and wins ties, which keeps calls together. */
  #hosts: Host[] = [];
  #concurrency = 1;
  #idleTimeoutMs = 0;
  #meanDurationMs = PIPELINE_MS;

  constructor({ self, nodeLoads, recent }: BalancerDependencies) {
    this.#self = self;
    this.#loads = nodeLoads;
    this.#recent = recent;
  }

  /** @param localWarm the number of call slots in this node's loaded processes */
  update(records: readonly BudgetBlock[], policy: Policy, localWarm: number): void {
    const known = new Map(this.#hosts.map((host) => [host.node, host]));
    const byNode = Map.groupBy(records, ({ assignment }) => assignment.node);
    this.#concurrency = policy.concurrency;
    this.#idleTimeoutMs = policy.idleTimeoutMs;
    this.#hosts = [...new Set([...byNode.keys(), ...known.keys()])]
      .map((node, index) => {
        const own = byNode.get(node) ?? [];
        const blocks = own.filter(isOpen);
        const processes = sumOf(blocks, (each) => (takesCalls(each, policy) ? processesOf(each) : 0));
        const ways = own.some(({ isAllocated }) => isAllocated) ? 0 : (own.at(-1)?.assignment.ways ?? 0);
        // An idle block may be the destination of a move, which is still loading.
        const preloaded = blocks.filter((each) => isPreloaded(each) && each.state !== 'idle').length;
        // A function without a recent call through this node is most likely warm where it started.
        const loaded = Math.max(preloaded, Number(index === 0)) * policy.concurrency;
        const fresh = {
          node,
          timeLimitMs: 0,
          capacity: Number.POSITIVE_INFINITY,
          calls: 0,
          work: 0,
          ways: 0,
          refusals: 0,
          failures: null,
          isUnreachable: false,
          retryAtMs: 0,
        };
        const host = known.get(node) ?? fresh;
        return Object.assign(host, {
          timeLimitMs: own.at(-1)?.spec.timeLimitMs ?? host.timeLimitMs,
          slots: processes * policy.concurrency,
          hasUnreserved: !policy.isLimited && blocks.length > 0,
          chargedWays: ways / policy.concurrency,
          assumedWarm: node === this.#self ? Math.max(localWarm, preloaded * policy.concurrency) : loaded,
        });
      })
      .filter(({ slots, hasUnreserved, calls }) => slots > 0 || hasUnreserved || calls > 0);
  }

  /** The number of call slots on all nodes. */
  get slots(): number {
    return this.#hosts.reduce((sum, { slots }) => sum + slots, 0);
  }

  /** The number of call slots that the master counts as capacity, but that this router cannot use. */
  get unusableSlots(): number {
    return sumOf(this.#hosts, ({ slots, refusals }) => (refusals >= UNUSABLE_AFTER ? slots : 0));
  }

  /** The nodes to which the latest call could not be sent. */
  get unreachable(): NodeId[] {
    return this.#hosts.flatMap((host) => (host.isUnreachable ? host.node : []));
  }

  /** The number of cache ways that are charged to the tenant for each call on this node. */
  get localChargedWays(): number {
    return this.#hosts.find(({ node }) => node === this.#self)?.chargedWays ?? 0;
  }

  /** Reserves a call slot on the node with the least expected delay. Returns null if the call has to wait. */
  acquire(nowMs: number, isOverloaded = false): Host | null {
    const depth = Math.max(1, Math.min(MAX_PIPELINE, Math.floor(PIPELINE_MS / this.#meanDurationMs)));
    let best: Host | null = null;
    let bestMs = Number.POSITIVE_INFINITY;
    let fallback: Host | null = null;
    let hasSlots = false;
    for (const host of this.#hosts) {
      if (host.retryAtMs > nowMs) continue;
      if (host.hasUnreserved && (fallback === null || host.node === this.#self)) fallback = host;
      hasSlots ||= host.slots > 0;
      const slots = isOverloaded ? Math.min(host.slots, OVERLOAD_MARGIN * host.capacity) : host.slots;
      if (host.calls >= slots * depth) continue;
      const expectedMs = this.#delayMs(host, depth, nowMs);
      if (expectedMs >= bestMs) continue;
      best = host;
      bestMs = expectedMs;
    }
    if (!hasSlots && fallback !== null && fallback.calls < this.#concurrency * depth) best = fallback;
    if (best !== null) this.#count(best, 1);
    return best;
  }

  /** Whether this node is saturated, and the function's calls would gain from a relay to another of its nodes. */
  isBetterElsewhere(nowMs: number): boolean {
    const { localMean } = this.#loads;
    return (
      localMean > 1 &&
      this.#hosts.some(({ node, slots, calls, retryAtMs }) => {
        if (node === this.#self || calls >= slots || retryAtMs > nowMs) return false;
        const load = this.#loads.of(node, nowMs);
        return load < localMean / 2 && (localMean - load) * cpuMsOf(this.#recent) > RELAY_MS;
      })
    );
  }

  /** Frees the slot. After a refusal, the host is skipped until its `retryAtMs`. */
  release(host: Host, result: CallResult, nowMs: number): void {
    this.#count(host, -1);
    host.isUnreachable = isUnreachable(result);
    host.capacity = result.capacity ?? host.capacity;
    if (result.type === 'not-started' && result.waitedFor === 'start')
      this.#recent.setWarm(host.node, 0, nowMs + this.#idleTimeoutMs);
    if (result.type !== 'not-started') {
      host.refusals = 0;
      host.failures = result.type === 'error' ? (host.failures ?? 0) + 1 : 0;
      if (
        host.failures >= FAILING.streak &&
        this.#hosts.some((each) => each.failures === 0 && each.slots > 0)
      )
        host.retryAtMs = nowMs + FAILING.pauseMs;
      this.#meanDurationMs += (result.durationMs - this.#meanDurationMs) / 16;
      this.#learn(host, result, nowMs);
    } else if (host.retryAtMs <= nowMs) {
      // After a refusal, even a healthy node is skipped for a moment, so that the call tries another node.
      host.retryAtMs = nowMs + backOff(RETRY, host.refusals);
      if (result.waitedFor === undefined) host.refusals += 1;
    }
  }

  #delayMs(host: Host, depth: number, nowMs: number): number {
    const { node, calls, assumedWarm } = host;
    const useful = usefulSlots(host);
    const isWarm = calls < (this.#recent.warmSlots(node, nowMs) ?? assumedWarm) * depth;
    return delayMs(this.#recent, {
      load: this.#loads.of(node, nowMs),
      isLocal: node === this.#self,
      isWarm,
      backlog: isWarm ? 0 : Math.max(0, calls + 1 - useful * depth) / useful,
      lacksWays: this.#loads.lacksWays(node, this.#waysOf(node, calls + 1) - host.ways, nowMs),
    });
  }

  #count(host: Host, change: 1 | -1): void {
    host.calls += change;
    const work = workOf(host.calls, this.#recent.cpuShare, this.#concurrency);
    const ways = this.#waysOf(host.node, host.calls);
    this.#loads.addSent(host.node, work - host.work, ways - host.ways);
    host.work = work;
    host.ways = ways;
  }

  /** Calls that share a process share its ways. */
  #waysOf(node: NodeId, calls: number): number {
    return (this.#recent.ways.get(node) ?? 0) * Math.ceil(calls / this.#concurrency);
  }

  #learn({ node, calls, capacity }: Host, { type, load, durationMs }: ExecutedCall, nowMs: number): void {
    if (load !== undefined) {
      this.#loads.observe(node, load, nowMs);
      this.#recent.cpuShare = load.cpuShare;
      if (load.ways) this.#recent.ways.set(node, load.ways.need);
      else this.#recent.ways.delete(node);
    }
    // A call that never reached a handler, or whose node was lost, says nothing about the next call.
    if (type !== 'value' && durationMs === 0) return;
    this.#recent.addDuration(durationMs);
    // Without a report of its idle slots, its whole capacity counts as warm.
    const slots = load === undefined ? capacity : Math.max(1, calls + load.idleSlots);
    this.#recent.setWarm(node, slots, nowMs + this.#idleTimeoutMs);
  }
}

/** The number of calls that the node can work on at once. */
const usefulSlots = ({ slots, capacity }: Host): number => Math.max(1, Math.min(slots, capacity));
