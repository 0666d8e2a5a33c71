/** The invocation stream of each connection, opened by its first call. */
import type { Connection } from '@libp2p/interface';
import { InvokeClient } from '../../protocols/invoke/client.ts';
import { INVOKE_PROTOCOL } from '../../protocols/invoke/index.ts';
import { type Call, type CallResult, notStarted } from '../../protocols/schema/invocation.ts';
import type { Clock } from '../lib/ports.ts';
import { STREAM_LIMITS } from './libp2p-settings.ts';
import { openStream } from './open-stream.ts';

export class InvokeLinks {
  readonly #clock: Clock;
  readonly #clients = new WeakMap<Connection, Promise<InvokeClient | null>>();

  constructor(dependencies: { readonly clock: Clock }) {
    this.#clock = dependencies.clock;
  }

  async call(connection: Connection | null, taskId: string, call: Call): Promise<CallResult> {
    const client = connection && (await (this.#clients.get(connection) ?? this.#open(connection)));
    return client === null
      ? notStarted('the node of its instance is unreachable')
      : client.call(taskId, call);
  }

  #open(connection: Connection): Promise<InvokeClient | null> {
    const clock = this.#clock;
    const opening = openStream(connection, INVOKE_PROTOCOL, { ...STREAM_LIMITS.link, clock }).then(
      (stream) => new InvokeClient(stream, (task) => clock.soon(task)),
      () => null,
    );
    this.#clients.set(connection, opening);
    void opening.then((client) => client?.closed).then(() => this.#clients.delete(connection));
    return opening;
  }
}
