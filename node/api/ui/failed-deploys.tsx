/** The failed deploys of one function, with their output. */
import { useState } from 'preact/hooks';
import { formatAge } from '../../base/lib/format.ts';
import { fsched } from './api.ts';
import type { Failure } from './function-status.ts';
import { plainText } from './plain-text.ts';
import { addressOf } from './route.ts';
import { now } from './state.ts';
import { useApi } from './use-api.ts';
import { Loading, Section, TextBlock } from './widgets.tsx';

export function FailedDeploys({ failures }: { readonly failures: readonly Failure[] }) {
  if (failures.length === 0) return null;
  return (
    <Section title="Failed deploys">
      {failures.map((failure, index) => (
        <Entry key={failure.id} failure={failure} isCurrent={index === 0 && !failure.superseded} />
      ))}
    </Section>
  );
}

function Entry({ failure, isCurrent }: { readonly failure: Failure; readonly isCurrent: boolean }) {
  const [chosen, setChosen] = useState<boolean | null>(null);
  const isOpen = chosen ?? isCurrent;
  const { id, stage, summary, run_id: runId, failed_at: at, superseded } = failure;
  return (
    <details
      class="failed-deploy"
      open={isOpen}
      onToggle={({ currentTarget: { open } }) => open !== isOpen && setChosen(open)}
    >
      <summary>
        <time dateTime={at}>{formatAge(now.value - Date.parse(at))}</time>
        <span class={superseded ? 'tag' : 'tag bad'}>{stage}</span>
        {superseded && <span class="tag">deployed since</span>} {isOpen || plainText(summary)}
      </summary>
      {isOpen && <FailureOutput id={id} />}
      {runId !== null && (
        <p class="note">
          <a href={addressOf('runs', runId)}>Whole output, in run {runId.slice(0, 8)}</a>
        </p>
      )}
    </details>
  );
}

function FailureOutput({ id }: { readonly id: string }) {
  const { value, error } = useApi(
    (signal) => fsched.GET('/deployments/failed/{id}', { params: { path: { id } }, signal }),
    [id],
  );
  return value === null ? <Loading error={error} /> : <TextBlock text={value.output} />;
}
