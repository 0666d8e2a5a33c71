/** Builds the runner of this node's event source consumers. */

import type { Invoker, Leases } from '../calls/routing/types.ts';
import { SourceRunner } from '../calls/sources/runner.ts';
import type { ApiParts } from './api.ts';
import type { ClusterParts } from './cluster.ts';
import type { Context } from './context.ts';
import type { ExecutionParts } from './execution.ts';
import type { InvocationParts } from './invocations.ts';
import type { StorageParts } from './storage.ts';

/** Resolves functions only under the lease for `exclusive` work, because other nodes may have taken the consumers over. */
export const exclusiveInvoker = (
  invocations: Pick<Invoker, 'resolve'> & { readonly lease: Leases },
): Pick<Invoker, 'resolve'> => ({
  async resolve(reference, tenant) {
    const lease = await invocations.lease.confirm('exclusive');
    return lease.ok ? invocations.resolve(reference, tenant) : lease;
  },
});

export function createSourceRunner(
  { system, ports, log }: Context,
  {
    stateStore,
    consensus,
    mesh,
    invocations,
    shutdown,
    gateways,
    outbound,
  }: StorageParts & ClusterParts & ExecutionParts & InvocationParts & ApiParts,
): SourceRunner {
  const runner = new SourceRunner({
    ...ports,
    stateStore,
    invoker: exclusiveInvoker(invocations),
    gatewayAddress: () => gateways.nextAddress,
    spawn: system.spawnHost,
    permitFor: outbound.permitFor,
    logger: log('sources'),
    async callMaster(request) {
      const { leader } = consensus.status();
      const answer = leader === null ? null : await mesh.call(leader, request, { timeoutMs: 2000 });
      return answer?.ok ? answer.value : null;
    },
  });
  shutdown.onDrain((signal) => runner.drain(signal));
  return runner;
}
