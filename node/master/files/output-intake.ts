/**
 * Moves the output files and the return value of an attempt from its worker to a quorum, before the result commits.
 */
import type { BlobShelf } from '../../../protocols/blob/index.ts';
import type { AttemptResult } from '../../../protocols/schema/attempt.ts';
import type { BlobRef } from '../../../protocols/schema/files.ts';
import { MAX_VALUE_BYTES } from '../../../protocols/schema/function.ts';
import { type Answer, fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { Run, RunSpec } from '../../../protocols/schema/run.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { NodeId } from '../../consensus/types.ts';
import type { Clock } from '../../lib/ports.ts';
import type { Mesh } from '../../mesh/types.ts';
import type { FileService, FileServiceOptions } from './file-service.ts';
import { isBelow } from './run-inputs.ts';

/** After this long, a transfer that keeps failing, as on a full disk, fails the run. */
const RETRY_FOR_MS = 120_000;

export interface OutputIntakeDependencies {
  readonly shelf: Pick<BlobShelf, 'open'>;
  readonly mesh: Pick<Mesh, 'fetchBlob'>;
  readonly replicate: (sha256: string) => Promise<Answer<void>>;
  readonly files: Pick<FileService, 'reserve'>;
  readonly clock: Clock;
}

export interface IntakeFailure {
  /** False: the worker should send its report again. */
  readonly isFinal: boolean;
  readonly message: string;
}

export class OutputIntake {
  readonly #options: FileServiceOptions;
  readonly #deps: OutputIntakeDependencies;
  /** Keyed by the record, which the next attempt replaces. */
  readonly #failingSinceMs = new WeakMap<Run, number>();

  constructor(options: FileServiceOptions, dependencies: OutputIntakeDependencies) {
    this.#options = options;
    this.#deps = dependencies;
  }

  /** On success, dispose of the quota reservation after the result is committed. */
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
    for (const blob of value !== undefined && 'sha256' in value ? [value, ...files] : files) {
      const message = await this.#transfer(worker, blob);
      if (message === null) continue;
      const nowMs = this.#deps.clock.monotonicMs();
      const sinceMs = this.#failingSinceMs.get(run) ?? nowMs;
      this.#failingSinceMs.set(run, sinceMs);
      return fail({ isFinal: nowMs - sinceMs >= RETRY_FOR_MS, message });
    }
    return succeed(stack.move());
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

  /** Null once a quorum has the blob, otherwise the reason. */
  async #transfer(worker: NodeId, { sha256, size }: BlobRef): Promise<string | null> {
    const { shelf, mesh, replicate } = this.#deps;
    let local = await shelf.open(sha256);
    if (local === null) {
      const fetched = await mesh.fetchBlob(worker, sha256, size);
      if (!fetched.ok) return fetched.error.message;
      local = await shelf.open(sha256);
    }
    local?.content.destroy();
    if (local?.size !== size) return `blob ${sha256} does not have the reported ${size} bytes`;
    const replicated = await replicate(sha256);
    return replicated.ok ? null : replicated.error.message;
  }
}
