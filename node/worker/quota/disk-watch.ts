/**
 * Enforces the disk limits of runs, and keeps runs from filling the disk.
 *
 * No quota mechanism works on every file system without native code, so this module polls. It reads the free space
 * several times a second, which is cheap. It scans each run's disk usage when enough space has been consumed or enough
 * time has passed. A run can exceed its limit by what it writes during one poll and one scan. The kernel limits the
 * size of a single file (RLIMIT_FSIZE) or, for a run with volumes, of one allocation. Runs are scanned separately. A
 * run whose scan keeps timing out is killed, because it would otherwise be unchecked.
 *
 * When free space falls below the node's reserve, runs that are still growing are killed, largest first, based on
 * their latest scans. If the disk keeps filling although no run is seen to grow, runs are killed one at a time anyway.
 * A program may write in a way that scans miss, and the Raft log must not run out of space. Resident processes
 * are spared from that until the space is critical.
 */
import { basename, dirname } from 'node:path';
import type { Cancel, Clock, Logger } from '../../base/lib/ports.ts';
import type { Signal } from '../../base/lib/signal.ts';
import { type DiskReserve, isCritical } from '../../base/os/disk-reserve.ts';
import { mebibytes, type ReadSpace } from '../../base/os/disk-space.ts';
import { readWrittenBytes } from '../../base/os/procfs.ts';
import { measureShared, type RunOwner } from './disk-usage.ts';
import { type MeasuredRun, type RunUsage, RunUsageMeter } from './run-usage.ts';
import { chooseScans } from './scan-schedule.ts';
import { SHARED_DIRECTORIES } from './shared-directories.ts';
import { SharedUsageMeter } from './shared-usage.ts';

export interface DiskLimits {
  /** The limit in bytes. Null means unlimited. */
  readonly bytes: number | null;
  /** The limit on files and directories. Null means unlimited. */
  readonly files: number | null;
}

export interface WatchedRun extends Omit<MeasuredRun, 'name'> {
  /** The run directory. */
  readonly directory: string;
  /** The bytes that the node itself put into the run directory. */
  readonly startBytes: number;
  /** Whether this is a pre-warmed process that has no run yet. */
  readonly isIdle?: (() => boolean) | undefined;
  /** Raised when `isIdle` becomes false. Without it, the disk is polled at the full rate even while the run is idle. */
  readonly woken?: Pick<Signal, 'on'> | undefined;
  /** Whether this is a handler process that serves many calls. */
  readonly isResident?: boolean;
  /** Kills the run. It is called once, with the reason. */
  readonly end: (why: string) => void;
}

export interface DiskWatchDependencies {
  readonly reserve: Pick<DiskReserve, 'check' | 'status'>;
  readonly readSpace: ReadSpace;
  /** @default measures the runs on this machine */
  readonly measure?: RunUsageMeter['measure'];
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The free space at one monotonic time. */
interface Reading {
  readonly freeBytes: number;
  readonly freeFiles: number;
  readonly atMs: number;
}

/** The time between polls: usually, and while every process is frozen and the disk has `IDLE_SPARE_BYTES` to spare. */
const POLL_MS = { usual: 250, idle: 2_000 };
/** More than a process that escapes from its freeze can write between two idle polls. */
const IDLE_SPARE_BYTES = 8 * 1024 ** 3;
/**
 * The disk usage of runs is scanned at least this often, because space that other programs free can hide what a run
 * consumed.
 */
const COUNT_MS = 10_000;
/** A smaller drop in free space does not justify a disk usage scan. */
const MIN_STEP = { bytes: 16 * 1024 ** 2, files: 4_096 };
/** A run counts as growing once it uses this much more than before the disk became low. */
const GROWTH_BYTES = 1024 ** 2;
/**
 * A run also counts as growing after writing this much, to deleted files or, without a sandbox, outside its directory.
 */
const WRITTEN_BYTES = 16 * 1024 ** 2;
/** A run also counts as growing after creating this many files, because even empty files take space. */
const GROWTH_FILES = 256;
/** A low disk is still filling if it loses this much within `FALLING_MS`. The Raft log alone writes less. */
const FALLING_BYTES = 16 * 1024 ** 2;
const FALLING_MS = 10_000;
/** Below this the disk counts as full, because the Raft log cannot continue. */
const FULL_BYTES = 1024 ** 2;
/**
 * A run is killed after this many consecutive incomplete scans. A single incomplete scan may be due to a busy machine.
 */
const MAX_INCOMPLETE_COUNTS = 2;
/** How long to wait for a killed run to free its space before killing the next. */
const ENDING_MS = 2_000;

interface Entry {
  readonly run: WatchedRun;
  readonly name: string;
  usage: RunUsage;
  /** The run's last usage before the disk became low. */
  baseline: RunUsage;
  /** The monotonic start time of the disk usage scan in progress, or null. */
  countedSinceMs: number | null;
  /** The monotonic time of the run's last scan or, before the first scan, the time when watching began. */
  countedAtMs: number;
  /** Whether the process was seen running since its last scan began, and `writtenBy` at that time. */
  hasRun: boolean;
  writtenAtScan: number;
  /** How many consecutive scans of the run were incomplete. */
  incompleteCounts: number;
  /** Whether the last disk usage scan could not be started. */
  isUnknown: boolean;
  /** The monotonic time when the run was killed, or null. */
  endedAtMs: number | null;
}

export class DiskWatch {
  readonly #limits: DiskLimits;
  readonly #deps: Required<DiskWatchDependencies>;
  readonly #shared: SharedUsageMeter;
  readonly #entries = new Set<Entry>();
  #timer: { readonly pace: keyof typeof POLL_MS; readonly cancel: Cancel } | null = null;
  #polling: Promise<void> | null = null;
  /** The free space at the last scan that covered all runs, and the time of the last scan of any run. */
  #counted: Reading | null = null;
  /** While the disk is low: the reading against which further filling is measured, and the latest reading. */
  #low: { since: Reading; now: Reading } | null = null;

