/** Decides between a directory's source code and its Dockerfile. Pure. */

import type { DeployPlan } from '../../client/index.ts';
import { type FunctionConfig, PROCFILE } from '../../protocols/schema/function-config.ts';
import { BUILT_FROM } from '../../protocols/schema/oci-image.ts';

const SOURCE_SETTINGS = [
  'build',
  'build_secrets',
  'runtime',
  'entry',
  'image',
  'static',
  'static_fallback',
  'fetch',
] as const;

export interface Previous {
  readonly isImage: boolean;
  readonly fileName: string;
  readonly mode?: string | null | undefined;
  /** Whether the newest version has a build or release command. */
  readonly hasCommands?: boolean;
}

export const sourceSettingOf = (settings: FunctionConfig): string | undefined =>
  SOURCE_SETTINGS.find((key) => settings[key] !== undefined);

/** A version stores its archive's name, which so records the Dockerfile that it was built from. */
export const archiveNameOf = (dockerfile: string): string =>
  `${BUILT_FROM}${dockerfile.replace(/[^\w.-]/g, '_').slice(-64)}.tar`;

/** Returns why the Dockerfile is built without trying the source code, or null. */
export function whyDockerfile(
  dockerfile: string,
  settings: FunctionConfig & { readonly keep_settings?: boolean },
  previous: Previous | null,
): string | null {
  if (sourceSettingOf(settings) !== undefined) return null;
  if (settings.image_mode !== undefined) return 'an image mode is given';
  if (!previous?.isImage) return null;
  if (previous.fileName === archiveNameOf(dockerfile)) return 'the previous version was built from it';
  // Any other image was chosen by a flag, which lasts only with --keep-settings.
  return settings.keep_settings ? 'the previous version is an image' : null;
}

/**
 * Whether the Dockerfile is built if this plan fails. A bad commit must not turn a working function into an image, the
 * user's own commands are written for the source code, and a release command must not run twice.
 */
export const isGuess = (
  { replaces, derived = [] }: Pick<DeployPlan, 'replaces' | 'derived'>,
  settings: FunctionConfig,
): boolean =>
  replaces === null &&
  (sourceSettingOf(settings) ?? settings.release ?? settings.processes) === undefined &&
  derived.some(({ setting }) => setting === 'serve') &&
  derived.every(({ source }) => source !== PROCFILE);
