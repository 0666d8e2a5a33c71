/** The details of one run: its outcome, phases and output. */

import { useState } from 'preact/hooks';
import type { RunDetail } from '../../../client/index.ts';
import { formatBytes, formatSeconds, plural } from '../../base/lib/format.ts';
import { fsched } from './api.ts';
import { blobOf, Download } from './download.tsx';
import { FailedEvent } from './failed-events.tsx';
import { runLabel } from './function-names.ts';
import { StateWord } from './marks.tsx';
import { Output } from './output.tsx';
import { RequestButton } from './request-button.tsx';
import { addressOf } from './route.ts';
import { RunProducts } from './run-products.tsx';
import { describeCacheNeed } from './shared/mode-text.ts';
import { phasesOf } from './shared/run-phases.ts';
import { describeSlowdownEstimate } from './shared/slowdown-text.ts';
import { describeRace } from './shared/speculation-text.ts';
import { maySubmit, nodeName, now, runs } from './state.ts';
import { useApi } from './use-api.ts';
import { type Fact, Facts, Section, TextBlock } from './widgets.tsx';

export function RunView({ id }: { readonly id: string }) {
  const params = { path: { run_id: id } };
  const [discarded, setDiscarded] = useState<string | null>(null);
  const { value: run, error } = useApi(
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
        <p class={error === null ? 'soft' : 'refusal'}>{error ?? 'Loading…'}</p>
      </>
    );
  const isOver = run.finished_at !== null;
  return (
    <>
      {back}
      <div class="title-row">
        <h1>
          <a href={addressOf('functions', run.task_id)}>{runLabel(run)}</a>{' '}
          <span class="soft">size {run.input_size.toLocaleString('en')}</span>
          {run.result?.size_guess && <span class="tag">guessed size</span>}
          {run.purpose !== 'run' && <span class="tag">{run.purpose}</span>}
        </h1>
        <StateWord state={run.state} />
        {!isOver && maySubmit.value && (
          <RequestButton label="Cancel" ask={() => fsched.DELETE('/runs/{run_id}', { params })} />
        )}
      </div>
      {run.error !== null && <p class="mend">{run.error}</p>}
      {run.waits !== null && (
        <p>
          Queued: {run.waits.why}
          {run.waits.ahead > 0 && `; ${plural(run.waits.ahead, 'run')} of the same tenant ahead`}
          {run.waits.turn_in_seconds &&
            `; expected to start in about ${formatSeconds(run.waits.turn_in_seconds)}`}
        </p>
      )}
      <Phases run={run} />
      {run.failed_event && discarded !== id && <FailedEvent id={id} onDiscard={() => setDiscarded(id)} />}
      {run.result !== null && <RunProducts id={run.run_id} result={run.result} />}
      <Output id={id} stream="stdout" isOver={isOver} isTruncated={run.result?.stdout_truncated === true} />
      <Output id={id} stream="stderr" isOver={isOver} isTruncated={run.result?.stderr_truncated === true} />
      <EarlierAttempts run={run} />
      <Section title="Details">
        <RunFacts run={run} />
      </Section>
    </>
  );
}

/** A phase with less than this share of the total time is drawn without a label. */
const LABEL_SHARE = 0.09;

function Phases({ run }: { readonly run: RunDetail }) {
  const phases = phasesOf(run, now.value);
  const inAll = phases.at(-1)?.toMs ?? 0;
  if (inAll === 0) return null;
  return (
    <section aria-labelledby="phases-title">
      <h2 id="phases-title">Total time: {formatSeconds(inAll / 1000)}</h2>
      <ol class="phases" aria-hidden="true">
        {phases.map(({ name, fromMs, toMs }) => (
          <li
            key={name}
            class={name}
            style={{ flexGrow: toMs - fromMs }}
            title={`${name}: ${formatSeconds((toMs - fromMs) / 1000)}`}
          >
            <span class={(toMs - fromMs) / inAll < LABEL_SHARE ? 'hidden' : ''}>{name}</span>
          </li>
        ))}
      </ol>
      <p class="soft note">
        {phases
          .map(({ name, fromMs, toMs }) => `${name} ${formatSeconds((toMs - fromMs) / 1000)}`)
          .join(' · ')}
      </p>
    </section>
  );
}

