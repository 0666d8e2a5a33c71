import { randomBytes } from 'node:crypto';
import type { Stream } from '@libp2p/interface';
import {
  NONCE_BYTES,
  ProofChallenge,
  ProofHello,
  type ProofRefusal,
  ProofShown,
  ProofVerdict,
  type ShownProof,
} from '../schema/messages.ts';
import { fail, type Outcome, succeed } from '../schema/outcome.ts';
import type { TokenId } from '../schema/token.ts';
import { readMessage, sendMessage } from '../wire/codec.ts';
import { WireError } from '../wire/error.ts';
import type { StreamReader } from '../wire/reader.ts';
import { type CredentialLookup, MAX_FRAME_BYTES, type ProofParties, type TokenCredential } from './index.ts';
import { isMac, isSignature, macOf, publicKeyOf, signatureOf, transcriptOf } from './signature.ts';

/**
 * A callback that decides the response to a dialler's proof of its token. Given whether the proof was valid, the
 * callback returns the refusal to send, or null, possibly after a delay. The callback is not called for a valid proof
 * of a token that is revoked, expired or used up.
 */
export type ProofJudge = (isValid: boolean) => Promise<ProofRefusal | null>;

/** Peer ids of the two ends. */
type Ends = Pick<ProofParties, 'dialler' | 'responder'>;

/**
 * A public key whose private key is unknown. A proof for an unknown credential is verified against this key, so that
 * verification takes as long as for a known credential.
 */
const DUMMY_KEY = Uint8Array.from(
  Buffer.from('c24eadc79b70a8fabdd5bf32f4536d90f0f718dce45b59487a8b8cc5bec1b243', 'hex'),
);

/**
 * Reads the first message of a proof.
 * @throws WireError
 */
export const readHello = (reader: StreamReader): Promise<ProofHello> =>
  readMessage(reader, ProofHello, MAX_FRAME_BYTES);

/**
 * The responder's side of the proof, when the dialler has the credential. If the dialler's proof is valid, sends this
 * node's proof and returns the dialler's proof. Otherwise sends and returns a refusal. Only a dialler that has proved
 * its token learns why the token is no longer valid.
 * @throws WireError
 */
export async function proveAsResponder(
  stream: Stream,
  reader: StreamReader,
  hello: ProofHello,
  lookUp: CredentialLookup,
  ends: Ends,
  judge: ProofJudge,
): Promise<Outcome<ShownProof, ProofRefusal>> {
  const { bearer } = hello;
  if (bearer === null) throw new WireError('MALFORMED', 'the hello has no credential');
  const { parties, nonces, proof } = await challenge(stream, reader, hello, ends, null);
  const known = lookUp(bearer);
  if (known === 'not-ready') return refuse(stream, 'NOT_READY');
  const isValid =
    isSignature(known?.key ?? DUMMY_KEY, transcriptOf('dialler', parties, nonces), proof) && known !== null;
  if (isValid && known.refusal !== null) return refuse(stream, known.refusal);
  const refusal = await judge(isValid);
  if (!isValid || refusal !== null) return refuse(stream, refusal ?? 'WRONG_TOKEN');
  const ours = macOf(known.key, transcriptOf('responder', parties, nonces));
  await sendMessage(stream, ProofVerdict, { type: 'proof', proof: ours }, MAX_FRAME_BYTES);
  return succeed({ bearer, dialler: nonces.dialler, answerer: nonces.responder, signature: proof });
}

/**
 * Runs the responder's side of the proof, when a member invites this node. If the dialler's cluster knows this node's
 * token, sends this node's proof and returns null. Otherwise sends and returns a refusal.
 * @throws WireError
 */
export async function inviteAsResponder(
  stream: Stream,
  reader: StreamReader,
  hello: ProofHello,
  own: TokenCredential | null,
  ends: Ends,
  judge: ProofJudge,
): Promise<ProofRefusal | null> {
  const { parties, nonces, proof } = await challenge(stream, reader, hello, ends, own?.bearer.id ?? null);
  const key = own === null ? DUMMY_KEY : publicKeyOf(own.seed);
  const isValid = isMac(key, transcriptOf('dialler', parties, nonces), proof) && own !== null;
  const refusal = await judge(isValid);
  if (!isValid || refusal !== null) {
    await refuse(stream, refusal ?? 'WRONG_TOKEN');
    return refusal ?? 'WRONG_TOKEN';
  }
  const ours = signatureOf(own, transcriptOf('responder', parties, nonces));
  await sendMessage(stream, ProofVerdict, { type: 'proof', proof: ours }, MAX_FRAME_BYTES);
  return null;
}

async function challenge(
  stream: Stream,
  reader: StreamReader,
  { nonce, purpose, about }: ProofHello,
  ends: Ends,
  token: TokenId | null,
) {
  const ours = Uint8Array.from(randomBytes(NONCE_BYTES));
  await sendMessage(stream, ProofChallenge, { nonce: ours, token }, MAX_FRAME_BYTES);
  const { proof } = await readMessage(reader, ProofShown, MAX_FRAME_BYTES);
  return { parties: { ...ends, purpose, about }, nonces: { dialler: nonce, responder: ours }, proof };
}

async function refuse(
  stream: Stream,
  code: ProofRefusal,
): Promise<{ readonly ok: false; readonly error: ProofRefusal }> {
  await sendMessage(stream, ProofVerdict, { type: 'refusal', code }, MAX_FRAME_BYTES);
  return fail(code);
}
