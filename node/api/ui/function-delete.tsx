/** The button that deletes a whole function, after it has listed what goes with it. */
import type { Task } from '../../../client/index.ts';
import { bodyOf, fsched } from './api.ts';
import { headersFor } from './function-names.ts';
import { RequestButton } from './request-button.tsx';
import { go } from './route.ts';
import { deletionWarnings, ownedFacts } from './shared/resource-text.ts';

export function DeleteFunction({ task }: { readonly task: Task }) {
  const request = { params: { path: { name: task.name } }, headers: headersFor(task) };
  const remove = async (): Promise<void> => {
    const resources = await bodyOf(fsched.GET('/functions/{name}/resources', request));
    const facts = ownedFacts(resources).map(([label, value]) => `${label}: ${value}`);
    const lines = [`Delete ${task.name} with all of this?`, ...facts, ...deletionWarnings(resources)];
    if (!confirm(lines.join('\n'))) return;
    await bodyOf(fsched.DELETE('/functions/{name}', request));
    go('functions');
  };
  return (
    <p class="buttons">
      <RequestButton label="Delete function…" ask={remove} />
    </p>
  );
}
