/** `fsched deploy` for a project file: plan, uploads and one request. */

import { basename, join, resolve } from 'node:path';
import type {
  Deployment,
  DeployRequest,
  EventSource,
  Project,
  ProjectDeployment,
  ProjectRequest,
  Release,
} from '../../../client/index.ts';
import { ArchiveError } from '../../../node/code/bundle/member.ts';
import { supports } from '../../../protocols/schema/features.ts';
import { covers, partsIn } from '../../../protocols/schema/setting-parts.ts';
import { type ApiClient, ApiFailure, ifFound } from '../../api-client.ts';
import { type ApiFlags, makeClient } from '../../api-command.ts';
import { awaitDeployment, type Report, reportFor, summarize } from '../../deploy/await-deployment.ts';
import { awaitWorkers, type WorkerFlags } from '../../deploy/await-workers.ts';
import {
  confirmPlans,
  type DeployFields,
  type DeployOptions,
  planDeployment,
  withDeclared,
} from '../../deploy/deploy-code.ts';
import { uploadImage } from '../../deploy/image.ts';
import { scratchDirectory } from '../../deploy/scratch.ts';
import { CliError, EXIT } from '../../exit-codes.ts';
import { plural } from '../../format.ts';
import { withoutReported } from '../../losses.ts';
import { note, show } from '../../output.ts';
import { refusesCalls } from '../../released-texts.ts';
import { wrap } from '../../table.ts';
import { uploadFile } from '../../upload.ts';
import {
  buildSettingOf,
  bundleCode,
  imageArchiveOf,
  inspectCode,
  type ProjectFiles,
} from '../packaging/bundles.ts';
import { ProjectError } from '../reading/document.ts';
import { defined, type PlannedFunction, type ProjectPlan } from '../reading/plan.ts';
import type { Finding, Inputs, Question } from '../reading/reading.ts';
import { loadProject } from './load.ts';
import {
  describeFindings,
  describePlan,
  eventFieldsOf,
  openEndpointsOf,
  planAsJson,
  warningsIn,
} from './plan-view.ts';
import { type AnswerFlags, answersOf, flagFor } from './questions.ts';
import { deployedOf, withoutInferredCalls } from './reconcile.ts';
import { commitOf, promotedRelease } from './releases.ts';
import { removedTriggers } from './removed-triggers.ts';

export interface ProjectFlags extends WorkerFlags, AnswerFlags {
  /** The stage to promote. */
  readonly from?: string;
  readonly region?: string;
  readonly dryRun?: true;
  readonly yes?: true;
}

/** Deploys a project file. `fields` come from the command line, and override the file for every function. */
export async function deployProject(
  path: string,
  fields: DeployFields,
  flags: ProjectFlags,
  onStart: () => void,
): Promise<readonly Deployment[]> {
  try {
    let next: Attempt | Done = { answers: await answersOf(flags), rejected: new Map() };
    while ('answers' in next) next = await run(path, fields, flags, onStart, next);
    return next.functions;
  } catch (error) {
    const isOfFiles = error instanceof ProjectError || error instanceof ArchiveError;
    throw isOfFiles ? new CliError(EXIT.USAGE, error.message, { cause: error }) : error;
  }
}

interface Output {
  readonly report: Report;
  /** Reports a warning, and adds it to the JSON result. */
  readonly warn: Report;
}

type Attempt = Required<Pick<Inputs, 'answers' | 'rejected'>> &
  Pick<Inputs, 'deployed'> & {
    /** Why no node can let functions call each other, once the cluster has said so. */
    readonly noCalls?: string;
  };

type Done = Pick<ProjectDeployment, 'functions'>;

