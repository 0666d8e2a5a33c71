/**
 * The replicated tables: members, tasks, profiles, runs, run times, models, tokens, the id of the cluster's key, the audit trail, schedules, webhooks. The state machine of the log: the same
 * entries give the same tables on every node. Indexes are derived and never stored. The file is long because a command
 * may change several tables in one step, and all of them are read and put back as one.
 */

import { createHash } from 'node:crypto';
import type { ArchiveChange } from '../../protocols/schema/archive.ts';
import type { ArrayCommand } from '../../protocols/schema/array.ts';
import type { TableVersions } from '../../protocols/schema/capacity.ts';
import type { Command } from '../../protocols/schema/command.ts';
import { advertisedLevel, BASE_LEVEL, supports } from '../../protocols/schema/features.ts';
import { MAX_MEMBERS } from '../../protocols/schema/fields.ts';
import type { Member } from '../../protocols/schema/member.ts';
import { isTerminal, MAX_KEPT_RUNS, type Run } from '../../protocols/schema/run.ts';
import type { Profile, Task } from '../../protocols/schema/task.ts';
import { DEFAULT_TENANT, isWithin, tenantOf } from '../../protocols/schema/tenant.ts';
import type { AuditEntry } from '../../protocols/schema/token.ts';
import type { NodeId, Restoration, StateMachine } from '../consensus/types.ts';
import type { Cancel } from '../lib/ports.ts';
import { ActiveRuns } from './active-runs.ts';
import { ArchiveTable, revisionsOf, withoutFiles } from './archive.ts';
import { ArrayTable } from './arrays.ts';
import { type AttemptEnd, recordAttempt } from './attempts.ts';
import { AuditTrail } from './audit-trail.ts';
import { ClusterKeyTable } from './cluster-keys.ts';
import { decodeCommand } from './commands.ts';
import { FileTable } from './files.ts';
import { decodeRows, encodeRows, IDS_A_ROW, type Row } from './image.ts';
import { dropInputs } from './inputs.ts';
import { ModelTable } from './models.ts';
import { endWith, enterRace, heldBy, noteEnd, overtake } from './races.ts';
import { recordBytes } from './record-size.ts';
import {
  assignRun,
  cancelRun,
  createRun,
  expireRun,
  finishRun,
  requeueRun,
  startRun,
  tellCancelled,
} from './run-lifecycle.ts';
import { RunTimeTable } from './run-times.ts';
import { ScheduleTable } from './schedules.ts';
import { type FunctionKey, keyOfFunction, numbered, parseVersion, withEnvironment } from './task-versions.ts';
import { TenantTable } from './tenants.ts';
import { TokenTable } from './tokens.ts';
import type { ApplyResult, RunTimes } from './types.ts';
import { WebhookTable } from './webhooks.ts';

/** Of the outputs in the record of runs that are over, so much is kept; the run that ended longest ago goes first. */
const KEPT_FINISHED_BYTES = 64 * 1024 * 1024;

const NO_CHANGES: TableVersions = {
  members: 0,
  tasks: 0,
  profiles: 0,
  runs: 0,
  models: 0,
  observations: 0,
};
const OK: ApplyResult = { ok: true };
const NOT_FOUND: ApplyResult = { ok: false, code: 'NOT_FOUND' };
const STALE: ApplyResult = { ok: false, code: 'STALE' };
const EXISTS: ApplyResult = { ok: false, code: 'EXISTS' };
const FULL: ApplyResult = { ok: false, code: 'FULL' };
const IN_USE: ApplyResult = { ok: false, code: 'IN_USE' };

/** For `JSON.stringify`: the order in which keys came into an object says nothing of what it is. */
const inOrder = (_key: string, value: unknown): unknown =>
  typeof value !== 'object' || value === null || Array.isArray(value)
    ? value
    : Object.fromEntries(Object.entries(value).sort(([left], [right]) => (left < right ? -1 : 1)));

/** What the tables don't tell after a command was applied. */
export interface Applied {
  /** Of its entry in the log. */
  readonly index: number;
  /** Whether it said of a member only what was known: that it is one, or is (not) drained. */
  readonly wasKnown: boolean;
  /** The member or task that it took away. */
  readonly former: Pick<Task, 'name' | 'tenant' | 'staged'> | null;
}
export type AppliedListener = (command: Command, result: ApplyResult, applied: Applied) => void;

