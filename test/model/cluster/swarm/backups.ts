/** Checks which backups are removed, and what a restore gives. */

import { hash } from 'node:crypto';
import { globSync, readFileSync } from 'node:fs';
import {
  catalogOf,
  MIN_KEPT,
  type SavedBackup,
} from '../../../../node/cluster/recovery/repository/catalog.ts';
import type { PlannedVolume } from '../../../../node/cluster/recovery/restore.ts';
import { DEFAULT_KEEP_SECONDS } from '../../../../protocols/schema/backup-plan.ts';
import { parseOccurrenceKey } from '../../../../protocols/schema/schedule.ts';
import { REPOSITORY } from './draw.ts';
import { expect } from './expect.ts';
import { rowsOf } from './rows.ts';
import type { Exchange, Session } from './session.ts';

const KEPT = 'backups stay for as long as the operator has asked';
const RESTORED =
  'a restore gives the last complete state, and the volumes of that time or else none that serves';
/** A restored cluster has its own machines and plan. */
const OWN = /^(member|drained|join-token|backup-plan|restoration) /;

interface Moment {
  readonly atMs: number;
  readonly content: ReadonlyMap<string, string>;
  readonly keepSeconds: number;
}

export class BackupChecks {
  readonly #session: Session;
  #moments: Moment[] = [];
  /** The shortest retention that may be in force. */
  #keepSeconds = DEFAULT_KEEP_SECONDS;
  #removed: string | null = null;

  constructor(session: Session) {
    this.#session = session;
  }

  /** Whether a restore has something to give. */
  get hasBackup(): boolean {
    const hasPlan = rowsOf(this.#session.state.rows, 'backup-plan').length > 0;
    return hasPlan && this.#backups.some(({ isStateComplete }) => isStateComplete);
  }

  get #backups(): readonly SavedBackup[] {
    const stored = this.#session.cluster.world.outside.repositories.stored.get(REPOSITORY.address);
    return catalogOf(stored?.snapshots ?? [])?.backups ?? [];
  }

  onExchange({ request: { route, body }, reply: { status } }: Exchange): void {
    const wanted = route === 'PUT /backups/plan' ? Object(body).keep_seconds : undefined;
    if (wanted !== undefined && status === 200) this.#keepSeconds = wanted;
    else if (wanted !== undefined && (status === 0 || status >= 500))
      this.#keepSeconds = Math.min(wanted, this.#keepSeconds);
    this.observe();
  }

  /** Call this before restic executes a command. */
  onCommand(words: readonly string[]): void {
    if (words[0] !== 'forget') return;
    const { state, cluster } = this.#session;
    const backups = this.#backups;
    const last = backups.filter(({ isStateComplete }) => isStateComplete).slice(0, MIN_KEPT);
    const copies = backups.flatMap(({ volumes }) => volumes).filter(({ isComplete }) => isComplete);
    for (const { volume } of rowsOf(state.rows, 'volume').filter((each) => each.volume.state === 'ready')) {
      const copy = copies.find(({ tenant, name }) => tenant === volume.tenant && name === volume.name);
      // An earlier copy may be that of a deleted namesake.
      if (copy && copy.atMs > volume.createdAtMs && words.includes(copy.snapshot))
        this.#removed ??= `the last complete copy of ${volume.name} was removed`;
    }
    for (const each of backups.filter((backup) => words.includes(String(backup.state)))) {
      if (!backups[0]?.isStateComplete)
        this.#removed ??= `number ${each.number} was removed for a failed backup`;
      if (last.includes(each)) this.#removed ??= `number ${each.number} was one of the last complete ones`;
      if (
        cluster.time.nowMs() - each.atMs <
        1000 * Math.min(...this.#moments.slice(-3).map((at) => at.keepSeconds))
      )
        this.#removed ??= `number ${each.number} was younger than the retention`;
    }
  }

  /** Records what a backup that is taken now would have. */
  observe(): void {
    const { state, cluster } = this.#session;
    expect(this.#removed === null, KEPT, String(this.#removed));
    for (const { plan } of rowsOf(state.rows, 'backup-plan'))
      expect(
        plan.keepSeconds >= this.#keepSeconds,
        KEPT,
        `${this.#keepSeconds} s have become ${plan.keepSeconds} s`,
      );
    this.#moments.push({
      atMs: cluster.time.nowMs(),
      content: this.#content(),
      keepSeconds: this.#keepSeconds,
    });
  }

