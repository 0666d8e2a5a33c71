/** The direct calls of all functions, on the first page. One request covers the cluster. */

import { useState } from 'preact/hooks';
import { plural } from '../../base/lib/format.ts';
import { functionKey } from '../../base/lib/function-reference.ts';
import { fsched } from './api.ts';
import { CacheUse } from './cache-use.tsx';
import { slotsOf } from './call-series.ts';
import { CALL_SERIES, RejectionAdvice } from './call-stats.tsx';
import { ownTenant, versions } from './function-names.ts';
import { withRefused } from './function-status.ts';
import { addressOf } from './route.ts';
import {
  describeCache,
  describeGuarantee,
  describeRejections,
  type FunctionCalls,
  formatRate,
  lacksWays,
} from './shared/call-text.ts';
import { now } from './state.ts';
import { TimeChart } from './time-chart.tsx';
import { POLL_MS, useApi } from './use-api.ts';
import { ErrorText, Facts, formatCount, Loading, Section, Table } from './widgets.tsx';

const FIRST_ROWS = 8;

export function CallsOverview() {
  const { value, error } = useApi((signal) => fsched.GET('/calls', { signal }), [], POLL_MS);
  const [showsAll, setShowsAll] = useState(false);
  if (value === null) return <Loading error={error} />;
  const { total, intervals, refused = [], unreachable } = value;
  const functions = withRefused(
    value.functions,
    refused,
    (key) => versions.value.get(key)?.[0]?.task_id ?? null,
  );
  const rejected = refused.reduce((sum, { count }) => sum + count, total.rejected);
  const rejections = describeRejections(total, now.value);
  return (
    <Section title="Direct calls" tools={<span class="soft">Last 15 minutes</span>}>
      <ErrorText error={error} />
      {unreachable.length > 0 && (
        <p class="mend notice">Calls are missing from {unreachable.join(', ')}, which did not respond.</p>
      )}
      {rejections !== null && (
        <p class="mend notice">
          <strong>No capacity: {rejections}.</strong> <RejectionAdvice />
        </p>
      )}
      {(intervals.length > 0 || rejected > 0) && (
        <div class="columns">
          <Facts
            look="tiles"
            facts={[
              ['Call rate (1 min)', `${formatRate(total.calls_per_second)}/s`],
              ['Calls started', formatCount(total.calls)],
              ['Errors', <Count key="errors" count={total.errors} />],
              ['Rejected', <Count key="rejected" count={rejected} />],
            ]}
          />
          <TimeChart
            title="Calls per 10 s"
            kind="bars"
            slots={slotsOf(intervals, now.value)}
            series={CALL_SERIES}
          />
        </div>
      )}
      <div class="function-calls">
        <Table
          rows={showsAll ? functions : functions.slice(0, FIRST_ROWS)}
          keyOf={functionKey}
          empty="No function has recent calls or instances."
          columns={{
            Function: (each) => <Name of={each} />,
            Rejected: ({ rejected }) => <Count count={rejected} />,
            Errors: ({ errors }) => <Count count={errors} />,
            'Calls/s': ({ calls_per_second: rate }) => formatRate(rate),
            Instances: (each) => <Instances of={each} />,
          }}
        />
      </div>
      {functions.length > FIRST_ROWS && (
        <p class="note">
          <button type="button" onClick={() => setShowsAll(!showsAll)}>
            {showsAll ? 'Show fewer' : `Show all ${functions.length} functions`}
          </button>
        </p>
      )}
    </Section>
  );
}

const Count = ({ count }: { readonly count: number }) => (
  <span class={count > 0 ? 'refusal' : ''}>{formatCount(count)}</span>
);

function Name({ of: { tenant, name, task_id: id } }: { readonly of: FunctionCalls }) {
  return (
    <>
      {id === null ? name : <a href={addressOf('functions', id)}>{name}</a>}
      {tenant !== ownTenant.value && <span class="tag">{tenant}</span>}
      {id === null && <span class="tag bad">deleted</span>}
    </>
  );
}

/** Most functions are in the shared class, so only another class is named. */
function Instances({ of: { cache, guarantee } }: { readonly of: FunctionCalls }) {
  const verdict = describeGuarantee(guarantee);
  // Nodes that give the function the same cache ways are shown on one line.
  const groups = Map.groupBy(cache, (held) => (held.class === 'shared' ? '' : describeCache(held)));
  return (
    <>
      {cache.length === 0 && <p class="soft">No instances</p>}
      {[...groups].map(([key, same]) => {
        const nodes = [...new Set(same.map(({ node }) => node))];
        const instances = same.reduce((sum, held) => sum + held.instances, 0);
        return (
          <p key={key}>
            <span title={nodes.join(', ')}>
              {plural(instances, 'instance')} on{' '}
              {nodes.length > 2 ? `${nodes.length} nodes` : nodes.join(', ')}
            </span>
            {key !== '' && same[0] && (
              <>
                {' · '}
                <CacheUse cache={same[0]} node={nodes[0] ?? ''} domain={same[0].domain} />
              </>
            )}
          </p>
        );
      })}
      {verdict !== null && <p class={lacksWays(guarantee) ? 'refusal' : 'soft'}>Protection: {verdict}</p>}
    </>
  );
}
