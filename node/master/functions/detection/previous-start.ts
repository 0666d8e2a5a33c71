/** Finds what the previous version started among the new code's candidates, so that a new file does not replace it. */

import { type FunctionConfig, settingsIn } from '../../../../protocols/schema/function-config.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import type { Project } from '../../../code/plans/project.ts';
import { doubtAboutFiles } from '../../../code/plans/site.ts';
import { definesHandler, definesOnlyHandler } from '../../../code/runtimes/detect.ts';
import { weighHandler } from '../../../code/runtimes/handler-evidence.ts';
import { siteConflictOf } from '../../../code/runtimes/static/detect.ts';
import { prefixOf } from '../../../code/runtimes/static/public-paths.ts';
import { patchConfig } from '../deploy-changes.ts';
import {
  buildCommandOf,
  type Candidate,
  flagsOf,
  isOffer,
  type Kind,
  kindOf,
  leadersOf,
  startSettingsOf,
} from './candidate.ts';
import { needsServer, prefersProcfile, type Subject } from './gather.ts';
import { handlerCandidate } from './handler-candidates.ts';

/** What detection finds in the source of the previous version. */
export interface Earlier {
  readonly paths: readonly string[];
  readonly candidates: readonly Candidate[];
}

export interface Previous {
  readonly task: Task;
  /** Unpacks and scans the source, so it is called only if the start would change. */
  readonly read: () => Promise<Earlier>;
  /** The version to return to if this one's start is temporary. Absent if all such versions are deleted. */
  readonly lasting?: Previous | undefined;
}

/** A site's directory in one spelling. */
const siteOf = ({ static: directory }: FunctionConfig): string | undefined =>
  directory === undefined ? undefined : prefixOf(directory);

function isSameStart({ kind, settings, start }: Candidate, task: Task, stored: FunctionConfig): boolean {
  if (kind !== kindOf(stored)) return false;
  if (kind === 'server') return settings.serve === stored.serve;
  if (kind === 'fetch')
    return settings.fetch === stored.fetch && [undefined, siteOf(settings)].includes(siteOf(stored));
  if (kind === 'site') return siteOf(settings) === siteOf(stored);
  if (start === undefined) return settings.handler === stored.handler && settings.entry === stored.entry;
  const { handler } = task.deployment ?? {};
  return (
    start.entry === task.entry && (handler?.runtime === 'provided' || start.handler?.name === handler?.name)
  );
}

/** Whether detection finds the version's start in its source, without a doubt. */
export function isDetected(task: Task, { candidates }: Earlier): boolean {
  const stored = patchConfig(task, {});
  return leadersOf(candidates).some((each) => isSameStart(each, task, stored));
}

/** Says so if the choice ends a temporary start, or replaces a platform's function that ran as a handler. */
export function returnWarnings(
  chosen: Candidate,
  candidates: readonly Candidate[],
  previous: Previous | undefined,
): string[] {
  if (previous === undefined) return [];
  const stored = patchConfig(previous.task, {});
  const wasOfPlatform = candidates.some(
    (each) => each.isOfPlatform && isSameStart(each, previous.task, stored),
  );
  if (previous.task.startStatus !== 'temporary' && !wasOfPlatform) return [];
  if (isSameStart(chosen, previous.task, stored)) return [];
  const flags = flagsOf({ settings: startSettingsOf(stored) });
  const former = previous.task.deployment?.image ? 'an image' : flags;
  return [`the function no longer starts ${former} as the previous version did, because no flag asks for it`];
}

/** Whether the settings of this deploy ask for another kind of function, or another language. */
function isRuledOut(kind: Kind, { config, procfile }: Subject, stored: FunctionConfig, task: Task): boolean {
  if (kind === 'server') return false;
  if (kind === 'fetch') return (config.port ?? config.scale) !== undefined;
  if (kind === 'site')
    return siteConflictOf(config) !== undefined || (config.runtime ?? stored.runtime) !== stored.runtime;
  if (needsServer(config) || (procfile !== null && prefersProcfile(config))) return true;
  if (kind === 'program') return settingsIn(config).some(([, { needsHandler }]) => needsHandler);
  return config.runtime?.startsWith(task.deployment?.handler?.runtime ?? '') === false;
}

