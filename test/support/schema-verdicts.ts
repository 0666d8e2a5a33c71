/** Walks a tool's JSON schema together with a table of verdicts. */
import { type Verdict, verdictIn } from '../../cli/projects/verdicts.ts';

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
