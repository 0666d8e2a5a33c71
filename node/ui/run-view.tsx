/** One run: what became of it, where its time went, and what it said. */

import type { RunDetail } from '../../client/index.ts';
import { formatBytes, formatSeconds, plural } from '../lib/format.ts';
import { phasesOf } from '../present/run-phases.ts';
import { describeReceipt } from '../present/slowdown-text.ts';
import { describeRace } from '../present/speculation-text.ts';
import { fsched } from './api.ts';
import { AskButton } from './ask-button.tsx';
import { StateWord } from './marks.tsx';
import { Output } from './output.tsx';
import { addressOf } from './route.ts';
import { RunProducts } from './run-products.tsx';
import { maySubmit, nodeName, runs } from './state.ts';
import { useTold } from './use-told.ts';

export function RunView({ id }: { readonly id: string }) {
  const params = { path: { run_id: id } };
  const { value: run, trouble } = useTold(
    (signal) => fsched.GET('/runs/{run_id}', { params, signal }),
    [id, runs.value],
  );
  const back = (
    <p class="back">
      <a href={addressOf('runs')}>Runs</a>
    </p>
  );
  if (run === null)
    return (
      <>
        {back}
        <h1>Run</h1>
        <p class={trouble === null ? 'soft' : 'refusal'}>{trouble ?? 'asking'}</p>
      </>
    );
  const isOver = run.finished_at !== null;
  return (
    <>
      {back}
      <div class="title-row">
        <h1>
          <a href={addressOf('functions', run.task_id)}>
            {run.function_name ?? (run.purpose === 'build' ? 'dependencies' : 'deleted function')}
          </a>{' '}
          <span class="soft">{run.input_size.toLocaleString('en')}</span>
          {run.result?.size_guess && <span class="tag">guessed size</span>}
          {run.purpose === 'build' && <span class="tag">build</span>}
        </h1>
        <StateWord state={run.state} />
        {!isOver && maySubmit.value && (
          <AskButton label="Cancel" ask={() => fsched.DELETE('/runs/{run_id}', { params })} />
        )}
      </div>
      {run.error !== null && <p class="mend">{run.error}</p>}
      {run.waits !== null && (
        <p>
          {run.waits.why}
          {run.waits.ahead > 0 && `; ${plural(run.waits.ahead, 'run')} of its tenant before it`}
          {run.waits.turn_in_seconds && `; its turn in about ${formatSeconds(run.waits.turn_in_seconds)}`}
        </p>
      )}
      <Phases run={run} />
      <Facts run={run} />
      {run.result !== null && <RunProducts id={run.run_id} result={run.result} />}
      <Output id={id} stream="stdout" isOver={isOver} isTruncated={run.result?.stdout_truncated === true} />
      <Output id={id} stream="stderr" isOver={isOver} isTruncated={run.result?.stderr_truncated === true} />
    </>
  );
}

/** Shorter ones are drawn, and not written. */
const LABEL_SHARE = 0.09;

function Phases({ run }: { readonly run: RunDetail }) {
  const phases = phasesOf(run);
  const inAll = phases.at(-1)?.toMs ?? 0;
  if (inAll === 0) return null;
  return (
    <section aria-labelledby="phases-title">
      <h2 id="phases-title">Where its {formatSeconds(inAll / 1000)} went</h2>
      <ol class="phases">
        {phases.map(({ name, fromMs, toMs }) => (
          <li
            key={name}
            class={name}
            style={{ flexGrow: toMs - fromMs }}
            title={`${name}: ${formatSeconds((toMs - fromMs) / 1000)}`}
          >
            <span class={(toMs - fromMs) / inAll < LABEL_SHARE ? 'hidden' : ''}>
              {name} {formatSeconds((toMs - fromMs) / 1000)}
            </span>
          </li>
        ))}
      </ol>
    </section>
  );
}

function Facts({ run }: { readonly run: RunDetail }) {
  const { result, choice } = run;
  const usage = result?.usage ?? null;
  const receipt = run.receipt ? describeReceipt(run.receipt) : null;
  const facts: readonly (readonly [string, string | null])[] = [
    ['Node', run.node === null ? null : `${nodeName(run.node)}, LLC ${run.domain}`],
    ['Why there', run.node_reason ?? null],
    ['Ways', waysOf(run)],
    ['Why so many', choice && chosenBecause(choice)],
    ['Input size', result?.size_guess?.message ?? null],
    ['Held', result?.enforcement_reason ?? result?.enforcement ?? null],
    ['Alone', receipt?.alone ?? null],
    ['Sharing cost', receipt?.cost ?? null],
    ['Exit status', result?.exit_status == null ? null : `${result.exit_status}`],
    ['CPU time', usage && formatSeconds((usage.user_ns + usage.system_ns) / 1e9)],
    ['Memory at most', usage && formatBytes(usage.peak_memory_bytes)],
    ['Attempts', run.attempts > 1 ? `${run.attempts}` : null],
    ['Raced', run.race ? describeRace(run.race, nodeName) : null],
    ['Second attempt at', run.rival_of ?? null],
    ['Tenant', run.tenant === 'default' ? null : run.tenant],
    ['Command', run.command],
    ['Run', run.run_id],
  ];
  return (
    <dl class="facts">
      {facts.map(
        ([name, value]) =>
          value !== null && (
            <div key={name}>
              <dt>{name}</dt>
              <dd>{value}</dd>
            </div>
          ),
      )}
    </dl>
  );
}

const waysOf = ({ ways, node }: RunDetail): string => `${ways}${node === null ? ' wanted' : ''}`;

const percent = (slowdown: number): string => `${Math.round((slowdown - 1) * 100)} %`;

const chosenBecause = ({
  needed,
  expected_slowdown: expected,
  at_most: atMost,
  max_slowdown: allowed,
}: NonNullable<RunDetail['choice']>): string =>
  `${needed} needed for at most ${percent(allowed)} slowdown; ${percent(expected)} expected, surely at most ${percent(atMost)}`;
