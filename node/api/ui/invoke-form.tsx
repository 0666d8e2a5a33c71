/** Invokes a handler with a JSON event. Events and return values stay text, so large integers keep their digits. */

import { useState } from 'preact/hooks';
import type { InvokeFailure, Task } from '../../../client/index.ts';
import { formatSeconds } from '../../base/lib/format.ts';
import { functionKey } from '../../base/lib/function-reference.ts';
import { ApiFailure, fsched } from './api.ts';
import { Download } from './download.tsx';
import { Action, readEvent } from './forms.tsx';
import { headersFor, versionedName } from './function-names.ts';
import { pathOfTab } from './function-tabs.ts';
import { addressOf, go } from './route.ts';
import { drafts } from './state.ts';
import { Section, TextBlock } from './widgets.tsx';

interface Outcome {
  readonly hasFailed: boolean;
  /** The return value, or the stack trace. */
  readonly text: string;
  readonly headers: Headers;
}

async function invoke(task: Task, form: FormData, signal: AbortSignal): Promise<Outcome> {
  try {
    const { data = '', response } = await fsched.POST('/functions/{name}/invoke', {
      params: { path: { name: versionedName(task) } },
      headers: { ...headersFor(task), ...(form.has('durable') && { prefer: 'respond-async, wait=0' }) },
      body: readEvent(form) ?? '{}',
      bodySerializer: String,
      parseAs: 'text',
      signal,
    });
    return { hasFailed: false, text: data, headers: response.headers };
  } catch (error) {
    if (!(error instanceof ApiFailure) || error.code !== 'UNPROCESSABLE' || !error.response) throw error;
    const { exception } = error.response.body as InvokeFailure;
    return { hasFailed: true, text: exception?.stack || error.message, headers: error.response.headers };
  }
}

const describe = ({ hasFailed, headers }: Outcome): string =>
  [
    hasFailed ? 'Failed' : 'Succeeded',
    ...[...(headers.get('server-timing') ?? '').matchAll(/([\w-]+);dur=([\d.]+)/g)].map(
      ([, name = '', ms]) => `${name.replace('-', ' ')} ${formatSeconds(Number(ms) / 1000)}`,
    ),
    ...(headers.has('fsched-request-id') ? [`request ${headers.get('fsched-request-id')?.slice(0, 8)}`] : []),
  ].join(' · ');

export function InvokeForm({ task, reference }: { readonly task: Task; readonly reference: string }) {
  const [outcome, setOutcome] = useState<Outcome | null>(null);
  const act = async (form: FormData, signal: AbortSignal): Promise<string> => {
    setOutcome(null);
    const next = await invoke(task, form, signal);
    const runId = next.headers.get('fsched-run-id');
    if (runId === null) setOutcome(next);
    else go('runs', runId);
    return runId === null ? describe(next) : '';
  };
  const requestId = outcome?.headers.get('fsched-request-id');
  return (
    <div>
      <Action title="Invoke" button="Invoke" waiting="Waiting for the response…" act={act}>
        <label class="wide">
          Event (JSON)
          <textarea
            name="event"
            rows={3}
            placeholder="{}"
            spellcheck={false}
            value={drafts.get(functionKey(task)) ?? ''}
            onInput={({ currentTarget }) => drafts.set(functionKey(task), currentTarget.value)}
          />
        </label>
        <label class="check wide">
          <input type="checkbox" name="durable" />
          Durable run: store the result and output files
        </label>
      </Action>
      {outcome !== null && (
        <Section
          title={outcome.hasFailed ? 'Error' : 'Return value'}
          tools={!outcome.hasFailed && <Download name="result.json" load={() => outcome.text} />}
        >
          <TextBlock text={outcome.text} />
          {requestId && (
            <p class="note">
              <a href={addressOf(...pathOfTab(reference, 'logs'), requestId)}>Show its logs</a>
            </p>
          )}
        </Section>
      )}
    </div>
  );
}
