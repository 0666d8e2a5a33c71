/** The releases of the project that a function belongs to. */
import type { Project, Task } from '../../../client/index.ts';
import { formatAge } from '../../base/lib/format.ts';
import { fsched } from './api.ts';
import { headersFor } from './function-names.ts';
import { now, tasks } from './state.ts';
import { useApi } from './use-api.ts';
import { Section, Table } from './widgets.tsx';

export function useProject(task: Pick<Task, 'tenant' | 'name'>): Project | undefined {
  const { value } = useApi(
    (signal) => fsched.GET('/projects', { headers: headersFor(task), signal }),
    [tasks.value],
  );
  return value?.projects.find(
    ({ tenant, functions }) => tenant === task.tenant && functions.some(({ name }) => name === task.name),
  );
}

export function ProjectReleases({ project }: { readonly project: Project }) {
  const { name, deployed_at: deployedAt } = project;
  const { value, error } = useApi(
    (signal) =>
      fsched.GET('/projects/{name}/releases', {
        params: { path: { name } },
        headers: headersFor(project),
        signal,
      }),
    [name, deployedAt],
  );
  return (
    <Section title={`Releases of ${name}`}>
      <Table
        rows={value?.releases ?? []}
        keyOf={({ number }) => `${number}`}
        columns={{
          Release: ({ number }) => number,
          Deployed: ({ at }) => formatAge(now.value - Date.parse(at)),
          By: ({ by }) => by,
          Commit: ({ commit }) => commit?.replace(/(?<=^\w{10})\w+/, '') ?? '',
          Versions: ({ functions }) =>
            functions.map((each) => `${each.name}@${each.version ?? 'deleted'}`).join(', '),
          Note: ({ origin }) => origin ?? '',
        }}
        optional={['Commit', 'Versions']}
        empty={error ?? 'Its next deploy is release 1.'}
      />
    </Section>
  );
}
