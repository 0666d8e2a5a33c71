/** Walks a tool's JSON schema together with a table of verdicts, or with a sample file. */
import assert from 'node:assert/strict';
import { ProjectError } from '../../cli/projects/reading/document.ts';
import { type Verdict, verdictIn } from '../../cli/projects/reading/verdicts.ts';
import { read } from '../unit/cli/projects/read.ts';
import { withValue } from './project-samples.ts';

// biome-ignore lint/suspicious/noExplicitAny: a JSON schema has no types here.
type Schema = any;

const isIntrinsic = (key: string): boolean => /^(?:Ref|Fn::.*)$/.test(key);

/** Returns the schemas that a value may have to match: the alternatives, the references' targets and a list's items. */
function alternativesOf(schema: Schema, root: Schema, seen = new Set<Schema>()): Schema[] {
  if (schema === null || typeof schema !== 'object' || seen.has(schema)) return [];
  seen.add(schema);
  const target = schema.$ref
    ?.split('/')
    .slice(1)
    .reduce((parent: Schema, key: string) => parent[decodeURIComponent(key)], root);
  const others = [target, schema.items, schema.anyOf, schema.oneOf, schema.allOf, schema.then, schema.else];
  return [schema, ...others.flat().flatMap((each) => alternativesOf(each, root, seen))];
}

/**
 * Returns the paths of the schema's keys that have no verdict. A translated key whose value has named keys counts as
 * well, because a reader could skip one of those.
 */
export function keysWithoutVerdict(schema: Schema, verdict: Verdict, root = schema, path = ''): string[] {
  const alternatives = alternativesOf(schema, root);
  const named = alternatives
    .flatMap((each) => Object.entries<Schema>(each.properties ?? {}))
    .filter(([key]) => !isIntrinsic(key));
  const walk = (child: Schema, inner: Verdict | undefined, name: string): string[] =>
    inner === undefined ? [`${path}.${name}`] : keysWithoutVerdict(child, inner, root, `${path}.${name}`);
  const missing = (): string[] => {
    if (verdict.kind === 'translated') return named.map(([key]) => `${path}.${key}`);
    if (verdict.kind === 'types')
      return alternatives.flatMap((each) =>
        alternativesOf(each.properties?.Type, root)
          .flatMap((type) => type.enum ?? type.const ?? [])
          .flatMap((type: string) => walk(each, verdictIn(verdict, type), `(${type})`)),
      );
    if (verdict.kind !== 'keys') return [];
    const unnamed = alternatives
      .flatMap((each) => [each.additionalProperties, ...Object.values(each.patternProperties ?? {})])
      .filter((each) => typeof each === 'object');
    return [
      ...named.flatMap(([key, child]) => walk(child, verdictIn(verdict, key), key)),
      ...(verdict.others ? unnamed.flatMap((child) => walk(child, verdict.others, '*')) : []),
    ];
  };
  return [...new Set(missing())];
}

/** Returns each path in or near `data` for which the schema lists the values, with those values. */
function choicesIn(
  schemas: Schema[],
  root: Schema,
  data: Schema,
  path: string[],
  reach = 2,
): [string, unknown[]][] {
  if (Array.isArray(data))
    return data.flatMap((item, at) => choicesIn(schemas, root, item, [...path, `${at}`]));
  const hasType = ({ properties }: Schema): boolean =>
    !data?.Properties || [properties?.Type?.const, properties?.Type?.enum].flat().includes(data.Type);
  const alternatives = schemas.flatMap((each) => alternativesOf(each, root)).filter(hasType);
  const valuesOf = (each: Schema): unknown[] =>
    each.type === 'boolean'
      ? [true, false]
      : [each.enum ?? each.const ?? /^\/\^([\w-]+)\$\/i$/.exec(each.regexp)?.[1] ?? []].flat();
  const values = [...new Set(alternatives.flatMap(valuesOf))];
  const own: [string, unknown[]][] = values.length > 0 ? [[path.join('.'), values]] : [];
  if (data === undefined ? reach === 0 : typeof data !== 'object') return own;
  const keys = new Set(
    [data, ...alternatives.map((each) => each.properties)].flatMap((each) => Object.keys(each ?? {})),
  );
  const inner = [...keys].flatMap((key) => {
    const children = alternatives.flatMap(
      (each) =>
        each.properties?.[key] ?? [each.additionalProperties, ...Object.values(each.patternProperties ?? {})],
    );
    return isIntrinsic(key)
      ? []
      : choicesIn(children, root, data?.[key], [...path, key], data?.[key] ? reach : reach - 1);
  });
  return [...own, ...inner];
}

/**
 * Puts each value that a schema lists into a sample, and some that it does not. Returns the allowed values that fsched
 * calls invalid, and the others that give the same plan as one allowed value but not as all of them.
 * @param place the part of the sample that the schema describes
 */
export function misreadValues(schema: Schema, sample: object, place = ''): string[] {
  const start = place.split('.').filter(Boolean);
  const choices = choicesIn(
    [schema],
    schema,
    start.reduce((parent: Schema, key) => parent[key], sample),
    start,
  );
  return choices.flatMap(([path, values]) => {
    const outcomeOf = (value: unknown): string | ProjectError => {
      try {
        return JSON.stringify(read(withValue(sample, path, value), { files: { '.env': 'A=a' } }).plan);
      } catch (error) {
        assert.ok(error instanceof ProjectError, error as Error);
        return error;
      }
    };
    const isCalledInvalid = (value: unknown) =>
      String(outcomeOf(value)).includes(`${path.split('.').at(-1)}: expected`);
    const plans = new Set([undefined, ...values].map(outcomeOf).filter((each) => typeof each === 'string'));
    const isMisread = (value: unknown) => plans.size > 1 && plans.has(String(outcomeOf(value)));
    return [...values.filter(isCalledInvalid), ...['misspelt', 7, ['misspelt']].filter(isMisread)].map(
      (value) => `${path}: ${JSON.stringify(value)}`,
    );
  });
}
