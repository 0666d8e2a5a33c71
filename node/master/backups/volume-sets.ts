/**
 * Saves the volumes of all functions, so that none holds up another, and records which ones the last backup lacks.
 *
 * Sets are saved one at a time, and tenants take turns. A set that outlasts its turn continues beside the next ones. One
 * that outlasts its backup joins it when it is done, and the backups that begin meanwhile go without that function.
 *
 * Nothing in a backup counts without its keys, so they wait only one turn for the sets. They do wait that long, because
 * a cluster that is restored from a backup without a function's set holds that function until its volumes are accepted.
 */
import { supports } from '../../../protocols/schema/features.ts';
import { sumOf } from '../../../protocols/schema/statistics.ts';
import { shortened } from '../../../protocols/schema/text.ts';
import {
  MAX_CHECKED_VOLUMES,
  MAX_PROBLEM_LENGTH,
  type Unsaved,
  type Volume,
} from '../../../protocols/schema/volume.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { TenantMutex, TenantSlots } from '../../base/lib/tenant-shares.ts';
import { newestCopies, volumeKeyOf } from '../../cluster/recovery/repository/catalog.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { Propose } from '../propose.ts';
import { unsavedWarning } from '../volumes/condition.ts';
import { volumeGroups } from '../volumes/groups.ts';
import type { BackupResult } from './plan.ts';
import { NOT_STORED, type SetDependencies, type SetOptions, type SetResult, SetSaver } from './save-set.ts';

export const SET_TURN_MS = 120_000;
/** Each may have a copy on a node's disk, and a restic process on the master. */
export const MAX_SETS_PER_TENANT = 4;
/** A backup waits this long for its sets. */
export const SETS_WAIT_MS = 1_800_000;
/** A set that takes this much longer is a problem. */
export const SET_OVERDUE_MS = 12 * 3_600_000;
const LATE = 'is still being copied';
const MISSED = 'was not saved (it was still being copied for an earlier backup)';

export interface VolumeSetsDependencies extends SetDependencies {
  readonly stateStore: SetDependencies['stateStore'] & Pick<StateStore, 'featureLevel'>;
  readonly propose: Propose;
  readonly clock: Clock;
}

export interface SetsResult extends Required<Pick<BackupResult, 'volumes'>> {
  /** What only the operator can solve, or no volume's row could record. */
  readonly problems: readonly string[];
}

export interface OpenBackup extends Omit<SetOptions, 'signal' | 'awaitSpace'> {
  readonly repositoryId: string;
}

/** Writes the keys of the backup, and resolves with whether they count. */
export type Close = (progress: { readonly sets: number; readonly areAllSaved: boolean }) => Promise<boolean>;

interface Saving {
  readonly group: readonly Volume[];
  readonly backup: OpenBackup;
  readonly stop: AbortController;
  readonly done: Promise<SetResult>;
}

/** A function's volumes, and their result unless they are still being saved. */
type Verdict = readonly [group: readonly Volume[], result: SetResult | undefined];

const failed = (group: readonly Volume[], gap: string): Verdict => [
  group,
  { gaps: new Map(group.map(({ name }) => [name, gap])), problems: [] },
];

const bytesOf = (group: readonly Volume[]): number => sumOf(group, ({ sizeBytes }) => sizeBytes);

export class VolumeSets {
  readonly #signal: AbortSignal;
  readonly #deps: VolumeSetsDependencies;
  readonly #turns = new TenantMutex();
  readonly #slots = new TenantSlots(MAX_SETS_PER_TENANT);
  readonly #saving = new Set<Saving>();
  /** Those whose turn has begun, in that order. */
  readonly #begun = new Set<Saving>();

  constructor({ signal }: { readonly signal: AbortSignal }, dependencies: VolumeSetsDependencies) {
    this.#signal = signal;
    this.#deps = dependencies;
  }

