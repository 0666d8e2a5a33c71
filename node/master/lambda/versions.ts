/** Translates between Lambda's function configuration and a version's settings. Pure. */
import { extname } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { LambdaVersion } from '../../../protocols/schema/lambda.ts';
import { type Secret, secretVariable, variableOf } from '../../../protocols/schema/secret.ts';
import type { Task } from '../../../protocols/schema/task.ts';

const MIB = 1024 ** 2;
/** A placeholder, because Lambda's responses always have a role and fsched's own deployments have none. */
const NO_ROLE = 'arn:aws:iam::000000000000:role/none';

/** A version that fsched itself deployed may lack the optional fields. */
export interface Configuration {
  readonly role: string;
  readonly description: string;
  readonly runtime?: string | undefined;
  /** For an image, the handler replaces the image's CMD. */
  readonly handler: string | undefined;
  readonly image?: string | undefined;
  readonly timeoutSeconds?: number | undefined;
  readonly memoryMiB?: number | undefined;
  /** In a change, null removes it. */
  readonly deadLetterQueue?: string | null;
  readonly variables: Readonly<Record<string, string>>;
}

/**
 * Returns the Lambda configuration of a version.
 * @param secrets the version's decrypted secrets. Secrets that were not set through Lambda's API stay hidden.
 */
export function configurationOf(task: Task, secrets: readonly Secret[]): Configuration {
  const { lambda, settings, needs, deployment, environment = [] } = task;
  const sealed = secrets.flatMap(({ name, value }) => {
    const variable = variableOf(name);
    return variable !== null && lambda?.variables.includes(variable)
      ? [{ name: variable, value: Buffer.from(value).toString() }]
      : [];
  });
  const { file = '', name = '' } = deployment?.handler ?? {};
  return {
    role: lambda?.role ?? NO_ROLE,
    description: lambda?.description ?? '',
    runtime: settings?.runtime,
    handler: deployment?.image
      ? deployment.image.handler
      : (lambda?.handler ?? `${file.replace(/\.\w+$/, '')}.${name}`),
    ...(settings?.image !== undefined && { image: settings.image }),
    timeoutSeconds: settings?.timeLimitMs && Math.ceil(settings.timeLimitMs / 1000),
    memoryMiB: needs?.memoryBytes && Math.ceil(needs.memoryBytes / MIB),
    deadLetterQueue: settings?.deadLetterQueue ?? null,
    variables: Object.fromEntries([...environment, ...sealed].map((each) => [each.name, each.value])),
  };
}

export const changesNothing = (current: Configuration, change: Partial<Configuration>): boolean =>
  isDeepStrictEqual({ ...current, ...change }, current);

/** The keys of fsched.json that a change sets. */
export const settingsOf = ({
  runtime,
  handler,
  image,
  timeoutSeconds,
  memoryMiB,
  deadLetterQueue,
}: Partial<Configuration>) => ({
  ...(image !== undefined && { image }),
  ...(runtime !== undefined && { runtime }),
  ...(handler !== undefined && { handler }),
  ...(timeoutSeconds !== undefined && { time_limit_seconds: timeoutSeconds }),
  ...(memoryMiB !== undefined && { memory_bytes: memoryMiB * MIB }),
  ...(deadLetterQueue && { dead_letter_queue: deadLetterQueue }),
});

export const secretsOf = ({ variables = {} }: Partial<Configuration>): readonly Secret[] =>
  Object.entries(variables).map(([name, value]) => secretVariable(name, value));

/** Returns the variables and secrets to remove. New variables replace every variable that `configurationOf` shows. */
export function removalsOf({ environment = [], lambda }: Task, { variables }: Partial<Configuration>) {
  if (variables === undefined) return { environment: {}, secrets: [] };
  const removed = (lambda?.variables ?? []).filter((name) => !Object.hasOwn(variables, name));
  return {
    environment: Object.fromEntries(environment.map(({ name }) => [name, null])),
    secrets: removed.map((name) => secretVariable(name, '').name),
  };
}

export function lambdaMetadataOf(
  previous: Task | null,
  change: Partial<Configuration>,
  publish: boolean,
): LambdaVersion {
  const before = previous?.lambda;
  const handler = change.handler ?? before?.handler;
  return {
    state: publish ? 'published' : 'unpublished',
    role: change.role ?? before?.role ?? NO_ROLE,
    description: change.description ?? before?.description ?? '',
    ...(handler !== undefined && { handler }),
    variables: change.variables ? Object.keys(change.variables) : (before?.variables ?? []),
  };
}

export const hasSourceHandler = ({ deployment }: Task): boolean =>
  deployment?.handler?.runtime === 'python' || deployment?.handler?.runtime === 'node';

/**
 * Sets a version's handler to MODULE.FUNCTION without checking the code. Returns null if `wanted` has another form.
 */
export function withUncheckedHandler(task: Task, wanted: string): Task | null {
  const [, module, name] = /^((?:[\w-]+[./])*[\w-]+)\.(\w+)$/.exec(wanted) ?? [];
  const { deployment } = task;
  if (!module || !name || !deployment?.handler || !hasSourceHandler(task)) return null;
  const file = module.replaceAll('.', '/') + extname(deployment.handler.file);
  return {
    ...task,
    entry: file,
    deployment: { ...deployment, handler: { ...deployment.handler, file, name } },
  };
}
