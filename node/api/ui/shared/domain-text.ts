/** The words for the status of a custom domain. */
import type { CustomDomain } from '../../../../client/index.ts';

export const DOMAIN_STATUS: Readonly<Record<CustomDomain['status'], string>> = {
  active: 'active',
  no_url: 'target has no URL',
  target_deleted: 'target was deleted',
  reserved: 'name is reserved',
};
