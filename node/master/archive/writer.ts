/**
 * Changes the run archive, one operation at a time. It guarantees that the parents of every unfinished run, and of
 * every submission in progress, are in memory, so that scheduling and dispatch never wait for the disk.
 * Tenants' requests and the archiver take turns. A segment is pushed outside its tenant's share, because a wait there
 * would stop them all.
 */

import { Readable } from 'node:stream';
import type { WritableBlobStore } from '../../../protocols/blob/index.ts';
import { MAX_SEGMENT_RUNS, type Segment } from '../../../protocols/schema/archive.ts';
import type { Command } from '../../../protocols/schema/command.ts';
import { type Answer, fail, succeed } from '../../../protocols/schema/outcome.ts';
import { type Run, type RunSpec, runsBefore } from '../../../protocols/schema/run.ts';
import { isWithin, tenantOf } from '../../../protocols/schema/tenant.ts';
import { NO_TENANT, TenantMutex } from '../../base/lib/tenant-shares.ts';
import { revisionsOf, withoutFiles } from '../../cluster/state/archive.ts';
import { hasHash, hashOf } from '../../cluster/state/hash-list.ts';
import { withoutFailedEvent } from '../../cluster/state/inputs.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { asUnavailable, expiredRun } from '../../cluster/store/history/lookup.ts';
import type { RunHistory } from '../../cluster/store/history/run-history.ts';
import { describeSegment, encodeSegment } from '../../cluster/store/history/segment.ts';
import type { InputRequest } from '../inputs/run-inputs.ts';
import { type Propose, unavailable } from '../propose.ts';

const PINS_AT_ONCE = 50;
const DONE = succeed(undefined);

export interface ArchiveWriterDependencies {
  readonly stateStore: StateStore;
  readonly history: RunHistory;
  readonly blobStore: Pick<WritableBlobStore, 'ingest'>;
  readonly replicate: (sha256: string) => Promise<Answer<void>>;
  readonly propose: Propose;
}

export interface Edit {
  readonly tenant: string;
  /** Runs that leave the run table. */
  readonly evict?: readonly Run[];
  readonly replace?: Segment;
  /** The content of the new segment. */
  readonly store?: readonly Run[];
  readonly expired?: Uint8Array;
}

export type Dependent = Pick<RunSpec, 'after'> & { readonly inputs?: readonly InputRequest[] };

const parentsOf = ({ after, inputs = [] }: Dependent): readonly string[] => [
  ...runsBefore(after),
  ...inputs.flatMap((input) => ('runId' in input ? input.runId : [])),
];

export class ArchiveWriter {
  readonly #deps: ArchiveWriterDependencies;
  /** The ids of the parent runs of each submission in progress. */
  readonly #held = new Set<readonly string[]>();
  readonly #queue = new TenantMutex();
  #lastProposal: Promise<unknown> = Promise.resolve();
  #isStopped = false;

