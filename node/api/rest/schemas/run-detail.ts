/** One run in full as JSON: its summary, why it waits, its speculative attempt and its result. */

import Type, { type Static } from 'typebox';
import { nullable } from '../../../../protocols/schema/fields.ts';
import { isTerminal, type Run, RunState } from '../../../../protocols/schema/run.ts';
import { nodeReason } from '../../../master/scheduler/explanation-text.ts';
import type { RunView } from '../../service/run-reader.ts';
import { jsonOf } from '../json.ts';
import { whyWays } from '../why-ways.ts';
import { AttemptJson, presentAttempt } from './attempts.ts';
import { decimal, documented, integer, text } from './fields.ts';
import { presentResult, Result, resultExample } from './run-result.ts';
import { presentRun, RunSummary, summaryExample } from './runs.ts';

const Race = Type.Object(
  {
    run_id: text('Run id of the speculative attempt, which has its own record.'),
    node: text('Node of the speculative attempt.'),
    after_seconds: decimal('Seconds from the placement of the first attempt to the speculative attempt.'),
    expected_seconds: decimal('Expected duration of the run, in seconds.'),
    state: {
      ...jsonOf(RunState),
      description: 'State of the speculative attempt; `succeeded` if it produced the result.',
    },
    beaten_node: nullable(text('Node of the first attempt if the speculative attempt won, else null.')),
  },
  {
    description:
      'The speculative attempt started because the run was much slower than expected. Null if there was none.',
  },
);

const Receipt = Type.Object(
  {
    alone_seconds: decimal('Estimated duration if the program had run alone with the whole cache.'),
    alone_least_seconds: decimal('5th percentile of the `alone_seconds` estimate.'),
    alone_most_seconds: decimal('95th percentile of the `alone_seconds` estimate.'),
    sharing_cost_seconds: decimal('Time that the run took beyond `alone_seconds`.'),
    basis: text('How much cache the run had.'),
  },
  {
    description:
      "Estimated slowdown from limited cache, based on the function's current cache curve. Null if the run has not succeeded or there is too little data; later observations or a benchmark can supply it.",
  },
);

export const RunDetail = documented('RunDetail', {
  description: 'The run, with its result once it has finished.',
  properties: {
    ...RunSummary.properties,
    waits: nullable(
      Type.Object(
        {
          ahead: integer("Number of the tenant's runs ahead in the queue."),
          why: Type.String(),
          turn_in_seconds: nullable(
            decimal(
              "Estimated seconds until the run starts, at the tenant's recent start rate. Null if unknown.",
            ),
          ),
        },
        { description: 'Why the run is waiting. Null if it is not waiting, or this node does not know.' },
      ),
    ),
    ways_reason: nullable(
      text('Why the run has this number of ways, and how many it would get alone. Null for benchmarks.'),
    ),
    node_reason: nullable(
      text(
        'Why the node was chosen, and why up to six others were not. Null before placement, or if a member ran an older version.',
      ),
    ),
    receipt: nullable(Receipt),
    race: nullable(Race),
    rival_of: nullable(text('For a speculative attempt, the id of the original run. Otherwise null.')),
    earlier_attempts: Type.Optional(
      Type.Array(AttemptJson, {
        description: 'Attempts after which the run was requeued, oldest first. Absent if there are none.',
      }),
    ),
    failed_event: Type.Optional(
      Type.Literal(true, { description: 'Present while GET /failed-events lists the run.' }),
    ),
    result: nullable(Result),
  },
  examples: [
    {
      ...summaryExample,
      waits: null,
      ways_reason: '3 ways keep it within 5 % of its time with the whole cache; 1 more was free and helps it',
      node_reason: 'alpha had capacity; beta had too few free ways',
      receipt: {
        alone_seconds: 0.014,
        alone_least_seconds: 0.012,
        alone_most_seconds: 0.015,
        sharing_cost_seconds: 0.001,
        basis: 'its ways were not enforced, and it shared the cache with 1 other run on average',
      },
      race: null,
      rival_of: null,
      result: resultExample,
    },
  ],
});
export type RunDetailJson = Static<typeof RunDetail>;

export const presentRunDetail = (view: RunView): RunDetailJson => ({
  ...presentRun(view),
  waits: presentWait(view),
  ways_reason: whyWays(view.run),
  node_reason: nodeReason(view.run),
  receipt: presentReceipt(view),
  race: presentRace(view.run),
  rival_of: view.run.spec.rivalOf?.runId ?? null,
  ...(view.run.earlierAttempts && { earlier_attempts: view.run.earlierAttempts.map(presentAttempt) }),
  ...(view.run.isFailedEvent && { failed_event: true }),
  result: isTerminal(view.run) ? presentResult(view) : null,
});

function presentWait({ waits }: RunView): RunDetailJson['waits'] {
  if (!waits) return null;
  const { ahead, why, turnInMs } = waits;
  return { ahead, why, turn_in_seconds: turnInMs === undefined ? null : Math.ceil(turnInMs / 1000) };
}

function presentReceipt({ receipt }: RunView): RunDetailJson['receipt'] {
  if (!receipt) return null;
  return {
    alone_seconds: receipt.aloneSeconds,
    alone_least_seconds: receipt.leastSeconds,
    alone_most_seconds: receipt.mostSeconds,
    sharing_cost_seconds: receipt.tookSeconds - receipt.aloneSeconds,
    basis: receipt.basis,
  };
}

function presentRace(run: Run): RunDetailJson['race'] {
  const { rival } = run;
  if (rival === undefined) return null;
  const { runId, node, afterMs, expectedMs, beaten, ended } = rival;
  const last = beaten === undefined ? 'cancelled' : 'succeeded';
  return {
    run_id: runId,
    node,
    after_seconds: afterMs / 1000,
    expected_seconds: expectedMs / 1000,
    state: ended ?? (isTerminal(run) ? last : 'running'),
    beaten_node: beaten?.node ?? null,
  };
}
