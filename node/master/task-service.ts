/** Uploads: a file on the disks of a majority first, then a row in the tasks table. */

import { isDeepStrictEqual } from 'node:util';
import type { FileShelf, IngestFailure } from '../../protocols/blob/index.ts';
import { type Answer, fail, succeed } from '../../protocols/schema/outcome.ts';
import type { Task } from '../../protocols/schema/task.ts';
import { DEFAULT_TENANT, lineageOf, tenantOf } from '../../protocols/schema/tenant.ts';
import type { CapacityBoard } from '../membership/capacity-board.ts';
import type { Clock, Random } from '../ports.ts';
import type { Tables } from '../state/tables.ts';
import { parseVersion } from '../state/task-versions.ts';
import { Turns } from '../turns.ts';
import { isArchive, unpack } from '../worker/archive.ts';
import { splitCommand } from '../worker/command.ts';
import { warmWords } from '../worker/warm/shims.ts';
import { type Propose, unavailable } from './propose.ts';
import type { Upload } from './requests.ts';
import { commandFor, flawOf, functionNameOf } from './submission.ts';
import { isTenant, storedBytes, unknownTenant } from './tenant-service.ts';
import { STALE_KEY, type Vault } from './vault.ts';

export interface TaskServiceOptions {
  readonly maxUploadBytes: number;
}

export interface TaskServiceDependencies {
  readonly tables: Pick<
    Tables,
    'members' | 'tasks' | 'task' | 'tenants' | 'taskNamed' | 'versionsOf' | 'profiles'
  >;
  readonly board: Pick<CapacityBoard, 'get'>;
  readonly shelf: FileShelf;
  readonly replicate: (sha256: string) => Promise<Answer<void>>;
  readonly propose: Propose;
  readonly vault: Pick<Vault, 'seal'>;
  readonly clock: Clock;
  readonly random: Random;
}

export class TaskService {
  readonly #options: TaskServiceOptions;
  readonly #deps: TaskServiceDependencies;
  readonly #looks = new Turns();

  constructor(options: TaskServiceOptions, dependencies: TaskServiceDependencies) {
    this.#options = options;
    this.#deps = dependencies;
  }

