/** Uploads the path of a deploy as source code, or as the image that its Dockerfile builds. */

import { readFileSync, realpathSync, statSync } from 'node:fs';
import { basename, join, relative, resolve } from 'node:path';
import type { Deployment, DeployPlan, DeployRequest } from '../../client/index.ts';
import { orNull } from '../../node/base/lib/or-null.ts';
import { DOCKERFILES, whyNotDockerfile } from '../../node/code/plans/dockerfile.ts';
import { siteDirectoryOf } from '../../protocols/schema/function.ts';
import { CONFIG_FILE, type FunctionConfig } from '../../protocols/schema/function-config.ts';
import { type FailureReason, type Outcome, succeed } from '../../protocols/schema/outcome.ts';
import { type ApiClient, ApiFailure } from '../api-client.ts';
import { CliError, EXIT, messageOf } from '../exit-codes.ts';
import { firstTasks } from '../lookup.ts';
import { neededPlatform } from '../released-texts.ts';
import { throughElections, uploadFile } from '../upload.ts';
import type { Report } from './await-deployment.ts';
import { uploadCode } from './bundle.ts';
import { type DeployFields, type DeployOptions, deployCode, tryPlan, withDeclared } from './deploy-code.ts';
import { buildImage, findBuilder, hasBuilder } from './image-builder.ts';
import { isOfSource, withoutFlags } from './probe-report.ts';
import { scratchDirectory } from './scratch.ts';
import { outsideSite } from './site-upload.ts';
import { archiveNameOf, isGuess, type Previous, sourceSettingOf, whyDockerfile } from './source-choice.ts';

export interface SourceOptions {
  /** The Dockerfile that the user chose, relative to the path, or false for none. */
  readonly dockerfile?: string | false | undefined;
  readonly report: Report;
  readonly alsoExcludes?: (path: string) => boolean;
}

export interface Uploaded {
  readonly body: DeployRequest;
  readonly warnings: readonly string[];
  /** Names the files that were left out, and that may explain a failure. */
  readonly explain?: (message: string) => string[];
  /** Throws if the master's plan for the upload must not be carried out. */
  readonly checkPlan?: (plan: DeployPlan) => Promise<void>;
  /** Returns what to deploy instead after this failure, or throws the failure. */
  readonly recover?: (error: unknown) => Promise<Uploaded>;
}

const isFile = (path: string): boolean => orNull(() => statSync(path).isFile()) ?? false;

