/** Applies an update to a stored version, and finds the settings that a new version drops. Pure. */

import { extname } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { hasFetchAssets, siteDirectoryOf } from '../../../protocols/schema/function.ts';
import {
  configOf,
  type FunctionConfig,
  type SettingsPatch,
  settingsIn,
} from '../../../protocols/schema/function-config.ts';
import { commandOfImage } from '../../../protocols/schema/oci-image.ts';
import type { ApiFailure } from '../../../protocols/schema/outcome.ts';
import { type Secret, secretNameOf, variableOf } from '../../../protocols/schema/secret.ts';
import { flagNameOf } from '../../../protocols/schema/setting-kinds.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { usedNames } from '../../cluster/state/stored-secrets.ts';
import { modeImpliedBy } from '../../code/images/start.ts';
import { isPlatformProject } from '../../code/platforms/find.ts';
import { LANGUAGES } from '../../code/runtimes/registry.ts';
import type { Derived, UpdateRequest } from './deploy-types.ts';

type Named = readonly { readonly name: string }[];

const withoutNulls = <T extends object>(values: T) =>
  Object.fromEntries(Object.entries(values).filter(([, value]) => value !== null && value !== undefined)) as {
    [K in keyof T]: Exclude<T[K], null>;
  };

/** Whether an update requires inspecting the bundle again, to find the handler or program to start. */
export const changesStart = (
  base: Task,
  {
    handler,
    entry,
    command,
    args,
    runtime,
    serve,
    port,
    event_path: eventPath,
    image_mode: mode,
    static: site,
    static_fallback: fallback,
    fetch,
  }: SettingsPatch,
): boolean =>
  [handler, entry, command, runtime, serve, port, eventPath, mode, site, fallback, fetch].some(
    (value) => value !== undefined,
  ) ||
  (typeof args === 'string' && Boolean(base.deployment?.handler));

/** Whether an update requires running the build command again, or returning to the unbuilt source. */
export function changesBuild(base: Task, changes: SettingsPatch): boolean {
  const stored = configOf(base);
  // The build of a static site has stored only that directory.
  if (stored.build !== undefined && siteDirectoryOf(patchConfig(base, changes)) !== siteDirectoryOf(stored))
    return true;
  return (
    (changes.build ?? stored.build) !== undefined &&
    (['build', 'build_secrets', 'runtime'] as const).some(
      (key) => changes[key] !== undefined && !isDeepStrictEqual(changes[key] ?? undefined, stored[key]),
    )
  );
}

/** Whether a secret, or a secret variable, has the name that its user gave it. */
export const isNamed = ({ name }: Named[number], wanted: string): boolean =>
  (variableOf(name) ?? name) === wanted;

const NO_SERVER = {
  serve: null,
  fetch: null,
  port: null,
  event_path: null,
  health_path: null,
  processes: null,
  scale: null,
};
const NO_SITE = { static: null, static_fallback: null };
const NO_START = { ...NO_SERVER, ...NO_SITE, args: null, runtime: null, image_mode: null };

/**
 * Returns the stored settings that select what to start, for a version that is or becomes an image. Changing the image
 * mode drops the old mode's settings.
 */
function imageStartOf({ deployment, command, settings }: Task, changes: SettingsPatch): SettingsPatch {
  const image = deployment?.image;
  const mode = changes.image_mode ?? modeImpliedBy(changes) ?? settings?.imageMode;
  if (image === undefined || changes.image === null || mode !== settings?.imageMode) return NO_START;
  return { handler: image.handler ?? null, command: command === commandOfImage(image) ? null : command };
}

/** The stored settings that select what to start, except those that conflict with the changes. */
function startOf(base: Task, changes: SettingsPatch): SettingsPatch {
  const { deployment, entry, command } = base;
  if (changes.image || deployment?.image) return imageStartOf(base, changes);
  const handler = deployment?.handler;
  if (changes.serve) return { ...NO_SITE, fetch: null, args: null };
  // Changing only the directory must not drop the module, and so publish a directory that may have the server's code.
  const isPaired = hasFetchAssets(base.settings) && changes.fetch !== null;
  if (isPaired && (changes.fetch ? !isPlatformProject(changes.fetch) : changes.static)) return {};
  if (changes.fetch) return { ...NO_SITE, serve: null, port: null, args: null };
  if (changes.static && !handler?.site) return base.settings?.build ? { ...NO_SERVER, args: null } : NO_START;
  if (handler?.runtime === 'http') {
    const isReplaced =
      (handler.site ? changes.static : handler.fetch ? changes.fetch : changes.serve) === null ||
      (changes.handler ?? changes.entry ?? changes.command);
    return isReplaced ? { ...NO_SERVER, ...NO_SITE } : {};
  }
  if (changes.handler) return { args: null };
  if (handler) {
    if (changes.entry ?? changes.command ?? changes.args) return {};
    const module = handler.file.slice(0, handler.file.length - extname(handler.file).length);
    const isInSource = handler.runtime !== 'provided' && LANGUAGES[handler.runtime].source !== undefined;
    return { handler: isInSource ? `${module}.${handler.name}` : handler.name };
  }
  if (entry === undefined) return { command };
  const next = changes.entry ?? entry;
  const fits = next === entry || (extname(next) === extname(entry) && !command?.includes(entry));
  return { entry, ...(fits && { command }) };
}

