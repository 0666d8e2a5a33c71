/** Keeps all digits of large integers, because a rounded 64-bit id would name something else. Pure. */
const { rawJSON } = JSON as JSON & { rawJSON(text: string): unknown };

/** Parses valid JSON. An integer that a number would change becomes a value that `JSON.stringify` writes unchanged. */
export function parseExactly(text: string): unknown {
  if (!/\d{16}/.test(text)) return JSON.parse(text);
  return JSON.parse(text, (_key, value, { source = '' }: { readonly source?: string } = {}) =>
    /^-?\d+$/.test(source) && !Number.isSafeInteger(value) && String(value) !== source
      ? rawJSON(source)
      : value,
  );
}

export const textOf = (value: unknown): string => (typeof value === 'string' ? value : JSON.stringify(value));
