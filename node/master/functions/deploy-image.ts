/** The image-specific part of a deployment: resolves the image, decides how to start it, and pulls and stores it. */

import { posix } from 'node:path';
import { Readable } from 'node:stream';
import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import { isValid } from '../../../protocols/schema/check.ts';
import { Handler } from '../../../protocols/schema/function.ts';
import type { FunctionConfig } from '../../../protocols/schema/function-config.ts';
import {
  commandOfImage,
  type Image,
  type ImageMode,
  type ImageVariant,
  namesArchive,
  parseImageReference,
} from '../../../protocols/schema/oci-image.ts';
import { type Answer, badRequest, fail, succeed, unprocessable } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { DEFAULT_TENANT, tenantOf } from '../../../protocols/schema/tenant.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { findProgram } from '../../code/images/image-root.ts';
import type { Images } from '../../code/images/image-store.ts';
import {
  argumentVector,
  chooseMode,
  choosePort,
  OWN_ARCHITECTURE,
  searchPathOf,
} from '../../code/images/start.ts';
import { splitCommand } from '../../worker/command.ts';
import { type LoginReader, openLogin } from '../access/registry-login-service.ts';
import { unknownTenant, watchDeletion } from '../access/tenants.ts';
import type { FileService } from '../files/file-service.ts';
import { findUpload } from '../inputs/run-inputs.ts';
import { functionNameOf } from '../inputs/submission.ts';
import type { Code } from './deploy-types.ts';
import { type ImageKeeper, mainVariant, notPulled } from './image-keeper.ts';
import { checkSettings } from './read-config.ts';

export interface ImageDependencies extends LoginReader {
  readonly stateStore: StateStore;
  readonly images: Images;
  readonly imageKeeper: Pick<ImageKeeper, 'pullOf' | 'store'>;
  readonly files: Pick<FileService, 'upload'>;
  /** The nodes that accept runs. */
  readonly nodes: () => readonly CapacityNotice[];
  readonly stopped: AbortSignal;
}

export interface FoundImage {
  readonly image: Image;
  /** The task's file. */
  readonly file: Pick<Task, 'sha256' | 'size' | 'fileName'>;
  /** The content of the task's file; null if it is stored already. */
  readonly manifest: Buffer | null;
  readonly defaultName: string;
  readonly volumes?: readonly string[];
  readonly warnings: readonly string[];
}

/** These architectures are recorded even if no current node has them, because such a node may join later. */
const USUAL_ARCHITECTURES = ['amd64', 'arm64'];

/**
 * Resolves an image.
 * @param setting an image reference, or the name of the uploaded `code`
 */
export async function findImage(
  tenant: string,
  setting: string,
  code: Code | undefined,
  deps: ImageDependencies,
): Promise<Answer<FoundImage>> {
  const nodes = deps.nodes();
  const offered = [...new Set(nodes.flatMap(({ imageArchitecture }) => imageArchitecture ?? []))];
  if (nodes.length > 0 && offered.length === 0)
    return unprocessable('an image needs a sandbox, which no node has; "fsched doctor" on a node shows why');
  const wanted = [...new Set([...USUAL_ARCHITECTURES, ...offered])].slice(0, 8);
  const read = await (namesArchive(setting)
    ? inspectUpload(tenant, setting, code, wanted, deps)
    : resolveReference(tenant, setting, code, wanted, deps));
  if (!read.ok) return read;
  const { sha256, variants, others, source, ...found } = read.value;
  const fits = ({ imageArchitecture }: CapacityNotice): boolean =>
    variants.some(({ architecture }) => architecture === imageArchitecture);
  if (variants.length === 0 || (nodes.length > 0 && !nodes.some(fits))) {
    const built = [...variants.map(({ architecture }) => `linux/${architecture}`), ...others].slice(0, 16);
    const needed = (offered.length > 0 ? offered : [OWN_ARCHITECTURE]).map((each) => `linux/${each}`);
    return unprocessable(
      `the image is built for ${built.join(', ') || 'no platform'}, but the nodes run ${needed.join(' and ')}; build it with --platform ${needed[0]}`,
    );
  }
  const warnings = nodes
    .filter((node) => !fits(node))
    .map(({ name, imageArchitecture: own }) => `${name} (${own ?? 'no sandbox'})`);
  const record = tenant === DEFAULT_TENANT ? undefined : deps.stateStore.tenants.get(tenant);
  return succeed({
    ...found,
    image: {
      sha256,
      variants,
      ...(source && { source }),
      ...(record && { tenantCreatedAtMs: record.createdAtMs }),
    },
    warnings: warnings.length === 0 ? [] : [`these nodes cannot run the image: ${warnings.join(', ')}`],
  });
}

async function inspectUpload(
  tenant: string,
  setting: string,
  code: Code | undefined,
  architectures: readonly string[],
  { stateStore, images }: ImageDependencies,
) {
  if (code === undefined)
    return badRequest(`${setting} has to be uploaded: run "fsched deploy --image ${setting}"`);
  const file = findUpload(stateStore, tenant, code.sha256);
  if (!file.ok) return file;
  const read = await images.inspect(code.sha256, architectures);
  if (!read.ok) return notPulled(read.error);
  const { fileName } = code;
  return succeed({
    ...read.value,
    source: undefined,
    file: { ...file.value, fileName },
    defaultName: functionNameOf(fileName),
  });
}

/** The default name of the function for an image in a registry. Null if the reference is invalid. */
export function nameOfReference(setting: string): string | null {
  const reference = parseImageReference(setting);
  return reference.ok ? posix.basename(reference.value.repository) : null;
}

