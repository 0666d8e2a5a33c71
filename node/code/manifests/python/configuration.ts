/** Applies the installer settings in a bundle: uv.toml, `[tool.uv]` and pip.conf. */
import { join } from 'node:path';
import { type BuildInputs, DependencyError, listOf, type Table, tableAt } from '../inputs.ts';
import { between } from '../members.ts';
import { type RequirementsReader, refuseVariables } from './requirements.ts';
import { readToml } from './sources.ts';

/** uv settings that either do not affect the installed packages or are translated elsewhere. */
const PORTABLE_UV_KEY =
  /^(?:build-backend|cache-(?:dir|keys)|compile-bytecode|conflicts|(?:default|dependency)-groups|dev-dependencies|(?:required-)?environments|link-mode|managed|package|python(?:-.*)?|required-version|sources|workspace|publish-url|check-url|trusted-publishing|add-bounds|concurrent-.*|preview)$/;
/** Keys of `[tool.uv.pip]` that only say where to install, or how to write a requirements file. */
const OUTPUT_KEY =
  /^(?:output-file|universal|generate-hashes|emit-.*|no-(?:header|annotate|strip-.*)|annotation-style|custom-compile-command|system|target|prefix|break-system-packages|strict)$/;
const PIP_VALUES = ['index-url', 'extra-index-url', 'find-links', 'trusted-host', 'only-binary', 'no-binary'];
const PIP_FLAGS = ['no-index', 'pre', 'prefer-binary', 'require-hashes'];
const PIP_WITHOUT_EFFECT =
  /^(?:(?:default-)?timeout|retries|(?:no-)?cache-dir|disable-pip-version-check|progress-bar|quiet|verbose|no-color|no-input|user|break-system-packages|require-virtualenv|root-user-action|no-warn-.*|(?:no-)?compile)$/;

export function stringsOf(source: string, table: Table, key: string): string[] {
  const value = table[key] ?? [];
  if (Array.isArray(value) && value.every((item) => typeof item === 'string')) return value;
  throw new DependencyError(`"${key}" in ${source} must be a list of strings`);
}

/**
 * Passes to `reader` the settings in `root` that pip also supports, and returns the settings that need uv. Local paths
 * in the result start with "./" and are relative to the reader's directory. The parameter `given` is the `[tool.uv]`
 * table of `source`.
 */
export async function applySettings(
  inputs: BuildInputs,
  reader: RequirementsReader,
  { root, source, given }: { root: string; source: string; given: Table },
): Promise<Table> {
  await applyPipConf(inputs, reader, join(root, 'pip.conf'));
  const own = await readToml(inputs, join(root, 'uv.toml'));
  const { pip, ...general } = { ...given, ...own };
  const settings: Table = {};
  const forPip = Object.entries(tableAt(pip)).filter(([key]) => !OUTPUT_KEY.test(key));
  for (const [table, key, value] of [
    ...Object.entries(general).map((entry) => [settings, ...entry] as const),
    ...forPip.map((entry) => [null, ...entry] as const),
  ]) {
    const file = key in own || (table === null && 'pip' in own) ? join(root, 'uv.toml') : source;
    if (PORTABLE_UV_KEY.test(key)) continue;
    refuseVariables(file, JSON.stringify(value).replaceAll(/\$\{PROJECT_ROOT\}/g, ''));
    if (key === 'constraint-dependencies')
      for (const line of stringsOf(file, general, key)) await reader.add(file, line, 'constraints');
    else if (key === 'find-links' || key === 'index-url')
      for (const each of listOf(value)) await reader.addOption(file, `--${key}`, String(each));
    else if (key === 'no-index') {
      if (value === true) await reader.add(file, '--no-index');
    } else if (table === null) settings.pip = { ...tableAt(settings.pip), [key]: value };
    else if (key !== 'index') settings[key] = value;
    else {
      const indexes = listOf(value).map((index) => ({ ...tableAt(index) }));
      for (const index of indexes)
        if (!/^\w+:\/\//.test(String(index.url)))
          index.url = `./${between(reader.directory, await inputs.require(file, root, String(index.url)))}`;
      settings.index = indexes;
    }
  }
  return settings;
}

/**
 * Applies a project's pip.conf. pip itself ignores a pip.conf in a project, but authors include the file in order to
 * copy it into place, for example in a Dockerfile.
 */
async function applyPipConf(inputs: BuildInputs, reader: RequirementsReader, path: string): Promise<void> {
  const text = await inputs.text(path);
  if (text === null) return;
  for (const [written, value] of ['global', 'install'].flatMap((section) => iniSection(text, section))) {
    const key = written.toLowerCase().replaceAll('_', '-');
    if (PIP_VALUES.includes(key))
      for (const word of value.match(/\S+/g) ?? []) await reader.addOption(path, `--${key}`, word);
    else if (PIP_FLAGS.includes(key)) {
      if (/^\s*(?:1|y|yes|t|true|on)\s*$/i.test(value)) await reader.add(path, `--${key}`);
    } else if (!PIP_WITHOUT_EFFECT.test(key))
      inputs.refuse(
        `${path} sets "${key}", which builds do not take from a function: remove it, or configure it on the nodes`,
      );
  }
}

/**
 * Returns the entries of one section in Python's configparser syntax. A more deeply indented line continues the
 * previous value.
 */
export function iniSection(text: string, wanted: string): [string, string][] {
  const entries: [string, string][] = [];
  let section = '';
  let last: { entry: [string, string]; indent: number } | null = null;
  for (const line of text.split('\n')) {
    const indent = line.search(/\S/);
    const content = line.trim();
    if (/^(?:[#;]|$)/.test(content)) continue;
    if (last !== null && indent > last.indent) last.entry[1] += ` ${content}`;
    else if (content.startsWith('[')) [section, last] = [content.slice(1, content.indexOf(']')), null];
    else {
      const [, key = '', value = ''] = /^([^=:]*)[=:](.*)/.exec(content) ?? [];
      last = { entry: [key.trim(), value], indent };
      if (section === wanted) entries.push(last.entry);
    }
  }
  return entries;
}
