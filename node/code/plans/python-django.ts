/** The build and start commands of a Django project. */
import { basename, join } from 'node:path';
import type { Choice, Finding } from './finding.ts';
import type { Project } from './project.ts';
import { depthOf, moduleOf } from './python-modules.ts';
import { type Packages, readPackages } from './python-packages.ts';
import { prefixOf, settingsModuleIn } from './python-place.ts';
import { serverIn, serving } from './python-servers.ts';
import type { Protocol } from './python-source.ts';
import { type Remark, remarksOf } from './remark.ts';

const MAX_OFFERED = 4;
const MAX_FILES = 16;
const SERVES_STATIC = /^(?:whitenoise|servestatic|dj-static|django-(?:storages|(?:on-)?heroku))$/;
const SETTINGS = /settings[^/]*(?:\/[^/]+)?\.py$/;

/** @param root the directory of manage.py */
async function collectstaticOf(project: Project, root: string): Promise<Choice | undefined> {
  if (project.variables.DISABLE_COLLECTSTATIC) return undefined;
  const warning =
    'warning: collectstatic failed, so static files may be missing; a secret needs --build-secret';
  const collect = 'python manage.py collectstatic --noinput';
  const settings = project.paths.filter(
    (each) => (root === '.' || each.startsWith(`${root}/`)) && SETTINGS.test(each),
  );
  for (const path of settings.slice(0, 16))
    if (/^[ \t]*STATIC_ROOT\b/m.test(await project.text(path)))
      return {
        command: `{ ${root === '.' ? collect : `(cd ${root} && ${collect})`} || echo '${warning}'; }`,
        source: `STATIC_ROOT in ${path}`,
      };
  return undefined;
}

/** What a Django project needs built, whatever starts it. */
export const djangoBuild = async (project: Project): Promise<Choice | undefined> =>
  project.has('manage.py') ? collectstaticOf(project, '.') : undefined;

async function settingsWith(project: Project, pattern: RegExp): Promise<string | undefined> {
  const paths = project.paths.filter((each) => SETTINGS.test(each) && !/test/.test(each));
  for (const path of paths.slice(0, MAX_FILES)) if (pattern.test(await project.text(path))) return path;
  return undefined;
}

/**
 * Returns the build step that makes Django serve its static files. Its development server does that, but gunicorn does
 * not, so projects rely on a proxy or on WhiteNoise.
 */
export async function staticFilesBuild(project: Project): Promise<string | undefined> {
  const code =
    'MIDDLEWARE = [\\"whitenoise.middleware.WhiteNoiseMiddleware\\", *globals().get(\\"MIDDLEWARE\\", [])]; WHITENOISE_USE_FINDERS = True';
  const path =
    (await settingsWith(project, /^MIDDLEWARE\b/m)) ?? (await settingsWith(project, /^STATIC_URL\b/m));
  return path && `pip install whitenoise && printf "\\n${code}\\n" >> ${path}`;
}

/** Without a database, `manage.py migrate` fails. */
export const hasDatabase = async (project: Project): Promise<boolean> =>
  (await settingsWith(project, /^[ \t]*DATABASES\b/m)) !== undefined;

/** The request before the switch sees only the front page, which may need no static files. */
async function adminWarnings(project: Project, { installed }: Packages): Promise<string[]> {
  if ([...installed].some((name) => SERVES_STATIC.test(name))) return [];
  for (const path of project.paths.filter((each) => SETTINGS.test(each)).slice(0, MAX_FILES))
    if (/^[^#\n]{0,256}["']django\.contrib\.admin["']/m.test(await project.text(path)))
      return [
        "Django's admin pages lack their style sheets, unless the project or a proxy serves static files: add WhiteNoise",
      ];
  return [];
}

/** Flask projects have a manage.py too, with other commands. */
export async function isOfFlask(project: Project, manage: string): Promise<boolean> {
  const text = await project.text(manage);
  return /flask/i.test(text) && !/django/i.test(text);
}

/** Serves the project whose manage.py is in `root`. The files of the preferred protocol come first. */
export async function djangoIn(project: Project, root: string): Promise<Finding[]> {
  const manage = join(root, 'manage.py');
  const packages = await readPackages(project, manage);
  const collectstatic = await collectstaticOf(project, root);
  const settings = settingsModuleIn(await project.text(manage)) ?? '';
  const isBesideSettings = (file: string): boolean =>
    settings.startsWith(moduleOf(file, root).replace(/[aw]sgi$/, ''));
  const filesOf = (protocol: Protocol): string[] =>
    project.paths
      .filter((path) => basename(path) === `${protocol}.py` && depthOf(path) <= depthOf(manage) + 2)
      .filter((path) => root === '.' || path.startsWith(`${root}/`))
      .slice(0, MAX_FILES)
      .sort((a, b) => Number(isBesideSettings(b)) - Number(isBesideSettings(a)));
  const { installed, optional } = packages;
  const hasAsgi = serverIn(installed, 'asgi') || (!serverIn(installed, 'wsgi') && serverIn(optional, 'asgi'));
  const prefersAsgi = hasAsgi && filesOf('asgi').length > 0;
  const place = { root, isEntered: true };
  const remarks: Remark[] = [
    {
      code: 'release',
      text: `migrations are not run: add --release '${prefixOf(place)}python manage.py migrate'`,
    },
    ...remarksOf(await adminWarnings(project, packages)),
  ];
  const findingsOf = (protocol: Protocol): Finding[] =>
    filesOf(protocol).map((file) => {
      const target = { file, object: 'application', protocol };
      const { serve, build: install } = serving(packages, target, root === '.' ? undefined : place);
      const command = [install, collectstatic].flatMap((each) => each?.command ?? []).join(' && ');
      const source = (collectstatic ?? install)?.source;
      return {
        ...(serve && { serve }),
        remarks,
        ...(source !== undefined && { build: { command, source } }),
      };
    });
  const preferred = findingsOf(prefersAsgi ? 'asgi' : 'wsgi');
  const others = findingsOf(prefersAsgi ? 'wsgi' : 'asgi').slice(0, MAX_OFFERED);
  if (preferred.length + others.length === 0 && /^[\w.]+$/.test(settings)) {
    const target = {
      file: 'django/core/wsgi.py',
      object: 'get_wsgi_application()',
      protocol: 'wsgi',
    } as const;
    const { serve, build } = serving(packages, target, { root: '.', isEntered: true }, manage);
    const command = `${prefixOf(place)}DJANGO_SETTINGS_MODULE=\${DJANGO_SETTINGS_MODULE:-${settings}} ${serve?.command}`;
    const doubt = 'there is no wsgi.py, so its settings may be for development';
    return [{ serve: { command, source: manage }, ...(build && { build }), remarks, doubt }];
  }
  const doubt = `the project declares ${prefersAsgi ? 'an' : 'no'} ASGI server`;
  const grade: Finding = preferred.length > 0 ? { doubt } : { rank: 'fallback' };
  return [...preferred, ...others.map((each) => ({ ...each, ...grade }))];
}

export async function django(project: Project): Promise<readonly Finding[]> {
  if (!project.has('manage.py')) return [];
  const findings = await djangoIn(project, '.');
  if (!(await isOfFlask(project, 'manage.py'))) return findings;
  // Django's command works for such a project too, if that has the object.
  for (const path of project.paths.filter((each) => /(?:^|\/)[aw]sgi\.py$/.test(each)).slice(0, MAX_FILES))
    if (/\bapplication\b|import \*/.test(await project.text(path)))
      return findings.map((each) => ({ ...each, remarks: [] }));
  return [];
}
