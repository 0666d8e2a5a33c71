/** The directories of one build step, and the processes that the step starts. */
import { spawnSync } from 'node:child_process';
import {
  chmodSync,
  constants,
  copyFileSync,
  mkdirSync,
  readdirSync,
  statSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { orNull } from '../../base/lib/or-null.ts';
import { fitsSockets, shortPathTo } from '../../base/os/short-path.ts';
import { type BuildInputs, DependencyError, type Table } from '../manifests/inputs.ts';
import { type BuildJob, homeOf, type InstallerSettings, scratchOf } from './job.ts';

export interface Installer {
  /** Returns the resolved versions, without credentials or paths of this build. */
  resolve(): Table;
  /**
   * Installs the packages into the environment directory. `resolved` is the result of `resolve` on this or another
   * node.
   */
  install(resolved: Table): void;
}

/** The error for a command that ran to completion and reported a failure. */
export class CommandFailure extends DependencyError {}

export type Words = readonly [string, ...string[]];

const STDERR = 2;
const MAX_NAMED = 5;
const FIXED_VARIABLES = {
  LANG: 'C.UTF-8',
  NO_COLOR: '1',
  GIT_TERMINAL_PROMPT: '0',
  PIP_DISABLE_PIP_VERSION_CHECK: '1',
  PIP_NO_CACHE_DIR: '1',
  PIP_NO_INPUT: '1',
  UV_NO_EDITABLE: '1',
  UV_NO_PROGRESS: '1',
  UV_PYTHON_DOWNLOADS: 'never',
};

export class Workspace {
  readonly job: BuildJob;
  readonly settings: InstallerSettings;
  /** The writable copy of the directory that holds the dependency declaration. Installers run in this directory. */
  readonly project: string;
  /** The directory whose content becomes the environment. */
  readonly environment: string;
  /** The writable copy of the bundle. */
  readonly sources: string;
  /** The directory that comes first on the PATH. */
  readonly programs: string;
  readonly variables: NodeJS.ProcessEnv;

  constructor(job: BuildJob, settings: InstallerSettings, projectDirectory: string) {
    const scratch = scratchOf(job.workDirectory);
    const home = homeOf(job.workDirectory);
    const temporary = join(scratch, 'tmp');
    const bin = join(scratch, 'bin');
    this.job = job;
    this.programs = bin;
    this.settings = settings;
    this.sources = join(scratch, 'function');
    this.project = join(this.sources, projectDirectory);
    this.environment = join(scratch, 'environment');
    for (const path of [home, temporary, bin, this.project, this.environment])
      mkdirSync(path, { recursive: true });
    for (const [name, content] of Object.entries(settings.files))
      writeFileSync(withParent(join(home, name)), content, { mode: 0o600 });
    // Install scripts must find the function's Node binary, not the binary that npm was installed with.
    symlinkSync(job.step.runtime === 'node' ? job.interpreter : process.execPath, join(bin, 'node'));
    // Pass on the FSCHED_ variables, which the node uses to find a run's stray processes.
    const marks = Object.fromEntries(
      Object.entries(process.env).filter(([name]) => name.startsWith('FSCHED_')),
    );
    this.variables = {
      ...marks,
      ...settings.variables,
      ...FIXED_VARIABLES,
      HOME: home,
      TMPDIR: shortened(temporary),
      PATH: `${bin}:${job.searchPath}`,
    };
  }

  /** Copies the inputs out of the read-only bundle, because build backends write next to their sources. */
  stage({ paths, directories }: BuildInputs): void {
    const { codeDirectory } = this.job;
    for (const directory of directories) refuseDirectoryLinks(codeDirectory, directory);
    for (const path of paths) {
      const copy = withParent(join(this.sources, path));
      copyFileSync(join(codeDirectory, path), copy, constants.COPYFILE_FICLONE);
      chmodSync(copy, statSync(copy).mode | 0o200);
    }
  }

  /** Writes a file, relative to the project, and returns its absolute path. */
  write(path: string, content: string): string {
    const file = withParent(join(this.project, path));
    writeFileSync(file, content);
    return file;
  }

  runInstaller(words: readonly string[], variables: NodeJS.ProcessEnv = {}): void {
    const { installer } = this.job;
    this.run(installer.name, [...installer.words, ...words], variables);
  }

  /** Runs a command, and sends all its output to standard error. */
  run(name: string, words: Words, variables: NodeJS.ProcessEnv, cwd = this.project): void {
    this.#spawn(name, words, variables, STDERR, cwd);
  }

  /** Runs a command and returns its standard output. */
  output(words: Words): string {
    return this.#spawn(basename(words[0]), words, {}, 'pipe');
  }

  #spawn(
    name: string,
    [program, ...words]: Words,
    variables: NodeJS.ProcessEnv,
    output: 'pipe' | number,
    cwd = this.project,
  ): string {
    const { error, status, signal, stdout } = spawnSync(program, words, {
      cwd,
      env: { ...this.variables, ...variables },
      stdio: ['ignore', output, STDERR],
      encoding: 'utf8',
    });
    if (error !== undefined) throw new DependencyError(`cannot run ${name}: ${error.message}`);
    if (signal !== null) throw new DependencyError(`${name} was killed by ${signal}`);
    if (status !== 0) throw new CommandFailure(`${name} exited with status ${status}`);
    return stdout;
  }
}

/** Logs a build warning. The master extracts lines with this prefix from the log, and `deploy` prints them. */
export const warn = (message: string): void => console.error(`warning: ${message}`);

/**
 * Warns about resolved packages that the author's lock file lacks. Packages of the provided AWS SDK are skipped,
 * because the addition of the SDK is reported in a separate warning.
 */
export function warnAboutChanges(file: string, locked: readonly string[], resolved: readonly string[]): void {
  const known = new Set(locked);
  const added = [...new Set(resolved)].filter(
    (each) => !known.has(each) && !/^\/?(?:@aws|@smithy)[/-]/.test(each),
  );
  if (added.length === 0) return;
  const more = added.length > MAX_NAMED ? ` and ${added.length - MAX_NAMED} more` : '';
  warn(`${file} does not lock ${added.slice(0, MAX_NAMED).join(', ')}${more}, which the build chose`);
}

/** Returns a short path of the directory, valid until this process exits, or its own if /tmp is not writable. */
function shortened(directory: string): string {
  if (fitsSockets(directory)) return directory;
  const { link, target, path } = shortPathTo(directory);
  if (orNull(() => symlinkSync(target, link)) === null) return directory;
  process.once('exit', () => orNull(() => unlinkSync(link)));
  return path;
}

function withParent(path: string): string {
  mkdirSync(dirname(path), { recursive: true });
  return path;
}

/**
 * Throws if `directory` contains a symbolic link to a directory. The manifest does not cover the files behind such a
 * link, so the package would be built without them.
 */
function refuseDirectoryLinks(root: string, directory: string): void {
  for (const entry of readdirSync(join(root, directory), { withFileTypes: true })) {
    const path = join(directory, entry.name);
    if (entry.name === 'node_modules') continue;
    if (entry.isDirectory()) refuseDirectoryLinks(root, path);
    else if (entry.isSymbolicLink() && statSync(join(root, path), { throwIfNoEntry: false })?.isDirectory())
      throw new DependencyError(
        `${path} in a local package is a link to a directory: replace it with a copy`,
      );
  }
}
