/**
 * AWS-style credentials of an API token. SigV4 is symmetric, so a node needs the secret key to verify a request. The
 * node derives the secret from a salt in the replicated state and from the random part of the access key id. The
 * request carries that id, and the cluster does not store it. Neither a backup nor a recorded request alone reveals
 * the secret.
 */
import { createHmac, hash } from 'node:crypto';
import type { AccessKeyVerifier, TokenId } from '../schema/token.ts';
import { tokenId } from './token-keys.ts';

export interface AccessKey {
  readonly id: string;
  readonly secret: string;
}

const digest = (purpose: string, text: string): string =>
  hash('sha256', `fsched access key ${purpose}\0${text}`);

const deriveSecret = (id: string, salt: string): string =>
  createHmac('sha256', salt).update(id).digest('hex').slice(0, 40);

export function issueAccessKey(token: string): { key: AccessKey; verifier: AccessKeyVerifier } {
  const id = `FS${tokenId(token)}${digest('id', token).slice(0, 32)}`.toUpperCase();
  const salt = digest('salt', token);
  return { key: { id, secret: deriveSecret(id, salt) }, verifier: { sha256: digest('hash', id), salt } };
}

/** Returns the token id that is embedded in an access key id, or null if the id does not have fsched's format. */
export const tokenIdOfAccessKey = (id: string): TokenId | null =>
  /^FS([0-9A-F]{16})[0-9A-F]{32}$/.exec(id)?.[1]?.toLowerCase() ?? null;

/** Returns the secret key for an access key id, or null if the verifier belongs to another access key id. */
export const secretOfAccessKey = (id: string, { sha256, salt }: AccessKeyVerifier): string | null =>
  digest('hash', id) === sha256 ? deriveSecret(id, salt) : null;
