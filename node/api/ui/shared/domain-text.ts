/** The words for the status of a custom domain and of a certificate. */
import type { Certificate, CustomDomain } from '../../../../client/index.ts';

export const DOMAIN_STATUS: Readonly<Record<CustomDomain['status'], string>> = {
  active: 'active',
  no_url: 'target has no URL',
  target_deleted: 'target was deleted',
  reserved: 'name is reserved',
};

export function certificateState({ state, expires_at: expiresAt, error }: Certificate): string {
  if (state !== 'valid') return state === 'pending' ? 'being ordered' : state;
  return `valid until ${expiresAt?.slice(0, 10)}${error === null ? '' : ', not renewed'}`;
}

/** Says why a certificate is missing or not renewed, and when it is tried again. Null if nothing has failed. */
export function certificateFailure({ name, error, retry_at: retryAt }: Certificate): string | null {
  const retry = retryAt === null ? '' : ` (next attempt: ${retryAt.slice(0, 16).replace('T', ' ')} UTC)`;
  return error && `${name}: ${error}${retry}`;
}
