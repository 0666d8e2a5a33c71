/**
 * Proves that the other end of a stream knows a join token, or has the key of a peer id, without sending either.
 *
 *     dialler                                           responder
 *     ProofHello { nonce D, purpose, about, bearer }  ->
 *                                                    <- ProofChallenge { nonce A }
 *     ProofShown { proof(dialler) }                   ->
 *                                                    <- ProofVerdict { proof(responder) } or { refusal }
 *
 * An Ed25519 key pair is derived from the token (token-keys.ts). The cluster stores the public key and discloses it
 * only to members. The token's holder, called the bearer, sends a signature. A member sends a MAC keyed with the
 * public key, which shows the bearer that it has reached its cluster. A member can therefore verify any node's proof,
 * but cannot forge one for another node, or rejoin with another node's token after it is removed.
 *
 * For an invitation (purpose `invite`), the member is the dialler. Its hello names no bearer, the challenge names the
 * token of the waiting node, the dialler sends the MAC and the responder signs.
 *
 * The signature and the MAC cover these length-prefixed fields: the protocol name, the sender's role, both peer ids as
 * authenticated by Noise, both nonces, the purpose, and the SHA-256 of the request. A proof thus cannot be replayed
 * (nonces), reflected (role), relayed to a third peer (peer ids), or used for another purpose or request.
 *
 * The responder sends its proof only after it has verified the dialler's, so an unauthenticated dialler gets nothing
 * to test guesses against. A fake responder does get a proof, but generated tokens have 256 random bits and cannot be
 * guessed from it.
 */
import type { Bearer, ProofRefusal } from '../schema/messages.ts';

export const DOMAIN = 'fsched/token-proof/2';
/** The size limit of every message in the proof. */
export const MAX_FRAME_BYTES = 512;

/** The two ends of a proof, and its purpose. */
export interface ProofParties {
  /** Peer ids in text form, as authenticated by Noise. */
  readonly dialler: string;
  readonly responder: string;
  readonly purpose: string;
  /** The SHA-256 of the request that follows the proof. Empty if no request follows. */
  readonly about: Uint8Array;
}

/** The secret with which a node authenticates itself. */
export interface Credential {
  readonly bearer: Bearer;
  /** The 32-byte seed of an Ed25519 key. */
  readonly seed: Uint8Array;
}

/** A credential that is derived from a join token. */
export type TokenCredential = Credential & { readonly bearer: Extract<Bearer, { readonly type: 'token' }> };

/** The cluster's record of the credential with which a peer authenticates. */
export interface KnownCredential {
  /** The 32-byte Ed25519 public key. */
  readonly key: Uint8Array;
  /** Why the credential is no longer valid, or null if it is valid. The peer learns this only after a valid proof. */
  readonly refusal: ProofRefusal | null;
}

/**
 * Looks up the credential of a bearer (the holder of a join token or a peer key). Returns null for an unknown bearer,
 * and `not-ready` while this node's state lags behind the cluster's.
 */
export type CredentialLookup = (bearer: Bearer) => KnownCredential | null | 'not-ready';
