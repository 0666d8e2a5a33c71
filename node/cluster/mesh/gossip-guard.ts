/**
 * Rate limits for gossip. Gossipsub verifies the signature of every message, and decoding a capacity report is
 * expensive.
 *
 * Each author therefore has a budget for the messages that this node accepts and forwards. A neighbour that delivers
 * several times the combined budget of all authors is muted for a while, and stale messages count twice. A muted
 * neighbour remains a member: consensus and RPCs continue.
 */
import { MAX_MESSAGE_BYTES } from '../../../protocols/gossip/index.ts';
import type { Cancel, Clock, Logger } from '../../base/lib/ports.ts';
import type { NodeId } from '../consensus/types.ts';
import { TokenBucket } from './token-bucket.ts';

/** A message costs one token, plus one for every UNIT_BYTES of its size. */
const UNIT_BYTES = 4096;
/** Budget per author: enough for a small capacity report on every change, or a large report every few seconds. */
const AUTHOR_BUDGET = { burst: 2 + MAX_MESSAGE_BYTES / UNIT_BYTES, perSecond: 32 } as const;
/** Budget per neighbour and author: enough to relay every message twice, plus some of the neighbour's own traffic. */
const RELAY_BUDGET = { burst: 4 * AUTHOR_BUDGET.burst, perSecond: 3 * AUTHOR_BUDGET.perSecond } as const;
const MUTE_MS = 60_000;
/** Rate limit for log lines about one author or neighbour. */
const LOG_BUDGET = { burst: 3, perSecond: 0.01 } as const;

const cost = (bytes: number): number => 1 + Math.floor(bytes / UNIT_BYTES);

export interface GossipGuardDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  /** The number of other members that may publish. */
  readonly authors: () => number;
  /** Called when a neighbour is muted or unmuted. */
  readonly onMute: (id: NodeId, muted: boolean) => void;
}

export class GossipGuard {
  readonly #deps: GossipGuardDependencies;
  readonly #own: TokenBucket;
  readonly #authors: TokenBucket;
  readonly #messages: TokenBucket;
  readonly #bytes: TokenBucket;
  readonly #log: TokenBucket;
  readonly #muted = new Map<NodeId, Cancel>();

  constructor(dependencies: GossipGuardDependencies) {
    this.#deps = dependencies;
    // This node's own limit is stricter than the receivers' limit, because messages can be delayed and arrive in a
    // burst.
    this.#own = new TokenBucket(
      { burst: AUTHOR_BUDGET.burst / 2, perSecond: AUTHOR_BUDGET.perSecond - 4 },
      dependencies,
    );
    this.#authors = new TokenBucket(AUTHOR_BUDGET, dependencies);
    this.#messages = new TokenBucket(RELAY_BUDGET, dependencies);
    this.#bytes = new TokenBucket(RELAY_BUDGET, dependencies);
    this.#log = new TokenBucket(LOG_BUDGET, dependencies);
  }

  isMuted(id: NodeId): boolean {
    return this.#muted.has(id);
  }

  /** Whether this node may publish a message of this size now. Receivers would drop messages over the limit. */
  mayPublish(bytes: number): boolean {
    return this.#own.take('', cost(bytes));
  }

  mayAccept(author: NodeId, bytes: number): boolean {
    return this.#authors.take(author, cost(bytes));
  }

  /** Charges a neighbour for a message that it delivered, whoever the author is. */
  chargeRelay(relay: NodeId, bytes: number): void {
    if (!this.#messages.take(relay, cost(bytes) / this.#authorCount())) this.#mute(relay, 'messages');
  }

  /** Charges a neighbour for raw bytes on its gossip streams. */
  received(relay: NodeId, bytes: number): void {
    if (!this.#bytes.take(relay, bytes / UNIT_BYTES / this.#authorCount())) this.#mute(relay, 'bytes');
  }

  /** Whether the rate limit allows another log line about `id`. */
  mayLog(id: NodeId): boolean {
    return this.#log.take(id);
  }

  #authorCount(): number {
    return Math.max(1, this.#deps.authors());
  }

  #mute(id: NodeId, what: string): void {
    const { clock, logger, onMute } = this.#deps;
    if (this.#muted.has(id)) return;
    const again = (): void => {
      this.#muted.delete(id);
      onMute(id, false);
    };
    this.#muted.set(id, clock.after(MUTE_MS, again));
    logger.warn(
      { peer: id, what, seconds: MUTE_MS / 1000 },
      'a peer floods gossip and is temporarily ignored',
    );
    onMute(id, true);
  }
}
