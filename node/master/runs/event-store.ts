/** Stores the events that are too large for the log as blobs, and reads the event of any run. */
import { Readable } from 'node:stream';
import type { WritableBlobStore } from '../../../protocols/blob/index.ts';
import { MAX_RUN_EVENT_BYTES } from '../../../protocols/schema/async-event.ts';
import { MAX_PARAMETERS_BYTES } from '../../../protocols/schema/fields.ts';
import type { BlobRef } from '../../../protocols/schema/files.ts';
import { type Answer, fail, succeed } from '../../../protocols/schema/outcome.ts';
import type { Output, RunSpec } from '../../../protocols/schema/run.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { DiskShares } from '../files/disk-shares.ts';
import { type FileService, refuseUpload } from '../files/file-service.ts';
import type { Replicate } from '../files/push-shares.ts';
import type { SubmitRequest } from '../requests.ts';

/** A destination's record holds the event and the result. */
export const MAX_RECORD_BYTES = 2 * MAX_RUN_EVENT_BYTES;

/** A plain program's event can be part of its arguments, so it always travels with the run. */
export function eventLimitOf(
  { deployment }: Task,
  { asyncEvent }: Pick<SubmitRequest, 'asyncEvent'>,
): number {
  if (!deployment?.handler) return MAX_PARAMETERS_BYTES;
  return asyncEvent?.hops ? MAX_RECORD_BYTES : MAX_RUN_EVENT_BYTES;
}

export interface EventStoreDependencies {
  readonly blobStore: Pick<WritableBlobStore, 'ingest'>;
  readonly replicate: Replicate;
  readonly diskShares?: DiskShares;
  readonly reserve: FileService['reserve'];
  /** Returns null if no reachable node has the output. */
  readonly readOutput: (output: Output) => Promise<Uint8Array | null>;
}

export class EventStore {
  readonly #deps: EventStoreDependencies;

  constructor(dependencies: EventStoreDependencies) {
    this.#deps = dependencies;
  }

  /** Calls `admit` with a spec that fits into the log, once a large event is on disk at a quorum. */
  async admit<T>(spec: RunSpec, admit: (spec: RunSpec) => Promise<Answer<T>>): Promise<Answer<T>> {
    if (spec.parameters === null || Buffer.byteLength(spec.parameters) <= MAX_PARAMETERS_BYTES)
      return admit(spec);
    const { blobStore, reserve, replicate } = this.#deps;
    const bytes = Buffer.from(spec.parameters);
    const store = this.#deps.diskShares?.storeOf(tenantOf(spec)) ?? blobStore;
    const stored = await store.ingest(Readable.from([bytes]), bytes.length);
    if (!stored.ok) return refuseUpload(stored.error);
    const { sha256, size } = stored.value;
    const reserved = reserve(tenantOf(spec), [{ sha256, size }]);
    // The events of unfinished runs count too, so there may be room soon.
    if (!reserved.ok) return fail({ ...reserved.error, retryAfterSeconds: 1 });
    using _reservation = reserved.value;
    const replicated = await replicate(sha256, { tenant: tenantOf(spec), size });
    if (!replicated.ok) return replicated;
    const droppedParameters = { bytes: size, sha256 };
    return await admit({ ...spec, parameters: null, droppedParameters, eventBlob: { sha256, size } });
  }

  /** The value is null if the run has no event. */
  async read({ parameters, eventBlob }: RunSpec): Promise<Answer<string | null>> {
    return eventBlob === undefined ? succeed(parameters) : this.readBlob(eventBlob);
  }

  async readBlob(blob: BlobRef): Promise<Answer<string>> {
    const bytes = await this.#deps.readOutput({ ...blob, kind: 'blob', truncated: false });
    return bytes === null
      ? fail({
          code: 'UNAVAILABLE',
          message: `no reachable node has the file ${blob.sha256}; try again later`,
        })
      : succeed(Buffer.from(bytes).toString());
  }
}
