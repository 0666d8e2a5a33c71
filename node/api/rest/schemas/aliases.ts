/** Aliases as JSON. */
import Type, { type Static } from 'typebox';
import {
  AliasDescription,
  AliasName,
  AliasRevision,
  AliasUrl,
  CanaryWeight,
  referenceOf,
} from '../../../../protocols/schema/alias.ts';
import { FunctionName, nullable, whole } from '../../../../protocols/schema/fields.ts';
import { TenantName } from '../../../../protocols/schema/tenant.ts';
import type { AliasChange, AliasView } from '../../../master/functions/alias-service.ts';
import { timestamp } from '../json.ts';
import { documented, flag, named, Timestamp, text, textList } from './fields.ts';

const Version = whole({ minimum: 1, description: 'A version number.' });
const Canary = Type.Object({ version: Version, weight: CanaryWeight });
const Url = nullable({
  ...AliasUrl,
  description: "Access to the alias's function URL. Null: the setting of its main version applies.",
});
const PlainName = { ...FunctionName, description: 'Function name, without a version or alias.' };

export const AliasParams = Type.Object({ name: PlainName, alias: AliasName });
export const AliasListQuery = Type.Object({ function_name: Type.Optional(PlainName) });
export const DeleteAliasQuery = Type.Object({
  if_revision: Type.Optional({
    ...AliasRevision,
    description: 'Respond with 409 unless the alias has this revision.',
  }),
});

export const AliasBody = documented('AliasRequest', {
  description: 'Omitted fields keep their values.',
  properties: {
    version: Type.Optional(
      Type.Union([Version, Type.Literal('latest')], {
        description: 'The main version; required for a new alias. `latest` follows every deploy.',
        'x-expected': 'a version number or "latest"',
      }),
    ),
    canary: Type.Optional(
      Type.Union([Canary, Type.Null()], {
        description:
          'A second version and its share. Null removes it, and so does giving `version` without `canary`.',
      }),
    ),
    description: Type.Optional(AliasDescription),
    url: Type.Optional(Url),
    if_revision: Type.Optional(
      Type.Union([AliasRevision, Type.Null()], {
        description: 'Respond with 409 unless the alias has this revision. Null: unless it is new.',
      }),
    ),
  },
  examples: [{ version: 1 }, { version: 3, canary: { version: 4, weight: 0.1 } }],
});

const AliasObject = named('Alias', {
  name: AliasName,
  function_name: FunctionName,
  tenant: TenantName,
  reference: text('NAME@ALIAS, for use wherever a function name is accepted.'),
  version: { ...Version, description: 'The main version.' },
  follows_latest: flag('Whether the main version is always the newest one.'),
  canary: nullable(Canary),
  description: AliasDescription,
  url: Url,
  address: nullable(text('Its function URL. Null if it has none, or the node that answered serves none.')),
  revision: AliasRevision,
  created_at: Timestamp,
  updated_at: Timestamp,
});
type AliasJson = Static<typeof AliasObject>;

const example: AliasJson = {
  name: 'live',
  function_name: 'checkout',
  tenant: 'default',
  reference: 'checkout@live',
  version: 3,
  follows_latest: false,
  canary: { version: 4, weight: 0.1 },
  description: '',
  url: null,
  address: 'http://checkout--live.localhost:8400',
  revision: '3f1c9a52d0e84b6f9d2a7c15e8b04d63',
  created_at: '2025-01-31T12:00:00.000Z',
  updated_at: '2025-02-01T09:30:00.000Z',
};

export const AliasAnswer = { ...AliasObject, description: 'The alias.', examples: [example] };
export const DeletedAlias = documented('DeletedAlias', {
  description: 'The alias as it was.',
  properties: {
    ...AliasObject.properties,
    warnings: Type.Optional(textList("Present if the function's URL still calls the alias.")),
  },
  examples: [example],
});
export const AliasList = documented('AliasList', {
  description: 'Aliases, grouped by function.',
  properties: { aliases: Type.Array(AliasObject) },
  examples: [{ aliases: [example] }],
});

export const presentAlias = ({ alias, version, canary }: AliasView, address: string | null): AliasJson => ({
  name: alias.name,
  function_name: alias.functionName,
  tenant: alias.tenant,
  reference: referenceOf(alias),
  version,
  follows_latest: alias.taskId === null,
  canary,
  description: alias.description,
  url: alias.url ?? null,
  address,
  revision: alias.revision,
  created_at: timestamp(alias.createdAtMs),
  updated_at: timestamp(alias.updatedAtMs),
});

/**
 * Converts a request body to an alias change. Moving an alias ends its canary release, so that a rollback leaves no
 * traffic on the bad version.
 */
export const toAliasChange = ({ if_revision, ...body }: Static<typeof AliasBody>): AliasChange => ({
  ...(body.version !== undefined && { canary: null }),
  ...body,
  ifRevision: if_revision,
});
