/** Shell scripts that build as the workflows of `sam build` do (aws/aws-lambda-builders), for the nodes' platform. */
import { posix } from 'node:path';
import { shellQuoted as quoted } from '../../../node/base/lib/shell-quote.ts';
import { ProjectError } from '../reading/document.ts';
import type { BuildRequest, Recipe } from '../reading/plan.ts';
import type { ProjectTree } from '../reading/project-tree.ts';

const { join } = posix;
/** Makes the paths of a project absolute, so that `..` can be compared. */
const ORIGIN = '/_'.repeat(32);
const between = (from: string, to: string): string =>
  posix.relative(posix.resolve(ORIGIN, from), posix.resolve(ORIGIN, to)) || '.';
const isInside = (path: string, directory: string): boolean =>
  !/^\.\.(?:\/|$)/.test(between(directory, path));

/** The nearest directory that contains all of the paths. */
function commonParent(first: string, ...others: readonly string[]): string {
  let parent = join(first, '.');
  while (!others.every((path) => isInside(path, parent))) {
    if (others.some(posix.isAbsolute))
      throw new ProjectError(`the build of ${first} needs files outside it; name them by relative paths`);
    parent = join(parent, '..');
  }
  return parent;
}

/** The directory and those above it, up to that of the project file. */
function ancestorsOf(directory: string): string[] {
  const own = join(directory, '.');
  return own === '.' || !isInside(own, '.') ? [own] : [own, ...ancestorsOf(posix.dirname(own))];
}

/** The directories that a manifest names by the first group of `pattern`. */
const namedIn = (tree: ProjectTree, directory: string, manifest: string, pattern: RegExp): string[] =>
  Array.from(tree.text(join(directory, manifest))?.matchAll(pattern) ?? [], ([, path = '']) =>
    join(directory, path),
  );

/** @param needed other directories that the build reads */
function recipeIn(
  directory: string,
  needed: readonly string[],
  { lines, outputs = [], ...rest }: Pick<Recipe, 'title' | 'tools'> & { lines: string[]; outputs?: string[] },
): Recipe {
  const root = commonParent(directory, ...needed);
  const patterns = outputs.map((path) => `!${path}/**`);
  return {
    ...rest,
    root,
    patterns,
    script: [`cd ./${quoted(between(root, directory))}`, ...lines].join('\n'),
  };
}

export const makefileOf = (path: string, request: BuildRequest): string =>
  join(request.makefileDirectory ?? request.sourceDirectory ?? path, 'Makefile');

const MAKE_HINT =
  'if the Makefile needs files outside its directory, set ProjectRootDirectory, ContextPath and WorkingDirectory in Metadata';

export function makeRecipe(path: string, request: BuildRequest): Recipe {
  const source = request.sourceDirectory ?? path;
  const directory = request.workingDirectory ?? source;
  const makefile = makefileOf(path, request);
  const target = `build-${request.logicalId}`;
  return recipeIn(directory, [source, posix.dirname(makefile)], {
    title: `make ${target}`,
    tools: ['make'],
    lines: [
      `make --makefile ${quoted(between(directory, makefile))} ${quoted(target)} ||`,
      `{ echo ${quoted(MAKE_HINT)} >&2; exit 1; }`,
    ],
  });
}

/** Returns null if the directory is in no Go module. */
export function goRecipe(
  path: string,
  handler: string,
  request: BuildRequest,
  tree: ProjectTree,
): Recipe | null {
  const module = ancestorsOf(path).find((each) => tree.has(join(each, 'go.mod')));
  if (module === undefined) return null;
  const workspace = ancestorsOf(module).filter((each) => tree.has(join(each, 'go.work')));
  const build = `go build${request.trimsPaths ? ' -trimpath' : ''} -o "$ARTIFACTS_DIR/bootstrap"`;
  return recipeIn(path, [module, ...workspace, ...namedIn(tree, module, 'go.mod', /=>\s*(\.\.\S*)/g)], {
    title: 'go build',
    tools: ['go'],
    // If the directory has no Go files, the handler names the package.
    lines: [`if ls ./*.go >/dev/null 2>&1; then ${build} .; else ${build} ./${quoted(handler)}; fi`],
  });
}

