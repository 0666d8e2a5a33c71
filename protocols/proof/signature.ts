/** Computes and verifies the signatures and MACs of a proof. */
import {
  createHash,
  createHmac,
  createPrivateKey,
  createPublicKey,
  type KeyObject,
  sign,
  timingSafeEqual,
  verify,
} from 'node:crypto';
import type { ShownProof } from '../schema/messages.ts';
import { type Credential, DOMAIN, type ProofParties } from './index.ts';

export interface ProofNonces {
  readonly dialler: Uint8Array;
  readonly responder: Uint8Array;
}

/** The signed name of each role. Nodes of all releases must agree on these strings. */
const ROLE_LABELS = { dialler: 'dialler', responder: 'answerer' } as const;
type Role = keyof typeof ROLE_LABELS;

/** The DER prefixes of 32-byte Ed25519 keys (RFC 8410). */
const PRIVATE_KEY = Buffer.from('302e020100300506032b657004220420', 'hex');
const PUBLIC_KEY = Buffer.from('302a300506032b6570032100', 'hex');

const privateKeyOf = (seed: Uint8Array): KeyObject =>
  createPrivateKey({ key: Buffer.concat([PRIVATE_KEY, seed]), format: 'der', type: 'pkcs8' });

export function publicKeyOf(seed: Uint8Array): Uint8Array {
  const der = createPublicKey(privateKeyOf(seed)).export({ format: 'der', type: 'spki' });
  return Uint8Array.from(der.subarray(PUBLIC_KEY.length));
}

/** Serializes everything that a proof is bound to, as length-prefixed fields. */
export function transcriptOf(role: Role, parties: ProofParties, nonces: ProofNonces): Uint8Array {
  const { dialler, responder, purpose, about } = parties;
  const label = ROLE_LABELS[role];
  const fields = [DOMAIN, label, dialler, responder, nonces.dialler, nonces.responder, purpose, about];
  const parts = fields.flatMap((field) => {
    const bytes = typeof field === 'string' ? Buffer.from(field, 'utf8') : field;
    const length = Buffer.alloc(4);
    length.writeUInt32BE(bytes.length);
    return [length, bytes];
  });
  return Buffer.concat(parts);
}

/** Signs the transcript, which proves that the sender has the credential. */
export const signatureOf = ({ seed }: Credential, transcript: Uint8Array): Uint8Array =>
  Uint8Array.from(sign(null, transcript, privateKeyOf(seed)));

/** Returns a MAC of the transcript, with which a member proves that it knows the token holder's public key. */
export const macOf = (key: Uint8Array, transcript: Uint8Array): Uint8Array =>
  createHmac('sha256', key).update(transcript).digest();

/** Whether `received` is the correct MAC of the transcript. The comparison takes constant time. */
export const isMac = (key: Uint8Array, transcript: Uint8Array, received: Uint8Array): boolean => {
  const expected = macOf(key, transcript);
  return expected.length === received.length && timingSafeEqual(expected, received);
};

export function isSignature(key: Uint8Array, transcript: Uint8Array, received: Uint8Array): boolean {
  const der = Buffer.concat([PUBLIC_KEY, key]);
  return verify(null, transcript, createPublicKey({ key: der, format: 'der', type: 'spki' }), received);
}

/** Whether a forwarded proof was signed by `parties.dialler` for `parties.responder`. */
export const isProof = (
  key: Uint8Array,
  parties: ProofParties,
  { signature, dialler, answerer: responder }: Pick<ShownProof, 'dialler' | 'answerer' | 'signature'>,
): boolean => isSignature(key, transcriptOf('dialler', parties, { dialler, responder }), signature);

/** Hashes a request, for the `about` field. */
export const digestOf = (bytes: Uint8Array): Uint8Array =>
  Uint8Array.from(createHash('sha256').update(bytes).digest());
