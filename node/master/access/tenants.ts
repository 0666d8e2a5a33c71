/** Checks that a tenant exists, and goes on existing. */
import { type ApiFailure, fail } from '../../../protocols/schema/outcome.ts';
import { DEFAULT_TENANT } from '../../../protocols/schema/tenant.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { incarnationOf } from '../../cluster/state/tenants.ts';

/** The default tenant always exists. */
export const isTenant = ({ tenants }: Pick<StateStore, 'tenants'>, name: string): boolean =>
  name === DEFAULT_TENANT || tenants.get(name) !== undefined;

export const unknownTenant = (name: string): { readonly ok: false; readonly error: ApiFailure } =>
  fail({ code: 'NOT_FOUND', message: `there is no tenant ${name}; GET /tenants lists them` });

/**
 * Returns a check of whether the tenant has been deleted since this call, even if its name is in use again. Work that
 * lasts as long as a client or a registry likes must check it before writing.
 */
export function watchDeletion({ tenants }: Pick<StateStore, 'tenants'>, name: string): () => boolean {
  const incarnation = incarnationOf(tenants, name);
  return () => incarnationOf(tenants, name) !== incarnation;
}
