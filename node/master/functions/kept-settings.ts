/**
 * Decides what a deploy takes over from the previous version: the parts that a flag or an update gave, unless the
 * deploy mentions them. A file's declarations and derived commands follow the new code instead. Pure.
 */

import { isDeepStrictEqual } from 'node:util';
import { hasFetchAssets, isServer, siteDirectoryOf } from '../../../protocols/schema/function.ts';
import { configOf, type FunctionConfig } from '../../../protocols/schema/function-config.ts';
import { type Secret, variableOf } from '../../../protocols/schema/secret.ts';
import { covers, partsIn, pickParts, valuesOfParts } from '../../../protocols/schema/setting-parts.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { patchConfig } from './deploy-changes.ts';
import type { UpdateRequest } from './deploy-types.ts';
import { kindOf } from './detection/candidate.ts';
import { secretOrigins } from './version-secrets.ts';

/** A stored version, and those of its parts that a flag or an update gave. */
export interface Origin {
  readonly task: Task;
  readonly given: readonly string[];
}

export interface Keeping {
  readonly newest: Origin;
  /** The version whose start returns, if that of the newest is temporary. */
  readonly lasting: Origin | undefined;
  /** The settings of the request. */
  readonly flags: FunctionConfig;
  /** The settings of the request, over those of `fsched.json`. */
  readonly mentioned: FunctionConfig;
  readonly removed: readonly string[];
  /** Whether a start that a flag chose counts as repeated. Otherwise detection decides whether it lasts. */
  readonly keepsStart: boolean;
  /** Whether the new code has the file that the newest version starts. */
  readonly hasEntry: boolean;
}

/** The settings that select what to start. */
const START = ['handler', 'entry', 'command', 'args', 'serve', 'static', 'fetch', 'image', 'image_mode'];
/** The settings that suit only the start beside which they were given. */
const OF_START = [...START, 'build', 'build_secrets', 'runtime', 'static_fallback', 'port'];
const SERVED = ['serve', 'static', 'fetch'] as const;
const DERIVED = ['build', 'release', 'static_fallback'];
const SECRETS = ['secrets', 'secret_environment'];
const OF_SERVER = ['event_path', 'health_path', 'processes', 'scale'];

export function partOfSecret({ name }: { readonly name: string }): string {
  const variable = variableOf(name);
  return variable === null ? `secrets.${name}` : `secret_environment.${variable}`;
}

function keptOf({ task, given }: Origin, keeping: Keeping): FunctionConfig {
  const { flags, mentioned, removed, keepsStart, hasEntry } = keeping;
  // Detection knows neither the command of an image nor the arguments of a program.
  const hasArguments = hasEntry && (given.includes('command') || given.includes('args'));
  const isUndetectable = hasArguments || task.deployment?.image !== undefined;
  const repeatsStart = keepsStart || (isUndetectable && task.startStatus !== 'temporary');
  // A module's pages need its directory.
  const start = START.filter(
    (key) => !(key === 'static' && mentioned.fetch && hasFetchAssets(task.settings)),
  );
  const replaced = [...partsIn(mentioned), ...removed, ...(repeatsStart ? [] : start)];
  // A given start turns detection off, which would not find these commands again.
  const isPinned =
    keepsStart && SERVED.some((key) => task.settings?.[key] && (flags[key] || given.includes(key)));
  const wanted = isPinned ? [...given, ...DERIVED] : given;
  // This leaves out the settings that conflict with a start which the deploy names.
  const fitting = patchConfig(task, { image: null, ...(mentioned.static && { fetch: null }), ...mentioned });
  return pickParts(fitting, (part) => covers(wanted, part) && !covers(replaced, part));
}

export function keptSettings(keeping: Keeping): FunctionConfig {
  const { newest, lasting, mentioned, keepsStart } = keeping;
  const kept = keptOf(newest, keeping);
  if (lasting === undefined || keepsStart || kindOf(mentioned) || mentioned.image) return kept;
  const isSite = siteDirectoryOf(newest.task.settings) !== undefined;
  const returning = isServer(newest.task) && !isSite ? OF_START : [...OF_START, ...OF_SERVER];
  return {
    ...pickParts(kept, (part) => !covers(returning, part)),
    ...pickParts(keptOf(lasting, keeping), (part) => covers(returning, part)),
  };
}

/** The settings of a request with the kept ones. A request's `processes` and `scale` replace those of the file. */
export const withKept = (
  config: FunctionConfig,
  mentioned: FunctionConfig,
  kept: FunctionConfig,
): FunctionConfig => ({
  ...kept,
  ...config,
  ...(kept.environment && { environment: { ...kept.environment, ...config.environment } }),
  ...(kept.processes && { processes: { ...kept.processes, ...mentioned.processes } }),
  ...(kept.scale && { scale: { ...kept.scale, ...mentioned.scale } }),
});

/** The given parts after an update or a rollback of `base`. Either has the secrets of the newest version. */
export function givenAfter(
  { changes, secrets = [] }: UpdateRequest,
  base: Task | undefined,
  newest: Task | undefined,
): string[] | undefined {
  if (base?.given === undefined) return undefined;
  const current = newest?.secrets.map(partOfSecret).filter((part) => newest.given?.includes(part) ?? true);
  const values = valuesOfParts(changes);
  const settings = base.given.filter((part) => !covers(SECRETS, part));
  return [
    ...settings,
    ...(current ?? []),
    ...partsIn(changes).filter((part) => values.get(part) !== null),
    ...secrets.map(partOfSecret),
    ...(changes.url === null && base.settings?.url === 'public' ? ['url'] : []),
  ];
}

/** Returns those of the given parts that the version has, sorted. A URL that an update removed counts too. */
export function recordOf(given: readonly string[], task: Task, secrets: readonly Secret[]): string[] {
  const present = new Set([...partsIn(patchConfig(task, {})), ...secrets.map(partOfSecret), ...START, 'url']);
  return [...present.intersection(new Set(given))].sort();
}

/** The given parts of a version, without its start, which a later deploy finds again without a flag. */
export const lastingParts = ({ given = [] }: Task): string[] => given.filter((part) => !covers(START, part));

/**
 * Whether a deploy would keep the same from either version.
 * @param own the parts that the deploy gives itself
 */
export function passesOnTheSame(
  one: Task | undefined,
  other: Task | undefined,
  own: readonly string[],
): boolean {
  if ([one, other].some((task) => task !== undefined && task.given === undefined)) return false;
  const passedOn = (task: Task | undefined): unknown => ({
    settings: task
      ? pickParts(configOf(task), (part) => task.given?.includes(part) === true && !own.includes(part))
      : {},
    secrets: task ? secretOrigins(task) : [],
  });
  return isDeepStrictEqual(passedOn(one), passedOn(other));
}
