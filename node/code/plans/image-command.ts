/** Finds the command with which an image starts its server, also inside an entry point script. */
import { basename, relative, resolve } from 'node:path';
import { execFormOf, isWithin, originOf, placeOf, type Stage } from './image-stages.ts';
import type { Project } from './project.ts';
import { referenceTo, type SimpleCommand, splitCommands, UNKNOWN, unwrapped } from './shell-commands.ts';

export const PYTHON_SERVER = /^(?:gunicorn|uvicorn|hypercorn|daphne|granian|waitress-serve)$/;
export const NODE_PROGRAM = /^(?:node|npm|npx|pnpm|yarn|bun|tsx|prisma)$/;
export const PYTHON_PROGRAM = /^(?:python|flask|streamlit|fastapi|alembic|django-admin)$/;
const SCRIPT = /\.(?:py|[cm]?js)$/;
const SHELL = /^(?:ba|a|da)?sh$/;
/** The words of a command that prepares the application's database or files, and then ends. */
const PREPARES =
  /migrat|^(?:upgrade|collectstatic|createcachetable|init\w*|setup|db\b)|secret|(?<!-)\bseed\b/;
const MAX_COMMANDS = 300;
/** For all scripts together. */
const MAX_LENGTH = 32 * 1024;
const MAX_DEPTH = 3;
/** Stands for the arguments of a script. */
const ARGUMENTS = '\u{e002}';

export interface ImageCommand {
  /** The directory of the project in which it runs. */
  readonly directory: string;
  /** Its working directory, if the function has a volume there. */
  readonly volume: string | undefined;
  readonly preparations: readonly SimpleCommand[];
  /** The programs that run beside the server, each in a directory of the project. */
  readonly companions: readonly (SimpleCommand & { readonly directory: string })[];
  /** Its program is a bare name. */
  readonly server: SimpleCommand | undefined;
  /** The path in the project from which the image got the server's program, if it copied that. */
  readonly origin: string | undefined;
  /** The port that the image exposes, unless the command now has `$PORT` for it. */
  readonly port: number | undefined;
}

interface Started extends SimpleCommand {
  readonly directory: string;
  /** Whether it is in a branch, a loop or a function of a script. */
  readonly isNested: boolean;
}

class Reader {
  readonly started: Started[] = [];
  readonly background = new Set<Started>();
  readonly #project: Project;
  readonly #stage: Stage;
  readonly #variables: Map<string, string>;
  readonly #exported: string[] = [];
  readonly #functions = new Set<string>();
  #directory: string;
  #commands = 0;
  #length = 0;

  constructor(project: Project, stage: Stage) {
    this.#project = project;
    this.#stage = stage;
    this.#directory = stage.directory;
    const later = [...Object.keys(project.variables), 'PORT'].map(
      (name) => [name, referenceTo(name)] as const,
    );
    this.#variables = new Map([...stage.environment, ...later, ['@', ARGUMENTS], ['*', ARGUMENTS]]);
  }

