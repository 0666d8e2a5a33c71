/** Tells the user why nothing was chosen, and what else could have been. */

import { readJson } from '../../../../protocols/input/text.ts';
import { describeCandidates, type OfferedCandidate } from '../../../../protocols/schema/candidates.ts';
import type { ApiFailure } from '../../../../protocols/schema/outcome.ts';
import type { Project } from '../../../code/plans/project.ts';
import type { Guess, ListedCandidate } from '../deploy-types.ts';
import { unusedBuilds, withAdvice } from '../unused-builds.ts';
import { type Candidate, EVIDENCE, flagsOf } from './candidate.ts';
import { type Found, ONE_OF_SEVERAL } from './handler-candidates.ts';

const MAX_LISTED = 12;
const MAX_NOTED = 3;
/** The template or the source of a front page. An API may have templates too, for its mail, and pages in its docs. */
const FRONT_PAGE =
  /(?:^|\/)(?:templates|views)\/(?:[\w-]+\/)?(?:index|home|login)\.\w+$|^(?!docs?\/|tests?\/|coverage\/|htmlcov\/)(?:[\w-]+\/){1,2}index\.html$/;
const MAX_MANIFEST_BYTES = 256 * 1024;

const offered = (candidate: Candidate): OfferedCandidate => ({
  flags: flagsOf(candidate),
  source: [candidate.source, candidate.doubt ?? []].flat().join(', but '),
});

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
  const sites = listed.filter(({ kind }) => kind === 'site').slice(0, 1);
  // A function that is evidently something else would go live, and fail every call.
  const candidates = listed
    .filter(
      ({ kind, doubt = ONE_OF_SEVERAL }) =>
        kind !== 'site' && (kind !== 'handler' || doubt === ONE_OF_SEVERAL),
    )
    .slice(0, MAX_LISTED)
    .map(offered);
  const isBuilt = listed.some(({ builds }) => builds?.length);
  const unused = isBuilt ? [] : await unusedBuilds(project.files, undefined);
  const advice = [...warnings, ...unused, ...(await manifestProblems(project)), ...sites.map(siteAdvice)];
  const message = withAdvice(headlineOf(found, leaders), advice) + describeCandidates(candidates);
  return { code: 'BAD_REQUEST', message, reason: 'NOTHING_DETECTED', candidates };
}

/**
 * Warns if the choice is a handler that may be wrong, because nothing requests a page from a handler before it goes live.
 * @param usual what a new function would start
 */
export function choiceNotes(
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
  if (chosen.kind !== 'handler')
    return handler === undefined || (handler.doubt !== undefined && chosen.evidence !== 'procfile')
      ? []
      : [`${handler.source} is not used as a handler: to call it, add ${describeCandidate(handler)}`];
  if (chosen.doubt !== undefined)
    return [`${chosen.source} may not be a handler, because ${chosen.doubt}: for a web server, add --serve`];
  const others = candidates.filter(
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
): Guess | undefined {
  if (chosen === undefined) return undefined;
  const isGiven = chosen.evidence === 'given';
  const hasSameCommand = (each: Candidate): boolean =>
    each !== chosen && each.kind === 'server' && each.settings.serve === chosen.settings.serve;
  if (isGiven && !candidates.some(hasSameCommand)) return undefined;
  // A site with a doubt is left out, because its command would publish the source of a server.
  const isOffered = (each: Candidate): boolean =>
    isGiven
      ? each.kind === 'server' && each !== chosen && !hasSameCommand(each)
      : flagsOf(each) !== flagsOf(chosen) &&
        each.kind !== 'workers' &&
        (each.doubt === undefined || each.kind === 'server');
  return {
    isDeclared: chosen.evidence === 'procfile',
    ...(isGiven && { isGiven }),
    ...(paths.some((path) => FRONT_PAGE.test(path)) && { hasPages: true }),
    others: candidates.filter(isOffered).slice(0, MAX_LISTED).map(offered),
  };
}
