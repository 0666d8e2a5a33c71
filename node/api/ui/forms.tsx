/** The forms that upload, run and benchmark. They show the API's own error messages. */

import type { ComponentChildren } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import type {
  Benchmark,
  BenchmarkProgress,
  BenchmarkRequest,
  Submission,
  TaskDetail,
  Upload,
} from '../../../client/index.ts';
import { bodyOf, fsched, messageOf } from './api.ts';
import { headersFor, versionedName } from './function-names.ts';
import { go } from './route.ts';
import { TextField } from './widgets.tsx';

interface ActionProps {
  readonly title: string;
  readonly button: string;
  /** The text to show while the action is in progress. Null for an immediate action. */
  readonly waiting: string | null;
  /** Performs the action and returns the message to show. The signal aborts if the user cancels. */
  readonly act: (form: FormData, signal: AbortSignal) => Promise<ComponentChildren>;
  readonly children: ComponentChildren;
}

export function Action({ title, button, waiting, act, children }: ActionProps) {
  const [outcome, setOutcome] = useState<{
    readonly isRefusal: boolean;
    readonly text: ComponentChildren;
  } | null>(null);
  const [isBusy, setBusy] = useState(false);
  const going = useRef<AbortController | null>(null);
  // Abort the request on unmount, which also cancels a benchmark.
  useEffect(() => () => going.current?.abort(), []);
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault();
    going.current = new AbortController();
    const { signal } = going.current;
    setBusy(true);
    setOutcome(null);
    try {
      setOutcome({
        isRefusal: false,
        text: await act(new FormData(event.target as HTMLFormElement), signal),
      });
    } catch (error) {
      setOutcome({
        isRefusal: !signal.aborted,
        text: signal.aborted ? 'Stopped waiting. Work that has started may still finish.' : messageOf(error),
      });
    }
    setBusy(false);
  };
  return (
    <form class="action" onSubmit={submit} aria-label={title}>
      <h2>{title}</h2>
      {children}
      <div class="buttons">
        <button type="submit" class="main" disabled={isBusy}>
          {button}
        </button>
        {isBusy && waiting !== null && (
          <button type="button" onClick={() => going.current?.abort()}>
            Stop waiting
          </button>
        )}
      </div>
      <p class={outcome?.isRefusal ? 'refusal' : 'soft'} role="status">
        {isBusy ? waiting : outcome?.text}
      </p>
    </form>
  );
}

interface TaskFormProps {
  readonly task: TaskDetail;
  /** The input size that is currently selected. */
  readonly size: number | null;
}

function SizeField({
  size,
  isOptional = false,
}: {
  readonly size: number | null;
  readonly isOptional?: boolean;
}) {
  return (
    <label>
      {isOptional ? 'Input size (optional)' : 'Input size'}
      <input
        name="size"
        type="number"
        min="0"
        step="1"
        required={!isOptional}
        key={size}
        defaultValue={size ?? ''}
      />
    </label>
  );
}

/** The text of the form's event field; null if it is empty. @throws Error if it is not JSON */
export function readEvent(form: FormData): string | null {
  const text = String(form.get('event') ?? '').trim();
  if (text === '') return null;
  try {
    JSON.parse(text);
  } catch (cause) {
    throw new Error(`The event is not valid JSON: ${messageOf(cause)}`, { cause });
  }
  return text;
}

export function RunForm({ task, size }: TaskFormProps) {
  const run = async (form: FormData): Promise<string> => {
    const body: Submission = {
      function_name: versionedName(task),
      parameters: { input_size: Number(form.get('size')) },
      max_slowdown: 1 + Number(form.get('slower')) / 100,
    };
    const { run_id } = await bodyOf(fsched.POST('/submit', { body, headers: headersFor(task) }));
    go('runs', run_id);
    return '';
  };
  return (
    <Action title="Run" button="Run" waiting={null} act={run}>
      <SizeField size={size} />
      <label>
        Maximum slowdown (%)
        <input name="slower" type="number" min="0" max="9900" step="any" required defaultValue="5" />
      </label>
    </Action>
  );
}

