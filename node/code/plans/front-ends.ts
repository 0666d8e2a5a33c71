/** Finds front ends: Node projects in subdirectories, which build the pages of a project's server. */
import { dirname, join, relative } from 'node:path';
import { orNull } from '../../base/lib/or-null.ts';
import { singleQuoted } from '../../base/lib/shell-quote.ts';
import { pnpmVersionOf } from '../environments/npm/manager.ts';
import { stringOf, type Table, tableAt } from '../manifests/inputs.ts';
import { wordsOf } from '../runtimes/http/start-file.ts';
import { buildScriptOf, managerOf } from './node.ts';
import type { Choice, Project } from './project.ts';
import { packagesOf, scriptOf } from './scripts.ts';

const MAX_FRONT_ENDS = 8;
const MANIFEST = /^(?:[^/]+\/){1,3}package\.json$/;
const SKIPPED = /(?:^|\/)(?:node_modules|vendor|docs?|website|examples?|tests?|e2e)\//;
const BUNDLERS = ['vite', 'webpack', 'parcel', 'react-scripts', '@angular/cli', '@vue/cli-service'];
const CONFIGS = ['vite.config.ts', 'vite.config.js', 'vite.config.mjs', 'webpack.config.js', 'vue.config.js'];

export interface FrontEnd {
  readonly directory: string;
  readonly build: Choice;
  /** Returns the build that writes to a path of the project, if the front end has one. */
  buildOf(path: string): Promise<Choice | undefined>;
}

/** The command that installs a directory's packages, including those for development, or null if none is known. */
async function installOf(project: Project, directory: string, json: Table): Promise<string | null> {
  const has = (name: string): boolean => project.has(join(directory, name));
  const headOf = (name: string): Promise<string> => project.text(join(directory, name), 1024);
  if (managerOf({ has }, json) === 'pnpm') {
    const head = has('pnpm-lock.yaml') ? await headOf('pnpm-lock.yaml') : undefined;
    const version = orNull(() => pnpmVersionOf(json, directory, head));
    return version && `npx --yes pnpm@${version} install --prod=false`;
  }
  if (has('package-lock.json') || has('npm-shrinkwrap.json')) return 'npm ci --include=dev';
  if (has('bun.lock') || has('bun.lockb')) return 'npx --yes bun@1 install --frozen-lockfile';
  if (!has('yarn.lock')) return 'npm install --include=dev';
  if (/^__metadata:/m.test(await headOf('yarn.lock'))) return null;
  // Yarn's timeout of 30 s includes unpacking, which a large package exceeds on a busy node.
  return 'npx --yes yarn@1 install --frozen-lockfile --production=false --network-timeout 600000';
}

export async function frontEnds(project: Project): Promise<FrontEnd[]> {
  const found: FrontEnd[] = [];
  const files = project.paths.filter((path) => MANIFEST.test(path) && !SKIPPED.test(path));
  for (const file of files.slice(0, MAX_FRONT_ENDS)) {
    const directory = dirname(file);
    const json = await project.table(file);
    const install = scriptOf(json, 'build') && (await installOf(project, directory, json));
    if (!install) continue;
    // A script may call the package manager, which is on PATH only below npx.
    const [npx, manager = 'npm'] = /^npx --yes (\w+)@\S+/.exec(install) ?? [];
    const callsManager = Object.values(tableAt(json, 'scripts')).some((each) =>
      wordsOf(stringOf(each)).includes(manager),
    );
    const runner = npx !== undefined && callsManager ? npx : 'npm';
    const running = (script: string): Choice => ({
      command: `(cd ${directory} && ${install} && ${runner} run ${script} && rm -rf node_modules)`,
      source: `scripts.${script} in ${file}`,
    });
    const buildOf = async (path: string): Promise<Choice | undefined> => {
      const output = relative(directory, path);
      if (!output.startsWith('../')) return output === '' ? undefined : running('build');
      const scripts = [
        'build',
        ...Object.keys(tableAt(json, 'scripts')).filter((name) => /^[\w:-]+$/.test(name)),
      ];
      const writer = scripts.find((name) => scriptOf(json, name).includes(output));
      if (writer !== undefined) return running(writer);
      for (const config of CONFIGS)
        if ((await project.text(join(directory, config))).includes(output)) return running('build');
      return undefined;
    };
    found.push({ directory, build: running('build'), buildOf });
  }
  return found;
}

/**
 * Warns about front ends that nothing builds, because the server may then start and serve blank pages. They are not
 * built by default, because their result may be in the bundle or hosted elsewhere.
 */
export async function frontEndNotes(project: Project, builds: readonly string[]): Promise<string[]> {
  const top = await project.table('package.json');
  if (buildScriptOf(top) !== undefined) return [];
  const notes: string[] = [];
  for (const { directory, build } of await frontEnds(project)) {
    const file = join(directory, 'package.json');
    const hasBundler = packagesOf(await project.table(file)).some((name) => BUNDLERS.includes(name));
    const isBuilt = ['dist', 'build'].some((name) => project.has(join(directory, name, 'index.html')));
    if (!hasBundler || isBuilt || builds.some((each) => wordsOf(each).includes(directory))) continue;
    const command = singleQuoted([build.command, ...builds].join(' && '));
    notes.push(`the "build" script of ${file} is not run: if pages are missing, add --build ${command}`);
  }
  return notes;
}
