import type { PermitFor } from '../../../node/base/net/outbound-policy.ts';
import type { Permit } from '../../../node/base/net/permit.ts';
import type { Confinement } from '../../../node/calls/sources/types.ts';

export const aPermit = (fields: Partial<Permit> = {}): Permit => ({
  tenant: 'default',
  purpose: 'events',
  allowed: [],
  registries: [],
  rules: [],
  isExempt: false,
  machines: { own: [], members: [], apis: [] },
  ...fields,
});

/** The policy of a node without options, in a cluster without rules. */
export const permitFor: PermitFor = async ({ tenant, purpose }) => aPermit({ tenant, purpose });

export const unconfined = (): Confinement => ({ run: (work) => work(), follow() {}, excepted: () => null });
