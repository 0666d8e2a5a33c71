/** Uploaded input files and the output files of runs: quota, replication to a quorum, expiry and deletion. */

import type { IngestFailure, WritableBlobStore } from '../../../protocols/blob/index.ts';
import { type BlobRef, type StoredFile, UPLOAD_RETENTION_MS } from '../../../protocols/schema/files.ts';
import { type Answer, fail, succeed } from '../../../protocols/schema/outcome.ts';
import { isWithin, lineageOf } from '../../../protocols/schema/tenant.ts';
import { PeriodicService } from '../../base/lib/periodic.ts';
import { certainMs } from '../../base/lib/ports.ts';
import type { RunHistory } from '../../cluster/store/history/run-history.ts';
import { overQuota } from '../access/storage-quota.ts';
import { isTenant, unknownTenant, watchDeletion } from '../access/tenants.ts';
import type { ArchiveWriter } from '../archive/writer.ts';
import type { ServiceDependencies } from '../cluster/feature-level.ts';
import { unavailable } from '../propose.ts';
import type { DiskShares } from './disk-shares.ts';
import type { Replicate } from './push-shares.ts';

const EXPIRY_PERIOD_MS = 600_000;
/** The number of uploads is limited, because every node holds a row for each upload in memory. */
export const MAX_UPLOADS = 50_000;

export interface FileServiceOptions {
  readonly maxFileBytes: number;
}

export interface FileServiceDependencies extends ServiceDependencies {
  readonly history: Pick<RunHistory, 'run'>;
  readonly writer: Pick<ArchiveWriter, 'deleteOutputs'>;
  readonly blobStore: WritableBlobStore;
  readonly replicate: Replicate;
  readonly diskShares?: DiskShares;
}

interface Reservation {
  readonly tenant: string;
  readonly files: readonly BlobRef[];
}

export class FileService extends PeriodicService {
  readonly #options: FileServiceOptions;
  readonly #deps: FileServiceDependencies;
  readonly #reservations = new Set<Reservation>();

  constructor(options: FileServiceOptions, dependencies: FileServiceDependencies) {
    super(dependencies.clock, EXPIRY_PERIOD_MS);
    this.#options = options;
    this.#deps = dependencies;
  }

  /**
   * Stores an uploaded file, and resolves once a quorum has it on disk. Uploading the same content again renews its
   * lifetime.
   */
  async upload(tenant: string, content: AsyncIterable<Uint8Array>): Promise<Answer<StoredFile>> {
    const { stateStore, blobStore, replicate, propose, clock } = this.#deps;
    if (!isTenant(stateStore, tenant)) return unknownTenant(tenant);
    const isDeleted = watchDeletion(stateStore, tenant);
    if (stateStore.files.all().filter((file) => file.tenant === tenant).length >= MAX_UPLOADS) {
      const message = `${tenant} has reached the limit of ${MAX_UPLOADS} uploaded files: delete some, or wait until they expire`;
      return fail({ code: 'CONFLICT', message });
    }
    const { maxFileBytes } = this.#options;
    const quotas = lineageOf(tenant).flatMap(
      (name) => stateStore.tenants.get(name)?.limits.storedBytes ?? [],
    );
    const limit = Math.min(maxFileBytes, ...quotas);
    const store = this.#deps.diskShares?.storeOf(tenant) ?? blobStore;
    const stored = await store.ingest(content, limit);
    if (!stored.ok) {
      if (stored.error.code !== 'TOO_LARGE') return refuseUpload(stored.error);
      const source = limit < maxFileBytes ? `the storage quota of ${tenant}` : '--max-file-bytes';
      return fail({
        code: 'TOO_LARGE',
        message: `the file exceeds ${source} (${limit} bytes); send a smaller file, or raise that limit`,
      });
    }
    const { sha256, size } = stored.value;
    const reserved = this.reserve(tenant, [{ sha256, size }]);
    if (!reserved.ok) return reserved;
    using _reservation = reserved.value;
    const replicated = await replicate(sha256, { tenant, size });
    if (!replicated.ok) return replicated;
    if (isDeleted()) return unknownTenant(tenant);
    const file = { tenant, sha256, size, uploadedAtMs: clock.nowMs() };
    const outcome = await propose({ type: 'file-put', file });
    return outcome.ok ? succeed(file) : unavailable(outcome.error);
  }

  /**
   * Counts files against the quota until they are committed, so that concurrent writers cannot exceed the quota
   * together.
   */
  reserve(tenant: string, files: readonly BlobRef[]): Answer<Disposable> {
    const message = overQuota(this.#deps.stateStore, tenant, (name) => ({
      files: [
        ...files,
        ...[...this.#reservations].flatMap((each) => (isWithin(each.tenant, name) ? each.files : [])),
      ],
    }));
    if (message !== null) return fail({ code: 'TOO_LARGE', message });
    const full = this.#deps.diskShares?.admit(tenant, files);
    if (full) return refuseUpload({ code: 'DISK', message: full });
    const reservation = { tenant, files };
    this.#reservations.add(reservation);
    return succeed({ [Symbol.dispose]: () => void this.#reservations.delete(reservation) });
  }

  /** Deletes an upload. Runs that already have the file as an input retain the file until they finish. */
  async delete(tenant: string, sha256: string): Promise<Answer<void>> {
    if (this.#deps.stateStore.files.get({ tenant, sha256 }) === undefined)
      return fail({ code: 'NOT_FOUND', message: `${tenant} has no uploaded file ${sha256}` });
    const outcome = await this.#deps.propose({ type: 'file-delete', tenant, sha256 });
    return outcome.ok ? succeed(undefined) : unavailable(outcome.error);
  }

  async deleteOutputs(runId: string): Promise<Answer<void>> {
    const { stateStore, history, writer } = this.#deps;
    const run = await history.run(runId);
    if (run?.result?.files === undefined)
      return fail({ code: 'NOT_FOUND', message: `run ${runId} has no output files` });
    const consumer = stateStore
      .activeRuns()
      .find(({ spec }) => spec.inputs?.some((input) => 'runId' in input && input.runId === runId));
    if (consumer !== undefined) {
      const message = `run ${consumer.spec.id} still needs the outputs of run ${runId}: wait for it or cancel it`;
      return fail({ code: 'CONFLICT', message });
    }
    const deleted = await writer.deleteOutputs(runId);
    // If the run's speculative attempt won, that attempt's record lists the same output files, so delete them there
    // too.
    return deleted.ok && run.rival ? writer.deleteOutputs(run.rival.runId) : deleted;
  }

  protected tick(): void {
    const { stateStore, propose, clock } = this.#deps;
    const uploadedBeforeMs = certainMs(clock) - UPLOAD_RETENTION_MS;
    if (
      stateStore.files
        .all()
        .some((file) => file.uploadedAtMs < uploadedBeforeMs && !stateStore.arrays.needsFile(file))
    )
      void propose({ type: 'files-expire', uploadedBeforeMs });
  }
}

export function refuseUpload({ code, message }: IngestFailure): Answer<never> {
  if (code === 'DISK') return fail({ code: 'DISK_FULL', message, retryAfterSeconds: 30 });
  if (code !== 'TOO_LARGE') return fail({ code: 'BAD_REQUEST', message });
  return fail({
    code,
    message: `${message}; send a smaller file, or raise --max-upload-bytes on the master`,
  });
}