  /** The ids of the backups that still get sets. */
  get openBackups(): Set<string> {
    return new Set(this.#saving.values().map(({ backup }) => backup.id));
  }

  /** @throws if `close` does */
  async save(backup: OpenBackup, close: Close): Promise<SetsResult & { readonly late: Promise<SetsResult> }> {
    for (const each of this.#saving)
      if (each.backup.repositoryId !== backup.repositoryId) this.#abandon(each);
    const groups = volumeGroups(this.#deps.stateStore).sort((a, b) => bytesOf(a) - bytesOf(b));
    const { free = [], skipped = [] } = this.#divide(groups);
    const own = free.map((group) => this.#begin(group, backup));
    const results = new Map<Saving, SetResult>();
    const all = Promise.all(own.map(async (each) => void results.set(each, await each.done)));
    const waited = this.#atMost(SETS_WAIT_MS, all);
    // Release 0.7.1 would take the backup for a failed one if a set followed the keys.
    const judgesSets = supports(this.#deps.stateStore.featureLevel, 'partialBackups');
    await (judgesSets ? this.#atMost(SET_TURN_MS, all) : waited);
    const complete = [...results.values()].filter(({ gaps }) => gaps.size === 0);
    let counts = false;
    try {
      counts = await close({ sets: groups.length, areAllSaved: complete.length === groups.length });
    } finally {
      if (!counts) for (const each of own) this.#abandon(each);
    }
    if (counts) await waited;
    const late = own.filter((each) => counts && !results.has(each));
    const { free: missed = [], skipped: busy = [] } = this.#divide(skipped);
    const result = await this.#record(backup, [
      ...own.map(
        (each): Verdict => (counts ? [each.group, results.get(each)] : failed(each.group, NOT_STORED)),
      ),
      ...missed.map((group) => failed(group, MISSED)),
      ...busy.map((group): Verdict => [group, undefined]),
    ]);
    const lateResults = late.map(async (each) =>
      this.#record(backup, [[each.group, await each.done]], each.stop.signal),
    );
    return {
      ...result,
      late: Promise.all(lateResults).then((ended) => ({
        problems: ended.flatMap(({ problems }) => problems),
        volumes:
          skipped.length === 0 && ended.every(({ volumes }) => volumes === 'saved') ? 'saved' : 'failed',
      })),
    };
  }

  /** A function that is being saved cannot be saved again. */
  #divide(groups: readonly Volume[][]): Partial<Record<'free' | 'skipped', Volume[][]>> {
    const busy = new Set(this.#saving.values().flatMap(({ group }) => group.map(({ id }) => id)));
    return Object.groupBy(groups, (group) => (group.some(({ id }) => busy.has(id)) ? 'skipped' : 'free'));
  }

  #begin(group: readonly Volume[], backup: OpenBackup): Saving {
    const { promise: done, resolve } = Promise.withResolvers<SetResult>();
    const saving = { group, backup, stop: new AbortController(), done };
    const signal = AbortSignal.any([saving.stop.signal, this.#signal]);
    const awaitSpace = (node: string): Promise<boolean> => this.#awaitEarlier(saving, node);
    const tenant = group[0]?.tenant ?? '';
    const takeTurn = (): Promise<void> => {
      this.#begun.add(saving);
      void new SetSaver(group, { ...backup, signal, awaitSpace }, this.#deps).save().then((result) => {
        this.#begun.delete(saving);
        this.#saving.delete(saving);
        resolve(result);
      });
      return this.#atMost(SET_TURN_MS, done);
    };
    this.#saving.add(saving);
    void this.#slots.take(tenant, () => this.#turns.take(tenant, takeTurn).then(() => done));
    return saving;
  }

  #abandon(saving: Saving): void {
    saving.stop.abort();
    this.#saving.delete(saving);
  }

  async #awaitEarlier(saving: Saving, node: string): Promise<boolean> {
    const begun = [...this.#begun];
    const rivals = begun
      .slice(0, begun.indexOf(saving))
      .filter(({ group }) => group.some((each) => each.node === node));
    await Promise.all(rivals.map(({ done }) => done));
    return rivals.length > 0;
  }

  async #atMost(limitMs: number, work: Promise<unknown>): Promise<void> {
    const ended = new AbortController();
    void work.then(() => ended.abort());
    await pause(this.#deps.clock, limitMs, AbortSignal.any([ended.signal, this.#signal]));
  }

  async #record(
    backup: OpenBackup,
    verdicts: readonly Verdict[],
    signal = this.#signal,
  ): Promise<SetsResult> {
    if (signal.aborted || this.#signal.aborted) return { problems: [], volumes: 'failed' };
    const rows = verdicts.flatMap((verdict) => this.#rowsOf(backup, verdict));
    const changes = rows
      .filter(({ volume, unsaved }) => volume.unsaved || unsaved)
      .map(({ volume: { id }, unsaved }) => ({ id, unsaved }));
    const results = verdicts.map(([, result]) => result);
    const problems = results.flatMap((result) => result?.problems ?? []);
    if (!(await this.#commit(changes)))
      problems.push(
        ...rows.flatMap(({ volume, unsaved }) => (unsaved ? unsavedWarning(volume, unsaved) : [])),
      );
    const hasFailed = results.some((result) => result !== undefined && result.gaps.size > 0);
    return { problems, volumes: hasFailed ? 'failed' : results.includes(undefined) ? 'late' : 'saved' };
  }

  #rowsOf({ earlier }: OpenBackup, [group, result]: Verdict): { volume: Volume; unsaved: Unsaved | null }[] {
    const { stateStore, clock } = this.#deps;
    const volumes = group.flatMap((each) => stateStore.volumes.named(each) ?? []);
    const keys = volumes.map((each) => volumeKeyOf(each, stateStore.tenants));
    const copies = newestCopies(earlier, keys, ({ isComplete }) => isComplete !== false);
    const savedAtMs = copies.length === keys.length ? (copies[0]?.atMs ?? null) : null;
    const late = { cause: LATE, savedAtMs, overdueAtMs: clock.nowMs() + SET_OVERDUE_MS };
    return volumes.map((volume) => {
      // Another attempt does not end or postpone a problem.
      if (result === undefined) return { volume, unsaved: volume.unsaved ?? late };
      const gap = result.gaps.get(volume.name);
      return {
        volume,
        unsaved: gap === undefined ? null : { cause: shortened(gap, MAX_PROBLEM_LENGTH), savedAtMs },
      };
    });
  }

  async #commit(changes: readonly { id: string; unsaved: Unsaved | null }[]): Promise<boolean> {
    const { stateStore, propose } = this.#deps;
    if (!supports(stateStore.featureLevel, 'partialBackups')) return false;
    for (let at = 0; at < changes.length; at += MAX_CHECKED_VOLUMES) {
      const results = changes.slice(at, at + MAX_CHECKED_VOLUMES);
      if (!(await propose({ type: 'volume-backups', results })).ok) return false;
    }
    return true;
  }
}
