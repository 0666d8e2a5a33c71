/** Reads the bundles of a deployment from the master's cache. */

import { LAYERS_DIRECTORY, type Runtime } from '../../../protocols/schema/function.ts';
import { CONFIG_FILE, configOf, type FunctionConfig } from '../../../protocols/schema/function-config.ts';
import type { FunctionSettings } from '../../../protocols/schema/function-settings.ts';
import {
  type Answer,
  type ApiFailure,
  fail,
  type Outcome,
  succeed,
} from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { haveSameFiles } from '../../code/bundle/compare.ts';
import { digestDirectory } from '../../code/bundle/digest.ts';
import { openBundleFiles } from '../../code/bundle/files.ts';
import type { BundleFiles, Bundles } from '../../code/bundle/types.ts';
import { SETTINGS_FILES } from '../../code/environments/job.ts';
import { isBuildOptional } from '../../code/plans/optional-build.ts';
import { Project } from '../../code/plans/project.ts';
import { type Remark, remarksOf, warningsOf, withLines } from '../../code/plans/remark.ts';
import { checkPages } from '../../code/platforms/guards.ts';
import { shadowWarnings } from '../../code/runtimes/python/shadowed.ts';
import { functionNameOf } from '../inputs/submission.ts';
import { DEPLOY_INTERRUPTED } from './deploy-interrupted.ts';
import type { Code, Derived, Guess, ListedCandidate } from './deploy-types.ts';
import { candidatesOf, type Detection, detect } from './detection/detect.ts';
import { guessOf, listCandidates } from './detection/explain.ts';
import type { Earlier, Previous } from './detection/previous-start.ts';
import { SOURCE_BYTES } from './find-start.ts';
import { type Inspection, inspectBundle } from './inspect-bundle.ts';
import { inspectSource } from './inspect-source.ts';
import { withOverlooked } from './overlooked-files.ts';
import { readConfigFile } from './read-config.ts';
import { foreignWorkers, unusedBuilds } from './unused-builds.ts';

