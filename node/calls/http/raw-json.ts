/** Embeds JSON text in a response unchanged. Parsing and serializing the text again would round large integers. */
import { randomUUID } from 'node:crypto';

/**
 * A placeholder for raw JSON during serialization. Clients never see the placeholder, so no other string in a response
 * can equal it.
 */
const MARKER = randomUUID();
let embedded: string[] | null = null;

/**
 * Wraps JSON text so that `stringify` embeds it unchanged.
 * @param text valid JSON
 */
export const rawJson = (text: string): unknown => ({
  toJSON(): unknown {
    if (embedded === null) return JSON.parse(text);
    embedded.push(text);
    return MARKER;
  },
});

/** `JSON.stringify` that writes the text of `rawJson` values as it is. */
export function stringify(data: unknown): string {
  const texts: string[] = [];
  embedded = texts;
  try {
    const json = JSON.stringify(data);
    return texts.length === 0 ? json : json.replaceAll(`"${MARKER}"`, () => texts.shift() ?? 'null');
  } finally {
    embedded = null;
  }
}
