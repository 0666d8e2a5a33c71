/** Sends an HTTP request to a web server, a static site or a Fetch handler, and shows the response as text. */

import { useState } from 'preact/hooks';
import type { ServerRequest, ServerResponse, Task } from '../../../client/index.ts';
import { bodyOf, fsched } from './api.ts';
import { Action } from './forms.tsx';
import { headersFor, versionedName } from './function-names.ts';
import { pathOfTab } from './function-tabs.ts';
import { InvokeForm } from './invoke-form.tsx';
import { addressOf } from './route.ts';
import { Section, TextBlock, TextField } from './widgets.tsx';

type Method = NonNullable<ServerRequest['method']>;

const TAKES_BODY: Readonly<Record<Method, boolean>> = {
  GET: false,
  HEAD: false,
  POST: true,
  PUT: true,
  PATCH: true,
  DELETE: true,
  OPTIONS: false,
};

const textOf = ({ headers, body }: ServerResponse): string =>
  [...headers.map(({ name, value }) => `${name}: ${value}`), '', body].join('\n');

export function RequestForm({ task, reference }: { readonly task: Task; readonly reference: string }) {
  const [method, setMethod] = useState<Method>('GET');
  const [response, setResponse] = useState<ServerResponse | null>(null);
  const act = async (form: FormData, signal: AbortSignal): Promise<string> => {
    setResponse(null);
    const field = (name: string): string | undefined => String(form.get(name) ?? '') || undefined;
    const next = await bodyOf(
      fsched.POST('/functions/{name}/request', {
        params: { path: { name: versionedName(task) } },
        headers: headersFor(task),
        body: { method, path: field('path'), body: field('body'), content_type: field('type') },
        signal,
      }),
    );
    setResponse(next);
    return `Status ${next.status}`;
  };
  return (
    <div>
      <Action title="HTTP request" button="Send" waiting="Waiting for the response…" act={act}>
        <label>
          Method
          <select value={method} onChange={({ currentTarget }) => setMethod(currentTarget.value as Method)}>
            {Object.keys(TAKES_BODY).map((each) => (
              <option key={each}>{each}</option>
            ))}
          </select>
        </label>
        <TextField label="Path" name="path" placeholder="/" />
        {TAKES_BODY[method] && (
          <>
            <label class="wide">
              Body
              <textarea name="body" rows={3} spellcheck={false} />
            </label>
            <TextField label="Content type" name="type" placeholder="application/json" />
          </>
        )}
      </Action>
      {response !== null && (
        <Section title="Response">
          {response.truncated && <p class="mend">This is only the start of the response.</p>}
          <TextBlock text={textOf(response)} />
          <p class="note">
            <a href={addressOf(...pathOfTab(reference, 'logs'))}>Show the logs</a>
          </p>
        </Section>
      )}
      {(task.settings?.static === undefined || task.settings.fetch !== undefined) && (
        <details>
          <summary>Send an event, which arrives as POST {task.settings?.event_path ?? '/'}</summary>
          <InvokeForm task={task} reference={reference} />
        </details>
      )}
    </div>
  );
}
