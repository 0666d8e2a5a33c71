/** Connects the gateway processes to the replicated state and to this node's call path. */
import { availableParallelism } from 'node:os';
import { GatewayPool } from '../gateway/gateway-pool.ts';
import { spawnGateway } from '../gateway/spawn-gateway.ts';
import type { RestBackend } from '../rest/backend.ts';
import type { RestDependencies } from '../rest/server.ts';
import { changesFunctions } from '../state/references.ts';
import type { ClusterParts } from './cluster.ts';
import type { Context } from './context.ts';
import type { InvocationParts } from './invocations.ts';

/**
 * Returns a factory for the gateways, or undefined if the daemon serves all calls itself. Tracing disables gateways,
 * because they record no spans.
 */
export function gatewayFactory(
  { config, ports, log }: Context,
  { stateStore, invocations }: ClusterParts & InvocationParts,
  backend: RestBackend,
): RestDependencies['createGateways'] {
  if (config.gateways === 0 || config.otlpEndpoint !== null) return undefined;
  const options = { gateways: config.gateways, cpus: availableParallelism(), directory: config.dataDir };
  return (listener) =>
    new GatewayPool(options, listener, {
      ...{ ...ports, backend, invocations, spawn: spawnGateway, logger: log('gateway') },
      expiryOf: (id) => stateStore.tokens.api(id)?.expiresAtMs ?? null,
      onChange(notify) {
        const stops = [
          stateStore.onApplied(({ type }) => {
            if (changesFunctions(type) || /^(api-token|token|member|tenant)-/.test(type)) notify();
          }),
          stateStore.onReplaced(notify),
        ];
        return () => {
          for (const stop of stops) stop();
        };
      },
    });
}
