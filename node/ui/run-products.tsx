/** A run's return value, exception and output files. */
import { useState } from 'preact/hooks';
import type { OutputFile, Result } from '../../client/index.ts';
import { printable, printableLines } from '../../protocols/schema/text.ts';
import { formatBytes } from '../lib/format.ts';
import { fsched, wordsOf } from './api.ts';
import { useTold } from './use-told.ts';

const MAX_CHARACTERS = 100_000;
/** The browser needs the object URL until it has started the download. */
const REVOKE_AFTER_MS = 60_000;

export function RunProducts({ id, result }: { readonly id: string; readonly result: Result }) {
  const { exception, files = [] } = result;
  return (
    <>
      {result.value !== undefined && <ReturnValue key={id} id={id} />}
      {exception !== undefined && (
        <TextBlock title="Exception" text={exception.stack || `${exception.type}: ${exception.message}`} />
      )}
      {files.length > 0 && (
        <section class="files" aria-labelledby="files-title">
          <h2 id="files-title">Output files</h2>
          <ul>
            {files.map((file) => (
              <FileItem key={file.name} id={id} file={file} />
            ))}
          </ul>
        </section>
      )}
    </>
  );
}

/** Read as text, because parsing would round large integers. */
function ReturnValue({ id }: { readonly id: string }) {
  const params = { path: { run_id: id } };
  const { value: text, trouble } = useTold(
    (signal) => fsched.GET('/runs/{run_id}/value', { params, signal, parseAs: 'text' }),
    [id],
  );
  if (text === null) return trouble === null ? null : <p class="refusal">{trouble}</p>;
  return <TextBlock title="Return value" text={text} />;
}

function TextBlock({ title, text }: { readonly title: string; readonly text: string }) {
  return (
    <section class="output wraps" aria-label={title}>
      <h2>{title}</h2>
      {text.length > MAX_CHARACTERS && (
        <p class="mend">
          Only the first {MAX_CHARACTERS.toLocaleString('en')} characters are shown; <code>fsched watch</code>{' '}
          prints all.
        </p>
      )}
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: a scrollable region must be reachable by keyboard */}
      <pre tabIndex={0}>{printableLines(text.slice(0, MAX_CHARACTERS))}</pre>
    </section>
  );
}

function FileItem({ id, file: { name, size } }: { readonly id: string; readonly file: OutputFile }) {
  const [isBusy, setBusy] = useState(false);
  const [error, setError] = useState<string | null>(null);
  const start = (): void => {
    setBusy(true);
    setError(null);
    download(id, name)
      .catch((cause) => setError(wordsOf(cause)))
      .finally(() => setBusy(false));
  };
  return (
    <li>
      <button type="button" aria-label={`Download ${printable(name)}`} disabled={isBusy} onClick={start}>
        Download
      </button>
      <code>{printable(name)}</code>
      <span class="soft">{formatBytes(size)}</span>
      {error !== null && (
        <span class="refusal" role="alert">
          {error}
        </span>
      )}
    </li>
  );
}

/** A plain link would not send the token. */
async function download(id: string, name: string): Promise<void> {
  const params = { path: { run_id: id, name } };
  const { response } = await fsched.GET('/runs/{run_id}/files/{name}', { params, parseAs: 'stream' });
  const link = document.createElement('a');
  link.href = URL.createObjectURL(new Blob([await response.blob()], { type: 'application/octet-stream' }));
  link.download = name.slice(name.lastIndexOf('/') + 1);
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), REVOKE_AFTER_MS);
}
