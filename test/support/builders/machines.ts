import type { DialerDependencies } from '../../../node/code/environments/proxy/dialer.ts';

export const NO_MACHINES: DialerDependencies['machines'] = { apis: () => [], ranges: async () => [] };
