/**
 * Chooses the mode of an image that the CLI has built. A master takes an image without EXPOSE for a Lambda runtime,
 * but the Dockerfiles of many web servers omit that line.
 */

import { readArchive } from '../../node/code/images/archive.ts';
import { readLayer } from '../../node/code/images/layer.ts';
import { modeImpliedBy } from '../../node/code/images/start.ts';
import type { FunctionConfig } from '../../protocols/schema/function-config.ts';
import type { ImageVariant } from '../../protocols/schema/oci-image.ts';

/** AWS's entrypoint script, its runtime interface clients and emulator, and custom runtimes. */
const LAMBDA_PROGRAM = /(?:^|\/)(?:lambda-entrypoint\.sh|aws[-_]?lambda[-_]?ri[ce]|bootstrap)$/i;
/** A CMD that names a handler reveals a runtime client that a script starts. */
const HANDLER = /^\S+\.(?:lambda_)?handler$/;
/** Every runtime client reads this variable. A jar shows only the names of its classes, and a packed program nothing. */
const CLIENT_SIGNS = [
  Buffer.from('AWS_LAMBDA_RUNTIME_API'),
  Buffer.from('AWS_LAMBDA_RUNTIME_API', 'utf16le'),
  Buffer.from('com/amazonaws/services/lambda'),
  Buffer.from('packed with the UPX'),
];
const OVERLAP_BYTES = Math.max(...CLIENT_SIGNS.map(({ length }) => length));

async function hasRuntimeClient(path: string, { layers }: ImageVariant): Promise<boolean> {
  for (const layer of layers.toReversed()) {
    let bytes = Buffer.alloc(0);
    for await (const chunk of readLayer({ path, layer })) {
      bytes = Buffer.concat([bytes.subarray(-OVERLAP_BYTES), chunk]);
      if (CLIENT_SIGNS.some((sign) => bytes.includes(sign))) return true;
    }
  }
  return false;
}

async function looksLikeLambda(archive: string, variant: ImageVariant): Promise<boolean> {
  const { entrypoint, command, environment } = variant;
  const hasVariable = (prefix: string) => environment.some((each) => each.startsWith(prefix));
  // The Lambda Web Adapter runs an ordinary web server, also on Lambda's base images.
  if (hasVariable('AWS_LWA_')) return false;
  const words = [...entrypoint, ...command];
  if (hasVariable('LAMBDA_TASK_ROOT=') || HANDLER.test(command.join(' '))) return true;
  if (words.some((word) => LAMBDA_PROGRAM.test(word))) return true;
  // A name does not tell /mylambda from /opt/lambdaview, and a server's libraries may include a client.
  return /lambda/i.test(words.join(' ')) && (await hasRuntimeClient(archive, variant).catch(() => true));
}

/** The master reports an archive that cannot be read. */
export async function isUnexposedServer(archive: string, settings: FunctionConfig): Promise<boolean> {
  if ((settings.image_mode ?? modeImpliedBy(settings)) !== undefined) return false;
  const variant = (await readArchive(archive, ['amd64', 'arm64']).catch(() => null))?.variants[0];
  return variant?.ports.length === 0 && !(await looksLikeLambda(archive, variant));
}
