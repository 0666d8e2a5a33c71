import { randomBytes } from 'node:crypto';
import type { Stream } from '@libp2p/interface';
import {
  NONCE_BYTES,
  ProofChallenge,
  ProofHello,
  type ProofRefusal,
  ProofShown,
  ProofVerdict,
} from '../schema/messages.ts';
import { fail, type Outcome, succeed } from '../schema/outcome.ts';
import type { TokenId } from '../schema/token.ts';
import { readMessage, sendMessage } from '../wire/codec.ts';
import type { StreamReader } from '../wire/reader.ts';
import { type Credential, type CredentialLookup, MAX_FRAME_BYTES, type ProofParties } from './index.ts';
import { isMac, isSignature, macOf, publicKeyOf, signatureOf, transcriptOf } from './signature.ts';

/**
 * Runs the dialler's side of the proof, when the dialler has the credential. Returns null if both ends know the token,
 * and otherwise the refusal code. An invalid proof from the responder also gives WRONG_TOKEN. The caller sets the time
 * limit, with `within`.
 * @throws WireError
 */
export async function proveAsDialler(
  stream: Stream,
  reader: StreamReader,
  credential: Credential,
  parties: ProofParties,
): Promise<ProofRefusal | null> {
  const ours = await sendHello(stream, parties, credential.bearer);
  const challenge = await readMessage(reader, ProofChallenge, MAX_FRAME_BYTES);
  const nonces = { dialler: ours, responder: challenge.nonce };
  const proof = signatureOf(credential, transcriptOf('dialler', parties, nonces));
  await sendMessage(stream, ProofShown, { proof }, MAX_FRAME_BYTES);

  const verdict = await readMessage(reader, ProofVerdict, MAX_FRAME_BYTES);
  if (verdict.type === 'refusal') return verdict.code;
  const theirs = transcriptOf('responder', parties, nonces);
  return isMac(publicKeyOf(credential.seed), theirs, verdict.proof) ? null : 'WRONG_TOKEN';
}

/**
 * The dialler's side of the proof, when the dialler is a member that invites a waiting node. Returns the id of the
 * token that the responder proved. @throws WireError
 */
export async function inviteAsDialler(
  stream: Stream,
  reader: StreamReader,
  lookUp: CredentialLookup,
  parties: ProofParties,
): Promise<Outcome<TokenId, ProofRefusal>> {
  const ours = await sendHello(stream, parties, null);
  const challenge = await readMessage(reader, ProofChallenge, MAX_FRAME_BYTES);
  if (challenge.token === null) return fail('NO_TOKEN');
  const known = lookUp({ type: 'token', id: challenge.token });
  if (known === 'not-ready') return fail('NOT_READY');
  if (known === null) return fail('WRONG_TOKEN');
  if (known.refusal !== null) return fail(known.refusal);
  const nonces = { dialler: ours, responder: challenge.nonce };
  const proof = macOf(known.key, transcriptOf('dialler', parties, nonces));
  await sendMessage(stream, ProofShown, { proof }, MAX_FRAME_BYTES);

  const verdict = await readMessage(reader, ProofVerdict, MAX_FRAME_BYTES);
  if (verdict.type === 'refusal') return fail(verdict.code);
  const isValid = isSignature(known.key, transcriptOf('responder', parties, nonces), verdict.proof);
  return isValid ? succeed(challenge.token) : fail('WRONG_TOKEN');
}

/** Sends the hello and returns its nonce. */
async function sendHello(
  stream: Stream,
  { purpose, about }: ProofParties,
  bearer: ProofHello['bearer'],
): Promise<Uint8Array> {
  // A cryptographic nonce must not come from the seedable random port.
  const nonce = Uint8Array.from(randomBytes(NONCE_BYTES));
  await sendMessage(stream, ProofHello, { nonce, purpose, about, bearer }, MAX_FRAME_BYTES);
  return nonce;
}
