/**
 * Stores the logs, requests and statistics of direct calls on this node's disk. Records are queued here, and `Writer`
 * writes them.
 */

import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import {
  INTERVAL_MS,
  KEPT_INTERVALS,
  type LogSelection,
  MAX_LOG_TEXT,
  type NodeLog,
  type NodeStats,
  type StatsRange,
} from '../../../protocols/schema/function-activity.ts';
import type { RequestPart, RequestSelection } from '../../../protocols/schema/request-log.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { Pacer } from '../../base/lib/pacer.ts';
import type { Cancel, Clock, Logger, Random } from '../../base/lib/ports.ts';
import { changesFunctions } from '../../cluster/state/references.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { keyOfFunction } from '../../cluster/state/task-versions.ts';
import type { LogWriter } from '../host/types.ts';
import { countCall, emptyInterval } from '../routing/call-interval.ts';
import { type CallHistory, CallStats } from '../routing/call-stats.ts';
import type { DroppedLogs, FinishedCall, RequestBatch, RequestKind } from '../routing/types.ts';
import { Catalog } from './catalog.ts';
import { FunctionFiles } from './function-files.ts';
import type { OtlpLogs } from './otlp-logs.ts';
import { fieldsOf, readLogs } from './read-logs.ts';
import { isPreferred, KINDS, kindOf, mayPass } from './request-kinds.ts';
import type { ScanPace } from './scan.ts';
import type { Series } from './series.ts';
import { fieldsOfOmitted, fieldsOfRequest, readRequests } from './stored-requests.ts';
import { fieldsOfStats, readStats, type StatsRecord, scanStats } from './stored-stats.ts';
import { type LogRetention, Writer } from './writer.ts';

export interface HistoryDependencies {
  readonly stateStore: Pick<StateStore, 'task' | 'tasks' | 'versionsOf' | 'onApplied' | 'onReplaced'>;
  /** Whether the local state has caught up with the cluster since the node started. */
  readonly isCurrent: () => boolean;
  readonly hasRoom: () => boolean;
  readonly exporter: Pick<OtlpLogs, 'addEntry' | 'addStats' | 'dropped'> | null;
  readonly clock: Clock;
  readonly random: Pick<Random, 'id'>;
  readonly logger: Logger;
}

/** A read returns partial results after this time, which is safely below the requesting node's timeout. */
const READ_MS = { logs: 750, stats: 5_000 };

/** Returns how much of `text` goes into one entry: whole lines if one fits, and otherwise whole characters. */
function entryLength(text: string): number {
  if (text.length <= MAX_LOG_TEXT) return text.length;
  const last = MAX_LOG_TEXT - 1;
  const splitsPair = text.codePointAt(last) !== text.charCodeAt(last);
  return text.lastIndexOf('\n', last) + 1 || (splitsPair ? last : MAX_LOG_TEXT);
}

const seriesOf = (files: FunctionFiles, kind: RequestKind): Series =>
  isPreferred(kind) ? files.preferred : files.requests;

export class FunctionHistory implements CallHistory {
  readonly recent = new CallStats();
  readonly #directory: string;
  readonly #deps: HistoryDependencies;
  readonly #catalog: Catalog;
  readonly #writer: Writer;
  readonly #pacer: Pacer;
  /** The statistics that are not saved yet, by task id. */
  readonly #unsaved = new Map<string, StatsRecord & { readonly files: FunctionFiles }>();
  /**
   * Statistics from before the restart, oldest first. They wait here until it is confirmed which function owns their
   * directory.
   */
  readonly #loaded = new WeakMap<FunctionFiles, readonly StatsRecord[]>();
  #stops: Cancel[] = [];

