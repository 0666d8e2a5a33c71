/** Creates tasks from uploads. The file is stored at a quorum before the task is committed. */

import { isDeepStrictEqual } from 'node:util';
import type { LocalBlobStore } from '../../../protocols/blob/index.ts';
import {
  type Answer,
  badRequest,
  conflict,
  fail,
  notFound,
  succeed,
} from '../../../protocols/schema/outcome.ts';
import type { Secret } from '../../../protocols/schema/secret.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { DEFAULT_TENANT, tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Clock, Random } from '../../base/lib/ports.ts';
import { TenantMutex } from '../../base/lib/tenant-shares.ts';
import type { NodeStatusCache } from '../../cluster/membership/node-status-cache.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { secretNamesOf } from '../../cluster/state/stored-secrets.ts';
import { parseVersion } from '../../cluster/state/task-versions.ts';
import { definesOnlyHandler } from '../../code/runtimes/detect.ts';
import { isArchive, unpack } from '../../worker/archive.ts';
import { splitCommand } from '../../worker/command.ts';
import { warmWords } from '../../worker/warm/shims.ts';
import { limitEffects } from '../access/effects.ts';
import { type SecretService, STALE_KEY } from '../access/secret-service.ts';
import { overQuota } from '../access/storage-quota.ts';
import { isTenant, unknownTenant, watchDeletion } from '../access/tenants.ts';
import { withTrust } from '../access/trusted-code.ts';
import type { DiskShares } from '../files/disk-shares.ts';
import { refuseUpload } from '../files/file-service.ts';
import type { Replicate } from '../files/push-shares.ts';
import { parseTemplate } from '../inputs/argument-template.ts';
import { commandFor, encodingProblem, functionNameOf } from '../inputs/submission.ts';
import { carryProfiles, changedParts, findProfileSource } from '../profiling/carry-over.ts';
import { type Propose, unavailable } from '../propose.ts';
import type { Upload } from '../requests.ts';
import { SOURCE_BYTES } from './find-start.ts';
import { requireOwnHost } from './host-names.ts';
import { requireNetwork } from './sandbox-warnings.ts';

export interface TaskServiceOptions {
  readonly maxUploadBytes: number;
}

export interface TaskServiceDependencies {
  readonly stateStore: Pick<
    StateStore,
    | 'routeSets'
    | 'lambdaResources'
    | 'members'
    | 'tasks'
    | 'task'
    | 'tenants'
    | 'taskNamed'
    | 'aliases'
    | 'versionsOf'
    | 'profiles'
    | 'runs'
    | 'files'
    | 'archive'
    | 'volumes'
    | 'featureLevel'
  >;
  readonly statusCache: Pick<NodeStatusCache, 'get'>;
  readonly blobStore: LocalBlobStore;
  readonly replicate: Replicate;
  readonly diskShares?: DiskShares;
  readonly propose: Propose;
  readonly secretService: Pick<SecretService, 'seal'>;
  readonly clock: Clock;
  readonly random: Random;
}

type TaskDraft = Omit<Task, 'id'>;

/**
 * Whether `one` has the code and settings of `other`, ignoring secrets and the function's concurrency limit. An
 * untrusted version cannot replace a trusted one.
 */
export const isSameVersion = (one: TaskDraft, other: TaskDraft): boolean =>
  changedParts(one, other).length === 0 &&
  (!one.untrusted || other.untrusted === true) &&
  one.deployment?.revision === other.deployment?.revision &&
  isDeepStrictEqual([one.warm, one.needs, one.settings], [other.warm, other.needs, other.settings]);

export class TaskService {
  readonly #options: TaskServiceOptions;
  readonly #deps: TaskServiceDependencies;
  readonly #unpackLock = new TenantMutex();

  constructor(options: TaskServiceOptions, dependencies: TaskServiceDependencies) {
    this.#options = options;
    this.#deps = dependencies;
  }

