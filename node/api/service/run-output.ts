/**
 * Streams a run's stdout or stderr: from its worker while it runs, and from the stored result once it has finished.
 */

import { Readable } from 'node:stream';
import type { BlobTransferStore } from '../../../protocols/blob/index.ts';
import { type Answer, notFound, succeed } from '../../../protocols/schema/outcome.ts';
import { isTerminal, type Output, type Run } from '../../../protocols/schema/run.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { readWhole } from '../../base/lib/read-whole.ts';
import type { Consensus } from '../../cluster/consensus/types.ts';
import type { Mesh } from '../../cluster/mesh/types.ts';
import type { RunHistory } from '../../cluster/store/history/run-history.ts';

const POLL_MS = 200;

/** A chunk of a run's output, with its position. */
export type OutputChunk = Uint8Array & { readonly attempt: number; readonly position: number };

export interface RunOutputDependencies {
  readonly history: Pick<RunHistory, 'run'>;
  readonly call: Mesh['call'];
  readonly consensus: Pick<Consensus<unknown>, 'status'>;
  readonly read: (output: Output, tenant: string) => Promise<Uint8Array | null>;
  readonly clock: Clock;
}

export class RunOutput {
  readonly #deps: RunOutputDependencies;

  constructor(dependencies: RunOutputDependencies) {
    this.#deps = dependencies;
  }

  /** Returns what a run has written to one stream so far. With `follow`, it continues until the run has finished. */
  async open(
    id: string,
    stream: 'stdout' | 'stderr',
    options: { readonly follow: boolean; readonly signal: AbortSignal },
  ): Promise<Answer<Readable>> {
    if (!(await this.#deps.history.run(id))) return notFound(`there is no run ${id}`);
    return succeed(Readable.from(this.#chunks(id, stream, options)));
  }

  async *#chunks(
    id: string,
    stream: 'stdout' | 'stderr',
    options: { readonly follow: boolean; readonly signal: AbortSignal },
  ): AsyncGenerator<OutputChunk> {
    let attempt = 0;
    let offset = 0;
    while (!options.signal.aborted) {
      const run = await this.#deps.history.run(id);
      if (!run) throw new Error(`run ${id} expired while its output was being read`);
      // Send the rest of the failed attempt's output, because its last lines usually show the cause.
      const ended = run.earlierAttempts?.find((each) => each.attempt === attempt)?.result?.[stream];
      const tail = ended && ended.size > offset ? await this.#deps.read(ended, tenantOf(run.spec)) : null;
      if (tail) {
        yield Object.assign(tail.subarray(offset), { attempt, position: offset });
        offset = tail.byteLength;
      }
      // A new attempt starts at offset 0. The earlier attempt's output has already been sent.
      if ((run.assignment?.attempt ?? 0) !== attempt) offset = 0;
      attempt = run.assignment?.attempt ?? 0;
      if (isTerminal(run)) {
        const rest = run.result && (await this.#deps.read(run.result[stream], tenantOf(run.spec)));
        if (run.result && rest === null) throw new Error(`no reachable node has the output of run ${id}`);
        if (rest && rest.byteLength > offset)
          yield Object.assign(rest.subarray(offset), { attempt, position: offset });
        return;
      }
      const bytes = await this.#readLive(run, stream, offset);
      if (bytes.byteLength > 0) yield Object.assign(bytes.subarray(), { attempt, position: offset });
      offset += bytes.byteLength;
      if (bytes.byteLength === 0) {
        if (!options.follow) return;
        await pause(this.#deps.clock, POLL_MS, options.signal);
      }
    }
  }

  async #readLive(run: Run, stream: 'stdout' | 'stderr', offset: number): Promise<Uint8Array> {
    const { assignment } = run;
    if (!assignment) return new Uint8Array();
    const request = {
      type: 'output',
      runId: run.spec.id,
      attempt: assignment.attempt,
      stream,
      offset,
      masterTerm: this.#deps.consensus.status().term,
    } as const;
    const answer = await this.#deps.call(assignment.node, request);
    return answer.ok && answer.value.type === 'output' ? answer.value.bytes : new Uint8Array();
  }
}

/** Reads a stored output, or returns null if its blob is unavailable. `fetch` copies a blob into the local store. */
export async function readOutput(
  output: Output,
  blobStore: Pick<BlobTransferStore, 'open'>,
  fetch: (sha256: string) => Promise<boolean>,
): Promise<Uint8Array | null> {
  if (output.kind === 'inline') return Buffer.from(output.data, output.encoding);
  const opened =
    (await blobStore.open(output.sha256)) ??
    ((await fetch(output.sha256)) ? await blobStore.open(output.sha256) : null);
  return opened && (await readWhole(opened.content));
}
