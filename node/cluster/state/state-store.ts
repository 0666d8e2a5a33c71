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
import { defaultRevision } from '../../../protocols/schema/runtime-revision.ts';
import type { Profile, Task } from '../../../protocols/schema/task.ts';
import { DEFAULT_TENANT } from '../../../protocols/schema/tenant.ts';
import type { AuditEntry } from '../../../protocols/schema/token.ts';
import type { Cancel } from '../../base/lib/ports.ts';
import type { NodeId, Restoration, StateMachine } from '../consensus/types.ts';
import { applyCommand } from './apply/index.ts';
import { decodeCommand } from './commands.ts';
import { fingerprintOf } from './fingerprint.ts';
import { aliasesUsing, aliasNamed, taskNamed } from './references.ts';
import { createState, type State } from './registry.ts';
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
  readonly #state: State;
  readonly #tables: readonly Table[];
  readonly #listeners = new Set<AppliedListener>();
  readonly #replaced = new Set<(index: number) => void>();

  constructor(retention: RunRetention = {}) {
    this.#state = createState(retention);
    this.#tables = Object.values(this.#state);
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
  /** The runtime revision of a deployed version. Below feature level 5, it follows from the level. */
  revisionOf(id: string): number {
    return this.task(id)?.deployment?.revision ?? Math.min(2, defaultRevision(this.featureLevel));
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
  get aliases(): Pick<State['aliases'], 'get' | 'all' | 'ofFunction'> {
    return this.#state.aliases;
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
  get archive(): Pick<State['archive'], 'segments' | 'runCount' | 'expiredIn'> {
    return this.#state.archive;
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
  get arrays(): Pick<State['arrays'], 'get' | 'all' | 'withKey' | 'needsFile'> {
    return this.#state.arrays;
  }
  get files(): Pick<State['files'], 'get' | 'all'> {
    return this.#state.files;
  }
  get models(): Omit<State['models'], 'put' | 'drop' | 'select' | 'clear'> {
    return this.#state.models;
  }
  get tokens(): Pick<State['tokens'], 'join' | 'api' | 'joinTokens' | 'apiTokens' | 'removedAt'> {
    return this.#state.tokens;
  }
  get tenants(): Pick<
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
  > {
    return this.#state.tenants;
  }
  /** Oldest first. */
  audit(): readonly AuditEntry[] {
    return this.#state.audit.entries();
  }
  get clusterKey(): Pick<State['clusterKeys'], 'current' | 'removals' | 'isFresh'> {
    return this.#state.clusterKeys;
  }
  get schedules(): Pick<State['schedules'], 'all' | 'named' | 'get'> {
    return this.#state.schedules;
  }
  get blocks(): Pick<State['blocks'], 'get' | 'all' | 'ofTask' | 'onNode' | 'nodes' | 'allocated'> {
    return this.#state.blocks;
  }
  get webhooks(): Pick<
    State['webhooks'],
    'get' | 'isPending' | 'all' | 'secrets' | 'isEmpty' | 'forNotifications'
  > {
    return this.#state.webhooks;
  }
  get lambdaResources(): Pick<State['lambdaResources'], 'get' | 'at'> {
    return this.#state.lambdaResources;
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
  get acmeAccounts(): Pick<State['acmeAccounts'], 'all' | 'get'> {
    return this.#state.acmeAccounts;
  }
  get certificates(): Pick<State['certificates'], 'all' | 'get'> {
    return this.#state.certificates;
  }
  get endedReferences(): Pick<State['endedReferences'], 'of'> {
    return this.#state.endedReferences;
  }
  get projects(): Pick<State['projects'], 'all' | 'named'> {
    return this.#state.projects;
  }
  get registryLogins(): Pick<State['registryLogins'], 'all' | 'get'> {
    return this.#state.registryLogins;
  }

  get routeSets(): Pick<State['routeSets'], 'all' | 'named'> {
    return this.#state.routeSets;
  }
  get domains(): Omit<State['domains'], keyof Table | `put${string}` | `delete${string}`> {
    return this.#state.domains;
  }
  get triggers(): Pick<State['triggers'], 'get' | 'all' | 'named'> {
    return this.#state.triggers;
  }
  get eventSources(): Pick<State['eventSources'], 'get' | 'all' | 'named' | 'ofProject' | 'isEmpty'> {
    return this.#state.eventSources;
  }
  get deliveries(): Pick<State['deliveries'], 'isEmpty' | 'all' | 'isPending' | 'pendingSinceMs'> {
    return this.#state.deliveries;
  }
  get volumes(): Pick<State['volumes'], 'get' | 'all' | 'ready' | 'named' | 'areOn' | 'describe'> {
    return this.#state.volumes;
  }
  get observations(): Pick<State['observations'], 'of'> {
    return this.#state.observations;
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
    const { members, tokens, tasks, runs, archive, schedules, webhooks, files, triggers } = this.#state;
    const isUnused = [tasks, runs, archive, schedules, webhooks, files, triggers].every(
      (table) => table.isEmpty,
    );
    return (
      isUnused &&
      this.registryLogins.all().length === 0 &&
      this.backupPlan === null &&
      this.#state.routeSets.isEmpty &&
      this.#state.volumes.isEmpty &&
      this.eventSources.isEmpty &&
      this.domains.grants().length === 0 &&
      tokens.hasOnlyFounding &&
      members.all().length <= 1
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

  #removedBy(command: Command): Applied['removed'] {
    if (command.type === 'member-remove') return this.#state.members.get(command.id) ?? null;
    return command.type === 'task-delete' ? (this.#state.tasks.get(command.taskId) ?? null) : null;
  }
}
