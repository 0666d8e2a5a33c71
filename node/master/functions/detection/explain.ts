/** Tells the user why nothing was chosen, and what else could have been. */

import { readJson } from '../../../../protocols/input/text.ts';
import { describeCandidates, type OfferedCandidate } from '../../../../protocols/schema/candidates.ts';
import { hasFetchAssets } from '../../../../protocols/schema/function.ts';
import type { ApiFailure } from '../../../../protocols/schema/outcome.ts';
import { otherRuntimeIn } from '../../../code/plans/other-runtimes.ts';
import type { Project } from '../../../code/plans/project.ts';
import { withLines } from '../../../code/plans/remark.ts';
import { isPlatformProject } from '../../../code/platforms/find.ts';
import type { Guess, ListedCandidate } from '../deploy-types.ts';
import { unusedBuilds } from '../unused-builds.ts';
import { buildCommandOf, type Candidate, EVIDENCE, flagsOf, isOffer } from './candidate.ts';
import type { Found } from './handler-candidates.ts';

const MAX_LISTED = 12;
const MAX_NOTED = 3;
/** The template or the source of a front page. An API may have templates too, for its mail, and pages in its docs. */
const FRONT_PAGE =
  /(?:^|\/)(?:templates|views)\/(?:[\w-]+\/)?(?:index|home|login)\.\w+$|^(?!docs?\/|tests?\/|coverage\/|htmlcov\/)(?:[\w-]+\/){1,2}index\.html$/;
/** The front page of a router that follows the file system: Next.js, Nuxt, Astro, SvelteKit or Remix. */
const FRONT_ROUTE =
  /^(?!(?:docs?|tests?|examples?|website)\/)(?:[\w-]+\/){0,3}(?:app\/(?:[[(][\w-]+[)\]]\/){0,2}page\.[jt]sx?|pages\/index\.(?:[jt]sx|vue|astro)|routes\/(?:\([\w-]+\)\/)?\+page\.svelte|routes\/_index\.[jt]sx)$/;
const MAX_MANIFEST_BYTES = 256 * 1024;

export const hasPages = (paths: readonly string[]): boolean =>
  paths.some((path) => FRONT_PAGE.test(path) || FRONT_ROUTE.test(path));

const offered = (candidate: Candidate): OfferedCandidate => ({
  flags: flagsOf(candidate),
  source: [candidate.source, candidate.doubt ?? []].flat().join(', but '),
});

/** Once the rules have failed, the project's own Dockerfile is the likeliest to work. */
function offersAmong(candidates: readonly Candidate[]): OfferedCandidate[] {
  return candidates
    .toSorted((a, b) => Number(b.kind === 'image') - Number(a.kind === 'image'))
    .slice(0, MAX_LISTED)
    .map(offered);
}

/** Whether a given command is a candidate's, perhaps with a correction that an earlier deploy has printed. */
export function isOriginOf(candidate: Candidate, given: Candidate): boolean {
  if (candidate === given || candidate.kind !== 'server') return false;
  return ` ${given.settings.serve} `.includes(` ${candidate.settings.serve?.replace(/^.*; exec /, '')} `);
}

const describeCandidate = (candidate: Candidate): string =>
  `${flagsOf(candidate)} (${offered(candidate).source})`;

function siteAdvice(site: Candidate): string {
  const what = site.settings.static === '.' ? 'all of its files' : 'it';
  const reason = site.doubt === undefined ? '' : `, because ${site.doubt}`;
  return `the project is not deployed as a static site${reason}; to publish ${what}, add ${flagsOf(site)}`;
}

async function manifestProblems({ files }: Project): Promise<string[]> {
  const bytes = await files.read('package.json', MAX_MANIFEST_BYTES);
  const json = bytes !== null && bytes.length < MAX_MANIFEST_BYTES ? readJson(bytes) : null;
  return json?.ok === false ? [`package.json ${json.error}`] : [];
}

function headlineOf({ candidates: [first, second], problem }: Found, leaders: readonly Candidate[]): string {
  if (first?.evidence === 'previous')
    return 'the site has gained a file that a deploy does not publish by itself, so its previous version stays live';
  const isContested = first?.kind === 'image' && second?.kind === 'server' && second.doubt === undefined;
  if (leaders.length > 1 || isContested)
    return 'the code has no handler, and the project can be started in several ways; choose one, or write a Procfile';
  if (first?.isOfPlatform && (problem === undefined || first.kind === 'fetch'))
    return `${first.source} is not deployed as a handler, because ${first.doubt}: to run it for every call, add ${flagsOf(first)}`;
  return problem ?? 'nothing in the code is evidently a handler or a server; choose what to start';
}

