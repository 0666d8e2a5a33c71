/** Shows and follows a run's output. It is always rendered as plain text. */

import { useEffect, useState } from 'preact/hooks';
import { FRAMES_TYPE, OutputReader } from '../rest/output-frames.ts';
import { ApiFailure, fsched, messageOf } from './api.ts';
import { blobOf, Download } from './download.tsx';
import { plainText } from './plain-text.ts';

/** Only the end of the output is shown, because the end matters most and a longer text would slow the browser. */
const MAX_CHARACTERS = 200_000;
const RECONNECT_TRIES = 30;
const RECONNECT_PAUSE_MS = 1000;
const TRANSIENT: readonly string[] = ['UNREACHABLE', 'NO_MASTER', 'UNAVAILABLE'];

export interface OutputProps {
  readonly id: string;
  readonly stream: 'stdout' | 'stderr';
  readonly isOver: boolean;
  readonly isTruncated: boolean;
}

export function Output({ id, stream, isOver, isTruncated }: OutputProps) {
  const [text, setText] = useState('');
  const [trouble, setTrouble] = useState<string | null>(null);
  const [isRead, setRead] = useState(false);
  useEffect(() => {
    const gone = new AbortController();
    setText('');
    setTrouble(null);
    setRead(false);
    follow(id, stream, gone.signal, (more) =>
      setText((before) => (before + more).slice(-MAX_CHARACTERS - 1)),
    ).then(
      () => {
        if (!gone.signal.aborted) setRead(true);
      },
      (error) => {
        if (!gone.signal.aborted) setTrouble(messageOf(error));
      },
    );
    return () => gone.abort();
  }, [id, stream]);
  if (text === '' && (isOver || stream === 'stderr') && trouble === null && !isTruncated)
    return stream === 'stderr' || !isRead ? null : <p class="soft note">Standard output is empty.</p>;
  const params = { path: { run_id: id }, query: { stream } };
  const title = stream === 'stdout' ? 'Standard output' : 'Standard error';
  return (
    <section class="output" aria-labelledby={`${stream}-title`}>
      <div class="title-row">
        <h2 id={`${stream}-title`}>{title}</h2>
        <div class="buttons">
          <Download
            name={`${stream}.txt`}
            load={() => blobOf(fsched.GET('/runs/{run_id}/output', { params, parseAs: 'stream' }))}
          />
        </div>
      </div>
      {trouble !== null && <p class="refusal">{trouble}</p>}
      {isTruncated && (
        <p class="mend">
          Truncated: the program wrote more than the node's <code>--output-limit-bytes</code>.
        </p>
      )}
      {text.length > MAX_CHARACTERS && (
        <p class="mend">
          Only the last {MAX_CHARACTERS.toLocaleString('en')} stored characters are shown. Download the output
          to see the rest.
        </p>
      )}
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: a scrollable region must be reachable by keyboard */}
      <pre tabIndex={0}>
        {text === '' && !isOver ? 'No output yet.' : plainText(text.slice(-MAX_CHARACTERS))}
      </pre>
    </section>
  );
}

async function follow(
  id: string,
  stream: OutputProps['stream'],
  signal: AbortSignal,
  onText: (text: string) => void,
): Promise<void> {
  const params = { path: { run_id: id }, query: { stream, follow: true } };
  const headers = { accept: FRAMES_TYPE };
  const reader = new OutputReader();
  const decoder = new TextDecoder();
  for (let failures = 0; ; failures += 1) {
    try {
      const { response } = await fsched.GET('/runs/{run_id}/output', {
        params,
        headers,
        signal,
        parseAs: 'stream',
      });
      for await (const bytes of reader.read(chunksOf(response))) {
        failures = 0;
        onText(decoder.decode(bytes, { stream: true }));
      }
      return;
    } catch (error) {
      const isRefused = error instanceof ApiFailure && !TRANSIENT.includes(error.code);
      if (signal.aborted || isRefused || failures >= RECONNECT_TRIES) throw error;
      await new Promise((resolve) => setTimeout(resolve, RECONNECT_PAUSE_MS));
    }
  }
}

/** Not every browser can iterate over a stream. */
async function* chunksOf({ body }: Response): AsyncGenerator<Uint8Array> {
  const reader = body?.getReader();
  for (let next = await reader?.read(); next?.done === false; next = await reader?.read()) yield next.value;
}
