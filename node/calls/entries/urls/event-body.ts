/** Adds a request's body to its event. Pure. */
import { isUtf8 } from 'node:buffer';

/** @param event the JSON of an object with at least one member */
export function withBody(body: Buffer, event: string, mayBeText: boolean): Uint8Array {
  const isBase64Encoded = !(mayBeText && isUtf8(body));
  const json = isBase64Encoded ? `"${body.toString('base64')}"` : JSON.stringify(body.toString());
  return Buffer.from(`${event.slice(0, -1)},"body":${json},"isBase64Encoded":${isBase64Encoded}}`);
}
