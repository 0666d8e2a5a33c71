/** The instances of a function, and the cache that its calls had. */
import { useMemo, useRef } from 'preact/hooks';
import type { FunctionStats, Task } from '../../../client/index.ts';
import { formatAge, formatBytes, formatSeconds, plural } from '../../base/lib/format.ts';
import { hasOnlyWorkers } from '../health/workers.ts';
import { cacheColumn, SameCache } from './cache-use.tsx';
import { MissingNodes, RejectionAdvice } from './call-stats.tsx';
import { type CpuReading, cpuRates } from './cpu-rates.ts';
import { useStats } from './function-data.ts';
import { addressOf } from './route.ts';
import {
  describeCache,
  describeGuarantee,
  describeState,
  describeWakes,
  lacksWays,
  PRIORITY_NOTE,
} from './shared/call-text.ts';
import { describeCacheNeed } from './shared/mode-text.ts';
import { maySubmit, now } from './state.ts';
import { ErrorText, formatCount, Loading, Section, Table } from './widgets.tsx';

export function InstancesTab({ task }: { readonly task: Task }) {
  const { value: stats, error } = useStats(task);
  if (stats === null) return <Loading error={error} />;
  return (
    <>
      <ErrorText error={error} />
      <MissingNodes nodes={stats.unreachable} />
      {stats.total.rejected > 0 && (
        <p class="mend notice">
          {plural(stats.total.rejected, 'call')} had no capacity. <RejectionAdvice />
        </p>
      )}
      <InstanceTable task={task} instances={stats.instances} />
      <CacheOfCalls stats={stats} />
    </>
  );
}

function CacheOfCalls({ stats: { cache, guarantee } }: { readonly stats: FunctionStats }) {
  const verdict = describeGuarantee(guarantee);
  if (cache.length === 0) return null;
  return (
    <Section title="Cache of recent calls">
      {verdict !== null && (
        <p class={lacksWays(guarantee) && maySubmit.value ? 'mend' : ''}>
          <strong>Protection:</strong> {verdict}
          {guarantee.enforced === 0 && `; ${PRIORITY_NOTE}`}.
        </p>
      )}
      <ul class="soft" aria-label="Cache that calls had">
        {cache.map((had) => (
          <li key={describeCache(had)}>
            {plural(had.calls, 'call')}: {describeCache(had)}
          </li>
        ))}
      </ul>
    </Section>
  );
}

function InstanceTable({
  task,
  instances,
}: {
  readonly task: Task;
  readonly instances: FunctionStats['instances'];
}) {
  const last = useRef<CpuReading | null>(null);
  const rates = useMemo(() => {
    const before = last.current;
    const reading = { atMs: performance.now(), instances };
    last.current = reading;
    return cpuRates(before, reading);
  }, [instances]);
  const { scaling } = task;
  const takesCalls = !hasOnlyWorkers(task);
  const limits = takesCalls && scaling && (
    <span class="soft">
      Minimum {scaling.min_instances}, maximum {scaling.max_instances},{' '}
      {plural(scaling.concurrency ?? 1, 'call')} at a time each
    </span>
  );
  return (
    <Section title="Instances" tools={limits}>
      <Table
        rows={instances}
        keyOf={({ id }) => id}
        empty={takesCalls ? 'No instances. The next direct call is a cold start.' : 'No workers are running.'}
        columns={{
          Instance: ({ id }) => <code>{id.slice(0, 8)}</code>,
          Node: ({ node }) => <a href={addressOf('nodes', node)}>{node}</a>,
          Version: ({ version }) => version,
          State: (each) =>
            each.process_type === undefined ? describeState(each) : `${each.state} (${each.process_type})`,
          ...(instances.some(({ wakes }) => wakes !== undefined) && { Wakes: describeWakes }),
          Calls: ({ finished_calls: calls }) => (calls === undefined ? '–' : formatCount(calls)),
          Memory: ({ memory_bytes: bytes }) => (bytes === undefined ? '–' : formatBytes(bytes)),
          CPU: ({ id }) => (rates.has(id) ? `${Math.round(100 * (rates.get(id) ?? 0))}%` : '–'),
          'CPU time': ({ cpu_seconds: seconds }) => (seconds === undefined ? '–' : formatSeconds(seconds)),
          ...cacheColumn(instances),
          'Cache need': ({ mode }) => describeCacheNeed(mode),
          Started: ({ created_at }) => formatAge(now.value - Date.parse(created_at)),
        }}
      />
      <SameCache instances={instances} />
    </Section>
  );
}
