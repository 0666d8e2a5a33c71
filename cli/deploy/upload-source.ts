/** Uploads the path of a deploy as source code, or as the image that its Dockerfile builds. */

import { realpathSync, statSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import type { DeployRequest } from '../../client/index.ts';
import { orNull } from '../../node/base/lib/or-null.ts';
import { CONFIG_FILE, type FunctionConfig } from '../../protocols/schema/function-config.ts';
import { type Outcome, succeed } from '../../protocols/schema/outcome.ts';
import { type ApiClient, ApiFailure } from '../api-client.ts';
import { CliError, EXIT, messageOf } from '../exit-codes.ts';
import { uploadFile } from '../upload.ts';
import type { Report } from './await-deployment.ts';
import { uploadCode } from './bundle.ts';
import { type DeployFields, tryPlan } from './deploy-code.ts';
import { buildImage, findBuilder } from './image-builder.ts';
import { scratchDirectory } from './scratch.ts';
import { outsideSite } from './site-upload.ts';

const DOCKERFILES = ['Dockerfile', 'Containerfile'];
const SOURCE_SETTINGS = [
  'build',
  'build_secrets',
  'runtime',
  'entry',
  'image',
  'static',
  'static_fallback',
] as const;
/** No release has separate error codes for these failures of a plan. */
const NOTHING_DETECTED = [
  /^the code has no handler/,
  /for a web server, give its command with --serve/,
  /^these settings need a web server/,
  /^"image_mode" needs an image/,
  /^there are several handlers|to search for handlers/,
];
const OTHER_PLATFORM = /build it with --platform (linux\/\w+)$/m;

export interface SourceOptions {
  /** The Dockerfile that the user chose, relative to the path. */
  readonly dockerfile?: string | undefined;
  /** Whether to look for a Dockerfile if the user chose none. @default true */
  readonly mayFallBack?: boolean;
  readonly report: Report;
  readonly alsoExcludes?: (path: string) => boolean;
}

interface Uploaded {
  readonly body: DeployRequest;
  readonly warnings: readonly string[];
}

const isFile = (path: string): boolean => orNull(() => statSync(path).isFile()) ?? false;

const sourceSettingOf = (settings: FunctionConfig): string | undefined =>
  SOURCE_SETTINGS.find((key) => settings[key] !== undefined);

/**
 * Removes the Dockerfile from the master's list of unread files, where `uploadSource` warns of it. The master lists it
 * for archives, projects and other clients.
 */
export function withoutRepeats(path: string, lines: readonly string[]): readonly string[] {
  if (!isFile(join(path, 'Dockerfile'))) return lines;
  return lines
    .filter((line) => !/^(?:warning: )?not read: Dockerfile;/.test(line))
    .map((line) => line.replace(/^((?:warning: )?not read: [^;]*), Dockerfile/, '$1'));
}

/** Deletes an unused upload, which would otherwise count against the tenant's quota for a day. */
export async function discardUpload(client: ApiClient, sha256: string | undefined): Promise<void> {
  if (sha256 !== undefined) await client.delete('/files/{sha256}', { path: { sha256 } }).catch(() => null);
}

export async function uploadSource(
  client: ApiClient,
  path: string,
  fields: DeployFields,
  { dockerfile, mayFallBack = true, report, alsoExcludes }: SourceOptions,
): Promise<Uploaded> {
  // The master judges an invalid file, because it may know more settings.
  const read = await readSettings(path, fields);
  const settings = read.ok ? read.value : {};
  const isOutside = outsideSite(path, settings as DeployFields);
  const excludes = (each: string): boolean => Boolean(alsoExcludes?.(each) || isOutside?.(each));
  const asCode = async () => ({ ...fields, ...(await uploadCode(client, path, report, excludes)) });
  const name = dockerfile ?? DOCKERFILES.find((each) => mayFallBack && isFile(join(path, each)));
  if (name === undefined) return { body: await asCode(), warnings: [] };
  const file = resolve(path, name);
  if (!isFile(file) || !orNull(() => statSync(path).isDirectory()))
    throw new CliError(EXIT.USAGE, `--dockerfile: there is no file ${name} in a directory ${path}`);
  const asImage = async () => ({
    body: await uploadBuild(client, { path, file }, fields, report),
    warnings: [],
  });
  if (dockerfile !== undefined) return asImage();
  const remedy = `to build it instead, add --dockerfile ${name}`;
  let body: DeployRequest | undefined;
  try {
    body = await asCode();
    const plan = await tryPlan(client, body);
    const followsImage = fields.keep_settings && plan?.dropped.includes('image');
    if (!followsImage || sourceSettingOf(settings) !== undefined) {
      const { dockerignoreWarnings } = await import('./dockerignore.ts');
      const unused = `${name} is not used, because the code runs without it; ${remedy}`;
      return { body, warnings: [unused, ...dockerignoreWarnings(path, file, excludes)] };
    }
    report(`using ${name}, because the previous version is an image`);
  } catch (error) {
    if (!blamesSource(error)) throw error;
    if (!NOTHING_DETECTED.some((pattern) => pattern.test(error.message))) {
      await discardUpload(client, body?.sha256);
      error.message += `\n${name} was not used; ${remedy}`;
      throw error;
    }
    report(`using ${name}, because nothing else is detected: ${error.message}`);
  }
  await discardUpload(client, body?.sha256);
  return asImage();
}

const blamesSource = (error: unknown): error is CliError =>
  error instanceof ApiFailure
    ? ['BAD_REQUEST', 'UNPROCESSABLE', 'TOO_LARGE'].includes(String(error.code))
    : error instanceof CliError && error.exitCode === EXIT.USAGE;

/** Returns the settings of the request, over those of the directory's `fsched.json`. */
async function readSettings(path: string, fields: DeployFields): Promise<Outcome<FunctionConfig, string>> {
  if (!isFile(join(path, CONFIG_FILE))) return succeed(fields as FunctionConfig);
  const { readerOf } = await import('../../node/code/bundle/files.ts');
  const { readConfigFile } = await import('../../node/master/functions/read-config.ts');
  return readConfigFile(readerOf(realpathSync(path)), fields as FunctionConfig);
}

/** The master reads no `fsched.json` from an image, so its settings go into the request. */
async function withConfigFile(path: string, fields: DeployFields): Promise<DeployFields> {
  const read = await readSettings(path, fields);
  if (!read.ok) throw new CliError(EXIT.USAGE, read.error);
  const refused = sourceSettingOf(read.value);
  if (refused !== undefined)
    throw new CliError(
      EXIT.USAGE,
      `"${refused}" does not apply to a Dockerfile: remove it from the flags and from fsched.json`,
    );
  // As for source code, a secret variable replaces a plain one of the file.
  const plain = Object.entries(read.value.environment ?? {}).filter(
    ([name]) => !Object.hasOwn(fields.secret_environment ?? {}, name),
  );
  return {
    ...(read.value as DeployFields),
    environment: { ...Object.fromEntries(plain), ...fields.environment },
  };
}

async function uploadBuild(
  client: ApiClient,
  { path, file }: Record<'path' | 'file', string>,
  fields: DeployFields,
  report: Report,
): Promise<DeployRequest> {
  const settings = await withConfigFile(path, fields);
  const builder = await findBuilder();
  const fileName = `${basename(resolve(path))}.tar`;
  const build = async (platform?: string): Promise<DeployRequest> => {
    report(`building ${basename(file)} with ${builder}${platform ? ` for ${platform}` : ''}`);
    using scratch = scratchDirectory();
    const options = { builder, context: path, dockerfile: file, platform, upgrade: fields.upgrade };
    const { sha256 } = await uploadFile(client, await buildImage(options, scratch.path));
    return { ...settings, image: `./${fileName}`, sha256, file_name: fileName };
  };
  const body = await build(process.env.DOCKER_DEFAULT_PLATFORM);
  // The deploy itself reports any other failure.
  const needed = await tryPlan(client, body).then(
    () => undefined,
    (error: unknown) => OTHER_PLATFORM.exec(messageOf(error))?.[1],
  );
  if (needed === undefined) return body;
  await discardUpload(client, body.sha256);
  return build(needed);
}