async function resolveReference(
  tenant: string,
  setting: string,
  code: Code | undefined,
  architectures: readonly string[],
  deps: ImageDependencies,
) {
  if (code !== undefined)
    return badRequest('a function has either uploaded code or an image in a registry, not both');
  const reference = parseImageReference(setting);
  if (!reference.ok) return badRequest(reference.error);
  const { registry, repository } = reference.value;
  const credentials = openLogin({ tenant, registry }, deps);
  if (!credentials.ok) return fail({ code: 'UNAVAILABLE', message: credentials.error.message } as const);
  const puller = { tenant, credentials: credentials.value };
  const read = await deps.images.resolve(reference.value, puller, architectures, deps.stopped);
  if (!read.ok) return notPulled(read.error);
  const file = {
    sha256: read.value.sha256,
    size: read.value.manifest?.length ?? 0,
    fileName: 'manifest.json',
  };
  return succeed({
    ...read.value,
    source: { registry, repository },
    file,
    defaultName: posix.basename(repository),
  });
}

/** The fields of the task that runs the image with these settings. */
export function imageFields(
  { image: { handler: _replaced, ...stored }, file, defaultName }: FoundImage,
  config: FunctionConfig,
): Answer<Omit<Task, 'id' | 'secrets' | 'createdAtMs'>> {
  const image = { ...stored, ...(config.handler !== undefined && { handler: config.handler }) };
  const variant = mainVariant(image);
  const mode = chooseMode(variant, config);
  if (!mode.ok) return badRequest(mode.error);
  const overrides = [config.command, config.serve, config.handler, config.args];
  if (argumentVector(variant, {}).length === 0 && overrides.every((each) => each === undefined))
    return badRequest('the image has neither an ENTRYPOINT nor a CMD; add one, or give --command or --serve');
  const words = config.command === undefined ? null : splitCommand(config.command);
  if (words?.ok === false) return badRequest(words.error.message);
  const parts = checkSettings(
    { ...config, image_mode: mode.value },
    mode.value === 'program' ? 'the image' : null,
  );
  if (!parts.ok) return badRequest(parts.error);
  return succeed({
    name: config.name ?? defaultName,
    command: config.command ?? commandOfImage(image),
    ...file,
    ...parts.value,
    deployment: { handler: handlerOf(mode.value, variant, config), dependencies: null, image },
  });
}

function handlerOf(mode: ImageMode, variant: ImageVariant, config: FunctionConfig): Handler | null {
  if (mode === 'program') return null;
  const { serve: command, port = choosePort(variant), event_path: eventPath } = config;
  if (mode === 'server')
    return {
      runtime: 'http',
      file: 'image',
      name: 'server',
      ...(command !== undefined && { command }),
      ...(port !== undefined && { port }),
      ...(eventPath !== undefined && { eventPath }),
    };
  // Lambda passes an image's CMD as _HANDLER.
  const name = config.handler ?? variant.command[0];
  return {
    runtime: 'provided',
    file: 'image',
    name: isValid(Handler.properties.name, name) ? name : 'bootstrap',
  };
}

/**
 * Stores the task's file. With `verifies`, the master first pulls the image, which verifies every layer, and stores the
 * layers. Returns the task to commit.
 */
export async function admitImage(
  task: Task,
  { manifest }: FoundImage,
  verifies: boolean,
  deps: ImageDependencies,
): Promise<Answer<Task>> {
  const isDeleted = watchDeletion(deps.stateStore, tenantOf(task));
  const admitted = verifies ? await pullAndStore(task, deps) : succeed(task);
  if (isDeleted()) return unknownTenant(tenantOf(task));
  if (!admitted.ok || manifest === null) return admitted;
  const uploaded = await deps.files.upload(tenantOf(task), Readable.from([manifest]));
  return uploaded.ok ? admitted : uploaded;
}

async function pullAndStore(
  task: Task,
  { images, imageKeeper, stopped }: ImageDependencies,
): Promise<Answer<Task>> {
  const { deployment } = task;
  if (deployment?.image === undefined) return succeed(task);
  const variant = mainVariant(deployment.image);
  const pull = imageKeeper.pullOf(task, deployment.image, variant);
  if (!pull.ok) return pull;
  const root = await images.acquire(pull.value, stopped);
  if (!root.ok) return notPulled(root.error);
  // The lease keeps the downloads in the cache until they are stored.
  try {
    const problem = startProblem(task, variant, root.value.directory);
    if (problem !== null) return unprocessable(problem);
    const image = await imageKeeper.store(task, deployment.image);
    return image.ok ? succeed({ ...task, deployment: { ...deployment, image: image.value } }) : image;
  } finally {
    root.value.release();
  }
}

function startProblem(
  { deployment, command, settings, environment }: Task,
  variant: ImageVariant,
  root: string,
) {
  const { image, handler } = deployment ?? {};
  const given =
    image === undefined || command === null || command === commandOfImage(image)
      ? null
      : splitCommand(command);
  // The program is not known yet, because an argument template is expanded only when a run starts.
  if (given === null && settings?.args !== undefined && variant.entrypoint.join('') === '') return null;
  const [name = ''] = argumentVector(variant, {
    command: given?.ok ? given.value : undefined,
    serve: handler?.command,
    args: image?.handler === undefined ? undefined : [image.handler],
  });
  const { workingDirectory } = variant;
  const found = findProgram(root, name, { workingDirectory, searchPath: searchPathOf(variant, environment) });
  return found.ok ? null : found.error;
}
