/**
 * Links the failed requests of one web server's process to its output. A server does not say which request a line
 * belongs to, and may write a traceback before or after its response. The output from around the response is therefore
 * repeated under the request's id, with a heading that says whether other requests can have caused it.
 */
import type { Clock } from '../../base/lib/ports.ts';
import type { FailedRequest, LogChunk } from './types.ts';

/** How long after a response its output is expected. */
export const LATE_OUTPUT_MS = 500;
/** The characters that are retained of each stream. */
const RETAINED_CHARS = 256 * 1024;
/** The characters that are repeated for one request. Tracebacks are usually in stderr, and access logs in stdout. */
export const REPEATED_CHARS = { stdout: 8 * 1024, stderr: 24 * 1024 };
/** Bounds the repeated output, because overlapping failures would each repeat the output of all others. */
export const CHARS_PER_SECOND = 512 * 1024;

export const HEADINGS = {
  alone: '[the server wrote this during the request or just after it, and had no other request]\n',
  shared:
    '[the server wrote this during the request or just after it, but it may belong to other requests]\n',
  omitted: "[too many requests failed to repeat the server's output for each; select the log by time]\n",
};

interface Piece {
  readonly atMs: number;
  readonly text: string;
}

/** Returns the output since the request that is nearest in time to its end, in its original order. */
function nearest(pieces: readonly Piece[], { sentAtMs, endedAtMs }: FailedRequest, chars: number): string {
  let to = pieces.findLastIndex(({ atMs }) => atMs <= endedAtMs) + 1;
  let from = to;
  let text = '';
  while (text.length < chars) {
    const before = pieces[from - 1];
    const after = pieces[to];
    const beforeMs = before && before.atMs >= sentAtMs ? endedAtMs - before.atMs : Number.POSITIVE_INFINITY;
    if (after && after.atMs - endedAtMs < beforeMs) {
      text += after.text.slice(0, chars - text.length);
      to += 1;
    } else if (before && Number.isFinite(beforeMs)) {
      text = before.text.slice(text.length - chars) + text;
      from -= 1;
    } else break;
  }
  return text;
}

export class ServerLog {
  readonly #onLog: (chunk: LogChunk) => void;
  readonly #clock: Pick<Clock, 'nowMs' | 'after'>;
  readonly #recent = {
    stdout: { pieces: [] as Piece[], chars: 0 },
    stderr: { pieces: [] as Piece[], chars: 0 },
  };
  readonly #uses = { begun: 0, open: 0, endedAtMs: Number.NEGATIVE_INFINITY };
  #repeated = { chars: 0, untilMs: 0 };

  constructor(onLog: (chunk: LogChunk) => void, clock: Pick<Clock, 'nowMs' | 'after'>) {
    this.#onLog = onLog;
    this.#clock = clock;
  }

  /** Logs output that belongs to no particular call. */
  readonly write = (chunk: LogChunk): void => {
    this.#onLog(chunk);
    const recent = this.#recent[chunk.stream === 'stdout' ? 'stdout' : 'stderr'];
    recent.pieces.push({ atMs: this.#clock.nowMs(), text: chunk.text });
    recent.chars += chunk.text.length;
    if (recent.chars <= RETAINED_CHARS) return;
    // Drop the older half at once, so that a write takes constant time on average.
    for (const { text } of recent.pieces.splice(0, recent.pieces.length >> 1)) recent.chars -= text.length;
  };

  /** Counts a call or a loan, until the returned function is called with the id of the call if it has failed. */
  begin(): (failedId: string | null) => void {
    const uses = this.#uses;
    const sentAtMs = this.#clock.nowMs();
    const isFirst = uses.open++ === 0 && sentAtMs - uses.endedAtMs >= LATE_OUTPUT_MS;
    const begun = ++uses.begun;
    return (requestId) => {
      uses.open -= 1;
      uses.endedAtMs = this.#clock.nowMs();
      if (requestId !== null)
        this.link({ requestId, sentAtMs, endedAtMs: uses.endedAtMs }, () => isFirst && uses.begun === begun);
    };
  }

  /** Repeats the output for a failed request, once its late output has had time to arrive. */
  link(request: FailedRequest, wasAlone = (): boolean => false): void {
    const { requestId, sentAtMs } = request;
    this.#clock.after(LATE_OUTPUT_MS, () => {
      const nowMs = this.#clock.nowMs();
      if (nowMs >= this.#repeated.untilMs) this.#repeated = { chars: 0, untilMs: nowMs + 1000 };
      for (const stream of ['stderr', 'stdout'] as const) {
        const { pieces } = this.#recent[stream];
        if ((pieces.at(-1)?.atMs ?? Number.NEGATIVE_INFINITY) < sentAtMs) continue;
        if (this.#repeated.chars >= CHARS_PER_SECOND)
          return this.#onLog({ requestId, stream, text: HEADINGS.omitted });
        const text = nearest(pieces, request, REPEATED_CHARS[stream]);
        this.#repeated.chars += text.length;
        this.#onLog({ requestId, stream, text: HEADINGS[wasAlone() ? 'alone' : 'shared'] + text });
      }
    });
  }
}
