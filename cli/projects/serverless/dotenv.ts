/** Loads `.env` files as the Serverless Framework and serverless-dotenv-plugin do, with the libraries that they use. */
import { parse } from 'dotenv';
import { expand } from 'dotenv-expand';
import { ProjectError } from '../reading/document.ts';
import type { Inputs, Reading } from '../reading/reading.ts';
import { Section } from '../reading/section.ts';
import { textAt } from './files.ts';

export type Environment = Inputs['environment'];

/**
 * Loads files in order, and skips missing ones. A variable that is already set keeps its value.
 * @param reading gets a warning for each variable that loses text
 * @returns the resulting environment, and the variables that the files name
 */
function load(
  inputs: Inputs,
  paths: readonly string[],
  start: Environment,
  expands: boolean,
  reading?: Reading,
) {
  let environment = { ...start };
  const named: Record<string, string> = {};
  for (const path of paths) {
    const text = textAt(inputs, path) ?? '';
    const parsed = parse(text);
    const warn = (name: string, cause: string) =>
      reading?.warn(`${path} (${name})`, `its value lost text, because ${cause}`);
    for (const [, name = '', kept = ''] of text.matchAll(CUT_BY_COMMENT))
      if (parsed[name] === kept && environment[name] === undefined)
        warn(name, '# starts a comment; put the value in quotes');
    const written = { ...parsed, ...environment };
    environment = { ...written };
    if (expands) expandInPlace(parsed, environment, path);
    for (const [name, value] of Object.entries(parsed))
      if (losesText(written[name] ?? '', value, written))
        warn(name, '$ starts the name of another variable; write \\$ for a dollar sign');
    Object.assign(named, parsed);
  }
  return { environment, named };
}

/** An unquoted value with a `#` that follows no space. */
const CUT_BY_COMMENT = /^[ \t]*(?:export[ \t]+)?([\w.-]+)[ \t]*=(?:[ \t]*([^\s#'"`][^\n#]*))?(?<!\s)#/gm;

/** Whether expansion replaced a variable that is not set, or a `$NAME` inside a word, as in a password. */
const losesText = (written: string, expanded: string, environment: Environment): boolean =>
  written.matchAll(/(?<!\\)\$\{?(\w+)\b(?!:-)/g).some(({ 0: reference, 1: name = '', index }) => {
    const isInWord = /(?<![$\w])\w+\$\w$/.test(written.slice(0, index + 2));
    return !expanded.includes(reference) && (isInWord || !Object.hasOwn(environment, name));
  });

function expandInPlace(parsed: Record<string, string>, environment: NodeJS.ProcessEnv, path: string): void {
  // This version of dotenv-expand reads and writes only `process.env`, and treats defaults differently without it.
  const own = process.env;
  process.env = Object.setPrototypeOf(environment, null);
  try {
    expand({ parsed });
  } catch (cause) {
    if (!(cause instanceof RangeError)) throw cause;
    throw new ProjectError(`the variables in ${path} form a cycle; write \\$ for a dollar sign`, { cause });
  } finally {
    process.env = own;
  }
}

/** Version 3 loads one file, `.env.STAGE` or else `.env`, and expands its variables. */
export function environmentOfVersion3(inputs: Inputs, stage: string | null, reading?: Reading): Environment {
  const staged = stage !== null && textAt(inputs, `.env.${stage}`) !== undefined;
  return load(inputs, [staged ? `.env.${stage}` : '.env'], inputs.environment, true, reading).environment;
}

/** Version 4 loads both files, and then the files and directories of `useDotenv`. It expands nothing. */
export function environmentOfVersion4(
  inputs: Inputs,
  stage: string,
  others: readonly string[],
  reading?: Reading,
): Environment {
  const paths = ['.', ...others].flatMap((path) =>
    path !== '.' && textAt(inputs, path) !== undefined ? [path] : [`${path}/.env.${stage}`, `${path}/.env`],
  );
  return load(inputs, paths, inputs.environment, false, reading).environment;
}

/** Returns the variables that serverless-dotenv-plugin gives to every function. `settings` is `custom.dotenv`. */
export function readDotenvPlugin(settings: Section, start: Environment): Section {
  const { reading } = settings;
  const { inputs } = reading;
  // The plugin ignores `provider.stage`.
  const name = start.NODE_ENV || inputs.stage || 'development';
  const base = settings.get('basePath').settled() ?? '';
  const defaults = [`.${name}.local`, `.${name}`, ...(name === 'test' ? [] : ['.local']), ''];
  const paths = settings.get('path').texts() ?? defaults.map((suffix) => `${base}.env${suffix}`);
  const { environment, named } = load(
    inputs,
    paths,
    start,
    settings.get('variableExpansion').flag() ?? true,
    reading,
  );

  const required = settings.get('required');
  if (required.get('file').flag() && paths.every((path) => textAt(inputs, path) === undefined))
    required.get('file').refuse(`there is none of the files ${paths.join(', ')}`);
  const missing = (required.get('env').texts() ?? []).filter(
    (key) => !environment[key] && !inputs.overridden.has(key),
  );
  if (missing.length > 0)
    required.get('env').refuse(`set ${missing.join(', ')} in a .env file or with --env`);

  const include = settings.get('include').value === '*' ? undefined : settings.get('include').texts();
  const exclude = settings.get('exclude').texts() ?? [];
  const chosen = Object.entries(named).filter(([key]) => include?.includes(key) ?? !exclude.includes(key));
  return new Section(Object.fromEntries(chosen), settings.path, reading, (data) => data);
}
