/** A real pool with one gateway in this process, whose admitted calls go to the invoker of a stub node. */

import { tmpdir } from 'node:os';
import type { RestDependencies } from '../../../../../node/api/rest/server.ts';
import type { Clock } from '../../../../../node/base/lib/ports.ts';
import { systemClock } from '../../../../../node/base/os/adapters.ts';
import type { GatewayDependencies } from '../../../../../node/calls/gateway/child/gateway.ts';
import type { SpawnGateway } from '../../../../../node/calls/gateway/gateway-link.ts';
import { GatewayPool, type GatewayPoolDependencies } from '../../../../../node/calls/gateway/gateway-pool.ts';
import { gatewayInDaemon } from '../../../../../node/calls/gateway/spawn-gateway.ts';
import { BASE_LEVEL, SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import { unexpected } from '../../../../support/builders/calls.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import type { StubNode } from './stub-node.ts';

export interface GatewayChanges extends Partial<GatewayPoolDependencies> {
  /** Whether the gateway caches the daemon's answers. Without that, it sees every change of the stub at once. */
  readonly isCaching?: boolean;
  readonly overrides?: Partial<GatewayDependencies>;
  readonly wrap?: (spawn: SpawnGateway) => SpawnGateway;
}

export function fakeGateways(
  stub: StubNode,
  clock: Clock,
  { isCaching = false, overrides, wrap = (spawn) => spawn, ...changes }: GatewayChanges = {},
): RestDependencies['createGateways'] {
  const dispatcher: GatewayDependencies['dispatcher'] = {
    invoke: (task, call, caller) => stub.invoker.invoke(task, call, () => caller.isClosed),
    reject: (task) => stub.invoker.recordRejection(task, { code: 'QUEUE_FULL', message: 'over its share' }),
  };
  const options = { gateways: 0, cpus: 1, directory: tmpdir(), tracing: null, peerTimeoutMs: 1000 };
  return (listeners) =>
    new GatewayPool(options, listeners, {
      // A fake clock that leaps would fail the gateway's health checks, and one that stands still would never end a stop.
      clock: systemClock,
      logger: silentLogger,
      spawn: unexpected,
      spawnInDaemon: wrap(gatewayInDaemon({ clock, dispatcher, ...overrides })),
      invocations: {
        lease: { remainingMs: (kind) => (isCaching ? stub.invoker.lease.remainingMs(kind) : 0) },
        recordRefusal: (...refusal) => stub.invoker.recordRefusal(...refusal),
        recordRequests() {},
        invoke: unexpected,
        serve: unexpected,
        resolveId: unexpected,
      },
      gatewayCalls: {
        lend: unexpected,
        isBetterElsewhere: unexpected,
        addLentWork: unexpected,
        record: unexpected,
        remotePlacement: unexpected,
        beginSending: unexpected,
        onMoved: unexpected,
        describeHosted: unexpected,
      },
      mesh: { call: unexpected, peers: unexpected },
      servePassed: unexpected,
      describeNode: () => ({
        featureLevel: stub.invoker.isSupported ? SUPPORTED_LEVEL : BASE_LEVEL,
        weights: new Map(),
        logsRequests: false,
      }),
      expiryOf: () => null,
      charge: () => undefined,
      onChange: () => () => undefined,
      ...changes,
    });
}