/** Clients build the Dockerfile after a failure with this reason. */
export async function refusalOf(
  project: Project,
  found: Found,
  leaders: readonly Candidate[],
  warnings: readonly string[],
): Promise<ApiFailure> {
  const listed = found.candidates.filter(({ kind }) => kind !== 'workers');
  const all = listed.filter(({ kind }) => kind === 'site');
  const sites =
    all.some(isOffer) && all[0]?.settings.static === 'DIRECTORY'
      ? []
      : all.filter((each) => !isOffer(each)).slice(0, 1);
  // A function that is evidently something else would go live, and fail every call.
  const candidates = offersAmong(
    listed.filter((each) =>
      each.kind === 'site'
        ? isOffer(each)
        : each.kind !== 'handler' || each.doubt === undefined || each.isOneOfSeveral,
    ),
  );
  const isBuilt = listed.some(({ builds }) => builds?.length);
  const unused = isBuilt ? [] : await unusedBuilds(project.files, undefined);
  const ofRuntime = await otherRuntimeIn(project);
  const lines = [
    ...ofRuntime,
    ...warnings,
    ...unused,
    ...(await manifestProblems(project)),
    ...sites.map(siteAdvice),
  ];
  const message = withLines(headlineOf(found, leaders), lines) + describeCandidates(candidates);
  return { code: 'BAD_REQUEST', message, reason: 'NOTHING_DETECTED', candidates };
}

/**
 * Warns if the choice is a handler that may be wrong, because nothing requests a page from a handler before it goes live.
 * @param usual what a new function would start
 */
export function choiceWarnings(
  chosen: Candidate,
  candidates: readonly Candidate[],
  usual?: Candidate,
): string[] {
  if (chosen.evidence === 'previous')
    return usual === undefined ||
      usual.doubt !== undefined ||
      usual.kind === 'image' ||
      flagsOf(usual) === flagsOf(chosen)
      ? []
      : [`the function keeps ${flagsOf(chosen)}; to change that, add ${describeCandidate(usual)}`];
  const [handler] = candidates.filter(({ kind }) => kind === 'handler');
  const fetch = candidates.find((each) => each.kind === 'fetch' && each !== chosen);
  // A server may well load a module that exports its application.
  if (fetch !== undefined && (chosen.kind === 'handler' || isPlatformProject(fetch.source))) {
    const unused =
      fetch.source === chosen.source
        ? `the Fetch handler in ${fetch.source} is not used, because its Lambda handler`
        : `${fetch.source} is not used, because ${chosen.source}`;
    return [`${unused} takes precedence: to serve it instead, add ${flagsOf(fetch)}`];
  }
  if (chosen.kind !== 'handler')
    return handler === undefined || (handler.doubt !== undefined && chosen.evidence !== 'procfile')
      ? []
      : [`${handler.source} is not used as a handler: to call it, add ${describeCandidate(handler)}`];
  if (candidates.some(({ kind, source }) => kind === 'workers' && source === '--scale'))
    return [
      `${chosen.source} is not used as a handler, because a function with --scale has only workers or a web server`,
    ];
  if (chosen.doubt !== undefined)
    return [`${chosen.source} may not be a handler, because ${chosen.doubt}: for a web server, add --serve`];
  const others = candidates
    .filter((each) => !isOffer(each))
    .filter(
      ({ kind, evidence, doubt }) =>
        kind !== 'handler' &&
        kind !== 'image' &&
        evidence !== 'procfile' &&
        (doubt === undefined || chosen.evidence === 'looseHandler'),
    );
  return others
    .slice(0, MAX_NOTED)
    .map(
      (each) =>
        `${chosen.source} is deployed as a handler; for a web application, add ${describeCandidate(each)}`,
    );
}

export const listCandidates = (
  candidates: readonly Candidate[],
  chosen: Candidate | undefined,
): ListedCandidate[] =>
  candidates.slice(0, MAX_LISTED).map((each) => ({
    kind: each.kind,
    flags: flagsOf(each),
    evidence: EVIDENCE[each.evidence],
    source: each.source,
    chosen: each === chosen,
    ...(each.doubt !== undefined && { doubt: each.doubt }),
  }));

/** A given command that is also a candidate's was probably copied from an earlier deploy, and is checked too. */
export function guessOf(
  candidates: readonly Candidate[],
  chosen: Candidate | undefined,
  paths: readonly string[] = [],
  build = '',
): Guess | undefined {
  if (chosen === undefined) return undefined;
  const { fetch } = chosen.settings;
  // A request could make a single function do its work. The platforms request a project's front page themselves,
  // and an application that could also start as a server would get the request as one.
  if (fetch !== undefined) {
    const withAssets = candidates.filter(({ settings }) => hasFetchAssets(settings));
    const others = offersAmong(
      withAssets.filter(({ settings }) => settings.static !== chosen.settings.static),
    );
    return isPlatformProject(fetch) ||
      withAssets.length > 0 ||
      candidates.some(({ kind }) => kind === 'server')
      ? { isDeclared: false, hasPages: hasPages(paths), others }
      : undefined;
  }
  const isGiven = chosen.evidence === 'given';
  if (isGiven && !candidates.some((each) => isOriginOf(each, chosen))) return undefined;
  const isTried = (each: Candidate): boolean =>
    each === chosen || (isOriginOf(each, chosen) && build.includes(buildCommandOf(each)));
  // A site with a doubt is left out, because its command would publish the source of a server.
  const isOffered = (each: Candidate): boolean =>
    isGiven
      ? (each.kind === 'server' || isOffer(each)) && !isTried(each)
      : flagsOf(each) !== flagsOf(chosen) &&
        each.kind !== 'workers' &&
        (each.doubt === undefined || each.kind === 'server' || isOffer(each));
  return {
    isDeclared: chosen.evidence === 'procfile',
    ...(isGiven && { isGiven }),
    ...(hasPages(paths) && { hasPages: true }),
    others: offersAmong(candidates.filter(isOffered)),
  };
}
