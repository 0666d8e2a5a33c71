/** Collects every candidate of a project, and weighs them against each other. No code is executed. */

import { type FunctionConfig, PROCFILE } from '../../../../protocols/schema/function-config.ts';
import type { Outcome } from '../../../../protocols/schema/outcome.ts';
import { DOCKERFILES } from '../../../code/plans/dockerfile.ts';
import { foreignProblem } from '../../../code/plans/foreign-functions.ts';
import { otherStarts } from '../../../code/plans/other-starts.ts';
import { findServers, planBuild, type ServerPlan, type Servers } from '../../../code/plans/plan.ts';
import type { Project } from '../../../code/plans/project.ts';
import { remarksOf } from '../../../code/plans/remark.ts';
import { servesHttp } from '../../../code/plans/serves-http.ts';
import { findSite } from '../../../code/plans/site.ts';
import { siteConflictOf } from '../../../code/runtimes/static/detect.ts';
import type { Configured } from '../procfile.ts';
import { type Candidate, flagsOf, isOffer, ranked } from './candidate.ts';
import { withFetchCandidates } from './fetch-candidates.ts';
import { type Found, handlerCandidates } from './handler-candidates.ts';

export interface Subject {
  readonly project: Project;
  readonly config: FunctionConfig;
  /** The settings with those of the Procfile, or why that file is invalid. Null if it is not read. */
  readonly procfile: Outcome<Configured, string> | null;
  /** The file that the previous version ran, if it is still there. A site must not publish it by a guess. */
  readonly formerCode?: string | undefined;
}

/** Whether the settings rule out a handler. */
export const needsServer = (config: FunctionConfig): boolean =>
  (config.processes ?? config.scale ?? config.health_path ?? config.port ?? config.event_path) !== undefined;

/** Whether the settings put a Procfile before a handler. Before a build, the search for handlers is incomplete. */
export const prefersProcfile = ({ processes: _, ...config }: FunctionConfig): boolean =>
  config.build !== undefined || needsServer(config);

const mayHaveOnlyWorkers = (config: FunctionConfig): boolean =>
  config.scale !== undefined &&
  !(
    config.url ||
    config.port ||
    config.health_path ||
    config.event_path ||
    config.min_instances ||
    config.always_on
  );

const isLive = ({ doubt }: Candidate): boolean => doubt === undefined;

/** The candidate that runs the commands of a Procfile, or only the workers that the settings name. */
async function withCommands(
  { project }: Subject,
  { serve, processes = {} }: FunctionConfig,
  origin: Pick<Candidate, 'evidence' | 'source' | 'doubt'>,
): Promise<Candidate> {
  const commands = [serve ?? [], Object.values(processes)].flat();
  return {
    ...origin,
    kind: serve === undefined ? 'workers' : 'server',
    settings: serve === undefined ? {} : { serve },
    ...(await planBuild(project, commands)),
  };
}

async function procfileCandidates(subject: Subject): Promise<Candidate[]> {
  const config = subject.procfile?.ok ? subject.procfile.value.config : {};
  if ((config.serve ?? config.scale) === undefined) return [];
  return [await withCommands(subject, config, { evidence: 'procfile', source: PROCFILE })];
}

function serverCandidates({ config }: Subject, { servers, problem }: Servers): Candidate[] {
  const workers = Object.values(config.processes ?? {});
  const isWanted = ({ serve, grade }: ServerPlan): boolean =>
    !workers.includes(serve.command) &&
    !(mayHaveOnlyWorkers(config) && ['secondary', 'fallback'].includes(grade));
  return servers.filter(isWanted).map(({ serve, port, grade, builds, remarks, doubt }) => ({
    kind: 'server',
    evidence: grade,
    source: serve.source,
    settings: { serve: serve.command, ...(port !== undefined && { port }) },
    builds,
    remarks,
    doubt: doubt ?? (grade === 'fallback' ? problem?.split('\n', 1)[0] : undefined),
  }));
}

async function siteCandidates(
  { project, config, formerCode }: Subject,
  hasBackEnd: boolean,
): Promise<Candidate[]> {
  const site = siteConflictOf(config) === undefined ? await findSite(project) : null;
  if (site === null) return [];
  const { directory, source, build, warnings } = site;
  const fallback = config.static_fallback === undefined ? site.fallback : undefined;
  const mayBeInput = build === undefined && config.build !== undefined;
  return [
    {
      kind: 'site',
      evidence: 'convention',
      source,
      settings: { static: directory, ...(fallback && { static_fallback: fallback }) },
      builds: [build ?? []].flat(),
      remarks: remarksOf(warnings),
      doubt:
        site.doubt ??
        (directory === '.' && formerCode ? `the previous version ran ${formerCode}` : undefined) ??
        (hasBackEnd ? 'the project has a server' : undefined) ??
        (mayBeInput ? 'index.html may be the input of the build' : undefined),
    },
  ];
}

