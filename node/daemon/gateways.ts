/** Connects the gateways to the replicated state and to this node's call path. */

import { availableParallelism } from 'node:os';
import type { CallListeners } from '../calls/gateway/gateway-pool.ts';
import { GatewayPool } from '../calls/gateway/gateway-pool.ts';
import { spawnGateway } from '../calls/gateway/spawn-gateway.ts';
import { peerTimeoutMs } from '../calls/routing/node-links.ts';
import type { ClusterParts } from './cluster.ts';
import { otlpResource } from './cluster.ts';
import type { Context } from './context.ts';
import type { InvocationParts } from './invocations.ts';
import type { StorageParts } from './storage.ts';
import { changesCalls } from './stored-state.ts';

export function gatewayFactory(
  { config, system, ports, log, options: { logger } }: Context,
  { stateStore, mesh, invocations, executor, gatewayAddress }: StorageParts & ClusterParts & InvocationParts,
): (listeners: CallListeners) => GatewayPool {
  const { gateways, otlpEndpoint: endpoint } = config;
  const options = {
    gateways,
    tracing: endpoint === null ? null : { endpoint, resource: otlpResource(config.name, mesh.id) },
    cpus: availableParallelism(),
    directory: config.dataDir,
    peerTimeoutMs: peerTimeoutMs(config.electionTimeoutMs),
  };
  return (listeners) => {
    const pool = new GatewayPool(options, listeners, {
      ...ports,
      mesh,
      invocations,
      gatewayCalls: invocations.gateways,
      instanceApis: executor.instanceApis,
      spawn: spawnGateway,
      spawnInDaemon: system.gatewayInDaemon(),
      logger: log('gateway'),
      servePassed: (taskId, call) => invocations.servePassed(taskId, call),
      describeNode: () => ({
        weights: new Map(
          stateStore.tenants.all().flatMap(({ name, weight }) => (weight === 1 ? [] : [[name, weight]])),
        ),
        logsRequests: logger.level === 'debug',
      }),
      expiryOf: (id) => stateStore.tokens.api(id)?.expiresAtMs ?? null,
      charge: ({ tenant, hasTarget }, cpuMs) =>
        executor.chargeCpu(
          { tenant: { name: tenant, weights: stateStore.tenants.weightsOf(tenant) } },
          hasTarget,
          cpuMs,
        ),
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
    gatewayAddress.next = () => pool.nextAddress;
    return pool;
  };
}