  constructor(directory: string, retention: LogRetention, dependencies: HistoryDependencies) {
    this.#directory = directory;
    this.#deps = dependencies;
    // The burst lets a single search read as much as its time allows.
    this.#pacer = new Pacer(READ_MS.logs, dependencies.clock);
    this.#writer = new Writer(retention, { ...dependencies, all: () => this.#catalog.all() });
    this.#catalog = new Catalog({
      ...dependencies,
      create: (owner) => new FunctionFiles(join(directory, dependencies.random.id()), owner),
      onConfirm: (files) => {
        for (const { taskId, interval } of this.#loaded.get(files) ?? [])
          this.recent.restore(files, taskId, interval);
        this.#loaded.delete(files);
      },
      onChange: (files) => {
        if (files.isDeleted) this.recent.forget(keyOfFunction(files));
        this.#writer.touch(files);
      },
    });
  }

  get dropped(): DroppedLogs {
    return { ...this.#writer.dropped, export: this.#deps.exporter?.dropped ?? 0 };
  }

  /** Loads the stored history. Unreadable files never prevent the node from starting. */
  async start(): Promise<void> {
    const { stateStore, clock, logger } = this.#deps;
    for (const name of await readdir(this.#directory).catch(() => [])) {
      const path = join(this.#directory, name);
      await this.#load(path).catch((err) => logger.warn({ err, path }, 'function logs cannot be read'));
    }
    this.#stops = [
      stateStore.onApplied(({ type }) => {
        if (changesFunctions(type)) this.#catalog.follow();
      }),
      stateStore.onReplaced(() => this.#catalog.invalidate()),
      clock.every(INTERVAL_MS, () => {
        this.#catalog.confirm();
        this.#saveStats();
        void this.#writer.sweep();
      }),
    ];
    this.#catalog.confirm();
  }

  async stop(): Promise<void> {
    for (const stop of this.#stops.splice(0)) stop();
    this.#saveStats();
    await this.#writer.stop();
  }

  writerFor(task: Task): LogWriter {
    const { clock, exporter } = this.#deps;
    // A staged version's processes keep using this log writer after the version goes live.
    const version = this.#versionOf(task.id) ?? task.version ?? 0;
    let files: FunctionFiles | undefined;
    return ({ requestId, stream, text }) => {
      if (files === undefined || files.isDeleted) files = this.#catalog.open(task.id);
      if (files === undefined) return;
      const atMs = clock.nowMs();
      for (let rest = text; rest !== '';) {
        const length = entryLength(rest);
        const entry = { atMs, version, requestId, stream, text: rest.slice(0, length).toWellFormed() };
        rest = rest.slice(length);
        this.#writer.append(files, files.logs, atMs, fieldsOf(entry));
        exporter?.addEntry(files, entry);
      }
    };
  }

  record(call: FinishedCall, nowMs: number): void {
    const taskId = call.task.id;
    const atMs = nowMs - (nowMs % INTERVAL_MS);
    let unsaved = this.#unsaved.get(taskId);
    if (unsaved?.interval.atMs !== atMs) {
      if (unsaved !== undefined) this.#saveStats();
      const files = this.#catalog.open(taskId);
      if (files === undefined) return;
      unsaved = { files, taskId, interval: emptyInterval(atMs) };
      this.#unsaved.set(taskId, unsaved);
    }
    countCall(unsaved.interval, call);
  }

  recordRequests({ id, version = 0 }: Task, { requests, omitted }: RequestBatch): void {
    const files = this.#catalog.open(id);
    if (files === undefined) return;
    // The times of several gateways' requests are out of order, and each step back would begin a segment.
    const nowMs = this.#deps.clock.nowMs();
    for (const request of requests) {
      const kind = KINDS[kindOf(request.status, request.durationMs, request.failed)] as RequestKind;
      this.#writer.append(files, seriesOf(files, kind), nowMs, fieldsOfRequest(version, request));
    }
    for (const each of omitted)
      this.#writer.append(files, seriesOf(files, each), nowMs, fieldsOfOmitted(version, each));
  }

  confirm(): void {
    this.#catalog.confirm();
  }

  async logs(task: Task | undefined, selection: LogSelection): Promise<NodeLog> {
    const files = task && this.#catalog.find(task);
    if (files === undefined) return { entries: [], position: 0, gaps: [] };
    return readLogs(files.logs, selection, this.#writer.sequence, this.#pace(files.tenant, READ_MS.logs));
  }

  async requests(task: Task | undefined, selection: RequestSelection): Promise<RequestPart[]> {
    const files = task && this.#catalog.find(task);
    if (files === undefined) return [];
    const needed = new Set(
      KINDS.filter((kind) => mayPass(selection, kind)).map((kind) => seriesOf(files, kind)),
    );
    const pace = this.#pace(files.tenant, READ_MS.logs);
    // The reads begin in the same turn, so that one cursor fits both series.
    return Promise.all(
      Array.from(needed, (series) => readRequests(series, selection, this.#writer.sequence, pace)),
    );
  }

  async stats(task: Task | undefined, range: StatsRange, only?: readonly string[]): Promise<NodeStats> {
    const files = task && this.#catalog.find(task);
    if (files === undefined) return { intervals: [], gaps: [] };
    this.#saveStats();
    return readStats(files.stats, range, only, this.#pace(files.tenant, READ_MS.stats));
  }

  async #load(path: string): Promise<void> {
    const files = await FunctionFiles.load(path, this.#writer.spanMs);
    if (files === null) return rm(path, { recursive: true, force: true });
    this.#catalog.add(files);
    for (const { lastSequence, deletedUntilMs } of files.series)
      this.#writer.sequence = Math.max(this.#writer.sequence, lastSequence, deletedUntilMs * 1000);
    const untilMs = this.#deps.clock.nowMs() + 1;
    const records: StatsRecord[] = [];
    const range = { sinceMs: untilMs - KEPT_INTERVALS * INTERVAL_MS, untilMs };
    await scanStats(
      files.stats,
      range,
      (record) => records.push(record),
      this.#pace(null, Number.POSITIVE_INFINITY),
    );
    this.#loaded.set(files, records.reverse());
  }

  #saveStats(): void {
    for (const { files, ...record } of this.#unsaved.values()) {
      if (files.isDeleted) continue;
      this.#writer.append(files, files.stats, record.interval.atMs, fieldsOfStats(record));
      this.#deps.exporter?.addStats(files, this.#versionOf(record.taskId) ?? 0, record.interval);
    }
    this.#unsaved.clear();
  }

  #versionOf(taskId: string): number | undefined {
    const { stateStore } = this.#deps;
    const task = stateStore.task(taskId);
    return task && stateStore.versionsOf(task.name, tenantOf(task)).find(({ id }) => id === taskId)?.version;
  }

  #pace(tenant: string | null, withinMs: number): ScanPace {
    const { clock } = this.#deps;
    const endMs = clock.monotonicMs() + withinMs;
    return { run: (steps) => this.#pacer.run(tenant, steps), isOverdue: () => clock.monotonicMs() >= endMs };
  }
}