  /** Loses all machines, and continues with a cluster that is restored from the repository. */
  async restore(): Promise<void> {
    const session = this.#session;
    const { time, nodes } = session.cluster;
    const completeMs = rowsOf(session.state.rows, 'backup-plan')[0]?.plan.complete?.startedAtMs ?? 0;
    this.observe();
    for (const node of nodes) node.crash();
    const lostAtMs = time.nowMs();
    const newest = this.#backups.find(({ isStateComplete }) => isStateComplete);
    // The very second of a failed backup would select that one.
    const [copy, restored] = await session.cluster.restore({ ...REPOSITORY, atMs: time.nowMs() + 1000 });
    const { takenAtMs, isComplete, volumes } = restored;
    session.continueWith(copy);
    expect(
      isComplete && takenAtMs >= completeMs,
      RESTORED,
      `it chose that of ${takenAtMs}, and not ${completeMs}`,
    );
    const { stateStore } = copy.first.parts;
    expect(
      stateStore.tokens
        .apiTokens()
        .every(({ isUnconfirmed, revokedAtMs }) => isUnconfirmed || revokedAtMs !== null),
      'a restored cluster accepts no token of the original',
      JSON.stringify(stateStore.tokens.apiTokens()),
    );
    await time.until('the restored volumes', () => stateStore.backupPlan?.restoring === null, 300_000);

    const endMs = Math.max(takenAtMs, ...volumes.map(({ savedAtMs }) => savedAtMs ?? 0));
    const first = Math.max(
      0,
      this.#moments.findLastIndex(({ atMs }) => atMs < takenAtMs),
    );
    const end = this.#moments.findIndex(({ atMs }) => atMs > endMs);
    const during = this.#moments.slice(first, end < 0 ? undefined : end + 1);
    const content = this.#content();
    const keys = new Set(
      [content, ...during.map((each) => each.content)].flatMap((each) => [...each.keys()]),
    );
    for (const { tenant, name, savedAtMs } of volumes.filter(({ isOlder }) => isOlder)) {
      keys.delete(`the file in ${tenant}/${name}`);
      const volume = stateStore.volumes.named({ tenant, name });
      const mark = savedAtMs && readFileSync(`${copy.first.dataDir}/volumes/${volume?.id}/mark`, 'utf8');
      expect(mark === null || Number(mark) < Number(volume?.mark), RESTORED, `${name} serves older files`);
    }
    const aged = volumes.filter(({ isOlder }) => isOlder);
    // A volume that is deleted during a backup is no gap in it. The restore then names what it lacks.
    const lasted = ({ tenant, name }: PlannedVolume): boolean =>
      this.#moments.slice(first).every((each) => each.content.has(`volume ${tenant}/${name}`));
    expect(!newest?.isComplete || !aged.every(lasted) || aged.length === 0, RESTORED, JSON.stringify(aged));
    // An array expires an hour after its last change at the earliest, also in a copy.
    if (time.nowMs() - (this.#moments[0]?.atMs ?? 0) > 3_600_000)
      for (const key of keys) if (key.startsWith('array ') && !content.has(key)) keys.delete(key);
    // The copy's own schedules may have written to a volume already.
    const written = [...stateStore.finishedRuns(), ...stateStore.activeRuns()]
      .filter(({ spec }) => spec.createdAtMs >= lostAtMs)
      .map(({ spec }) =>
        stateStore.schedules.get(parseOccurrenceKey(spec.idempotencyKey ?? '')?.scheduleId ?? ''),
      )
      .map((state) => JSON.parse(state?.schedule.parameters ?? 'null')?.write);
    for (const [key, value] of content) if (written.includes(value)) keys.delete(key);
    // So may the runs that were unfinished in the backup. A finished run has only the hash of its event.
    const events = [...stateStore.finishedRuns(), ...stateStore.activeRuns()]
      .filter(({ finishedAtMs }) => (finishedAtMs ?? lostAtMs) >= lostAtMs)
      .map(({ spec }) => spec.droppedParameters?.sha256 ?? hash('sha256', spec.parameters ?? ''));
    for (const [key, write] of content)
      if (events.includes(hash('sha256', JSON.stringify({ write })))) keys.delete(key);
    for (const key of keys)
      expect(
        during.some((each) => each.content.get(key) === content.get(key)),
        RESTORED,
        `${key} is ${content.get(key)}, and was ${during.at(-1)?.content.get(key)}`,
      );
    this.#keepSeconds = Math.min(...this.#moments.slice(first).map(({ keepSeconds }) => keepSeconds));
    this.observe();
  }

  /** The settings, and the file that handlers write to each volume. */
  #content(): Map<string, string> {
    const { state, cluster } = this.#session;
    const content = new Map(
      [...state.settings].flatMap(([key, { value }]) => (OWN.test(key) ? [] : [[key, value]])),
    );
    for (const { volume } of rowsOf(state.rows, 'volume').filter((each) => each.volume.state === 'ready')) {
      const { dataDir } = cluster.nodes.find(({ id }) => id === volume.node) ?? {};
      for (const path of globSync(`${dataDir}/volumes/${volume.id}/data/note`))
        content.set(`the file in ${volume.tenant}/${volume.name}`, readFileSync(path, 'utf8'));
    }
    return content;
  }
}
