import { encodingOf } from '../../protocols/input/text.ts';

/**
 * Like `readText`, but tolerates invalid bytes, which manifests have in comments and author names. Lines end in LF.
 */
export function decodeText(bytes: Uint8Array): string {
  return new TextDecoder(encodingOf(bytes)).decode(bytes).replace(/\r\n?/g, '\n');
}
