/** The build and start commands of Go, Rust and Maven projects. */
import { basename, dirname, normalize } from 'node:path';
import { directRequirements, modulePath } from '../manifests/go-mod.ts';
import { listOf, stringOf, tableAt } from '../manifests/inputs.ts';
import { parsePom } from '../manifests/pom.ts';
import { wordsOf } from '../runtimes/http/start-file.ts';
import type { Choice, Finding } from './finding.ts';
import { embeddedBuilds, isLibrary, isProgram, programName } from './go-packages.ts';
import type { Project } from './project.ts';

const MAX_GO_FILES = 1000;
/** Following a program's imports reads many files. */
const MAX_WITH_ASSETS = 3;
const MAX_POM_BYTES = 1024 ** 2;
const BUILD_SCRIPT = /^\/\/go:build (?:tools|mage|generate|none|never)\r?$/m;
const OF_TOOLS = /(?:^|\/)(?:tools?|scripts|hack|build|internal|contrib|e2e)\/|test|mock|demo|\bdev\//;
const INVOKER = 'java-function-invoker';
const INVOKER_VERSION = '1.3.1';
const CARGO_BUILD = { command: 'cargo build --release', source: 'Cargo.toml' };
const MAVEN_BUILD = { command: 'mvn -B -DskipTests package', source: 'pom.xml' };

const asLambda = (file: string, build: string): Finding[] => [
  {
    problem: `${file} describes a Lambda function: build a file named bootstrap, as with --build '${build}'`,
  },
];

/** Without a go.sum, Go builds nothing that has a dependency. */
const goBuild = (project: Project, target: string): Choice => ({
  command: `go build ${project.has('go.sum') || project.hasDirectory('vendor') ? '' : '-mod=mod '}-o ${target}`,
  source: 'go.mod',
});