/** Whether a candidate shows by itself that the project is a web application. */
async function isEvident({ project }: Subject, { evidence, settings, doubt }: Candidate): Promise<boolean> {
  if (doubt !== undefined) return false;
  const isDeclared = evidence === 'procfile' || evidence === 'startScript';
  return isDeclared
    ? servesHttp(project, settings.serve ?? '')
    : !['dockerfile', 'fallback'].includes(evidence);
}

/** Lowers a handler that the settings rule out, and raises one beside which nothing evidently serves HTTP. */
async function weighed(subject: Subject, own: Candidate, others: readonly Candidate[]): Promise<Candidate> {
  const { config } = subject;
  const hasProcfile = others.some(({ evidence }) => evidence === 'procfile');
  if (hasProcfile && prefersProcfile(config)) return { ...own, evidence: 'looseHandler' };
  if ((config.port ?? config.event_path ?? config.health_path) !== undefined)
    return { ...own, doubt: own.doubt ?? 'the settings are those of a web server' };
  if (own.evidence !== 'looseHandler' || !isLive(own) || !others.some(isLive)) return own;
  for (const other of others) if (await isEvident(subject, other)) return own;
  return { ...own, evidence: 'lambda' };
}

/** Returns the offers that differ from the candidates. */
async function offersBeside(
  { project, config }: Subject,
  { servers }: Servers,
  known: readonly Candidate[],
): Promise<Candidate[]> {
  const usual = servers.find(({ doubt, serve }) => doubt === undefined && !serve.isStartScript);
  // The package.json beside a server in another language only builds its assets.
  if (usual !== undefined && !/\.js(?:on)?$/.test(usual.serve.source)) return [];
  const seen = new Set(known.filter((each) => each.kind !== 'site' || isLive(each)).map(flagsOf));
  const mayBeSite = config.scale === undefined && !config.volumes?.length;
  return (await otherStarts(project))
    .map(
      ({ builds, ...offer }): Candidate => ({
        ...offer,
        kind: offer.settings.static === undefined ? 'server' : 'site',
        evidence: 'otherStart',
        builds: builds.map((command) => ({ command, source: offer.source })),
      }),
    )
    .filter(({ kind }) => kind !== 'site' || mayBeSite)
    .filter((each) => seen.size < seen.add(flagsOf(each)).size);
}

/** Returns the ranked candidates. `problem` explains best why none of them may be chosen. */
export async function gather(subject: Subject, onlyHandlers: boolean): Promise<Found> {
  const { project, config, procfile } = subject;
  const own = await handlerCandidates(project, config.runtime?.startsWith('provided') ?? true);
  if (onlyHandlers) return own;
  const found = await findServers(project);
  const worker = procfile?.ok ? procfile.value.unstartedWorker : undefined;
  const idle =
    worker && `${PROCFILE} has no web process: add one, or run only workers with --scale ${worker}=1`;
  const problem = idle ?? found.problem;
  const servers = serverCandidates(subject, found);
  const hasBackEnd =
    servers.some((each) => isLive(each) && each.evidence !== 'fallback') ||
    idle !== undefined ||
    (problem !== undefined && !found.isOnlyDevelopment);
  const web = [...servers, ...(await siteCandidates(subject, hasBackEnd))];
  // The start script of a project with only workers usually starts one of them.
  const isDeclared = idle !== undefined || (config.scale !== undefined && project.has(PROCFILE));
  const ofCalls = await withFetchCandidates(project, own.candidates);
  const needsFetch = !mayHaveOnlyWorkers(config) && ofCalls.some(({ kind }) => kind === 'fetch');
  const hasWorkers =
    config.scale !== undefined && procfile === null && !needsFetch && (isDeclared || problem === undefined);
  const others: Candidate[] = [
    ...(await procfileCandidates(subject)),
    ...(isDeclared ? web.map((each) => ({ ...each, doubt: `${PROCFILE} names the processes` })) : web),
    ...(hasWorkers
      ? [await withCommands(subject, config, { evidence: 'secondary', source: '--scale' })]
      : []),
    ...DOCKERFILES.filter((name) => project.has(name)).map(
      (name): Candidate => ({
        kind: 'image',
        evidence: found.isUnclear ? 'decidingDockerfile' : 'dockerfile',
        source: name,
        settings: {},
        flags: ['--dockerfile', name],
      }),
    ),
  ];
  const handlers: Candidate[] = [];
  for (const each of ofCalls)
    handlers.push(
      each.kind === 'fetch'
        ? { ...each, doubt: each.doubt ?? (found.isOnlyDevelopment ? undefined : problem?.split('\n', 1)[0]) }
        : await weighed(subject, each, others),
    );
  return {
    // A given build command replaces the candidates' own, except of a server that is only offered.
    candidates: ranked([...handlers, ...others, ...(await offersBeside(subject, found, others))]).map(
      (each) =>
        config.build === undefined || isOffer(each) || (each.kind === 'server' && !isLive(each))
          ? each
          : { ...each, builds: [] },
    ),
    problem:
      (await foreignProblem(project)) ?? (problem ? `the code has no handler, and ${problem}` : own.problem),
  };
}
