/** The starts that are too uncertain to choose, and that are offered in case the chosen one fails. */
import { tableAt } from '../manifests/inputs.ts';
import type { Offer } from './finding.ts';
import { buildOf, buildScriptOf, startOf } from './node.ts';
import { isNewYarn, nodeToolsOf } from './node-install.ts';
import { developmentRemarks } from './node-remarks.ts';
import type { Project } from './project.ts';
import { scriptOf } from './scripts.ts';
import { bundledSite } from './site.ts';

const SERVING_SCRIPT = /^(?:(?:start|serve)[:-](?:prod(?:uction)?|server|backend)|prod(?:uction)?|server?)$/;

/** The package's build, with the installation that Yarn 2 or newer does not get by itself. */
async function nodeBuilds(project: Project): Promise<string[]> {
  const json = await project.table('package.json');
  const tools = await nodeToolsOf(project, '.');
  if (tools === null || !isNewYarn(tools)) return [buildOf(project, json)?.command ?? []].flat();
  const script = buildScriptOf(json);
  return [tools.install, ...(script === undefined ? [] : [`${tools.manager} run ${script}`])];
}

/** Offers a bundler's output, and the scripts of package.json that may start a server. */
export async function otherStarts(project: Project): Promise<Offer[]> {
  if (!project.has('package.json') || project.has('go.mod')) return [];
  const json = await project.table('package.json');
  const builds = await nodeBuilds(project);
  const { serve } = await startOf(project, json);
  const scripts = Object.keys(tableAt(json, 'scripts'))
    .filter((name) => SERVING_SCRIPT.test(name) && !/^$|nodemon|watch/.test(scriptOf(json, name)))
    .map((name) => ({ command: `npm run ${name}`, source: `scripts.${name} in package.json` }));
  const servers = [...scripts, ...(serve ? [serve] : [])]
    .filter(({ command }) => developmentRemarks(json, command, '').length === 0)
    .map(({ command, source }) => ({
      settings: { serve: command },
      builds,
      source,
      doubt: 'it may not be the application',
    }));
  const site = await bundledSite(project, json);
  const sites =
    site === null
      ? []
      : [{ settings: site, builds, source: 'the build of package.json', doubt: 'it may need a server' }];
  return [...sites, ...servers];
}
