/** Reads the stages of a Dockerfile, and maps the paths of each to those of the project. Pure. */
import { basename, dirname, extname, join, relative, resolve } from 'node:path';
import { orNull } from '../../base/lib/or-null.ts';
import { instructionsOf } from './dockerfile.ts';
import type { Project } from './project.ts';
import { splitCommands, type Variables } from './shell-commands.ts';

const MAX_INSTRUCTIONS = 200;
const MAX_COPIES = 100;
const MANIFESTS = ['package.json', 'go.mod', 'requirements.txt', 'pyproject.toml', 'manage.py', 'Cargo.toml'];
/** Matches the path of a Dockerfile, and the name of a stage. */
export const NOT_FOR_PRODUCTION =
  /(?<![a-z])(?:dev\w*|test\w*|e2e|ci|lint|debug|doc(?:s|site|umentation)?|website|examples?|node_modules|vendor)(?![a-z])/i;

/** A file or directory of the project, or of its build, and its absolute path in the stage. */
export interface Copy {
  readonly source: string;
  readonly target: string;
  readonly isFile: boolean;
}

export interface Run {
  readonly text: string;
  readonly directory: string;
  readonly variables: Variables;
}

export interface Stage {
  readonly name: string;
  /** The image that it begins with, also if that is through another stage. */
  readonly image: string;
  readonly base: Stage | undefined;
  /** The stages that it needs. */
  readonly inputs: Set<Stage>;
  readonly steps: (Copy | Run)[];
  /** Including those of its base stage. */
  readonly copies: Copy[];
  /** The copies of directories with a manifest. All paths below them are the project's. */
  readonly roots: Copy[];
  readonly environment: Map<string, string>;
  /** The text of its last CMD and ENTRYPOINT, and of its first EXPOSE. */
  readonly settings: Map<string, string>;
  readonly volumes: string[];
  /** The words of its own EXPOSE instructions. */
  readonly ports: string[];
  directory: string;
}

export const isWithin = (path: string, directory: string): boolean =>
  `${path}/`.startsWith(join(directory, '/'));

/** Returns the words of an instruction in exec form, or null for the shell form. */
export function execFormOf(text: string): string[] | null {
  const listed: unknown = text.startsWith('[') ? orNull(() => JSON.parse(text)) : null;
  return Array.isArray(listed) ? listed.map((word) => (typeof word === 'string' ? word : '')) : null;
}

function through(copies: readonly Copy[], path: string): string | undefined {
  const [nearest] = copies
    .filter(({ target }) => isWithin(path, target))
    .sort((a, b) => b.target.length - a.target.length);
  return nearest && join(nearest.source, relative(nearest.target, path));
}

/** Returns where the project must have what the stage has at an absolute path, or undefined if that is outside it. */
export function placeOf({ roots, copies, directory }: Stage, path: string): string | undefined {
  const inside = directory === '/' ? [] : copies.filter(({ target }) => isWithin(target, directory));
  const own = inside.find(({ target, isFile }) => target === directory && !isFile);
  // A working directory without any file of the project is for data.
  const home = inside.length === 0 ? [] : [own ?? { source: '.', target: directory, isFile: false }];
  return through(roots, path) ?? through(home, path);
}

/** Returns the project's path from which the stage got an absolute path, or else its place. */
export const originOf = (stage: Stage, path: string): string | undefined =>
  through([...stage.roots, ...stage.copies], path) ?? placeOf(stage, path);

function pairsIn(words: readonly string[]): [name: string, value: string][] {
  const [first = '', ...rest] = words;
  if (!first.includes('=')) return rest.length === 0 ? [] : [[first, rest.join(' ')]];
  return words.map((word) => [word.split('=', 1).join(), word.slice(word.indexOf('=') + 1)]);
}

function stageFrom(words: readonly string[], earlier: readonly Stage[]): Stage {
  const [image = '', , name = ''] = words.map((word) => word.toLowerCase());
  const base = earlier.find((each) => each.name === image);
  return {
    name,
    image: base?.image ?? image,
    base,
    inputs: new Set(base && [...base.inputs, base]),
    steps: [],
    copies: [...(base?.copies ?? [])],
    roots: [...(base?.roots ?? [])],
    environment: new Map(base?.environment),
    settings: new Map(base?.settings),
    ports: [...(base?.ports ?? [])],
    volumes: [...(base?.volumes ?? [])],
    directory: base?.directory ?? '/',
  };
}

