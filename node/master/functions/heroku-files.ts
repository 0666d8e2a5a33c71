/** Reads the profile scripts and build hooks of an application, and warns of their effects. */
import { readdir, realpath } from 'node:fs/promises';
import { join } from 'node:path';
import { isServer } from '../../../protocols/schema/function.ts';
import { succeed } from '../../../protocols/schema/outcome.ts';
import { hasBehaviour } from '../../../protocols/schema/runtime-revision.ts';
import { type Secret, variableOf } from '../../../protocols/schema/secret.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { singleQuoted } from '../../base/lib/shell-quote.ts';
import { usedNames } from '../../cluster/state/stored-secrets.ts';
import { readerOf } from '../../code/bundle/files.ts';
import { decodeText } from '../../code/bundle/text.ts';
import { type CodeDependencies, readCode } from './deploy-code.ts';

export interface HerokuFiles {
  /** The text of each profile script, and of the files that they source, by path. */
  readonly profiles: ReadonlyMap<string, string>;
  /** The names in bin/. */
  readonly programs: readonly string[];
}

const NONE: HerokuFiles = { profiles: new Map(), programs: [] };
const MAX_SCRIPTS = 16;
const MAX_BYTES = 32 * 1024;
const SOURCED = /(?:^|[\s;&])(?:source|\.) {1,4}["']?(?:\.\/|~\/|\$HOME\/)?([\w./-]{1,255})/g;
const ASSIGNED = /(?:^|[\s;&|])(?:(\w{1,255})=|unset (\w{1,255}))/g;

/** Code that cannot be read has no such files, so that a mere warning never stops an update. */
export async function readHerokuFiles(task: Task, deps: CodeDependencies): Promise<HerokuFiles> {
  if (task.deployment?.image || !(isServer(task) || task.settings?.build)) return NONE;
  const read = await readCode(task, deps, async (directory) => {
    const list = (name: string): Promise<string[]> => readdir(join(directory, name)).catch(() => []);
    const files = readerOf(await realpath(directory));
    const scripts = (await list('.profile.d')).filter((name) => /^[\w.-]+\.sh$/.test(name));
    const paths = new Set(['.profile', ...scripts.slice(0, MAX_SCRIPTS).map((name) => `.profile.d/${name}`)]);
    const profiles = new Map<string, string>();
    for (const path of paths) {
      const bytes = await files.read(path, MAX_BYTES);
      if (bytes === null) continue;
      const text = decodeText(bytes).replace(/(?:^|[ \t])#.*/gm, '');
      profiles.set(path, text);
      for (const [, sourced = ''] of text.matchAll(SOURCED)) if (paths.size < MAX_SCRIPTS) paths.add(sourced);
    }
    return succeed({ profiles, programs: await list('bin') });
  });
  return read.ok ? read.value : NONE;
}

/** The variables that a script sets without having read them. `A=${A:-1}` and `PATH=bin:$PATH` retain the value. */
function overriddenIn(script: string): Set<string> {
  const read = new Set<string>();
  const overridden = new Set<string>();
  for (const line of script.match(/.+/g) ?? []) {
    for (const [, name = ''] of line.matchAll(/\$\{?(\w+)/g)) read.add(name);
    for (const [, assigned, name = assigned ?? ''] of line.matchAll(ASSIGNED))
      if (!read.has(name)) overridden.add(name);
  }
  return overridden;
}

export function profileWarnings({ profiles }: HerokuFiles, task: Task, secrets: readonly Secret[]): string[] {
  if (!isServer(task) || !hasBehaviour(task, 'platformConventions')) return [];
  const given = new Set([
    ...(task.environment ?? []).map(({ name }) => name),
    ...secrets.flatMap(({ name }) => variableOf(name) ?? []),
    ...usedNames(task),
  ]);
  return [...profiles].flatMap(([path, text]) => {
    const names = [...overriddenIn(text).intersection(given)];
    return names.length === 0
      ? []
      : `${path} overrides the function's value of ${names.join(', ')}: to set only a default there, write ${names[0]}=\${${names[0]}:-VALUE}`;
  });
}

/** The flag includes the present build command, because it replaces a derived one. */
export function hookWarnings({ programs }: HerokuFiles, { settings = {} }: Task): string[] {
  const { build, release, serve } = settings;
  const unused = (name: string): string[] =>
    programs.includes(name) && ![build, release, serve].join().includes(name) ? [`bin/${name}`] : [];
  const before = unused('pre_compile');
  const after = unused('post_compile');
  const hooks = [...before, ...after];
  if (hooks.length === 0) return [];
  const run = (hook: string): string => `chmod +x ${hook} && ${hook}`;
  const command = [before.map(run), build ?? [], after.map(run)].flat().join(' && ');
  return [
    `${hooks.join(' and ')} ${hooks.length > 1 ? 'are' : 'is'} not run: use --build ${singleQuoted(command)}`,
  ];
}
