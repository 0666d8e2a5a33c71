/**
 * The replicated state machine and its read-only view: the same log entries give the same state on every node.
 * `registry.ts` lists the tables, and `apply/` holds the commands that change them.
 */

import type { Alias } from '../../../protocols/schema/alias.ts';
import { type BlobStorage, DEFAULT_STORAGE } from '../../../protocols/schema/blob-storage.ts';
import type { TableVersions } from '../../../protocols/schema/capacity.ts';
import type { Command } from '../../../protocols/schema/command.ts';
import type { BlobRef } from '../../../protocols/schema/files.ts';
import type { Member } from '../../../protocols/schema/member.ts';
import type { Run } from '../../../protocols/schema/run.ts';
import type { Profile, Task } from '../../../protocols/schema/task.ts';
import { DEFAULT_TENANT, tenantOf } from '../../../protocols/schema/tenant.ts';
import type { AuditEntry } from '../../../protocols/schema/token.ts';
import type { Cancel } from '../../base/lib/ports.ts';
import type { OutsideUse } from '../../base/net/outbound-policy.ts';
import type { NodeId, Restoration, StateMachine } from '../consensus/types.ts';
import { applyCommand } from './apply/index.ts';
import { decodeCommand } from './commands.ts';
import { fingerprintOf } from './fingerprint.ts';
import { outsideUsesOf, type StoredUse } from './outside-uses.ts';
import { aliasesUsing, aliasNamed, taskNamed } from './references.ts';
import { createState, type State } from './registry.ts';
import { type Callee, RELATIONS, type ReferenceKind, type SealedRecord } from './relations.ts';
import type { RunRetention } from './runs.ts';
import { decodeRows, encodeRows, ImageError, type Row } from './snapshot.ts';
import type { Table } from './table.ts';
import type { FunctionKey, numbered } from './task-versions.ts';
import type { ApplyResult, RunTimes } from './types.ts';

/** Facts about an applied command that cannot be read from the state afterwards. */
export interface Applied {
  /** The index of the command's log entry. */
  readonly index: number;
  /** Whether the command names a member or tenant that existed already, or repeats a node's drain state. */
  readonly wasKnown: boolean;
  /** The member or task that the command removed. */
  readonly removed: Pick<Task, 'name' | 'tenant' | 'staged'> | null;
}
export type AppliedListener = (command: Command, result: ApplyResult, applied: Applied) => void;

export class StateStore implements StateMachine<ApplyResult> {
  readonly #state: State = createState();
  readonly #tables: readonly Table[] = Object.values(this.#state);
  readonly #listeners = new Set<AppliedListener>();
  readonly #replaced = new Set<(index: number) => void>();

