import type { Run } from '../../../client/index.ts';
import { printable } from '../../../protocols/schema/text.ts';
import { formatAge, formatSeconds } from '../../base/lib/format.ts';
import { isBad } from '../health/run-state.ts';
import { runLabel } from './function-names.ts';
import { StateWord } from './marks.tsx';
import { addressOf } from './route.ts';
import { timesOf } from './shared/run-times.ts';
import { nodeName, now, pointedRun } from './state.ts';
import { unpoint } from './ways-bar.tsx';
import { formatCount } from './widgets.tsx';

export function RunTable({ runs, empty }: { readonly runs: readonly Run[]; readonly empty: string }) {
  if (runs.length === 0) return <p class="soft">{empty}</p>;
  return (
    <div class="scroll">
      <table data-list>
        <thead>
          <tr>
            <th scope="col">Function</th>
            <th scope="col" class="number optional">
              Input size
            </th>
            <th scope="col">State</th>
            <th scope="col" class="optional">
              Node
            </th>
            <th scope="col" class="number optional">
              Ways
            </th>
            <th scope="col" class="number optional" title="Queue, preparation and earlier attempts">
              Waited
            </th>
            <th scope="col" class="number optional">
              Ran
            </th>
            <th scope="col" class="number">
              Total
            </th>
            <th scope="col">Created</th>
          </tr>
        </thead>
        <tbody>
          {runs.map((run) => (
            <Row key={run.run_id} run={run} />
          ))}
        </tbody>
      </table>
    </div>
  );
}

function Row({ run }: { readonly run: Run }) {
  const { run_id: id, state, node, error, created_at } = run;
  const { waitedSeconds, ranSeconds, totalSeconds } = timesOf(run, now.value);
  const point = () => {
    pointedRun.value = id;
  };
  return (
    <tr
      class={pointedRun.value === id ? 'pointed' : ''}
      onPointerEnter={point}
      onPointerLeave={unpoint}
      onFocusIn={point}
      onFocusOut={unpoint}
    >
      <td>
        <a data-row href={addressOf('runs', id)}>
          {runLabel(run)}
        </a>
        {run.purpose !== 'run' && <span class="tag">{run.purpose}</span>}
        {run.schedule && <span class="tag">schedule {run.schedule}</span>}
        {run.attempts > 1 && <span class="tag">attempt {run.attempts}</span>}
      </td>
      <td class="number optional">{formatCount(run.input_size)}</td>
      <td>
        <StateWord state={state} />
        {isBad(state) && error !== null && (
          <p class="cause soft" title={error}>
            {printable(error)}
          </p>
        )}
      </td>
      <td class="optional">{node !== null && <a href={addressOf('nodes', node)}>{nodeName(node)}</a>}</td>
      <td class="number optional">{run.ways}</td>
      <td class="number optional">{formatSeconds(waitedSeconds)}</td>
      <td class="number optional">{ranSeconds === null ? '' : formatSeconds(ranSeconds)}</td>
      <td class="number">{formatSeconds(totalSeconds)}</td>
      <td>
        <time dateTime={created_at}>{formatAge(now.value - Date.parse(created_at))}</time>
      </td>
    </tr>
  );
}