/**
 * All settings of the updated version. The concurrency limit belongs to the function, so it is included only if the
 * update changes it.
 */
export function patchConfig(base: Task, changes: SettingsPatch): FunctionConfig {
  const { environment, max_running: _limit, ...stored } = configOf(base);
  return withoutNulls({
    ...stored,
    ...startOf(base, changes),
    ...((changes.build === null || changes.image) && { build: null, build_secrets: null }),
    ...changes,
    ...(changes.scale && { scale: { ...stored.scale, ...changes.scale } }),
    ...(changes.processes && { processes: { ...stored.processes, ...changes.processes } }),
    name: base.name,
    environment:
      changes.environment === null ? null : withoutNulls({ ...environment, ...changes.environment }),
  });
}

/**
 * The stored secrets that an update leaves in place. Setting or removing a variable also drops the secret variable of
 * that name, and so does removing a secret file that does not exist.
 */
export function keptSecrets<T extends Named[number]>(
  stored: readonly T[],
  {
    changes,
    secrets = [],
    removedSecrets = [],
  }: Pick<UpdateRequest, 'changes' | 'secrets' | 'removedSecrets'>,
): T[] {
  const replaced = new Set([
    ...removedSecrets.map((name) => meantSecret(name, stored)),
    ...secrets.map(({ name }) => name),
    ...Object.keys(changes.environment ?? {}).map(secretNameOf),
  ]);
  return stored.filter(({ name }) => !replaced.has(name));
}

const meantSecret = (name: string, stored: Named): string =>
  [name, secretNameOf(name)].find((each) => stored.some((secret) => secret.name === each)) ?? name;

export const secretsForbidden = (name: string): ApiFailure => ({
  code: 'FORBIDDEN',
  message: `${name} has secrets, which a changed version could reveal: use a token with the scope deploy, or give all secrets again`,
});

/**
 * Reports the variables and secrets that an update removes although the version does not have them. Their names are
 * probably misspelt.
 */
export function needlessRemovals(base: Task, { changes, removedSecrets = [] }: UpdateRequest): string[] {
  const present = new Set(partsOf(base, base.secrets));
  return [
    ...Object.entries(changes.environment ?? {}).flatMap(([name, value]) =>
      value === null ? `variable ${name}` : [],
    ),
    ...removedSecrets.map((name) => describeSecret(meantSecret(name, base.secrets))),
  ].flatMap((part) => (present.has(part) ? [] : `${base.name} has no ${part} to remove`));
}

/** Returns the task without the plain variables that a secret variable of the same name replaces. */
export function withoutShadowed(task: Task, secrets: Named): Task {
  const names = new Set([...secrets.map(({ name }) => variableOf(name)), ...usedNames(task)]);
  const { environment = [], ...rest } = task;
  const plain = environment.filter(({ name }) => !names.has(name));
  return { ...rest, ...(plain.length > 0 && { environment: plain }) };
}

function describeSecret(name: string): string {
  const variable = variableOf(name);
  return variable === null ? `secret ${name}` : `variable ${variable}`;
}

function partsOf(task: Task, secrets: Named): string[] {
  const { environment = {}, use_secrets: _names, max_running: _inherited, ...config } = configOf(task);
  return [
    ...secrets.map(({ name }) => describeSecret(name)),
    ...[...Object.keys(environment), ...usedNames(task)].map((name) => `variable ${name}`),
    ...settingsIn(config).map(([, setting]) => flagNameOf(setting).slice(2)),
  ];
}

/** @param expected the settings that the task will only get after its build */
export function droppedSince(
  previous: Task | undefined,
  task: Task,
  secrets: Named,
  expected: readonly Derived[] = [],
): readonly string[] {
  const current = new Set(partsOf(task, secrets));
  for (const { setting } of expected) current.add(setting.replaceAll('_', '-'));
  return previous ? partsOf(previous, previous.secrets).filter((part) => !current.has(part)) : [];
}

/** Returns a warning for each process type that has fewer workers in the new version. */
export const stoppedWorkers = (previous: Task | undefined, { settings }: Task): string[] =>
  (previous?.settings?.scale ?? []).flatMap(({ type, value }) => {
    const left = settings?.scale?.find((each) => each.type === type)?.value ?? 0;
    return left < value
      ? `this version stops background workers: "${type}" goes from ${value} to ${left}`
      : [];
  });

/**
 * Returns the Lambda metadata that a version inherits when fsched derives it from another version. The new version
 * counts as published, and replaces no other version.
 * @param kept the secrets that the new version inherits from `newest`. Only these stay visible as Lambda variables,
 * because Lambda's API must not show a secret that fsched has replaced.
 */
export function inheritedLambdaMetadata(
  { lambda }: Task,
  newest: Task,
  changesHandler: boolean,
  kept: readonly Pick<Secret, 'name'>[],
): Pick<Task, 'lambda'> {
  if (lambda === undefined) return {};
  const { role, description, handler } = lambda;
  const visible = newest.lambda?.variables ?? [];
  const variables = visible.filter((each) => kept.some(({ name }) => variableOf(name) === each));
  return {
    lambda: { role, description, variables, ...(handler !== undefined && !changesHandler && { handler }) },
  };
}
