/** What a Node function of runtime revision 1 does differently. See protocols/schema/runtime-revision.ts. */
export const IS_LEGACY = process.env.FSCHED_LEGACY_RUNTIME !== undefined;

/** `JSON.stringify` would silently write these as `{}`. */
const OPAQUE = new Set([
  'Map',
  'Set',
  'Promise',
  'Generator',
  'AsyncGenerator',
  'ArrayBuffer',
  'Blob',
  'Response',
  'ReadableStream',
]);

/** @throws TypeError if JSON would lose the value */
export function refuseLossy(key: string, value: unknown): void {
  const tag = typeof value === 'object' && value !== null && Reflect.get(value, Symbol.toStringTag);
  if (OPAQUE.has(tag) || (typeof value === 'number' && !Number.isFinite(value)))
    throw new TypeError(`${tag || value}${key && ` at key "${key}"`} has no JSON form`);
}
