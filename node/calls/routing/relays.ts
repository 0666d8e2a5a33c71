/** The daemon's calls to other nodes. A call for a node that this one cannot reach goes through a third node. */

import type { NodeId } from '../../../protocols/schema/fields.ts';
import { type Call, type CallResult, isUnreachable } from '../../../protocols/schema/invocation.ts';
import type { Mesh } from '../../cluster/mesh/types.ts';
import type { RoutedCall } from '../host/types.ts';
import {
  type Destination,
  NodeLinks,
  type NodeLinksDependencies,
  type NodeLinksOptions,
} from './node-links.ts';

export interface RelaysDependencies extends NodeLinksOptions, Pick<NodeLinksDependencies, 'clock'> {
  readonly mesh: Pick<Mesh, 'id' | 'invoke'>;
  readonly stateStore: { members(): readonly { readonly id: NodeId }[] };
  readonly leader: () => NodeId | null;
}

export class Relays {
  readonly #deps: RelaysDependencies;
  readonly #links: NodeLinks;

  constructor(dependencies: RelaysDependencies) {
    const { mesh, clock } = dependencies;
    this.#deps = dependencies;
    this.#links = new NodeLinks(dependencies, {
      invoke: (node, taskId, call) => call.holder?.sendTo(node) ?? mesh.invoke(node, taskId, call),
      clock,
    });
  }

  /** A gateway that has no link to the node passes its call to the daemon, which then comes here again with the payload. */
  async call(destination: Destination, taskId: string, call: RoutedCall): Promise<CallResult> {
    const { node, timeLimitMs } = destination;
    const result = await this.#links.call(destination, taskId, call);
    if (call.holder && isUnreachable(result)) return call.holder.passTo(null, { node, timeLimitMs });
    const via = isUnreachable(result) ? this.#relayTo(destination.node) : undefined;
    if (via === undefined) return result;
    return this.#links.call({ node: via, timeLimitMs }, taskId, { ...call, relay: { node, timeLimitMs } });
  }

  /** Relays another node's call. A call is never relayed twice. */
  passOn(destination: Destination, taskId: string, { relay: _, ...call }: Call): Promise<CallResult> {
    return this.#links.call(destination, taskId, call);
  }

  /** The master comes first, because it replaces only the nodes that it cannot reach itself. */
  #relayTo(node: NodeId): NodeId | undefined {
    const { mesh, stateStore, leader } = this.#deps;
    const others = [leader() ?? node, ...stateStore.members().map(({ id }) => id)].filter(
      (each) => each !== node && each !== mesh.id,
    );
    return others.find((each) => !this.#links.isSilent(each)) ?? others[0];
  }
}
