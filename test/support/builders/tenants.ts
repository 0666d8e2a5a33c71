/** Tenants for tests of shared limits. */
import type { Command } from '../../../protocols/schema/command.ts';
import { NO_LIMITS } from '../../../protocols/schema/tenant.ts';

export const putTenant = (name: string, weight = 1): Command => ({
  type: 'tenant-put',
  tenant: { name, weight, limits: NO_LIMITS, createdAtMs: 1 },
});
