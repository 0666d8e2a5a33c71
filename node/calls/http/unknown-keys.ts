/** Detects unknown keys in requests, so that a misspelt key is never ignored silently. */
import { ApiError } from './errors.ts';

export interface Described {
  readonly type?: string;
  readonly properties?: Readonly<Record<string, Described>>;
  readonly required?: readonly string[] | undefined;
  readonly items?: Described;
  readonly additionalProperties?: unknown;
}

/** Limits the warnings, so that the `Fsched-Warning` header fits into a proxy's default buffer. */
export const MAX_WARNINGS = 8;

/** Stands for the empty list of allowed keys in an error. */
export const NONE = 'none';

/**
 * Yields each key of `value` that the schema lacks, quoted and shortened, together with the valid keys of the same
 * object.
 */
export function* unknownKeys(
  schema: Described,
  value: unknown,
): Generator<{ key: string; known: readonly string[] }> {
  const { items, properties, additionalProperties } = schema;
  if (Array.isArray(value)) {
    if (items !== undefined) for (const item of value) yield* unknownKeys(items, item);
    return;
  }
  if (properties === undefined || typeof value !== 'object' || value === null) return;
  for (const [key, part] of Object.entries(value)) {
    if (Object.hasOwn(properties, key)) yield* unknownKeys(properties[key] ?? {}, part);
    else if (additionalProperties === undefined)
      yield { key: JSON.stringify(key.slice(0, 64)), known: Object.keys(properties) };
  }
}

export const refusalOf = (key: string, known: readonly string[], part: string): ApiError =>
  new ApiError('BAD_REQUEST', `unknown key ${key} in the ${part}; allowed keys: ${known.join(', ') || NONE}`);
export const warningOf = (key: string, part: string): string => `ignored unknown key ${key} in the ${part}`;
export const headerOf = (warnings: readonly string[]): string => warnings.join('; ').replace(/[^ -~]/g, '?');

/** Checks a query outside of Fastify. @throws ApiError */
export function refuseUnknownKeys(schema: Described, query: unknown): void {
  for (const { key, known } of unknownKeys(schema, query)) throw refusalOf(key, known, 'query');
}

/** Returns the `Fsched-Warning` header for a query that may have unknown keys. Empty if it has none. */
export const unknownKeyWarning = (schema: Described, query: unknown): string =>
  headerOf([...unknownKeys(schema, query).take(MAX_WARNINGS)].map(({ key }) => warningOf(key, 'query')));
