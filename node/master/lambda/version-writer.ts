/** Creates, updates, publishes and deletes versions for Lambda's API. The caller serializes changes to a function. */
import { isSuperseded, isUnpublished } from '../../../protocols/schema/lambda.ts';
import { type Answer, badRequest, conflict, fail, succeed } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Trust } from '../../../protocols/schema/trust.ts';
import type { Cancel } from '../../base/lib/ports.ts';
import type { FileService } from '../files/file-service.ts';
import type { DeployService } from '../functions/deploy-service.ts';
import type { DeployRequest } from '../functions/deploy-types.ts';
import { type ProposerDependencies, unavailable } from '../propose.ts';
import { CHANGED, repeatIfChanged, writeIfNewest } from './conditions.ts';
import { type Found, find, findAt, type Target, type Version } from './lookup.ts';
import {
  type Configuration,
  changesNothing,
  configurationOf,
  hasSourceHandler,
  lambdaMetadataOf,
  removalsOf,
  secretsOf,
  settingsOf,
  withUncheckedHandler,
} from './versions.ts';

const SWEEP_PERIOD_MS = 30_000;
const FILE_NAME = 'function.zip';

export interface VersionChange extends Trust {
  readonly configuration: Partial<Configuration>;
  /** A zip archive. An image is part of the configuration. */
  readonly code?: AsyncIterable<Uint8Array> | undefined;
  readonly publish?: boolean | undefined;
}

interface UpdateOptions {
  readonly revisionId?: string | undefined;
  readonly isDryRun?: boolean | undefined;
}

interface Publication {
  /** The hash that $LATEST's code must have. */
  readonly sha256?: string | undefined;
  readonly description?: string | undefined;
  readonly revisionId?: string | undefined;
}

export interface VersionWriterDependencies extends ProposerDependencies {
  readonly files: Pick<FileService, 'upload'>;
  readonly deploys: Pick<DeployService, 'deploy' | 'secretsOf'>;
  /** Deletes a task. With `force`, the task's unfinished runs are cancelled. */
  readonly deleteTask: (taskId: string, force: boolean) => Promise<Answer<unknown>>;
}

export class VersionWriter {
  readonly #deps: VersionWriterDependencies;
  #stop: Cancel | null = null;

  constructor(dependencies: VersionWriterDependencies) {
    this.#deps = dependencies;
  }

  start(): void {
    this.#stop = this.#deps.clock.every(SWEEP_PERIOD_MS, () => void this.#sweep());
  }

  stop(): void {
    this.#stop?.();
  }

  configurationOf(task: Task): Answer<Configuration> {
    const secrets = task.lambda?.variables.length ? this.#deps.deploys.secretsOf(task) : succeed([]);
    return secrets.ok ? succeed(configurationOf(task, secrets.value)) : secrets;
  }