  /**
   * Uploading the same file and settings as the function's newest version returns that version, with its measurements.
   * An upload with secrets always creates a version, because a caller could otherwise confirm a guessed secret.
   */
  async create(upload: Upload): Promise<Answer<Task>> {
    const { stateStore } = this.#deps;
    const { tenant = DEFAULT_TENANT } = upload;
    if (!isTenant(stateStore, tenant)) return unknownTenant(tenant);
    const isDeleted = watchDeletion(stateStore, tenant);
    const head: Uint8Array[] = [];
    const store = this.#deps.diskShares?.storeOf(tenant) ?? this.#deps.blobStore;
    const stored = await store.ingest(keepHead(upload.content, head), this.#options.maxUploadBytes);
    if (!stored.ok) return refuseUpload(stored.error);
    const { name, command, entry, environment, secrets, warm, needs, maxRunning, settings } = upload.fields();
    const words = command === null ? null : splitCommand(command);
    if (words && !words.ok) return badRequest(words.error.message);
    const started = await this.#readEntryHead(
      tenant,
      upload.fileName,
      stored.value.sha256,
      entry,
      Buffer.concat(head),
    );
    if (!started.ok) return started;
    const start = command ?? commandFor(entry ?? upload.fileName, started.value);
    const flaw = encodingProblem(entry ?? upload.fileName, started.value.subarray(0, 512), start);
    if (flaw !== null) return badRequest(flaw);
    if (start === null && secrets.length > 0) {
      return badRequest(
        `secrets are bound to one command, and no command is known for ${upload.fileName}: send the field "command" too`,
      );
    }
    const obstacle = warm === 0 ? null : whyNotWarmable(start, secrets.length > 0);
    if (obstacle !== null) return badRequest(obstacle);
    const given: TaskDraft = {
      name: name ?? functionNameOf(upload.fileName),
      fileName: upload.fileName,
      sha256: stored.value.sha256,
      size: stored.value.size,
      command: start,
      secrets: [],
      createdAtMs: this.#deps.clock.nowMs(),
      ...(entry !== null && { entry }),
      ...(environment.length > 0 && { environment }),
      ...(needs !== undefined && { needs }),
      ...(settings !== undefined && { settings }),
      ...(maxRunning !== undefined && { maxRunning }),
      ...(warm > 0 && { warm }),
      ...(tenant !== DEFAULT_TENANT && { tenant }),
    };
    const marked = withTrust(given, [upload], this.#deps);
    if (!marked.ok) return marked;
    const draft = marked.value;
    const valid = this.validate(draft);
    if (!valid.ok) return valid;
    const file = entry ?? upload.fileName;
    if (
      started.value.length < SOURCE_BYTES &&
      definesOnlyHandler(file, Buffer.from(started.value).toString())
    )
      upload.onWarning?.(
        `${file} only defines a handler, which an uploaded task never calls: use "fsched deploy" (POST /functions) instead`,
      );
    const replicated = await this.#deps.replicate(draft.sha256, { tenant, size: draft.size });
    if (!replicated.ok) return replicated;
    const source = await findProfileSource(stateStore, draft);
    if (isDeleted()) return unknownTenant(tenant);
    const newest = stateStore.taskNamed(draft.name, tenant);
    const allowed = await upload.authorize?.(
      maxRunning === undefined ? [] : limitEffects(newest, maxRunning),
    );
    if (allowed?.ok === false) return allowed;
    const published = await this.#publish(draft, secrets);
    if (published.ok) await carryProfiles(this.#deps, source, published.value);
    return published;
  }

  /** Checks the name and the settings of a future version. */
  validate({ name, tenant, settings }: TaskDraft): Answer<void> {
    const { stateStore, statusCache } = this.#deps;
    const isAlias = (stateStore.taskNamed(name, tenant)?.name ?? name) !== name;
    if (isAlias || parseVersion(name) !== null) {
      return badRequest(
        `${name} looks like NAME@${isAlias ? 'ALIAS' : 'VERSION'}: give another name in the field "name"`,
      );
    }
    const notices = stateStore.members().flatMap(({ id }) => statusCache.get(id)?.notice ?? []);
    const owned = { ...(settings && { settings }), ...(tenant !== undefined && { tenant }) };
    const network = requireNetwork({ name, ...owned }, notices, stateStore.tenants);
    if (settings === undefined) return network;
    const host = requireOwnHost(stateStore, { name, ...owned });
    if (!host.ok) return host;
    const template = settings.args === undefined ? null : parseTemplate(settings.args);
    return template?.ok === false ? badRequest(template.error) : network;
  }

  /** Makes an upload the newest version of its function. A quorum must already have its file. */
  async #publish({ maxRunning, ...draft }: TaskDraft, secrets: readonly Secret[]): Promise<Answer<Task>> {
    const { stateStore } = this.#deps;
    const newest = stateStore.taskNamed(draft.name, tenantOf(draft));
    if (newest?.settings?.volumes)
      return conflict(
        `${draft.name} has a volume, which an uploaded task cannot mount: use "fsched deploy", or first run "fsched update ${draft.name} --unset volume"`,
      );
    if (
      newest?.deployment !== undefined &&
      (newest.settings?.url !== undefined || secretNamesOf(newest).length > 0)
    )
      return conflict(
        `${draft.name} was deployed with a URL or secrets, which an upload would drop: use "fsched deploy", or another name`,
      );
    if (newest !== undefined && isSameVersion(newest, draft) && newest.secrets.length + secrets.length === 0)
      return this.#withLimit(newest, maxRunning);
    const full = overQuota(stateStore, tenantOf(draft), () => ({ task: draft }));
    if (full !== null) return fail({ code: 'TOO_LARGE', message: full });
    const id = this.#deps.random.id();
    const sealed = await this.#deps.secretService.seal(`task ${id}`, secrets);
    if (!sealed.ok) return sealed;
    const task: Task = {
      ...draft,
      id,
      secrets: sealed.value,
      createdAtMs: this.#deps.clock.nowMs(),
      ...(newest?.maxRunning !== undefined && { maxRunning: newest.maxRunning }),
    };
    const outcome = await this.#deps.propose({ type: 'task-create', task });
    if (!outcome.ok) return unavailable(outcome.error);
    if (!outcome.value.ok) return fail(STALE_KEY);
    return this.#withLimit(task, maxRunning);
  }

  /** Sets the concurrency limit of the task's function; null removes it. */
  async limit(taskId: string, maxRunning: number | null): Promise<Answer<void>> {
    const outcome = await this.#deps.propose({ type: 'task-limit', taskId, maxRunning });
    if (!outcome.ok) return unavailable(outcome.error);
    if (outcome.value.ok) return succeed(undefined);
    return notFound(`there is no task ${taskId}; GET /tasks lists them`);
  }

  /** Applies the concurrency limit of the upload, if it has one. */
  async #withLimit(task: Task, maxRunning = task.maxRunning): Promise<Answer<Task>> {
    if (maxRunning === undefined || maxRunning === task.maxRunning) return succeed(task);
    const limited = await this.limit(task.id, maxRunning);
    return limited.ok ? succeed({ ...task, maxRunning }) : limited;
  }

