/**
 * Translates the build steps of a Dockerfile into commands for the source code. Only the tools of a project's own
 * language are kept. Steps that set up the system, such as its packages and users, are left out.
 */
import { basename, dirname, join, relative, resolve } from 'node:path';
import { shellLine } from '../../base/lib/shell-quote.ts';
import { type FrontEnd, frontEnds } from './front-ends.ts';
import { type Copy, originOf, placeOf, type Run, type Stage } from './image-stages.ts';
import { isNewYarn, nodeToolsOf } from './node-install.ts';
import type { Project } from './project.ts';
import { scriptOf } from './scripts.ts';
import { lineOf, type SimpleCommand, splitCommands, UNKNOWN, unwrapped, within } from './shell-commands.ts';

const MAX_COMMANDS = 300;
const NODE_TOOL = /^(?:npm|pnpm|yarn|bun|npx|bunx)$/;
const CHECK = /^(?:test|lint|check|type-?check|audit|clean|playwright|puppeteer)/;
/** Installers, and packages that need the image's libraries to compile. */
const NOT_INSTALLED = /^(?:pip|setuptools|wheel|virtualenv|uv|poetry|pipenv|pdm|build|uwsgi|mysqlclient)\b/i;
/** The variables that front ends embed, or without which their bundlers fail. */
const OF_BUNDLER = /^(?:NODE_OPTIONS$|VITE_|REACT_APP_|VUE_APP_|NEXT_PUBLIC_|PUBLIC_)/;
const INSTALLED = /(?:^|\/)(?:node_modules|\.?venv|site-packages|wheels|target)(?:\/|$)/;
const GENERATOR = /^(?:pybabel|templ|sqlc|swag|statik|rice|wire)$/;
const BUNDLER = /^(?:grunt|gulp|webpack|tsc|ng|vite|parcel|nest)$/;
const ASSETS = /^(?:collectstatic|compress|compile\w+|build\w*|tailwind|sass)$/;

interface Step {
  readonly directory: string;
  readonly command: string;
}

export class ImageBuild {
  readonly #project: Project;
  readonly #steps: Step[] = [];
  readonly #installed = new Set<string>();
  /** The steps that compile Go programs, by the name of the result. */
  readonly #programs = new Map<string, Step>();
  readonly #isPython: boolean;
  #frontEnds: FrontEnd[] | undefined;
  #count = 0;
  /** Whether a Makefile or a script builds, whose results are not known. */
  isOpaque = false;

