/**
 * Chooses the mode of an image that the CLI has built. A master takes an image without EXPOSE for a Lambda runtime, as
 * earlier releases did, but the Dockerfiles of many web servers omit that line.
 */

import { readArchive } from '../../node/code/images/archive.ts';
import { modeImpliedBy } from '../../node/code/images/start.ts';
import type { FunctionConfig } from '../../protocols/schema/function-config.ts';
import type { ImageVariant } from '../../protocols/schema/oci-image.ts';

/** AWS's entrypoint script, its runtime interface clients, and custom runtimes. */
const LAMBDA_PROGRAM = /lambda|(?:^|\/)bootstrap$/i;
/** A CMD that names a handler reveals a runtime client that a script starts. */
const HANDLER = /^\S+\.handler$/;

function looksLikeLambda({
  entrypoint,
  command,
  environment,
}: Pick<ImageVariant, 'entrypoint' | 'command' | 'environment'>): boolean {
  const hasVariable = (prefix: string) => environment.some((each) => each.startsWith(prefix));
  // The Lambda Web Adapter runs an ordinary web server, also on Lambda's base images.
  if (hasVariable('AWS_LWA_')) return false;
  return (
    hasVariable('LAMBDA_TASK_ROOT=') ||
    HANDLER.test(command.join(' ')) ||
    [...entrypoint, ...command].some((word) => LAMBDA_PROGRAM.test(word))
  );
}

/** The master reports an archive that cannot be read. */
export async function isUnexposedServer(archive: string, settings: FunctionConfig): Promise<boolean> {
  if ((settings.image_mode ?? modeImpliedBy(settings)) !== undefined) return false;
  const variant = (await readArchive(archive, ['amd64', 'arm64']).catch(() => null))?.variants[0];
  return variant?.ports.length === 0 && !looksLikeLambda(variant);
}
