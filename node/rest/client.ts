/** Who is at the other end of a request, before any credentials are checked. */
import type { Socket } from 'node:net';
import type { NodeId } from '../../protocols/schema/fields.ts';

export interface Client {
  /** The address for limits, logs and events. Empty for a forwarded request, and for a client that has gone. */
  readonly address: string;
  readonly isTls: boolean;
  /** The member that forwarded the request over the mesh, or null if it arrived at one of this node's listeners. */
  readonly member: NodeId | null;
  /** The connection, by which a local user is recognized. */
  readonly socket: Socket;
}

export const clientOf = (socket: Socket, isTls: boolean, member: NodeId | null): Client => ({
  address: (socket.remoteAddress ?? '').replace(/^::ffff:(?=\d+\.)/, ''),
  isTls,
  member,
  socket,
});