  // The read-only parts of tables. A restore fills the same objects.
  readonly aliases: Pick<State['aliases'], 'get' | 'all' | 'ofFunction'> = this.#state.aliases;
  readonly archive: Pick<State['archive'], 'segments' | 'runCount' | 'expiredIn'> = this.#state.archive;
  readonly arrays: Pick<State['arrays'], 'get' | 'all' | 'withKey' | 'needsFile'> = this.#state.arrays;
  readonly files: Pick<State['files'], 'get' | 'all'> = this.#state.files;
  readonly models: Omit<State['models'], 'put' | 'drop' | 'select' | 'clear'> = this.#state.models;
  readonly tokens: Pick<State['tokens'], 'join' | 'api' | 'joinTokens' | 'apiTokens' | 'removedAt'> =
    this.#state.tokens;
  readonly tenants: Pick<
    State['tenants'],
    | 'isEmpty'
    | 'get'
    | 'all'
    | 'account'
    | 'wayMsOn'
    | 'areSeveral'
    | 'weightOf'
    | 'weightsOf'
    | 'networkRulesOf'
    | 'hasNetworkRules'
    | 'accountsAfter'
  > = this.#state.tenants;
  readonly clusterKey: Pick<State['clusterKeys'], 'current' | 'removals' | 'isFresh'> =
    this.#state.clusterKeys;
  readonly schedules: Pick<State['schedules'], 'all' | 'named' | 'get'> = this.#state.schedules;
  readonly blocks: Pick<State['blocks'], 'get' | 'all' | 'ofTask' | 'onNode' | 'nodes' | 'allocated'> =
    this.#state.blocks;
  readonly webhooks: Pick<
    State['webhooks'],
    'get' | 'pendingOf' | 'all' | 'definitions' | 'forNotifications'
  > = this.#state.webhooks;
  readonly lambdaResources: Pick<State['lambdaResources'], 'get' | 'at'> = this.#state.lambdaResources;
  readonly acmeAccounts: Pick<State['acmeAccounts'], 'all' | 'get'> = this.#state.acmeAccounts;
  readonly certificates: Pick<State['certificates'], 'all' | 'get'> = this.#state.certificates;
  readonly endedReferences: Pick<State['endedReferences'], 'of'> = this.#state.endedReferences;
  readonly projects: Pick<State['projects'], 'all' | 'named'> = this.#state.projects;
  readonly releases: Pick<State['releases'], 'of'> = this.#state.releases;
  readonly secretStores: Pick<State['secretStores'], 'all' | 'get'> = this.#state.secretStores;
  readonly registryLogins: Pick<State['registryLogins'], 'all' | 'get'> = this.#state.registryLogins;
  readonly routeSets: Pick<State['routeSets'], 'all' | 'named'> = this.#state.routeSets;
  readonly triggers: Pick<State['triggers'], 'get' | 'all' | 'named'> = this.#state.triggers;
  readonly eventSources: Pick<State['eventSources'], 'get' | 'all' | 'named' | 'ofProject' | 'isEmpty'> =
    this.#state.eventSources;
  readonly deliveries: Pick<State['deliveries'], 'isEmpty' | 'all' | 'isPending' | 'pendingSinceMs'> =
    this.#state.deliveries;
  readonly volumes: Pick<State['volumes'], 'get' | 'all' | 'ready' | 'named' | 'areOn' | 'describe'> =
    this.#state.volumes;
  readonly observations: Pick<State['observations'], 'of'> = this.#state.observations;

  constructor(retention: RunRetention = {}) {
    this.#state.runs.retention = retention;
  }

  apply(data: Uint8Array, index: number): ApplyResult {
    const command = decodeCommand(data);
    return command === null ? { ok: false, code: 'MALFORMED' } : this.applyDecoded(command, index);
  }

