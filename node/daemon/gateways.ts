/** Connects the gateway processes to the replicated state and to this node's call path. */
import { availableParallelism } from 'node:os';
import { GatewayPool } from '../calls/gateway/gateway-pool.ts';
import type { CallListeners } from '../calls/gateway/handoff.ts';
import { spawnGateway } from '../calls/gateway/spawn-gateway.ts';
import { peerTimeoutMs } from '../calls/routing/node-links.ts';
import { type ClusterParts, otlpResource } from './cluster.ts';
import type { Context } from './context.ts';
import type { InvocationParts } from './invocations.ts';
import { changesCalls } from './stored-state.ts';

/** Returns a factory for the gateways, or undefined if the daemon serves all calls itself. */
export function gatewayFactory(
  { config, ports, log }: Context,
  { stateStore, mesh, invocations }: ClusterParts & InvocationParts,
): ((listeners: CallListeners) => GatewayPool) | undefined {
  const { gateways, otlpEndpoint: endpoint } = config;
  if (gateways === 0) return undefined;
  const tracing = endpoint === null ? null : { endpoint, resource: otlpResource(config.name, mesh.id) };
  const options = {
    gateways,
    tracing,
    cpus: availableParallelism(),
    directory: config.dataDir,
    peerTimeoutMs: peerTimeoutMs(config.electionTimeoutMs),
  };
  return (listeners) =>
    new GatewayPool(options, listeners, {
      ...{ ...ports, mesh, invocations, spawn: spawnGateway, logger: log('gateway') },
      gatewayCalls: invocations.gateways,
      featureLevel: () => stateStore.featureLevel,
      expiryOf: (id) => stateStore.tokens.api(id)?.expiresAtMs ?? null,
      onChange(notify) {
        const stops = [
          stateStore.onApplied((command) => {
            if (changesCalls(command)) notify();
          }),
          stateStore.onReplaced(notify),
        ];
        return () => {
          for (const stop of stops) stop();
        };
      },
    });
}
