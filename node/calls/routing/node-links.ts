/**
 * Sends calls to other nodes, and notices when one stops responding. A paused node, or one whose packets are dropped,
 * keeps its connection for many seconds, so a call goes only to a node that has just answered a call or a probe. An
 * idle link costs nothing.
 */

import type { NodeId } from '../../../protocols/schema/fields.ts';
import {
  type Call,
  type CallResult,
  NODE_LOST,
  NODE_UNREACHABLE,
} from '../../../protocols/schema/invocation.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import type { RoutedCall } from '../host/types.ts';
import { DetachableStream, NO_CLIENT } from './detachable-stream.ts';

/** A probe is a call to this version, which no node has. Nodes of every release refuse it at once. */
export const PROBE_TASK = '-';
const PROBE: Call = { requestId: 'probe', event: Buffer.from('null') };
/** The wait for a probe counts checks, so that a stall of this process is not taken for the other node's. */
const CHECKS_PER_TIMEOUT = 4;

export interface Destination {
  readonly node: NodeId;
  /** The function's time limit. */
  readonly timeLimitMs: number;
}

export interface NodeLinksOptions {
  /** For how long an answer vouches for its node, and how long a probe may take. */
  readonly peerTimeoutMs: number;
}

/** An operator raises the election timeout for slow networks and machines, so this follows it. */
export const peerTimeoutMs = (electionTimeoutMs: number): number => Math.max(1000, 1.5 * electionTimeoutMs);

export interface NodeLinksDependencies {
  readonly invoke: (node: NodeId, taskId: string, call: RoutedCall) => Promise<CallResult>;
  readonly clock: Pick<Clock, 'monotonicMs' | 'every'>;
}

interface Sent {
  readonly dueAtMs: number;
  readonly call: Call;
  readonly giveUp: () => void;
}

interface Link {
  readonly node: NodeId;
  heardAtMs: number;
  isSilent: boolean;
  /** The shortest time in which the node has answered a probe. */
  roundTripMs: number | null;
  /** The probe that has no result yet. `decided` resolves when the node has answered, or counts as silent. */
  probe: { checks: number; readonly decided: PromiseWithResolvers<void> } | null;
  readonly sent: Set<Sent>;
}

export class NodeLinks {
  readonly #timeoutMs: number;
  readonly #deps: NodeLinksDependencies;
  readonly #links = new Map<NodeId, Link>();
  #cancelChecks: Cancel | null = null;

  constructor({ peerTimeoutMs }: NodeLinksOptions, dependencies: NodeLinksDependencies) {
    this.#timeoutMs = peerTimeoutMs;
    this.#deps = dependencies;
  }

  isSilent(node: NodeId): boolean {
    return this.#links.get(node)?.isSilent === true;
  }

  /**
   * Resolves with NODE_UNREACHABLE if the call was not sent, and with NODE_LOST if the node is silent after the call's
   * time limit.
   */
  async call({ node, timeLimitMs }: Destination, taskId: string, call: RoutedCall): Promise<CallResult> {
    const { invoke, clock } = this.#deps;
    const link = this.#linkTo(node);
    if (link.isSilent || clock.monotonicMs() - link.heardAtMs >= this.#timeoutMs) {
      await this.#probe(link, call);
      if (link.isSilent) return NODE_UNREACHABLE;
    }
    const stream = call.stream && new DetachableStream(call.stream);
    const { promise, resolve, reject } = Promise.withResolvers<CallResult>();
    const giveUp = (): void => {
      stream?.detach();
      resolve(NODE_LOST);
    };
    const sent = { dueAtMs: clock.monotonicMs() + timeLimitMs, call, giveUp };
    link.sent.add(sent);
    this.#watch();
    invoke(node, taskId, stream ? { ...call, stream } : call).then((result) => {
      this.#hear(link, result);
      if (result.type === 'not-started' || result.timing === undefined) resolve(result);
      else resolve({ ...result, timing: { ...result.timing, roundTripMs: link.roundTripMs ?? 0 } });
    }, reject);
    try {
      return await promise;
    } finally {
      link.sent.delete(sent);
    }
  }

  #linkTo(node: NodeId): Link {
    let link = this.#links.get(node);
    if (link === undefined) {
      link = {
        node,
        heardAtMs: Number.NEGATIVE_INFINITY,
        isSilent: false,
        roundTripMs: null,
        probe: null,
        sent: new Set(),
      };
      this.#links.set(node, link);
    }
    return link;
  }

  /** The transport returns these two objects itself. An equal result that was decoded comes from a relay. */
  #hear(link: Link, result: CallResult): boolean {
    if (result === NODE_LOST || result === NODE_UNREACHABLE) return false;
    link.heardAtMs = this.#deps.clock.monotonicMs();
    link.isSilent = false;
    link.probe?.decided.resolve();
    return true;
  }

  /** @param like a call whose transport is probed */
  #probe(link: Link, like: Call): Promise<void> {
    if (link.probe !== null) return link.probe.decided.promise;
    const probe = { checks: 0, decided: Promise.withResolvers<void>() };
    const sentAtMs = this.#deps.clock.monotonicMs();
    const end = (result: CallResult): void => {
      if (!this.#hear(link, result)) link.isSilent = true;
      else link.roundTripMs = Math.min(link.roundTripMs ?? this.#timeoutMs, link.heardAtMs - sentAtMs);
      link.probe = null;
      probe.decided.resolve();
    };
    link.probe = probe;
    this.#watch();
    this.#deps
      .invoke(link.node, PROBE_TASK, like.stream ? { ...PROBE, stream: NO_CLIENT } : PROBE)
      .then(end, () => end(NODE_LOST));
    return probe.decided.promise;
  }

  #watch(): void {
    this.#cancelChecks ??= this.#deps.clock.every(this.#timeoutMs / CHECKS_PER_TIMEOUT, () => this.#check());
  }

  #check(): void {
    const nowMs = this.#deps.clock.monotonicMs();
    let isWaiting = false;
    for (const link of this.#links.values()) {
      const { probe } = link;
      const isQuiet = nowMs - link.heardAtMs >= this.#timeoutMs;
      if (probe !== null && ++probe.checks >= CHECKS_PER_TIMEOUT && isQuiet) {
        link.isSilent = true;
        probe.decided.resolve();
      }
      // A responsive node enforces the time limit itself, and may extend it by the pauses of the process.
      for (const { dueAtMs, call, giveUp } of link.sent)
        if (nowMs >= dueAtMs && link.isSilent) giveUp();
        else if (nowMs >= dueAtMs) void this.#probe(link, call);
      isWaiting ||=
        link.sent.size > 0 ||
        (link.probe !== null && (link.probe.checks < CHECKS_PER_TIMEOUT || !link.isSilent));
    }
    if (isWaiting) return;
    this.#cancelChecks?.();
    this.#cancelChecks = null;
  }
}
