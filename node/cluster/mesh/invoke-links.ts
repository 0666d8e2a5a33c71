/**
 * The two invocation streams of each connection: one for buffered calls and one for streamed calls. A stream is opened
 * by the first call that needs it.
 */
import type { Connection, Stream } from '@libp2p/interface';
import { InvokeClient } from '../../../protocols/invoke/client.ts';
import type { Soon } from '../../../protocols/invoke/frames.ts';
import { INVOKE_PROTOCOL } from '../../../protocols/invoke/index.ts';
import { type Call, type CallResult, NODE_UNREACHABLE } from '../../../protocols/schema/invocation.ts';
import { StreamClient } from '../../../protocols/stream/client.ts';
import { STREAM_PROTOCOL } from '../../../protocols/stream/index.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { STREAM_LIMITS } from './libp2p-settings.ts';
import { openStream } from './open-stream.ts';

type Client = Pick<InvokeClient, 'call' | 'closed'>;

interface Links {
  readonly protocol: string;
  readonly Client: new (stream: Stream, soon: Soon) => Client;
  readonly clients: WeakMap<Connection, Promise<Client | null>>;
}

export class InvokeLinks {
  readonly #clock: Clock;
  readonly #buffered: Links = { protocol: INVOKE_PROTOCOL, Client: InvokeClient, clients: new WeakMap() };
  readonly #streamed: Links = { protocol: STREAM_PROTOCOL, Client: StreamClient, clients: new WeakMap() };

  constructor(dependencies: { readonly clock: Clock }) {
    this.#clock = dependencies.clock;
  }

  async call(connection: Connection | null, taskId: string, call: Call): Promise<CallResult> {
    const links = call.stream === undefined ? this.#buffered : this.#streamed;
    const client = connection && (await (links.clients.get(connection) ?? this.#open(connection, links)));
    return client === null ? NODE_UNREACHABLE : client.call(taskId, call);
  }

  #open(connection: Connection, { protocol, Client, clients }: Links): Promise<Client | null> {
    const clock = this.#clock;
    const opening = openStream(connection, protocol, { ...STREAM_LIMITS.link, clock }).then(
      (stream) => new Client(stream, (task) => clock.soon(task)),
      () => null,
    );
    clients.set(connection, opening);
    void opening.then((client) => client?.closed).then(() => clients.delete(connection));
    return opening;
  }
}
