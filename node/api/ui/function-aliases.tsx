/** The aliases of a function, and the form that creates and moves them. */

import { useState } from 'preact/hooks';
import type { Alias, AliasRequest, Task } from '../../../client/index.ts';
import { formatAge } from '../../base/lib/format.ts';
import { functionKey } from '../../base/lib/function-reference.ts';
import { bodyOf, fsched } from './api.ts';
import { Action } from './forms.tsx';
import { headersFor, versions } from './function-names.ts';
import { RequestButton } from './request-button.tsx';
import { describeSplit } from './shared/alias-text.ts';
import { mayManage, now } from './state.ts';
import { ExternalLink, Section, Table } from './widgets.tsx';

const ENDPOINT = '/functions/{name}/aliases/{alias}';

interface AliasesProps {
  readonly task: Task;
  readonly aliases: readonly Alias[];
  readonly onChange: () => void;
}

/**
 * Lists and edits aliases. Each change carries the alias revision that was shown, and so cannot overwrite a change
 * that the user has not seen.
 */
export function Aliases({ task, aliases, onChange }: AliasesProps) {
  /** The alias being edited, as it was when the form opened. */
  const [edited, setEdited] = useState<Alias | 'new' | null>(null);
  const headers = headersFor(task);
  const pathOf = (alias: string) => ({ name: task.name, alias });
  const put = (alias: string, body: AliasRequest) =>
    bodyOf(fsched.PUT(ENDPOINT, { params: { path: pathOf(alias) }, body, headers })).finally(onChange);
  const remove = ({ name, revision }: Alias) =>
    fsched
      .DELETE(ENDPOINT, { params: { path: pathOf(name), query: { if_revision: revision } }, headers })
      .then(() => setEdited(null))
      .finally(onChange);
  const actions = (alias: Alias) => {
    const { name, canary, revision: if_revision } = alias;
    return (
      <span class="buttons row-actions">
        {canary !== null && (
          <>
            <RequestButton
              label="Promote"
              title={`Promote the canary of ${name}`}
              ask={() => put(name, { version: canary.version, if_revision })}
            />
            <RequestButton
              label="End canary"
              title={`End canary of ${name}`}
              ask={() => put(name, { canary: null, if_revision })}
            />
          </>
        )}
        <button type="button" aria-label={`Move ${name}`} onClick={() => setEdited(alias)}>
          Move…
        </button>
      </span>
    );
  };
  const create = mayManage.value && (
    <button type="button" onClick={() => setEdited('new')}>
      New alias…
    </button>
  );
  return (
    <Section title="Aliases" tools={create}>
      <Table<Alias>
        rows={aliases}
        keyOf={({ name }) => name}
        empty={`No aliases. With one, such as ${task.name}@live, a deploy reaches callers only when you move it.`}
        columns={{
          Alias: ({ reference, description }) => <code title={description}>{reference}</code>,
          'Points to': describeSplit,
          URL: ({ address }) => (address === null ? '–' : <ExternalLink url={address} />),
          Updated: ({ updated_at: at }) => formatAge(now.value - Date.parse(at)),
          ...(mayManage.value && { Actions: actions }),
        }}
      />
      {edited !== null && (
        <AliasForm
          key={edited === 'new' ? '' : edited.revision}
          task={task}
          alias={edited === 'new' ? null : edited}
          save={(name, body) => put(name, body).then(() => setEdited(null))}
        />
      )}
      {edited !== null && (
        <p class="buttons">
          <button type="button" onClick={() => setEdited(null)}>
            Close
          </button>
          {edited !== 'new' && (
            <RequestButton
              label={`Delete ${edited.reference}`}
              question={`Delete ${edited.reference}? Its callers will fail.`}
              ask={() => remove(edited)}
            />
          )}
        </p>
      )}
    </Section>
  );
}

interface AliasFormProps {
  readonly task: Task;
  /** The alias to edit, or null for a new alias. */
  readonly alias: Alias | null;
  readonly save: (name: string, body: AliasRequest) => Promise<void>;
}

function AliasForm({ task, alias, save }: AliasFormProps) {
  // The page renders again every second, which would reset selections that are not held in state.
  const [main, setMain] = useState(String(alias?.follows_latest ? 'latest' : (alias ?? task).version));
  const [canary, setCanary] = useState(String(alias?.canary?.version ?? ''));
  const options = (versions.value.get(functionKey(task)) ?? [task]).map(({ version }) => (
    <option key={version}>{version}</option>
  ));
  const act = async (form: FormData): Promise<null> => {
    await save(alias?.name ?? String(form.get('name')), {
      version: main === 'latest' ? main : Number(main),
      canary:
        canary === ''
          ? null
          : { version: Number(canary), weight: Number((Number(form.get('percent')) / 100).toPrecision(10)) },
      if_revision: alias?.revision ?? null,
    });
    return null;
  };
  return (
    <Action
      title={alias ? `Move ${alias.reference}` : 'New alias'}
      button="Save alias"
      waiting={null}
      act={act}
    >
      {alias === null && (
        <label>
          Alias name
          <input name="name" required pattern="[A-Za-z0-9_\-]+" placeholder="live" autoComplete="off" />
        </label>
      )}
      <label>
        Main version
        <select value={main} onChange={({ currentTarget }) => setMain(currentTarget.value)}>
          <option value="latest">Always the newest</option>
          {options}
        </select>
      </label>
      <label>
        Canary version
        <select value={canary} onChange={({ currentTarget }) => setCanary(currentTarget.value)}>
          <option value="">None</option>
          {options}
        </select>
      </label>
      {canary !== '' && (
        <label>
          Canary share (%)
          <input
            name="percent"
            type="number"
            min="0"
            max="100"
            step="any"
            required
            defaultValue={Number((100 * (alias?.canary?.weight ?? 0.1)).toPrecision(10))}
          />
        </label>
      )}
    </Action>
  );
}