/** @param sources the project's paths of all operands but the last, which is `destination` */
function addCopies(project: Project, stage: Stage, sources: readonly string[], destination: string): void {
  const to = resolve(stage.directory, destination);
  const isInto =
    /(?:^\.|\/\.?)$/.test(destination) ||
    to === stage.directory ||
    stage.copies.some(({ target, isFile }) => isWithin(isFile ? dirname(target) : target, to)) ||
    /\/(?:bin|tmp)$/.test(to) ||
    sources.length > 1;
  for (const source of sources.slice(0, MAX_COPIES - stage.copies.length)) {
    // A build makes what the project lacks, so only its name tells a file from a directory.
    const isMadeDirectory = extname(source) === '' && !(isInto && project.has('go.mod') && !isOutput(source));
    const isFile =
      project.has(source) || !(source === '.' || project.hasDirectory(source) || isMadeDirectory);
    const copy = { source, target: isFile && isInto ? join(to, basename(source)) : to, isFile };
    stage.copies.push(copy);
    stage.steps.push(copy);
    if (MANIFESTS.includes(basename(source)))
      stage.roots.push({ source: dirname(source), target: dirname(copy.target), isFile: false });
    else if (source === '.' || MANIFESTS.some((name) => project.has(join(source, name))))
      stage.roots.unshift(copy);
  }
}

/** No shell reads the operands of ENV or COPY, so characters such as `&` are plain text there. */
const withoutOperators = (text: string): string =>
  text
    .slice(0, 2048)
    .replace(/\\.|"(?:\\.|[^"\\])*"|'[^']*'|\$\{[^}]*\}|([&;|<>()#])/g, (part, operator) =>
      operator ? `'${part}'` : part,
    );

const isOutput = (path: string): boolean => /^(?:dist|build|public|static|assets|out)$/.test(basename(path));

/** Returns where a RUN instruction mounts the whole project, which then needs no COPY. */
function mountOfContext(instruction: string): string | undefined {
  const mounts = instruction.match(/(?<=--mount=)\S+/g) ?? [];
  const whole = mounts.find((each) => !/from=|type=(?!bind)|(?:source|src)=(?!\.\/?(?:,|$))/.test(each));
  return /(?:target|dst|destination)=([\w./-]{1,128})/.exec(whole ?? '')?.[1];
}

/** Returns the stages that the production image needs, in their order. That image's own comes last. */
export function stagesOf(project: Project, file: string, dockerfile: string): Stage[] {
  const stages: Stage[] = [];
  const buildArguments = new Map<string, string>();
  const exists = (path: string): boolean => project.has(path) || project.hasDirectory(path);
  // A Dockerfile beside a manifest is built in its own directory, unless it names that directory.
  const isOwnContext =
    MANIFESTS.some((name) => project.has(join(dirname(file), name))) &&
    ![' ', ' ./'].some((start) => dockerfile.includes(`${start}${dirname(file)}/`));
  const context = isOwnContext ? dirname(file) : '.';
  for (const [name, whole] of instructionsOf(dockerfile).slice(0, MAX_INSTRUCTIONS)) {
    const stage = stages.at(-1);
    const text = whole.replace(/^(?:--\S+\s+){1,8}/, '');
    const variables = new Map([...buildArguments, ...(stage?.environment ?? [])].slice(-MAX_COPIES));
    const words = execFormOf(text) ?? splitCommands(withoutOperators(text), variables).flat();
    if (name === 'arg') for (const pair of pairsIn(words)) buildArguments.set(...pair);
    else if (name === 'from') stages.push(stageFrom(words, stages));
    else if (stage === undefined) continue;
    else if (name === 'env') for (const pair of pairsIn(words)) stage.environment.set(...pair);
    else if (name === 'workdir') stage.directory = resolve(stage.directory, words[0] ?? '').slice(0, 255);
    else if (name === 'run') {
      const mounted = mountOfContext(whole);
      if (mounted !== undefined) addCopies(project, stage, [context], mounted);
      stage.steps.push({ text: execFormOf(text)?.join(' ') ?? text, directory: stage.directory, variables });
    } else if (name === 'volume')
      stage.volumes.push(...words.filter((word) => /^\/[\w./-]{1,128}$/.test(word)).slice(0, 4));
    else if (name === 'expose') stage.ports.push(...words.slice(0, 8));
    else if (name === 'cmd' || name === 'entrypoint') stage.settings.set(name, whole);
    else if (name === 'copy' || name === 'add') {
      const from = /--from=(\S+)/.exec(whole)?.[1]?.toLowerCase();
      const input = stages.find((each, at) => each !== stage && (each.name === from || String(at) === from));
      for (const each of input ? [...input.inputs, input] : []) stage.inputs.add(each);
      const operands = words.slice(0, -1).slice(0, MAX_COPIES);
      const sources = operands
        .map((word) =>
          word
            .replace(/\/\*$/, '')
            .replace(/\bgo\.\*$/, 'go.mod')
            .replaceAll('*', ''),
        )
        .flatMap((word) =>
          from === undefined
            ? [join(context, word, '.')].filter((path) => path === '.' || exists(path))
            : ((input && originOf(input, resolve('/', word))) ?? []),
        );
      addCopies(project, stage, sources, words.at(-1) ?? '');
    }
  }
  const last = stages.findLast(({ name }) => !NOT_FOR_PRODUCTION.test(name));
  return stages.filter((each) => each === last || last?.inputs.has(each));
}
