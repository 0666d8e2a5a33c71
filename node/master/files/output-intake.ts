/**
 * Moves the output files and the return value of an attempt from its node to a quorum, before the result commits.
 */

import type { BlobTransferStore } from '../../../protocols/blob/index.ts';
import type { AttemptResult } from '../../../protocols/schema/attempt.ts';
import { QUORUM } from '../../../protocols/schema/blob-storage.ts';
import type { BlobRef } from '../../../protocols/schema/files.ts';
import { MAX_VALUE_BYTES } from '../../../protocols/schema/function.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { Run, RunSpec } from '../../../protocols/schema/run.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import type { Mesh } from '../../cluster/mesh/types.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { UNREFERENCED_MS } from '../../cluster/store/blobs/backend.ts';
import { FetchShares } from '../../cluster/store/blobs/fetch-shares.ts';
import { isBelow } from '../inputs/run-inputs.ts';
import type { FileService, FileServiceOptions } from './file-service.ts';
import type { Replicate } from './push-shares.ts';

/** A run fails once the transfer of its outputs has kept failing for this long, for example on a full disk. */
const RETRY_FOR_MS = 120_000;

export interface OutputIntakeDependencies {
  readonly blobStore: Pick<BlobTransferStore, 'open'>;
  readonly stateStore: Pick<StateStore, 'blobStorage' | 'tenants'>;
  /** Fetches a blob from wherever the cluster has it. */
  readonly ensureBlob: (sha256: string, size: number) => Promise<boolean>;
  readonly mesh: Pick<Mesh, 'fetchBlob'>;
  readonly replicate: Replicate;
  readonly files: Pick<FileService, 'reserve'>;
  readonly clock: Clock;
}

export interface IntakeFailure {
  /** False if the failure is temporary, and the node should send its report again. */
  readonly isFinal: boolean;
  readonly message: string;
}

export class OutputIntake {
  readonly #options: FileServiceOptions;
  readonly #deps: OutputIntakeDependencies;
  readonly #fetches: FetchShares;
  /**
   * When each transfer began to fail. The key is the run's record, so a new attempt, which gets a new record, starts
   * afresh.
   */
  readonly #failingSinceMs = new WeakMap<Run, number>();

  constructor(options: FileServiceOptions, dependencies: OutputIntakeDependencies) {
    this.#options = options;
    this.#deps = dependencies;
    this.#fetches = new FetchShares(dependencies.stateStore);
  }

  /**
   * Transfers an attempt's blobs. Returns a quota reservation, which the caller disposes of after committing the
   * result.
   */
  async take(
    run: Run,
    worker: NodeId,
    result: Pick<AttemptResult, 'files' | 'value'>,
  ): Promise<Outcome<Disposable | null, IntakeFailure>> {
    const { files = [], value } = result;
    const invalid = this.#whyInvalid(run.spec, result);
    if (invalid !== null) return fail({ isFinal: true, message: invalid });
    const reserved = files.length === 0 ? succeed(null) : this.#deps.files.reserve(tenantOf(run.spec), files);
    if (!reserved.ok) return fail({ isFinal: true, message: reserved.error.message });
    using stack = new DisposableStack();
    stack.use(reserved.value);
    const blobs = value !== undefined && 'sha256' in value ? [value, ...files] : files;
    const { clock } = this.#deps;
    for (;;) {
      const begunAtMs = clock.monotonicMs();
      for (const blob of blobs) {
        const failure = await this.#transfer(run, worker, blob);
        if (failure !== null) return fail(failure);
      }
      // After a very slow transfer, garbage collection could soon delete the first blobs, so their grace period is
      // renewed.
      if (clock.monotonicMs() - begunAtMs < UNREFERENCED_MS / 2) return succeed(stack.move());
    }
  }

  #whyInvalid(
    { outputs = [] }: RunSpec,
    { files = [], value }: Pick<AttemptResult, 'files' | 'value'>,
  ): string | null {
    const { maxFileBytes } = this.#options;
    for (const { name, size } of files) {
      if (!outputs.some((output) => isBelow(name, output))) return `${name} is not a declared output`;
      if (size > maxFileBytes) return `${name} has ${size} bytes, and --max-file-bytes is ${maxFileBytes}`;
    }
    const isTooLarge = value !== undefined && 'size' in value && value.size > MAX_VALUE_BYTES;
    return isTooLarge ? `the return value exceeds ${MAX_VALUE_BYTES} bytes` : null;
  }

  /** Transfers one blob. Returns null once the blob is durable, or else the failure. */
  async #transfer(run: Run, worker: NodeId, blob: BlobRef): Promise<IntakeFailure | null> {
    const problem = await this.#fetches.take(
      () => tenantOf(run.spec),
      () => this.#fetch(worker, blob),
    );
    if (problem !== null) return this.#failure(run, problem);
    const replicated = await this.#deps.replicate(blob.sha256, {
      tenant: tenantOf(run.spec),
      size: blob.size,
    });
    if (replicated.ok) return null;
    const { message } = replicated.error;
    if (this.#deps.stateStore.blobStorage.current === QUORUM) return this.#failure(run, message);
    // A bucket outage never fails the run. The result waits on the run's node for as long as the bucket is down.
    this.#failingSinceMs.delete(run);
    return { isFinal: false, message };
  }

  /** Fetches a blob. Returns null once the blob is on this node, or else the reason for the failure. */
  async #fetch(worker: NodeId, { sha256, size }: BlobRef): Promise<string | null> {
    const { blobStore, mesh, ensureBlob } = this.#deps;
    let local = await blobStore.open(sha256);
    if (local === null) {
      const fetched = await mesh.fetchBlob(worker, sha256, size);
      // The node may have evicted its copy because another run committed the same content, so try the cluster's
      // copy.
      if (!fetched.ok && !(await ensureBlob(sha256, size))) return fetched.error.message;
      local = await blobStore.open(sha256);
    }
    local?.content.destroy();
    return local?.size === size ? null : `blob ${sha256} does not have the reported ${size} bytes`;
  }

  #failure(run: Run, message: string): IntakeFailure {
    const nowMs = this.#deps.clock.monotonicMs();
    const sinceMs = this.#failingSinceMs.get(run) ?? nowMs;
    this.#failingSinceMs.set(run, sinceMs);
    return { isFinal: nowMs - sinceMs >= RETRY_FOR_MS, message };
  }
}
