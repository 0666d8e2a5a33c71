/**
 * Corrects the commands of a deploy by what its failure says. Each rule knows a message of a language's own tools, and
 * none knows an application. The output is untrusted, so a command gets only plain words from it.
 */
import { basename, dirname, join } from 'node:path';
import { tableAt } from '../manifests/inputs.ts';
import { BUILD_RULES } from './build-remedies.ts';
import { frontEnds, unbuiltFrontEnds } from './front-ends.ts';
import { GO_RULES } from './go-remedies.ts';
import { buildScriptOf } from './node.ts';
import { managerOf } from './node-install.ts';
import { migrationScriptOf } from './node-notes.ts';
import { otherPortIn } from './node-output.ts';
import { hasDatabase, isOfFlask, staticFilesBuild } from './python-django.ts';
import { type Attempt, chain, lacksPages, type Remedy, type Rule } from './remedy.ts';
import { within } from './shell-commands.ts';
import { USAGE_RULES } from './usage-remedies.ts';

const FIRST_EPHEMERAL_PORT = 32_768;
const MISSING =
  /no such file|not found|ENOENT|not exist|n't exist|(?:not|n't|unable to|failed to) (?:find|read|open|load|resolve)|no module named|missing|no config/i;
const UNREACHABLE =
  /EAI_AGAIN|ECONNREFUSED|dial tcp|failure in name resolution|Network is unreachable|Connection refused/;
