/** The tenants of a cluster without network rules. */
export const NO_RULES = { hasNetworkRules: () => false };
