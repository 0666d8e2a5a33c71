/**
 * The `BuildProperties` of a function that `sam build` bundles with esbuild. fsched loads the sources instead of a
 * bundle. Options that only shape the bundle are reported, and options that change the code's behaviour are rejected.
 */
import { posix } from 'node:path';
import type { Section } from '../reading/section.ts';

const UNBUNDLED = 'nothing is bundled; the sources run as they are';
const MODULE_FORMAT = "each file's extension and package.json decide its module format";
const INSTALLED = 'nothing is bundled; packages are installed from package.json';

const EFFECTS: Readonly<Record<string, string>> = {
  Minify: UNBUNDLED,
  KeepNames: UNBUNDLED,
  TreeShaking: UNBUNDLED,
  Splitting: UNBUNDLED,
  Sourcemap: UNBUNDLED,
  SourcesContent: UNBUNDLED,
  Metafile: UNBUNDLED,
  LegalComments: UNBUNDLED,
  Charset: UNBUNDLED,
  LogLevel: UNBUNDLED,
  Format: MODULE_FORMAT,
  OutExtension: MODULE_FORMAT,
  Target: "the sources run on the runtime's Node, and TypeScript follows tsconfig.json",
  External: INSTALLED,
  Packages: INSTALLED,
  UseNpmCi: 'a lock file is used whenever there is one',
};

/** The usual banner of an ES module bundle, which only gives bundled CommonJS packages their `require`. */
const REQUIRE_SHIM =
  /^js=\s*import\s*\{\s*createRequire(?:\s+as\s+\w+)?\s*\}\s*from\s*(['"])(?:node:)?module\1;?\s*const\s+require\s*=\s*\w+\(import\.meta\.url\);?\s*$/;

/** Options that are harmless with certain values only. */
const HARMLESS_VALUES: Readonly<Record<string, RegExp>> = {
  Banner: REQUIRE_SHIM,
  MainFields: /^(?:main|module)(?:\s*,\s*(?:main|module))*$/,
  Platform: /^node$/,
};

function effectOf(key: string, option: Section): string | undefined {
  if (Object.hasOwn(EFFECTS, key)) return EFFECTS[key];
  const harmless = Object.hasOwn(HARMLESS_VALUES, key) ? HARMLESS_VALUES[key] : undefined;
  return harmless && option.texts()?.every((text) => harmless.test(text)) ? UNBUNDLED : undefined;
}

/** Checks the options, and returns the handler as a path in the sources. */
export function readEsbuild(handler: string, options: Section): string {
  for (const [key, option] of options.entries()) {
    if (key === 'EntryPoints' || option.items().length === 0) continue;
    option.report(
      effectOf(key, option) ??
        option.refuse(
          'fsched does not run esbuild, and this option can change what the code does; run "sam build" and deploy .aws-sam/build/template.yaml',
        ),
    );
  }
  return sourceHandler(handler, options.get('EntryPoints').texts() ?? []);
}

/**
 * Maps a handler from esbuild's output to its source file. esbuild names each output after the entry point's path,
 * relative to the common directory of all entry points.
 */
function sourceHandler(handler: string, entryPoints: readonly string[]): string {
  const { dir, name, ext: exported } = posix.parse(posix.normalize(handler));
  const entries = entryPoints.map((path) => posix.parse(posix.normalize(path)));
  let base = entries[0]?.dir ?? '';
  while (base !== '' && !entries.every((entry) => `${entry.dir}/`.startsWith(`${base}/`)))
    base = base.slice(0, Math.max(0, base.lastIndexOf('/')));
  const named = entries.filter((entry) => entry.name === name);
  const entry =
    named.find((each) => posix.join(each.dir, name) === posix.join(base, dir, name)) ??
    (dir === '' ? named[0] : undefined);
  return entry === undefined ? handler : posix.join(entry.dir, name + exported);
}