  /** Applies a decoded command. */
  applyDecoded(command: Command, index: number): ApplyResult {
    const applied = { index, wasKnown: this.#isAlreadyKnown(command), removed: this.#removedBy(command) };
    const result = applyCommand(this.#state, command.type, command);
    for (const listener of this.#listeners) listener(command, result, applied);
    return result;
  }

  /** Clears all tables. Listeners stay registered. */
  reset(): void {
    for (const table of this.#tables) table.clear();
  }

  /** Captures the current state. The chunks are encoded lazily. */
  snapshot(): Iterable<Uint8Array> {
    return encodeRows(this.#tables.flatMap((table) => [...table.rows(this.featureLevel)]));
  }

  /** The SHA-256 of all tables, for comparing the state of two nodes. It reads every record. */
  fingerprint(): string {
    return fingerprintOf(this.#state);
  }

  /** The blobs that the tables refer to. */
  *blobs(): Generator<BlobRef> {
    for (const table of this.#tables) yield* table.blobs?.() ?? [];
  }

  /** The records that have secrets. Each table is read only when the iteration reaches it. */
  *sealedRecords(): Generator<SealedRecord> {
    for (const { records, secrets: sealing } of RELATIONS)
      if (sealing !== 'none')
        for (const record of records(this.#state))
          if (record.secrets?.length) yield { record, secrets: record.secrets, sealing };
  }

  /** The names of the records of one kind that name a function. */
  referencesTo(callee: Callee, kind: ReferenceKind): string[] {
    const names = new Set<string>();
    for (const { records, references } of RELATIONS)
      if (typeof references === 'object' && references.kind === kind)
        for (const record of records(this.#state))
          if (tenantOf(record) === callee.tenant && references.names(record, callee))
            names.add(record.name ?? '');
    return [...names];
  }

  /** The commands that remove the records which `tenant-delete` leaves. */
  removalsOf(tenant: string, atMs: number): Command[] {
    return RELATIONS.flatMap(({ records, ofTenant }) =>
      typeof ofTenant === 'function'
        ? records(this.#state).flatMap((record) => (record.tenant === tenant ? ofTenant(record, atMs) : []))
        : [],
    );
  }

  /** @param index the log index of the snapshot, for `onReplaced`; 0 if no listener needs it */
  restore(index = 0): Restoration {
    const rows: Row[] = [];
    return {
      take: (chunk) => void rows.push(...decodeRows(chunk)),
      finish: () => {
        this.reset();
        for (const row of rows) this.#ownerOf(row).restore(row);
        for (const run of this.runs()) this.#state.runTimes.restorePages(run);
        for (const listener of [...this.#replaced]) listener(index);
      },
    };
  }

  /** The listener is called after a snapshot has replaced the whole state, with the snapshot's log index. */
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
    return this.#state.versions.featureLevel;
  }
  /** The feature level at which the cluster was created. Undefined if it was created by a release below level 4. */
  get foundedLevel(): number | undefined {
    return this.#state.versions.foundedLevel;
  }
  /** When the last task below feature level 4 was created, if this node knows that. Nodes may differ. */
  get earlyUntilMs(): number | undefined {
    return this.#state.tasks.earlyUntilMs;
  }
  /** Returns all members. The same array is returned until a member changes. */
  members(): readonly Member[] {
    return this.#state.members.all();
  }
  member(id: NodeId): Member | undefined {
    return this.#state.members.get(id);
  }
  /** A drained member takes no new runs and should not lead. */
  isDrained(id: NodeId): boolean {
    return this.#state.members.isDrained(id);
  }
  /** Oldest first. */
  tasks(): readonly Task[] {
    return this.#state.tasks.all();
  }
  task(id: string): Task | undefined {
    return this.#state.tasks.get(id);
  }
  /** Resolves NAME to the newest version, NAME@VERSION to that version, and NAME@ALIAS to the alias's main version. */
  taskNamed(name: string, tenant = DEFAULT_TENANT): Task | undefined {
    return taskNamed(this.#state, name, tenant);
  }
  /** Resolves NAME@ALIAS to its alias. */
  aliasNamed(reference: string, tenant = DEFAULT_TENANT): Alias | undefined {
    return aliasNamed(this.#state, reference, tenant);
  }
  /** The aliases that keep this version from being deleted. */
  aliasesUsing(task: Task): readonly Alias[] {
    return aliasesUsing(this.#state, task);
  }
  /** The versions of a tenant's function, oldest first. */
  versionsOf(name: string, tenant = DEFAULT_TENANT): ReturnType<typeof numbered> {
    return this.#state.tasks.versionsOf(name, tenant);
  }
  /** The function's concurrency limit; null if it has none. */
  maxRunning(key: FunctionKey): number | null {
    return this.#state.tasks.newest(key)?.maxRunning ?? null;
  }
  profiles(taskId: string): readonly Profile[] {
    return this.#state.profiles.of(taskId);
  }
  /**
   * Looks up an unfinished run, a parent run that an unfinished run depends on, or a recently finished run. To find
   * archived runs too, use `RunHistory`.
   */
  run(id: string): Run | undefined {
    return this.#state.runs.get(id) ?? this.#state.archive.pinned.get(id);
  }
  /** Finished runs that are not archived, in the order in which they finished. */
  finishedRuns(): Generator<Run> {
    return this.#state.runs.finished();
  }
  get finishedSize(): { readonly count: number; readonly bytes: number } {
    return this.#state.runs.finishedSize;
  }
  pinnedRuns(): Iterable<Run> {
    return this.#state.archive.pinned.values();
  }
  /** The runs that are not archived, in the order of their creation. */
  runs(): IterableIterator<Run> {
    return this.#state.runs.all();
  }
  runWithKey(idempotencyKey: string): Run | undefined {
    return this.#state.runs.withKey(idempotencyKey);
  }
  /** The unfinished runs, oldest first. */
  activeRuns(): readonly Run[] {
    return this.#state.runs.active.all();
  }
  get queueLength(): number {
    return this.#state.runs.active.waiting;
  }
  /** The number of runs that are assigned or running. */
  get placedCount(): number {
    return this.#state.runs.active.size - this.#state.runs.active.waiting;
  }
  /** The resources that the assigned and running runs hold on each LLC domain. */
  get allocated(): State['runs']['active']['lent'] {
    return this.#state.runs.active.lent;
  }
  /** The durations of a task's runs, by command and input size. The most recently used series comes last. */
  runTimes(taskId: string, { withGuessed = false, withCalls = false } = {}): readonly RunTimes[] {
    return this.#state.runTimes
      .of(taskId)
      .filter(({ guessed, calls }) => (withGuessed || !guessed) && (withCalls || !calls));
  }

  /** When the last committed time of a task's direct calls was collected. It changes with each batch. */
  callsTimedAtMs(taskId: string): number | undefined {
    return this.runTimes(taskId, { withCalls: true })
      .findLast(({ calls }) => calls)
      ?.times.at(-1)?.atMs;
  }
  /** Oldest first. */
  audit(): readonly AuditEntry[] {
    return this.#state.audit.all();
  }
  get blobStorage(): BlobStorage {
    return this.#state.blobStorage.value ?? DEFAULT_STORAGE;
  }
  /** Null unless this cluster was restored from a backup. */
  get restoration(): State['restoration']['value'] {
    return this.#state.restoration.value;
  }
  get backupPlan(): State['backupPlan']['value'] {
    return this.#state.backupPlan.value;
  }

  get domains(): Omit<State['domains'], keyof Table | `put${string}` | `delete${string}`> {
    return this.#state.domains;
  }
  versions(): TableVersions {
    return { ...this.#state.versions.counters };
  }
  /** The total number of changes to all tables. */
  get changes(): number {
    const { members, tasks, profiles, runs, models, observations } = this.#state.versions.counters;
    return members + tasks + profiles + runs + models + observations;
  }
  /** Whether the cluster is still unused. Its first member and first join token do not count. */
  get isEmpty(): boolean {
    const hasRows = (table: Table): boolean => Iterator.from(table.rows(this.featureLevel)).some(() => true);
    return !RELATIONS.some(({ table, isUserData }) =>
      typeof isUserData === 'function' ? isUserData(this.#state) : isUserData && hasRows(this.#state[table]),
    );
  }

  #ownerOf({ type }: Row): Table {
    const table = this.#tables.find(({ rowTypes }) => rowTypes.includes(type));
    if (table === undefined) throw new ImageError(`no table is registered for snapshot rows of type ${type}`);
    return table;
  }

  #isAlreadyKnown(command: Command): boolean {
    switch (command.type) {
      case 'member-put':
      case 'member-admit':
        return this.#state.members.has(command.member.id);
      case 'tenant-put':
        return command.tenant.name === DEFAULT_TENANT || this.tenants.get(command.tenant.name) !== undefined;
      case 'member-drain':
        return this.#state.members.isDrained(command.id) === command.drained;
      default:
        return false;
    }
  }

  /** See `outsideUsesOf`. */
  outsideUses(): readonly StoredUse[] {
    return outsideUsesOf(this.#state);
  }

  /** Whether the tenant's network rules do not restrict this use. See `network-exceptions.ts`. */
  isExempt(use: OutsideUse): boolean {
    return !this.#state.versions.supports('daemonRules') || this.#state.networkExceptions.has(use);
  }

  #removedBy(command: Command): Applied['removed'] {
    if (command.type === 'member-remove') return this.#state.members.get(command.id) ?? null;
    return command.type === 'task-delete' ? (this.#state.tasks.get(command.taskId) ?? null) : null;
  }
}