export function BenchmarkForm({ task, size }: TaskFormProps) {
  const isHandler = task.deployment?.handler != null;
  // Ignore profiles that have no real input size. They must not match the input size that is guessed for a handler's
  // run.
  const isMeasured = task.profiles.some(({ input_size, unsized }) => input_size === size && !unsized);
  const measure = async (form: FormData, signal: AbortSignal): Promise<ComponentChildren> => {
    const body: BenchmarkRequest = {
      task_id: task.task_id,
      ...(!isHandler && { command: String(form.get('command') ?? task.command) }),
      ...((form.get('size') ?? '') !== '' && { input_size: Number(form.get('size')) }),
    };
    const json = JSON.stringify(body);
    // The event is inserted as text, so that large integers keep their digits.
    const text = isHandler ? `{"parameters":${readEvent(form) ?? '{}'},${json.slice(1)}` : json;
    const headers: Record<string, string> = { ...headersFor(task), prefer: 'respond-async, wait=20' };
    for (;;) {
      const answer = (await bodyOf(
        fsched.POST('/controller/task/benchmark', { body, bodySerializer: () => text, headers, signal }),
      )) as Benchmark | BenchmarkProgress;
      if ('exec_time' in answer) return await describeBenchmark(task, answer, signal);
      headers['idempotency-key'] = answer.idempotency_key;
    }
  };
  return (
    <Action
      title="Benchmark"
      button="Benchmark"
      waiting="Benchmarking. This can take 100 times as long as a run, and stops if you leave this tab."
      act={measure}
    >
      <p class="soft wide">A benchmark executes the function several times, including its side effects.</p>
      {isHandler && (
        <label class="wide">
          Typical event (JSON)
          <textarea name="event" rows={2} placeholder="{}" spellcheck={false} />
        </label>
      )}
      {(!isHandler || task.settings?.size_from === undefined) && (
        <SizeField size={isHandler && !isMeasured ? null : size} isOptional={isHandler} />
      )}
      {!isHandler && task.command === null && (
        <label>
          Command
          <input name="command" required placeholder="python3" />
        </label>
      )}
    </Action>
  );
}

async function describeBenchmark(
  { task_id }: TaskDetail,
  { message, exec_time: { input_size, time } }: Benchmark,
  signal: AbortSignal,
): Promise<ComponentChildren> {
  const done = `${message}; ${time} with the whole cache.`;
  const query = { task_id, input_size };
  try {
    const { recommendation } = await bodyOf(fsched.GET('/predictor/explain', { params: { query }, signal }));
    if (recommendation === undefined) return done;
    return (
      <>
        {[done, ...recommendation.notes].join(' ')} <strong>{recommendation.message}</strong>{' '}
        {(recommendation.full_command ?? recommendation.command) && (
          <code>{recommendation.full_command ?? recommendation.command}</code>
        )}
      </>
    );
  } catch (error) {
    return `${done} There is no recommendation: ${messageOf(error)}`;
  }
}

export function UploadForm() {
  const upload = async (form: FormData): Promise<string> => {
    // Omit empty fields, because the API would treat them as values.
    const textOf = (name: string): string | undefined => String(form.get(name)) || undefined;
    const file = form.get('file') as File;
    const body: Upload = { file, name: textOf('name'), command: textOf('command') };
    const { task_id } = await bodyOf(fsched.POST('/controller/task/new', { body }));
    go('functions', task_id);
    return 'Uploaded.';
  };
  return (
    <Action title="Upload a script" button="Upload" waiting={null} act={upload}>
      <label class="wide">
        File
        <input name="file" type="file" required />
      </label>
      <TextField label="Name" name="name" placeholder="Default: the file name" />
      <TextField label="Command" name="command" placeholder="Default: by file extension" />
    </Action>
  );
}