/** Whether most of the earlier top-level names remain. Scripts also deploy unrelated projects under one name. */
function isSameProject(earlier: Earlier, { files }: Project): boolean {
  const namesOf = (paths: readonly string[]): Set<string> =>
    new Set(paths.map((path) => path.split('/')[0] ?? ''));
  const before = namesOf(earlier.paths);
  return 2 * before.intersection(namesOf(files.paths)).size > before.size;
}

/** Rebuilds a start that the user gave earlier, if what it runs or serves is still there. */
function givenEarlier(
  project: Project,
  task: Task,
  stored: FunctionConfig,
  earlier: Earlier,
): Candidate | undefined {
  const kind = kindOf(stored);
  const { entry = '' } = task;
  const isInSource = earlier.paths.includes(entry);
  // The entry of a server is an arbitrary file if its command names none.
  const isDecisive = isInSource && (kind !== 'server' || stored.serve?.includes(entry));
  const exists = isDecisive
    ? project.has(entry)
    : (!isInSource || project.has(entry)) && isSameProject(earlier, project);
  if (kind === undefined || !exists) return undefined;
  const source = 'the previous version';
  const builds = stored.build === undefined ? [] : [{ command: stored.build, source }];
  return { kind, evidence: 'previous', source, settings: startSettingsOf(stored), builds };
}

async function previousHandler(
  { project }: Subject,
  candidates: readonly Candidate[],
  { task, read }: Previous,
): Promise<Candidate | undefined> {
  const handler = task.deployment?.handler;
  if (!handler || !(await definesHandler(project.files, handler))) return undefined;
  const isSame = ({ start }: Candidate): boolean =>
    start?.entry === handler.file && start.handler?.name === handler.name;
  const now = candidates.find(isSame) ?? (await handlerCandidate(project, handler));
  if (now.isOfPlatform) return undefined;
  if (now.doubt === undefined || now.isOneOfSeveral) return now;
  // An export that has turned into a web application is no longer the handler.
  const before = (await read()).candidates.find(isSame);
  return before !== undefined && before.doubt !== now.doubt ? undefined : now;
}

/** Returns the Procfile or the new start script that changes what a function of this kind starts. */
function declarationOver(
  kind: Kind,
  candidates: readonly Candidate[],
  earlier: Earlier,
  site: string | undefined,
): Candidate | undefined {
  // If a flag names a site's directory, nothing else is uploaded, so an old start script would seem new.
  const wasPartial = Boolean(site) && earlier.paths.every((path) => path.startsWith(site ?? ''));
  const isNew = (each: Candidate): boolean =>
    !earlier.candidates.some(({ evidence }) => evidence === each.evidence);
  return candidates.find((each) => {
    if (each.doubt !== undefined) return false;
    if (each.evidence === 'procfile') return kind !== 'handler' || isNew(each);
    return each.evidence === 'startScript' && kind !== 'server' && !wasPartial && isNew(each);
  });
}

