/**
 * Input validation. An external value is checked against its schema, and is either accepted or refused with a message.
 * Unknown keys are dropped, so that a newer version may send more fields.
 */
import type { TSchema } from 'typebox';
import { Compile, type Validator } from 'typebox/schema';
import { IS_SENTENCE, type Value } from './fields.ts';
import { fail, type Outcome, succeed } from './outcome.ts';
import { shortened } from './text.ts';

/** The JSON Schema keywords that this module reads. */
interface Shape {
  readonly type?: string;
  readonly properties?: Readonly<Record<string, Shape>>;
  readonly items?: Shape;
  readonly anyOf?: readonly Shape[];
  readonly enum?: readonly unknown[];
  readonly const?: unknown;
  readonly minimum?: number;
  readonly exclusiveMinimum?: number;
  readonly maximum?: number;
  readonly minLength?: number;
  readonly maxLength?: number;
  readonly minItems?: number;
  readonly maxItems?: number;
  readonly uniqueItems?: boolean;
  readonly pattern?: string;
  readonly 'x-expected'?: string;
  readonly [IS_SENTENCE]?: true;
}

type Checker = Pick<Validator, 'Check'>;
const validators = new WeakMap<TSchema, Checker>();

/** Compiles a schema on first use, because a process never uses most schemas. */
function validatorOf(schema: TSchema): Checker {
  const known = validators.get(schema);
  if (known !== undefined) return known;
  const made = byType(schema as Shape) ?? Compile(schema);
  validators.set(schema, made);
  return made;
}

/** Checks a union that is tagged by `type` against the value's variant alone, so that no other one is compiled. */
function byType({ anyOf = [] }: Shape): Checker | null {
  const variants = Map.groupBy(anyOf, (each) => each.properties?.type?.const);
  if (variants.size === 0 || variants.has(undefined)) return null;
  if (!anyOf.every((variant) => isRequired(variant, 'type'))) return null;
  const Check = (value: unknown): value is unknown =>
    isObject(value) && (variants.get(value.type) ?? []).some((variant) => isValid(variant, value));
  return { Check };
}

export function isValid<S extends TSchema>(schema: S, value: unknown): value is Value<S> {
  return validatorOf(schema).Check(value);
}

/**
 * Returns the value without unknown keys, or an error such as `"dispatch.ways" must be a whole number from 1 to 64`.
 */
export function check<S extends TSchema>(schema: S, value: unknown): Outcome<Value<S>, string> {
  if (!validatorOf(schema).Check(value)) return fail(explain(schema, value));
  return succeed((trimOf(schema as Shape)?.(value) ?? value) as Value<S>);
}

/**
 * Returns a value that fits its schema, once the sentences that are too long are shortened. A sentence can quote a
 * tenant's paths or errors, and its length must not cost the whole message.
 */
export function fit<S extends TSchema>(schema: S, value: Value<S>): Outcome<Value<S>, string> {
  if (validatorOf(schema).Check(value)) return succeed(value);
  const short = shortenSentences(schema as Shape, value);
  return isValid(schema, short) ? succeed(short) : fail(explain(schema, short));
}

function shortenSentences(shape: Shape, value: unknown): unknown {
  const { anyOf, items, properties, maxLength } = shape;
  const fits = Boolean(validatorOf(shape as TSchema).Check(value));
  if (fits) return value;
  if (anyOf) {
    const variant = variantOf(anyOf, value);
    return variant ? shortenSentences(variant, value) : value;
  }
  if (items && Array.isArray(value)) return value.map((item) => shortenSentences(items, item));
  if (properties && isObject(value))
    return Object.fromEntries(
      Object.entries(value).map(([key, part]) => [
        key,
        properties[key] ? shortenSentences(properties[key], part) : part,
      ]),
    );
  return shape[IS_SENTENCE] && maxLength && typeof value === 'string' ? shortened(value, maxLength) : value;
}

/** Describes why a value fails its schema, as a clause without a full stop. */
export function explain(schema: TSchema, value: unknown): string {
  const violation = find(schema as Shape, value, []);
  if (violation === null) return 'the value does not fit';
  const { path, shape, missing } = violation;
  const where = path.join('.');
  if (missing) return `"${where}" is missing`;
  return `${where === '' ? 'the value' : `"${where}"`} must be ${expected(shape)}`;
}

interface Violation {
  readonly path: readonly string[];
  readonly shape: Shape;
  readonly missing?: boolean;
}

/** Finds the first innermost part of `value` that fails its schema. In a union, the search uses `variantOf`. */
function find(shape: Shape, value: unknown, path: readonly string[]): Violation | null {
  const variant = shape.anyOf && variantOf(shape.anyOf, value);
  if (variant) return find(variant, value, path);
  if (shape.properties && isObject(value)) {
    for (const [key, property] of Object.entries(shape.properties)) {
      const isPresent = Object.hasOwn(value, key) && value[key] !== undefined;
      if (!isPresent && isRequired(shape, key))
        return { path: [...path, key], shape: property, missing: true };
      const violation = isPresent ? find(property, value[key], [...path, key]) : null;
      if (violation) return violation;
    }
  }
  if (shape.items && Array.isArray(value)) {
    for (const [at, item] of value.entries()) {
      const violation = find(shape.items, item, [...path, String(at)]);
      if (violation) return violation;
    }
  }
  return validatorOf(shape as TSchema).Check(value) ? null : { path, shape };
}

