/** The verdicts for plugins, and for their settings under `custom`. Version 4 has two of these plugins built in. */
import { fieldOf, isMapping } from '../document.ts';
import type { Section } from '../section.ts';
import { all, byValue, keys, listed, NO_EFFECT, refused, TRANSLATED, type Verdict } from '../verdicts.ts';
import { textAt } from './files.ts';
import { PACKAGE_FIRST } from './script.ts';

/** The plugins that choose a function's files by following its imports. */
export const BUNDLERS = [
  'serverless-esbuild',
  'serverless-webpack',
  'serverless-bundle',
  'serverless-plugin-typescript',
  'serverless-plugin-optimize',
  'serverless-plugin-include-dependencies',
];

/** These plugins serve local development, or `fsched deploy` does their work itself. */
const UNNEEDED_PLUGIN =
  /^serverless-(?:offline.*|python-requirements|dotenv-plugin|pseudo-parameters|cf-vars|prune-plugin|dynamodb-local|localstack)$/;

const CHANGING_PLUGINS: Readonly<Record<string, string>> = {
  'serverless-plugin-ifelse': 'changes settings',
  'serverless-plugin-conditional-functions': 'removes functions',
  'serverless-import-config-plugin': 'adds settings from other files',
  'serverless-env-generator': 'generates variables',
  'serverless-package-external': 'adds code from other directories',
  'serverless-plugin-chrome': 'wraps the handlers',
};

export const PLUGIN: Verdict = byValue((plugin) => {
  const name = plugin.required();
  const change = fieldOf(CHANGING_PLUGINS, name);
  if (change !== undefined) return refused(`${name} ${change}, and fsched runs no plugins; ${PACKAGE_FIRST}`);
  return UNNEEDED_PLUGIN.test(name) ? NO_EFFECT : listed(`${name} is not run`);
});

/** Applies `verdict` unless the value is harmless. A value that cannot be resolved here is not. */
export const unless = (
  isHarmless: (section: Section) => boolean,
  verdict: Verdict,
  otherwise = NO_EFFECT,
): Verdict =>
  byValue((section) => (section.reading.unasked(() => isHarmless(section)) ? otherwise : verdict));

const isOff = ({ value }: Section): boolean => value === false || value === '';
const allMatch = (pattern: RegExp) => (section: Section) => pattern.test(section.texts()?.join(' ') ?? '');

const OTHER_PACKAGES = unless(isOff, refused(`it changes which packages are installed; ${PACKAGE_FIRST}`));
const BUILT_BY_NODES = unless(isOff, listed('the nodes install the packages for their own platform'));
/** Options of pip that change how or for which platform it installs, but not what. */
const NEUTRAL_PIP_OPTIONS =
  /^(?:\s*(?:--(?:no-cache-dir|(?:no-)?compile|upgrade|quiet|verbose|prefer-binary|disable-pip-version-check|no-warn-[\w-]+)|-[Uqv]+|--(?:platform|implementation|python-version|abi|only-binary|no-binary|(?:default-)?timeout|retries)[= ]\S+)(?=\s|$))*$/;

export const PYTHON_REQUIREMENTS: Verdict = keys({
  // These count only for Python functions, which the service may not have.
  ...all(NO_EFFECT, 'fileName usePipenv usePoetry'),
  ...all(
    NO_EFFECT,
    `enabled slim slimPatterns slimPatternsAppendDefaults strip layer cleanupZipHelper pythonBin installer
    invalidateCaches useStaticCache useDownloadCache cacheLocation staticCacheMaxVersions useUv
    requirePoetryLockFile poetryWithoutGroups uvWithoutGroups dockerizePip dockerRootless`,
  ),
  ...all(
    BUILT_BY_NODES,
    'dockerImage dockerFile dockerEnv dockerSsh dockerPrivateKey dockerBuildCmdExtraArgs dockerRunCmdExtraArgs',
  ),
  zip: unless(isOff, listed('packages are installed, so there is no unzip_requirements to import')),
  noDeploy: listed('these packages are installed too'),
  pipCmdExtraArgs: unless(allMatch(NEUTRAL_PIP_OPTIONS), OTHER_PACKAGES, BUILT_BY_NODES),
  poetryOnlyGroups: unless(allMatch(/^(?:main)?$/), OTHER_PACKAGES),
  ...all(
    OTHER_PACKAGES,
    'vendor dockerExtraFiles poetryWithGroups uvWithGroups uvOnlyGroups uvOptionalDependencies',
  ),
});

export const PYTHON_FUNCTION_SETTINGS = { module: TRANSLATED, vendor: OTHER_PACKAGES };

export const DOTENV: Verdict = keys({
  ...all(TRANSLATED, 'path basePath include exclude variableExpansion'),
  required: keys(all(TRANSLATED, 'file env')),
  ...all(NO_EFFECT, 'logging v4BreakingChanges'),
  dotenvParser: refused(`fsched runs no scripts while it reads a project; ${PACKAGE_FIRST}`),
});

const UNBUNDLED = listed('nothing is bundled; the sources run as they are');
const CHANGES_CODE = unless(
  isOff,
  refused(`fsched runs no bundler, and this can change what the code does; ${PACKAGE_FIRST}`),
);

