/** Finds front ends: Node projects in subdirectories, which build the pages of a project's server. */
import { dirname, join, relative } from 'node:path';
import { singleQuoted } from '../../base/lib/shell-quote.ts';
import { stringOf, tableAt } from '../manifests/inputs.ts';
import { wordsOf } from '../runtimes/http/start-file.ts';
import type { Choice } from './finding.ts';
import { buildScriptOf } from './node.ts';
import { isNewYarn, type NodeTools, nodeToolsOf } from './node-install.ts';
import type { Project } from './project.ts';
import type { Remark } from './remark.ts';
import { packagesOf, scriptOf } from './scripts.ts';

const MAX_FRONT_ENDS = 8;
const MANIFEST = /^(?:[^/]+\/){1,3}package\.json$/;
const SKIPPED = /(?:^|\/)(?:node_modules|vendor|docs?|website|examples?|tests?|e2e)\//;
const BUNDLERS = ['vite', 'webpack', 'parcel', 'react-scripts', '@angular/cli', '@vue/cli-service'];
const CONFIGS = ['vite.config.ts', 'vite.config.js', 'vite.config.mjs', 'webpack.config.js', 'vue.config.js'];

export interface FrontEnd {
  readonly directory: string;
  readonly tools: NodeTools;
  readonly build: Choice;
  /** Returns the build that writes to a path of the project, if the front end has one. */
  buildOf(path: string): Promise<Choice | undefined>;
}

export async function frontEnds(project: Project): Promise<FrontEnd[]> {
  const found: FrontEnd[] = [];
  const files = project.paths.filter((path) => MANIFEST.test(path) && !SKIPPED.test(path));
  for (const file of files.slice(0, MAX_FRONT_ENDS)) {
    const directory = dirname(file);
    const json = await project.table(file);
    const tools = scriptOf(json, 'build') && (await nodeToolsOf(project, directory));
    if (!tools) continue;
    // A script may call the package manager, which is on PATH only below npx.
    const callsManager = Object.values(tableAt(json, 'scripts')).some((each) =>
      wordsOf(stringOf(each)).includes(tools.name),
    );
    const runner = callsManager || isNewYarn(tools) ? tools.manager : 'npm';
    const running = (script: string): Choice => ({
      command: `(cd ${directory} && ${tools.install} && ${runner} run ${script} && rm -rf node_modules)`,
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
    found.push({ directory, tools, build: running('build'), buildOf });
  }
  return found;
}

/** Returns the front ends whose result is neither in the bundle nor made by one of these commands. */
export async function unbuiltFrontEnds(project: Project, builds: readonly string[]): Promise<FrontEnd[]> {
  const unbuilt: FrontEnd[] = [];
  for (const frontEnd of await frontEnds(project)) {
    const { directory } = frontEnd;
    const json = await project.table(join(directory, 'package.json'));
    const hasBundler = packagesOf(json).some((name) => BUNDLERS.includes(name));
    const isBuilt = ['dist', 'build'].some((name) => project.has(join(directory, name, 'index.html')));
    if (hasBundler && !isBuilt && !builds.some((each) => wordsOf(each).includes(directory)))
      unbuilt.push(frontEnd);
  }
  return unbuilt;
}

/**
 * Warns about front ends that nothing builds, because the server may then start and serve blank pages. They are not
 * built by default, because their result may be in the bundle or hosted elsewhere.
 */
export async function frontEndRemarks(project: Project, builds: readonly string[]): Promise<Remark[]> {
  const top = await project.table('package.json');
  if (buildScriptOf(top) !== undefined) return [];
  return (await unbuiltFrontEnds(project, builds)).map(({ directory, build }) => {
    const command = singleQuoted([build.command, ...builds].join(' && '));
    const text = `the "build" script of ${directory}/package.json is not run: if pages are missing, add --build ${command}`;
    return { code: 'build', text };
  });
}