/** Returns the next attempt if the cluster refused an optional function, or if the plan depends on what is deployed. */
async function run(
  path: string,
  fields: DeployFields,
  flags: ProjectFlags,
  onStart: () => void,
  attempt: Attempt,
): Promise<Attempt | Done> {
  const {
    name,
    upgrade,
    verify,
    secrets,
    secret_environment: sealed,
    keep_settings,
    unset,
    ...settings
  } = fields;
  const { stage, region } = flags;
  const overridden = new Set(Object.keys({ ...settings.environment, ...sealed }));
  const asks = !flags.json && process.stdin.isTTY === true && process.stderr.isTTY === true;
  const amend = (planned: PlannedFunction) => override(planned, settings, sealed);
  const { runtime } = settings;
  const project = await loadProject(path, {
    runtime,
    name,
    stage,
    region,
    overridden,
    amend,
    asks,
    ...attempt,
  });
  const { plan, questions } = project;
  if (plan !== null && project.dependsOnDeployed && !attempt.deployed && !flags.dryRun) {
    const client = makeClient(flags);
    const deployed = await deployedOf(client, await storedProject(client, plan));
    return { ...attempt, answers: project.answers, deployed };
  }
  const ofCode =
    plan === null || questions.length > 0 || flags.from ? [] : await inspectAll(plan, project.root);
  const findings = [...project.findings, ...new Map(ofCode.map((each) => [each.path, each])).values()];
  if (flags.dryRun) showPlan(plan, findings, questions, flags);
  if (plan === null || questions.length > 0) throw unanswered(questions, project.file);
  if (flags.dryRun) return { functions: [] };

  const client = makeClient(flags);
  const report = reportFor(flags);
  const listed = describeFindings(findings);
  if (listed.length > 0) report(['these parts have no equivalent:', ...listed].join('\n'));
  const warnings: string[] = [];
  const warn: Report = (warning) => {
    warnings.push(warning);
    report(`warning: ${warning}`);
  };
  for (const warning of warningsIn(findings)) warn(warning);
  const stored = await storedProject(client, plan);
  const triggers = await triggersBeside(client, stored);
  const removed = removedTriggers(plan, project.parameters, triggers);
  if (attempt.noCalls) warn(`the permissions to invoke functions are left out: ${attempt.noCalls}`);
  const wanted = attempt.noCalls ? withoutInferredCalls(plan) : plan;
  const source = flags.from === undefined ? undefined : await promotedRelease(plan, flags.from, flags);
  if (source) report(`promoting release ${source.number} of ${flags.from}`);
  const bodies = source ? promote(wanted, source) : await upload(client, wanted, project, { report, warn });
  const { feature_level: level } = await client.get('/cluster');
  const hasReleases = supports(level, 'releases');
  const commit = source
    ? (source.commit ?? undefined)
    : hasReleases
      ? await commitOf(project.root)
      : undefined;
  const functions = withDeclared(
    level,
    bodies.map((body, at) => ({
      ...body,
      secrets,
      keep_settings,
      unset: withRemoved(unset, wanted.functions[at]),
    })),
    fields,
    project.defaultSecrets,
  );
  try {
    const options = { report, asks: !flags.yes, onStart };
    const deployed = await send(client, plan, { functions, upgrade, verify, commit }, options);
    // For a project that exists, the master names the changes instead.
    const open = stored === null ? openEndpointsOf(plan) : [];
    if (open.length > 0) report(`open without an fsched token: ${open.join(', ')}`);
    if (removed.length > 0) warn(`removed triggers: ${removed.join(', ')}`);
    warnings.push(...deployed.warnings, ...(await awaitWorkers(client, deployed.functions, flags)));
    show(flags, { ...deployed, warnings, ...(stored === null && { open }), unsupported: findings }, () =>
      deployed.functions.map((task) => `${task.name}@${task.version}`),
    );
    for (const { probe } of deployed.functions) if (probe?.warning) report(`warning: ${probe.warning}`);
    return deployed;
  } catch (error) {
    if (refusesCalls(error) && !attempt.noCalls && plan.functions.some((each) => each.hasInferredCalls))
      return { ...attempt, answers: project.answers, noCalls: error.message };
    const rejection = optionalRejection(error, plan, stored);
    if (rejection === null) throw error;
    return { ...attempt, answers: project.answers, rejected: new Map([...attempt.rejected, rejection]) };
  }
}

/** Returns the name of a refused optional function, and the reason. One that the project has deployed is required. */
function optionalRejection(
  error: unknown,
  plan: ProjectPlan,
  stored: Project | null,
): [string, string] | null {
  if (!(error instanceof ApiFailure) || (error.code !== 'BAD_REQUEST' && error.code !== 'UNPROCESSABLE'))
    return null;
  const name = error.functionName;
  const reason = error.message.replace(`nothing was deployed because of ${name}: `, '');
  const optional = plan.functions.find((each) => each.name === name && each.isOptional);
  if (optional === undefined || stored?.functions.some((each) => each.name === name)) return null;
  return [optional.name, reason];
}

/** Plans each function, sends the request and reports its result. */
async function send(
  client: ApiClient,
  plan: ProjectPlan,
  request: ProjectRequest,
  { report, asks, onStart }: Required<Omit<DeployOptions, 'onAgreed'>>,
): Promise<ProjectDeployment> {
  const planned = [];
  for (const { alias: _, ...body } of request.functions)
    planned.push({ body, plan: await planFunction(client, body) });
  const plans = planned.map((each) => each.plan);
  await confirmPlans(planned, { report, asks });
  onStart();
  const body: ProjectRequest = { ...request, ...eventFieldsOf(plan) };
  const deployed = await awaitDeployment<ProjectDeployment>(
    (headers) => client.put('/projects/{name}', { path: { name: plan.name }, body, headers }),
    report,
    client,
  );
  const reported = {
    ephemeral_files: plans.flatMap((each) => each.ephemeral_files ?? []),
    lost_volumes: plans.flatMap((each) => each.lost_volumes ?? []),
  };
  for (const each of deployed.functions)
    for (const line of summarize(withoutReported(each, reported))) report(`${each.name}: ${line}`);
  for (const warning of withoutReported(deployed, reported).warnings) report(`warning: ${warning}`);
  if (deployed.release !== undefined) report(`release ${deployed.release} of ${plan.name}`);
  if (plan.schedules.length > 0) report(`schedules: ${plan.schedules.map((each) => each.name).join(', ')}`);
  if (plan.sources) report(`triggers: ${plan.sources.map((each) => each.name).join(', ')}`);
  if (plan.http !== null)
    report(
      `${plural(plan.http.routes.length, 'route')}: ${deployed.url ?? 'served only by nodes started with --function-urls'}`,
    );
  return deployed;
}

