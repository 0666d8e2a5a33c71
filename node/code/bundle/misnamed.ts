/**
 * Recognizes a file that a deploy reads by name, under a name that an editor, a browser or a slip has given it. A
 * suffix that people choose, as in Procfile.dev or requirements-dev.txt, makes it another file. Pure.
 */
import { decodeText } from './text.ts';
import type { BundleFiles } from './types.ts';

export interface KnownFile {
  readonly name: string;
  /**
   * `top`: read only at the top of a bundle. `upwards`: also read in the directories above the started file.
   * `detection`: missed only if nothing is detected. `cli`: read only by the command line.
   */
  readonly role: 'top' | 'upwards' | 'detection' | 'cli';
  /** Matches the keys of its misspellings. @default the key of `name` */
  readonly keys?: RegExp;
  /** For a name that other files have too: what only this file contains. */
  readonly content?: RegExp;
  /** Matches a path without which the file has no purpose. */
  readonly beside?: RegExp;
}

const all = (role: KnownFile['role'], names: string): KnownFile[] =>
  names.split(/\s+/).map((name) => ({ name, role }));

/** The names are literals, because the server of a static site must not load the schemas. */
export const KNOWN_FILES: readonly KnownFile[] = [
  ...all('top', 'fsched.json Procfile project.toml'),
  { name: 'fsched.json', role: 'top', keys: /^fsched(?:jsonc|json5)?$/, content: /^\s*\{/ },
  { name: 'Procfile', role: 'top', keys: /^profile$/, content: /(?:^|\s)web ?: ?(?!https?:|www\.)\S/ },
  { name: 'Procfile', role: 'top', keys: /^procfileyaml$/ },
  { name: 'fsched.json', role: 'top', keys: /^fsched(?:yaml|toml)$/ },
  { name: '.profile', role: 'top', content: /(?:^|\s)export \w{1,255}=/ },
  { name: 'requirements.txt', role: 'upwards', keys: /^requ?[eir]{2,5}me?nts?$/, beside: /\.py$/ },
  { name: 'runtime.txt', role: 'upwards', content: /python-\d/ },
  ...all(
    'upwards',
    `package.json package-lock.json npm-shrinkwrap.json pnpm-lock.yaml pnpm-workspace.yaml yarn.lock bun.lock .npmrc
     tsconfig.json pyproject.toml uv.lock poetry.lock pdm.lock pylock.toml Pipfile Pipfile.lock .python-version
     .tool-versions go.mod go.sum Cargo.toml Cargo.lock pom.xml`,
  ),
  { name: 'index.html', role: 'detection', keys: /^index(?:html?){1,2}$/ },
  { name: 'bootstrap', role: 'detection', content: /^(?:#!|.ELF)/ },
  ...all('detection', 'Dockerfile Containerfile template.yaml template.yml serverless.yml serverless.yaml'),
  ...all('detection', 'netlify.toml vercel.json wrangler.json wrangler.jsonc wrangler.toml'),
  ...all('cli', '.fschedignore .dockerignore .containerignore samconfig.toml'),
];

/** What Notepad and TextEdit append. */
const ADDED_EXTENSION = /(?: ?\.(?:txt|text|rtf))+$/i;
/** What browsers and file managers insert into the name of a second file. */
const COPY_MARK = /^copy of |(?: ?\(\d+\)|(?: -)? copy(?: \d+)?| \d)(?=[ .]|$)/g;
const SOURCE_FILE = /^[\w-]+\.(?:py|[cm]?js|ts|sh)$/;
/** How many files of one kind a deploy names. */
export const MAX_NAMED = 5;
const CONTENT_BYTES = 16 * 1024;

/** Returns what all the ways to save a name have in common. */
const keyOf = (name: string): string =>
  name
    .toLowerCase()
    .replace(COPY_MARK, '')
    .replace(/(?<![\s.])[\s.]+$/, '')
    .replace(ADDED_EXTENSION, '')
    .replace(/\.yml\b/g, '.yaml')
    .replace(/(\.\w+)\1+$/, '$1')
    .replace(/[\s._-]/g, '');

const KEYS = KNOWN_FILES.map(({ name }) => keyOf(name));

/** Returns the files that a name without a directory may stand for, unless it is right. */
export function meantBy(saved: string): KnownFile[] {
  if (KNOWN_FILES.some(({ name }) => name === saved)) return [];
  const source = saved.replace(ADDED_EXTENSION, '');
  if (source !== saved && SOURCE_FILE.test(source)) return [{ name: source, role: 'detection' }];
  const key = keyOf(saved);
  // An underscore stands for a dot that could not be typed. Before another name, it turns the file off.
  return KNOWN_FILES.filter(
    ({ name, keys }, at) =>
      (keys?.test(key) ?? KEYS[at] === key) && (name.startsWith('.') || !saved.startsWith('_')),
  );
}

export const isMisnamed = (saved: string, name: string): boolean =>
  meantBy(saved).some((known) => known.name === name);

/** Quotes a path if it has spaces or characters that a terminal would hide. */
export const shown = (path: string): string =>
  /^[\w./@+-]{1,200}$/.test(path) ? path : JSON.stringify(path.slice(0, 200));

/** Lists the first few paths. */
export const someOf = (paths: readonly string[]): string =>
  paths.slice(0, MAX_NAMED).map(shown).join(', ') +
  (paths.length > MAX_NAMED ? ` and ${paths.length - MAX_NAMED} more` : '');

/** Returns the folders that contain everything but dot files, as in an archive that a file manager has made. */
export function enclosingFolder(paths: readonly string[]): string {
  const visible = paths.filter((path) => !path.startsWith('.')).sort();
  const last = visible.at(-1) ?? '';
  let folder = '';
  // The paths are sorted, so the first and the last have the shortest common start.
  for (const name of visible[0]?.split('/').slice(0, -1) ?? []) {
    if (!last.startsWith(`${folder}${name}/`)) break;
    folder += `${name}/`;
  }
  return folder;
}

export const isRichText = (text: string): boolean => text.startsWith('{\\rtf');

export function renameAdvice(saved: string, name: string): string {
  if (name.endsWith('.json') && /\.(?:ya?ml|toml)$/i.test(saved)) return `write it as JSON, named ${name}`;
  return /\.rtf\b/i.test(saved) ? `save it as plain text, named ${name}` : `rename it to ${name}`;
}

/**
 * Returns the file that `path` stands for, if its directory lacks that file, and the first part of its text.
 * @param directory the start of `path`, with a final slash unless it is empty
 */
export async function findMeant(
  files: BundleFiles,
  directory: string,
  path: string,
): Promise<(KnownFile & { readonly text: string }) | undefined> {
  for (const known of meantBy(path.slice(directory.length))) {
    if (files.paths.includes(directory + known.name)) continue;
    if (known.beside !== undefined && !files.paths.some((each) => known.beside?.test(each))) continue;
    const text = decodeText((await files.read(path, CONTENT_BYTES)) ?? new Uint8Array());
    if (known.content?.test(text) ?? true) return { ...known, text };
  }
  return undefined;
}