const isRequired = (shape: Shape, key: string): boolean =>
  (shape as { readonly required?: readonly string[] }).required?.includes(key) ?? false;

/**
 * Returns the union variant that an invalid value was probably meant to match: the null variant, the only non-null
 * variant, or the variant with the value's tag.
 */
function variantOf(variants: readonly Shape[], value: unknown): Shape | undefined {
  const isNull = (shape: Shape): boolean => shape.type === 'null';
  if (value === null) return variants.find(isNull);
  const others = variants.filter((shape) => !isNull(shape));
  if (others.length === 1) return others[0];
  return isObject(value) ? others.find((shape) => hasTag(shape, value)) : undefined;
}

/**
 * Whether the value has this variant's tag, which is the variant's first property. A variant without a tag matches
 * only if it accepts the whole value.
 */
function hasTag(shape: Shape, value: Readonly<Record<string, unknown>>): boolean {
  for (const key in shape.properties) {
    const tag = shape.properties[key]?.const;
    return tag === undefined ? isValid(shape, value) : value[key] === tag;
  }
  return false;
}

const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof Uint8Array);

/** Describes the values that a schema accepts, to complete `must be …`. */
export function expected(shape: Shape): string {
  if (shape['x-expected'] !== undefined) return shape['x-expected'];
  const variants = shape.anyOf?.filter(({ type }) => type !== 'null');
  if (variants !== undefined) {
    const tags = variants.flatMap(({ properties }) => Object.values(properties ?? {})[0]?.const ?? []);
    if (tags.length > 0) return `an object of one of the types ${tags.join(', ')}`;
    return `${variants.map(expected).join(' or ')}${variants.length < (shape.anyOf?.length ?? 0) ? ' or null' : ''}`;
  }
  if (shape.enum !== undefined) return `one of ${shape.enum.join(', ')}`;
  if (shape.const !== undefined) return JSON.stringify(shape.const);
  switch (shape.type) {
    case 'integer':
      return `a whole number ${range(shape)}`;
    case 'number':
      return `a number ${range(shape)}`;
    case 'string':
      if (shape.pattern !== undefined && shape.maxLength === undefined)
        return `a string that matches ${shape.pattern}`;
      return `a string of ${shape.minLength ?? 0} to ${shape.maxLength ?? 'any number of'} characters${shape.pattern === undefined ? '' : ' without control characters'}`;
    case 'boolean':
      return 'true or false';
    case 'array':
      return `a list${length(shape)}${shape.uniqueItems ? ' without duplicates' : ''}`;
    default:
      return 'an object';
  }
}

function length({ minItems = 0, maxItems }: Shape): string {
  if (maxItems === undefined) return minItems === 0 ? '' : ` of at least ${minItems}`;
  if (minItems === maxItems) return ` of exactly ${maxItems}`;
  return minItems === 0 ? ` of at most ${maxItems}` : ` of ${minItems} to ${maxItems}`;
}

function range({ minimum, exclusiveMinimum, maximum }: Shape): string {
  const from = exclusiveMinimum === undefined ? `from ${minimum ?? 'any'}` : `above ${exclusiveMinimum}`;
  return maximum === undefined ? from : `${from} to ${maximum}`;
}

type Trim = (value: unknown) => unknown;
const trims = new WeakMap<Shape, { readonly trim: Trim | null }>();

/** Returns a cached function that drops unknown keys from a valid value, or null if the schema has no objects. */
function trimOf(shape: Shape): Trim | null {
  const known = trims.get(shape);
  if (known !== undefined) return known.trim;
  const trim = makeTrim(shape);
  trims.set(shape, { trim });
  return trim;
}

function makeTrim({ anyOf, items, properties }: Shape): Trim | null {
  if (anyOf !== undefined) {
    if (anyOf.every((variant) => trimOf(variant) === null)) return null;
    return (value) => {
      const variant = variantOf(anyOf, value);
      return (variant && trimOf(variant)?.(value)) ?? value;
    };
  }
  if (items !== undefined) {
    const trim = trimOf(items);
    return trim && ((value) => (value as readonly unknown[]).map(trim));
  }
  if (properties === undefined) return null;
  const fields = Object.entries(properties).map(([key, property]) => [key, trimOf(property)] as const);
  return (value) => {
    const kept: Record<string, unknown> = {};
    for (const [key, trim] of fields) {
      const part = (value as Readonly<Record<string, unknown>>)[key];
      if (part !== undefined) kept[key] = trim === null ? part : trim(part);
    }
    return kept;
  };
}