const PAYLOAD_FORMAT_1 = /["']aws-serverless-express["']|\bhttpMethod\b/;
const PAYLOAD_FORMAT_2 =
  /\b(?:rawPath|routeKey|rawQueryString)\b|["']http["']\s*[\]),]\s*[[.{]|requestContext\??\.http\b/;

export interface CodeDependencies {
  readonly bundles: Bundles;
  readonly stopped: AbortSignal;
}

const BUNDLE_FAILURES = {
  INVALID: 'BAD_REQUEST',
  MISSING: 'UNAVAILABLE',
  NO_SPACE: 'DISK_FULL',
} as const;

/** What the build command of a future version needs. */
export interface PendingBuild {
  readonly command: string;
  /** All settings, with which the result of the build is inspected. */
  readonly config: FunctionConfig;
  /** The interpreter that the build gets. */
  readonly runtime: Runtime;
  /** A hash of the source. */
  readonly digest: string;
  /** The settings that detection will add after the build, to judge by the source. */
  readonly expected: readonly Derived[];
  /** Whether the command is derived for a Procfile's server that cannot need its result. */
  readonly isOptional: boolean;
}

export interface InspectedCode extends Inspection {
  readonly remarks: readonly Remark[];
  readonly derived: readonly Derived[];
  readonly candidates: readonly ListedCandidate[];
  readonly guess: Guess | undefined;
  /** Whether the code has Lambda layers. */
  readonly hasLayers?: boolean;
  /** Present if the code still has to be built. The handler is unknown until then. */
  readonly pendingBuild?: PendingBuild;
}

interface CodeOptions {
  readonly ignoresConfigFile: boolean;
  /** Whether the code is the result of the build command. */
  readonly isBuilt?: boolean;
  /** Returns the function's newest version, and the newest one whose start is not temporary. */
  readonly previousOf?: (name: string) => Readonly<Record<'newest' | 'lasting', Task | undefined>>;
}

interface Unpacked {
  readonly files: BundleFiles;
  readonly directory: string;
  readonly fileName: string;
}

/** Calls `read` with an unpacked bundle. Its failure is a bad request. */
export async function readCode<T>(
  { sha256, fileName, tenant }: Code & Pick<Task, 'tenant'>,
  { bundles, stopped }: CodeDependencies,
  read: (directory: string) => Promise<Outcome<T, string | ApiFailure>>,
): Promise<Answer<T>> {
  const lease = await bundles.acquire({ sha256, fileName, tenant }, stopped);
  if (!lease.ok) {
    const { code, message } = lease.error;
    return code === 'ABORTED' ? DEPLOY_INTERRUPTED : fail({ code: BUNDLE_FAILURES[code], message });
  }
  try {
    const result = await read(lease.value.directory);
    if (result.ok) return result;
    const { error } = result;
    return fail(typeof error === 'string' ? { code: 'BAD_REQUEST', message: error } : error);
  } finally {
    lease.value.release();
  }
}

export const inspectCode = (
  code: Code & Pick<Task, 'tenant'>,
  overrides: FunctionConfig,
  options: CodeOptions,
  deps: CodeDependencies,
): Promise<Answer<InspectedCode>> =>
  readCode(code, deps, async (directory) => {
    const bundle = { files: await openBundleFiles(directory), directory, fileName: code.fileName };
    return withOverlooked(bundle, options, await inspectFiles(bundle, overrides, options, deps));
  });

async function inspectFiles(
  bundle: Unpacked,
  overrides: FunctionConfig,
  { ignoresConfigFile, isBuilt, previousOf }: CodeOptions,
  deps: CodeDependencies,
): Promise<Outcome<InspectedCode, string | ApiFailure>> {
  const { files, fileName } = bundle;
  if (files.paths.length === 0)
    return fail(`${fileName} contains no files; check the path and .fschedignore`);
  const read = ignoresConfigFile ? succeed(overrides) : await readConfigFile(files, overrides);
  if (!read.ok) return read;
  const { image, image_mode: mode, name = functionNameOf(fileName) } = read.value;
  if (image !== undefined)
    return fail(
      `${CONFIG_FILE} names an image, which replaces the code: run "fsched deploy --image ${image}"`,
    );
  if (mode !== undefined) return fail('"image_mode" needs an image: add --image, or remove it');
  const stage = isBuilt ? 'built' : ignoresConfigFile ? 'stored' : 'source';
  const { newest, lasting } = (stage === 'stored' ? undefined : previousOf?.(name)) ?? {};
  const readable = (task: Task): Previous => ({ task, read: once(() => detectEarlier(task, deps)) });
  const previous = newest && { ...readable(newest), lasting: lasting && readable(lasting) };
  const detected = await detect(files, read.value, { overrides, stage, previous });
  return detected.ok ? inspectDetected(bundle, detected.value, { ignoresConfigFile, isBuilt }) : detected;
}

function once<T>(make: () => Promise<T>): () => Promise<T> {
  let made: Promise<T> | undefined;
  return () => (made ??= make());
}

/** No version records its candidates, so its source is scanned again. Unreadable code yields nothing. */
export async function detectEarlier(task: Task, deps: CodeDependencies): Promise<Earlier> {
  const earlier = await readCode({ ...task, ...task.deployment?.built?.source }, deps, async (directory) => {
    const files = await openBundleFiles(directory);
    const overrides = { environment: configOf(task).environment ?? {} };
    const config = await readConfigFile(files, overrides);
    const candidates = config.ok ? await candidatesOf(files, config.value) : [];
    return succeed({ paths: files.paths, candidates });
  });
  return earlier.ok ? earlier.value : { paths: [], candidates: [] };
}

async function inspectDetected(
  { files, directory, fileName }: Unpacked,
  { config, remarks: found, derived, chosen, start, expected = [], ...detected }: Detection,
  { isBuilt, ...given }: { ignoresConfigFile: boolean; isBuilt: boolean | undefined },
): Promise<Outcome<InspectedCode, string | ApiFailure>> {
  const options = { ...given, start };
  const choice = {
    derived,
    candidates: listCandidates(detected.candidates, chosen),
    guess: guessOf(detected.candidates, chosen, files.paths, config.build),
  };
  const { access, unread } = await checkPages(files, config, config.build !== undefined && !isBuilt);
  const remarks = [...found];
  if (access !== undefined) remarks.push({ text: access });
  if (unread !== undefined) remarks.push({ text: unread });
  if (config.build !== undefined && !isBuilt) {
    const source = await inspectSource(files, fileName, config, options);
    if (!source.ok) return source;
    const { runtime, ...inspection } = source.value;
    const digest = await digestDirectory(directory, SETTINGS_FILES);
    const isDerived = derived.some(({ setting }) => setting === 'build');
    const isOptional =
      isDerived &&
      chosen?.evidence === 'procfile' &&
      config.scale === undefined &&
      (await isBuildOptional(new Project(files), config.build, config.serve ?? ''));
    const pendingBuild = { command: config.build, config, runtime, digest, expected, isOptional };
    return succeed({ ...inspection, ...choice, remarks, pendingBuild });
  }
  const inspected = await inspectBundle(files, fileName, config, options);
  const used =
    inspected.ok && inspected.value.handler?.runtime === 'java' ? inspected.value.handler.file : undefined;
  if (config.build === undefined) remarks.push(...remarksOf(await unusedBuilds(files, used), 'cause'));
  if (!inspected.ok) return fail(withLines(inspected.error, warningsOf(remarks)));
  const { handler, fields } = inspected.value;
  const file = handler?.runtime === 'python' || handler?.runtime === 'node' ? handler.file : null;
  const ofPayload = await payloadWarnings(fields.settings, async () =>
    Buffer.from((file && (await files.read(file, SOURCE_BYTES))) ?? []).toString(),
  );
  const shadowed = handler?.runtime === 'python' ? await shadowWarnings(files, handler.file) : [];
  const hasLayers = files.paths.some((path) => path.startsWith(`${LAYERS_DIRECTORY}/`));
  const { warnings = [] } = inspected.value;
  const workers = foreignWorkers(files, config, inspected.value);
  remarks.push(...remarksOf([...warnings, ...ofPayload, ...shadowed, ...workers]));
  return succeed({ ...inspected.value, remarks, ...choice, hasLayers });
}

/**
 * Whether two bundles contain the same code. The bundle's own configuration file is ignored, because its changes are
 * compared as settings.
 */
export async function haveSameCode(
  tasks: readonly [Task, Task],
  { bundles, stopped }: CodeDependencies,
): Promise<boolean> {
  if (tasks.some(({ deployment }) => deployment === undefined || deployment.image !== undefined))
    return false;
  using leases = new DisposableStack();
  const directories: string[] = [];
  for (const { sha256, fileName, tenant } of tasks) {
    const lease = await bundles.acquire({ sha256, fileName, tenant }, stopped);
    if (!lease.ok) return false;
    directories.push(leases.adopt(lease.value, (each) => each.release()).directory);
  }
  const [one = '', other = ''] = directories;
  return await haveSameFiles(one, other, CONFIG_FILE);
}

/**
 * Returns a warning if the handler seems to expect API Gateway's REST events. With the default event format of a
 * function URL, such handlers fail or see every path as "/".
 * @param read returns the text of the handler's file
 */
export async function payloadWarnings(
  settings: FunctionSettings | undefined,
  read: () => Promise<string>,
): Promise<readonly string[]> {
  if (settings?.url === undefined || settings.urlPayload !== undefined) return [];
  const source = await read();
  if (!PAYLOAD_FORMAT_1.test(source) || PAYLOAD_FORMAT_2.test(source)) return [];
  return [
    "the handler seems to expect API Gateway's payload format 1.0, but its URL sends 2.0, as on Lambda; choose with --url-payload 1.0 or 2.0",
  ];
}
