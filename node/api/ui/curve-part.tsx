/** A function's slowdown with less cache: the prediction, the measurements and the chosen number of cache ways. */

import { useEffect, useRef, useState } from 'preact/hooks';
import type { Explanation, TaskDetail } from '../../../client/index.ts';
import { needFacts, workerFacts } from '../health/need-text.ts';
import { fsched } from './api.ts';
import { drawCurve } from './curve.ts';
import { BenchmarkForm } from './forms.tsx';
import { useRuns } from './function-data.ts';
import { useDefaultSize } from './function-runs.tsx';
import { maySubmit } from './state.ts';
import { dark } from './theme.tsx';
import { POLL_MS, useApi } from './use-api.ts';
import { Facts } from './widgets.tsx';

export function CacheTab({ task }: { readonly task: TaskDetail }) {
  const [chosenSize, setSize] = useState<number | null>(null);
  const defaultSize = useDefaultSize(task, useRuns(task).value);
  const sizes = [...new Set(task.profiles.map(({ input_size }) => input_size))].toSorted((a, b) => a - b);
  const size = chosenSize ?? defaultSize;
  const shown = size === null || sizes.includes(size) ? sizes : [...sizes, size];
  return (
    <>
      <CurvePart task={task} sizes={shown} size={chosenSize} onSize={setSize} />
      {maySubmit.value && <BenchmarkForm task={task} size={size} />}
    </>
  );
}

interface CurvePartProps {
  readonly task: TaskDetail;
  readonly sizes: readonly number[];
  /** Null means the size of recent work. */
  readonly size: number | null;
  readonly onSize: (size: number | null) => void;
}

function CurvePart({ task, sizes, size, onSize }: CurvePartProps) {
  const target = task.settings?.max_slowdown;
  const query = {
    task_id: task.task_id,
    ...(target && { max_slowdown: target }),
    ...(size !== null && { input_size: size }),
  };
  // No event announces a new observation, so the prediction is polled.
  const { value, error } = useApi(
    (signal) => fsched.GET('/predictor/explain', { params: { query }, signal }),
    [task.task_id, size, task.profiles.length],
    POLL_MS,
  );
  return (
    <section class="section" aria-labelledby="curve-title">
      <div class="title-row">
        <h2 id="curve-title">Slowdown by cache size</h2>
        <fieldset class="choice">
          <legend class="soft">Input size</legend>
          <label>
            <input type="radio" name="size" checked={size === null} onChange={() => onSize(null)} />
            recent work
            {size === null && value?.input_size ? ` (${value.input_size.toLocaleString('en')})` : ''}
          </label>
          {sizes.map((each) => (
            <label key={each}>
              <input type="radio" name="size" checked={each === size} onChange={() => onSize(each)} />
              {each === 0 && task.profiles.some(({ unsized }) => unsized)
                ? 'none'
                : each.toLocaleString('en')}
            </label>
          ))}
        </fieldset>
      </div>
      {error !== null && <p class="refusal">{error}</p>}
      {value !== null && <Explained explained={value} />}
    </section>
  );
}

function NeedFacts({ facts }: { readonly facts: ReturnType<typeof needFacts> }) {
  return (
    <Facts facts={facts.map(([label, text]) => [label.charAt(0).toUpperCase() + label.slice(1), text])} />
  );
}

function Explained({ explained }: { readonly explained: Explanation }) {
  const { why, slowdown, cache } = explained;
  const place = useRef<HTMLDivElement>(null);
  const isDark = dark.value;
  useEffect(() => {
    const element = place.current;
    if (element === null || slowdown.length === 0) return;
    return drawCurve(element, explained);
  }, [JSON.stringify(explained), isDark]);
  return (
    <>
      <NeedFacts facts={needFacts(explained)} />
      <p class="soft">{why}</p>
      {slowdown.length > 0 && (
        <>
          <div
            class="curve"
            ref={place}
            role="img"
            aria-label={`Slowdown with 1 to ${cache.ways} ways: ${why}`}
          />
          {!explained.cache_need.observed &&
            explained.measured.some(({ profiler }) => profiler === 'cachegrind') && (
              <p class="soft">This curve is based on simulated times from valgrind.</p>
            )}
          <details>
            <summary>Show as a table</summary>
            {/* biome-ignore lint/a11y/noNoninteractiveTabindex: a scrollable region must be reachable by keyboard */}
            <div class="scroll" tabIndex={0}>
              <table>
                <thead>
                  <tr>
                    <th scope="col">Ways</th>
                    {slowdown.map((_, index) => (
                      <th key={index} scope="col">
                        {index + 1}
                      </th>
                    ))}
                  </tr>
                </thead>
                <tbody>
                  <tr>
                    <th scope="row">Slowdown</th>
                    {slowdown.map((value, index) => (
                      <td key={index}>{value.toFixed(2)}</td>
                    ))}
                  </tr>
                </tbody>
              </table>
            </div>
          </details>
        </>
      )}
      {workerFacts(explained).map((facts) => (
        <NeedFacts key={facts[0]?.[1]} facts={facts} />
      ))}
    </>
  );
}
