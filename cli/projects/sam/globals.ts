/** Applies a SAM template's `Globals` to its resources, as SAM's translator does before anything else. */
import { type Data, fieldOf, isList, isMapping, type Mapping, ProjectError } from '../reading/document.ts';

/** The APIs that SAM creates for events which name none, by logical id. They have only the global properties. */
export const IMPLICIT_APIS = { Api: 'ServerlessRestApi', HttpApi: 'ServerlessHttpApi' } as const;

/** Returns the template with merged resources, and with the implicit APIs. */
export function applyGlobals(document: Data): Data {
  const resources = fieldOf(document, 'Resources');
  if (!isMapping(document) || !isMapping(resources) || isIntrinsic(resources)) return document;
  const implicit = Object.entries(IMPLICIT_APIS).map(([kind, id]) => [
    id,
    { Type: `AWS::Serverless::${kind}` },
  ]);
  const merged = Object.entries<Data>({ ...Object.fromEntries(implicit), ...resources }).map(
    ([id, resource]) => {
      const [, kind] = /^AWS::Serverless::(\w+)$/.exec(String(fieldOf(resource, 'Type'))) ?? [];
      const globals = kind === undefined ? undefined : fieldOf(fieldOf(document, 'Globals'), kind);
      if (globals != null && !isMapping(globals))
        throw new ProjectError(`Globals.${kind}: expected a mapping of keys to values`);
      if (!isMapping(resource) || !isMapping(globals)) return [id, resource];
      const kept = withoutIgnored(globals, fieldOf(resource, 'IgnoreGlobals'), id);
      return [id, { ...resource, Properties: merge(kept, fieldOf(resource, 'Properties')) }];
    },
  );
  return { ...document, Resources: Object.fromEntries(merged) };
}

function withoutIgnored(globals: Mapping, ignored: Data, id: string): Mapping {
  if (ignored == null) return globals;
  if (ignored === '*') return {};
  if (!isList(ignored)) throw new ProjectError(`${id}.IgnoreGlobals: expected "*" or a list of properties`);
  const stray = ignored.find((key) => typeof key !== 'string' || !Object.hasOwn(globals, key));
  if (stray !== undefined)
    throw new ProjectError(`${id}.IgnoreGlobals: Globals has no ${JSON.stringify(stray)}`);
  return Object.fromEntries(Object.entries(globals).filter(([key]) => !ignored.includes(key)));
}

/** SAM's rule: mappings merge, lists are appended to, and anything else is replaced. */
function merge(global: Data, own: Data): Data {
  if (own === undefined || own === null) return global ?? own;
  if (isList(global) && isList(own)) return [...global, ...own];
  if (!isMapping(global) || !isMapping(own) || isIntrinsic(global) || isIntrinsic(own)) return own;
  const keys = new Set([...Object.keys(global), ...Object.keys(own)]);
  return Object.fromEntries([...keys].map((key) => [key, merge(fieldOf(global, key), fieldOf(own, key))]));
}

const isIntrinsic = (mapping: object): boolean => /^(?:Ref|Fn::\w+)$/.test(Object.keys(mapping).join());