  constructor(project: Project) {
    this.#project = project;
    this.#isPython = project.paths.some((path) =>
      /^(?:[^/]+\/)?(?:requirements[\w/-]*\.txt|pyproject\.toml)$|^[^/]+\.py$/.test(path),
    );
  }

  get programs(): string[] {
    return [...this.#programs.keys()];
  }

  get compilesGo(): boolean {
    return this.#programs.size > 0;
  }

  /** @param copies whether files must be where the stage has them, which a web server's need not */
  async add(stage: Stage, copies: boolean): Promise<void> {
    for (const step of stage.steps)
      if ('text' in step) await this.#run(stage, step);
      else if (copies) this.#copy(stage, step);
  }

  /**
   * @param program the name of the Go program that becomes bin/server, if there are several
   * @param served the paths of a Node server, whose packages stay
   */
  commands(program: string, served: readonly string[]): string[] {
    const compiled = [...this.#programs.values()];
    const chosen = this.#programs.get(program) ?? compiled[0];
    const groups: { directory: string; commands: string[] }[] = [];
    for (const step of this.#steps.filter((each) => each === chosen || !compiled.includes(each))) {
      if (groups.at(-1)?.directory !== step.directory)
        groups.push({ directory: step.directory, commands: [] });
      groups.at(-1)?.commands.push(step.command);
    }
    const unused = [...this.#installed]
      .filter((each) => each !== '.' && !served.some((path) => `${path}/`.startsWith(`${each}/`)))
      .map((each) => join(each, 'node_modules'));
    return [
      ...groups.map(({ directory, commands }) => within(directory, commands.join(' && '))),
      ...(unused.length > 0 ? [shellLine(['rm', '-rf', ...unused])] : []),
    ];
  }

  #push(directory: string, command: string | null): void {
    const isNew = !this.#steps.some((each) => each.directory === directory && each.command === command);
    if (command !== null && isNew && !(directory + command).includes(UNKNOWN))
      this.#steps.push({ directory, command });
  }

  #copy(stage: Stage, { source, target, isFile }: Copy): void {
    const project = this.#project;
    const to = placeOf(stage, target);
    const isSystem = stage.directory === '/' && /^\/(?:usr|etc|s?bin|lib|go|root|home)\b/.test(target);
    if (to === undefined || to === source || source === '.' || to.startsWith(`${source}/`) || isSystem)
      return;
    const isProgram = this.#programs.has(basename(source)) || dirname(source) === 'bin';
    if (isProgram || INSTALLED.test(source) || source.endsWith('.sh')) return;
    const parent = dirname(to);
    const copy = [
      ...(parent === '.' || project.hasDirectory(parent) ? [] : [shellLine(['mkdir', '-p', parent])]),
      shellLine(['cp', '-rT', source, to]),
    ].join(' && ');
    // A step that is left out may have made the file.
    const isCertain =
      project.has(source) || project.hasDirectory(source) || (!isFile && /dist|build/.test(source));
    this.#push('.', isCertain ? copy : `if [ -e ${shellLine([source])} ]; then ${copy}; fi`);
  }

  async #run(stage: Stage, { text, directory: start, variables }: Run): Promise<void> {
    let at = start;
    const embedded = [...variables].filter(([name]) => OF_BUNDLER.test(name)).map((pair) => pair.join('='));
    for (const { assignments, words } of splitCommands(text, variables).map(unwrapped)) {
      if (++this.#count > MAX_COMMANDS) return;
      const [program = '', ...rest] = words;
      if (program === 'cd') at = resolve(at, rest[0] ?? '');
      const directory = originOf(stage, at) ?? '.';
      if (directory !== '.' && !this.#project.hasDirectory(directory)) continue;
      const local = (word: string): string => {
        const path = word.startsWith('/') && stage.directory !== '/' ? originOf(stage, word) : undefined;
        return path === undefined ? word : relative(directory, path) || '.';
      };
      const name = program.includes('/bin/') ? basename(program) : local(program);
      const command = {
        assignments,
        words: [name.replace(/^(python|pip)[\d.]+$/, '$1'), ...rest.map(local)],
      };
      const given = embedded.filter(
        (each) => !Object.hasOwn(this.#project.variables, each.split('=', 1).join()),
      );
      if (NODE_TOOL.test(name))
        await this.#node(directory, { ...command, assignments: [...given, ...assignments] });
      // Images for several platforms use the cross-compiling wrapper of tonistiigi/xx.
      else if (name === 'go' || name === 'xx-go') this.#go(directory, command.words.with(0, 'go'));
      else await this.#other(directory, command);
    }
  }

  async #node(start: string, { assignments, words: [tool = '', ...all] }: SimpleCommand): Promise<void> {
    const words = all.flatMap((word) => word.split(/(?<=^--(?:prefix|cwd|dir))=/));
    const option = words.findIndex((word) => /^(?:--prefix|--cwd|--dir|-C)$/.test(word));
    const directory = option < 0 ? start : join(start, words.splice(option, 2)[1] ?? '', '.');
    const manifest = join(directory, 'package.json');
    const tools = this.#project.has(manifest) ? await nodeToolsOf(this.#project, directory) : null;
    if (tools === null || words.some((word) => /^(?:-g|--global|global)$/.test(word))) return;
    const [verb = 'install', next = ''] = words.filter((word) => !word.startsWith('-'));
    // The build itself installs the top-level packages, and puts their manager on PATH.
    const isProvided = directory === '.' && tools.name !== 'bun' && !isNewYarn(tools);
    if (/^(?:install|i|ci|clean-install)$/.test(verb) || (verb === 'workspaces' && next === 'focus')) {
      const lenient = words.filter(
        (word) => /^--(?:legacy-peer-deps|force)$/.test(word) && tools.name === 'npm',
      );
      const install =
        tool === 'npm' && verb.startsWith('i') ? tools.install.replace(' ci ', ' install ') : tools.install;
      if (!isProvided && !this.#installed.has(directory))
        this.#push(directory, [install, ...lenient].join(' '));
      this.#installed.add(directory);
      return;
    }
    const isRun =
      tool.endsWith('x') ||
      words.some((word) => /^(?:run|run-script|exec|build(?::.*)?|generate)$/.test(word)) ||
      scriptOf(await this.#project.table(manifest), verb) !== '';
    if (!isRun || CHECK.test(verb) || CHECK.test(next)) return;
    const runner = tool.startsWith('n')
      ? tool
      : tool === 'bunx'
        ? 'npx'
        : isProvided
          ? tools.name
          : tools.manager;
    const needsVerb = runner === 'npm' && tool !== 'npm' && !words.includes('run');
    const parts = [
      lineOf({ assignments, words: [] }),
      needsVerb ? 'npm run' : runner,
      lineOf({ assignments: [], words }) ?? UNKNOWN,
    ];
    this.#push(directory, parts.filter(Boolean).join(' '));
  }

  #go(directory: string, all: readonly string[]): void {
    const [, verb = '', ...words] = all
      .flatMap((word) => word.split(/(?<=^--?(?:o|tags|ldflags))=/))
      // An empty value is missing from the words.
      .filter((word, at, rest) => !/^--?tags$/.test(word) || /^[^-.]/.test(rest[at + 1] ?? ''));
    const line = lineOf({ assignments: [], words: all });
    // Before Go 1.18, `go get` installed programs too.
    const tool = words.find((word) => word.includes('@') || GENERATOR.test(basename(word)));
    if ((verb === 'install' || verb === 'get') && tool !== undefined) {
      this.#push('.', 'export PATH="$PATH:$HOME/go/bin"');
      this.#push(
        '.',
        lineOf({ assignments: [], words: ['go', 'install', tool.includes('@') ? tool : `${tool}@latest`] }),
      );
    } else if (/^(?:generate|run|tool)$/.test(verb)) this.#push(directory, line);
    else if (verb === 'build' || verb === 'install') {
      const optionOf = (flag: RegExp): string | undefined =>
        words.find((_, at) => flag.test(words[at - 1] ?? ''));
      const tags = optionOf(/^--?tags$/)?.replaceAll(UNKNOWN, '');
      const targets = words.filter(
        (word, at) =>
          !word.startsWith('-') && !/^--?(?:o|p|mod|tags|\w+flags|installsuffix)$/.test(words[at - 1] ?? ''),
      );
      const [first = '.'] = targets;
      const target = first.includes('*') ? `./${dirname(first)}` : first;
      if (target.endsWith('...')) return;
      const sources = targets.length > 1 ? targets : [target];
      // A linked value may select the production mode.
      const values = (optionOf(/^--?ldflags$/)?.match(/-X[ =](?:'[^']*'|"[^"]*"|\S+)/g) ?? []).filter(
        (each) => !each.includes(UNKNOWN) && !/version|commit|date|time/i.test(each),
      );
      const output = [
        ...(values.length > 0 ? ['-ldflags', values.join(' ')] : []),
        '-o',
        relative(directory, 'bin/server'),
      ];
      const command = lineOf({
        assignments: [],
        words: ['go', 'build', ...(tags ? ['-tags', tags] : []), ...output, ...sources],
      });
      const name = basename(optionOf(/^--?o$/) ?? target, '.go');
      if (command === null || this.#programs.has(name)) return;
      const step = { directory, command };
      this.#programs.set(name, step);
      this.#steps.push(step);
    }
  }

  async #other(directory: string, command: SimpleCommand): Promise<void> {
    const { assignments, words } = command;
    const [program = '', ...rest] = words;
    const has = (word = ''): boolean => this.#project.has(join(directory, word));
    const isOutside = (word: string): boolean =>
      /(?:^|=)[/~]|\*/.test(word) || join(directory, word).startsWith('..');
    const operands = rest.filter((word) => !word.startsWith('-'));
    const keep = (kept: readonly string[]): void =>
      this.#push(directory, lineOf({ assignments, words: kept }));
    const manage = words.findIndex((word) => basename(word) === 'manage.py');
    const script = /^(?:(?:ba)?sh|python|node)$/.test(program) ? operands[0] : program;
    if (words.slice(0, 3).includes('pip') && words.includes('install')) {
      const wanted = words.slice(words.indexOf('install') + 1).flatMap((word, at, all) => {
        if (/^(?:-r|--requirement)$/.test(all[at - 1] ?? ''))
          return has(word) && word !== 'requirements.txt' ? ['-r', word] : [];
        return /^(?:[a-z][\w-]*(?:[[=~<>].*)?|\.\[.*)$/i.test(word) && !NOT_INSTALLED.test(word) ? word : [];
      });
      // A name that is meant for another index may belong to someone else on the node's.
      const isElsewhere = words.some((word) => /^-[if]$|index|find-links/.test(word));
      if (wanted.length > 0 && !isElsewhere && this.#isPython) keep(['pip', 'install', ...wanted]);
    } else if (program === 'mkdir') {
      const own = operands.filter(
        (word) => !isOutside(word) && !this.#project.hasDirectory(join(directory, word)),
      );
      if (own.some((word) => word !== '.')) keep(['mkdir', '-p', ...own]);
    } else if (rest.some(isOutside)) return;
    else if (manage >= 0 && ASSETS.test(words[manage + 1] ?? '')) keep(['python', ...words.slice(manage)]);
    else if (/^(?:cp|mv)$/.test(program) && (has(operands[0]) || /dist|build/.test(operands[0] ?? '')))
      keep(words);
    else if (GENERATOR.test(program)) keep(words);
    else if (BUNDLER.test(program) && has('package.json') && !CHECK.test(operands[0] ?? '')) keep(words);
    else if (/^(?:node|python)$/.test(program) && has(script) && !/(?:manage|setup)\.py$/.test(script ?? ''))
      keep(words);
    else if (
      program === 'make'
        ? (has('Makefile') || has('makefile')) && !CHECK.test(operands[0] ?? '')
        : has(script) && /build|compile|generate|bundle/.test(script ?? '')
    ) {
      this.isOpaque = true;
      this.#frontEnds ??= await frontEnds(this.#project);
      const [frontEnd] = this.#frontEnds;
      const [, manager] = /^npx --yes (\S+)$/.exec(frontEnd?.tools.manager ?? '') ?? [];
      // The image has the front end's package manager on its PATH.
      const withManager = manager === undefined ? [] : ['npx', '--yes', '-p', manager, 'env'];
      keep([...withManager, ...words.filter((word) => !(word.includes('=') && word.includes(UNKNOWN)))]);
    }
  }
}