/** Makes a program that was compiled for go1.x, which starts the handler's file, the bootstrap of its code. */
export const bootstrapRecipe = (path: string, program: string, patterns: readonly string[]): Recipe => ({
  ...recipeIn(path, [], {
    title: `${program} as bootstrap`,
    tools: [],
    lines: [
      'cp -Rp . "$ARTIFACTS_DIR"',
      ...(program === 'bootstrap' ? [] : [`ln -sf ./${quoted(program)} "$ARTIFACTS_DIR/bootstrap"`]),
    ],
  }),
  patterns,
});

/**
 * The Serverless Framework compiles nothing, so its Go services have a Makefile with the target `build`. Returns null
 * unless that target compiles `program` in a Go module.
 */
export function goMakeRecipe(program: string, tree: ProjectTree): Recipe | null {
  const [, commands = ''] = /^build\s*:.*\n((?:\t.*\n?)+)/m.exec(tree.text('Makefile') ?? '') ?? [];
  const compiles = ([, directory = '.', output = '']: RegExpExecArray): boolean =>
    join(directory, output) === join(program) &&
    ancestorsOf(directory).some((each) => tree.has(join(each, 'go.mod')));
  if (!commands.matchAll(/^\t(?:cd (\S+) &&)?.*\bgo build\b.*\s-o\s+(\S+)/gm).some(compiles)) return null;
  const recipe = bootstrapRecipe('.', program, []);
  return { ...recipe, title: 'make build', tools: ['make', 'go'], script: `make build\n${recipe.script}` };
}

