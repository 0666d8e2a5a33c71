/** The list of functions, beside the selected function or the deploy form. */
import { DeployForm } from './deploy-form.tsx';
import { UploadForm } from './forms.tsx';
import { findTask, functionKey, newestVersions, ownTenant } from './function-names.ts';
import { FunctionView } from './function-view.tsx';
import { addressOf, go } from './route.ts';
import { maySubmit } from './state.ts';

export function FunctionsView({
  id,
  isDeploying,
}: {
  readonly id: string | null;
  readonly isDeploying: boolean;
}) {
  const selected = isDeploying ? undefined : id === null ? newestVersions.value[0] : findTask(id);
  const shownId = selected?.task_id ?? id;
  return (
    <div class="with-list">
      <div class="list">
        <div class="title-row">
          <h1>Functions</h1>
          {maySubmit.value && (
            <button type="button" onClick={() => go('deploy')}>
              Deploy…
            </button>
          )}
        </div>
        <ul data-list>
          {newestVersions.value.map((task) => (
            <li key={functionKey(task)}>
              <a
                data-row
                href={addressOf('functions', task.tenant === ownTenant.value ? task.name : task.task_id)}
                aria-current={selected && functionKey(selected) === functionKey(task) ? 'true' : undefined}
              >
                {task.name}
                <span class="soft">{task.tenant === 'default' ? '' : task.tenant}</span>
              </a>
            </li>
          ))}
        </ul>
        {newestVersions.value.length === 0 && <p class="soft">No functions are deployed.</p>}
      </div>
      {isDeploying && maySubmit.value && (
        <div>
          <DeployForm />
          <details>
            <summary>Upload a script without a build, as in the original API</summary>
            <UploadForm />
          </details>
        </div>
      )}
      {shownId !== null && <FunctionView key={shownId} id={shownId} />}
    </div>
  );
}