export class Tables implements StateMachine<ApplyResult> {
  readonly #members = new Map<NodeId, Member>();
  /** Of all of them; null: not asked for since one came, changed or went. */
  #memberList: readonly Member[] | null = null;
  readonly #drained = new Set<NodeId>();
  readonly #tasks = new Map<string, Task>();
  readonly #taskByName = new Map<FunctionKey, Task>();
  /** By task, then by input size and profiler. */
  readonly #profiles = new Map<string, Map<string, Profile>>();
  readonly #runs = new Map<string, Run>();
  readonly #active = new ActiveRuns();
  readonly #finished = new Set<string>();
  /** The next that is forgotten. It stays where it is: a new iterator would first pass all that were deleted. */
  #oldest: Iterator<string, undefined> | null = null;
  readonly #runByKey = new Map<string, string>();
  readonly #runTimes = new RunTimeTable();
  readonly #models = new ModelTable();
  readonly #tokens = new TokenTable();
  readonly #tenants = new TenantTable();
  readonly #audit = new AuditTrail();
  readonly #clusterKeys = new ClusterKeyTable();
  readonly #schedules = new ScheduleTable();
  readonly #webhooks = new WebhookTable();
  readonly #files = new FileTable();
  readonly #arrays = new ArrayTable();
  readonly #archive = new ArchiveTable();
  readonly #versions = { ...NO_CHANGES };
  readonly #listeners = new Set<AppliedListener>();
  readonly #replaced = new Set<(index: number) => void>();
  readonly #keptFinishedRuns: number;
  readonly #keptFinishedBytes: number;
  #finishedBytes = 0;
  #featureLevel = BASE_LEVEL;

  constructor(options: { readonly keptFinishedRuns?: number; readonly keptFinishedBytes?: number } = {}) {
    this.#keptFinishedRuns = options.keptFinishedRuns ?? MAX_KEPT_RUNS;
    this.#keptFinishedBytes = options.keptFinishedBytes ?? KEPT_FINISHED_BYTES;
  }

  apply(data: Uint8Array, index: number): ApplyResult {
    const command = decodeCommand(data);
    return command === null ? { ok: false, code: 'MALFORMED' } : this.carryOut(command, index);
  }

