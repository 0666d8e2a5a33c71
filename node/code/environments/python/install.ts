/**
 * Resolves and installs the dependencies of a Python function with uv or pip. The lock constrains the declared
 * requirements instead of replacing them. The lock therefore needs no URLs, and each platform evaluates the
 * environment markers for itself.
 */
import { hash } from 'node:crypto';
import { existsSync, mkdtempSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { parse, stringify } from 'smol-toml';
import { excludesVersion } from '../../../base/lib/version-range.ts';
import { decodeText } from '../../bundle/text.ts';
import { DependencyError, listOf, parseTable, type Table } from '../../manifests/inputs.ts';
import type { PythonDeclaration } from '../../manifests/python/declaration.ts';
import type { Requirements } from '../../manifests/python/requirements.ts';
import { parseRequirement } from '../../manifests/python/specifiers.ts';
import { scratchOf } from '../job.ts';
import { type Installer, type Workspace, warn, warnAboutChanges } from '../workspace.ts';
import { describePins, type Pins, parseFrozen, parseLockFile, pinCommit } from './pins.ts';

const NO_PINS: Pins = { versions: [], commits: [] };
/** Options that uv rejects or ignores in a requirements file. */
const PIP_ONLY = /^--(?:pre|prefer-binary|require-hashes|trusted-host|use-feature)(?: |$)/;

export class PythonInstaller implements Installer {
  readonly #declaration: PythonDeclaration;
  readonly #workspace: Workspace;
  readonly #variant: string;
  readonly #requirements: Requirements;
  readonly #usesUv: boolean;
  readonly #target: string;
  /**
   * The directory for generated input files. The directory is outside the project, because uv would otherwise also
   * read the author's files.
   */
  readonly #directory: string;

  constructor(declaration: PythonDeclaration, workspace: Workspace, target: string) {
    const { source, requiresPython = '', uv } = declaration;
    const { interpreter, installer } = workspace.job;
    const version = workspace
      .output([interpreter, '-ISc', 'import sys; print(*sys.version_info[:3], sep=".")'])
      .trim();
    if (excludesVersion(requiresPython, version))
      throw new DependencyError(
        `${source} requires Python ${requiresPython}, but this node has ${version}: change requires-python, or install that version on the nodes`,
      );
    this.#usesUv = installer.name === 'uv';
    if (uv !== undefined && !this.#usesUv)
      throw new DependencyError(
        `${source} has settings that pip cannot apply (${Object.keys(uv.settings).join(', ')}): install uv on the nodes`,
      );
    const findPip = 'import importlib.util as u; print(u.find_spec("pip"))';
    if (!this.#usesUv && workspace.output([interpreter, '-Ic', findPip]).trim() === 'None')
      throw new DependencyError(
        `this node has neither uv nor pip for ${interpreter}: install one, or vendor the dependencies`,
      );
    this.#declaration = declaration;
    this.#workspace = workspace;
    this.#target = target;
    this.#directory = mkdtempSync(join(scratchOf(workspace.job.workDirectory), 'python-'));
    [this.#variant, this.#requirements] = chooseVariant(declaration, version);
  }

  resolve(): Table {
    const workspace = this.#workspace;
    const { step, installer } = workspace.job;
    const describe = (frozen: string): Table => {
      const pins = parseFrozen(frozen);
      const { lockFile, isOnlySdk } = this.#declaration;
      if (lockFile !== undefined && !isOnlySdk) {
        warnAboutChanges(lockFile, describePins(this.#authorPins()), describePins(pins));
        if (!this.#usesUv) warn(`pip cannot check the hashes in ${lockFile}: install uv on the nodes`);
      }
      return { platform: step.platform, variant: this.#variant, ...pins };
    };
    if (this.#usesUv) {
      const { files, flags } = this.#write(NO_PINS);
      const output = join(this.#directory, 'resolved.txt');
      workspace.runInstaller(
        ['pip', 'compile', ...files, ...flags, '--no-header', '--no-annotate', '-o', output],
        this.#uvVariables(),
      );
      return describe(readFileSync(output, 'utf8'));
    }
    // pip before 22.2, as in Ubuntu 22.04 and RHEL 9, cannot resolve without installing.
    this.#install(NO_PINS);
    return describe(
      existsSync(this.#target)
        ? workspace.output([...installer.words, 'freeze', '--all', '--path', this.#target])
        : '',
    );
  }

  install(lock: Table): void {
    const { platform } = this.#workspace.job.step;
    let versions = listOf(lock.versions).map(String);
    if (lock.platform !== platform) {
      console.error(`Installing on ${platform} the versions that were resolved on ${lock.platform}`);
      // If the author declared different versions for each platform, pins from another platform do not apply.
      const { packages, constraints } = this.#requirements;
      const declared = [
        packages,
        constraints,
        this.#declaration.uv?.dependencies ?? [],
        this.#authorPins().versions,
      ]
        .flat()
        .map(parseRequirement);
      versions = versions.filter(
        (pin) => !declared.some((line) => line?.marker && pin.startsWith(`${line.name}==`)),
      );
    }
    this.#install(
      lock.variant === this.#variant ? { versions, commits: listOf(lock.commits).map(String) } : NO_PINS,
    );
  }

  #install(pins: Pins): void {
    // If the requirements have hashes, omit the constraints. Every version is already pinned, and pip would demand
    // hashes on the constraints too.
    const { files, flags } = this.#write(this.#hasHashes() && !this.#usesUv ? NO_PINS : pins);
    const words = ['install', '--target', this.#target, ...files.flatMap((file) => ['-r', file]), ...flags];
    if (this.#requirements.options.includes('--require-hashes')) words.push('--require-hashes');
    if (this.#usesUv) this.#workspace.runInstaller(['pip', ...words], this.#uvVariables());
    else
      this.#workspace.runInstaller([...words, '--no-compile', '--no-warn-conflicts', '--progress-bar=off']);
  }

  #hasHashes(): boolean {
    const { packages, options } = this.#requirements;
    return options.includes('--require-hashes') || packages.some((line) => line.includes(' --hash'));
  }

  /** Writes the input files of the installer. */
  #write(pins: Pins): { files: string[]; flags: string[] } {
    const { project, job } = this.#workspace;
    const write = (name: string, lines: readonly string[]): string => {
      writeFileSync(join(this.#directory, name), `${lines.join('\n')}\n`);
      return join(this.#directory, name);
    };
    const author = this.#authorPins();
    const commits = [...author.commits, ...pins.commits];
    const packages = this.#requirements.packages.map((line) =>
      line.startsWith('./') ? this.#localPackage(line) : pinCommit(line, commits),
    );
    const options = this.#options().filter((line) => !(this.#usesUv && PIP_ONLY.test(line)));
    const files = [write('requirements.txt', [...options, ...packages])];
    const { uv } = this.#declaration;
    if (uv !== undefined) {
      const metadata = { name: 'fsched-function', version: '0', dependencies: uv.dependencies };
      const settings = JSON.parse(JSON.stringify(uv.settings), (key, value) =>
        /^(?:path|url)$/.test(key) && String(value).startsWith('./') ? join(project, value) : value,
      );
      files.push(write('pyproject.toml', [stringify({ project: metadata, tool: { uv: settings } })]));
    }
    const constraints = [...this.#requirements.constraints, ...pins.versions, ...author.versions];
    if (!this.#usesUv && !this.#hasHashes()) constraints.push(...this.#sourceConstraints(commits));
    const flags = constraints.length > 0 ? ['-c', write('constraints.txt', constraints)] : [];
    return {
      files,
      flags: this.#usesUv ? [...flags, '--python', job.interpreter, '--directory', this.#directory] : flags,
    };
  }

  /**
   * Rewrites the requirement line of a local package for the installer. pip refuses a directory when other
   * requirements have hashes, as in the output of "uv export". In that case a wheel is built from the directory.
   */
  #localPackage(line: string): string {
    const { project } = this.#workspace;
    if (this.#usesUv) return project + line.slice(1);
    const [, path = '', rest = ''] = /^(.*?)((?:\[[^\]]*\])?(?: ;.*| --.*)?)$/.exec(line) ?? [];
    if (!this.#hasHashes() || rest.includes(' --hash')) return line;
    let wheel = join(project, path);
    if (statSync(wheel).isDirectory()) {
      const output = mkdtempSync(join(this.#directory, 'wheel-'));
      const options = join(this.#directory, 'options.txt');
      writeFileSync(
        options,
        this.#options()
          .filter((option) => option !== '--require-hashes')
          .join('\n'),
      );
      this.#workspace.runInstaller(['wheel', '--no-deps', '--wheel-dir', output, '-r', options, wheel]);
      wheel = join(output, readdirSync(output)[0] ?? '');
    }
    return `${wheel}${rest} --hash=sha256:${hash('sha256', readFileSync(wheel))}`;
  }

  #sourceConstraints(commits: readonly string[]): string[] {
    return Object.entries(this.#requirements.sources).map(([name, location]) => {
      if (location === '')
        throw new DependencyError(
          `a local package has a source for ${name} that pip cannot apply: install uv on the nodes`,
        );
      const isLocal = location.startsWith('./');
      return `${name} @ ${isLocal ? pathToFileURL(join(this.#workspace.project, location, '.')) : pinCommit(location, commits)}`;
    });
  }

  /** Returns the option lines, with local paths as URLs because pip and uv disagree on how to quote a path. */
  #options(): string[] {
    return this.#requirements.options.map((line) =>
      line.replace(/(?<= )\.\/.*/, (path) => pathToFileURL(join(this.#workspace.project, path)).href),
    );
  }

  /** Returns environment variables that make uv apply the requirements file's options with pip's precedence. */
  #uvVariables(): Record<string, string> {
    const options = this.#options().map((line) => line.split(' '));
    const valuesOf = (name: string): string[] =>
      options.flatMap(([option, value = '']) => (option === name ? [value] : []));
    const index = valuesOf('--index-url').at(-1);
    const hosts = valuesOf('--trusted-host').concat(
      this.#workspace.settings.variables.UV_INSECURE_HOST ?? [],
    );
    return {
      ...(index !== undefined && { UV_DEFAULT_INDEX: index }),
      ...(hosts.length > 0 && { UV_INSECURE_HOST: hosts.join(' ') }),
      ...(valuesOf('--pre').length > 0 && { UV_PRERELEASE: 'allow' }),
    };
  }

  #authorPins(): Pins {
    const { lockFile } = this.#declaration;
    if (lockFile === undefined) return NO_PINS;
    const text = decodeText(readFileSync(join(this.#workspace.sources, lockFile)));
    return parseLockFile(
      parseTable(lockFile, text, lockFile.endsWith('Pipfile.lock') ? JSON.parse : parse),
      this.#usesUv,
    );
  }
}

/** Chooses the most specific requirements file. As in the SeBS benchmark suite, all other variants are ignored. */
function chooseVariant({ source, variants }: PythonDeclaration, version: string): [string, Requirements] {
  const minor = version.split('.', 2).join('.');
  const specific = Object.keys(variants).filter((suffix) => suffix !== '');
  for (const suffix of [...(process.arch === 'arm64' ? [`arm.${minor}`] : []), minor, '']) {
    const found = variants[suffix];
    const isPlaceholder = suffix === '' && specific.length > 0 && found?.packages.length === 0;
    if (found !== undefined && !isPlaceholder) return [suffix, found];
  }
  throw new DependencyError(
    `${source} has variants for ${specific.join(', ')}, but this node has Python ${minor}: add ${source}.${minor}`,
  );
}