const storedProject = (client: ApiClient, { name }: ProjectPlan): Promise<Project | null> =>
  ifFound(client.get('/projects/{name}', { path: { name } }));

/** Returns the event sources of the project's tenant. A list also has those of its sub-tenants. */
async function triggersBeside(client: ApiClient, stored: Project | null): Promise<readonly EventSource[]> {
  const all = stored && (await ifFound(client.get('/event-sources')));
  return all?.event_sources.filter(({ tenant }) => tenant === stored?.tenant) ?? [];
}

/** Functions with the same code are inspected once. */
async function inspectAll({ functions }: ProjectPlan, root: string): Promise<Finding[]> {
  const findings = [];
  for (const each of new Map(
    functions.map((each) => [JSON.stringify([each.code, each.config.image]), each]),
  ).values())
    findings.push(...(await inspectCode(each, root)));
  return findings;
}

function override(
  planned: PlannedFunction,
  settings: DeployFields,
  sealed: DeployFields['secret_environment'],
): PlannedFunction {
  const variables = Object.entries({ ...planned.config.environment, ...settings.environment });
  const environment = Object.fromEntries(variables.filter(([name]) => !Object.hasOwn(sealed ?? {}, name)));
  return {
    ...planned,
    config: { ...planned.config, ...defined(settings), environment } as PlannedFunction['config'],
    secretEnvironment: { ...planned.secretEnvironment, ...sealed },
  };
}

function withRemoved(unset: DeployFields['unset'], planned?: PlannedFunction): DeployFields['unset'] {
  const set = partsIn(planned?.config ?? {});
  const removed = planned?.removed?.filter((part) => !set.some((each) => covers([part], each)));
  return removed?.length ? [...new Set([...(unset ?? []), ...removed])] : unset;
}

function showPlan(
  plan: ProjectPlan | null,
  findings: readonly Finding[],
  questions: readonly Question[],
  flags: ApiFlags,
): void {
  const listed = describeFindings(findings);
  show(flags, { ...(plan && planAsJson(plan)), unsupported: findings, unresolved: questions }, () => [
    ...(plan === null ? [] : describePlan(plan)),
    ...(listed.length === 0 ? [] : ['', 'No equivalent', ...listed]),
    ...warningsIn(findings).flatMap((warning) => ['', ...wrap(`warning: ${warning}`)]),
  ]);
}

function unanswered(questions: readonly Question[], file: string): CliError {
  for (const question of questions) note(`missing: ${flagFor(question)}`);
  return new CliError(
    EXIT.USAGE,
    `${file} needs ${plural(questions.length, 'more value')}; nothing was deployed`,
  );
}

const promote = ({ functions }: ProjectPlan, source: Release): ProjectRequest['functions'] =>
  functions.map(({ name, alias, config }) => ({
    ...(config as DeployFields),
    name,
    alias,
    promote: source.functions.find((each) => each.name === name)?.task_id,
  }));

/** Functions with the same code share one upload. */
async function upload(client: ApiClient, plan: ProjectPlan, project: ProjectFiles, { report, warn }: Output) {
  using scratch = scratchDirectory();
  const uploaded = new Map<string, Pick<DeployRequest, 'image' | 'sha256' | 'file_name'>>();
  const bodies = [];
  for (const planned of plan.functions) {
    const { name, alias, code, config, secretEnvironment } = planned;
    const archive = imageArchiveOf(planned);
    const options = { build: config.build };
    const key = JSON.stringify([code, options, archive]);
    if (!uploaded.has(key) && archive !== undefined)
      uploaded.set(key, await uploadImage(client, resolve(project.root, archive)));
    if (!uploaded.has(key) && code.type !== 'registry') {
      const file = await bundleCode(code, project, join(scratch.path, `${uploaded.size}`), {
        ...options,
        warn,
      });
      uploaded.set(key, { sha256: (await uploadFile(client, file)).sha256, file_name: basename(file) });
    }
    bodies.push({
      ...(config as DeployFields),
      ...defined({ build: buildSettingOf(code, project, options) }),
      ...uploaded.get(key),
      name,
      alias,
      secret_environment: secretEnvironment,
    });
  }
  report(`uploaded ${plural(uploaded.size, 'bundle')} for ${plural(bodies.length, 'function')}`);
  return bodies;
}

async function planFunction(client: ApiClient, body: DeployRequest) {
  try {
    return await planDeployment(client, body);
  } catch (error) {
    if (error instanceof ApiFailure) error.functionName = body.name;
    if (error instanceof CliError)
      error.message = `nothing was deployed because of ${body.name}: ${error.message}`;
    throw error;
  }
}
