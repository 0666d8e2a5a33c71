/**
 * Finds the modules beside a handler that an import does not reach. As on Lambda, the bundle root, the standard library
 * and the dependencies come before them. This mirrors `fsched_loader.py`, and never executes the bundle's code.
 */
import { dirname, join } from 'node:path';
import { decodeText } from '../../bundle/text.ts';
import type { BundleFiles } from '../../bundle/types.ts';
import { BuildInputs } from '../../manifests/inputs.ts';
import { declaredNames, readPythonDeclaration } from '../../manifests/python/declaration.ts';
import { normalizeName } from '../../manifests/python/specifiers.ts';
import { importsOf } from './outline.ts';

const MAX_FILES = 64;
const MAX_FILE_BYTES = 128 * 1024;
const MAX_WARNINGS = 5;

/** The top-level modules and packages of a directory, each with its file. */
function modulesIn(paths: readonly string[], directory: string): Map<string, string> {
  const prefix = directory === '.' ? '' : `${directory}/`;
  return new Map(
    paths.flatMap((path) => {
      const name =
        path.startsWith(prefix) && /^(\w+)(?:\/__init__)?\.py$/.exec(path.slice(prefix.length))?.[1];
      return name ? [[name, path] as const] : [];
    }),
  );
}

/** The names that the handler imports, directly or through the modules beside it. */
async function importsFrom(
  files: BundleFiles,
  handler: string,
  siblings: ReadonlyMap<string, string>,
): Promise<Set<string>> {
  const names = new Set<string>();
  const pending = new Set([handler]);
  for (const path of pending) {
    for (const name of importsOf(decodeText((await files.read(path, MAX_FILE_BYTES)) ?? new Uint8Array()))) {
      names.add(name);
      const sibling = siblings.get(name);
      if (sibling !== undefined && pending.size < MAX_FILES) pending.add(sibling);
    }
  }
  return names;
}

/** @param handler the handler's file, in a bundle whose dependency declaration is valid */
export async function shadowWarnings(files: BundleFiles, handler: string): Promise<string[]> {
  const { paths } = files;
  let base = dirname(handler);
  while (base !== '.' && paths.includes(join(base, '__init__.py'))) base = dirname(base);
  if (base === '.') return [];
  const siblings = modulesIn(paths, base);
  const imported = await importsFrom(files, handler, siblings);
  // Code that is written for the bundle root, or that imports its siblings relatively, means the other module.
  const isRelative = base === dirname(handler) && imported.values().some((name) => name.startsWith('.'));
  const [top = ''] = handler.split('/');
  if (isRelative || (imported.has(top) && !siblings.has(top))) return [];
  const ofRoot = modulesIn(paths, '.');
  // A directory with vendored packages follows the bundle root directly.
  const isVendored = paths.some(
    (path) => path.endsWith('.dist-info/METADATA') && dirname(dirname(path)) === base,
  );
  const declaration = await readPythonDeclaration(new BuildInputs(files), handler);
  const packages = new Set(declaration === null ? [] : declaredNames(declaration));
  const winnerOf = (name: string): string | undefined => {
    if (ofRoot.has(name) || isVendored) return ofRoot.get(name);
    if (STANDARD_MODULES.has(name)) return "the standard library's module";
    return packages.has(normalizeName(name)) ? 'the installed package' : undefined;
  };
  return [...siblings]
    .flatMap(([name, path]) => {
      const winner = imported.has(name) && path !== handler ? winnerOf(name) : undefined;
      if (winner === undefined) return [];
      return `${path} is shadowed: "import ${name}" finds ${winner} first; rename it, or deploy ${base} itself`;
    })
    .slice(0, MAX_WARNINGS);
}

/**
 * The public top-level modules of Python's standard library on Linux, without those that Python 3.13 no longer has.
 */
const STANDARD_MODULES: ReadonlySet<string> = new Set(
  `abc argparse array ast asyncio atexit base64 bdb binascii bisect builtins bz2 cProfile calendar cmath cmd code
  codecs codeop collections colorsys compileall concurrent configparser contextlib contextvars copy copyreg csv
  ctypes curses dataclasses datetime dbm decimal difflib dis doctest email encodings ensurepip enum errno
  faulthandler fcntl filecmp fileinput fnmatch fractions ftplib functools gc genericpath getopt getpass gettext
  glob graphlib grp gzip hashlib heapq hmac html http imaplib importlib inspect io ipaddress itertools json
  keyword linecache locale logging lzma mailbox marshal math mimetypes mmap modulefinder multiprocessing netrc
  ntpath nturl2path numbers opcode operator optparse os pathlib pdb pickle pickletools pkgutil platform plistlib
  poplib posix posixpath pprint profile pstats pty pwd py_compile pyclbr pydoc pydoc_data pyexpat queue quopri
  random re readline reprlib resource rlcompleter runpy sched secrets select selectors shelve shlex shutil signal
  site smtplib socket socketserver sqlite3 sre_compile sre_constants sre_parse ssl stat statistics string
  stringprep struct subprocess symtable sys sysconfig syslog tabnanny tarfile tempfile termios textwrap threading
  time timeit tkinter token tokenize tomllib trace traceback tracemalloc tty turtle types typing unicodedata
  unittest urllib uuid venv warnings wave weakref webbrowser wsgiref xml xmlrpc zipapp zipfile zipimport zlib
  zoneinfo`.split(/\s+/),
);
