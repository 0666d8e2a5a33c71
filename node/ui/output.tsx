/** What a program has written, and writes. It is text, whatever it looks like. */
import { useEffect, useState } from 'preact/hooks';
import { printableLines } from '../../protocols/schema/text.ts';
import { fsched, told, wordsOf } from './api.ts';

/** The end tells the most, and browsers get slow with more. */
const MOST_LETTERS = 200_000;

export interface OutputProps {
  readonly id: string;
  readonly stream: 'stdout' | 'stderr';
  readonly isOver: boolean;
}

export function Output({ id, stream, isOver }: OutputProps) {
  const [text, setText] = useState('');
  const [trouble, setTrouble] = useState<string | null>(null);
  const [isRead, setRead] = useState(false);
  useEffect(() => {
    const gone = new AbortController();
    setText('');
    setTrouble(null);
    setRead(false);
    follow(id, stream, gone.signal, (more) => setText((before) => (before + more).slice(-MOST_LETTERS))).then(
      () => {
        if (!gone.signal.aborted) setRead(true);
      },
      (error) => {
        if (!gone.signal.aborted) setTrouble(wordsOf(error));
      },
    );
    return () => gone.abort();
  }, [id, stream]);
  if (text === '' && (isOver || stream === 'stderr') && trouble === null)
    return stream === 'stderr' || !isRead ? null : <p class="soft">It wrote nothing to standard output.</p>;
  const title = stream === 'stdout' ? 'Standard output' : 'Standard error';
  return (
    <section class="output" aria-labelledby={`${stream}-title`}>
      <h2 id={`${stream}-title`}>{title}</h2>
      {trouble !== null && <p class="refusal">{trouble}</p>}
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: what scrolls must be reached by the keyboard */}
      <pre tabIndex={0}>{text === '' ? 'nothing yet' : printableLines(text)}</pre>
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
  const asked = fsched.GET('/runs/{run_id}/output', { params, signal, parseAs: 'stream' });
  const reader = (await told(asked))?.pipeThrough(new TextDecoderStream()).getReader();
  for (;;) {
    const { done = true, value = '' } = (await reader?.read()) ?? {};
    if (done) return;
    onText(value);
  }
}