  /**
   * The same file under the same name is the same task, with all that was measured of it, as long as nothing newer has that
   * name. One that has secrets is always new: who guesses a secret could else have it confirmed.
   */
  async create(upload: Upload): Promise<Answer<Task>> {
    const { tables } = this.#deps;
    const { tenant = DEFAULT_TENANT } = upload;
    if (!isTenant(tables, tenant)) return unknownTenant(tenant);
    const head: Uint8Array[] = [];
    const stored = await this.#deps.shelf.ingest(
      keepHead(upload.content, head),
      this.#options.maxUploadBytes,
    );
    if (!stored.ok) return refuseUpload(stored.error);
    const { name, command, entry, environment, secrets, warm, needs, maxRunning } = upload.fields();
    const words = command === null ? null : splitCommand(command);
    if (words && !words.ok) return fail({ code: 'BAD_REQUEST', message: words.error.message });
    const started = await this.#lookInto(upload.fileName, stored.value.sha256, entry, Buffer.concat(head));
    if (!started.ok) return started;
    const start = command ?? commandFor(entry ?? upload.fileName, started.value);
    const flaw = flawOf(entry ?? upload.fileName, started.value, start);
    if (flaw !== null) return fail({ code: 'BAD_REQUEST', message: flaw });
    if (start === null && secrets.length > 0) {
      return fail({
        code: 'BAD_REQUEST',
        message: `secrets are for one command only, and it is not known how to start ${upload.fileName}: send the field "command" too`,
      });
    }
    const obstacle = warm === 0 ? null : obstacleToWarm(start, secrets.length > 0);
    if (obstacle !== null) return fail({ code: 'BAD_REQUEST', message: obstacle });
    const functionName = name ?? functionNameOf(upload.fileName);
    if (parseVersion(functionName) !== null) {
      return fail({
        code: 'BAD_REQUEST',
        message: `${functionName} would be a version of a function: give another name, in the field "name"`,
      });
    }
    const replicated = await this.#deps.replicate(stored.value.sha256);
    if (!replicated.ok) return replicated;
    const own = {
      name: functionName,
      fileName: upload.fileName,
      sha256: stored.value.sha256,
      command: start,
      ...(entry !== null && { entry }),
      ...(environment.length > 0 && { environment }),
      ...(needs !== undefined && { needs }),
    };
    const newest = tables.taskNamed(functionName, tenant);
    const isNewest =
      newest !== undefined &&
      isSameProgram(newest, own) &&
      (newest.warm ?? 0) === warm &&
      isDeepStrictEqual(newest.needs, needs);
    if (isNewest && newest.secrets.length + secrets.length === 0) return this.#limited(newest, maxRunning);
    const full = overQuota(tables, tenant, stored.value.size);
    if (full !== null) return fail({ code: 'TOO_LARGE', message: full });
    const id = this.#deps.random.id();
    const sealed = await this.#deps.vault.seal(`task ${id}`, secrets);
    if (!sealed.ok) return sealed;
    const task: Task = {
      id,
      ...own,
      size: stored.value.size,
      secrets: sealed.value,
      createdAtMs: this.#deps.clock.nowMs(),
      ...(warm > 0 && { warm }),
      ...(newest?.maxRunning !== undefined && { maxRunning: newest.maxRunning }),
      ...(tenant !== DEFAULT_TENANT && { tenant }),
    };
    const outcome = await this.#deps.propose({ type: 'task-create', task });
    if (!outcome.ok) return unavailable(outcome.error);
    if (!outcome.value.ok) return fail(STALE_KEY);
    await this.#inheritProfiles(task);
    return this.#limited(task, maxRunning);
  }

  /** How many runs of its function there may be at a time; null: as many as there is room for. */
  async limit(taskId: string, maxRunning: number | null): Promise<Answer<void>> {
    const outcome = await this.#deps.propose({ type: 'task-limit', taskId, maxRunning });
    if (!outcome.ok) return unavailable(outcome.error);
    if (outcome.value.ok) return succeed(undefined);
    return fail({ code: 'NOT_FOUND', message: `there is no task ${taskId}; GET /tasks lists them` });
  }

  /** Its function has the limit that was asked for with it, if one was. */
  async #limited(task: Task, maxRunning = task.maxRunning): Promise<Answer<Task>> {
    if (maxRunning === undefined || maxRunning === task.maxRunning) return succeed(task);
    const limited = await this.limit(task.id, maxRunning);
    return limited.ok ? succeed({ ...task, maxRunning }) : limited;
  }

  /** How the file that is started begins. */
  async #lookInto(
    fileName: string,
    sha256: string,
    entry: string | null,
    head: Uint8Array,
  ): Promise<Answer<Uint8Array>> {
    const path = entry === null ? null : this.#deps.shelf.path(sha256);
    if (entry === null || path === null) return succeed(head);
    const refuse = (message: string) => fail({ code: 'BAD_REQUEST', message } as const);
    if (!isArchive(fileName))
      return refuse(
        `"entry" is for archives (.tar, .tar.gz, .tgz, .zip), and ${fileName} is none: leave it out`,
      );
    const order = { path, fileName, entry, directory: null, owner: null, check: () => undefined };
    const found = await this.#looks.take(() => unpack(order));
    return found.ok ? succeed(found.value.head) : refuse(found.error);
  }

  /** From the last version that was the same program. What is lost with a master can be measured again. */
  async #inheritProfiles(task: Task): Promise<void> {
    const { tables, propose } = this.#deps;
    const twin = tables
      .versionsOf(task.name, tenantOf(task))
      .findLast((each) => each.id !== task.id && isSameProgram(each, task));
    const profiles = twin === undefined ? [] : tables.profiles(twin.id);
    await Promise.all(
      profiles.map((profile) => propose({ type: 'profile-put', profile: { ...profile, taskId: task.id } })),
    );
  }
}

/** Why a tenant may store no more; null: it may. The file itself goes with those that no task names. */
function overQuota(tables: Pick<Tables, 'tasks' | 'tenants'>, tenant: string, bytes: number): string | null {
  for (const name of lineageOf(tenant)) {
    const most = tables.tenants.get(name)?.limits.storedBytes ?? null;
    const has = most === null ? 0 : storedBytes(tables, name);
    if (most !== null && has + bytes > most)
      return `${name} may store ${most} bytes, has ${has}, and this file has ${bytes}: delete tasks that nobody needs`;
  }
  return null;
}

type Program = Pick<Task, 'fileName' | 'sha256' | 'command' | 'entry' | 'environment'>;

const isSameProgram = (one: Program, other: Program): boolean =>
  one.fileName === other.fileName &&
  one.sha256 === other.sha256 &&
  one.command === other.command &&
  one.entry === other.entry &&
  isDeepStrictEqual(one.environment, other.environment);

/** Why no process can stand ready for a task; null: one can. */
function obstacleToWarm(command: string | null, hasSecrets: boolean): string | null {
  if (hasSecrets)
    return 'a process that stands ready has no secrets yet: leave out "warm" or the secrets of the task';
  const words = command === null ? null : splitCommand(command);
  const isKnown = words?.ok === true && warmWords(words.value, '') !== null;
  return isKnown
    ? null
    : `only python3 and node can be made ready, not ${command ?? 'a task without a command'}: leave out "warm", or give such a command`;
}

/** Passes the content on and keeps its first chunk, where a `#!` line would be. */
async function* keepHead(content: AsyncIterable<Uint8Array>, head: Uint8Array[]): AsyncGenerator<Uint8Array> {
  for await (const chunk of content) {
    if (head.length === 0) head.push(chunk.slice(0, 512));
    yield chunk;
  }
}

function refuseUpload({ code, message }: IngestFailure): Answer<never> {
  if (code === 'DISK') return fail({ code: 'DISK_FULL', message, retryAfterSeconds: 30 });
  return fail({ code: code === 'TOO_LARGE' ? 'TOO_LARGE' : 'BAD_REQUEST', message });
}
