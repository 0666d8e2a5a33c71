/** Operations on aliases. They are fsched's own aliases: NAME:live is NAME@live. */
import Type from 'typebox';
import { AliasName } from '../../../../../protocols/schema/alias.ts';
import type { Value } from '../../../../../protocols/schema/fields.ts';
import { Description } from '../../../../../protocols/schema/lambda.ts';
import { notFound } from '../../../../../protocols/schema/outcome.ts';
import { ApiError } from '../../../../calls/http/errors.ts';
import type { AliasChange, AliasView } from '../../../../master/functions/alias-service.ts';
import { LATEST } from '../../../../master/lambda/lookup.ts';
import { RevisionId } from './function-requests.ts';
import { arnOf, type Call, functionOf, type Operation, parse, resultOf } from './operation.ts';
import { PAGE_KEYS, pageOf } from './pages.ts';

const ALIASES = '/2015-03-31/functions/:name/aliases';

const FunctionVersion = Type.String({
  pattern: '^(\\$LATEST|[0-9]{1,9})$',
  'x-expected': '$LATEST or a version number',
});
const common = {
  Description: Type.Optional(Description),
  RoutingConfig: Type.Optional(
    Type.Object({
      AdditionalVersionWeights: Type.Optional(
        Type.Unsafe<Readonly<Record<string, number>>>({
          type: 'object',
          propertyNames: { pattern: '^[0-9]{1,9}$' },
          additionalProperties: { type: 'number', minimum: 0, maximum: 1 },
          'x-expected': 'a version number with a weight from 0 to 1',
        }),
      ),
    }),
  ),
};
const CreateAlias = Type.Object({ Name: AliasName, FunctionVersion, ...common });
const UpdateAlias = Type.Object({ FunctionVersion: Type.Optional(FunctionVersion), ...common, RevisionId });

const versionOf = ({ alias, version }: AliasView): string =>
  alias.taskId === null ? LATEST : String(version);

function present(call: Call, view: AliasView): object {
  const { alias, canary } = view;
  return {
    AliasArn: arnOf(call, alias.functionName, alias.name),
    Name: alias.name,
    FunctionVersion: versionOf(view),
    Description: alias.description,
    ...(canary && { RoutingConfig: { AdditionalVersionWeights: { [canary.version]: canary.weight } } }),
    RevisionId: alias.revision,
  };
}

/**
 * Converts a request to an alias change. An empty RoutingConfig removes the canary, and an absent RoutingConfig keeps
 * it.
 */
function toChange({
  FunctionVersion: version,
  Description: description,
  RoutingConfig,
}: Value<typeof UpdateAlias>): AliasChange {
  const [weighted, ...others] = Object.entries(RoutingConfig?.AdditionalVersionWeights ?? {});
  if (others.length > 0)
    throw new ApiError(
      'BAD_REQUEST',
      'AdditionalVersionWeights can name only one version; remove the others',
    );
  return {
    ...(version !== undefined && { version: version === LATEST ? 'latest' : Number(version) }),
    ...(RoutingConfig && { canary: weighted ? { version: Number(weighted[0]), weight: weighted[1] } : null }),
    description,
  };
}

async function create(call: Call): Promise<object> {
  const fields = parse(CreateAlias, call.body);
  // Aliases created through the Lambda API do not inherit their version's URL, unlike those created through fsched's
  // API.
  const change = { ...toChange(fields), url: 'none', ifRevision: null } as const;
  return present(call, resultOf(await call.service.putAlias(functionOf(call), fields.Name, change)));
}

async function update(call: Call): Promise<object> {
  const fields = parse(UpdateAlias, call.body);
  const change = { ...toChange(fields), ifRevision: fields.RevisionId };
  return present(call, resultOf(await call.service.putAlias(functionOf(call), nameOf(call), change)));
}

function get(call: Call): object {
  const target = functionOf(call);
  const view = resultOf(call.service.aliasesOf(target)).find(({ alias }) => alias.name === nameOf(call));
  return present(call, view ?? resultOf(notFound(`${target.name} has no alias ${nameOf(call)}`)));
}

function list(call: Call): object {
  const wanted = call.query.get('FunctionVersion');
  const all = resultOf(call.service.aliasesOf(functionOf(call))).filter(
    (view) => wanted === null || wanted === versionOf(view) || wanted === view.canary?.version.toString(),
  );
  const { items, NextMarker } = pageOf(all, call.query, ({ alias }) => alias.name);
  return { Aliases: items.map((view) => present(call, view)), NextMarker };
}

async function remove(call: Call): Promise<undefined> {
  resultOf(await call.service.deleteAlias(functionOf(call), nameOf(call)));
}

const nameOf = ({ params }: Call): string => params.item ?? '';

export const ALIAS_OPERATIONS: readonly Operation[] = [
  { name: 'CreateAlias', method: 'POST', url: ALIASES, status: 201, run: create },
  { name: 'ListAliases', method: 'GET', url: ALIASES, query: [...PAGE_KEYS, 'FunctionVersion'], run: list },
  { name: 'GetAlias', method: 'GET', url: `${ALIASES}/:item`, run: get },
  { name: 'UpdateAlias', method: 'PUT', url: `${ALIASES}/:item`, run: update },
  { name: 'DeleteAlias', method: 'DELETE', url: `${ALIASES}/:item`, run: remove },
];