const nameOf = (path: string, { name }: Pick<DeployFields, 'name'>): string =>
  name ?? basename(resolve(path));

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
  { dockerfile, report, alsoExcludes }: SourceOptions,
): Promise<Uploaded> {
  // The master judges an invalid file, because it may know more settings.
  const read = await readSettings(path, fields);
  const settings = read.ok ? read.value : (fields as FunctionConfig);
  const previous = await findPrevious(client, nameOf(path, settings), fields.keep_settings);
  const isKept = previous !== null && fields.keep_settings !== false;
  if (!isKept && settings.url === 'public' && siteDirectoryOf(settings) === undefined) {
    const { requireCredentials } = await import('./sample-variables.ts');
    requireCredentials(path, Object.keys({ ...settings.environment, ...fields.secret_environment }));
  }
  // A build or release command that is kept may need the files beside a site.
  const isOutside = read.ok && !(isKept && previous.hasCommands) ? outsideSite(path, settings) : null;
  const excludes = (each: string): boolean => Boolean(alsoExcludes?.(each) || isOutside?.(each));
  const asCode = async (): Promise<Uploaded> => {
    const { file, warnings, explain } = await uploadCode(
      client,
      path,
      { ...settings, isKept },
      report,
      excludes,
    );
    const { refusePlatformPart } = await import('./platform-part.ts');
    return {
      body: { ...fields, ...file },
      warnings,
      explain,
      checkPlan: (plan) => refusePlatformPart(path, plan),
    };
  };
  const name = dockerfile ?? DOCKERFILES.find((each) => isFile(join(path, each)));
  if (name === undefined || name === false) return asCode();
  const file = resolve(path, name);
  if (!isFile(file) || !orNull(() => statSync(path).isDirectory()))
    throw new CliError(EXIT.USAGE, `--dockerfile: there is no file ${name} in a directory ${path}`);
  const asImage = async (why?: string): Promise<Uploaded> => {
    if (why !== undefined) report(`using ${name}, because ${why}`);
    return uploadBuild(client, { path, file }, fields, report);
  };
  /** A failed build prints much, so its failure ends with the candidates of the source code. */
  const insteadOf = ({ candidates }: CliError, why: string): Promise<Uploaded> =>
    asImage(why).catch((error: unknown) => {
      if (error instanceof CliError) error.candidates = candidates.filter(isOfSource);
      throw error;
    });
  if (dockerfile !== undefined) return asImage();
  const why = whyDockerfile(name, settings, previous);
  if (why !== null) return asImage(why);
  const installation = hasBuilder(process.env.PATH) ? '' : 'install docker, podman or buildah, and ';
  const remedy = `to build it instead, ${installation}add --dockerfile ${name}`;
  let code: Uploaded | undefined;
  try {
    code = await asCode();
    const { body } = code;
    const plan = await tryPlan(client, body);
    const { dockerignoreWarnings } = await import('./dockerignore.ts');
    const unused = `${name} is not used, because the source code takes precedence; ${remedy}`;
    const recover = async (error: unknown): Promise<Uploaded> => {
      if (!hasReason(error, 'BUILD_FAILED', 'START_FAILED')) throw error;
      if (!plan || !isGuess(plan, settings)) throw withUnused(error, name, remedy);
      // The master checks this too, but an ignore file may have kept the Dockerfile from it.
      const variables = Object.keys(settings.environment ?? {});
      const ofMode = hasReason(error, 'START_FAILED')
        ? whyNotDockerfile({ name, text: readFileSync(file, 'utf8') }, plan.derived ?? [], variables)
        : null;
      const obstacle = ofMode ?? (await findBuilder().then(() => null, messageOf));
      if (obstacle !== null && ofMode === null) {
        error.message = withoutFlags(error.message, error.candidates);
        error.candidates = error.candidates.filter(isOfSource);
      }
      if (obstacle !== null) throw withUnused(error, name, obstacle);
      report(error.message);
      await discardUpload(client, body.sha256);
      const warning = `the derived commands failed, so this and later deploys build ${name}; --no-dockerfile tries the source code again`;
      const image = await insteadOf(error, 'the derived commands failed');
      return { ...image, warnings: [warning, ...image.warnings] };
    };
    const warnings = [unused, ...dockerignoreWarnings(path, file, excludes), ...code.warnings];
    return { ...code, warnings, recover };
  } catch (error) {
    if (!blamesSource(error)) throw error;
    await discardUpload(client, code?.body.sha256);
    addLeftOut(error, code?.explain, code?.warnings);
    // An edit that hides the handler must not turn the function into an image.
    if (!hasReason(error, 'NOTHING_DETECTED') || previous?.isImage === false)
      throw withUnused(error, name, remedy);
    return insteadOf(error, `the source code has no evident start: ${error.message}`);
  }
}

/** Deploys an upload, or else its replacement, whose warnings are then in `own`. */
export async function deployUpload(
  client: ApiClient,
  { body, warnings, explain, recover, checkPlan }: Uploaded,
  options: DeployOptions,
): Promise<{ readonly deployed: Deployment; readonly own: readonly string[] }> {
  try {
    return { deployed: await deployCode(client, body, options, checkPlan), own: warnings };
  } catch (error) {
    addLeftOut(error, explain);
    if (recover === undefined) throw error;
    const other = await recover(error);
    const deployed = await deployCode(client, other.body, options).catch(async (cause: unknown) => {
      if (blamesSource(cause)) await discardUpload(client, other.body.sha256);
      throw cause;
    });
    for (const warning of other.warnings) options.report(`warning: ${warning}`);
    return { deployed, own: other.warnings };
  }
}