/** The usual banner of an ES module bundle, which only gives it the variables of CommonJS. */
const COMMONJS_SHIM =
  /^(?:\s*(?:import\s[\w\s{},*]+from\s*(['"])(?:node:)?(?:module|url|path)\1|(?:const|var|let)\s+(?:require|__dirname|__filename)\s*=[^;\n]+);?)*\s*$/;

const withoutComments = (script: string): string => script.replace(/^\s*(?:\/\/.*|\/\*[\s\S]*?\*\/)/gm, '');

/** Whether a configuration script of esbuild has no option or plugin that can change what the code does. */
function onlyShapesBundle(section: Section): boolean {
  const script = textAt(section.reading.inputs, section.required());
  if (script === undefined) return false;
  const text = withoutComments(script);
  const imports = [...text.matchAll(/(?:\brequire\s*\(|\bfrom|\bimport\s*\(?)\s*['"]([^'"]+)/g)];
  const neutral =
    /^(?:(?:node:)?path|esbuild-node-externals|esbuild-plugin-tsc|@anatine\/esbuild-decorators)$/;
  return (
    imports.every(([, name = '']) => neutral.test(name)) &&
    !/\b(?:define|alias|inject|loader|banner|footer|drop|conditions|setup)\b/.test(text)
  );
}

const onlyKey = (key: string, pattern: RegExp) => (section: Section) =>
  section.entries().every(([name, child]) => name === key && pattern.test(child.settled() ?? ''));

export const ESBUILD: Verdict = keys({
  ...all(
    NO_EFFECT,
    `concurrency zipConcurrency buildConcurrency nativeZip watch keepOutputDirectory outputWorkFolder outputBuildFolder
      skipRebuild skipBuildExcludeFns disposeContext stripEntryResolveExtensions absPaths color logLevel logLimit
      logOverride logStyle metafile write allowOverwrite outfile outdir outbase chunkNames`,
  ),
  ...all(
    UNBUNDLED,
    `bundle minify minifyWhitespace minifyIdentifiers minifySyntax keepNames treeShaking ignoreAnnotations splitting
      sourcemap sourceRoot sourcesContent legalComments lineLimit charset target supported format outExtension
      outputFileExtension preserveSymlinks skipBuild`,
  ),
  ...all(
    listed('nothing is bundled; packages are installed from package.json'),
    'external exclude packages packager nodeExternals installExtraArgs',
  ),
  packagerOptions: keys({ scripts: CHANGES_CODE, ...all(NO_EFFECT, 'noInstall ignoreLockfile') }),
  packagePath: unless(allMatch(/^(?:\.\/)?package\.json$/), OTHER_PACKAGES),
  tsconfig: unless(
    allMatch(/^(?:\.\/)?tsconfig\.json$/),
    listed('the nearest tsconfig.json applies instead'),
  ),
  platform: unless(allMatch(/^node$/), CHANGES_CODE),
  mainFields: unless(allMatch(/^(?:(?:main|module) ?)*$/), CHANGES_CODE, UNBUNDLED),
  resolveExtensions: unless(allMatch(/^(?:\.(?:[cm]?[jt]sx?|json) ?)*$/), CHANGES_CODE, UNBUNDLED),
  // The framework's TypeScript template defines `require.resolve` away, to silence a warning of esbuild.
  define: unless(onlyKey('require.resolve', /^(?:undefined)?$/), CHANGES_CODE),
  banner: unless(onlyKey('js', COMMONJS_SHIM), CHANGES_CODE, UNBUNDLED),
  ...all(unless(onlyShapesBundle, CHANGES_CODE, UNBUNDLED), 'config configFile plugins'),
  ...all(
    CHANGES_CODE,
    `alias loader inject footer drop dropLabels pure conditions globalName mangleProps reserveProps mangleQuoted
      mangleCache jsx jsxFactory jsxFragment jsxImportSource jsxDev jsxSideEffects tsconfigRaw publicPath entryNames
      assetNames entryPoints stdin absWorkingDir nodePaths`,
  ),
});

export const ESBUILD_FUNCTION_SETTINGS = {
  ...all(NO_EFFECT, 'skipEsbuild disposeContext'),
  esbuildEntrypoint: CHANGES_CODE,
};

/** The settings of serverless-bundle. */
export const BUNDLE: Verdict = keys({ aliases: CHANGES_CODE, concatText: CHANGES_CODE }, UNBUNDLED);

/** Judges serverless-webpack by its configuration script. `settings` is `custom.webpack`, which may be the path. */
export function webpackVerdict(settings: Section): Verdict {
  const { inputs } = settings.reading;
  const path =
    (isMapping(settings.value) ? settings.get('webpackConfig') : settings).settled() ?? 'webpack.config.js';
  const script = withoutComments(textAt(inputs, path) ?? '');
  // Aliases usually repeat the `paths` of tsconfig.json, which fsched applies.
  const hasPaths = /"paths"\s*:/.test(withoutComments(textAt(inputs, 'tsconfig.json') ?? ''));
  const [change] =
    /\b(?:(?:Define|Environment|Provide|NormalModuleReplacement)Plugin|dotenv-webpack)\b/.exec(script) ??
    (hasPaths ? null : /\balias(?=['"]?\s*:(?!\s*\{\s*\}))/.exec(script)) ??
    [];
  return change === undefined
    ? PLUGIN
    : refused(
        `${path} uses ${change}, which can change what the code does, and fsched runs no bundler; ${PACKAGE_FIRST}`,
      );
}