  async create(target: Target, change: VersionChange): Promise<Answer<Found>> {
    const { stateStore, files, deploys } = this.#deps;
    const { tenant, name } = target;
    const { configuration, code, publish = false, untrusted } = change;
    const exists = conflict(`the function ${name} already exists; update it instead`);
    if (stateStore.taskNamed(name, tenant)) return exists;
    const file = code && (await files.upload(tenant, code));
    if (file?.ok === false) return file;
    const request: DeployRequest = {
      tenant,
      ...(file && { sha256: file.value.sha256, fileName: FILE_NAME }),
      config: { name, ...settingsOf(configuration), ...(!file && { image_mode: 'lambda' }) },
      secrets: secretsOf(configuration),
      upgrade: false,
      ignoresConfigFile: true,
      ...(untrusted && { untrusted }),
      amend: (task) => ({ ...task, lambda: lambdaMetadataOf(null, configuration, publish) }),
    };
    const deployed = await deploys.deploy(request, undefined, writeIfNewest(target, null, this.#deps));
    if (deployed.ok) return this.#found(target, publish ? deployed.value.task : null);
    return deployed.error === CHANGED ? exists : deployed;
  }

  async update(target: Target, change: VersionChange, options: UpdateOptions): Promise<Answer<Found>> {
    const found = findAt(this.#deps.stateStore, target, options.revisionId);
    if (!found.ok || options.isDryRun) return found;
    const file = change.code && (await this.#deps.files.upload(target.tenant, change.code));
    if (file?.ok === false) return file;
    return repeatIfChanged(() =>
      this.#update(target, change, { revisionId: options.revisionId, sha256: file?.value.sha256 }),
    );
  }

  /** @param wanted.sha256 the hash of the uploaded code, if the change has code */
  async #update(
    target: Target,
    change: VersionChange,
    wanted: Pick<Publication, 'revisionId' | 'sha256'>,
  ): Promise<Answer<Found>> {
    const found = findAt(this.#deps.stateStore, target, wanted.revisionId);
    if (!found.ok) return found;
    const { task } = found.value;
    const current = this.configurationOf(task);
    if (!current.ok) return current;
    const { sha256 = task.sha256 } = wanted;
    // An image is always deployed again, because its tag may have moved.
    if (
      change.configuration.image === undefined &&
      sha256 === task.sha256 &&
      changesNothing(current.value, change.configuration)
    )
      return change.publish ? this.publish(target, {}) : found;
    const written = await this.#write(task, change, sha256);
    return written.ok ? this.#found(target, change.publish ? written.value : null) : written;
  }

  /**
   * Publishes $LATEST as a version. If $LATEST has not changed since it was last published, returns that version. Like
   * `deleteVersion`, it may fail with `CHANGED`.
   */
  async publish(target: Target, { sha256, description, revisionId }: Publication): Promise<Answer<Found>> {
    const found = findAt(this.#deps.stateStore, target, revisionId);
    if (!found.ok) return found;
    const { task } = found.value;
    if (sha256 !== undefined && sha256 !== task.sha256)
      return badRequest(`CodeSha256 differs from that of ${target.name}'s $LATEST; read the function again`);
    if (isUnpublished(task)) {
      const described = description !== undefined && { description };
      const outcome = await this.#deps.propose({
        type: 'task-publish',
        taskId: task.id,
        ...described,
        ifNewest: task.id,
      });
      if (!outcome.ok) return unavailable(outcome.error);
      if (!outcome.value.ok) return fail(CHANGED);
    }
    return this.#found(target, task);
  }

  async deleteVersion(task: Version): Promise<Answer<unknown>> {
    const { stateStore, deleteTask } = this.#deps;
    const user = stateStore.aliases
      .ofFunction(task.name, tenantOf(task))
      .find(({ taskId, canary }) => taskId === task.id || canary?.taskId === task.id);
    if (user)
      return conflict(`the alias ${user.name} points to version ${task.version}; move or delete it first`);
    // If the version is also $LATEST, copy the version first, because $LATEST must survive the deletion. The copy also
    // prevents reuse of the version number.
    if (stateStore.taskNamed(task.name, tenantOf(task))?.id === task.id) {
      const copied = await this.#write(task, { configuration: {} }, task.sha256);
      if (!copied.ok) return copied;
    }
    return deleteTask(task.id, true);
  }

  async #write(
    latest: Task,
    { configuration, publish = false, untrusted }: VersionChange,
    sha256: string,
  ): Promise<Answer<Task>> {
    const hasNewCode = sha256 !== latest.sha256;
    const removed = removalsOf(latest, configuration);
    const { handler, ...others } = settingsOf(configuration);
    const write = writeIfNewest({ tenant: tenantOf(latest), name: latest.name }, latest.id, this.#deps);
    const deploy = (sought: string | undefined, finish = (task: Task): Task => task) =>
      this.#deps.deploys.deploy(
        {
          tenant: tenantOf(latest),
          name: latest.name,
          ...(hasNewCode && { code: { sha256, fileName: FILE_NAME } }),
          changes: {
            ...others,
            ...(configuration.deadLetterQueue === null && { dead_letter_queue: null }),
            ...(sought !== undefined && { handler: sought }),
            environment: removed.environment,
          },
          secrets: secretsOf(configuration),
          removedSecrets: removed.secrets,
          mayKeepSecrets: true,
          keepsMounts: true,
          ...(untrusted && { untrusted }),
          // Deployment tools change the configuration before the code, so the handler need not load between the two
          // changes.
          verify: hasNewCode || configuration.image !== undefined,
          force: true,
          amend: (task) => finish({ ...task, lambda: lambdaMetadataOf(latest, configuration, publish) }),
        },
        undefined,
        write,
      );
    let deployed = await deploy(hasNewCode && hasSourceHandler(latest) ? latest.lambda?.handler : handler);
    // The old code may lack the new handler. As on Lambda, calls then fail until the code is updated.
    if (
      !deployed.ok &&
      deployed.error.code === 'BAD_REQUEST' &&
      handler &&
      withUncheckedHandler(latest, handler)
    ) {
      const unchecked = await deploy(undefined, (task) => withUncheckedHandler(task, handler) ?? task);
      if (unchecked.ok || unchecked.error === CHANGED) deployed = unchecked;
    }
    if (!deployed.ok) return deployed;
    await this.#sweep();
    return succeed(deployed.value.task);
  }

  /**
   * Looks up the version to return to the client.
   * @param published the published version; null selects $LATEST
   */
  #found(target: Target, published: Task | null): Answer<Found> {
    const { stateStore } = this.#deps;
    const version = stateStore.versionsOf(target.name, target.tenant).find(({ id }) => id === published?.id);
    if (published !== null && version === undefined) return conflict(`${target.name} was deleted meanwhile`);
    return find(stateStore, { ...target, qualifier: version ? String(version.version) : null });
  }

  /** Deletes superseded versions. Versions with unfinished runs stay until a later sweep. */
  async #sweep(): Promise<void> {
    const { stateStore, deleteTask } = this.#deps;
    for (const { id } of stateStore.tasks().filter(isSuperseded))
      if (!stateStore.activeRuns().some(({ spec }) => spec.taskId === id)) await deleteTask(id, false);
  }
}
