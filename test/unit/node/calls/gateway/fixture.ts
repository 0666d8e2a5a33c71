/**
 * A REST server on a fake backend, whose gateway runs in this process. Messages are cloned and delayed as over IPC.
 * The gateway shares the daemon's socket objects, so it cannot return a connection.
 */
import { deserialize, serialize } from 'node:v8';
import { systemRandom as random, systemClock } from '../../../../../node/base/os/adapters.ts';
import { Gateway } from '../../../../../node/calls/gateway/child/gateway.ts';
import type { SpawnGateway as Spawn } from '../../../../../node/calls/gateway/gateway-link.ts';
import { GatewayPool } from '../../../../../node/calls/gateway/gateway-pool.ts';
import type { FromGateway } from '../../../../../node/calls/gateway/messages.ts';
import type { RestOptions } from '../../../../../node/calls/http/options.ts';
import type { Invoker } from '../../../../../node/calls/routing/types.ts';
import { TimerScope } from '../../../../../node/cluster/mesh/timer-scope.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { gatewayInvocations, NO_MESH, NO_PORTS } from '../../../../support/builders/calls-gateway.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { silentLogger as logger } from '../../../../support/silent-logger.ts';
import { FakeBackend } from '../../api/rest/fake-backend.ts';
import { startRest, until } from '../../api/rest/harness.ts';

const HANDLER = { runtime: 'node', file: 'app.js', name: 'handler' } as const;
const SERVER = { runtime: 'http', command: 'serve' } as const;

/** The functions `open` and `locked` are handlers, and `web` and `private` are servers. */
function taskOf(name: string) {
  const isServer = name === 'web' || name === 'private';
  const url = name === 'open' || name === 'web' ? 'public' : 'token';
  const deployment = { handler: isServer ? SERVER : HANDLER, dependencies: null };
  return { ...handlerTask(name), version: 1, deployment, settings: { url } } as ReturnType<
    typeof handlerTask
  >;
}

export async function startNode(
  place: 'daemon' | 'gateway',
  invoke: Invoker['invoke'],
  options: Partial<RestOptions> = {},
) {
  const backend = new FakeBackend();
  const world = { expiresAtMs: null as number | null, change() {}, crash() {} };
  const find = (name: string) =>
    name === 'missing' ? fail({ code: 'NOT_FOUND', message: 'missing' } as const) : succeed(taskOf(name));
  Object.assign(backend.invoker, { invoke, resolve: async (name: string) => find(name) });
  const clock = new TimerScope(systemClock);
  let isReady = place === 'daemon';
  let pool: GatewayPool | undefined;
  const spawn = (receive: (message: FromGateway) => void) => {
    const { promise: exited, resolve } = Promise.withResolvers<string>();
    let gateway: Gateway | undefined;
    let isAlive = true;
    const kill = () => {
      isAlive = false;
      resolve('killed');
    };
    world.crash = kill;
    const send = (message: FromGateway) => {
      const copy = isAlive ? deserialize(serialize(message)) : null;
      clock.soon(() => {
        if (copy !== null) receive(copy);
        isReady ||= message.type === 'alive';
      });
    };
    const deliver: ReturnType<Spawn>['send'] = (messages, socket) => {
      for (const message of messages) {
        if (message.type === 'exit') kill();
        else if (gateway !== undefined) gateway.receive(message, socket?.resume());
        else if (message.type === 'settings') {
          const parts = { send, clock, random, logger, ports: NO_PORTS, unsentBatches: () => 0 };
          gateway = new Gateway(message.settings, parts);
          void gateway.start();
        }
      }
    };
    const post: typeof deliver = (messages, socket) => {
      const copy = deserialize(serialize(messages));
      clock.soon(() => deliver(copy, socket));
    };
    return { exited, kill, send: post };
  };
  const { invocations, gatewayCalls } = gatewayInvocations({
    lease: backend.invoker.lease,
    resolveId: find,
    lend: async () => null,
    remotePlacement: () => null,
    recordRefusal: backend.invoker.recordRefusal,
    invoke: (...call) => backend.invoker.invoke(...call),
  });
  const rest = await startRest(
    { ...options, functionUrls: { host: '127.0.0.1', port: 0, domain: 'fn.test' } },
    backend,
    {
      createGateways:
        place === 'daemon'
          ? undefined
          : (listeners) => {
              pool = new GatewayPool(
                { gateways: 1, cpus: 1, directory: '', tracing: null, peerTimeoutMs: 1000 },
                listeners,
                {
                  clock,
                  random,
                  logger,
                  spawn,
                  invocations,
                  gatewayCalls,
                  mesh: NO_MESH,
                  featureLevel: () => 5,
                  expiryOf: () => world.expiresAtMs,
                  onChange(listener) {
                    world.change = listener;
                    return () => {};
                  },
                },
              );
              return pool;
            },
    },
  );
  await until(() => isReady);
  return {
    ...rest,
    world,
    urlPort: Number(rest.server.functionUrls?.split(':').at(-1)),
    forwarded: () => pool?.status.calls.forwarded ?? 0,
    async [Symbol.asyncDispose]() {
      await rest.server.stop();
      clock.stop();
    },
  };
}
