/**
 * Generates TypeScript types for `openapi-fetch` from an OpenAPI document. It supports only the JSON Schema that we
 * use.
 */
export interface Schema {
  readonly $ref?: string;
  readonly type?: string;
  readonly format?: string;
  readonly description?: string;
  readonly enum?: readonly unknown[];
  readonly anyOf?: readonly Schema[];
  readonly items?: Schema;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly additionalProperties?: Schema;
  readonly default?: unknown;
  /** Describes the accepted values in words, where the bounds alone do not. */
  readonly 'x-expected'?: string;
}
type Content = Readonly<Record<string, { readonly schema: Schema }>>;
export interface Parameter {
  readonly in: string;
  readonly name: string;
  readonly required?: boolean;
  readonly description?: string;
  readonly example?: unknown;
  readonly schema: Schema;
}
interface Operation {
  readonly summary: string;
  readonly description?: string;
  readonly parameters?: readonly Parameter[];
  readonly requestBody?: { readonly content: Content };
  readonly responses: Readonly<Record<string, { readonly content: Content }>>;
}
export interface OpenApiDocument {
  readonly components: { readonly schemas: Readonly<Record<string, Schema>> };
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
}

const HEAD = `/** Generated from the OpenAPI document by test/unit/client/api.test.ts: don't change it by hand. */

type JsonBody<T> = { content: { 'application/json': T } };

type Refusals<Status extends number> = { [status in Status]: JsonBody<Refusal> };
`;
const REFUSAL = '#/components/schemas/Refusal';

export function typesOf({ components, paths }: OpenApiDocument): string {
  const schemas = Object.entries(components.schemas).map(
    ([name, schema]) => `export type ${name} = ${namedTypeOf(schema, components.schemas)};\n`,
  );
  const operations = Object.entries(paths).map(([path, item]) =>
    field(path, block(Object.entries(item).map(([method, told]) => operationField(method, told)))),
  );
  return `${HEAD}\n${schemas.join('\n')}\nexport type Paths = ${block(operations)};\n`;
}

/** Smaller schemas are often contained in others only by chance. */
const MIN_BASE_FIELDS = 10;

/** Writes a schema that has all fields of a smaller named schema as an extension of that one. */
function namedTypeOf(schema: Schema, named: Readonly<Record<string, Schema>>): string {
  const fieldsOf = ({ properties = {}, required }: Schema): string[] =>
    Object.entries(properties).map(([name, each]) => objectOf({ [name]: each }, required));
  const own = fieldsOf(schema);
  const [base] = Object.entries(named)
    .map(([name, other]) => ({ name, fields: fieldsOf(other) }))
    .filter(({ fields }) => fields.length >= MIN_BASE_FIELDS && fields.length < own.length)
    .filter(({ fields }) => fields.every((each) => own.includes(each)))
    .sort((a, b) => b.fields.length - a.fields.length);
  if (base === undefined) return typeOf(schema);
  const added = Object.entries(schema.properties ?? {}).filter(
    (_, at) => !base.fields.includes(own[at] ?? ''),
  );
  return `${base.name} & ${objectOf(Object.fromEntries(added), schema.required)}`;
}

function typeOf(schema: Schema): string {
  const { $ref, anyOf, properties, items, additionalProperties: others } = schema;
  if ($ref !== undefined) return $ref.replace('#/components/schemas/', '');
  if (schema.enum) return schema.enum.map((value) => JSON.stringify(value)).join(' | ');
  if (anyOf) return [...new Set(anyOf.map(typeOf))].join(' | ');
  if (items) return `Array<${typeOf(items)}>`;
  if (properties) return objectOf(properties, schema.required);
  if (others) return `{ [key: string]: ${typeOf(others)} }`;
  if (schema.type === 'string') return schema.format === 'binary' ? 'Blob' : 'string';
  if (schema.type === 'number' || schema.type === 'integer') return 'number';
  if (schema.type === 'boolean' || schema.type === 'null') return schema.type;
  if (schema.type === undefined) return 'unknown';
  throw new Error(`no type is known for ${JSON.stringify(schema)}`);
}

const objectOf = (properties: NonNullable<Schema['properties']>, required: readonly string[] = []): string =>
  block(
    Object.entries(properties).map(([name, schema]) =>
      field(name, typeOf(schema), { isOptional: !required.includes(name), told: schema.description }),
    ),
  );

const indent = (text: string): string => text.replace(/^(?=.)/gm, '  ');
const block = (fields: readonly string[]): string =>
  fields.length === 0 ? '{}' : `{\n${indent(fields.join('\n'))}\n}`;

interface FieldOptions {
  readonly isOptional?: boolean;
  readonly told?: string | undefined;
}
function field(name: string, type: string, { isOptional = false, told }: FieldOptions = {}): string {
  const key = /^\w+$/.test(name) ? name : JSON.stringify(name);
  const comment = told === undefined ? '' : `/** ${told.replaceAll('*/', '*\\/')} */\n`;
  return `${comment}${key}${isOptional ? '?' : ''}: ${type}${isOptional ? ' | undefined' : ''};`;
}

function operationField(method: string, operation: Operation): string {
  const { summary, description, parameters = [], requestBody, responses } = operation;
  // Redirects and benchmark progress are omitted, because either would widen the released response types. fetch
  // follows redirects, and progress is sent only with a Prefer header.
  const answers = Object.entries(responses).filter(
    ([status, { content }]) =>
      status !== '307' && !content['application/json']?.schema.$ref?.endsWith('/BenchmarkProgress'),
  );
  const isRefusal = ([, { content }]: (typeof answers)[number]) =>
    content['application/json']?.schema.$ref === REFUSAL;
  const refusals = answers.filter(isRefusal).map(([status]) => status);
  const others = answers.filter((answer) => !isRefusal(answer));
  const told = others.map(([status, { content }]) => field(status, bodyOf(content)));
  return field(
    method,
    block([
      field('parameters', parametersOf(parameters)),
      ...(requestBody ? [field('requestBody', bodyOf(requestBody.content))] : []),
      field('responses', `${block(told)} & Refusals<${refusals.join(' | ')}>`),
    ]),
    { told: description === undefined ? `${summary}.` : `${summary}. ${description}` },
  );
}

function bodyOf(content: Content): string {
  const { 'application/json': json, ...others } = content;
  if (json && Object.keys(others).length === 0) return `JsonBody<${typeOf(json.schema)}>`;
  const types = Object.entries(content).map(([type, { schema }]) => field(type, typeOf(schema)));
  return block([field('content', block(types))]);
}

const parametersOf = (parameters: readonly Parameter[]): string =>
  block(
    ['path', 'query', 'header'].flatMap((place) => {
      const here = parameters.filter((parameter) => parameter.in === place);
      if (here.length === 0) return [];
      const fields = here.map(({ name, schema, required = false, description: told }) =>
        field(name, typeOf(schema), { isOptional: !required, told }),
      );
      return field(place, block(fields), { isOptional: !here.some(({ required }) => required) });
    }),
  );
