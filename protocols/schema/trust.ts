/**
 * Which work may run on a node that should have a sandbox but cannot make one. Only work of the default tenant is
 * trusted, and only if an administrator chose its code, command and settings.
 */
import Type from 'typebox';
import { DEFAULT_TENANT, tenantOf } from './tenant.ts';

/**
 * Marks work of the default tenant that a caller without the scope `admin` has shaped. Records from before the feature
 * `trustedCode`, which this field needs, are trusted, so that a single user's node keeps serving after its upgrade.
 */
export const Untrusted = Type.Optional(Type.Literal(true));

/** In a request, `untrusted` only says that the caller lacks the scope `admin`. */
export interface Trust {
  readonly untrusted?: true;
}

export const isTrusted = (work: Trust & { readonly tenant?: string }): boolean =>
  work.untrusted === undefined && tenantOf(work) === DEFAULT_TENANT;

export const TRUSTED_ONLY = `without a sandbox, a node runs only what an administrator has deployed or submitted to the tenant ${DEFAULT_TENANT}`;
export const SANDBOX_REMEDY =
  '"fsched doctor" on the node shows how to get a sandbox, and --sandbox off runs all code without one';