async function findPrevious(
  subject: Subject,
  candidates: readonly Candidate[],
  previous: Previous,
): Promise<Candidate | undefined> {
  const { task, read } = previous;
  const stored = patchConfig(task, {});
  const kind = task.deployment?.image ? undefined : kindOf(stored);
  if (kind === undefined || isRuledOut(kind, subject, stored, task)) return undefined;
  // An upload starts any file as a plain program, even one that then does nothing.
  const entry = task.entry ?? task.fileName;
  if (task.deployment === undefined && definesOnlyHandler(entry, await subject.project.text(entry)))
    return undefined;
  const hasSameBuild = (each: Candidate): boolean => buildCommandOf(each) === (stored.build ?? '');
  // The programs of a Go module differ only in their builds.
  const sameIn = (list: readonly Candidate[]): Candidate | undefined => {
    const same = list.filter((each) => !isOffer(each) && isSameStart(each, task, stored));
    return same.find(hasSameBuild) ?? same[0];
  };
  const match = sameIn(candidates);
  if (match?.isOfPlatform) return undefined;
  const [leader, rival] = leadersOf(candidates);
  if (match !== undefined && match === leader && rival === undefined) return match;
  const earlier = await read();
  const declared = declarationOver(kind, candidates, earlier, siteOf(stored));
  // A conventional handler still outranks it.
  if (declared !== undefined) return kind === 'handler' ? undefined : declared;
  // A server that was only offered is the user's own choice, which does not follow its source.
  const origin = sameIn(
    earlier.candidates.filter((each) => each.kind !== 'server' || each.doubt === undefined),
  );
  // Removing the start from fsched.json is a change of that declaration.
  if (origin?.evidence === 'given') return undefined;
  const { runtime } = task.deployment?.handler ?? {};
  if (runtime === 'python' || runtime === 'node') return previousHandler(subject, candidates, previous);
  const isGiven = origin === undefined || !hasSameBuild(origin);
  const given =
    isGiven && (match !== undefined || origin === undefined)
      ? givenEarlier(subject.project, task, stored, earlier)
      : undefined;
  if (given !== undefined) return given;
  if (match !== undefined) return { ...match, settings: startSettingsOf(stored) };
  // Another directory is not published merely because the function is a site.
  const ofKind = candidates.filter((each) => each.kind === kind && kind !== 'site' && !isOffer(each));
  const live = ofKind.filter(({ doubt }) => doubt === undefined);
  return ofKind.find(({ source }) => source === origin?.source) ?? (live.length === 1 ? live[0] : undefined);
}

/** Why a site cannot take the files that its directory has gained. */
async function doubtAboutGains(
  project: Project,
  prefix: string,
  candidates: readonly Candidate[],
  { read }: Previous,
): Promise<string | undefined> {
  const before = new Set((await read()).paths);
  const isGained = (path: string): boolean => path.startsWith(prefix) && !before.has(path);
  for (const handler of candidates.flatMap(({ start }) => start?.handler ?? []))
    if (isGained(handler.file) && (await weighHandler(project.files, handler)).isForServer)
      return `${handler.file} is a handler, whose source may be private`;
  return doubtAboutFiles(project, project.files.paths.filter(isGained));
}

/**
 * Puts the previous version's start first, if it still exists and no flag or declaration changes it. If that candidate
 * has a doubt, nothing else may be chosen in its place. A temporary start stays only if there is none to return to.
 */
export async function withPreviousFirst(
  subject: Subject,
  candidates: readonly Candidate[],
  previous: Previous,
): Promise<readonly Candidate[]> {
  if (previous.task.startStatus === 'temporary') {
    const { lasting } = previous;
    const isUnknown = lasting === undefined || lasting.task.deployment?.image !== undefined;
    if (isUnknown && leadersOf(candidates).length > 0) return candidates;
    const returned = lasting ? await withPreviousFirst(subject, candidates, lasting) : candidates;
    if (returned !== candidates) return returned;
  }
  const found = await findPrevious(subject, candidates, previous);
  if (found === undefined) return candidates;
  const isUsual = found === candidates[0] && found.doubt === undefined;
  const prefix = isUsual ? undefined : siteOf(found.settings);
  const doubt =
    prefix === undefined ? undefined : await doubtAboutGains(subject.project, prefix, candidates, previous);
  const isDeclared = found.evidence === 'procfile' || found.evidence === 'startScript';
  const others = candidates.filter((each) => flagsOf(each) !== flagsOf(found));
  return [{ ...found, evidence: isDeclared ? found.evidence : 'previous', doubt }, ...others];
}
