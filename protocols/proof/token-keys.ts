/** Derives a token's id, and the keys and hashes with which the cluster authenticates its holder. */
import { hash } from 'node:crypto';
import type { TokenId } from '../schema/token.ts';
import type { TokenCredential } from './index.ts';
import { publicKeyOf } from './signature.ts';

const sha256 = (purpose: string, token: string): Buffer => hash('sha256', `${purpose}\0${token}`, 'buffer');

/**
 * Derives a token's public id. The id and the key are hashed with different prefixes, so the id reveals nothing about
 * the key.
 */
export const tokenId = (token: string): TokenId =>
  sha256('fsched token id', token).toString('hex').slice(0, 16);
/** The credential with which the holder of a join token signs. */
export const joinCredential = (token: string): TokenCredential => ({
  bearer: { type: 'token', id: tokenId(token) },
  seed: Uint8Array.from(sha256('fsched join key', token)),
});
/** Derives a join token's public key, with which members can verify the holder's signatures but cannot create them. */
export const joinKey = (token: string): Uint8Array => publicKeyOf(joinCredential(token).seed);
export const apiTokenHash = (token: string): string => hash('sha256', `fsched api token\0${token}`);