  constructor(dependencies: ArchiveWriterDependencies) {
    this.#deps = dependencies;
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Calls `plan` after all earlier edits, and commits its edit. The value is false if `plan` returned null. */
  edit(plan: () => Promise<Edit | null>): Promise<Answer<boolean>> {
    return this.#enqueue(NO_TENANT, async () => {
      const edit = await plan();
      const committed = edit === null ? DONE : await this.#commit(edit);
      return committed.ok ? succeed(edit !== null) : committed;
    });
  }

  /**
   * Keeps a request's parent runs in memory until the result is disposed. The caller must reject parents that are
   * unknown or belong to another tenant.
   */
  async holdParents(
    request: Dependent & { readonly within?: string | null },
  ): Promise<Answer<Disposable | null>> {
    const ids = [...new Set(parentsOf(request))];
    if (ids.length === 0) return succeed(null);
    using hold = new DisposableStack();
    this.#held.add(ids);
    hold.defer(() => this.#held.delete(ids));
    // An archive command that was proposed before this call may still evict the parent runs, so wait for that command.
    await this.#lastProposal;
    const isMissing = (id: string): boolean => this.#deps.stateStore.run(id) === undefined;
    const pinned = ids.some(isMissing)
      ? await this.#enqueue(request.within ?? this.#ownerOf(ids), () =>
          this.#pin(ids.filter(isMissing), request.within ?? null),
        )
      : DONE;
    return pinned.ok ? succeed(hold.move()) : pinned;
  }

  unpinUnused(): Promise<Answer<void>> {
    return this.#enqueue(NO_TENANT, async () => {
      for (;;) {
        const pinned = Array.from(this.#deps.stateStore.pinnedRuns(), ({ spec }) => spec.id);
        const needed = this.#neededOf(pinned);
        const runIds = pinned.filter((id) => !needed.has(id)).slice(0, MAX_SEGMENT_RUNS);
        const outcome = runIds.length === 0 ? null : await this.#propose({ type: 'runs-unpin', runIds });
        if (!outcome?.ok) return outcome ?? DONE;
      }
    });
  }

  /** Deletes the output files of a run, in memory and in the archive. */
  deleteOutputs(runId: string): Promise<Answer<void>> {
    const { stateStore, history } = this.#deps;
    return this.#enqueue(this.#ownerOf([runId]), async () => {
      const hash = hashOf(runId);
      for (const replace of stateStore.archive.segments.filter(({ ids }) => hasHash(ids, hash))) {
        const runs = await history.segments.read(replace);
        const store = runs.map((run) => (run.spec.id === runId ? withoutFiles(run) : run));
        const committed = await this.#commit({ tenant: replace.tenant, replace, store });
        if (!committed.ok) return committed;
      }
      return stateStore.run(runId)?.result?.files ? this.#propose({ type: 'run-files-delete', runId }) : DONE;
    });
  }

  /** Takes runs off the list of failed events, in memory and in the archive. It takes up to MAX_LISTED_EVENTS ids. */
  removeFailedEvents(runIds: readonly string[]): Promise<Answer<void>> {
    const { stateStore, history } = this.#deps;
    const wanted = new Set(runIds);
    const isRemoved = (run: Run): boolean => run.isFailedEvent === true && wanted.has(run.spec.id);
    return this.#enqueue(this.#ownerOf(runIds), async () => {
      const hashes = runIds.map(hashOf);
      for (const replace of stateStore.archive.segments) {
        if (!replace.failedEvents || !hashes.some((hash) => hasHash(replace.ids, hash))) continue;
        const runs = await history.segments.read(replace);
        if (!runs.some(isRemoved)) continue;
        const store = runs.map((run) =>
          isRemoved(run) ? withoutFailedEvent(run, stateStore.deliveries.isPending(run)) : run,
        );
        const committed = await this.#commit({ tenant: replace.tenant, replace, store });
        if (!committed.ok) return committed;
      }
      const inMemory = runIds.filter((id) => stateStore.run(id)?.isFailedEvent);
      return inMemory.length === 0 ? DONE : this.#propose({ type: 'failed-events-remove', runIds: inMemory });
    });
  }

  async #pin(ids: readonly string[], within: string | null): Promise<Answer<void>> {
    const isVisible = (tenant: string): boolean => within === null || isWithin(tenant, within);
    const results = await this.#deps.history.findMany(ids);
    const expired = ids[results.findIndex((each) => each.status === 'expired' && isVisible(each.tenant))];
    if (expired !== undefined) return fail(expiredRun(expired));
    const runs = results.flatMap((each) =>
      each.status === 'found' && isVisible(tenantOf(each.run.spec)) ? each.run : [],
    );
    while (runs.length > 0) {
      const proposals = runs.splice(0, PINS_AT_ONCE).map((run) => this.#propose({ type: 'run-pin', run }));
      const failure = (await Promise.all(proposals)).find(({ ok }) => !ok);
      if (failure) return failure;
    }
    return DONE;
  }

  async #commit({
    tenant,
    evict = [],
    replace,
    store = [],
    expired = new Uint8Array(),
  }: Edit): Promise<Answer<void>> {
    const added = store.length === 0 ? succeed(null) : await this.#store(tenant, store);
    if (!added.ok) return added;
    const runIds = evict.map(({ spec }) => spec.id);
    return this.#propose({
      type: 'runs-archive',
      tenant,
      runIds,
      revisions: revisionsOf(evict),
      pin: [...this.#neededOf(runIds)],
      remove: replace?.sha256 ?? null,
      add: added.value,
      expired,
    });
  }

  async #store(tenant: string, runs: readonly Run[]): Promise<Answer<Segment>> {
    const bytes = await encodeSegment(runs);
    // Expiry and deletion have to work on a disk that is nearly full.
    const stored = await this.#deps.blobStore.ingest(Readable.from([bytes]), bytes.length, {
      mayUseReserve: true,
    });
    if (!stored.ok) return fail({ code: 'UNAVAILABLE', message: stored.error.message });
    const replicated = await this.#deps.replicate(stored.value.sha256);
    return replicated.ok ? succeed(describeSegment(stored.value, tenant, runs)) : replicated;
  }

  /**
   * Returns the run ids in `ids` that are parents of an unfinished run or of a submission in progress. The result is
   * valid only for a command that is proposed in the same turn of the event loop.
   */
  #neededOf(ids: readonly string[]): ReadonlySet<string> {
    if (ids.length === 0) return new Set();
    const parents = new Set([...this.#held].flat());
    for (const { spec } of this.#deps.stateStore.activeRuns())
      if (spec.after ?? spec.inputs) for (const id of parentsOf(spec)) parents.add(id);
    return parents.intersection(new Set(ids));
  }

  async #propose(command: Command): Promise<Answer<void>> {
    // This node may have become leader again. Its new archive writer may then hold submissions that this stopped
    // writer does not know about.
    if (this.#isStopped) return fail({ code: 'NO_MASTER', message: 'the master has changed; try again' });
    const proposal = this.#deps.propose(command);
    this.#lastProposal = proposal;
    const outcome = await proposal;
    if (!outcome.ok) return unavailable(outcome.error);
    return outcome.value.ok
      ? DONE
      : fail({ code: 'UNAVAILABLE', message: 'a run changed while it was being archived; try again' });
  }

  /** The tenant of the first run. */
  #ownerOf([runId = '']: readonly string[]): string {
    const { stateStore } = this.#deps;
    const hash = hashOf(runId);
    const owner =
      stateStore.run(runId)?.spec ?? stateStore.archive.segments.find(({ ids }) => hasHash(ids, hash));
    return tenantOf(owner ?? {});
  }

  #enqueue<T>(tenant: string, operation: () => Promise<Answer<T>>): Promise<Answer<T>> {
    return this.#queue.take(tenant, operation).catch(asUnavailable);
  }
}
