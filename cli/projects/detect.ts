/** Decides whether the argument of `deploy` is a project. Every deploy runs this check, so it imports no parser. */
import { readFileSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { orNull } from '../../node/base/lib/or-null.ts';
import { readJson } from '../../protocols/input/text.ts';
import { CONFIG_FILE } from '../../protocols/schema/function-config.ts';
import { templateIn } from './output-directory.ts';
import { refuseConfigurationScript } from './serverless/script.ts';

const MAX_CONFIG_BYTES = 1024 ** 2;

export const NATIVE_FILE = /^fsched\.(?:.*\.)?json$/i;
const PROJECT_NAME = /\.(?:ya?ml|template)$|^(?:fsched|template|serverless)\.(?:.*\.)?json$/i;

/**
 * Returns the project file for `path`, or null. A directory is a project if its fsched.json has `functions`, or if a
 * tool packaged one into it.
 * @param hasCommand whether --command is given, for which a JSON file can be the input
 */
export function projectFileOf(path: string, hasCommand = false): string | null {
  refuseConfigurationScript(path);
  if (!isDirectory(path)) {
    const isProjectJson = /\.json$/i.test(path) && (!hasCommand || hasFunctions(path));
    return isProjectJson || PROJECT_NAME.test(basename(path)) ? path : null;
  }
  const file = join(path, CONFIG_FILE);
  return hasFunctions(file) ? file : templateIn(path);
}

/** In the files of other tools, `--stage` keeps the meaning that it has there. */
export function isNativeProject(file: string): boolean {
  const { Resources, service } = topLevelOf(file);
  return NATIVE_FILE.test(basename(file)) || (hasFunctions(file) && (Resources ?? service) === undefined);
}

const isDirectory = (path: string): boolean => orNull(() => statSync(path).isDirectory()) ?? false;

/**
 * Whether the file has a `functions` key. Returns false for an unreadable file. The path is then deployed as a single
 * function, and that deployment reports the error.
 */
const hasFunctions = (file: string): boolean => Object.hasOwn(topLevelOf(file), 'functions');

function topLevelOf(file: string): Readonly<Record<string, unknown>> {
  const stats = orNull(() => statSync(file));
  const json =
    stats?.isFile() && stats.size <= MAX_CONFIG_BYTES ? orNull(() => readJson(readFileSync(file))) : null;
  return Object(json?.ok ? json.value.value : {});
}
