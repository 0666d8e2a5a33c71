/**
 * The part of verification that checks a start command which the user did not give: the loaded server gets `GET /`.
 * A health path does not replace that request, because it has been asked during the load, and usually passes without
 * the application's templates and database.
 */

import { isDeepStrictEqual } from 'node:util';
import {
  describeCandidates,
  NORMAL_FOR_API,
  type PageSymptom,
} from '../../../protocols/schema/candidates.ts';
import type { NodeId } from '../../../protocols/schema/fields.ts';
import { hasFetchAssets, isServer, lacksWebProcess } from '../../../protocols/schema/function.ts';
import { isBuiltArchive } from '../../../protocols/schema/oci-image.ts';
import { type Answer, type ApiFailure, fail, succeed } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import type { Probe } from '../../calls/entries/urls/probe.ts';
import { isPlatformProject } from '../../code/platforms/find.ts';
import { DEPLOY_INTERRUPTED } from './deploy-interrupted.ts';
import type { Guess, Pending, ProbeFindings } from './deploy-types.ts';
import type { VerificationDependencies } from './deploy-verification.ts';
import type { Draft } from './draft-types.ts';
import { mainVariant } from './image-keeper.ts';
import { explainProbe } from './probe-report.ts';

export interface ProbeStepDependencies extends VerificationDependencies {
  /** Absent in unit tests. */
  readonly probe?: (task: Task, signal: AbortSignal, node?: NodeId) => Promise<Probe>;
  /** The versions that have passed neither the check of their deploy nor any call. */
  readonly unanswered?: {
    has(taskId: string): boolean;
    record(taskId: string, problem: string | null): void;
  };
}
type Prober = VerificationDependencies & Required<Pick<ProbeStepDependencies, 'probe'>>;

interface Previous {
  readonly answers: boolean;
  /** Null if the version is a handler, or could not be asked. */
  readonly status: number | null;
  /** Whether it was seen to work: a handler has loaded, or a server has answered without a flaw. */
  readonly isUsable: boolean;
}
/** Probes the new version once it has loaded. */
export type FinishProbe = () => Promise<Answer<ProbeFindings>>;

const SILENT: Previous = { answers: false, status: null, isUsable: false };
const UNASKED: Previous = { answers: true, status: null, isUsable: false };

/**
 * Returns the guess of a web server. The command of an image that the CLI has built is one, unless --serve replaces it.
 * @param repeats whether the version follows from one that did not answer, and so must not simply lose that health
 */
export function guessedServer(
  task: Task,
  { guess, newImage }: Pick<Draft, 'guess' | 'newImage'>,
  repeats = false,
): Guess | undefined {
  if (!isServer(task) || lacksWebProcess(task) || task.deployment?.handler?.site !== undefined)
    return undefined;
  const isBuilt =
    newImage !== undefined && isBuiltArchive(task.fileName) && task.settings?.serve === undefined;
  if (isBuilt) return { isDeclared: false, others: [] };
  return guess ?? (repeats ? { isDeclared: true, others: [] } : undefined);
}

function startOf({ deployment, settings }: Task): unknown {
  const { command = settings?.fetch, site } = deployment?.handler ?? {};
  const variant = deployment?.image && mainVariant(deployment.image);
  return command ?? site ?? [variant?.entrypoint, variant?.command];
}

/** A handler is only loaded, because a call could have side effects. When in doubt, a version counts as answering. */
export async function askPrevious(task: Task, deps: Prober): Promise<Previous> {
  const { load, probe, stopped: signal } = deps;
  if (!task.deployment?.handler || lacksWebProcess(task)) return SILENT;
  const loaded = await load(task.id, { signal });
  if (loaded.type === 'failed') return SILENT;
  if (loaded.type !== 'loaded') return UNASKED;
  const { fetch } = task.settings ?? {};
  if (!isServer(task) || (fetch !== undefined && !isPlatformProject(fetch) && !hasFetchAssets(task.settings)))
    return { ...UNASKED, isUsable: true };
  const { status, problem, wasSent, flaw } = await probe(task, signal);
  return wasSent ? { answers: problem === null, status, isUsable: problem === null && !flaw } : UNASKED;
}

