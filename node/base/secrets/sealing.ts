/**
 * Seals secrets with AES-256-GCM (NIST SP 800-38D) under the cluster key. The owner and name are authenticated too, so
 * write access to the log is not enough to move a secret to another task or to rename it.
 */

import { createCipheriv, createDecipheriv, createHash, randomBytes } from 'node:crypto';
import { type CertificateKey, keyOfCertificate } from '../../../protocols/schema/certificate.ts';
import type { LoginKey } from '../../../protocols/schema/registry-login.ts';
import type { KeyId, SealedSecret, Secret } from '../../../protocols/schema/secret.ts';

const CIPHER = 'aes-256-gcm';
/** Random nonces are safe for 2^32 secrets per key (SP 800-38D, section 8.3). */
const NONCE_BYTES = 12;
const TAG_BYTES = 16;

/** The object that a secret is bound to. */
export type Owner =
  | `task ${string}`
  | `run ${string}`
  | `webhook ${string}`
  | `array ${string}`
  | `trigger ${string}`
  | `tenant ${string}`
  | `registry ${string}`
  | `certificate ${string}`
  | `account ${string}`
  | typeof BACKUP_OWNER;

export const BACKUP_OWNER = 'backups';

export const ownerOfLogin = ({ tenant, registry }: LoginKey): Owner => `registry ${registry} ${tenant}`;

export const ownerOfCertificate = (key: CertificateKey): Owner => `certificate ${keyOfCertificate(key)}`;
export const ownerOfAccount = (directory: string): Owner => `account ${directory}`;

export function keyIdOf(key: Uint8Array): KeyId {
  return createHash('sha256').update('fsched cluster key\0').update(key).digest('hex').slice(0, 32);
}

export function seal(key: Uint8Array, owner: Owner, { name, value }: Secret): SealedSecret {
  const keyId = keyIdOf(key);
  const nonce = randomBytes(NONCE_BYTES);
  const cipher = createCipheriv(CIPHER, key, nonce, { authTagLength: TAG_BYTES });
  cipher.setAAD(associatedData(owner, name, keyId));
  const hidden = Buffer.concat([cipher.update(value), cipher.final()]);
  const box = Buffer.concat([nonce, cipher.getAuthTag(), hidden]).toString('base64');
  return { name, size: value.length, sealed: { keyId, box } };
}

/** Decrypts a secret. Returns null if it was altered, or sealed for another owner, name or key. */
export function open(key: Uint8Array, owner: Owner, { name, size, sealed }: SealedSecret): Secret | null {
  if (sealed === null) return null;
  const box = Buffer.from(sealed.box, 'base64');
  if (box.length !== NONCE_BYTES + TAG_BYTES + size) return null;
  const decipher = createDecipheriv(CIPHER, key, box.subarray(0, NONCE_BYTES), { authTagLength: TAG_BYTES });
  decipher.setAAD(associatedData(owner, name, sealed.keyId));
  decipher.setAuthTag(box.subarray(NONCE_BYTES, NONCE_BYTES + TAG_BYTES));
  try {
    const hidden = box.subarray(NONCE_BYTES + TAG_BYTES);
    return { name, value: Uint8Array.from(Buffer.concat([decipher.update(hidden), decipher.final()])) };
  } catch {
    return null;
  }
}

/** The associated data. No field contains a NUL, so the encoding is unambiguous. */
const associatedData = (owner: Owner, name: string, keyId: KeyId): Buffer =>
  Buffer.from(['fsched secret 1', owner, name, keyId].join('\0'));
