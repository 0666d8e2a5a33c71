/**
 * Checks requests against their TypeBox schemas, at the same door as everything that comes over the wire. Stands in for
 * fastify's Ajv, which is then never loaded (about 10 MB and 60 ms at start).
 */

import type { FastifySchemaCompiler } from 'fastify';
import type { TSchema } from 'typebox';
import { explain, isValid } from '../../protocols/schema/check.ts';
import { ApiError } from './errors.ts';
import { stringify } from './raw-json.ts';
import { type Described, toleratesUnknownKeys, unknownKeys } from './unknown-keys.ts';

/**
 * Turns the strings of a query into the numbers and booleans that its schema asks for; leaves the rest to the check.
 */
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

export const validatorCompiler: FastifySchemaCompiler<TSchema> = ({ schema, httpPart, method, url }) => {
  const isStrict = httpPart !== 'params' && !toleratesUnknownKeys(method, url);
  const inQuery = httpPart === 'querystring';
  const where = inQuery ? 'query' : httpPart === 'params' ? 'path' : 'body';
  return (input: unknown) => {
    // No body at all is told like an empty one: by the keys that are missing.
    const value = inQuery
      ? convertQuery(schema as Described, input)
      : httpPart === 'body'
        ? (input ?? {})
        : input;
    if (!isValid(schema, value)) return { error: refuse(schema, value, where) };
    const [unknown] = isStrict ? unknownKeys(schema as Described, value) : [];
    if (unknown === undefined) return { value };
    const { key, known } = unknown;
    const message = `unknown key ${key} in the ${where}; allowed keys: ${known.join(', ')}`;
    return { error: new ApiError('BAD_REQUEST', message) };
  };
};

/** Answers are built and typed by the schemas' own files; checking them again at run time would only cost. */
export const serializerCompiler = () => stringify;
