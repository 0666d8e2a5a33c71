/** What can be done from here: upload, run, measure. What comes of it is said in the API's own words. */
import type { ComponentChildren } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import type {
  Benchmark,
  BenchmarkProgress,
  BenchmarkRequest,
  Submission,
  TaskDetail,
  Upload,
} from '../../client/index.ts';
import { fsched, told, wordsOf } from './api.ts';
import { go } from './route.ts';

interface ActionProps {
  readonly title: string;
  readonly button: string;
  /** While it goes on; null: it takes no time. */
  readonly waiting: string | null;
  /** Returns what to say. Aborted by who changes his mind. */
  readonly act: (form: FormData, signal: AbortSignal) => Promise<string>;
  readonly children: ComponentChildren;
}

function Action({ title, button, waiting, act, children }: ActionProps) {
  const [said, setSaid] = useState<{ readonly isRefusal: boolean; readonly text: string } | null>(null);
  const [isBusy, setBusy] = useState(false);
  const going = useRef<AbortController | null>(null);
  // A measurement ends with its client.
  useEffect(() => () => going.current?.abort(), []);
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault();
    going.current = new AbortController();
    const { signal } = going.current;
    setBusy(true);
    setSaid(waiting === null ? null : { isRefusal: false, text: waiting });
    try {
      setSaid({ isRefusal: false, text: await act(new FormData(event.target as HTMLFormElement), signal) });
    } catch (error) {
      setSaid({ isRefusal: !signal.aborted, text: signal.aborted ? 'cancelled' : wordsOf(error) });
    }
    setBusy(false);
  };
  return (
    <form class="action" onSubmit={submit} aria-label={title}>
      <h3>{title}</h3>
      {children}
      <div class="buttons">
        <button type="submit" class="main" disabled={isBusy}>
          {button}
        </button>
        {isBusy && waiting !== null && (
          <button type="button" onClick={() => going.current?.abort()}>
            Cancel
          </button>
        )}
      </div>
      <p class={said?.isRefusal ? 'refusal' : 'soft'} role="status">
        {said?.text}
      </p>
    </form>
  );
}

interface TaskFormProps {
  readonly task: TaskDetail;
  /** That is looked at. */
  readonly size: number | null;
}

function SizeField({ size }: { readonly size: number | null }) {
  return (
    <label>
      Input size
      <input name="size" type="number" min="0" step="1" required key={size} defaultValue={size ?? ''} />
    </label>
  );
}

/** The function may belong to any tenant that the caller can see, and its name resolves only there. */
const headersFor = ({ tenant }: TaskDetail): Readonly<Record<string, string>> => ({
  'fsched-tenant': tenant,
});

export function RunForm({ task, size }: TaskFormProps) {
  const run = async (form: FormData): Promise<string> => {
    const body: Submission = {
      function_name: `${task.name}@${task.version}`,
      parameters: { input_size: Number(form.get('size')) },
      max_slowdown: 1 + Number(form.get('slower')) / 100,
    };
    const { run_id } = await told(fsched.POST('/submit', { body, headers: headersFor(task) }));
    go('runs', run_id);
    return '';
  };
  return (
    <Action title="Run it" button="Run" waiting={null} act={run}>
      <SizeField size={size} />
      <label>
        Slower by at most, %
        <input name="slower" type="number" min="0" max="9900" step="any" required defaultValue="5" />
      </label>
    </Action>
  );
}

export function BenchmarkForm({ task, size }: TaskFormProps) {
  const measure = async (form: FormData, signal: AbortSignal): Promise<string> => {
    const body: BenchmarkRequest = {
      task_id: task.task_id,
      command: String(form.get('command') ?? task.command),
      input_size: Number(form.get('size')),
    };
    const headers: Record<string, string> = { ...headersFor(task), prefer: 'respond-async, wait=20' };
    for (;;) {
      const answer = (await told(fsched.POST('/controller/task/benchmark', { body, headers, signal }))) as
        | Benchmark
        | BenchmarkProgress;
      if ('exec_time' in answer) return `${answer.message}; ${answer.exec_time.time} with the whole cache`;
      headers['idempotency-key'] = answer.idempotency_key;
    }
  };
  return (
    <Action
      title="Measure it"
      button="Measure"
      waiting="measuring, which takes up to 100 times as long as it runs; it ends when you leave this view"
      act={measure}
    >
      <SizeField size={size} />
      {task.command === null && (
        <label>
          Command
          <input name="command" required placeholder="python3" />
        </label>
      )}
    </Action>
  );
}

export function UploadForm() {
  const upload = async (form: FormData): Promise<string> => {
    // The API takes a field that is there for one that is meant.
    const textOf = (name: string): string | undefined => String(form.get(name)) || undefined;
    const file = form.get('file') as File;
    const body: Upload = { file, name: textOf('name'), command: textOf('command') };
    const { task_id } = await told(fsched.POST('/controller/task/new', { body }));
    go('functions', task_id);
    return 'uploaded';
  };
  return (
    <Action title="Upload a function" button="Upload" waiting={null} act={upload}>
      <label>
        File
        <input name="file" type="file" required />
      </label>
      <label>
        Name
        <input name="name" placeholder="that of the file" autoComplete="off" />
      </label>
      <label>
        Command
        <input name="command" placeholder="by its ending" autoComplete="off" />
      </label>
    </Action>
  );
}
