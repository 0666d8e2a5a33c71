/**
 * Turns code and settings into a function version. `prepare` inspects, builds, releases and loads it as a staged task, which no
 * name resolves to. `commit` makes it live, so a failed or interrupted deployment leaves the previous version in
 * place. The file is long because it shows the order of all steps.
 */

import { randomUUID } from 'node:crypto';
import { hasFetchAssets, isServer, lacksWebProcess } from '../../../protocols/schema/function.ts';
import { type Answer, badRequest, fail, succeed, withHeadline } from '../../../protocols/schema/outcome.ts';
import type { Secret } from '../../../protocols/schema/secret.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { type QualifiedName, tenantOf } from '../../../protocols/schema/tenant.ts';
import { KeyedMutex } from '../../base/lib/mutex.ts';
import { type FunctionKey, keyOfFunction } from '../../cluster/state/task-versions.ts';
import { remarksOf, textsWith, warningsOf, withLines } from '../../code/plans/remark.ts';
import { aliasEffect } from '../access/effects.ts';
import { STALE_KEY } from '../access/secret-service.ts';
import { unknownTenant, watchDeletion } from '../access/tenants.ts';
import { requireFeature } from '../cluster/feature-level.ts';
import { findProfileSource } from '../profiling/carry-over.ts';
import { unavailable } from '../propose.ts';
import type { AttachVolumes } from '../volumes/attach.ts';
import { urlChanges } from './access-changes.ts';
import { prepareVersion } from './deploy-attempts.ts';
import { type BuildOptions, buildDependencies } from './deploy-build.ts';
import { haveSameCode } from './deploy-code.ts';
import { buildCode, type CodeBuildDependencies } from './deploy-code-build.ts';
import { type CommitDependencies, isUnchanged, OUTDATED, VersionCommitter } from './deploy-commit.ts';
import { draftVersion } from './deploy-draft.ts';
import { admitImage } from './deploy-image.ts';
import { withLayerCopies } from './deploy-layers.ts';
import {
  beginProbe,
  type FinishProbe,
  guessedServer,
  type ProbeStepDependencies,
  withCandidates,
} from './deploy-probe.ts';
import { causesOf } from './deploy-remedies.ts';
import { baseOf } from './deploy-revision.ts';
import type {
  CommandRun,
  Deployed,
  DeployPlan,
  Guess,
  OnProgress,
  Pending,
  Prepared,
  VersionRequest,
  WriteVersions,
} from './deploy-types.ts';
import { type Verdict, verifyVersion } from './deploy-verification.ts';
import { awaitedRunsOf } from './deploy-volumes.ts';
import type { Draft } from './draft-types.ts';
import { type EphemeralWarning, textOf } from './ephemeral-advice.ts';
import { withFoundPort } from './found-port.ts';
import { hookWarnings, profileWarnings, readHerokuFiles } from './heroku-files.ts';
import { hiddenFiles } from './hidden-files.ts';
import { aliasesOfRollback, leftPublic } from './pinned-aliases.ts';
import { checkSamePackages, findPromoted, takeBuild } from './promotion.ts';
import type { PublicGuard } from './public-guard.ts';
import type { AccessChange } from './public-ways.ts';
import type { ReleaseService, ReleaseServiceDependencies } from './release-service.ts';
import type { SandboxSurvey } from './sandbox-survey.ts';
import { answeredGuess, standingOf, TEMPORARY_START, withStartStatus } from './start-status.ts';
import { openSecrets, withUsedSecrets } from './version-secrets.ts';

/** The maximum number of times that a request is prepared while other deployments keep changing the function. */
const MAX_ROUNDS = 5;
const NOT_LOADED = 'its handler failed to load';

type Dependencies = CodeBuildDependencies &
  ProbeStepDependencies &
  CommitDependencies &
  Pick<ReleaseServiceDependencies, 'finished'> & {
    readonly releases: Pick<ReleaseService, 'release'>;
    readonly attachVolumes?: AttachVolumes;
    readonly publicGuard?: Pick<PublicGuard, 'admitDeployment'>;
    readonly ephemeral?: Pick<SandboxSurvey, 'warnings' | 'portWarnings' | 'timeoutWarnings'>;
  };
export type DeployServiceDependencies = Omit<Dependencies, 'stopped'>;

export class DeployService {
  readonly #deps: Dependencies;
  readonly #stopped = new AbortController();
  readonly #committer: VersionCommitter;
  readonly #updates = new KeyedMutex<FunctionKey>();
  /** The versions that are being prepared, or that await their commit. */
  readonly #drafts = new Set<Task>();
  readonly #secretKey = randomUUID();
  #sequence = 0;

