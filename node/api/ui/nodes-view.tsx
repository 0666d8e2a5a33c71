/** The CPU, memory, cache and workload of the nodes. */
import type { Worker } from '../../../client/index.ts';
import { formatBytes, plural } from '../../base/lib/format.ts';
import { fsched } from './api.ts';
import { ENFORCEMENT } from './cache-text.ts';
import { cacheColumn, SameCache } from './cache-use.tsx';
import { NodeActions, NodeTags } from './cluster-view.tsx';
import { QueueNotice } from './queue-notice.tsx';
import { addressOf } from './route.ts';
import { RunTable } from './run-table.tsx';
import { schedulableCpus } from './shared/cpu-usage.ts';
import { cluster, mayOperate, runs } from './state.ts';
import { POLL_MS, useApi } from './use-api.ts';
import { WaysBar, WaysLegend } from './ways-bar.tsx';
import { ErrorText, Facts, Loading, Meter, Section, Table } from './widgets.tsx';

const RECENT_RUNS = 20;

/** Hide the usage of a node that is down, because its last report would look current. */
const usage = (
  { alive }: Worker,
  used: number | null | undefined,
  total: number | null,
  format: (value: number) => string = String,
) =>
  !alive || used == null || total === null ? (
    '–'
  ) : (
    <Meter value={used} of={total}>
      {format(used)} of {format(total)}
    </Meter>
  );

const RESOURCES = {
  'CPUs reserved': (node: Worker) => usage(node, node.reserved?.cpus, schedulableCpus(node)),
  'Load average (1 min)': ({ alive, load, cpus }: Worker) =>
    !alive || load === null || cpus === null ? (
      '–'
    ) : (
      <Meter value={load} of={cpus}>
        {load.toFixed(1)} on {plural(cpus, 'CPU')}
      </Meter>
    ),
  'Memory used': (node: Worker) =>
    usage(node, (node.memory_bytes ?? 0) - (node.free_memory_bytes ?? 0), node.memory_bytes, formatBytes),
};

const useInstances = () => useApi((signal) => fsched.GET('/instances', { signal }), [], POLL_MS);

export function NodesView() {
  const { instances, unreachable = [] } = useInstances().value ?? {};
  if (cluster.value === null) return <Loading error={null} />;
  return (
    <>
      <h1>Nodes</h1>
      <QueueNotice />
      <Table
        rows={cluster.value.members}
        keyOf={({ id }) => id}
        empty="No nodes."
        columns={{
          Node: (node) => (
            <>
              <a data-row href={addressOf('nodes', node.id)}>
                {node.name}
              </a>
              <NodeTags member={node} />
            </>
          ),
          ...RESOURCES,
          Runs: (node) => node.runs,
          Instances: ({ name, alive }) =>
            instances === undefined || !alive || unreachable.includes(name)
              ? '–'
              : instances.filter(({ node }) => node === name).length,
        }}
      />
    </>
  );
}

/** `wanted` is a peer id or a node name. */
export function NodeView({ wanted }: { readonly wanted: string }) {
  if (cluster.value === null) return <Loading error={null} />;
  const [node, namesake] = cluster.value.members.filter(({ id, name }) => id === wanted || name === wanted);
  if (node === undefined) return <Loading error={`Node ${wanted} is not a member of this cluster.`} />;
  if (namesake !== undefined) return <NodesView />;
  return (
    <>
      <p class="back">
        <a href={addressOf('nodes')}>Nodes</a>
      </p>
      <div class="title-row">
        <h1>
          {node.name}
          <NodeTags member={node} />
        </h1>
        {mayOperate.value && <NodeActions member={node} />}
      </div>
      {node.alive &&
        node.troubles.map((trouble) => (
          <p key={trouble} class="mend notice">
            {trouble}
          </p>
        ))}
      <Facts
        facts={[
          ...Object.entries(RESOURCES).map(([name, render]) => [name, render(node)] as const),
          ['Memory reserved', usage(node, node.reserved?.memory_bytes, node.memory_bytes, formatBytes)],
          ['CPU model', node.cpu_model],
          ['Cache allocation', node.enforcement && ENFORCEMENT[node.enforcement]],
          ['Profilers', node.profilers.join(', ') || null],
          ['Labels', node.labels.join(', ') || null],
          ['Host', node.host],
          ['Role', node.role],
          ['Version', node.version],
          ['Peer id', node.id],
        ]}
      />
      {node.alive && (
        <Section title="Cache ways" tools={<WaysLegend domains={node.llc} />}>
          {node.llc.map((domain) => (
            <WaysBar key={domain.id} domain={domain} many={node.llc.length > 1} />
          ))}
        </Section>
      )}
      <NodeInstances node={node} />
      <NodeRuns key={node.id} id={node.id} />
    </>
  );
}

function NodeInstances({ node }: { readonly node: Worker }) {
  const { value, error } = useInstances();
  if (value === null) return <Loading error={error} />;
  const instances = value.instances.filter((each) => each.node === node.name);
  return (
    <Section title="Instances">
      <ErrorText error={error} />
      <Table
        rows={instances}
        keyOf={({ id }) => id}
        empty={
          value.unreachable.includes(node.name) ? 'The node did not report its instances.' : 'No instances.'
        }
        columns={{
          Function: ({ function_name: name, version, task_id: id }) =>
            version === null ? (
              `${name} (deleted)`
            ) : (
              <a href={addressOf('functions', id)}>{`${name}@${version}`}</a>
            ),
          'Instance state': ({ state }) => state,
          ...cacheColumn(instances),
          Instance: ({ id }) => <code>{id.slice(0, 8)}</code>,
        }}
      />
      <SameCache instances={instances} />
    </Section>
  );
}

function NodeRuns({ id }: { readonly id: string }) {
  // Request the running runs separately, because a long queue pushes them out of the page's list of recent runs.
  const query = { state: 'running', search: id } as const;
  const running =
    useApi((signal) => fsched.GET('/runs', { params: { query }, signal }), [], POLL_MS).value?.runs ?? [];
  const recent = runs.value.filter(({ node }) => node === id).slice(0, RECENT_RUNS);
  const byId = new Map([...running, ...recent].map((run) => [run.run_id, run]));
  return (
    <Section title="Current and recent runs">
      <RunTable runs={[...byId.values()]} empty="No recent runs." />
    </Section>
  );
}
