/** A REST server on a stub node, whose gateway runs in this process. Messages are cloned and delayed as over IPC. */
import { deserialize, serialize } from 'node:v8';
import type { GatewayEnd, SpawnGateway } from '../../../../../node/calls/gateway/gateway-link.ts';
import type { RestOptions } from '../../../../../node/calls/http/options.ts';
import type { Invoker } from '../../../../../node/calls/routing/types.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { startRest } from '../../api/rest/harness.ts';
import { StubNode } from '../../api/rest/stub-node.ts';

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

export async function startNode(invoke: Invoker['invoke'], options: Partial<RestOptions> = {}) {
  const stub = new StubNode();
  const stack = new AsyncDisposableStack();
  const world = { expiresAtMs: null as number | null, change() {}, crash() {} };
  const find = (name: string) =>
    name === 'missing' ? fail({ code: 'NOT_FOUND', message: 'missing' } as const) : succeed(taskOf(name));
  Object.assign(stub.invoker, { invoke, resolve: async (name: string) => find(name) });
  const overIpc =
    (spawn: SpawnGateway): SpawnGateway =>
    (receive) => {
      const crashed = Promise.withResolvers<GatewayEnd>();
      let isAlive = true;
      const gateway = spawn((message) => isAlive && receive(deserialize(serialize(message))));
      // Stopping the gateway would close the listening socket, which it shares with its successor.
      world.crash = () => {
        isAlive = false;
        crashed.resolve({ isClean: false, cause: 'SIGKILL' });
      };
      stack.defer(gateway.kill);
      return {
        exited: Promise.race([gateway.exited, crashed.promise]),
        kill: gateway.kill,
        send: (messages, handle) => void setImmediate(gateway.send, deserialize(serialize(messages)), handle),
      };
    };
  const rest = await startRest(
    { ...options, functionUrls: { host: '127.0.0.1', port: 0, domain: 'fn.test' } },
    stub,
    {
      gateways: {
        isCaching: true,
        wrap: overIpc,
        expiryOf: () => world.expiresAtMs,
        onChange(listener) {
          world.change = listener;
          return () => {};
        },
      },
    },
  );
  return {
    ...rest,
    world,
    urlPort: Number(rest.server.functionUrls?.split(':').at(-1)),
    async [Symbol.asyncDispose]() {
      await rest.server.stop();
      await stack.disposeAsync();
    },
  };
}
