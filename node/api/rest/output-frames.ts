/**
 * The JSON lines format of a run's output, and its reader for the CLI and the dashboard. Raw bytes would not do: they
 * cannot carry a heartbeat, and a broken raw stream looks complete behind an HTTP/1.0 proxy. Pure; also runs in
 * browsers.
 */
export const FRAMES_TYPE = 'application/x-ndjson';

export type OutputFrame =
  | { readonly type: 'data'; readonly attempt: number; readonly offset: number; readonly base64: string }
  | { readonly type: 'heartbeat' }
  | { readonly type: 'end'; readonly truncated: boolean };

export const MAX_FRAME_BYTES = 48 * 1024;

/**
 * Reads a run's output across reconnections. Skips bytes that were already delivered, because each connection starts
 * again at the beginning of the current attempt.
 */
export class OutputReader {
  #attempt = 0;
  #delivered = 0;

  /**
   * Yields the new bytes of one response, and an empty chunk for each heartbeat.
   * @throws Error if the response ends early
   */
  async *read(body: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    const decoder = new TextDecoder();
    let partial = '';
    for await (const chunk of body) {
      const lines = (partial + decoder.decode(chunk, { stream: true })).split('\n');
      partial = lines.pop() ?? '';
      if (partial.length > 2 * MAX_FRAME_BYTES) throw new Error('an output frame is too long');
      for (const line of lines) {
        const frame: OutputFrame = JSON.parse(line);
        if (frame.type === 'end') return;
        if (frame.type !== 'data') yield new Uint8Array();
        else
          yield* this.#fresh(
            frame.attempt,
            frame.offset,
            Uint8Array.from(atob(frame.base64), (byte) => byte.charCodeAt(0)),
          );
      }
    }
    throw new Error('the output ended early');
  }

  *#fresh(attempt: number, offset: number, bytes: Uint8Array): Generator<Uint8Array> {
    if (attempt !== this.#attempt && this.#attempt !== 0) this.#delivered = 0;
    this.#attempt = attempt;
    const fresh = bytes.subarray(Math.max(0, this.#delivered - offset));
    this.#delivered += fresh.length;
    if (fresh.length > 0) yield fresh;
  }
}
