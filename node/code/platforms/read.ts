/** Turns the setting `fetch` into the plan of a server, and the project's build. No code is executed. */

import { normalize } from 'node:path';
import { MAX_FETCH_PLAN_BYTES } from '../../../protocols/schema/fetch.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { serviceWorkerProblem } from '../plans/foreign-functions.ts';
import type { Project } from '../plans/project.ts';
import { readCloudflare } from './cloudflare.ts';
import { readModule } from './module.ts';
import { NETLIFY_DIRECTORY, NETLIFY_FILE, readNetlify } from './netlify.ts';
import { exposureIn } from './published.ts';
import { type Reading, SCRIPT } from './reading.ts';
import { listed, PlatformError, quoted } from './section.ts';
import { API_DIRECTORY, readVercel, VERCEL_FILE } from './vercel.ts';

const MAX_SCANNED = 200;
/** The names that only other runtimes define. Code that tests for one does not need it. */
const FOREIGN_NAME =
  /(?<![\w$.]|typeof )(?:HTMLRewriter|WebSocketPair|(?:IdentityTransform|FixedLength)Stream|scheduler\.wait|caches(?=\.(?:default|open))|Deno(?=\.\w)|Bun(?=\.\w))\b|\b(?:req(?:uest)?\.cf|subtle\.timingSafeEqual)\b/;
const NOT_DEPLOYED = /(?:^|\/)(?:node_modules|tests?|scripts|public|dist)\/|\.(?:test|spec|config)\.\w+$/;

export const spellingOf = (target: string): string => normalize(target).replace(/\/$/, '');

function readerOf(project: Project, target: string, directory: string | undefined): Promise<Reading> {
  if (directory !== undefined && !SCRIPT.test(target))
    throw new PlatformError(
      `--static goes only with a Fetch module, and ${quoted(target)} is none: remove one of them`,
    );
  if (/^wrangler[\w.-]*\.(?:toml|jsonc?)$/.test(target) && project.has(target))
    return readCloudflare(project, target);
  if (target === API_DIRECTORY || target === VERCEL_FILE) return readVercel(project);
  if (target === NETLIFY_DIRECTORY || target === NETLIFY_FILE) return readNetlify(project);
  if (!SCRIPT.test(target))
    throw new PlatformError(
      `--fetch ${quoted(target)} must be a module, ${API_DIRECTORY}, ${NETLIFY_DIRECTORY}, or the project's wrangler.*, ${VERCEL_FILE} or ${NETLIFY_FILE}`,
    );
  return readModule(project, target, directory);
}

function missingPart(project: Project, { plan }: Reading, target: string): string | undefined {
  const { functions, assets, jobs } = plan;
  const file = functions.find((each) => !project.has(each.file))?.file;
  const directory =
    assets?.directory === '.' || project.hasDirectory(assets?.directory ?? '')
      ? undefined
      : assets?.directory;
  if ((file ?? directory) !== undefined)
    return `the bundle has no ${quoted(file ?? `${directory}/`)}: correct the path, or add a --build that makes it`;
  return functions.length + jobs.length === 0 && assets === undefined
    ? `${target} has neither functions nor pages`
    : undefined;
}

/** A missing global fails only the requests that reach it. */
async function foreignWarnings(project: Project): Promise<string[]> {
  const uses: string[] = [];
  for (const file of project.files.paths
    .filter((path) => SCRIPT.test(path) && !NOT_DEPLOYED.test(path))
    .slice(0, MAX_SCANNED)) {
    const [name] =
      FOREIGN_NAME.exec((await project.text(file)).replace(/^[ \t]*(?:\/\/|\/?\*).*/gm, '')) ?? [];
    if (name !== undefined) uses.push(`${name} in ${file}`);
  }
  return uses.length === 0 ? [] : [`the handlers run on Node, so requests fail if they need ${listed(uses)}`];
}

/**
 * @param awaitsBuild whether a build has yet to run, so that files may be missing
 * @param directory the setting `static`
 */
export async function readFetch(
  project: Project,
  given: string,
  awaitsBuild: boolean,
  directory?: string,
): Promise<Outcome<Reading, string>> {
  const target = spellingOf(given);
  try {
    const reading = await readerOf(project, target, directory);
    if (Buffer.byteLength(JSON.stringify(reading.plan)) > MAX_FETCH_PLAN_BYTES)
      return fail(
        `the functions, rules and variables of ${target} exceed ${MAX_FETCH_PLAN_BYTES / 1024} KiB in total`,
      );
    if (awaitsBuild) return succeed(reading);
    const [main] = reading.plan.functions;
    const problem =
      missingPart(project, reading, target) ??
      (main && (await serviceWorkerProblem(project, main.file))) ??
      (await exposureIn(project, reading.plan));
    return problem === undefined
      ? succeed({ ...reading, warnings: [...reading.warnings, ...(await foreignWarnings(project))] })
      : fail(problem);
  } catch (error) {
    if (error instanceof PlatformError) return fail(error.message);
    throw error;
  }
}