/**
 * Call this before the release command runs. From then on the new version has the volumes, so a previous version with
 * volumes is asked at once. Any other is asked only if the new one is in doubt.
 */
export async function beginProbe(
  task: Task,
  { isDeclared, isGiven, hasPages, others }: Guess,
  { previous, secrets }: Pick<Pending, 'previous' | 'secrets'>,
  deps: Prober,
): Promise<FinishProbe> {
  const isOtherStart = previous !== undefined && !isDeepStrictEqual(startOf(previous), startOf(task));
  const protects =
    isDeclared || (isGiven && !isOtherStart) || previous?.id === task.id ? undefined : previous;
  const early = protects?.settings?.volumes ? await askPrevious(protects, deps) : undefined;
  const before = async (): Promise<Previous> => early ?? (protects ? askPrevious(protects, deps) : SILENT);
  return async () => {
    const probe = await deps.probe(task, deps.stopped);
    const { status, problem, flaw } = probe;
    const old = problem !== null || (status === 404 && isOtherStart) ? await before() : SILENT;
    if (deps.stopped.aborted) return DEPLOY_INTERRUPTED;
    const details = explainProbe(probe, secrets);
    const page = symptomOf(probe);
    if (problem !== null && old.answers)
      return refuse(`the new version of ${task.name} does not answer (${problem})`, details, page);
    if (status === 404 && old.status !== null && old.status < 400)
      return refuse(`the start command of ${task.name} has changed, and GET / now returns 404`, []);
    // Any other server may leave its scripts to a proxy.
    if (flaw?.symptom === 'lacksAssets' && hasFetchAssets(task.settings) && !isDeclared) {
      const headline = `${task.name} is not deployed, because ${flaw.summary}: correct --static or the build's base path (--no-verify skips this check)`;
      return fail({ code: 'UNPROCESSABLE', message: [headline, ...details].join('\n'), candidates: [] });
    }
    const lacksPage =
      status === 404 && hasPages ? 'GET / returned 404, although the project has pages' : undefined;
    const complaint = problem === null ? (flaw?.summary ?? lacksPage) : `does not answer: ${problem}`;
    const candidates = complaint !== undefined || status === 404 ? others : [];
    const report =
      complaint === undefined
        ? `GET / of ${task.name} returned 404, ${NORMAL_FOR_API}`
        : [`${task.name} is live, but ${complaint}`, ...details].join('\n');
    const hasReport = complaint !== undefined || candidates.length > 0;
    return succeed({
      status,
      answered: problem === null,
      isUsable: complaint === undefined,
      warning: hasReport ? report + describeCandidates(candidates) : null,
      candidates,
      page,
    });
  };
}

function symptomOf({ status, targetStatus = status, flaw }: Probe): PageSymptom | undefined {
  if (flaw) return flaw.symptom;
  return targetStatus === 404 ? 'notFound' : targetStatus === 500 ? 'serverError' : undefined;
}

/** The failure has no `reason`, because the CLI would then build a Dockerfile, and the cause may be a missing database. */
function refuse(problem: string, details: readonly string[], page?: PageSymptom): Answer<never> {
  const headline = `${problem}, so the previous version stays live (--no-verify skips this check)`;
  return fail({
    code: 'UNPROCESSABLE',
    message: [headline, ...details].join('\n'),
    candidates: [],
    symptoms: { page },
  });
}

/** Ends a failure with the other candidates. Only a failure that has a list of its own is about the start command. */
export function withCandidates(error: ApiFailure, guess: Guess | undefined): ApiFailure {
  if (error.candidates === undefined) return error;
  const candidates = [...error.candidates, ...(guess?.others ?? [])];
  return { ...error, message: error.message + describeCandidates(candidates), candidates };
}
