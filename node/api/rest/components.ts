/**
 * Moves each schema that has a `title` into the OpenAPI document's `components`, and replaces its uses with `$ref`.
 */
type Json = null | boolean | number | string | readonly Json[] | { readonly [key: string]: Json };
type JsonObject = Extract<Json, { readonly [key: string]: Json }>;

const isObject = (value: Json | undefined): value is JsonObject =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** Keywords that describe one use of a schema, so they stay beside the `$ref`. */
const PER_USE_KEYWORDS = ['description', 'examples', 'default'];

/** @throws if two different schemas have the same title */
export function withComponents<T extends object>(document: T): T {
  const schemas: Record<string, Json> = {};

  const refer = (title: string, named: JsonObject): JsonObject => {
    const entries = Object.entries(named);
    const shape = Object.fromEntries(entries.filter(([key]) => !PER_USE_KEYWORDS.includes(key)));
    if (JSON.stringify(schemas[title] ?? shape) !== JSON.stringify(shape))
      throw new Error(`two schemas are called ${title}`);
    schemas[title] = shape;
    const perUse = entries.filter(([key]) => PER_USE_KEYWORDS.includes(key));
    return { $ref: `#/components/schemas/${title}`, ...Object.fromEntries(perUse) };
  };
  const walk = (value: Json): Json => {
    if (Array.isArray(value)) return value.map(walk);
    if (!isObject(value)) return value;
    const { title, ...rest } = value;
    const walked = Object.fromEntries(Object.entries(rest).map(([key, part]) => [key, walk(part)]));
    // A `title` that is not a string is the schema of a property named "title".
    if (typeof title !== 'string') return title === undefined ? walked : { title: walk(title), ...walked };
    return refer(title, walked);
  };

  // The walk also visits the headers and examples of responses. They are not schemas, but they are left unchanged
  // because none has a string `title`.
  const { paths, components, ...rest } = JSON.parse(JSON.stringify(document)) as Record<string, JsonObject>;
  const walked = walk(paths ?? {});
  const sorted = Object.fromEntries(Object.entries(schemas).sort(([a], [b]) => (a < b ? -1 : 1)));
  return { ...rest, components: { ...components, schemas: sorted }, paths: walked } as unknown as T;
}
