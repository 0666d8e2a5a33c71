/**
 * Corrects the commands of a deploy by what its failure says. Each rule knows a message of a language's own tools, and
 * none knows an application. The output is untrusted, so a command gets only plain words from it.
 */
import { join } from 'node:path';
import { BUILD_RULES } from './build-remedies.ts';
import { unbuiltFrontEnds } from './front-ends.ts';
import { otherPortIn } from './node-output.ts';
import { migrationScriptOf } from './node-remarks.ts';
import { hasDatabase, isOfFlask, staticFilesBuild } from './python-django.ts';
import { type Attempt, chain, type Remedy, type Rule } from './remedy.ts';

const UNREACHABLE =
  /EAI_AGAIN|ECONNREFUSED|dial tcp|failure in name resolution|Network is unreachable|Connection refused/;
const NAMES_PAGES = /index\.html|manifest\.json|\b(?:dist|build|public|static)['"/]/;
const NO_TABLE = /no such table|relation "\w+" does not exist|table .{1,80} does(?:n't| not) exist/i;

const otherPort: Rule = ({ output }) => {
  const port = otherPortIn(output);
  return port === undefined
    ? undefined
    : { source: 'the port on which the server listens', flags: ['--port', port] };
};

const network: Rule = ({ hasNetwork, symptoms, output }) =>
  hasNetwork || symptoms.build || !UNREACHABLE.test(output)
    ? undefined
    : {
        source: "a failed connection, but it gives the function the node's whole network",
        flags: ['--network'],
      };

const within = (directory: string, command: string): string =>
  directory === '.' ? command : `(cd ${directory} && ${command})`;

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

const pages: Rule = async ({ project, build, serve, symptoms, output }) => {
  const lacksPages = symptoms.page !== undefined || NAMES_PAGES.test(output);
  if (serve === '' || symptoms.build?.isCommand || !lacksPages) return undefined;
  const steps = (await unbuiltFrontEnds(project, [build])).map((each) => each.build.command);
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
const RULES: readonly Rule[] = [otherPort, ...BUILD_RULES, migrations, pages, network];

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