  /** What an entry says, once it was read. */
  carryOut(command: Command, index: number): ApplyResult {
    const applied = { index, wasKnown: this.#knows(command), former: this.#takenBy(command) };
    const result = this.#applyCommand(command);
    for (const listener of this.#listeners) listener(command, result, applied);
    return result;
  }

  /** Empty again; listeners stay. */
  reset(): void {
    for (const table of [
      this.#members,
      this.#drained,
      this.#tasks,
      this.#taskByName,
      this.#profiles,
      this.#runs,
      this.#runByKey,
    ]) {
      table.clear();
    }
    this.#memberList = null;
    this.#active.clear();
    this.#finished.clear();
    this.#runTimes.clear();
    this.#models.clear();
    this.#tokens.clear();
    this.#tenants.clear();
    this.#audit.clear();
    this.#clusterKeys.clear();
    this.#schedules.clear();
    this.#webhooks.clear();
    this.#files.clear();
    this.#arrays.clear();
    this.#archive.clear();
    this.#oldest = null;
    Object.assign(this.#versions, NO_CHANGES);
    this.#finishedBytes = 0;
    this.#featureLevel = BASE_LEVEL;
  }

  /** All that is in the tables now, in chunks that are made when they are asked for: rows are replaced, not changed. */
  snapshot(): Iterable<Uint8Array> {
    const finished = [...this.#finished];
    const idRows = Array.from({ length: Math.ceil(finished.length / IDS_A_ROW) }, (_, at): Row => {
      return { type: 'finished', ids: finished.slice(at * IDS_A_ROW, (at + 1) * IDS_A_ROW) };
    });
    const profiles = [...this.#profiles.values()].flatMap((bySize) => [...bySize.values()]);
    return encodeRows([
      { type: 'versions', versions: this.versions() },
      ...this.#levelRows(),
      this.#clusterKeys.row(),
      this.#models.row(),
      ...this.#tokens.rows(),
      ...this.#tenants.rows(),
      ...this.members().map((member): Row => ({ type: 'member', member })),
      ...[...this.#drained].map((id): Row => ({ type: 'drained', id })),
      ...this.tasks().map((task): Row => ({ type: 'task', task })),
      ...profiles.map((profile): Row => ({ type: 'profile', profile })),
      ...this.#runTimes.all().map((series): Row => ({ type: 'run-times', ...series })),
      ...[...this.#runs.values()].map((run): Row => ({ type: 'run', run })),
      ...idRows,
      ...this.#audit.rows(),
      ...this.#schedules.rows(),
      ...this.#webhooks.rows(this.#hasHistory),
      ...this.#archive.rows(),
      ...this.#files.rows(),
      ...this.#arrays.rows(),
    ]);
  }

  /** @param index as for `StateMachine`; 0 where nobody asks for it */
  restore(index = 0): Restoration {
    const rows: Row[] = [];
    return {
      take: (chunk) => void rows.push(...decodeRows(chunk)),
      finish: () => {
        this.reset();
        for (const row of rows) this.#restore(row);
        for (const listener of [...this.#replaced]) listener(index);
      },
    };
  }

  /** Called after all tables became others at once, without a command: what they are after the entry `index`. */
  onReplaced(listener: (index: number) => void): Cancel {
    this.#replaced.add(listener);
    return () => this.#replaced.delete(listener);
  }

  onApplied(listener: AppliedListener): Cancel {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** The committed feature level, which every member supports. */
  get featureLevel(): number {
    return this.#featureLevel;
  }
  /** The same list until one of them changes. */
  members(): readonly Member[] {
    this.#memberList ??= [...this.#members.values()];
    return this.#memberList;
  }
  member(id: NodeId): Member | undefined {
    return this.#members.get(id);
  }
  /** Whether it is to take no new runs and not to lead. */
  isDrained(id: NodeId): boolean {
    return this.#drained.has(id);
  }
  /** Oldest first. */
  tasks(): readonly Task[] {
    return [...this.#tasks.values()];
  }
  task(id: string): Task | undefined {
    return this.#tasks.get(id);
  }
  /** The newest task of the tenant with this function name, or the one that NAME@VERSION stands for. */
  taskNamed(name: string, tenant = DEFAULT_TENANT): Task | undefined {
    const newest = this.#taskByName.get(keyOfFunction({ name, tenant }));
    const wanted = newest === undefined ? parseVersion(name) : null;
    if (wanted === null || !this.#taskByName.has(keyOfFunction({ name: wanted.name, tenant }))) return newest;
    const id = this.versionsOf(wanted.name, tenant).find(({ version }) => version === wanted.version)?.id;
    return id === undefined ? undefined : this.#tasks.get(id);
  }
  /** All tasks of the tenant with this function name, the oldest first. */
  versionsOf(name: string, tenant = DEFAULT_TENANT): ReturnType<typeof numbered> {
    return numbered(
      this.tasks().filter((task) => task.name === name && tenantOf(task) === tenant && !task.staged),
    );
  }
  /** How many runs of a function there may be at a time; null: as many as there is room for. */
  maxRunning(key: FunctionKey): number | null {
    return this.#taskByName.get(key)?.maxRunning ?? null;
  }
  profiles(taskId: string): readonly Profile[] {
    return [...(this.#profiles.get(taskId)?.values() ?? [])];
  }
  /** Unfinished runs, their parents and recently finished runs. `RunHistory` also finds archived ones. */
  run(id: string): Run | undefined {
    return this.#runs.get(id) ?? this.#archive.pinned.get(id);
  }
  /** Finished runs that are not archived, in the order in which they finished. */
  *finishedRuns(): Generator<Run> {
    for (const id of this.#finished) {
      const run = this.#runs.get(id);
      if (run) yield run;
    }
  }
  get finishedSize(): { readonly count: number; readonly bytes: number } {
    return { count: this.#finished.size, bytes: this.#finishedBytes };
  }
  get archive(): Pick<ArchiveTable, 'segments' | 'runCount' | 'expiredIn'> {
    return this.#archive;
  }
  pinnedRuns(): Iterable<Run> {
    return this.#archive.pinned.values();
  }
  get #hasHistory(): boolean {
    return supports(this.#featureLevel, 'runHistory');
  }
  /** The runs that are not archived, in the order of their creation. */
  runs(): IterableIterator<Run> {
    return this.#runs.values();
  }
  runWithKey(idempotencyKey: string): Run | undefined {
    const id = this.#runByKey.get(idempotencyKey);
    return id === undefined ? undefined : this.#runs.get(id);
  }
  /** Runs that are not over, in the order of their creation. */
  activeRuns(): readonly Run[] {
    return this.#active.all();
  }
  get queueLength(): number {
    return this.#active.waiting;
  }
  /** How many runs a node has, or is to have. */
  get placedCount(): number {
    return this.#active.size - this.#active.waiting;
  }
  /** What those have of the LLC domains. */
  get lent(): ActiveRuns['lent'] {
    return this.#active.lent;
  }
  /** What runs of a task took, by command and input size; the one with the latest run last. */
  runTimes(taskId: string, { withGuessed = false } = {}): readonly RunTimes[] {
    return this.#runTimes.of(taskId).filter(({ guessed }) => withGuessed || !guessed);
  }
  get arrays(): Pick<ArrayTable, 'get' | 'all' | 'withKey' | 'needsFile'> {
    return this.#arrays;
  }
  get files(): Pick<FileTable, 'get' | 'all'> {
    return this.#files;
  }
  get models(): Omit<ModelTable, 'put' | 'drop' | 'select' | 'clear'> {
    return this.#models;
  }
  get tokens(): Pick<TokenTable, 'join' | 'api' | 'joinTokens' | 'apiTokens' | 'removedAt'> {
    return this.#tokens;
  }
  get tenants(): Pick<TenantTable, 'isEmpty' | 'get' | 'all' | 'account' | 'wayMsOn'> {
    return this.#tenants;
  }
  /** Oldest first. */
  audit(): readonly AuditEntry[] {
    return this.#audit.entries();
  }
  get clusterKey(): Pick<ClusterKeyTable, 'current' | 'removals' | 'isFresh'> {
    return this.#clusterKeys;
  }
  get schedules(): Pick<ScheduleTable, 'all' | 'named' | 'get'> {
    return this.#schedules;
  }
  get webhooks(): Pick<WebhookTable, 'get' | 'isPending' | 'all' | 'secrets' | 'isEmpty'> {
    return this.#webhooks;
  }
  versions(): TableVersions {
    return { ...this.#versions };
  }
  /** How many there were of all tables together. */
  get changes(): number {
    const { members, tasks, profiles, runs, models, observations } = this.#versions;
    return members + tasks + profiles + runs + models + observations;
  }
  /** Whether nobody has done anything here yet: the only member, and the token that it was founded with, are no work. */
  get isEmpty(): boolean {
    const isUnused = this.#tasks.size === 0 && this.#runs.size === 0 && this.#tokens.hasOnlyFounding;
    return (
      isUnused &&
      this.#archive.isEmpty &&
      this.#members.size <= 1 &&
      [this.#schedules, this.#webhooks, this.#files].every((table) => table.isEmpty)
    );
  }

  /** SHA-256 of all tables: equal on two nodes exactly when the tables are. Walks everything; for inspection. */
  fingerprint(): string {
    const profiles = [...this.#profiles.values()].flatMap((bySize) => [...bySize.values()]);
    const runs = [...this.#runs.values()];
    const learned = [this.#runTimes.all(), this.#models];
    const doors = [this.#tokens, this.#audit, this.#clusterKeys];
    const members = [this.members(), [...this.#drained]];
    const tables: unknown[] = [members, this.tasks(), profiles, runs, learned, doors, this.#versions];
    // Nodes that don't know these yet have the same while there are none.
    for (const table of [this.#tenants, this.#schedules, this.#webhooks, this.#files, this.#arrays])
      if (!table.isEmpty) tables.push(table);
    if (!this.#archive.isEmpty) tables.push(this.#archive);
    tables.push(...this.#levelRows());
    return createHash('sha256').update(JSON.stringify(tables, inOrder)).digest('hex');
  }

  /** Empty at level 1, where snapshots and fingerprints must equal those of nodes that know no levels. */
  #levelRows(): Row[] {
    return this.#featureLevel > BASE_LEVEL ? [{ type: 'feature-level', level: this.#featureLevel }] : [];
  }

  #restore(row: Row): void {
    switch (row.type) {
      case 'versions':
        Object.assign(this.#versions, row.versions);
        break;
      case 'feature-level':
        this.#featureLevel = row.level;
        break;
      case 'member':
        this.#members.set(row.member.id, row.member);
        this.#memberList = null;
        break;
      case 'drained':
        this.#drained.add(row.id);
        break;
      case 'task':
        this.#tasks.set(row.task.id, row.task);
        this.#taskByName.set(keyOfFunction(row.task), row.task);
        break;
      case 'profile':
        this.#keepProfile(row.profile);
        break;
      case 'run-times': {
        const { type: _, ...series } = row;
        this.#runTimes.restore(series);
        break;
      }
      case 'run':
        this.#restoreRun(row.run);
        break;
      case 'finished':
        for (const id of row.ids) this.#finished.add(id);
        break;
      case 'audit':
        this.#audit.append(row.entry);
        break;
      case 'models':
        this.#models.restore(row);
        break;
      case 'cluster-key':
        this.#clusterKeys.restore(row);
        break;
      case 'tenant':
      case 'tenant-account':
        this.#tenants.restore(row);
        break;
      case 'array':
      case 'array-chunk':
        this.#arrays.restore(row);
        break;
      case 'file':
        this.#files.put(row.file);
        break;
      case 'schedule':
        this.#schedules.restore(row);
        break;
      case 'segment':
      case 'expired-runs':
      case 'pinned-run':
        this.#archive.restore(row);
        break;
      case 'webhook-events':
        this.#webhooks.restoreEvents(row);
        break;
      case 'webhook':
        this.#webhooks.restore(row);
        break;
      default:
        this.#tokens.restore(row);
    }
  }

  #restoreRun(run: Run): void {
    const { id, idempotencyKey } = run.spec;
    this.#runs.set(id, run);
    if (idempotencyKey !== null) this.#runByKey.set(idempotencyKey, id);
    if (!isTerminal(run)) {
      this.#active.put(run);
      return;
    }
    this.#finishedBytes += recordBytes(run);
    this.#runTimes.recall(run);
  }

  #knows(command: Command): boolean {
    switch (command.type) {
      case 'member-put':
      case 'member-admit':
        return this.#members.has(command.member.id);
      case 'member-drain':
        return this.#drained.has(command.id) === command.drained;
      default:
        return false;
    }
  }

  #takenBy(command: Command): Applied['former'] {
    if (command.type === 'member-remove') return this.#members.get(command.id) ?? null;
    return command.type === 'task-delete' ? (this.#tasks.get(command.taskId) ?? null) : null;
  }

  #applyCommand(command: Command): ApplyResult {
    switch (command.type) {
      case 'member-put':
        return this.#putMember(command.member);
      case 'member-admit':
        return this.#admit(command);
      case 'member-remove':
        return this.#removeMember(command);
      case 'member-drain':
        return this.#drainMember(command);
      case 'feature-level':
        return this.#raiseLevel(command);
      case 'master-begin':
        return OK;
      case 'join-token-put':
        return this.#tokens.putJoin(command) ? this.#changed('members') : EXISTS;
      case 'api-token-put':
        return this.#tokens.putApi(command) ? this.#changed('members') : EXISTS;
      case 'token-revoke':
        return this.#tokens.revoke(command.id, command.atMs) ? this.#changed('members') : NOT_FOUND;
      case 'audit':
        this.#audit.append(command.entry);
        return OK;
      case 'tenant-put':
        this.#tenants.put(command.tenant);
        return this.#changed('members');
      case 'tenant-delete':
        return this.#deleteTenant(command.name);
      case 'cluster-key-put':
        return this.#clusterKeys.put(command.id, command.removals) ? this.#changed('members') : STALE;
      case 'task-create':
        return this.#createTask(command.task);
      case 'task-delete':
        return this.#deleteTask(command);
      case 'task-secrets':
        return this.#sealTask(command);
      case 'task-limit':
        return this.#limitFunction(command);
      case 'task-environment':
        return this.#addEnvironment(command);
      case 'file-put':
        this.#files.put(command.file);
        return this.#changed('tasks');
      case 'file-delete':
        return this.#files.delete(command) ? this.#changed('tasks') : NOT_FOUND;
      case 'files-expire':
        this.#files.deleteWhere(
          (file) => file.uploadedAtMs < command.uploadedBeforeMs && !this.#arrays.needsFile(file),
        );
        return this.#changed('tasks');
      case 'run-files-delete':
        return this.#deleteOutputs(command.runId);
      case 'profile-put':
        return this.#putProfile(command.profile);
      case 'run-create':
        return this.#createRun(command);
      case 'run-assign':
        return this.#stepRun(command.runId, (run) => assignRun(run, command));
      case 'run-start':
        return this.#stepRun(command.runId, (run) => startRun(run, command));
      case 'run-finish':
        return this.#finishRun(command);
      case 'run-requeue':
        return this.#stepRun(command.runId, (run) => this.#endAttempt(run, command));
      case 'run-cancel':
        return this.#stepRun(command.runId, (run) => cancelRun(run, command));
      case 'run-result':
        return this.#tellCancelled(command);
      case 'run-expire':
        return this.#stepRun(command.runId, (run) => expireRun(run, command));
      case 'runs-forget':
        return this.#forgetRuns(command);
      case 'runs-archive':
        return this.#archiveRuns(command);
      case 'run-pin':
        this.#archive.pinned.set(command.run.spec.id, command.run);
        return this.#changed('runs');
      case 'runs-unpin':
        for (const id of command.runIds) this.#archive.pinned.delete(id);
        return this.#changed('runs');
      case 'schedule-put':
        return this.#schedules.put(command.schedule) ? this.#changed('tasks') : EXISTS;
      case 'schedule-pause':
        return this.#schedules.pause(command) ? this.#changed('tasks') : NOT_FOUND;
      case 'schedule-skip':
        return this.#schedules.skip(command) ? this.#changed('tasks') : STALE;
      case 'schedule-delete':
        return this.#schedules.delete(command.id) ? this.#changed('tasks') : NOT_FOUND;
      case 'webhook-put':
        if (!this.#clusterKeys.accepts(command.webhook.secrets)) return STALE;
        return this.#webhooks.put(command.webhook) ? this.#changed('tasks') : EXISTS;
      case 'webhook-secrets':
        if (!this.#clusterKeys.accepts(command.secrets)) return STALE;
        return this.#webhooks.seal(command.id, command.secrets) ? this.#changed('tasks') : NOT_FOUND;
      case 'webhook-settle':
        return this.#webhooks.settle(command) ? this.#changed('tasks') : STALE;
      case 'webhook-delete':
        return this.#webhooks.delete(command.id) ? this.#changed('tasks') : NOT_FOUND;
      case 'model-put':
        return this.#putModel(command);
      case 'model-drop':
        this.#models.drop(command.model);
        return this.#changed('models');
      case 'model-select':
        return this.#models.select(command.version) ? this.#changed('models') : NOT_FOUND;
      default:
        return this.#changeArray(command);
    }
  }

  #changed(table: keyof TableVersions): ApplyResult {
    this.#versions[table] += 1;
    return OK;
  }

  #changeArray(command: ArrayCommand): ApplyResult {
    const owner = command.type === 'array-create' ? command.array : command;
    if ('secrets' in owner && !this.#clusterKeys.accepts(owner.secrets)) return STALE;
    const result = this.#arrays.apply(command);
    return result.ok ? this.#changed('runs') : result;
  }

  #putMember(member: Member): ApplyResult {
    const known = this.#members.has(member.id);
    if (!known && this.#isFull()) return FULL;
    // News of its address may overtake its removal on the way to the log; it needs a token to come back.
    if (!known && this.#tokens.removedAt(member.id) !== null) return { ok: false, code: 'REMOVED' };
    this.#members.set(member.id, member);
    this.#memberList = null;
    return this.#changed('members');
  }

  #raiseLevel({ level, members }: Extract<Command, { type: 'feature-level' }>): ApplyResult {
    const checked = new Set(members);
    if (level <= this.#featureLevel || this.members().some(({ id }) => !checked.has(id))) return STALE;
    if (!this.#hasHistory && supports(level, 'runHistory')) this.#beginHistory();
    this.#featureLevel = level;
    return OK;
  }

  /** Later serials are versions of the run table, which exceed the number of runs. */
  #beginHistory(): void {
    // An iterator that stands still retains every backing store that its set has had since.
    this.#oldest = null;
    for (const [serial, run] of [...this.#runs.values()].entries()) {
      const next = { ...run, serial };
      this.#runs.set(run.spec.id, next);
      if (!isTerminal(next)) this.#active.put(next);
    }
  }

  #admit(command: Extract<Command, { type: 'member-admit' }>): ApplyResult {
    if (advertisedLevel(command) < this.#featureLevel) return { ok: false, code: 'OUTDATED' };
    const { member, tokenId, atMs } = command;
    const isKnown = this.#members.has(member.id);
    if (!isKnown && this.#isFull()) return FULL;
    const fault = this.#tokens.use(member.id, isKnown, tokenId, atMs);
    if (fault !== null) return { ok: false, code: fault };
    // Whoever has seen its proof can bring that again: news of itself a member brings by its own word.
    if (isKnown) return OK;
    this.#members.set(member.id, member);
    this.#memberList = null;
    return this.#changed('members');
  }

  /**
   * Admissions that are under way together may each have found room. Logs from before this was looked at hold no more
   * members either: a configuration of more could not be read.
   */
  #isFull(): boolean {
    return this.#members.size >= MAX_MEMBERS;
  }

  #removeMember({ id, atMs }: Extract<Command, { type: 'member-remove' }>): ApplyResult {
    const member = this.#members.get(id);
    if (!member) return NOT_FOUND;
    this.#members.delete(id);
    this.#memberList = null;
    this.#drained.delete(id);
    this.#tokens.remove(member, atMs);
    this.#clusterKeys.memberRemoved();
    return this.#changed('members');
  }

  #drainMember({ id, drained }: Extract<Command, { type: 'member-drain' }>): ApplyResult {
    if (!this.#members.has(id)) return NOT_FOUND;
    if (drained) this.#drained.add(id);
    else this.#drained.delete(id);
    return this.#changed('members');
  }

  #deleteTenant(name: string): ApplyResult {
    if (this.#tenants.get(name) === undefined) return NOT_FOUND;
    const isOfIt = (noun: { readonly tenant?: string }): boolean => isWithin(tenantOf(noun), name);
    const hasParts = this.#tenants.all().some((other) => other.name !== name && isWithin(other.name, name));
    if (hasParts || this.tasks().some(isOfIt) || this.activeRuns().some(({ spec }) => isOfIt(spec)))
      return IN_USE;
    this.#tenants.delete(name);
    this.#files.deleteWhere(isOfIt);
    this.#arrays.deleteWhere(isOfIt);
    return this.#changed('members');
  }

  #createTask(task: Task): ApplyResult {
    if (this.#tasks.has(task.id)) return EXISTS;
    if (!this.#clusterKeys.accepts(task.secrets)) return STALE;
    this.#tasks.set(task.id, task);
    this.#taskByName.set(keyOfFunction(task), task);
    return this.#changed('tasks');
  }

  /** A run that isn't over has its task: whoever carries it out needs it. */
  #deleteTask({ taskId: id, keepsVersions }: Extract<Command, { type: 'task-delete' }>): ApplyResult {
    const task = this.#tasks.get(id);
    if (!task) return NOT_FOUND;
    if (this.activeRuns().some(({ spec }) => spec.taskId === id)) return IN_USE;
    if (keepsVersions && !task.staged) {
      const versions = this.versionsOf(task.name, tenantOf(task));
      const next = versions[versions.findIndex((each) => each.id === id) + 1];
      if (next !== undefined) this.#replaceTask(next);
    }
    this.#tasks.delete(id);
    if (this.#taskByName.get(keyOfFunction(task)) === task) {
      const older = this.tasks().findLast((other) => keyOfFunction(other) === keyOfFunction(task));
      if (older) this.#taskByName.set(keyOfFunction(task), older);
      else this.#taskByName.delete(keyOfFunction(task));
    }
    if (this.#profiles.delete(id)) this.#changed('profiles');
    if (this.#runTimes.drop(id)) this.#changed('observations');
    return this.#changed('tasks');
  }

  #sealTask({ taskId, secrets }: Extract<Command, { type: 'task-secrets' }>): ApplyResult {
    const task = this.#tasks.get(taskId);
    if (!task) return NOT_FOUND;
    if (!this.#clusterKeys.accepts(secrets)) return STALE;
    this.#replaceTask({ ...task, secrets });
    return this.#changed('tasks');
  }

  #limitFunction({ taskId, maxRunning }: Extract<Command, { type: 'task-limit' }>): ApplyResult {
    const task = this.#tasks.get(taskId);
    if (!task) return NOT_FOUND;
    for (const each of this.tasks()) {
      if (keyOfFunction(each) !== keyOfFunction(task)) continue;
      const { maxRunning: _, ...rest } = each;
      this.#replaceTask({ ...rest, ...(maxRunning !== null && { maxRunning }) });
    }
    return this.#changed('tasks');
  }

  #addEnvironment({ taskId, environment }: Extract<Command, { type: 'task-environment' }>): ApplyResult {
    const task = this.#tasks.get(taskId);
    if (!task) return NOT_FOUND;
    const next = withEnvironment(task, environment);
    if (next === null) return STALE;
    this.#replaceTask(next);
    return this.#changed('tasks');
  }

  /** A speculative attempt that won has the same files in its own record. */
  #deleteOutputs(runId: string): ApplyResult {
    const run = this.run(runId);
    if (run?.result?.files === undefined) return NOT_FOUND;
    const next = withoutFiles(run);
    if (this.#runs.has(runId)) {
      this.#runs.set(runId, next);
      this.#finishedBytes += recordBytes(next) - recordBytes(run);
    } else this.#archive.pinned.set(runId, next);
    if (run.rival !== undefined) this.#deleteOutputs(run.rival.runId);
    return this.#changed('runs');
  }

  #replaceTask(task: Task): void {
    const before = this.#tasks.get(task.id);
    this.#tasks.set(task.id, task);
    if (this.#taskByName.get(keyOfFunction(task)) === before) this.#taskByName.set(keyOfFunction(task), task);
  }

  #putProfile(profile: Profile): ApplyResult {
    if (!this.#tasks.has(profile.taskId)) return NOT_FOUND;
    this.#keepProfile(profile);
    return this.#changed('profiles');
  }

  #keepProfile(profile: Profile): void {
    const bySize = this.#profiles.get(profile.taskId) ?? new Map<string, Profile>();
    bySize.set(`${profile.inputSize} ${profile.profiler}`, profile);
    this.#profiles.set(profile.taskId, bySize);
  }

  #createRun({ spec, assignment }: Extract<Command, { type: 'run-create' }>): ApplyResult {
    if (!this.#tasks.has(spec.taskId)) return NOT_FOUND;
    const same = spec.idempotencyKey === null ? undefined : this.#runByKey.get(spec.idempotencyKey);
    if (same !== undefined) return { ok: false, code: 'EXISTS', runId: same };
    if (this.#runs.has(spec.id)) return { ok: false, code: 'EXISTS', runId: spec.id };
    if (!this.#clusterKeys.accepts(spec.secrets)) return STALE;
    if (!this.#arrays.admits(spec)) return STALE;
    if (spec.rivalOf !== undefined) {
      const raced = this.#stepRun(spec.rivalOf.runId, (first) => enterRace(first, spec, assignment));
      if (!raced.ok) return STALE;
    }
    const run = { ...createRun(spec, assignment), ...(this.#hasHistory && { serial: this.#versions.runs }) };
    this.#runs.set(spec.id, run);
    this.#arrays.follow(run);
    this.#active.put(run);
    if (spec.idempotencyKey !== null) {
      this.#runByKey.set(spec.idempotencyKey, spec.id);
      this.#schedules.ran(spec.idempotencyKey, spec.id);
    }
    this.#changed('runs');
    return { ok: true, runId: spec.id };
  }

  #stepRun(runId: string, step: (run: Run) => Run | null): ApplyResult {
    const run = this.#runs.get(runId);
    if (!run) return NOT_FOUND;
    const next = step(run);
    if (!next) return STALE;
    const over = isTerminal(next);
    const kept = over ? dropInputs(next) : next;
    this.#runs.set(runId, kept);
    this.#arrays.follow(kept);
    if (over) {
      this.#active.delete(runId);
      this.#tenants.record(heldBy(kept));
      this.#finished.add(runId);
      this.#finishedBytes += recordBytes(kept);
      this.#webhooks.ended(kept, this.#tasks.get(kept.spec.taskId)?.name, this.#hasHistory);
      this.#endRace(kept);
      this.#dropOldest();
    } else {
      this.#active.put(kept);
    }
    return this.#changed('runs');
  }

  /** With a run its rival is over; without its rival a run goes on. */
  #endRace(run: Run): void {
    const { rival, spec } = run;
    if (rival !== undefined) this.#stepRun(rival.runId, (other) => endWith(run, other));
    if (spec.rivalOf !== undefined) this.#stepRun(spec.rivalOf.runId, (first) => noteEnd(first, run));
  }

  #finishRun(command: Extract<Command, { type: 'run-finish' }>): ApplyResult {
    const rival = command.rival === undefined ? null : this.#runs.get(command.rival);
    if (rival === undefined) return NOT_FOUND;
    const result = this.#stepRun(command.runId, (run) =>
      rival === null ? this.#endAttempt(run, command) : overtake(run, rival, command),
    );
    const run = result.ok ? this.#runs.get(command.runId) : undefined;
    if (run && this.#runTimes.record(run)) this.#changed('observations');
    return result;
  }

  #tellCancelled(command: Extract<Command, { type: 'run-result' }>): ApplyResult {
    const run = this.#runs.get(command.runId);
    if (run === undefined) return NOT_FOUND;
    const next = tellCancelled(run, command);
    if (next === null) return STALE;
    this.#runs.set(command.runId, next);
    this.#finishedBytes += recordBytes(next) - recordBytes(run);
    this.#dropOldest();
    return this.#changed('runs');
  }

  #putModel({ model }: Extract<Command, { type: 'model-put' }>): ApplyResult {
    const modelVersion = this.#models.put(model);
    if (modelVersion === null) return STALE;
    this.#changed('models');
    return { ok: true, modelVersion };
  }

  #endAttempt(run: Run, end: AttemptEnd): Run | null {
    const next = end.type === 'run-finish' ? finishRun(run, end) : requeueRun(run, end);
    return next && this.#hasHistory ? recordAttempt(run, next, end) : next;
  }

  #archiveRuns(change: ArchiveChange): ApplyResult {
    const runs = change.runIds.flatMap((id) => this.#runs.get(id) ?? []).filter(isTerminal);
    const isUnchanged = runs.length === change.runIds.length && revisionsOf(runs) === change.revisions;
    if (!isUnchanged || !this.#archive.change(change)) return STALE;
    const pin = new Set(change.pin);
    for (const run of runs) {
      this.#forgetRun(run.spec.id);
      if (pin.has(run.spec.id)) this.#archive.pinned.set(run.spec.id, run);
    }
    return this.#changed('runs');
  }

  #dropOldest(): void {
    if (this.#hasHistory) return;
    const isTooMuch = (): boolean =>
      this.#finished.size > this.#keptFinishedRuns ||
      (this.#finishedBytes > this.#keptFinishedBytes && this.#finished.size > 1);
    while (isTooMuch()) {
      this.#oldest ??= this.#finished.values();
      const { value: id } = this.#oldest.next();
      if (id === undefined) return;
      this.#forgetRun(id);
    }
  }

  /** Not only the first ones: clocks of two masters may differ. */
  #forgetRuns({ endedBeforeMs, keep }: Extract<Command, { type: 'runs-forget' }>): ApplyResult {
    let surplus = this.#finished.size - keep;
    for (const id of this.#finished) {
      const endedAtMs = this.#runs.get(id)?.finishedAtMs ?? 0;
      if (surplus > 0 || endedAtMs < endedBeforeMs) this.#forgetRun(id);
      surplus -= 1;
    }
    return this.#changed('runs');
  }

  #forgetRun(id: string): void {
    const run = this.#runs.get(id);
    if (run) this.#finishedBytes -= recordBytes(run);
    const key = run?.spec.idempotencyKey ?? null;
    if (key !== null) this.#runByKey.delete(key);
    this.#finished.delete(id);
    this.#runs.delete(id);
  }
}
