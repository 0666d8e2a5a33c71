/**
 * Decides whether a new version's start outlasts the next deploy without flags. A flag that replaces a detected start
 * which has answered, as a maintenance page does, is temporary. A flag that corrects a broken guess lasts.
 */
import { isDeepStrictEqual } from 'node:util';
import type { NodeId } from '../../../protocols/schema/fields.ts';
import { hasFetchAssets, isServer, lacksWebProcess } from '../../../protocols/schema/function.ts';
import { CONFIG_FILE } from '../../../protocols/schema/function-config.ts';
import { isBuiltArchive } from '../../../protocols/schema/oci-image.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Probe } from '../../calls/entries/urls/probe.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { isPlatformProject } from '../../code/platforms/find.ts';
import { patchConfig } from './deploy-changes.ts';
import { type CodeDependencies, detectEarlier } from './deploy-code.ts';
import { askPrevious, type ProbeStepDependencies } from './deploy-probe.ts';
import { baseOf } from './deploy-revision.ts';
import type { Guess, Pending } from './deploy-types.ts';
import type { Verdict } from './deploy-verification.ts';
import { kindOf } from './detection/candidate.ts';
import { hasPages } from './detection/explain.ts';
import { isDetected } from './detection/previous-start.ts';

type Dependencies = CodeDependencies & ProbeStepDependencies & { readonly stateStore: StateStore };
/** `detected` becomes `answered` if the new version answers. */
type Standing = Task['startStatus'] | 'detected';

export const TEMPORARY_START = `this start lasts only until a deploy without such a flag, because the detected start has worked; to make it last, put it in ${CONFIG_FILE}`;

/** The function's newest version whose start is not temporary. */
export function lastingVersion(newest: Task, stateStore: Pick<StateStore, 'versionsOf'>): Task | undefined {
  if (newest.startStatus !== 'temporary') return newest;
  const versions = stateStore.versionsOf(newest.name, tenantOf(newest));
  return versions.findLast(({ startStatus }) => startStatus !== 'temporary');
}

function startOf(task: Task): unknown {
  const { serve, static: site, fetch, handler, entry, command } = patchConfig(task, {});
  return [serve, site, fetch, handler, entry, command, task.deployment?.image && task.fileName];
}

const isBuiltImage = ({ deployment, fileName, settings }: Task): boolean =>
  deployment?.image !== undefined && isBuiltArchive(fileName) && settings?.serve === undefined;

/** Whether a version without a record, such as one of an earlier release, has a detected start that answers now. */
async function provesItself(task: Task, deps: Dependencies): Promise<boolean> {
  const { probe } = deps;
  if (probe === undefined || (task.deployment?.image && !isBuiltImage(task))) return false;
  const earlier = task.deployment?.image ? undefined : await detectEarlier(task, deps);
  if (earlier !== undefined && !isDetected(task, earlier)) return false;
  const { status, isUsable } = await askPrevious(task, { ...deps, probe });
  return isUsable && !(status === 404 && hasPages(earlier?.paths ?? []));
}

/** Returns the guess behind a start that has answered a deploy's `GET /`. Any other start has none. */
export async function answeredGuess(task: Task, deps: Dependencies): Promise<Guess | undefined> {
  if (task.startStatus !== 'answered' || !isServer(task) || lacksWebProcess(task)) return undefined;
  // A start from fsched.json or a single Fetch handler has that status too, although it gets no request.
  const { serve, fetch } = patchConfig(task, {});
  const { candidates = [] } =
    serve !== undefined && !task.deployment?.image ? await detectEarlier(task, deps) : {};
  const origin = candidates.find(
    ({ evidence, settings }) => evidence !== 'given' && settings.serve === serve,
  );
  const wasAsked =
    origin ||
    isBuiltImage(task) ||
    hasFetchAssets(task.settings) ||
    (fetch !== undefined && isPlatformProject(fetch));
  return wasAsked ? { isDeclared: origin?.evidence === 'procfile', others: [] } : undefined;
}

/** Sends `GET /` to a server on one node. Returns null unless its start is one that has answered a deploy's. */
export async function repeatProbe(task: Task, node: NodeId, deps: Dependencies): Promise<Probe | null> {
  return (await answeredGuess(task, deps)) && deps.probe ? deps.probe(task, deps.stopped, node) : null;
}

/** Call this before the release command runs, which takes the volumes from the previous version. */
export async function standingOf(
  task: Task,
  { request, previous }: Pick<Pending, 'request' | 'previous'>,
  deps: Dependencies,
): Promise<Standing> {
  const { stateStore } = deps;
  const isUpdate = 'changes' in request;
  const isGiven = isUpdate || (!isBuiltImage(task) && (kindOf(request.config) ?? request.config.image));
  const lasting = previous && lastingVersion(previous, stateStore);
  const base = isGiven || request.keepsSettings ? baseOf(request, task.name, stateStore) : undefined;
  const same = [base, lasting].find((each) => each && isDeepStrictEqual(startOf(each), startOf(task)));
  if (!isGiven) return same?.startStatus ?? 'detected';
  if (same !== undefined || previous === undefined) return same?.startStatus;
  // A server's command or a Fetch project that is one of the candidates was copied from a deploy's advice.
  const { serve, fetch } = patchConfig(task, {});
  const hasCommand = (serve ?? fetch) !== undefined && task.deployment?.image === undefined;
  const { candidates = [] } = hasCommand ? await detectEarlier(task, deps) : {};
  if (candidates.some(({ settings }) => settings.serve === serve && settings.fetch === fetch))
    return 'detected';
  const hasWorked =
    previous.startStatus !== undefined || (request.verify !== false && (await provesItself(previous, deps)));
  return hasWorked ? 'temporary' : undefined;
}

/** Replaces the status that an update has copied from its base. */
export function withStartStatus(
  { startStatus: _, ...task }: Task,
  standing: Standing,
  { verification, probe }: Verdict,
): Task {
  if (standing !== 'detected') return { ...task, ...(standing && { startStatus: standing }) };
  const hasAnswered = verification === 'loaded' && probe?.isUsable !== false;
  return { ...task, ...(hasAnswered && { startStatus: 'answered' }) };
}