  constructor(dependencies: DeployServiceDependencies) {
    this.#deps = { ...dependencies, stopped: this.#stopped.signal };
    this.#committer = new VersionCommitter(dependencies);
  }

  /**
   * Discards the versions that an earlier master prepared but never made live, because their deployments cannot
   * continue.
   */
  start(): void {
    for (const task of this.#deps.stateStore.tasks()) if (task.staged) void this.#discard(task.id);
  }

  /** Discards a staged version once its release command has ended, because a migration must not be cut short. */
  async #discard(taskId: string): Promise<void> {
    const { stateStore, finished, discard, stopped } = this.#deps;
    const release = stateStore
      .activeRuns()
      .find(({ spec }) => spec.taskId === taskId && spec.purpose === 'release');
    const ended = release && (await finished(release.spec.id, stopped));
    if (ended?.ok !== false) await discard(taskId);
  }

  stop(): void {
    this.#stopped.abort();
  }

  /** Whether a version of the function is being deployed. A staged version may stem from an earlier master. */
  isDeploying({ tenant, name }: QualifiedName): boolean {
    const staged = this.#deps.stateStore.tasks().filter((task) => task.staged);
    return [...this.#drafts, ...staged].some((task) => task.name === name && tenantOf(task) === tenant);
  }

  secretsOf(task: Task): Answer<readonly Secret[]> {
    return openSecrets(task, this.#deps);
  }

  /** Validates a request, and reports what it would replace. */
  async plan(request: VersionRequest): Promise<Answer<DeployPlan>> {
    const draft = await draftVersion(request, this.#deps);
    if (!draft.ok) return draft;
    const { task, dropped, remarks, derived = [], pendingBuild, newImage, lostVolumes, kept } = draft.value;
    const expected = (pendingBuild?.expected ?? []).map((each) => ({
      ...each,
      source: `${each.source}, unless the build creates a handler`,
    }));
    const replaces = this.#newestVersion(task);
    const ephemeral = replaces === null ? [] : await this.ephemeralFiles(task);
    // A plan neither builds nor pulls.
    const hidden = (pendingBuild ?? newImage) ? [] : await hiddenFiles(task, this.#deps);
    return succeed({
      name: task.name,
      replaces,
      dropped,
      kept,
      ...(kept.includes('url') && { keptUrl: task.settings?.url }),
      warnings: [...warningsOf(remarks), ...hidden, ...ephemeral.map(textOf)],
      derived: [...derived, ...expected],
      candidates: draft.value.candidates ?? [],
      ...(lostVolumes.length > 0 && { lostVolumes }),
      ...(ephemeral.length > 0 && { ephemeral }),
    });
  }

  async ephemeralFiles(task: Task): Promise<readonly EphemeralWarning[]> {
    return (await this.#deps.ephemeral?.warnings(task)) ?? [];
  }

  /**
   * Prepares and commits one version. Updates of a function are serialized, so that each update builds on the previous
   * update.
   */
  async deploy(
    request: VersionRequest,
    onProgress?: OnProgress,
    write?: WriteVersions,
  ): Promise<Answer<Deployed>> {
    if (!('changes' in request)) return this.#deploy(request, onProgress, write);
    const moved = request.from === undefined ? [] : aliasesOfRollback(this.#deps.stateStore, request.from);
    const allowed = await request.authorize?.(moved.map(aliasEffect));
    if (allowed?.ok === false) return allowed;
    return this.#updates.take(keyOfFunction(request), () => this.#deploy(request, onProgress, write));
  }

  /** @param sequence orders deployments by their start, so a later round of one deployment passes that of its first */
  async prepare(
    request: VersionRequest,
    onProgress?: OnProgress,
    sequence = ++this.#sequence,
  ): Promise<Answer<Prepared>> {
    const commandRuns: CommandRun[] = [];
    const isDeleted = watchDeletion(this.#deps.stateStore, request.tenant);
    const attempt = async (draft: Draft): Promise<Answer<Prepared>> => {
      if (isDeleted()) return unknownTenant(request.tenant);
      const allowed = await this.#committer.authorizeLimit(draft.task, request);
      if (!allowed.ok) return allowed;
      const own = draft.foundPort === undefined ? request : { ...request, skipsRelease: true };
      return this.#prepare(own, draft, { sequence, commandRuns }, (progress) => {
        const { stage, runId } = progress;
        if (runId !== null && (stage === 'build' || stage === 'release')) commandRuns.push({ stage, runId });
        onProgress?.(progress);
      });
    };
    return prepareVersion(request, attempt, this.#deps);
  }

  async #prepare(
    request: VersionRequest,
    draft: Draft,
    { sequence, commandRuns }: Pick<Pending, 'sequence'> & Pick<Prepared, 'commandRuns'>,
    report: OnProgress,
  ): Promise<Answer<Prepared>> {
    const { stateStore, ephemeral } = this.#deps;
    const { secrets, previous, newImage } = draft;
    await using cleanup = new AsyncDisposableStack();
    this.#drafts.add(cleanup.adopt(draft.task, (task) => void this.#drafts.delete(task)));

    const built = await this.#build(draft, request, report);
    if (!built.ok) return built;
    const mayGoOn = (await request.afterBuild?.()) ?? succeed(undefined);
    if (!mayGoOn.ok) return mayGoOn;
    const own = withFoundPort(built.value.task, previous, draft.foundPort);
    cleanup.defer(async () => void (stateStore.task(own.id)?.staged && (await this.#discard(own.id))));
    const isNew = !isUnchanged(previous, own, { request, secrets }, this.#deps);
    const task = isNew ? own : { ...own, id: previous.id };
    const profiles = await findProfileSource(stateStore, task, (newest) =>
      haveSameCode([newest, task], this.#deps),
    );
    const pending = { request, secrets, previous, profiles, sequence };

    const attached = (await this.#deps.attachVolumes?.(task, cleanup)) ?? succeed([]);
    if (!attached.ok) return attached;
    const volumeWarnings = attached.value;
    const ofFiles = await this.#reviewFiles(task, pending);

    const base = baseOf(request, task.name, stateStore);
    const repeats = base && this.#deps.unanswered?.has(base.id);
    const standing = await standingOf(task, pending, this.#deps);
    const inherited =
      (standing === 'answered' || hasFetchAssets(task.settings)) && isNew
        ? await this.#inheritedGuess(task, request)
        : undefined;
    const known = { guess: built.value.guess ?? inherited, ...(newImage && { newImage }) };
    const guess = guessedServer(task, known, repeats);
    const finishProbe = guess && (await this.#beginProbe(task, guess, pending));
    const reportWaits: OnProgress = (progress) => {
      const awaitedRuns = awaitedRunsOf(task, stateStore);
      report({ ...progress, ...(awaitedRuns.length > 0 && { awaitedRuns }) });
    };
    const released = await this.#release(task, pending, reportWaits);
    if (!released.ok) return withHeadline(released.error, [...volumeWarnings, ...ofFiles]);

    const verdict = await this.#verify(task, pending, reportWaits, finishProbe);
    // This also explains a server that fails because its release command's database is gone.
    const ofData = (await this.ephemeralFiles(task)).map(textOf);
    const remarks = [
      ...built.value.remarks,
      ...remarksOf(volumeWarnings),
      ...remarksOf([...ofFiles, ...ofData], 'cause'),
    ];
    if (!verdict.ok) {
      const causes = causesOf({ ...draft, remarks }, verdict.error);
      const release = commandRuns.findLast(({ stage }) => stage === 'release');
      if (release) causes.push(`the release command has succeeded (run ${release.runId}), and is not undone`);
      const message = withLines(verdict.error.message, causes);
      return withHeadline(withCandidates({ ...verdict.error, message }, guess), volumeWarnings);
    }
    const { verification, probe, warnings } = verdict.value;
    const pins = textsWith(draft.remarks, 'stale-pin');
    if (verification === 'failed' && pins.length > 0)
      return withHeadline({ code: 'UNPROCESSABLE', message: warnings.join('\n') }, pins);

    if (verification === 'loaded') remarks.push(...remarksOf((await ephemeral?.portWarnings(task)) ?? []));
    remarks.push(...remarksOf((await ephemeral?.timeoutWarnings(task)) ?? []));
    if (standing === 'temporary' && previous?.startStatus !== standing)
      remarks.push({ text: TEMPORARY_START });
    const resources = cleanup.move();
    return succeed({
      task: withStartStatus(task, standing, verdict.value),
      isNew,
      volumeWarnings,
      pending,
      build: built.value.build,
      commandRuns,
      dropped: draft.dropped,
      kept: draft.kept,
      verification,
      probe,
      warnings: [...warningsOf(remarks), ...warnings],
      [Symbol.asyncDispose]: () => resources.disposeAsync(),
    });
  }

  /**
   * Makes prepared versions live.
   * @param write commits the versions; by default, each version gets its own `task-create` command
   * @param access the aliases and routes that `write` commits with them
   */
  async commit(
    prepared: readonly Prepared[],
    write?: WriteVersions,
    access?: AccessChange | null,
  ): Promise<Answer<readonly Deployed[]>> {
    for (const { task, pending } of prepared) {
      // A rollback must not wait for anything.
      if ('changes' in pending.request && pending.request.from !== undefined) continue;
      const refusal = leftPublic(this.#deps.stateStore, task, access?.aliases ?? []);
      if (refusal !== undefined) return badRequest(refusal);
    }
    const stage = ({ task, pending }: Prepared) => this.#stage(task, pending);
    const admitted = await this.#deps.publicGuard?.admitDeployment(prepared, stage, access);
    return admitted?.ok === false ? admitted : this.#committer.commit(prepared, write);
  }

  async #deploy(
    request: VersionRequest,
    onProgress?: OnProgress,
    write?: WriteVersions,
  ): Promise<Answer<Deployed>> {
    // With the same id, a later round finds the release run of an earlier one.
    const jobId = request.jobId ?? randomUUID();
    const sequence = ++this.#sequence;
    for (let round = 0; round < MAX_ROUNDS; round++) {
      const prepared = await this.prepare({ ...request, jobId }, onProgress, sequence);
      if (!prepared.ok) return prepared;
      await using version = prepared.value;
      const committed = await this.commit([version], write);
      if (committed.ok) return succeed(withUrlWarning(committed.value[0] as Deployed, version.pending));
      if (committed.error !== OUTDATED) return withHeadline(committed.error, version.volumeWarnings);
    }
    return fail(OUTDATED);
  }

  /** Pulls the image, or runs the build command and then installs the dependencies that its result declares. */
  async #build(
    draft: Draft,
    request: VersionRequest,
    onProgress: OnProgress,
  ): Promise<Answer<Pick<Deployed, 'build'> & Pick<Draft, 'task' | 'guess' | 'remarks'>>> {
    if (draft.newImage !== undefined) onProgress({ stage: 'pull', runId: null });
    const pulled = draft.newImage
      ? await admitImage(draft.task, draft.newImage, request.verify !== false, this.#deps)
      : succeed(draft.task);
    if (!pulled.ok) return pulled;
    let isInstalled = false;
    const warnings: string[] = [];
    const options: BuildOptions = {
      upgrade: 'upgrade' in request && request.upgrade,
      onWarning: (warning) => void warnings.push(warning),
      onRun: (runId, stage) => {
        isInstalled ||= stage === 'install';
        onProgress({ stage, runId });
      },
    };
    const secretKey = request.mayKeepSecrets ? this.#secretKey : null;
    const id = 'promoted' in request ? request.promoted : undefined;
    const promoted = id === undefined ? undefined : findPromoted(id, this.#deps.stateStore);
    if (promoted?.ok === false) return promoted;
    const source = { ...draft, task: pulled.value };
    const code = await (promoted
      ? takeBuild(source, promoted.value, this.#deps)
      : buildCode(source, { ...options, secretKey }, this.#deps));
    if (!code.ok) return withHeadline(code.error, causesOf(draft, code.error));
    const { task, declared } = code.value;
    const removesHeaders = task.deployment?.handler?.fetch?.headers.some(({ removed }) => removed);
    const supported = removesHeaders ? requireFeature('removedHeaders', this.#deps) : null;
    if (supported?.ok === false) return supported;
    const isUpgraded = draft.pendingBuild !== undefined && declared?.manifest === draft.declared?.manifest;
    const upgrade = options.upgrade && !isUpgraded;
    const found = await buildDependencies(code.value, { ...options, upgrade }, this.#deps);
    if (!found.ok) return found;
    const same = promoted && checkSamePackages(found.value, promoted.value);
    if (same?.ok === false) return same;
    const base = baseOf(request, task.name, this.#deps.stateStore);
    const layered = await withLayerCopies(task, base, this.#deps);
    if (!layered.ok) return layered;
    const { deployment } = layered.value;
    return succeed({
      task: { ...task, ...(deployment && { deployment: { ...deployment, dependencies: found.value } }) },
      guess: code.value.guess,
      build: found.value === null ? 'none' : isInstalled ? 'installed' : 'reused',
      remarks: [...code.value.remarks, ...remarksOf(warnings)],
    });
  }

  async #reviewFiles(task: Task, { request, secrets }: Pending): Promise<string[]> {
    const files = await readHerokuFiles(task, this.#deps);
    const hooks = 'changes' in request ? [] : hookWarnings(files, task);
    return [...(await hiddenFiles(task, this.#deps)), ...profileWarnings(files, task, secrets), ...hooks];
  }

  /** Runs the release command of a new version. It comes before verification, because a server may need its effects. */
  async #release(task: Task, pending: Pending, onProgress: OnProgress): Promise<Answer<void>> {
    const { request, previous } = pending;
    const command = task.settings?.release;
    if (command === undefined || request.skipsRelease || task.id === previous?.id) return succeed(undefined);
    const staged = await this.#stage(task, pending);
    const onRun = (runId: string | null): void => onProgress({ stage: 'release', runId });
    return staged.ok ? this.#deps.releases.release(task, { command, jobId: request.jobId, onRun }) : staged;
  }

  /** An update is checked as the deploy of its code was. A rollback is never refused for its front page. */
  async #inheritedGuess(task: Task, request: VersionRequest): Promise<Guess | undefined> {
    if (!('changes' in request) || request.verify === false) return undefined;
    // A module with a directory gets the request although flags have chosen it.
    const guess = hasFetchAssets(task.settings)
      ? { isDeclared: false, others: [] }
      : await answeredGuess(task, this.#deps);
    return guess && request.from !== undefined ? { ...guess, isDeclared: true } : guess;
  }

  async #beginProbe(task: Task, guess: Guess, pending: Pending): Promise<FinishProbe | undefined> {
    const { stateStore, probe } = this.#deps;
    if (probe === undefined || pending.request.verify === false) return undefined;
    // Only the stored row has the version's number, by which its output is found.
    const numbered = ({ id }: Task): Task | undefined =>
      stateStore.versionsOf(task.name, tenantOf(task)).find((each) => each.id === id) ?? stateStore.task(id);
    const secrets = withUsedSecrets(task, pending.secrets, this.#deps);
    if (!secrets.ok) return async () => secrets;
    return beginProbe(
      task,
      guess,
      { ...pending, secrets: secrets.value },
      {
        ...this.#deps,
        probe: (version, signal) => probe(numbered(version) ?? version, signal),
      },
    );
  }

  async #verify(
    task: Task,
    pending: Pending,
    onProgress: OnProgress,
    finishProbe?: FinishProbe,
  ): Promise<Answer<Verdict>> {
    const { request, previous } = pending;
    if (request.verify === false || !task.deployment?.handler || lacksWebProcess(task))
      return succeed({ verification: 'skipped', warnings: [] });
    onProgress({ stage: 'verify', runId: null });
    const staged = task.id === previous?.id ? null : await this.#stage(task, pending);
    const verdict = staged?.ok === false ? staged : await verifyVersion(task, previous, this.#deps);
    if (verdict.ok && !isServer(task) && verdict.value.verification !== 'skipped')
      this.#deps.unanswered?.record(task.id, verdict.value.verification === 'failed' ? NOT_LOADED : null);
    if (!verdict.ok || verdict.value.verification !== 'loaded' || finishProbe === undefined) return verdict;
    const probed = await finishProbe();
    return probed.ok ? succeed({ ...verdict.value, probe: probed.value }) : probed;
  }

  async #stage(task: Task, pending: Pending): Promise<Answer<void>> {
    if (this.#deps.stateStore.task(task.id)?.staged) return succeed(undefined);
    const fits = this.#committer.checkQuota([task]);
    const row = fits.ok ? await this.#committer.seal(task, pending) : fits;
    if (!row.ok) return row;
    // Predict the version number now. A process gets the number at start-up, and is replaced if the committed number
    // differs.
    const version = (this.#newestVersion(task) ?? 0) + 1;
    const outcome = await this.#deps.propose({
      type: 'task-create',
      task: { ...row.value, version, staged: true },
    });
    if (!outcome.ok) return unavailable(outcome.error);
    return outcome.value.ok ? succeed(undefined) : fail(STALE_KEY);
  }

  #newestVersion(task: Task): number | null {
    return this.#deps.stateStore.versionsOf(task.name, tenantOf(task)).at(-1)?.version ?? null;
  }
}

/** Names a URL that a deploy or a rollback opens. */
function withUrlWarning(deployed: Deployed, { request, previous }: Prepared['pending']): Deployed {
  const { name, settings } = deployed.task;
  const isUpdate = 'changes' in request && request.from === undefined;
  if (isUpdate || previous === undefined || settings?.url === undefined) return deployed;
  return {
    ...deployed,
    warnings: [...deployed.warnings, ...urlChanges(name, previous.settings?.url, settings.url)],
  };
}
