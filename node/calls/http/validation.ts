/**
 * Validates requests against their TypeBox schemas, with the same validator as mesh messages. It replaces Fastify's
 * Ajv, which is therefore never loaded (saving about 10 MB and 60 ms at startup).
 */

import type { FastifySchemaCompiler } from 'fastify';
import type { Static, TSchema } from 'typebox';
import { explain, isValid } from '../../../protocols/schema/check.ts';
import { ApiError } from './errors.ts';
import type { Described } from './unknown-keys.ts';

/** Converts query strings to the numbers and booleans that the schema expects. Other values are left unchanged. */
function convertQuery(schema: Described, query: unknown): unknown {
  const converted: Record<string, unknown> = { ...(query as Record<string, unknown>) };
  for (const [key, property] of Object.entries(schema.properties ?? {})) {
    const value = converted[key];
    if (typeof value !== 'string') continue;
    const numeric = property.type === 'number' || property.type === 'integer';
    if (numeric && /^-?\d+(\.\d+)?$/.test(value)) converted[key] = Number(value);
    if (property.type === 'boolean' && /^(true|false)$/.test(value)) converted[key] = value === 'true';
  }
  return converted;
}

function refuse(schema: TSchema, value: unknown, where: string): ApiError {
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    return new ApiError('BAD_REQUEST', `the ${where} must be a JSON object`);
  const missing = ((schema as Described).required ?? []).filter((key) => !Object.hasOwn(value, key));
  if (missing.length > 0)
    return new ApiError('BAD_REQUEST', `missing in the ${where}: ${missing.join(', ')}`);
  return new ApiError('BAD_REQUEST', explain(schema, value));
}

type Part = 'query' | 'path' | 'body';

function check(schema: TSchema, input: unknown, where: Part): { value: unknown } | { error: ApiError } {
  // Treat a missing body as an empty object, so that the error lists the missing keys.
  const value =
    where === 'query' ? convertQuery(schema as Described, input) : where === 'body' ? (input ?? {}) : input;
  return isValid(schema, value) ? { value } : { error: refuse(schema, value, where) };
}

export const validatorCompiler: FastifySchemaCompiler<TSchema> = ({ schema, httpPart }) => {
  const where = httpPart === 'querystring' ? 'query' : httpPart === 'params' ? 'path' : 'body';
  return (input: unknown) => check(schema, input, where);
};

/** Validates a part of a request outside of Fastify. @throws ApiError */
export function validated<Schema extends TSchema>(
  schema: Schema,
  input: unknown,
  where: Part,
): Static<Schema> {
  const checked = check(schema, input, where);
  if ('error' in checked) throw checked.error;
  return checked.value as Static<Schema>;
}

/** Responses are type-checked at compile time, so they are not validated again at run time. */
export const serializerCompiler = () => (data: unknown) => JSON.stringify(data);