  /** A bare name is that of a file which the image has copied to its PATH. */
  fileOf(word: string): string | undefined {
    const copied = this.#stage.copies.findLast(({ target }) => basename(target) === word);
    return (
      (word.startsWith('/') ? undefined : copied?.source) ??
      originOf(this.#stage, resolve(this.#directory, word))
    );
  }

  async run(all: readonly string[], depth: number, isNested: boolean): Promise<void> {
    const { assignments, words } = unwrapped(all);
    const [program = '', ...rest] = words;
    if (words.length === 0 && !isNested)
      for (const each of assignments)
        this.#variables.set(each.split('=', 1).join(), each.replace(/^\w+=/, ''));
    if (program === 'cd' && !isNested && !rest.join().includes(UNKNOWN))
      this.#directory = resolve(this.#directory, rest[0] ?? '').slice(0, 255);
    if (all[0] === 'export' && !isNested)
      this.#exported.push(
        ...assignments.filter(
          (each) =>
            !/^(?:PATH|HOME|PORT)=/.test(each) &&
            !Object.hasOwn(this.#project.variables, each.split('=', 1).join()),
        ),
      );
    if (words.length === 0 || depth > MAX_DEPTH || ++this.#commands > MAX_COMMANDS) return;
    // A script's own function may supervise the command that it is given.
    if (this.#functions.has(program)) return this.run(rest, depth, isNested);
    const isShell = SHELL.test(basename(program));
    if (isShell && /^-\w*c$/.test(rest[0] ?? '')) return this.#script(rest[1] ?? '', [], depth, isNested);
    const [name = '', ...given] = isShell ? rest : words;
    const file = this.fileOf(name) ?? '';
    const text = this.#project.has(file) ? await this.#project.text(file, MAX_LENGTH) : '';
    if (text === '' && given[0]?.startsWith('-') && name.includes('entrypoint')) return;
    if (isShell || /entrypoint$|\.sh$/.test(name) || /^#!.{0,64}sh\b/.test(text))
      return this.#script(text || '"$@"', given, depth, isNested);
    this.started.push({
      assignments: [...this.#exported, ...assignments],
      words,
      directory: this.#directory,
      isNested,
    });
  }

  async #script(text: string, start: readonly string[], depth: number, isNested: boolean): Promise<void> {
    let given = start;
    for (const line of text.replace(/\\\r?\n/g, ' ').split(/\r?\n/)) {
      this.#length += line.length + 1;
      if (this.#length > MAX_LENGTH) return;
      if (/^\s*(?:#|echo |$)/.test(line)) continue;
      const [defined] = /^\w{1,64}(?= ?\(\))/.exec(line) ?? [];
      if (defined !== undefined) this.#functions.add(defined);
      const count = this.started.length;
      const directory = this.#directory;
      const isInner = isNested || /^(?:\s|\[|if |test )/.test(line);
      for (const command of splitCommands(line, this.#variables)) {
        const words = command.flatMap((word) => (word === ARGUMENTS ? given : word)).slice(0, 64);
        if (words[0] === 'set' && words[1] === '--' && !isInner) given = words.slice(2);
        else await this.run(words, depth + 1, isInner);
      }
      if (!/[^&]&\s{0,8}$/.test(line)) continue;
      for (const each of this.started.slice(count)) this.background.add(each);
      this.#directory = directory;
    }
  }
}

function instructionWords({ settings }: Stage, name: string): string[] {
  const text = settings.get(name);
  return text === undefined ? [] : (execFormOf(text) ?? ['sh', '-c', text]);
}

const nameOf = ({ words }: SimpleCommand): string =>
  basename(words[0] ?? '').replace(/^python[\d.]+$/, 'python');

const prepares = ({ words }: SimpleCommand): boolean => words.slice(1, 4).some((word) => PREPARES.test(word));

/** Inline code and Django's management commands end by themselves. */
function mayServe(command: SimpleCommand): boolean {
  const { words } = command;
  const isInline = /^(?:python|node)$/.test(nameOf(command)) && /^-[ce]?$/.test(words[1] ?? '');
  const manages = words.some((word) => word.endsWith('manage.py')) && !words.includes('runserver');
  const installs = words[1] === '-m' && /^(?:pip|ensurepip|venv|compileall)$/.test(words[2] ?? '');
  return !prepares(command) && !isInline && !manages && !installs;
}

/** The last command is the likeliest server, preferably one in the foreground and outside any branch. */
function serverAmong(commands: readonly Started[], background: ReadonlySet<Started>): Started | undefined {
  const sorted = commands.toSorted((a, b) => Number(background.has(b)) - Number(background.has(a)));
  return (
    sorted.findLast((each) => PYTHON_SERVER.test(nameOf(each))) ??
    sorted.findLast((each) => mayServe(each) && !each.isNested) ??
    sorted.findLast(mayServe)
  );
}

/** Returns the project's path for an absolute one of the image, or undefined if that must stay as it is. */
function projectPathOf(project: Project, stage: Stage, path: string): string | undefined {
  const isAtRoot = stage.directory === '/';
  const own = (isAtRoot ? undefined : placeOf(stage, path)) ?? originOf(stage, path);
  if (own !== undefined && (!isAtRoot || project.has(own)) && !project.isMounted(path)) return own;
  // An image may clone or download the project, so only the end of a script's path is known.
  const names = SCRIPT.test(path) ? path.split('/').slice(-8) : [];
  return names.map((_, at) => names.slice(at).join('/')).find((each) => project.has(each));
}

/** FTP, SSH, mail, DNS, LDAP, HTTPS, MQTT, RTMP, STUN, databases, BitTorrent and Node's debugger. */
const NOT_HTTP =
  /\/udp|^(?:21|22|25|53|110|143|389|443|465|587|993|1025|1883|1935|2222|2525|3306|3478|5432|6379|6881|8443|9229)\b/;

const exposedBy = ({ ports }: Stage): number =>
  Number.parseInt(ports.find((each) => !NOT_HTTP.test(each)) ?? ports[0] ?? '', 10);

/** Gives a command that runs in a directory of the project that project's paths, and `$PORT`. */
function translated(
  command: SimpleCommand,
  directory: string,
  { project, stage, programs }: { project: Project; stage: Stage; programs: readonly string[] },
): SimpleCommand {
  const local = (path: string): string => {
    const own = projectPathOf(project, stage, path);
    return own === undefined ? path : relative(directory, own) || '.';
  };
  const port = new RegExp(`(?<=^|[:=])${exposedBy(stage)}$`);
  const name = nameOf(command);
  const interpreter = name.endsWith('.py') ? 'python' : SCRIPT.test(name) ? 'node' : null;
  const words = command.words
    .slice(interpreter === null ? 1 : 0)
    // A variable that nothing sets usually stands for further options.
    .filter((word, at, all) => word !== UNKNOWN || all[at - 1]?.startsWith('-'))
    .map((word) => word.replace(/(?<=^|^-[\w-]{1,64}=)\/.*/, local).replace(port, referenceTo('PORT')));
  const isInstalled =
    name === 'python' && words[0]?.includes('bin/') && programs.includes(basename(words[0]));
  const start = isInstalled ? basename(words.shift() ?? '') : (interpreter ?? name);
  return {
    assignments: command.assignments.map((each) => each.replace(/(?<==)\/.*/, local)),
    // Only the top directory's packages are on PATH.
    words: [
      directory !== '.' && /^(?:\.\/)?node_modules\/\.bin\//.test(command.words[0] ?? '')
        ? ['npx', '--no-install']
        : [],
      start,
      words,
    ].flat(),
  };
}

/** Git stores no empty directory. Without its volume, an application must fail, and not write where a deploy deletes. */
function ownDirectories(project: Project, stage: Stage, started: readonly Started[]): SimpleCommand[] {
  const isOwn = (path: string): boolean => {
    if (project.isMounted(path)) return true;
    const own = projectPathOf(project, stage, path);
    const isData = stage.volumes.some((each) => isWithin(path, each));
    return own !== undefined && !project.hasDirectory(own) && !isData;
  };
  const paths = started
    .filter((each) => nameOf(each) === 'mkdir')
    .flatMap(({ words, directory }) =>
      words.slice(1).flatMap((word) => (/^[a-z./][\w./-]*$/i.test(word) ? resolve(directory, word) : [])),
    )
    .slice(0, 32)
    .filter(isOwn);
  return paths.length === 0 ? [] : [{ assignments: [], words: ['mkdir', '-p', ...new Set(paths)] }];
}

/** @param programs the names of the project's own programs, such as its console scripts */
export async function imageCommand(
  project: Project,
  stage: Stage,
  programs: readonly string[],
): Promise<ImageCommand> {
  const reader = new Reader(project, stage);
  const given = instructionWords(stage, 'cmd');
  await reader.run([...instructionWords(stage, 'entrypoint'), ...given], 0, false);
  const { started, background } = reader;
  const isCopied = (name: string): boolean => stage.copies.some(({ target }) => basename(target) === name);
  const own = started.filter((each) => {
    const name = nameOf(each);
    const isKnown = [PYTHON_SERVER, PYTHON_PROGRAM, NODE_PROGRAM, SCRIPT].some((kind) => kind.test(name));
    return isKnown || programs.includes(name) || isCopied(name) || started.length === 1;
  });
  // A script that could not be followed passes such arguments to the project's program.
  const unnamed = /^(?:-|server?$)/.test(given[0] ?? '')
    ? { assignments: [], words: ['', ...given], directory: stage.directory }
    : undefined;
  const server = serverAmong(own, background) ?? unnamed;
  const others = own.filter((each) => each !== server && !each.isNested);
  const entered = server?.directory ?? stage.directory;
  const place = placeOf(stage, entered) ?? '.';
  const directory = project.hasDirectory(place) || /dist|build|output|standalone/.test(place) ? place : '.';
  const image = { project, stage, programs };
  const result = server && translated(server, directory, image);
  const hasPort = result?.words.some((word) => word.includes(referenceTo('PORT')));
  const exposed = exposedBy(stage);
  return {
    directory,
    volume: project.isMounted(entered) ? entered : undefined,
    preparations: [...ownDirectories(project, stage, started), ...others.filter(prepares)].map((each) =>
      translated(each, directory, image),
    ),
    companions: others
      .filter((each) => background.has(each) && !prepares(each))
      .map((each) => {
        const at = placeOf(stage, each.directory) ?? '.';
        return { ...translated(each, at, image), directory: at };
      }),
    server: result,
    origin: server && isCopied(nameOf(server)) ? reader.fileOf(server.words[0] ?? '') : undefined,
    port: exposed >= 1 && exposed <= 65_535 && !hasPort ? exposed : undefined,
  };
}
