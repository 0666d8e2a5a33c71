/** The rules of ./remedies.ts that know the messages of installers, bundlers and compilers. */
import { shellQuoted } from '../../base/lib/shell-quote.ts';
import { tableAt } from '../manifests/inputs.ts';
import { normalizeName } from '../manifests/python/specifiers.ts';
import { managerOf, nodeToolsOf } from './node-install.ts';
import { hasFailedNpm, otherSiteIn } from './node-output.ts';
import { readPackages } from './python-packages.ts';
import { chain, type Remedy, type Rule } from './remedy.ts';

/** Installs only what the project names, because anyone can publish a package with a module's name. */
const pythonPackage: Rule = async ({ project, build, output }) => {
  const [, module] = /No module named '(\w{1,64})/.exec(output) ?? [];
  if (module === undefined) return undefined;
  const name = normalizeName(module);
  const installing = (what: string, source: string): Remedy | undefined =>
    build.includes(what) ? undefined : { source, build: chain(`pip install ${what}`, build) };
  if (module === 'pkg_resources' || module === 'distutils' || module === 'setuptools')
    return installing(
      "'setuptools<81'",
      `the import of ${module}, which virtual environments no longer have`,
    );
  const lists = (line: string): boolean =>
    normalizeName(/^[\w.-]*/.exec(line)?.[0] ?? '').replace(/^python-/, '') === name;
  const extras = Object.entries(
    tableAt(await project.table('pyproject.toml'), 'project', 'optional-dependencies'),
  )
    .map(([extra, lines]) => ({ extra, lines: [lines].flat().filter((line) => typeof line === 'string') }))
    .filter(({ extra, lines }) => /^[\w-]+$/.test(extra) && !/dev|test|doc/.test(extra) && lines.some(lists))
    .sort((a, b) => a.lines.length - b.lines.length);
  if (extras[0])
    return installing(
      extras[0].lines.map(shellQuoted).join(' '),
      `the extra ${extras[0].extra}, which has ${module}`,
    );
  const optional = (await readPackages(project, 'pyproject.toml')).optional.get(name);
  if (optional !== undefined) return installing(shellQuoted(optional), `the group that has ${module}`);
  const files = project.paths.filter(
    (path) => /requirements(?:.*\.txt)?$/.test(path) && !/dev|test|doc/.test(path),
  );
  for (const file of files.slice(0, 16))
    if ((await project.text(file)).split('\n').some(lists))
      return installing(`-r ${file}`, `${file}, which has ${module}`);
  return undefined;
};

const developmentPackage: Rule = async ({ project, build, isDevelopment, symptoms, output }) => {
  const [, program, module] =
    /: ([\w-]{1,64}): (?:command )?not found|Cannot find (?:module|package) '((?:@[\w.-]{1,64}\/)?[\w.-]{1,64})/.exec(
      output,
    ) ?? [];
  const json = await project.table('package.json');
  const name = program === 'tsc' ? 'typescript' : (program ?? module ?? '');
  const isPruned = Object.hasOwn(tableAt(json, 'devDependencies'), name) && !symptoms.build?.isCommand;
  if (!isPruned || isDevelopment || build.includes('devDependencies')) return undefined;
  const move = `node -e "p=require('./package.json');p.dependencies={...p.devDependencies,...p.dependencies};delete p.devDependencies;fs.writeFileSync('package.json',JSON.stringify(p))"`;
  const relock =
    managerOf(project, json) === 'pnpm' ? 'pnpm install --lockfile-only --no-frozen-lockfile' : '';
  return {
    source: `the need for ${name}, which is among the devDependencies`,
    build: chain(build, move, relock),
  };
};

const TOOL_VERSIONS: Readonly<Record<string, number>> = { bun: 1, yarn: 1, pnpm: 10 };

/** The tool gets a directory of its own, which the removal of development packages spares. */
const packageManager: Rule = ({ build, serve, output }) => {
  const [, tool] = /\b(bun|yarn|pnpm)x?['’]?: (?:(?:command )?not found|No such file)/.exec(output) ?? [];
  const wanted = tool && `${tool}@${TOOL_VERSIONS[tool]}`;
  if (!wanted || build.includes(`.tools ${wanted}`)) return undefined;
  const path = 'export PATH="$PWD/.tools/node_modules/.bin:$PATH"';
  return {
    source: `the need for ${tool}`,
    build: chain(`npm install --prefix .tools ${wanted}`, path, build),
    ...(serve !== '' && { serve: chain(path, serve) }),
  };
};

const BUILD_VARIABLES: readonly (readonly [symptom: RegExp, assignment: string, source: string])[] = [
  [
    /ERR_OSSL_EVP_UNSUPPORTED|digital envelope routines::unsupported/,
    'NODE_OPTIONS=--openssl-legacy-provider',
    "the bundler's need for an old hash function",
  ],
  [/JavaScript heap out of memory/, 'NODE_OPTIONS=--max-old-space-size=4096', "the size of the build's heap"],
  [/Treating warnings as errors because process\.env\.CI/, 'CI=false', 'the warnings that fail the build'],
  [/The engine "node" is incompatible/, 'YARN_IGNORE_ENGINES=true', "Yarn's check of Node's version"],
  [
    /requires go >= .{1,80}GOTOOLCHAIN=local/,
    'GOTOOLCHAIN=auto',
    'the newer Go that it needs, which Go downloads',
  ],
  [
    /maximum socket length|AF_UNIX path too long|listen EINVAL.{1,256}\.(?:sock|pipe)/,
    'TMPDIR=/tmp',
    "the limit on a socket's path",
  ],
];

const buildVariable: Rule = ({ build, output }) => {
  const [, assignment, source] =
    BUILD_VARIABLES.find(([symptom, each]) => symptom.test(output) && !build.includes(each)) ?? [];
  return source === undefined ? undefined : { source, build: chain(`export ${assignment}`, build) };
};

/** Yarn, and the npm that wrote a lock file, may accept packages that the node's npm rejects. */
const strictInstall: Rule = async ({ project, build, output }) => {
  if (
    !/npm help ci|ERESOLVE|--legacy-peer-deps|EOVERRIDE|EUNSUPPORTEDPROTOCOL/.test(
      output.replace(/^npm warn.*/gm, ''),
    )
  )
    return undefined;
  const tools = await nodeToolsOf(project, '.');
  // Unlike --legacy-peer-deps, this still installs the peers that do not conflict.
  const lenient = 'npm install --force --include=dev';
  const install =
    tools?.name === 'yarn' ? `${tools.manager} install --production=false --ignore-engines` : lenient;
  const isOfTop = hasFailedNpm(output) && !build.startsWith(install);
  const changed = isOfTop
    ? chain(install, build)
    : build.replace(/\bnpm (?:ci|install) --include=dev/g, lenient);
  return changed === build
    ? undefined
    : { source: 'the packages that npm rejects, but their versions may change', build: changed };
};

const otherOutput: Rule = ({ output }) => {
  const directory = otherSiteIn(output);
  return directory === undefined
    ? undefined
    : {
        source: 'the page that the build made',
        flags: ['--static', directory, '--static-fallback', 'index.html'],
      };
};

export const BUILD_RULES: readonly Rule[] = [
  otherOutput,
  buildVariable,
  strictInstall,
  pythonPackage,
  packageManager,
  developmentPackage,
];
