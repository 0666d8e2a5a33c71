/** Decides which functions of a project the cluster builds, and with which recipe. */
import { posix } from 'node:path';
import { type BuildRequest, defined, type PlannedFunction, type Recipe } from '../reading/plan.ts';
import type { ProjectTree } from '../reading/project-tree.ts';
import type { Reading } from '../reading/reading.ts';
import type { Section } from '../reading/section.ts';
import { all, judge, keys, NO_EFFECT, TRANSLATED, warned } from '../reading/verdicts.ts';
import {
  bootstrapRecipe,
  cargoRecipe,
  goMakeRecipe,
  goRecipe,
  gradleRecipe,
  hasGradle,
  javaRecipe,
  makefileOf,
  makeRecipe,
  mavenRecipe,
  mavenRoot,
} from './recipes.ts';

const { join } = posix;
const GO = 'go1.x';
/** The build methods whose work `fsched deploy` does for every function. */
const BUILT_IN = /^(?:python|nodejs|esbuild$)/;

/** `sam/esbuild.ts` has the options of esbuild. */
const BUILD_PROPERTIES = keys({
  ...all(TRANSLATED, 'Binary TrimGoPath'),
  UseNpmCi: NO_EFFECT,
  ...all(
    warned(
      'the code is not moved into parent packages; run "sam build", and deploy .aws-sam/build/template.yaml',
    ),
    'ParentPackageMode ParentPackages',
  ),
});

/** Reads the `Metadata` of a SAM function or layer. Returns undefined for one that is built already. */
export function readBuildRequest(logicalId: string, metadata: Section): BuildRequest | undefined {
  const directory = (key: string) => metadata.get(key).settled()?.replaceAll('\\', '/');
  const method = metadata.get('BuildMethod').settled();
  const properties = metadata.get('BuildProperties');
  const request = defined({
    method,
    binary: method === 'rust-cargolambda' ? properties.get('Binary').settled() : undefined,
    trimsPaths: method === 'esbuild' ? undefined : properties.get('TrimGoPath').flag(),
    sourceDirectory: directory('ProjectRootDirectory'),
    makefileDirectory: directory('ContextPath'),
    workingDirectory: directory('WorkingDirectory'),
  });
  // `sam build` adds SamResourceId to the template that it writes.
  const isBuilt = metadata.get('SamResourceId').isSet || metadata.get('SkipBuild').flag();
  if (isBuilt) return undefined;
  if (method !== 'esbuild') judge(properties, BUILD_PROPERTIES);
  return { ...request, logicalId };
}

/** Gives a function the recipe that its code needs. A `build` setting from the command line replaces the recipe. */
export function withRecipe(
  { build: request, ...planned }: PlannedFunction,
  tree: ProjectTree,
  reading: Reading,
): PlannedFunction {
  const { code, config } = planned;
  if (code.type !== 'path' || config.build !== undefined) return planned;
  const path = join(code.path, '.');
  const built =
    request === undefined || /\.(?:zip|jar)$/i.test(path)
      ? artifactRecipe(path, tree)
      : sourceRecipe(planned, path, request, tree, reading);
  const bootstrap = join(path, 'bootstrap');
  if (built !== null && config.runtime?.startsWith('provided') && tree.isElf(bootstrap)) {
    reading.report(
      `${planned.name} (${built.title})`,
      `not run, because ${bootstrap} is compiled already and runs as it is; delete it to have the cluster build it`,
    );
    return planned;
  }
  const program = config.runtime === GO ? config.handler : undefined;
  const recipe = built ?? (program === undefined ? null : programRecipe(path, program, code.patterns, tree));
  if (recipe === null) return planned;
  // A Go program for go1.x also serves the Runtime API.
  const runtime = config.runtime === GO ? { runtime: 'provided.al2023' } : {};
  return { ...planned, code: { ...code, recipe }, config: { ...config, ...runtime } };
}

/** Returns the recipe for the handler of a go1.x function, which names a compiled program. */
function programRecipe(
  path: string,
  program: string,
  patterns: readonly string[],
  tree: ProjectTree,
): Recipe | null {
  if (tree.has(join(path, program))) return bootstrapRecipe(path, program, patterns);
  return path === '.' ? goMakeRecipe(program, tree) : null;
}

function sourceRecipe(
  { code, config: { runtime = '', handler = '', serve }, hasWebAdapter }: PlannedFunction,
  path: string,
  request: BuildRequest,
  tree: ProjectTree,
  reading: Pick<Reading, 'report'>,
): Recipe | null {
  const method = request.method ?? runtime;
  const skip = (reason: string): null => {
    if (request.method !== undefined)
      reading.report(
        `${request.logicalId}.Metadata.BuildMethod`,
        `${reason}, so CodeUri must hold its result`,
      );
    return null;
  };
  if (method === 'makefile' || method.startsWith('provided')) {
    const makefile = tree.text(makefileOf(path, request));
    if (makefile === null) return skip('there is no Makefile to run');
    // Without BuildMethod, the Makefile may be the author's own way to produce CodeUri.
    const isMeant =
      request.method !== undefined || (/^include\b/m.test(makefile) && !tree.has(join(path, 'bootstrap')));
    const hasTarget = [request.logicalId, '%'].some((name) => makefile.includes(`build-${name}`));
    return isMeant || hasTarget ? makeRecipe(path, request) : null;
  }
  if (method === GO) return goRecipe(path, handler, request, tree) ?? skip('there is no go.mod to build');
  if (method === 'rust-cargolambda')
    return tree.has(join(path, 'Cargo.toml'))
      ? cargoRecipe(path, request, tree)
      : skip('there is no Cargo.toml to build');
  if (method.startsWith('java')) {
    // The dependency build compiles a Maven project that stands alone, if it is for a handler.
    const isAlone =
      !hasGradle(path, tree) &&
      mavenRoot(path, tree) === path &&
      !code.layers.some(({ build }) => build?.method?.startsWith('java'));
    return isAlone && !hasWebAdapter && serve === undefined ? null : javaRecipe(path, 'function', tree);
  }
  return BUILT_IN.test(method) ? null : skip('the build is not run');
}

/** Returns the recipe for a jar or zip that does not exist yet, if it is where Maven or Gradle would put it. */
function artifactRecipe(artifact: string, tree: ProjectTree): Recipe | null {
  const [, parent = '', output] = /^(.*\/)?(target|build)\/.+\.(?:jar|zip)$/.exec(artifact) ?? [];
  const path = join(parent, '.');
  if (output === undefined || tree.has(artifact)) return null;
  if (output === 'build') return hasGradle(path, tree) ? gradleRecipe(path, { artifact }, tree) : null;
  return tree.has(join(path, 'pom.xml')) ? mavenRecipe(path, { artifact }, tree) : null;
}