  /** Returns the first bytes of the file to start, which may be inside an archive. */
  async #readEntryHead(
    tenant: string,
    fileName: string,
    sha256: string,
    entry: string | null,
    head: Uint8Array,
  ): Promise<Answer<Uint8Array>> {
    const path = entry === null ? null : this.#deps.blobStore.path(sha256);
    if (entry === null || path === null) return succeed(head);
    if (!isArchive(fileName))
      return badRequest(
        `"entry" is for archives (.tar, .tar.gz, .tgz, .zip), and ${fileName} is not one: leave it out`,
      );
    const order = { path, fileName, entry, directory: null, owner: null, check: () => undefined };
    const found = await this.#unpackLock.take(tenant, () => unpack(order));
    return found.ok ? succeed(found.value.head) : badRequest(found.error);
  }
}

/** Why the task cannot have pre-warmed processes; null if it can. */
function whyNotWarmable(command: string | null, hasSecrets: boolean): string | null {
  if (hasSecrets)
    return 'a pre-warmed process cannot receive secrets: leave out "warm" or the task\'s secrets';
  const words = command === null ? null : splitCommand(command);
  const isKnown = words?.ok === true && warmWords(words.value, '') !== null;
  return isKnown
    ? null
    : `only python3 and node can be pre-warmed, not ${command ?? 'a task without a command'}: leave out "warm", or give such a command`;
}

/** Passes the content through, and saves its first bytes in `head` for detecting a `#!` line and handlers. */
async function* keepHead(content: AsyncIterable<Uint8Array>, head: Uint8Array[]): AsyncGenerator<Uint8Array> {
  let size = 0;
  for await (const chunk of content) {
    if (size < SOURCE_BYTES) head.push(chunk);
    size += chunk.length;
    yield chunk;
  }
}
