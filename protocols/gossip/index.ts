/**
 * Gossip of `CapacityNotice` and `ClusterDigest`. Each message replaces its author's previous message and is only a
 * hint. A message is signed by its author (gossipsub's StrictSign), and is accepted only if the author is a member and
 * is the node that the message describes.
 *
 * Keep the messages small and coalesced: gossipsub sends without back-pressure.
 */
import type { TSchema } from 'typebox';
import { CapacityNotice, ClusterDigest } from '../schema/capacity.ts';
import type { Value } from '../schema/fields.ts';
import { decode } from '../wire/codec.ts';
import { WireError } from '../wire/error.ts';

/**
 * The largest message that is sent or accepted. A node's capacity message that lists 1,024 runs takes about 120 KiB.
 */
export const MAX_MESSAGE_BYTES = 512 * 1024;

export const capacityTopic = (clusterId: string): string => `fsched/1/${clusterId}/capacity`;
export const digestTopic = (clusterId: string): string => `fsched/1/${clusterId}/digest`;

export type GossipVerdict<T> =
  | { readonly verdict: 'accept'; readonly message: T }
  /**
   * The author is not a known member. The sender is not penalized, because members learn of a new member at different
   * times.
   */
  | { readonly verdict: 'ignore' }
  /** The message is malformed, or describes a node other than its author. */
  | { readonly verdict: 'reject'; readonly reason: string };

/** Validates a message that `author` has signed. */
type GossipValidator<T> = (
  author: string,
  bytes: Uint8Array,
  isMember: (id: string) => boolean,
) => GossipVerdict<T>;

export const validateNotice: GossipValidator<CapacityNotice> = validatorFor(
  CapacityNotice,
  ({ node }) => node,
);
export const validateDigest: GossipValidator<ClusterDigest> = validatorFor(
  ClusterDigest,
  ({ master }) => master,
);

function validatorFor<S extends TSchema>(
  schema: S,
  subjectOf: (message: Value<S>) => string,
): GossipValidator<Value<S>> {
  return (author, bytes, isMember) => {
    if (!isMember(author)) return { verdict: 'ignore' };
    if (bytes.length > MAX_MESSAGE_BYTES) return { verdict: 'reject', reason: 'too long' };
    try {
      const message = decode(schema, bytes);
      if (subjectOf(message) !== author)
        return { verdict: 'reject', reason: 'its author is not the node that it describes' };
      return { verdict: 'accept', message };
    } catch (cause) {
      if (cause instanceof WireError) return { verdict: 'reject', reason: cause.message };
      throw cause;
    }
  };
}