/** Returns the newest version. Unless its settings are kept, a version with a temporary start is passed over. */
async function findPrevious(
  client: ApiClient,
  name: string,
  keepsSettings = false,
): Promise<Previous | null> {
  try {
    const newest = await throughElections(() => client.get('/functions/{name}', { path: { name } }));
    const isPassedOver = newest.start_status === 'temporary' && !keepsSettings;
    const { tasks = [newest] } = isPassedOver ? await firstTasks(client) : {};
    const task =
      tasks.find(
        (each) =>
          each.name === newest.name && each.tenant === newest.tenant && each.start_status !== 'temporary',
      ) ?? newest;
    return {
      isImage: Boolean(task.deployment?.image),
      fileName: task.file_name,
      mode: task.settings?.image_mode,
      hasCommands: (newest.settings?.build ?? newest.settings?.release) !== undefined,
    };
  } catch (error) {
    // The deploy itself reports a bad name or a missing permission.
    if (error instanceof ApiFailure && ['NOT_FOUND', 'BAD_REQUEST', 'FORBIDDEN'].includes(String(error.code)))
      return null;
    throw error;
  }
}

/** @param unshown the upload's warnings, if the failure comes before they are shown */
export function addLeftOut(
  error: unknown,
  explain: Uploaded['explain'],
  unshown: readonly string[] = [],
): void {
  if (error instanceof ApiFailure && blamesSource(error))
    error.message = [error.message, ...unshown, ...(explain?.(error.message) ?? [])].join('\n');
}

function withUnused(error: CliError, dockerfile: string, remedy: string): CliError {
  error.message += `\n${dockerfile} was not used; ${remedy}`;
  return error;
}

const hasReason = (error: unknown, ...reasons: readonly FailureReason[]): error is ApiFailure =>
  error instanceof ApiFailure && reasons.some((each) => each === error.reason);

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
async function withConfigFile(client: ApiClient, path: string, fields: DeployFields): Promise<DeployFields> {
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
  const environment = { ...Object.fromEntries(plain), ...fields.environment };
  const settings = { ...(read.value as DeployFields), environment };
  const [marked = settings] = isFile(join(path, CONFIG_FILE))
    ? withDeclared((await client.get('/cluster')).feature_level, [settings], fields)
    : [];
  return marked;
}

async function uploadBuild(
  client: ApiClient,
  { path, file }: Record<'path' | 'file', string>,
  fields: DeployFields,
  report: Report,
): Promise<Uploaded> {
  const settings = await withConfigFile(client, path, fields);
  const builder = await findBuilder();
  const { prepareContext } = await import('./build-context.ts');
  using copies = scratchDirectory();
  const copy = join(copies.path, 'context');
  const { context, warnings } = await prepareContext(path, { dockerfile: file, builder, copy });
  const fileName = archiveNameOf(relative(path, file));
  const name = nameOf(path, settings);
  const previous = fields.keep_settings === false ? null : await findPrevious(client, name, true);
  const keepsMode = previous?.isImage && previous.mode !== 'server';
  const build = async (platform?: string): Promise<DeployRequest> => {
    report(`building ${basename(file)} with ${builder}${platform ? ` for ${platform}` : ''}`);
    using scratch = scratchDirectory();
    const options = { builder, source: path, context, dockerfile: file, platform, upgrade: fields.upgrade };
    const archive = await buildImage(options, scratch.path).catch((error: unknown) => {
      // The build may have needed a file that was left out.
      for (const warning of warnings) report(`warning: ${warning}`);
      throw error;
    });
    const { isUnexposedServer } = await import('./built-mode.ts');
    const isServer = !keepsMode && (await isUnexposedServer(archive, settings as FunctionConfig));
    if (isServer)
      report('the image exposes no port, but runs as a web server; --image-mode selects another mode');
    const { sha256 } = await uploadFile(client, archive);
    return {
      ...settings,
      ...(isServer && { image_mode: 'server' }),
      name,
      image: `./${fileName}`,
      sha256,
      file_name: fileName,
    };
  };
  const body = await build(process.env.DOCKER_DEFAULT_PLATFORM);
  // The deploy itself reports any other failure.
  const needed = await tryPlan(client, body).then(() => undefined, neededPlatform);
  if (needed === undefined) return { body, warnings };
  await discardUpload(client, body.sha256);
  return { body: await build(needed), warnings };
}
