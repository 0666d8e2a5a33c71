/** One array: its progress, items and results. */
import { useState } from 'preact/hooks';
import type { ArrayItem, ArrayStatus } from '../../../client/index.ts';
import { formatSeconds } from '../../base/lib/format.ts';
import { elementSources, memberSource } from '../../base/lib/json-source.ts';
import { bodyOf, fsched } from './api.ts';
import { failedItems, Progress } from './arrays-view.tsx';
import { Download } from './download.tsx';
import { taskLabel } from './function-names.ts';
import { StateWord } from './marks.tsx';
import { QueueNotice } from './queue-notice.tsx';
import { RequestButton } from './request-button.tsx';
import { addressOf } from './route.ts';
import { maySubmit, now } from './state.ts';
import { POLL_MS, useApi } from './use-api.ts';
import { ErrorText, Facts, formatCount, Loading, Pager, Section, Table } from './widgets.tsx';

/**
 * Downloads the results, one line per array item. They are copied as text so that large integers keep their digits.
 */
async function loadResults(array_id: string): Promise<Blob> {
  const pages: Blob[] = [];
  for (let offset: number | null = 0; offset !== null;) {
    const params = { path: { array_id }, query: { offset, limit: 1000 } };
    const text: string = await bodyOf(fsched.GET('/arrays/{array_id}/results', { params, parseAs: 'text' }));
    const results = elementSources(memberSource(text, 'results') ?? '[]');
    pages.push(new Blob(results.map((result) => `${result.replace(/[\r\n]/g, ' ')}\n`)));
    offset = JSON.parse(memberSource(text, 'next') ?? 'null');
  }
  return new Blob(pages);
}

export function ArrayView({ id }: { readonly id: string }) {
  const params = { path: { array_id: id } };
  const { value: array, error } = useApi(
    (signal) => fsched.GET('/arrays/{array_id}', { params, signal }),
    [id],
    POLL_MS,
  );
  if (array === null) return <Loading error={error} />;
  const { counts, task_id, finished_at } = array;
  const elapsedMs =
    (finished_at === null ? now.value : Date.parse(finished_at)) - Date.parse(array.created_at);
  return (
    <>
      <p class="back">
        <a href={addressOf('arrays')}>Arrays</a>
      </p>
      <div class="title-row">
        <h1>
          Array of <a href={addressOf('functions', task_id)}>{taskLabel(task_id, array.function_name)}</a>
          <span class="tag">{array.state}</span>
        </h1>
        <div class="buttons">
          <Download
            name="results.jsonl"
            label={finished_at === null ? 'Download partial results' : 'Download results'}
            load={() => loadResults(id)}
          />
          {maySubmit.value && failedItems(array) > 0 && (
            <RequestButton
              label="Retry failed"
              ask={() => fsched.POST('/arrays/{array_id}/retry-failed', { params, body: {} })}
            />
          )}
          {maySubmit.value && finished_at === null && (
            <RequestButton
              label="Cancel"
              question="Cancel all unfinished items?"
              ask={() => fsched.POST('/arrays/{array_id}/cancel', { params })}
            />
          )}
        </div>
      </div>
      <ErrorText error={error ?? array.error} />
      <Progress array={array} />
      <Facts
        look="tiles"
        facts={[
          ['Waiting', formatCount(counts.pending + counts.queued)],
          ['Running', formatCount(counts.running)],
          ['Succeeded', formatCount(counts.succeeded)],
          ['Failed', formatCount(failedItems(array))],
          ['Cancelled', formatCount(counts.cancelled)],
          ['Retries', array.retries],
          ['Elapsed', formatSeconds(Math.max(0, elapsedMs) / 1000)],
        ]}
      />
      {counts.queued > 0 && <QueueNotice among={[{ state: 'queued', task_id }]} />}
      <Items array={array} />
      <Facts facts={[['Array id', id]]} />
    </>
  );
}

function Items({ array: { array_id, counts } }: { readonly array: ArrayStatus }) {
  const [state, setState] = useState<ArrayItem['state']>();
  const [offsets, setOffsets] = useState<readonly number[]>([]);
  const params = { path: { array_id }, query: { state, offset: offsets.at(-1), limit: 50 } };
  const { value: page, error } = useApi(
    (signal) => fsched.GET('/arrays/{array_id}/items', { params, signal }),
    [state, offsets],
    POLL_MS,
  );
  if (page === null) return <Loading error={error} />;
  const select = (value: string): void => {
    setState((value || undefined) as typeof state);
    setOffsets([]);
  };
  const filter = (
    <label>
      State{' '}
      <select onChange={({ currentTarget }) => select(currentTarget.value)}>
        <option value="">all</option>
        {Object.keys(counts).map((each) => (
          <option key={each} value={each}>
            {each.replace('_', ' ')}
          </option>
        ))}
      </select>
    </label>
  );
  return (
    <Section title="Items" tools={filter}>
      <Table
        rows={page.items}
        keyOf={({ index }) => index}
        empty="No matching items."
        columns={{
          Index: ({ index, array_index }) => array_index ?? index,
          State: (item) => (item.state === 'pending' ? 'pending' : <StateWord state={item.state} />),
          Run: ({ run_id: id }) =>
            id !== null && (
              <a data-row href={addressOf('runs', id)}>
                <code>{id.slice(0, 12)}</code>
              </a>
            ),
        }}
      />
      <Pager cursors={offsets} next={page.next} onChange={setOffsets} />
    </Section>
  );
}
