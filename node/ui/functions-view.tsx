/** Functions: what is known of the cache that each needs, and what can be done with it. */
import { useEffect, useState } from 'preact/hooks';
import type { Task } from '../../client/index.ts';
import { formatBytes, plural } from '../lib/format.ts';
import { fsched } from './api.ts';
import { CurvePart } from './curve-part.tsx';
import { BenchmarkForm, RunForm, UploadForm } from './forms.tsx';
import { addressOf } from './route.ts';
import { RunTable } from './runs-view.tsx';
import { maySubmit, runs, tasks } from './state.ts';
import { useTold } from './use-told.ts';

export function FunctionsView({ id }: { readonly id: string | null }) {
  const shown = id ?? tasks.value[0]?.task_id ?? null;
  return (
    <div class="with-list">
      <div class="list">
        <h1>Functions</h1>
        <ul data-list>
          {tasks.value.map((task) => (
            <li key={task.task_id}>
              <a
                data-row
                href={addressOf('functions', task.task_id)}
                aria-current={task.task_id === shown ? 'true' : undefined}
              >
                {nameOf(task)}
                <span class="soft">{task.tenant === 'default' ? '' : task.tenant}</span>
              </a>
            </li>
          ))}
        </ul>
        {tasks.value.length === 0 && <p class="soft">There is none yet.</p>}
        {maySubmit.value && <UploadForm />}
      </div>
      {shown !== null && <FunctionPart key={shown} id={shown} />}
    </div>
  );
}

const nameOf = ({ name, version }: Task): string => (version > 1 ? `${name}@${version}` : name);

function FunctionPart({ id }: { readonly id: string }) {
  const { value: task, trouble } = useTold(
    (signal) => fsched.GET('/tasks/{task_id}', { params: { path: { task_id: id } }, signal }),
    [id, tasks.value],
  );
  const [size, setSize] = useState<number | null>(null);
  const sizes = [...new Set((task?.profiles ?? []).map((profile) => profile.input_size))].toSorted(
    (a, b) => a - b,
  );
  const ofIt = runs.value.filter(({ task_id }) => task_id === id);
  // Where nothing was measured, what runs came with says which sizes matter.
  const usual = sizes.at(-1) ?? ofIt[0]?.input_size ?? null;
  useEffect(() => {
    if (task !== null && size === null && usual !== null) setSize(usual);
  }, [task === null, usual]);
  if (task === null) return <p class={trouble === null ? 'soft' : 'refusal'}>{trouble ?? 'asking'}</p>;
  return (
    <div>
      <h2 class="big">{nameOf(task)}</h2>
      <p class="soft">
        {task.file_name}, {formatBytes(task.size)}
        {task.command !== null && (
          <>
            , started by <code>{task.command}</code>
          </>
        )}
        {sizes.length > 0 && `, measured at ${plural(sizes.length, 'input size')}`}
      </p>
      {task.drift !== null && <p class="mend">{task.drift.message}</p>}
      <CurvePart task={task} sizes={sizes} size={size} onSize={setSize} />
      {maySubmit.value && (
        <div class="forms">
          <RunForm task={task} size={size} />
          <BenchmarkForm task={task} size={size} />
        </div>
      )}
      {ofIt.length > 0 && (
        <section>
          <h3>Its latest runs</h3>
          <RunTable runs={ofIt.slice(0, 12)} />
        </section>
      )}
    </div>
  );
}