function RunFacts({ run }: { readonly run: RunDetail }) {
  const { result, choice } = run;
  const usage = result?.usage ?? null;
  const receipt = run.receipt ? describeSlowdownEstimate(run.receipt) : null;
  const facts: readonly Fact[] = [
    [
      'Node',
      run.node === null ? null : (
        <a href={addressOf('nodes', run.node)}>
          {nodeName(run.node)}, LLC domain {run.domain}
        </a>
      ),
    ],
    ['Placement reason', run.node_reason ?? null],
    ['Cache need', describeCacheNeed(run.mode, choice !== null)],
    ['Cache ways', waysOf(run)],
    ['Allocation reason', choice && chosenBecause(choice)],
    ['Input size', result?.size_guess?.message ?? null],
    ['Cache enforcement', result?.enforcement_reason ?? result?.enforcement ?? null],
    ['Estimated time with the whole cache', receipt?.alone ?? null],
    ['Estimated cost of sharing the cache', receipt?.cost ?? null],
    ['Start', result?.warm == null ? null : result.warm ? 'warm' : 'cold'],
    ['Exit status', result?.exit_status == null ? null : `${result.exit_status}`],
    ['CPU time', usage && formatSeconds((usage.user_ns + usage.system_ns) / 1e9)],
    ['Peak memory', usage && formatBytes(usage.peak_memory_bytes)],
    ['Attempts', run.attempts > 1 ? `${run.attempts}` : null],
    ['Speculative execution', run.race ? describeRace(run.race, nodeName) : null],
    ['Speculative attempt of', run.rival_of ?? null],
    ['Schedule', run.schedule && <a href={addressOf('triggers')}>{run.schedule}</a>],
    ['Tenant', run.tenant === 'default' ? null : run.tenant],
    ['Command', run.command],
    ['Time limit', formatSeconds(run.time_limit_seconds)],
    ['Created', new Date(run.created_at).toLocaleString()],
    ['Run id', run.run_id],
  ];
  return <Facts facts={facts} />;
}

function EarlierAttempts({ run: { run_id, earlier_attempts: attempts = [] } }: { readonly run: RunDetail }) {
  const load = (attempt: number, stream: 'stdout' | 'stderr'): Promise<Blob> => {
    const params = { path: { run_id, attempt: String(attempt) }, query: { stream } };
    return blobOf(fsched.GET('/runs/{run_id}/attempts/{attempt}/output', { params, parseAs: 'stream' }));
  };
  return attempts.map(({ attempt, node, state, error, exception, exit_status }) => (
    <Section
      key={attempt}
      title={`Attempt ${attempt} on ${nodeName(node)}`}
      tools={
        exit_status !== null &&
        (['stdout', 'stderr'] as const).map((stream) => (
          <Download
            key={stream}
            label={`Download ${stream}`}
            name={`${stream}-${attempt}.txt`}
            load={() => load(attempt, stream)}
          />
        ))
      }
    >
      <TextBlock text={exception?.stack || error || state} />
    </Section>
  ));
}

const waysOf = ({ ways, node }: RunDetail): string => `${ways}${node === null ? ' requested' : ''}`;

const percent = (slowdown: number): string => `${Math.round((slowdown - 1) * 100)}%`;

const chosenBecause = ({
  needed,
  expected_slowdown: expected,
  at_most: atMost,
  max_slowdown: allowed,
  guaranteed,
}: NonNullable<RunDetail['choice']>): string =>
  `${needed} needed for a slowdown target of ${percent(allowed)}; ${percent(expected)} expected, ${guaranteed ? `${percent(atMost)} at p90` : 'estimate only'}`;
