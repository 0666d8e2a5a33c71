/** The verdicts for plugins, and for their settings under `custom`. Version 4 has two of these plugins built in. */
import { isMapping } from '../reading/document.ts';
import type { Section } from '../reading/section.ts';
import {
  all,
  byValue,
  keys,
  listed,
  NO_EFFECT,
  TRANSLATED,
  type Verdict,
  warned,
} from '../reading/verdicts.ts';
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

export const PLUGIN: Verdict = byValue((plugin) => {
  const name = plugin.required();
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
const eachMatches = (pattern: RegExp) => (section: Section) =>
  (section.texts() ?? []).every((text) => pattern.test(text));

const OTHER_PACKAGES = unless(
  isOff,
  warned(`not applied, although it changes which packages are installed; ${PACKAGE_FIRST}`),
);
const BUILT_BY_NODES = unless(isOff, listed('the nodes install the packages for their own platform'));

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
  pipCmdExtraArgs: TRANSLATED,
  // These are usually the system libraries that a package was compiled against.
  dockerExtraFiles: unless(eachMatches(/\.so[.\d*]*$/), OTHER_PACKAGES, BUILT_BY_NODES),
  poetryOnlyGroups: unless(allMatch(/^(?:main)?$/), OTHER_PACKAGES),
  ...all(OTHER_PACKAGES, 'vendor poetryWithGroups uvWithGroups uvOnlyGroups uvOptionalDependencies'),
});

export const PYTHON_FUNCTION_SETTINGS = { module: TRANSLATED, vendor: OTHER_PACKAGES };

export const DOTENV: Verdict = keys({
  ...all(TRANSLATED, 'path basePath include exclude variableExpansion'),
  required: keys(all(TRANSLATED, 'file env')),
  ...all(NO_EFFECT, 'logging v4BreakingChanges'),
  dotenvParser: warned(`fsched runs no scripts while it reads a project; ${PACKAGE_FIRST}`),
});

const UNBUNDLED = listed('nothing is bundled; the sources run as they are');
const CHANGES_CODE = unless(
  isOff,
  warned(`fsched runs no bundler, and this can change what the code does; ${PACKAGE_FIRST}`),
);

/** The usual banners, which only give a bundle the variables of CommonJS, or source maps in its stack traces. */
const COMMONJS_SHIM =
  /^(?:\s*(?:import\s[\w\s{},*]+from\s*(['"])(?:node:)?(?:module|url|path)\1|(?:const|var|let)\s+(?:require|__dirname|__filename)\s*=[^;\n]+|(?:import\s*|require\()['"]source-map-support(?:\/register)?(?:\.js)?['"]\)?(?:\.install\(\))?);?)*\s*$/;

const isInert = (section: Section): boolean =>
  section.entries().every(([, text]) => COMMONJS_SHIM.test(withoutComments(text.settled() ?? '')));

/** Whether each loader treats its files as Node does without a bundler. */
const hasPlainLoaders = (section: Section): boolean =>
  section
    .entries()
    .every(([extension, loader]) =>
      /^\.(?:node (?:file|copy)|json json|[cm]?js js|[cm]?ts ts|tsx tsx)$/.test(
        `${extension} ${loader.settled()}`,
      ),
    );

/** Whether each alias repeats an entry of `paths` in tsconfig.json, which fsched applies. */
function repeatsPaths(section: Section): boolean {
  const config = withoutComments(textAt(section.reading.inputs, 'tsconfig.json') ?? '');
  const bare = (path: string): string => path.replace(/^\.\/|\/\*?$/g, '');
  const paths = Array.from(
    config.matchAll(/"([^"]+)"\s*:\s*\[\s*"([^"]+)"/g),
    ([, name = '', target = '']) => `${bare(name)} ${bare(target)}`,
  );
  return section
    .items()
    .flatMap((item) => item.entries())
    .every(([name, target]) => paths.includes(`${name} ${bare(target.required())}`));
}