const NO_TABLE = /no such table|relation "\w+" does not exist|table .{1,80} does(?:n't| not) exist/i;
const SAMPLE = /[._-](?:example|sample|dist|default|template|tmpl)(?=\.|$)|^(?:example|sample|default)[._-]/i;
const SETTINGS = /\.(?:ya?ml|toml|ini|cfg|conf)$|(?:conf|settings)\w*\.(?:json|[cm]?[jt]s|py)$/i;

const otherPort: Rule = ({ project, serve, output }) => {
  const port = otherPortIn(output);
  if (port === undefined) return undefined;
  // The kernel may have chosen it, and the server then needs its own variable, which has the prefix of its others.
  const [prefix] = Object.keys(project.variables).flatMap(
    (name) => /^(?!NODE_)[A-Z\d]{2,32}_/.exec(name) ?? [],
  );
  return Number(port) >= FIRST_EPHEMERAL_PORT && prefix && serve !== '' && !serve.includes('PORT')
    ? { source: 'a port that seems random', serve: chain(`export ${prefix}PORT=$PORT`, serve) }
    : { source: 'the port on which the server listens', flags: ['--port', port] };
};

const network: Rule = ({ hasNetwork, symptoms, output }) =>
  hasNetwork || symptoms.build || !UNREACHABLE.test(output)
    ? undefined
    : {
        source: "a failed connection, but it gives the function the node's whole network",
        flags: ['--network'],
      };

const isSettingsFile = (path: string): boolean =>
  SETTINGS.test(basename(path).replace(SAMPLE, '')) ||
  (SAMPLE.test(basename(path)) && /^(?:settings|conf\w*)$/.test(basename(dirname(path))));

/** A sample has the missing file's name, with a mark such as `.example` or in another directory. */
const sampleSettings: Rule = ({ project, build, serve, output }) => {
  const lines = output.split('\n').filter((line) => MISSING.test(line));
  const words = new Set(
    lines.flatMap((line) => line.replaceAll('/var/task/', '').match(/[\w./-]{0,200}\w/g) ?? []),
  );
  const named = new Map([...words].sort((a, b) => a.length - b.length).map((word) => [basename(word), word]));
  const stems = new Set(
    [...words].map((word) => word.split(/[./]/).at(-1)?.toLowerCase().replace('uration', '')),
  );
  const entered = /^cd ([\w./-]+) &&/.exec(serve)?.[1] ?? '.';
  const rankOf = (path: string): number => path.split('/').length + (SAMPLE.test(basename(path)) ? 0 : 4);
  const samples = project.paths.filter((path) => isSettingsFile(path) && !/test|node_modules/.test(path));
  for (const sample of samples.slice(0, 1000).sort((a, b) => rankOf(a) - rankOf(b))) {
    const name = basename(sample).replace(SAMPLE, '');
    const beside = stems.has(name.split('.', 1)[0]) ? join(dirname(sample), name) : undefined;
    const path = named.get(name);
    const isRelative = path !== undefined && !path.startsWith('/') && !output.includes(`/var/task/${path}`);
    const target =
      isRelative && !/\.(?:[cm]?[jt]s|py)$/.test(name)
        ? join(entered, path)
        : isRelative
          ? join(dirname(sample), name)
          : (path ?? beside);
    if (
      target === undefined ||
      project.has(target) ||
      /^(?:\.\.|-)/.test(target) ||
      (build + serve).includes(`cp ${sample}`)
    )
      continue;
    const parent = dirname(target);
    const copy = chain(
      parent === '.' || project.hasDirectory(parent) ? '' : `mkdir -p ${parent}`,
      `cp ${sample} ${target}`,
    );
    const source = `the sample ${sample}, but change its passwords and keys first`;
    // The command outlives the lack of the file, and must not replace the user's own.
    const step = `if [ ! -e ${target} ]; then ${copy}; fi`;
    if (!target.startsWith('/')) return { source, build: chain(step, build) };
    if (project.isMounted(target)) return { source, serve: chain(step, serve) };
  }
  return undefined;
};

const migrations: Rule = async ({ project, release, serve, symptoms, output }) => {
  const mayLackTables = symptoms.page === 'serverError' || NO_TABLE.test(output);
  if (release !== '' || /migrate|upgrade/.test(serve) || !mayLackTables) return undefined;
  const near = (name: string): string | undefined =>
    project.has(name) ? name : project.paths.find((path) => path.replace(/^[^/]+\//, '') === name);
  const application = /([\w.]{1,128}:[a-z_]\w{0,64})/i.exec(serve)?.[1];
  const script = migrationScriptOf(await project.table('package.json'));
  const tools: readonly (readonly [string, string])[] = [
    ['manage.py', 'python manage.py migrate'],
    ['migrations/alembic.ini', `flask ${application ? `--app ${application} ` : ''}db upgrade`],
    ['alembic.ini', 'alembic upgrade head'],
    ...(script === undefined ? [] : [['package.json', `npm run ${script}`] as const]),
    ['prisma/schema.prisma', 'npx prisma migrate deploy'],
  ];
  for (const [name, command] of tools) {
    const file = near(name);
    if (file !== undefined && !(name === 'manage.py' && (await isOfFlask(project, file))))
      return {
        source: `the migrations of ${file}, but the database must be in a volume or on a server`,
        flags: ['--release', within(join(file.slice(0, -name.length), '.'), command)],
      };
  }
  return undefined;
};

const pages: Rule = async (attempt) => {
  const { project, build, serve, symptoms, output } = attempt;
  if (/: not found/.test(output) && symptoms.build?.isCommand) {
    const lacking = (await frontEnds(project)).filter(({ directory }) => !build.includes(`cd ${directory} `));
    const installs = lacking.map(({ directory, tools }) => within(directory, tools.install));
    return installs.length === 0
      ? undefined
      : { source: 'the subdirectories whose packages the build needs', build: chain(...installs, build) };
  }
  if (serve === '' || !lacksPages(attempt)) return undefined;
  const json = await project.table('package.json');
  const scripts = buildScriptOf(json) === undefined ? Object.keys(tableAt(json, 'scripts')) : [];
  const steps = [
    ...(await unbuiltFrontEnds(project, [build])).map((each) => each.build.command),
    ...scripts
      .filter(
        (name) =>
          /^(?:build[:-](?:front\w*|client|ui|web|css|js|assets|prod\w*)|(?:client|ui|frontend):build|bundle|webpack|compile)$/.test(
            name,
          ) && !build.includes(name),
      )
      .map((name) => `${managerOf(project, json)} run ${name}`),
  ];
  if (steps.length > 0) return { source: 'the front end that was not built', build: chain(...steps, build) };
  const step = symptoms.page === 'lacksAssets' ? await staticFilesBuild(project) : undefined;
  return step === undefined || build.includes(step)
    ? undefined
    : { source: "Django's static files, which WhiteNoise serves", build: chain(build, step) };
};

const UNSET = /\b(?:missing|required|must be|KeyError|not (?:be )?(?:set|defined|found|find|provided))\b/i;

/** Returns the variable whose lack ended a server. No command can correct that, because only the user has its value. */
export function lackingVariable(output: string, given: readonly string[]): string | undefined {
  return output
    .split('\n')
    .slice(1)
    .filter(
      (line) => UNSET.test(line) && /\benv|variable|KeyError/i.test(line) && !/warn|default/i.test(line),
    )
    .flatMap((line) => line.match(/\b(?!ERR_)[A-Z][A-Z\d]{1,31}_[A-Z\d_]{1,64}\b/g) ?? [])
    .findLast((name) => !given.includes(name));
}

/** Returns the header or library whose lack failed a compiler. Only the nodes' operator can install it. */
export function lackingLibrary(output: string): string | undefined {
  const [, ...names] =
    /fatal error: ([\w/.-]{1,64}\.h): No such file|\b(pg_config|mysql_config):? (?:executable )?not found|pkg-config --exists ([\w.+-]{1,64})' returned non-zero|Package '?([\w.+-]{1,64})'? was not found in the pkg-config/.exec(
      output,
    ) ?? [];
  return names.find(Boolean);
}

/** The more certain a rule's symptom, the earlier it comes. */
const RULES: readonly Rule[] = [
  otherPort,
  ...USAGE_RULES,
  ...BUILD_RULES,
  ...GO_RULES,
  sampleSettings,
  migrations,
  pages,
  network,
];

export async function remediesFor(attempt: Attempt): Promise<Remedy[]> {
  const remedies: Remedy[] = [];
  for (const rule of RULES) remedies.push(...[(await rule(attempt)) ?? []].flat());
  const { page } = attempt.symptoms;
  // A page that needs no table hides that Django's are missing.
  const tables =
    (page === 'lacksAssets' || page === 'emptyListing') &&
    (await hasDatabase(attempt.project)) &&
    (await migrations({ ...attempt, output: 'no such table' }));
  const flags = tables ? tables.flags : undefined;
  return flags?.join().includes('manage.py') ? remedies.map((each) => ({ flags, ...each })) : remedies;
}
