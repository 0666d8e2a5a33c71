/**
 * Receives and sends a message's properties as bytes. amqplib's codec rounds 64-bit integers, changes numeric types,
 * replaces binary strings and cannot encode more than 64 KiB of headers. amqplib has no public API that bypasses the
 * codec, so this file uses internals of the pinned version; the trigger tests compare the bytes through a real broker.
 */
import type { ChannelModel, ConfirmChannel, Message } from 'amqplib';

interface Connection {
  readonly frameMax: number;
  readonly unparsed: { readonly bytes: Buffer };
  readonly channels: readonly { readonly buffer: { write(frame: Buffer): void } }[];
  /** Returns the next frame, or false if it has not arrived yet. Only a content header frame has a `size`. */
  recvFrame(): false | { readonly size?: number; readonly fields: object };
  sendContent(channel: number, body: Buffer): void;
}

interface Channel {
  readonly ch: number;
  readonly connection: Connection;
  pushConfirmCallback(confirm: (error: unknown) => void): void;
}

// AMQP 0-9-1, sections 4.2.3 to 4.2.6.
const METHOD_FRAME = 1;
const HEADER_FRAME = 2;
const FRAME_END = 0xce;
const BASIC_CLASS = 60;
const PUBLISH_METHOD = 40;
const MANDATORY = 1;
/** A frame starts with its type, channel and size. */
const FRAME_START_BYTES = 7;
/** A content header starts with its class, weight and body size. */
const HEADER_START_BYTES = 12;

const received = new WeakMap<object, Buffer>();

/** Records the raw properties of each received message. Call this before the connection receives a message. */
export function keepRawProperties(model: ChannelModel): void {
  const connection = model.connection as unknown as Connection;
  const receive = connection.recvFrame.bind(connection);
  // `recvFrame` calls itself after each read, so the innermost call sees the complete frame.
  connection.recvFrame = () => {
    const { bytes } = connection.unparsed;
    const frame = receive();
    if (frame && frame.size !== undefined && !received.has(frame.fields)) {
      const payload = bytes.subarray(FRAME_START_BYTES, FRAME_START_BYTES + bytes.readUInt32BE(3));
      received.set(frame.fields, payload.subarray(HEADER_START_BYTES));
    }
    return frame;
  };
}

/** The property flags and the property list, as the broker sent them. */
export function rawPropertiesOf({ properties }: Message): Buffer {
  const raw = received.get(properties);
  if (raw === undefined) throw new Error("the message's properties were not recorded");
  return raw;
}

/** The maximum size of a message's encoded properties, which must fit into one frame. */
export const maxPropertyBytes = (channel: ConfirmChannel): number =>
  (channel as unknown as Channel).connection.frameMax - FRAME_START_BYTES - HEADER_START_BYTES - 1;

/** Publishes a mandatory message through the default exchange. */
export function sendRaw(
  channel: ConfirmChannel,
  { queue, properties, body }: { readonly queue: string; readonly properties: Buffer; readonly body: Buffer },
  confirm: (error: unknown) => void,
): void {
  const internals = channel as unknown as Channel;
  const { ch, connection } = internals;
  const frame = (type: number, ...parts: readonly Buffer[]): Buffer => {
    const bytes = Buffer.concat([Buffer.alloc(FRAME_START_BYTES, type), ...parts, Buffer.of(FRAME_END)]);
    bytes.writeUInt16BE(ch, 1);
    bytes.writeUInt32BE(bytes.length - FRAME_START_BYTES - 1, 3);
    return bytes;
  };
  const key = Buffer.from(queue);
  // The zeros after the method are a reserved field and the exchange's empty name.
  const method = Buffer.of(0, BASIC_CLASS, 0, PUBLISH_METHOD, 0, 0, 0, key.length, ...key, MANDATORY);
  const start = Buffer.alloc(HEADER_START_BYTES);
  start.writeUInt16BE(BASIC_CLASS);
  start.writeBigUInt64BE(BigInt(body.length), 4);
  const output = connection.channels[ch]?.buffer;
  if (output === undefined) throw new Error('the connection was closed');
  output.write(Buffer.concat([frame(METHOD_FRAME, method), frame(HEADER_FRAME, start, properties)]));
  connection.sendContent(ch, body);
  internals.pushConfirmCallback(confirm);
}
