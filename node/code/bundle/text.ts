import { encodingOf } from '../../../protocols/input/text.ts';

/**
 * Like `readText`, but tolerates invalid bytes, which occur in the comments and author names of manifests. Line
 * endings are converted to LF.
 */
export function decodeText(bytes: Uint8Array): string {
  return new TextDecoder(encodingOf(bytes)).decode(bytes).replace(/\r\n?/g, '\n');
}