/** The usual commands after an install, which fit the packages to Lambda's platform or remove some. */
const PLATFORM_SCRIPT =
  /^(?:\w+=\S+ )*(?:npm rebuild(?: [^;&|]*)?|rm -rf? (?:\.\/)?node_modules\/[^\s;&|]+|npm (?:i|install) (?=.*--(?:arch|platform|os|cpu)=)(?:(?:--[\w=-]+|sharp) ?)+)$/;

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
      outputFileExtension preserveSymlinks skipBuild mangleProps reserveProps mangleQuoted mangleCache globalName
      publicPath assetNames`,
  ),
  ...all(
    listed('nothing is bundled; packages are installed from package.json'),
    'external exclude packages packager nodeExternals installExtraArgs',
  ),
  packagerOptions: keys({
    scripts: unless(eachMatches(PLATFORM_SCRIPT), CHANGES_CODE, BUILT_BY_NODES),
    ...all(NO_EFFECT, 'noInstall ignoreLockfile'),
  }),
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
  ...all(unless(isInert, CHANGES_CODE, UNBUNDLED), 'banner footer'),
  alias: unless(repeatsPaths, CHANGES_CODE, UNBUNDLED),
  loader: unless(hasPlainLoaders, CHANGES_CODE, UNBUNDLED),
  conditions: unless(eachMatches(/^(?:node|import|require|default|module)$/), CHANGES_CODE, UNBUNDLED),
  ...all(
    unless(
      eachMatches(/^(?:debugger|console(?:\.\w+)?)$/),
      CHANGES_CODE,
      listed('nothing is bundled, so these log calls stay'),
    ),
    'drop pure',
  ),
  ...all(unless(onlyShapesBundle, CHANGES_CODE, UNBUNDLED), 'config configFile plugins'),
  ...all(
    CHANGES_CODE,
    `inject dropLabels jsx jsxFactory jsxFragment jsxImportSource jsxDev jsxSideEffects tsconfigRaw entryNames
      entryPoints stdin absWorkingDir nodePaths`,
  ),
});

export const ESBUILD_FUNCTION_SETTINGS = {
  ...all(NO_EFFECT, 'skipEsbuild disposeContext'),
  esbuildEntrypoint: CHANGES_CODE,
};

/** The settings of serverless-bundle. */
export const BUNDLE: Verdict = keys(
  { aliases: unless(repeatsPaths, CHANGES_CODE, UNBUNDLED), concatText: CHANGES_CODE },
  UNBUNDLED,
);

/** Judges serverless-webpack by its configuration script. `settings` is `custom.webpack`, which may be the path. */
export function webpackVerdict(settings: Section): Verdict {
  const { inputs } = settings.reading;
  const path =
    (isMapping(settings.value) ? settings.get('webpackConfig') : settings).settled() ?? 'webpack.config.js';
  // Defining GENTLY only undoes what bundling does to the package formidable.
  const script = withoutComments(textAt(inputs, path) ?? '').replace(
    /DefinePlugin\(\{\s*['"]global\.GENTLY['"]:\s*false,?\s*\}\)/,
    '',
  );
  // Aliases usually repeat the `paths` of tsconfig.json, which fsched applies.
  const hasPaths = /"paths"\s*:/.test(withoutComments(textAt(inputs, 'tsconfig.json') ?? ''));
  const [change] =
    /\b(?:(?:Define|Environment|Provide|NormalModuleReplacement)Plugin|dotenv-webpack)\b/.exec(script) ??
    (hasPaths ? null : /\balias(?=['"]?\s*:(?!\s*\{\s*\}))/.exec(script)) ??
    [];
  return change === undefined
    ? PLUGIN
    : warned(
        `${path} uses ${change}, which can change what the code does, and fsched runs no bundler; ${PACKAGE_FIRST}`,
      );
}
