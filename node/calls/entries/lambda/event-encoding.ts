/** AWS's event stream encoding. Few clusters need this module, so it is imported on first use. */
import { EventStreamCodec } from '@smithy/core/event-streams';

const codec = new EventStreamCodec(
  (bytes) => Buffer.from(bytes).toString(),
  (text) => Buffer.from(text),
);
const text = (value: string) => ({ type: 'string', value }) as const;

export const encodeEvent = (type: string, contentType: string, body: Uint8Array): Uint8Array =>
  codec.encode({
    headers: {
      ':event-type': text(type),
      ':content-type': text(contentType),
      ':message-type': text('event'),
    },
    body,
  });