export function cargoRecipe(path: string, { binary }: BuildRequest, tree: ProjectTree): Recipe {
  const workspace =
    ancestorsOf(path).find((each) => /^\s*\[workspace\b/m.test(tree.text(join(each, 'Cargo.toml')) ?? '')) ??
    path;
  const local = namedIn(tree, path, 'Cargo.toml', /\bpath\s*=\s*["'](\.\.[^"']*)/g);
  const build = `cargo build --release${binary === undefined ? '' : ` --bin ${quoted(binary)}`}`;
  return recipeIn(path, [workspace, ...local], {
    title: build,
    tools: ['cargo'],
    outputs: [join(workspace, 'target')],
    lines: [
      `${build} --target-dir "$TMPDIR/target"`,
      'cd "$TMPDIR/target/release"',
      `set -- $(find . -maxdepth 1 -type f -perm -u+x ! -name '*.so')`,
      '[ $# = 1 ] || { echo "Cargo built $# programs; name one in BuildProperties.Binary" >&2; exit 1; }',
      'cp "$1" "$ARTIFACTS_DIR/bootstrap"',
    ],
  });
}

/** What a Java build leaves: a function's classes with lib/, a layer's java/lib/, or the file at this path. */
export type JavaProduct = 'function' | 'layer' | { readonly artifact: string };

const takeArtifact = (directory: string, { artifact }: { readonly artifact: string }): string[] => [
  `artifact="$PWD"/${quoted(between(directory, artifact))}`,
  `[ -f "$artifact" ] || { echo ${quoted(`the build did not create ${artifact}; correct the path`)} >&2; exit 1; }`,
  artifact.endsWith('.jar')
    ? 'cp "$artifact" "$ARTIFACTS_DIR"'
    : 'cd "$ARTIFACTS_DIR" && "$JAVA_HOME/bin/jar" xf "$artifact"',
];

/** The directory of the outermost POM that has this one among its modules. */
export function mavenRoot(path: string, tree: ProjectTree): string {
  const parent = ancestorsOf(path)
    .slice(1)
    .find((each) =>
      namedIn(tree, each, 'pom.xml', /<module>\s*([^<]*?)\s*</g).some(
        (module) => between(module, path) === '.',
      ),
    );
  return parent === undefined ? path : mavenRoot(parent, tree);
}

export function mavenRecipe(path: string, product: JavaProduct, tree: ProjectTree): Recipe {
  const top = mavenRoot(path, tree);
  const module = between(top, path);
  // A layer is installed, because a function's POM may depend on it.
  const install = `mvn -B -q -DskipTests install${module === '.' ? '' : ` -pl ${quoted(module)} -am`}`;
  const libraries = (directory: string): string[] => [
    `cd ./${quoted(module)}`,
    `mkdir -p "${directory}"`,
    `mvn -B -q dependency:copy-dependencies -DincludeScope=runtime -Dmdep.prependGroupId=true -DoutputDirectory="${directory}"`,
  ];
  const collect =
    product === 'function'
      ? [...libraries('$ARTIFACTS_DIR/lib'), 'cp -R target/classes/. "$ARTIFACTS_DIR"']
      : product === 'layer'
        ? [...libraries('$ARTIFACTS_DIR/java/lib'), 'cp target/*.jar "$ARTIFACTS_DIR/java/lib"']
        : takeArtifact(top, product);
  return recipeIn(top, [], {
    title: 'mvn install',
    tools: ['mvn'],
    outputs: [join(path, 'target')],
    lines: [install, ...collect],
  });
}

const GRADLE_COPIES = {
  function: "from p.sourceSets.main.output; into('lib') { from p.configurations.runtimeClasspath }",
  layer: "into('java/lib') { from p.tasks.jar, p.configurations.runtimeClasspath }",
};

export function gradleRecipe(path: string, product: JavaProduct, tree: ProjectTree): Recipe {
  const above = (...names: string[]) =>
    ancestorsOf(path).find((each) => names.some((name) => tree.has(join(each, name))));
  const top = above('settings.gradle', 'settings.gradle.kts') ?? path;
  const wrapper = above('gradlew');
  // The wrapper downloads Gradle from outside the package registries, so an installed one is the fallback.
  const choose =
    wrapper === undefined
      ? ['run_gradle() { gradle "$@"; }']
      : [
          `run_gradle() { sh ./${quoted(between(path, join(wrapper, 'gradlew')))} "$@"; }`,
          'run_gradle --version >/dev/null || { echo "gradlew does not start, so the gradle of the node is used" >&2; run_gradle() { gradle "$@"; }; }',
        ];
  const gradle = 'run_gradle --no-daemon --quiet';
  const lines =
    typeof product === 'object'
      ? [`${gradle} build -x test`, ...takeArtifact(path, product)]
      : [
          `cat > "$TMPDIR/package.gradle" <<'END'`,
          "allprojects { p -> p.plugins.withId('java') { p.tasks.register('fschedPackage', Copy) {",
          `  into System.getenv('ARTIFACTS_DIR'); duplicatesStrategy = 'exclude'; ${GRADLE_COPIES[product]}`,
          '} } }',
          'END',
          `${gradle} --init-script "$TMPDIR/package.gradle" fschedPackage`,
        ];
  return recipeIn(path, [top, wrapper ?? path], {
    title: 'gradle build',
    tools: wrapper === undefined ? ['gradle'] : [],
    outputs: [join(path, 'build'), join(top, '.gradle')],
    // These options hold the home directory and the proxy, which Java does not take from the environment.
    lines: ['export JAVA_TOOL_OPTIONS="$MAVEN_OPTS"', ...choose, ...lines],
  });
}

export const pipLayerRecipe = (path: string): Recipe =>
  recipeIn(path, [], {
    title: 'pip install',
    tools: [],
    lines: [
      'pip install -r requirements.txt --target "$ARTIFACTS_DIR/python"',
      'mkdir -p "$ARTIFACTS_DIR/python"',
      'cp -Rpf . "$ARTIFACTS_DIR/python"',
    ],
  });

export function npmLayerRecipe(path: string, tree: ProjectTree): Recipe {
  const local = namedIn(tree, path, 'package.json', /"file:(\.\.[^"]*)"/g);
  return recipeIn(path, local, {
    title: 'npm install',
    tools: [],
    outputs: [join(path, 'node_modules')],
    lines: [
      'npm install --omit=dev --install-links --no-audit --no-fund',
      'cp -Rp . "$ARTIFACTS_DIR/nodejs"',
    ],
  });
}

export const hasGradle = (path: string, tree: ProjectTree): boolean =>
  ['build.gradle', 'build.gradle.kts'].some((name) => tree.has(join(path, name)));

export function javaRecipe(path: string, product: JavaProduct, tree: ProjectTree): Recipe | null {
  if (hasGradle(path, tree)) return gradleRecipe(path, product, tree);
  return tree.has(join(path, 'pom.xml')) ? mavenRecipe(path, product, tree) : null;
}