  constructor(limits: DiskLimits, dependencies: DiskWatchDependencies) {
    const onCounted = (): void => {
      this.#counted = null;
    };
    const { bytes, files } = limits;
    const step = {
      bytes: Math.min(MIN_STEP.bytes, (bytes ?? Number.POSITIVE_INFINITY) / 8),
      files: Math.min(MIN_STEP.files, (files ?? Number.POSITIVE_INFINITY) / 8),
    };
    this.#shared = new SharedUsageMeter(
      { places: SHARED_DIRECTORIES, files, step },
      { ...dependencies, onCounted, measure: measureShared },
    );
    const census = new RunUsageMeter({ files }, { shared: this.#shared });
    this.#limits = limits;
    this.#deps = { measure: census.measure.bind(census), ...dependencies };
  }

  /** A health warning for the operator, or null. */
  get healthWarning(): string | null {
    const unknown = [...this.#entries].filter(({ isUnknown }) => isUnknown).length;
    if (unknown === 0) return this.#shared.healthWarning;
    return `the disk usage of ${unknown} runs can't be counted, since find can't be started: check whether processes, descriptors or memory have run out`;
  }

  /** Watches a run. Call the returned function once the run is cleaned up. */
  watch(run: WatchedRun): Cancel {
    const usage = { bytes: run.startBytes, files: 1, writtenBytes: 0, isComplete: true };
    const entry: Entry = {
      run,
      name: basename(run.directory),
      usage,
      baseline: usage,
      countedSinceMs: null,
      countedAtMs: this.#deps.clock.monotonicMs(),
      hasRun: true,
      writtenAtScan: 0,
      incompleteCounts: 0,
      isUnknown: false,
      endedAtMs: null,
    };
    this.#entries.add(entry);
    this.#pollAt('usual');
    const stopListening = run.woken?.on(() => {
      entry.hasRun = true;
      this.#pollAt('usual');
    });
    return () => {
      stopListening?.();
      this.#entries.delete(entry);
      if (this.#entries.size > 0) return;
      this.#timer?.cancel();
      this.#timer = null;
      this.#counted = null;
      this.#low = null;
      void this.#shared.poll([]);
    };
  }

  /**
   * Polls now, for example after a write found the disk full. It does not wait for the disk usage scans that it
   * starts.
   */
  poll(): Promise<void> {
    this.#polling ??= this.#poll()
      .catch((error: unknown) => {
        this.#deps.logger.warn({ err: error }, 'the disk of runs could not be checked');
      })
      .finally(() => {
        this.#polling = null;
      });
    return this.#polling;
  }

  #pollAt(pace: keyof typeof POLL_MS): void {
    if (this.#timer?.pace === pace || this.#entries.size === 0) return;
    this.#timer?.cancel();
    this.#timer = { pace, cancel: this.#deps.clock.every(POLL_MS[pace], () => void this.poll()) };
  }

  async #poll(): Promise<void> {
    const [first] = this.#entries;
    if (first === undefined) return;
    const { reserve, readSpace, clock } = this.#deps;
    const root = dirname(first.run.directory);
    const [space] = await Promise.all([
      readSpace(root),
      reserve.check(),
      this.#shared.poll(this.#runOwners()),
    ]);
    const now = {
      freeBytes: space?.freeBytes ?? Number.POSITIVE_INFINITY,
      freeFiles: space?.freeFiles ?? 0,
      atMs: clock.monotonicMs(),
    };
    if (reserve.status?.isLow === true) {
      const since =
        this.#low === null || now.atMs - this.#low.since.atMs > FALLING_MS ? now : this.#low.since;
      this.#low = { since, now };
    } else this.#low = null;
    for (const entry of this.#entries) entry.hasRun ||= entry.run.isIdle?.() !== true;
    const isFrozen = this.#entries.values().every(({ run }) => run.woken && run.isIdle?.());
    const spareBytes = (reserve.status?.freeBytes ?? 0) - (reserve.status?.reserveBytes ?? 0);
    this.#pollAt(isFrozen && this.#low === null && spareBytes >= IDLE_SPARE_BYTES ? 'idle' : 'usual');
    const before = this.#counted;
    const isFilling = before !== null && this.#hasFilled(before, now);
    if (isFilling || this.#low !== null || before === null || now.atMs - before.atMs >= COUNT_MS)
      void this.#count(root, now, isFilling);
    // Act on the latest known usage, because the disk could fill up during a slow scan.
    this.#freeSpace();
  }

  get #isCritical(): boolean {
    const { status } = this.#deps.reserve;
    return status !== null && isCritical(status);
  }

  /** The users whose files are counted in world-writable directories. */
  #runOwners(): readonly RunOwner[] {
    return [...this.#entries].flatMap(({ run: { uid, reachesShared }, name, endedAtMs }) =>
      uid === null || !reachesShared || endedAtMs !== null ? [] : { uid, name },
    );
  }

  /**
   * Scans the disk usage of the runs that are due and have no scan in progress.
   */
  async #count(root: string, now: Reading, isFilling: boolean): Promise<void> {
    const before = this.#counted;
    const open = [...this.#entries].filter(
      ({ endedAtMs, countedSinceMs }) => endedAtMs === null && countedSinceMs === null,
    );
    const urgency = this.#isCritical
      ? 'critical'
      : isFilling
        ? 'filling'
        : this.#low === null
          ? 'none'
          : 'low';
    const { due, isPartial } = chooseScans(
      open.map((entry) => ({
        entry,
        ageMs: now.atMs - entry.countedAtMs,
        isIdle: entry.run.isIdle?.() === true,
        resident: entry.run.isResident
          ? { hasRun: entry.hasRun, hasWritten: () => writtenBy(entry.run) !== entry.writtenAtScan }
          : null,
      })),
      urgency,
      before !== null,
    );
    const chosen = due.map(({ entry }) => entry);
    // If only some runs are scanned, keep the old free space as the baseline, so that writes by the other runs can
    // still trigger an urgent scan.
    this.#counted =
      isPartial && before !== null
        ? {
            atMs: now.atMs,
            freeBytes: Math.max(before.freeBytes, now.freeBytes),
            freeFiles: Math.max(before.freeFiles, now.freeFiles),
          }
        : now;
    const entries = new Map(chosen.map((entry) => [entry.name, entry]));
    if (entries.size === 0) return;
    for (const entry of entries.values()) {
      entry.countedSinceMs = now.atMs;
      entry.hasRun = entry.run.isIdle?.() !== true;
      if (entry.run.isResident) entry.writtenAtScan = writtenBy(entry.run);
    }
    const runs = [...entries.values()].map(({ name, run }) => ({ ...run, name }));
    try {
      await this.#deps.measure(root, runs, (name, usage) => {
        const entry = entries.get(name);
        if (entry !== undefined) this.#applyCount(entry, usage);
      });
    } catch (error) {
      this.#deps.logger.warn({ err: error }, 'disk usage of runs could not be counted');
    } finally {
      // Clear the in-progress marker of the runs that this scan did not reach. The other runs may already be part of a
      // later scan.
      for (const entry of entries.values())
        if (entry.countedSinceMs === now.atMs) entry.countedSinceMs = null;
    }
    this.#freeSpace();
  }

