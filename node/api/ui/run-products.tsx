/** A run's return value, exception and output files. */
import type { Result } from '../../../client/index.ts';
import { printable } from '../../../protocols/schema/text.ts';
import { formatBytes } from '../../base/lib/format.ts';
import { fsched } from './api.ts';
import { blobOf, Download } from './download.tsx';
import { useApi } from './use-api.ts';
import { ErrorText, Section, TextBlock } from './widgets.tsx';

export function RunProducts({ id, result }: { readonly id: string; readonly result: Result }) {
  const { exception, files = [] } = result;
  const load = (name: string): Promise<Blob> =>
    blobOf(
      fsched.GET('/runs/{run_id}/files/{name}', {
        params: { path: { run_id: id, name } },
        parseAs: 'stream',
      }),
    );
  return (
    <>
      {result.value !== undefined && <ReturnValue key={id} id={id} />}
      {exception !== undefined && (
        <Section title="Exception">
          <TextBlock text={exception.stack || `${exception.type}: ${exception.message}`} />
        </Section>
      )}
      {files.length > 0 && (
        <Section title="Output files">
          <ul class="files">
            {files.map(({ name, size }) => (
              <li key={name}>
                <Download name={name} load={() => load(name)} />
                <code>{printable(name)}</code>
                <span class="soft">{formatBytes(size)}</span>
              </li>
            ))}
          </ul>
        </Section>
      )}
    </>
  );
}

/** Shows a run's return value. It is read as text, because parsing would round large integers. */
function ReturnValue({ id }: { readonly id: string }) {
  const params = { path: { run_id: id } };
  const { value: text, error } = useApi(
    (signal) => fsched.GET('/runs/{run_id}/value', { params, signal, parseAs: 'text' }),
    [id],
  );
  if (text === null) return <ErrorText error={error} />;
  return (
    <Section title="Return value" tools={<Download name="result.json" load={() => text} />}>
      <TextBlock text={text} />
    </Section>
  );
}
