/** Recognizes `serverless.ts` and its kin, which only the framework can run. Every deploy imports this file. */
import { existsSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { orNull } from '../../../node/base/lib/or-null.ts';
import { CONFIG_FILE } from '../../../protocols/schema/function-config.ts';
import { CliError, EXIT } from '../../exit-codes.ts';

export const PACKAGE_FIRST = 'run "serverless package", then "fsched deploy .serverless"';

/** A configuration has only a default export, which is not a function of an event. */
const EXPORTS_FUNCTION = [
  /\bexports\.(?!default\b)\w+\s*=/,
  /\bexport\s+(?:async\s+)?function\b/,
  /\bexport\s+(?:const|let|var)\s+(?:handler\b|\w+[^=\n]*=\s*(?:async\b|function\b|\(|\w+\s*=>))/,
  /\b(?:exports\s*=|export)\s*\{\s*(?:async\s+)?(?:handler\b|\w+\s*\})/,
  /\b(?:exports\s*=|export\s+default)\s*(?:async\s*)?(?:function\s*\w*\s*)?\(\s*\w+\s*[,:)]/,
];

/** Whether a script describes a service. A handler's file may have the same name. */
function describesService(script: string): boolean {
  const hasKey = (names: string): boolean => new RegExp(`\\b(?:${names})['"]?\\s*[:,}]`).test(script);
  const hasTypes = /['"](?:@serverless\/typescript|serverless\/aws)['"]/.test(script);
  const hasKeys = hasKey('service') && hasKey('functions|frameworkVersion|provider');
  return (hasTypes || hasKeys) && !EXPORTS_FUNCTION.some((pattern) => pattern.test(script));
}

/** Throws `CliError` if `path` is a configuration script of the Serverless Framework. */
export function refuseConfigurationScript(path: string): void {
  if (/^serverless(?:[.-].*)?\.[cm]?[jt]s$/.test(basename(path)) && describesService(textOf(path)))
    throw new CliError(
      EXIT.USAGE,
      `${path} configures the Serverless Framework, and only that can run it; ${PACKAGE_FIRST}`,
    );
}

/**
 * Returns a warning if a directory has a configuration script and nothing says what to run. Detection can take a part
 * of the configuration, which has a `handler` key, for the function.
 */
export function serviceDirectoryWarning(path: string): string | undefined {
  if ([CONFIG_FILE, 'Procfile'].some((name) => existsSync(join(path, name)))) return undefined;
  const script = ['ts', 'js', 'mjs', 'cjs', 'mts', 'cts']
    .map((extension) => join(path, `serverless.${extension}`))
    .find((file) => describesService(textOf(file)));
  return (
    script &&
    `${script} configures the Serverless Framework and is not read, so the directory is one function; ${PACKAGE_FIRST}, or name the function with --handler`
  );
}

/** An unreadable file counts as empty. It is then deployed as a function, and that deployment reports the error. */
const textOf = (path: string): string => orNull(() => readFileSync(path, 'utf8')) ?? '';
