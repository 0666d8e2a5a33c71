/** This is apart from network-lab.ts, which also runs in the VM, where the sandbox cannot be probed. */
import { NO_NAMESPACE } from './loopback-only.ts';
import { NO_NFTABLES } from './network-lab.ts';
import { NO_SERVER_SANDBOX } from './server-sandbox.ts';

/** The options of `testOnLoopback` for a daemon in a `NetworkLab`, except for `file`. */
export const NEEDS_LAB = {
  prepare: async () => undefined,
  skip: NO_NAMESPACE || NO_NFTABLES || NO_SERVER_SANDBOX,
};