  #applyCount(entry: Entry, usage: RunUsage | null): void {
    entry.countedSinceMs = null;
    entry.isUnknown = usage === null;
    if (usage === null) return;
    entry.usage = usage;
    entry.countedAtMs = this.#deps.clock.monotonicMs();
    entry.incompleteCounts = usage.isComplete ? 0 : entry.incompleteCounts + 1;
    if (this.#low === null) entry.baseline = usage;
    const why = entry.endedAtMs === null ? this.#excess(entry) : null;
    if (why !== null) this.#end(entry, why);
  }

  #hasFilled(before: Reading, now: Reading): boolean {
    // The closer a run is to its limit, the smaller the drop in free space that triggers a scan.
    const isOverStep = (unit: keyof DiskLimits, drop: number): boolean => {
      const limit = this.#limits[unit];
      if (limit === null || drop < Math.min(MIN_STEP[unit], limit / 8)) return false;
      return this.#entries
        .values()
        .some(({ usage, run }) => drop >= (limit - usage[unit] + (run.allowance?.[unit] ?? 0)) / 2);
    };
    return (
      isOverStep('bytes', before.freeBytes - now.freeBytes) ||
      isOverStep('files', before.freeFiles - now.freeFiles)
    );
  }

  #excess({
    usage: { bytes, files, isComplete },
    incompleteCounts,
    run: { allowance },
  }: Entry): string | null {
    const maxBytes = this.#limits.bytes && this.#limits.bytes + (allowance?.bytes ?? 0);
    const maxFiles = this.#limits.files && this.#limits.files + (allowance?.files ?? 0);
    const least = isComplete ? '' : 'at least ';
    if (maxBytes !== null && bytes > maxBytes)
      return `the run stored more than ${mebibytes(maxBytes)} on disk (${least}${mebibytes(bytes)}), which is the limit on this node; write less, or raise --disk-limit`;
    if (maxFiles !== null && files > maxFiles)
      return `the run stored more than ${maxFiles} files (${least}${files}), which is the limit on this node; create fewer, or raise --file-limit`;
    if (incompleteCounts >= MAX_INCOMPLETE_COUNTS && (maxBytes !== null || maxFiles !== null))
      return `the run's disk usage could not be counted in time (at least ${mebibytes(bytes)} in ${files} files); create fewer files and directories, and close or unmap deleted ones`;
    return null;
  }

  /** Kills one run at a time while the disk is low, because a single kill may free enough space. */
  #freeSpace(): void {
    if (this.#low === null) return;
    const now = this.#deps.clock.monotonicMs();
    const entries = [...this.#entries];
    if (entries.some(({ endedAtMs }) => endedAtMs !== null && now - endedAtMs < ENDING_MS)) return;
    const running = entries.filter(({ endedAtMs }) => endedAtMs === null);
    const [largest] = running
      .filter(isGrowing)
      .toSorted(({ usage: left }, { usage: right }) =>
        left.bytes === right.bytes ? right.writtenBytes - left.writtenBytes : right.bytes - left.bytes,
      );
    if (largest !== undefined) {
      const kept = mebibytes(largest.usage.bytes);
      this.#end(
        largest,
        `the run was stopped because the disk of its node was nearly full: it used the most of all runs that were still writing, ${kept}; write less, or free disk space on the node`,
      );
    } else if (this.#isStillFilling(this.#low)) this.#killLikeliest(running, now);
  }

  /** Whether the disk of the runs is full or still filling, after all runs have had time to be scanned. */
  #isStillFilling({ since, now }: { readonly since: Reading; readonly now: Reading }): boolean {
    const { status } = this.#deps.reserve;
    // The disk that is nearly full may not be the one that holds the run directories.
    if (status === null || now.freeBytes > status.freeBytes + FALLING_BYTES) return false;
    if (now.atMs - since.atMs < ENDING_MS) return false;
    return now.freeBytes < FULL_BYTES || since.freeBytes - now.freeBytes >= FALLING_BYTES;
  }

  /**
   * Kills the run that is most likely filling the disk. That is a run with a slow scan, or else the newest run, which
   * loses the least work.
   */
  #killLikeliest(running: readonly Entry[], now: number): void {
    const slow = running.filter(
      ({ countedSinceMs, incompleteCounts }) =>
        incompleteCounts > 0 || (countedSinceMs !== null && now - countedSinceMs >= ENDING_MS),
    );
    const chosen = slow.at(-1) ?? running.findLast(({ run }) => !run.isResident || this.#isCritical);
    if (chosen === undefined) return;
    this.#deps.logger.warn(
      { run: chosen.name, runs: running.length },
      'the disk keeps filling although no run is seen to write: runs are stopped one at a time, newest first',
    );
    this.#end(
      chosen,
      'the run was stopped because the disk of its node was nearly full and kept filling, although no run was seen to write: the newest run is stopped first; submit it again, or free disk space on the node',
    );
  }

  #end(entry: Entry, why: string): void {
    entry.endedAtMs = this.#deps.clock.monotonicMs();
    if (this.#low !== null) this.#low = { ...this.#low, since: this.#low.now };
    const { name, usage } = entry;
    this.#deps.logger.warn({ run: name, ...usage }, 'run stopped for its disk usage');
    entry.run.end(why);
  }
}

/** A cheap sign of writing. It misses empty files, preallocated space and, without a cgroup, running children. */
const writtenBy = (run: WatchedRun): number => readWrittenBytes(run.pid) + run.readWrittenBytes();

const isGrowing = ({ usage, baseline }: Entry): boolean =>
  usage.bytes - baseline.bytes >= GROWTH_BYTES ||
  usage.files - baseline.files >= GROWTH_FILES ||
  usage.writtenBytes - baseline.writtenBytes >= WRITTEN_BYTES;
