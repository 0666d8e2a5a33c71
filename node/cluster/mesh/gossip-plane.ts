/** Publishes and subscribes to the cluster's two gossip topics: capacity reports (notices) and digests. */
import { type GossipSub, type Message, TopicValidatorResult } from '@chainsafe/libp2p-gossipsub';
import type { PeerId } from '@libp2p/interface';
import type { TSchema } from 'typebox';
import {
  capacityTopic,
  digestTopic,
  type GossipVerdict,
  MAX_MESSAGE_BYTES,
  validateDigest,
  validateNotice,
} from '../../../protocols/gossip/index.ts';
import { CapacityNotice, ClusterDigest } from '../../../protocols/schema/capacity.ts';
import type { Value } from '../../../protocols/schema/fields.ts';
import { encode } from '../../../protocols/wire/codec.ts';
import type { Logger } from '../../base/lib/ports.ts';
import type { NodeId } from '../consensus/types.ts';
import type { ConnectionWatch } from './connection-watch.ts';
import type { GossipGuard } from './gossip-guard.ts';
import { allowTopics } from './libp2p-settings.ts';
import type { PeerTable } from './peer-table.ts';
import type { MeshHandlers } from './types.ts';

export interface GossipPlaneDependencies {
  readonly gossip: GossipSub;
  readonly logger: Logger;
  readonly table: PeerTable;
  readonly watch: Pick<ConnectionWatch, 'recordGossip'>;
  readonly guard: GossipGuard;
  readonly handlers: Pick<MeshHandlers, 'onCapacity' | 'onDigest'>;
}

export class GossipPlane {
  readonly #deps: GossipPlaneDependencies;
  #clusterId: string | null = null;

  constructor(dependencies: GossipPlaneDependencies) {
    this.#deps = dependencies;
  }

  setCluster(clusterId: string | null): void {
    if (clusterId === this.#clusterId) return;
    const { gossip, handlers } = this.#deps;
    for (const topic of gossip.getTopics()) {
      gossip.unsubscribe(topic);
      gossip.topicValidators.delete(topic);
    }
    this.#clusterId = clusterId;
    allowTopics(gossip, clusterId === null ? [] : [capacityTopic(clusterId), digestTopic(clusterId)]);
    if (clusterId === null) return;
    this.#listen(capacityTopic(clusterId), validateNotice, (notice) => handlers.onCapacity(notice));
    this.#listen(digestTopic(clusterId), validateDigest, (digest) => handlers.onDigest(digest));
  }

  publishCapacity(notice: CapacityNotice): void {
    this.#publish(capacityTopic, CapacityNotice, notice);
  }

  publishDigest(digest: ClusterDigest): void {
    this.#publish(digestTopic, ClusterDigest, digest);
  }

  /** Publishes a message. A message that cannot be sent is dropped, because the next message supersedes it. */
  #publish<S extends TSchema>(topicOf: (clusterId: string) => string, schema: S, message: Value<S>): void {
    if (this.#clusterId === null) return;
    const { gossip, guard, logger } = this.#deps;
    const topic = topicOf(this.#clusterId);
    // Without subscribers, skip encoding and signing, which are most of the cost.
    if (gossip.getSubscribers(topic).length === 0) return;
    try {
      const bytes = encode(schema, message);
      if (bytes.length > MAX_MESSAGE_BYTES) throw new Error(`its ${bytes.length} bytes are over the limit`);
      if (!guard.mayPublish(bytes.length)) return;
      gossip
        .publish(topic, bytes)
        .catch((error: Error) => logger.debug({ topic, error }, 'gossip not published'));
    } catch (error) {
      logger.error({ topic, error }, 'gossip message dropped');
    }
  }

  /**
   * Subscribes to a topic and delivers messages from within the topic's validator. Gossipsub validates each message
   * once, but forgets it after two minutes, and any peer can then replay it. An author is therefore charged only for
   * messages that are new or that the author delivers directly. A stale relayed message is charged to the relay and is
   * not forwarded.
   */
  #listen<T>(
    topic: string,
    validate: (author: NodeId, bytes: Uint8Array, isMember: (id: NodeId) => boolean) => GossipVerdict<T>,
    deliver: (message: T) => boolean,
  ): void {
    const { gossip, guard, logger, table, watch } = this.#deps;
    gossip.topicValidators.set(topic, (relay: PeerId, message: Message) => {
      if (message.type !== 'signed') return TopicValidatorResult.Reject;
      const author = message.from.toString();
      const bytes = message.data.length;
      const isOwn = relay.toString() === author;
      // Only the relay is known to be connected. A relayed message says nothing about the connection to the message's
      // author.
      table.recordActivity(relay.toString());
      guard.chargeRelay(relay.toString(), bytes);
      if (guard.isMuted(relay.toString())) return TopicValidatorResult.Ignore;
      if (isOwn && table.isMember(author) && !guard.mayAccept(author, bytes))
        return TopicValidatorResult.Ignore;
      const verdict = validate(author, message.data, (id) => table.isMember(id));
      if (verdict.verdict === 'ignore') return TopicValidatorResult.Ignore;
      if (verdict.verdict === 'reject') {
        if (guard.mayLog(author)) logger.warn({ topic, author, reason: verdict.reason }, 'gossip rejected');
        // Do not penalize a peer that only relayed the message, because that peer may run a version that accepts the
        // message.
        return isOwn ? TopicValidatorResult.Reject : TopicValidatorResult.Ignore;
      }
      watch.recordGossip(author);
      let isNew = false;
      try {
        isNew = deliver(verdict.message);
      } catch (error) {
        logger.error({ topic, author, error }, 'handling gossip failed');
      }
      if (!isNew) {
        // Charge the relay a second time. A correct neighbour rarely delivers stale messages.
        if (!isOwn) guard.chargeRelay(relay.toString(), bytes);
        return TopicValidatorResult.Ignore;
      }
      if (!isOwn && !guard.mayAccept(author, bytes)) return TopicValidatorResult.Ignore;
      return TopicValidatorResult.Accept;
    });
    gossip.subscribe(topic);
  }
}
