/**
 * Resolves and installs the dependencies of a Python function with uv or pip. The lock constrains the declared
 * requirements instead of replacing them, so it needs no URLs, and each platform evaluates the markers for itself.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { parse, stringify } from 'smol-toml';
import { decodeText } from '../../bundle/text.ts';
import { DependencyError, listOf, parseTable, type Table } from '../inputs.ts';
import type { Installer, Workspace } from '../workspace.ts';
import type { PythonDeclaration } from './declaration.ts';
import { type Pins, parseFrozen, parseLockFile, pinCommit } from './pins.ts';
import type { Requirements } from './requirements.ts';
import { finishSitePackages } from './site-packages.ts';
import { excludesVersion, parseRequirement } from './specifiers.ts';

const NO_PINS: Pins = { versions: [], commits: [] };
/** uv rejects or ignores these in a requirements file. */
const PIP_ONLY = /^--(?:pre|prefer-binary|require-hashes|trusted-host|use-feature)(?: |$)/;

export class PythonInstaller implements Installer {
  readonly #declaration: PythonDeclaration;
  readonly #workspace: Workspace;
  readonly #variant: string;
  readonly #requirements: Requirements;
  readonly #usesUv: boolean;
  readonly #target: string;

  constructor(declaration: PythonDeclaration, workspace: Workspace) {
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
        `${source} has uv settings that pip cannot apply (${Object.keys(uv.settings).join(', ')}): install uv on the nodes`,
      );
    const findPip = 'import importlib.util as u; print(u.find_spec("pip"))';
    if (!this.#usesUv && workspace.output([interpreter, '-Ic', findPip]).trim() === 'None')
      throw new DependencyError(
        `this node has neither uv nor pip for ${interpreter}: install one, or vendor the dependencies`,
      );
    this.#declaration = declaration;
    this.#workspace = workspace;
    this.#target = join(workspace.environment, 'site-packages');
    [this.#variant, this.#requirements] = chooseVariant(declaration, version);
  }

  resolve(): Table {
    const workspace = this.#workspace;
    const { step, installer } = workspace.job;
    const describe = (frozen: string): Table => ({
      platform: step.platform,
      variant: this.#variant,
      ...parseFrozen(frozen),
    });
    if (this.#usesUv) {
      const { files, flags } = this.#write(NO_PINS);
      const output = join(workspace.project, 'fsched-resolved.txt');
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
      // Where the author chose versions by platform, the pins of another platform do not apply.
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
    finishSitePackages(this.#target, this.#workspace);
  }

  #install(pins: Pins): void {
    const { packages, options } = this.#requirements;
    // With hashes every version is already pinned, and pip would demand hashes on the constraints too.
    const hasHashes =
      options.includes('--require-hashes') || packages.some((line) => line.includes(' --hash'));
    const { files, flags } = this.#write(hasHashes ? NO_PINS : pins);
    const words = ['install', '--target', this.#target, ...files.flatMap((file) => ['-r', file]), ...flags];
    if (hasHashes) words.push('--require-hashes');
    if (this.#usesUv) this.#workspace.runInstaller(['pip', ...words], this.#uvVariables());
    else
      this.#workspace.runInstaller([...words, '--no-compile', '--no-warn-conflicts', '--progress-bar=off']);
  }

  /** Writes the input files of the installer. */
  #write(pins: Pins): { files: string[]; flags: string[] } {
    const { project, job } = this.#workspace;
    const write = (name: string, lines: readonly string[]): string => {
      writeFileSync(join(project, name), `${lines.join('\n')}\n`);
      return name;
    };
    const author = this.#authorPins();
    const packages = this.#requirements.packages.map((line) =>
      pinCommit(line, [...author.commits, ...pins.commits]),
    );
    const options = this.#options().filter((line) => !(this.#usesUv && PIP_ONLY.test(line)));
    const files = [write('fsched-requirements.txt', [...options, ...packages])];
    const { uv } = this.#declaration;
    if (uv !== undefined) {
      const metadata = { name: 'fsched-function', version: '0', dependencies: uv.dependencies };
      files.push(write('pyproject.toml', [stringify({ project: metadata, tool: { uv: uv.settings } })]));
    }
    const constraints = [...this.#requirements.constraints, ...pins.versions, ...author.versions];
    const flags = constraints.length > 0 ? ['-c', write('fsched-constraints.txt', constraints)] : [];
    return { files, flags: this.#usesUv ? [...flags, '--python', job.interpreter] : flags };
  }

  /** Local directories become URLs, because the installers disagree on how to quote a path. */
  #options(): string[] {
    return this.#requirements.options.map((line) =>
      line.replace(/(?<= )\.\/.*/, (path) => pathToFileURL(join(this.#workspace.project, path)).href),
    );
  }

  /** Gives the options of the requirements file the effect and the precedence that they have in pip. */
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
    const text = decodeText(readFileSync(join(this.#workspace.project, basename(lockFile))));
    return parseLockFile(parseTable(lockFile, text, parse), this.#usesUv);
  }
}

/** As in SeBS, the most specific requirements file replaces the others. */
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
