/** The settings and HTTP routes of a version, with the forms that update it or roll back to it. */

import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import type { Task, TaskDetail } from '../../../client/index.ts';
import { functionKey, refersTo } from '../../base/lib/function-reference.ts';
import { fsched } from './api.ts';
import { fetchLosses, requireConsent } from './data-loss.ts';
import { DeployAction } from './deploy-form.tsx';
import { configOf, patchOf } from './function-config.ts';
import { useRouteSets } from './function-data.ts';
import { headersFor, versions } from './function-names.ts';
import { describeAccess, describeAuthorizer } from './shared/routes.ts';
import { maySubmit } from './state.ts';
import { ExternalLink, type Fact, Facts, Section, Table } from './widgets.tsx';

const names = (list: readonly string[] = []): string | null => (list.length === 0 ? null : list.join(', '));

const newestOf = (task: Task): Task | undefined => versions.value.get(functionKey(task))?.[0];

export function Settings({ task }: { readonly task: TaskDetail }) {
  const [isOpen, setOpen] = useState(false);
  const isNewest = (newestOf(task)?.version ?? 0) <= task.version;
  const { environment: _, ...config } = configOf(task);
  const variables = Object.entries(task.environment).map(([name, value]) => (
    <div key={name}>
      <code>{`${name}=${value}`}</code>
    </div>
  ));
  const url = task.configured_url;
  const facts: Fact[] = [
    ...Object.entries(config).map(
      ([key, value]): Fact => [key, typeof value === 'object' ? JSON.stringify(value) : String(value)],
    ),
    ['environment', variables.length === 0 ? null : variables],
    ['secret_environment', names(task.secret_environment)],
    ['secrets', names(task.secrets)],
    [
      'Lambda URL',
      url && (
        <>
          {url.access} {url.address !== null && <ExternalLink url={url.address} />}
        </>
      ),
    ],
  ];
  const open = maySubmit.value && task.deployment != null && (
    <button type="button" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
      {isNewest ? 'Update…' : `Roll back to ${task.version}…`}
    </button>
  );
  return (
    <Section title="Settings" tools={open}>
      {facts.some(([, value]) => value !== null) ? (
        <Facts facts={facts} />
      ) : (
        <p class="soft">All settings have their defaults.</p>
      )}
      {isOpen && (isNewest ? <UpdateForm task={task} /> : <RollbackForm task={task} />)}
    </Section>
  );
}

const Note = ({ children }: { readonly children: ComponentChildren }) => (
  <p class="soft wide">{children} Aliases that point to a version number do not move.</p>
);

function UpdateForm({ task }: { readonly task: Task }) {
  const config = configOf(task);
  const params = { path: { name: task.name } };
  return (
    <DeployAction
      title="Update settings"
      button="Update"
      begin={async (form) => {
        const body = patchOf(config, String(form.get('settings')));
        if (Object.keys(body).length === 0) throw new Error('No setting was changed');
        requireConsent(await fetchLosses(task, { update: body }));
        return (headers, signal) =>
          fsched.PATCH('/functions/{name}', {
            params,
            body,
            headers: { ...headersFor(task), ...headers },
            signal,
          });
      }}
    >
      <Note>This creates a version with the same code and secrets.</Note>
      <label class="wide">
        Settings (JSON, as in fsched.json)
        <textarea
          name="settings"
          rows={10}
          spellcheck={false}
          defaultValue={JSON.stringify(config, null, 2)}
        />
      </label>
    </DeployAction>
  );
}

function RollbackForm({ task }: { readonly task: Task }) {
  const request = { params: { path: { name: task.name } }, body: { version: task.version } };
  return (
    <DeployAction
      title={`Roll back to version ${task.version}`}
      button="Roll back"
      begin={async () => {
        const opens = task.settings?.url === 'public' && newestOf(task)?.settings?.url !== 'public';
        const losses = await fetchLosses(task, { rollback: task.version });
        requireConsent([...losses, ...(opens ? [`${task.name} becomes public again.`] : [])]);
        return (headers, signal) =>
          fsched.POST('/functions/{name}/rollback', {
            ...request,
            headers: { ...headersFor(task), ...headers },
            signal,
          });
      }}
    >
      <Note>This creates a version with the code and settings of this one, and the current secrets.</Note>
    </DeployAction>
  );
}

/** Lists the HTTP routes that any version or alias of the function serves or authorizes. Most have none. */
export function Routes({ task }: { readonly task: Task }) {
  const { value } = useRouteSets(task);
  const rows = (value?.route_sets ?? [])
    .filter(({ tenant }) => tenant === task.tenant)
    .flatMap((set) =>
      set.routes.map((route) => ({
        ...route,
        host: set.url ?? set.name,
        guard: set.authorizers?.find(({ name }) => name === route.authorizer),
      })),
    )
    .filter(
      (route) => refersTo(task.name, route.function_name) || refersTo(task.name, route.guard?.function_name),
    );
  if (rows.length === 0) return null;
  return (
    <Section title="HTTP routes">
      <Table
        rows={rows}
        keyOf={({ host, method, path }) => `${host} ${method} ${path}`}
        empty=""
        columns={{
          Route: ({ method, path }) => <code>{`${method} ${path}`}</code>,
          Host: ({ host }) => <ExternalLink url={host} />,
          Function: ({ function_name: name }) => name,
          Access: (route) => (
            <>
              {describeAccess(route)}
              {route.guard && <div>{`${route.guard.name}: ${describeAuthorizer(route.guard)}`}</div>}
            </>
          ),
          'Payload format': ({ payload }) => payload,
        }}
      />
    </Section>
  );
}
