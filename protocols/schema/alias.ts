/** An alias is a movable name for a version of a function, used as NAME@ALIAS. */
import Type from 'typebox';
import { FunctionName, moment, name, nullable, oneOf, TaskId, type Value } from './fields.ts';
import { TenantName } from './tenant.ts';

export const MAX_ALIASES_PER_FUNCTION = 100;

/** The same rule as in AWS Lambda. A name that has only digits would be mistaken for a version number. */
const NAME_PATTERN = '^(?![0-9]+$)[A-Za-z0-9_-]{1,128}$';
const NAME = new RegExp(NAME_PATTERN);
export const ALIAS_NAME_RULE = '1 to 128 letters, digits, dashes and underscores, and not only digits';
export const isAliasName = (text: string): boolean => NAME.test(text);

export const AliasName = Type.String({
  pattern: NAME_PATTERN,
  description: 'Name of the alias, as used in NAME@ALIAS.',
  'x-expected': ALIAS_NAME_RULE,
  examples: ['live'],
});

/** What follows the "@" of a reference: an alias or a version number. */
export const Qualifier = Type.String({
  pattern: '^[A-Za-z0-9_-]{1,128}$',
  'x-expected': 'an alias or a version, such as live or 3',
});

export const AliasKey = Type.Object({ tenant: TenantName, functionName: FunctionName, name: AliasName });
export type AliasKey = Value<typeof AliasKey>;

export const AliasRevision = name(128, { description: 'Changes with every update of the alias.' });
export const AliasDescription = Type.String({ maxLength: 256, description: 'Free text.' });
export const CanaryWeight = Type.Number({
  minimum: 0,
  maximum: 1,
  description: 'Share of calls and runs that go to the canary version, from 0 to 1.',
  examples: [0.1],
});
export const AliasUrl = oneOf(['token', 'public', 'none'], {
  description: "Who may call the alias's function URL: callers with a token, anyone, or nobody.",
});
export type AliasUrl = Value<typeof AliasUrl>;

export const Alias = Type.Object({
  ...AliasKey.properties,
  /**
   * The version that gets all calls except the canary's share. If null, the alias always follows the function's newest
   * version and has no canary.
   */
  taskId: nullable(TaskId),
  canary: Type.Optional(Type.Object({ taskId: TaskId, weight: CanaryWeight })),
  description: AliasDescription,
  /** The access setting of the alias's URL. If absent, the main version's URL setting applies. */
  url: Type.Optional(AliasUrl),
  /** A random id, so that a deleted and recreated alias never repeats an earlier revision. */
  revision: AliasRevision,
  createdAtMs: moment(),
  updatedAtMs: moment(),
});
export type Alias = Value<typeof Alias>;

export const ALIAS_COMMANDS = [
  /**
   * Creates or updates an alias. Fails with `STALE` unless the stored alias has the revision `replaces` (null means
   * that no alias is stored), with `NOT_FOUND` unless the alias's versions belong to the alias's function, and with
   * `FULL` if the function has too many aliases.
   */
  Type.Object({ type: Type.Literal('alias-put'), alias: Alias, replaces: nullable(AliasRevision) }),
  /** Fails with `STALE` unless the stored alias has this revision. */
  Type.Object({ type: Type.Literal('alias-delete'), key: AliasKey, revision: AliasRevision }),
] as const;

/** Splits NAME@ALIAS; null if the text has another form. */
export function parseAlias(reference: string): Pick<AliasKey, 'functionName' | 'name'> | null {
  const at = reference.lastIndexOf('@');
  const alias = reference.slice(at + 1);
  return at > 0 && isAliasName(alias) ? { functionName: reference.slice(0, at), name: alias } : null;
}

export const referenceOf = (alias: Pick<AliasKey, 'functionName' | 'name'>): string =>
  `${alias.functionName}@${alias.name}`;

/** Returns the access mode of the alias's function URL, or null if the alias has no URL. */
export function urlAccessOf(
  { url }: Pick<Alias, 'url'>,
  main: { readonly settings?: { readonly url?: 'token' | 'public' } } | undefined,
): 'token' | 'public' | null {
  return url === 'none' ? null : (url ?? main?.settings?.url ?? null);
}

/** Returns the label that replaces the function name in the host name of an alias's URL. */
export const hostLabelOf = (alias: Pick<AliasKey, 'functionName' | 'name'>): string =>
  `${alias.functionName}--${alias.name.toLowerCase()}`;

/** Whether a random number `draw`, uniform in [0, 1), sends a call to the canary version. */
export const selectsCanary = (canary: { readonly weight: number }, draw: number): boolean =>
  draw < canary.weight;
