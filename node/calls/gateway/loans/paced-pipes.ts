/**
 * A gateway's ends of the pipes of one process. They are read in the turns of the function's account.
 *
 * A call's output must be delivered before its response. Reading the log pipes after every call nearly always finds
 * nothing, and took a fifth of a gateway's time. Where calls are frequent, a response is instead held until the event
 * loop has polled once more. The handler wrote its output first, so that poll reports whatever is left of it.
 */

import type { OutputStream } from '../../../../protocols/schema/attempt.ts';
import { FIRST_SLICE_BYTES, MAX_SLICE_BYTES, PacedReader } from '../../../base/lib/paced-reader.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import type { MeteredPace, Pace } from '../../../base/lib/turns.ts';
import type { ResidentPipes } from '../../../worker/exec/resident/pipes.ts';
import type { ProcessListener } from '../../../worker/process/process-port.ts';

export interface PipeReader {
  readonly session: ProcessListener & { readonly sliceBytes: number };
  readonly pace: Pace & Pick<MeteredPace, 'afterPoll'>;
  /** Whether responses may wait for the next poll. */
  readonly mayDelay: () => boolean;
}

export interface LentPipes {
  send(frame: Buffer): void;
  drainOutput(): void;
  /** Delivers the remaining data, and returns the number of bytes that the process did not read. */
  close(mayReuse: boolean): number;
}

export class PacedPipes implements LentPipes {
  readonly #pipes: ResidentPipes;
  readonly #responses: PacedReader;
  readonly #outputs: Readonly<Record<OutputStream, PacedReader>>;
  readonly #onRest: () => void;
  /** Null while the pipes rest. */
  #reader: PipeReader | null = null;
  /** Whether the loop has polled since the response that is being delivered was read. */
  #hasPolled = false;

  constructor(
    open: (listener: ProcessListener) => ResidentPipes,
    onRest: () => void,
    clock: Pick<Clock, 'soon'>,
  ) {
    this.#onRest = onRest;
    const pipes = open({
      onResponse: (bytes) => this.#responses.push(bytes, true),
      onOutput: (stream, bytes) => this.#outputs[stream].push(bytes, true),
    });
    this.#pipes = pipes;
    const pace: Pace = {
      mayRun: () => this.#reader?.pace.mayRun() ?? true,
      later: (job) => (this.#reader === null ? clock.soon(job) : this.#reader.pace.later(job)),
    };
    const deliver = (job: () => void): void => {
      this.#hasPolled = true;
      job();
      this.#hasPolled = false;
    };
    const getReader = (): PipeReader | null => this.#reader;
    this.#responses = new PacedReader(pipes.sources.responses, {
      pace: {
        mayRun: () => pace.mayRun() && !this.#reader?.mayDelay(),
        later: (job) => {
          if (this.#reader?.mayDelay()) this.#reader.pace.afterPoll(() => deliver(job));
          else pace.later(job);
        },
      },
      get sliceBytes(): number {
        return getReader()?.session.sliceBytes ?? FIRST_SLICE_BYTES;
      },
      consume: (bytes) => this.#reader?.session.onResponse(bytes),
    });
    const outputOf = (stream: OutputStream): PacedReader =>
      new PacedReader(pipes.sources[stream], {
        pace,
        sliceBytes: MAX_SLICE_BYTES,
        consume: (bytes) => this.#reader?.session.onOutput(stream, bytes),
      });
    this.#outputs = { stdout: outputOf('stdout'), stderr: outputOf('stderr') };
  }

  wake(reader: PipeReader): void {
    this.#reader = reader;
    this.#pipes.takeBack();
  }

  send(frame: Buffer): void {
    this.#pipes.send(frame);
  }

  drainOutput(): void {
    if (this.#hasPolled) this.#pipes.drainUnpolledOutput();
    else this.#pipes.drainOutput();
    this.#outputs.stdout.flush();
    this.#outputs.stderr.flush();
  }

  /** A process that has answered all its calls has read them, so its pipes need no check. */
  close(mayReuse: boolean): number {
    const isResting = mayReuse && this.#responses.waitingBytes === 0 && this.#pipes.lend() !== null;
    const unreadBytes = isResting ? 0 : this.#pipes.close();
    for (const reader of [this.#outputs.stdout, this.#outputs.stderr, this.#responses]) reader.flush();
    this.#reader = null;
    if (isResting) this.#onRest();
    return unreadBytes;
  }

  closeIfResting(): void {
    if (this.#reader === null) this.#pipes.close();
  }
}
