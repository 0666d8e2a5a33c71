/**
 * Long-lived, one-way streams that carry consensus frames from one member to another. Each member opens its own stream
 * for sending. A frame consists of a length prefix, one byte for its kind, and the payload:
 *
 *     RAFT        bytes that are opaque to this module
 *     PING        8 bytes, which the peer echoes on its own stream
 *     PONG        the echoed 8 bytes
 *     HEARTBEAT   an encoded `Heartbeat`.
 *
 * The frames of one stream arrive in order. If the stream fails, the remaining frames are lost and are not resent.
 */
export const LINK_PROTOCOL = '/fsched/link/1.0.0';

export const FrameKind = { RAFT: 0, PING: 1, PONG: 2, HEARTBEAT: 3 } as const;
export type FrameKind = (typeof FrameKind)[keyof typeof FrameKind];

export const PING_BYTES = 8;
export const MAX_PAYLOAD_BYTES = 8 * 1024 * 1024;
/** The limit of the send queue per peer. Further frames are dropped, and Raft resends them. */
export const MAX_QUEUED_BYTES = 8 * 1024 * 1024;
/** In a small cluster, each member sends its status at this interval even if nothing has changed. */
export const HEARTBEAT_MS = 1_000;