/** A program that is not linked with its release's production mode may load development keys and users. */
async function productionFlags(project: Project): Promise<string> {
  const text = (await project.text('.goreleaser.yaml')) || (await project.text('.goreleaser.yml'));
  const values = text.replace(/#.*/g, '').match(/-X [\w./-]{1,128}=(?:prod|production|release)(?![\w.{-])/g);
  return values === null ? '' : `-ldflags '${[...new Set(values)].slice(0, 4).join(' ')}' `;
}

function goCommands(project: Project, manifest: string, source: string, flags: string): Finding {
  const directory = dirname(source);
  const target = `bin/server ${flags}${directory === '.' ? '.' : `./${directory}`}`;
  const name = programName(project, manifest, directory);
  if (name === null) return { build: goBuild(project, target), serve: { command: 'bin/server', source } };
  return {
    build: goBuild(project, `${target} && ln -sf server bin/${name}`),
    // The user's own build, which an update may add later, makes no link.
    serve: { command: `[ bin/${name} -ef bin/server ] && exec bin/${name}; exec bin/server`, source },
  };
}

export async function go(project: Project): Promise<readonly Finding[]> {
  if (!project.has('go.mod')) return [];
  const manifest = await project.text('go.mod');
  const hasLambda = directRequirements(manifest).some((path) => path.endsWith('/aws-lambda-go'));
  let listens = false;
  let hasBuildScript = false;
  const sources = project.paths.filter(
    (path) => path.endsWith('.go') && !/_test\.go$|(?:^|\/)(?:vendor|testdata|examples?)\//.test(path),
  );
  const mains = new Map<string, string>();
  const depthOf = (path: string): number => path.split('/').length;
  const nearest = sources.sort((a, b) => depthOf(a) - depthOf(b)).slice(0, MAX_GO_FILES);
  const top = nearest.filter((path) => depthOf(path) === 1);
  const isTopLibrary = await isLibrary(project, top);
  for (const path of nearest) {
    if (mains.has('.')) break;
    const text = await project.text(path);
    listens ||= /\.Listen(?:AndServe)?\(|"PORT"/.test(text);
    if (isTopLibrary && depthOf(path) === 1) continue;
    if (!isProgram(text)) continue;
    if (depthOf(path) === 1 && BUILD_SCRIPT.test(text)) hasBuildScript = true;
    else mains.set(dirname(path), path);
  }
  if (hasLambda && !listens) return asLambda('go.mod', 'go build -o bootstrap');
  // Of several programs, the likeliest server is named as one, or after the module or its repository.
  const names = modulePath(manifest)
    .toLowerCase()
    .replace(/\/v\d+$/, '')
    .split('/');
  const likelihoodOf = (source: string): number => {
    const name = basename(dirname(source)).toLowerCase();
    return (
      4 * Number(/serv|^web$/.test(name)) +
      2 * Number(name === names.at(-1)) +
      Number(/^(?:cmd|app|api|src)$/.test(name) || name === names.at(-2)) -
      8 * Number(OF_TOOLS.test(source))
    );
  };
  const findings: Finding[] = [];
  const flags = await productionFlags(project);
  for (const source of [...mains.values()].sort((a, b) => likelihoodOf(b) - likelihoodOf(a)))
    findings.push({
      assets:
        findings.length < MAX_WITH_ASSETS ? await embeddedBuilds(project, nearest, dirname(source)) : [],
      ...(hasLambda && { rank: 'secondary' }),
      // A plain build may lack that script's steps, so a Dockerfile comes first.
      ...(hasBuildScript && !mains.has('.') && { rank: 'fallback' }),
      ...goCommands(project, manifest, source, flags),
    });
  return findings;
}

export async function rust(project: Project): Promise<readonly Finding[]> {
  if (!project.has('Cargo.toml')) return [];
  const problem = await project.syntaxProblem('Cargo.toml');
  if (problem !== undefined) return [{ problem }];
  const manifest = await project.table('Cargo.toml');
  const own = tableAt(manifest, 'package');
  const dependencies = tableAt(manifest, 'dependencies');
  if (dependencies.lambda_runtime ?? dependencies.lambda_http)
    return asLambda('Cargo.toml', 'cargo build --release && cp target/release/NAME bootstrap');
  const listed = listOf(manifest.bin).map((each) => tableAt(each));
  const paths = new Set(listed.map(({ path }) => normalize(stringOf(path))));
  const discovered = project.paths
    .filter((path) => own.autobins !== false && !paths.has(path))
    .flatMap((path) =>
      path === 'src/main.rs' ? [own.name] : (/^src\/bin\/([\w-]+)(?:\/main)?\.rs$/.exec(path)?.[1] ?? []),
    );
  const all = [...discovered, ...listed.map(({ name }) => name)].filter((name) => name !== undefined);
  const names = new Set(own['default-run'] ? [own['default-run']] : all);
  const programs = [...names].map(stringOf).filter((name) => /^[\w-]{1,64}$/.test(name));
  if (programs.length === 0) return [{ problem: 'Cargo.toml has no program of its own' }];
  const port = dependencies.rocket === undefined ? '' : 'ROCKET_PORT=$PORT ';
  return programs.map((name) => ({
    build: CARGO_BUILD,
    serve: { command: `${port}target/release/${name}`, source: 'Cargo.toml' },
  }));
}

export async function java(project: Project): Promise<readonly Finding[]> {
  const gradle = ['build.gradle', 'build.gradle.kts'].find((name) => project.has(name));
  if (!project.has('pom.xml'))
    return gradle === undefined
      ? []
      : [{ problem: `${gradle} needs a --build, such as './gradlew bootJar'` }];
  const text = await project.text('pom.xml', MAX_POM_BYTES);
  if (text === '') return [];
  const pom = parsePom(text);
  if (!pom.ok) return [{ problem: pom.error }];
  const { artifacts, packaging, functionTarget = '' } = pom.value;
  const named = /^[\w.]{1,255}$/.exec(functionTarget)?.[0];
  const target = (await project.functionTarget()) ?? (named && { name: named, source: 'pom.xml' });
  if (target && artifacts.includes('functions-framework-api')) {
    const artifact = `com.google.cloud.functions.invoker:${INVOKER}:${INVOKER_VERSION}`;
    const copy = `dependency:copy-dependencies dependency:copy -Dartifact=${artifact} -DoutputDirectory=target/lib`;
    const command = `java -jar target/lib/${INVOKER}-${INVOKER_VERSION}.jar --classpath 'target/classes:target/lib/*' --target ${target.name}`;
    return [
      {
        build: { ...MAVEN_BUILD, command: `${MAVEN_BUILD.command} ${copy}` },
        serve: { command, source: target.source },
      },
    ];
  }
  if (!artifacts.includes('spring-boot-maven-plugin')) return [];
  if (packaging === 'pom')
    return [
      {
        problem: `pom.xml only lists modules: add --build '${MAVEN_BUILD.command}', and a --serve that starts one`,
      },
    ];
  const jar = `"$(ls -S target/*.${packaging === 'war' ? 'war' : 'jar'} | head -n 1)"`;
  return [
    { build: MAVEN_BUILD, serve: { command: `java -Dserver.port=$PORT -jar ${jar}`, source: 'pom.xml' } },
  ];
}

/**
 * The builds that make the programs which a Procfile starts. As on Heroku, Go's programs go into bin/. If a command
 * names a file of the project, it may run that file, so a build is needed only for a result that a command names too.
 */
export async function compiledBuilds(project: Project, commands: readonly string[]): Promise<Choice[]> {
  const words = commands.flatMap(wordsOf).map((word) => word.replace(/^\.\//, ''));
  const namesOwnFile = words.some((word) => !word.endsWith('.sh') && project.has(word));
  const needs = (directory: string): boolean =>
    !namesOwnFile || words.some((word) => word.startsWith(`${directory}/`) && !project.has(word));
  const module = basename(modulePath(await project.text('go.mod')).replace(/\/v\d+$/, ''));
  const programs = commands.map((command) => wordsOf(command.replace(/^(?:\w+=\S* +|exec )+/, ''))[0] ?? '');
  const startsGoProgram = programs.some(
    (name) =>
      !project.has(`bin/${name}`) &&
      (name === module ||
        project.paths.some((path) => path.endsWith('.go') && basename(dirname(path)) === name)),
  );
  // Such a command expects the result of a plain `go build`.
  const isAtTop = programs.includes(`./${module}`) && /^[\w-]+$/.test(module) && !project.has(module);
  const goTarget = isAtTop && !project.hasDirectory(module) ? `${module} .` : 'bin/ ./...';
  const needsTarget = needs('target') && !project.hasDirectory('target');
  return [
    ...(project.has('go.mod') && (needs('bin') || startsGoProgram || isAtTop)
      ? [goBuild(project, goTarget)]
      : []),
    ...(project.has('Cargo.toml') && needsTarget ? [CARGO_BUILD] : []),
    ...(project.has('pom.xml') && needsTarget ? [MAVEN_BUILD] : []),
  ];
}
