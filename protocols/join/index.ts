/**
 * Joining a cluster, or being invited into one: a mutual proof of the token (../proof), then one `JoinRequest` and one
 * `JoinResponse`. This, `inspect` and `removal` are the only protocols that a non-member may open.
 */
import { digestOf } from '../proof/signature.ts';
import { JoinRequest } from '../schema/messages.ts';
import { encode } from '../wire/codec.ts';

export const JOIN_PROTOCOL = '/fsched/join/2.0.0';
/** Large enough for the member list of a cluster with thousands of members. */
export const MAX_FRAME_BYTES = 2 * 1024 * 1024;
/** The time limit from opening the stream until both ends have proved that they know the join token. */
export const PROOF_LIMIT_MS = 10_000;
/**
 * The time limit from the end of authentication to the join response. The response is sent only after the new member
 * is committed.
 */
export const RESPONSE_LIMIT_MS = 30_000;

/**
 * Returns the data that the proof of the join token signs for this request. The signature prevents a member from
 * altering the request while forwarding it to the master.
 */
export const purposeOf = (
  request: JoinRequest,
): { readonly purpose: string; readonly about: Uint8Array } => ({
  purpose: request.type,
  // The feature level is not signed: a level 1 node drops the field before it verifies the digest.
  about: digestOf(
    encode(JoinRequest, request.type === 'join' ? { type: 'join', member: request.member } : request),
  ),
});
