/** The cluster and its workers as JSON. */

import Type, { type Static } from 'typebox';
import { BlockState } from '../../../../protocols/schema/budget.ts';
import { machine, TableVersions } from '../../../../protocols/schema/capacity.ts';
import { advertisedLevel } from '../../../../protocols/schema/features.ts';
import { LogLevel, NodeId, nullable, Term } from '../../../../protocols/schema/fields.ts';
import { Member } from '../../../../protocols/schema/member.ts';
import { isWithin } from '../../../../protocols/schema/tenant.ts';
import { PLAIN_WORD } from '../../../../protocols/schema/text.ts';
import { ClusterView, DomainView, MemberView } from '../../../../protocols/schema/views.ts';
import { jsonOf, jsonProperties, nullableProperties, toJson } from '../json.ts';
import { decimal, documented, flag, integer, named, text, textList } from './fields.ts';

export const WorkerBody = documented('WorkerRequest', {
  properties: {
    host: Type.String({
      minLength: 1,
      maxLength: 512,
      pattern: PLAIN_WORD,
      description:
        'HOST, HOST:PORT or multiaddr of a running node that was started with a join token of this cluster.',
      'x-expected': 'a host, host:port or multiaddr without spaces',
    }),
  },
  examples: [{ host: '192.168.1.10' }],
});

export const REMOVED = 'worker node successfully removed';
export const RemovedBody = documented('RemovedWorker', {
  description: 'The node was removed from the cluster.',
  properties: {
    message: Type.String(),
    revoked_tokens: textList('Ids of the join tokens that were revoked to prevent the node from rejoining.'),
  },
  examples: [{ message: REMOVED, revoked_tokens: ['3f1c9a52d0e84b6f'] }],
});

export const WorkerList = documented('WorkerList', {
  description: 'The members of the cluster.',
  properties: { workers: Type.Array(Type.Object({ id: Type.String(), host: Type.String() })) },
  examples: [
    {
      workers: [
        { id: 'worker1', host: '192.168.1.10' },
        { id: 'worker2', host: '192.168.1.11' },
      ],
    },
  ],
});

const { load1, profilers, troubles, modelVersion: _, ...machineProperties } = machine;
const { role, host, alive, drained, runs, lag } = MemberView.properties;
/** The hash of a member's API token is not exposed, nor are the other addresses of its machine. */
const { apiToken: __, machine: _addresses, ...memberProperties } = Member.properties;

const Domain = { ...jsonOf(DomainView), title: 'Domain' };

const Worker = named('Worker', {
  ...jsonProperties(memberProperties),
  ...jsonProperties({ role, host, alive, drained, runs, lag }),
  drain: Type.Optional(jsonOf(MemberView.properties.drain)),
  stalled: Type.Optional(jsonOf(MemberView.properties.stalled)),
  last_heard_seconds: nullable(decimal("Seconds since the node's last heartbeat.")),
  ...jsonProperties(nullableProperties(machineProperties)),
  feature_level: nullable(integer('The highest feature level that the node supports.')),
  load: jsonOf(nullable(load1)),
  profilers: jsonOf(profilers),
  troubles: jsonOf(troubles),
  labels: textList('Node labels, set with `fsched start --label`.'),
  ways: nullable(integer('Total ways across all LLC domains.')),
  free_ways: nullable(Type.Integer()),
  reserved: Type.Optional(jsonOf(MemberView.properties.reserved)),
  instances: Type.Optional(
    Type.Array(
      Type.Object({
        id: Type.String(),
        task_id: nullable(text("Null for another tenant's instance.")),
        state: jsonOf(BlockState),
      }),
      {
        description:
          'Budgets of handler processes. One with a CPU reservation also appears among the `runs` of its LLC domain. GET /instances lists the processes.',
      },
    ),
  ),
  llc: Type.Array(Domain, {
    description: 'Last-level caches. Empty until the node reports its capacity.',
  }),
});
export type WorkerJson = Static<typeof Worker>;

const UNKNOWN = Object.fromEntries(Object.keys(machineProperties).map((key) => [key, null])) as {
  readonly [K in keyof typeof machineProperties]: null;
};

/** @param within the tenant whose functions the caller may see; null for all */
function presentWorker(view: MemberView, within: string | null): WorkerJson {
  const { member, role, host, alive, drained = false, runs = 0, lag = null, lastHeardMs, capacity } = view;
  const {
    domains,
    load1,
    profilers,
    troubles,
    labels = [],
    modelVersion: _,
    ...machine
  } = capacity ?? {
    ...UNKNOWN,
    domains: [],
    load1: null,
    profilers: [],
    troubles: [],
    labels: [],
    modelVersion: null,
  };
  const { apiToken: __, machine: _addresses, ...known } = member;
  const total = (ways: (domain: DomainView) => number) =>
    capacity === null ? null : domains.reduce((sum, domain) => sum + ways(domain), 0);
  return {
    ...toJson(known),
    role,
    host,
    alive,
    ...(view.stalled && { stalled: true }),
    drained,
    ...(view.drain && within === null && { drain: toJson(view.drain) }),
    runs,
    lag,
    last_heard_seconds: lastHeardMs === null ? null : Math.round(lastHeardMs) / 1000,
    ...toJson(machine),
    feature_level: capacity === null ? null : advertisedLevel(capacity),
    load: load1,
    profilers: [...profilers],
    troubles: [...troubles],
    labels: [...labels],
    ways: total((domain) => domain.ways),
    free_ways: total((domain) => domain.freeWays),
    llc: toJson(domains),
    ...(view.reserved && { reserved: toJson(view.reserved) }),
    ...(view.instances && {
      instances: view.instances.map(({ id, taskId, tenant, state }) => ({
        id,
        task_id: within === null || isWithin(tenant, within) ? taskId : null,
        state,
      })),
    }),
  };
}

const workerExample: WorkerJson = {
  id: '12D3KooWExample',
  name: 'alpha',
  host: '192.168.1.10',
  addresses: ['/ip4/192.168.1.10/tcp/8300'],
  may_vote: true,
  joined_by: '3f1c9a52d0e84b6f',
  role: 'master',
  alive: true,
  drained: false,
  runs: 1,
  lag: 0,
  last_heard_seconds: 0,
  joined_at: '2025-01-31T12:00:00.000Z',
  version: '0.7.1',
  feature_level: 2,
  cpus: 2,
  cpu_model: 'Example CPU',
  memory_bytes: 8589934592,
  free_memory_bytes: 4294967296,
  load: 0.25,
  enforcement: 'unenforced',
  profilers: ['cachegrind', 'wallclock'],
  takes_runs: true,
  troubles: [],
  labels: ['gpu=a100'],
  ways: 16,
  free_ways: 12,
  llc: [
    {
      id: 0,
      cpus: [0, 1],
      ways: 16,
      free_ways: 12,
      min_ways: 1,
      way_bytes: 1048576,
      masks: { reserve: 49152, foreign: 0, io: 49152, pool: 0 },
      occupancy_bytes: 3_900_000,
      pool_bandwidth_percent: null,
      runs: [
        {
          run_id: 'run123',
          attempt: 1,
          domain: 0,
          sensitive: true,
          ways: 4,
          hold: 'partition',
          mask: 15,
          occupancy_bytes: 3_900_000,
        },
      ],
    },
  ],
};

/** The field names that clients of the original API expect. */
const originalsOf = ({ ways, free_ways }: WorkerJson) => ({ total_cache: ways, free_cache: free_ways });

const ListedWorker = named('ListedWorker', {
  ...Worker.properties,
  total_cache: nullable(integer('The same as `ways`.')),
  free_cache: nullable(integer('The same as `free_ways`.')),
});

export const WorkerMap = Type.Record(Type.String(), ListedWorker, {
  title: 'WorkerMap',
  description: 'System information by id.',
  examples: [{ '12D3KooWExample': { ...workerExample, ...originalsOf(workerExample) } }],
});

export const presentWorkerMap = (
  views: readonly MemberView[],
  within: string | null,
): Static<typeof WorkerMap> =>
  Object.fromEntries(
    views
      .map((view) => presentWorker(view, within))
      .map((worker) => [worker.id, { ...worker, ...originalsOf(worker) }]),
  );

export const WorkerParams = Type.Object({
  id: Type.String({
    minLength: 1,
    maxLength: 128,
    description: 'Id of the worker, as GET /cluster/workers lists it.',
  }),
});

export const DrainBody = documented('DrainRequest', {
  properties: {
    drained: flag('A drained node accepts no new runs and transfers leadership.'),
  },
  examples: [{ drained: true }],
});
export const Drained = documented('Drained', {
  description:
    "The drain state is committed and survives a failover. GET /cluster shows its progress in the member's `drain`.",
  properties: { id: Type.String(), drained: Type.Boolean() },
  examples: [{ id: '12D3KooWExample', drained: true }],
});

export const LogLevelBody = documented('LogLevelRequest', {
  properties: { level: LogLevel },
  examples: [{ level: 'debug' }],
});
export const ChangedLogLevel = documented('ChangedLogLevel', {
  description: 'The log level, which applies until the node restarts.',
  properties: { id: Type.String(), level: LogLevel },
  examples: [{ id: '12D3KooWExample', level: 'debug' }],
});

export const HandoverBody = documented('HandoverRequest', {
  properties: {
    to: Type.Optional(
      Type.String({
        minLength: 1,
        maxLength: 128,
        description: 'Id of the target voter. Default: the voter with the most up-to-date log.',
      }),
    ),
  },
  examples: [{ to: '12D3KooWExample' }],
});
export const Handover = documented('Handover', {
  description:
    'The transfer has started. GET /cluster shows the new master in a later term, or the same term if the transfer failed.',
  properties: { to: Type.String(), term: integer('The term that the transfer ends.') },
  examples: [{ to: '12D3KooWExample', term: 3 }],
});

const { commitIndex, appliedIndex, lastIndex } = ClusterView.properties.consensus.properties;
const { health, queued, running } = ClusterView.properties;

export const Cluster = documented('Cluster', {
  description: 'The cluster as its master sees it.',
  properties: {
    cluster_id: Type.String(),
    term: jsonOf(Term),
    master: jsonOf(nullable(NodeId)),
    feature_level: integer('Rises once all members support a higher level, and never falls.'),
    voters: Type.Array(Type.String()),
    learners: Type.Array(Type.String()),
    ...jsonProperties({ commitIndex, appliedIndex, lastIndex }),
    members: Type.Array(Worker),
    ...jsonProperties({ health, versions: TableVersions, queued, running }),
  },
  examples: [
    {
      cluster_id: 'c0ffee',
      term: 3,
      master: '12D3KooWExample',
      voters: ['12D3KooWExample'],
      learners: [],
      feature_level: 2,
      commit_index: 42,
      applied_index: 42,
      last_index: 42,
      members: [workerExample],
      health: { state: 'healthy', reasons: [] },
      versions: { members: 1, tasks: 1, profiles: 1, runs: 4, models: 0, observations: 3 },
      queued: 0,
      running: 1,
    },
  ],
});
export type ClusterJson = Static<typeof Cluster>;

export function presentCluster(view: ClusterView, within: string | null): ClusterJson {
  const { term, leader, configuration, commitIndex, appliedIndex, lastIndex } = view.consensus;
  const { health, versions, queued, running } = view;
  return {
    cluster_id: view.clusterId ?? '',
    term,
    master: leader,
    feature_level: advertisedLevel(view),
    ...toJson(configuration),
    ...toJson({ commitIndex, appliedIndex, lastIndex, health, versions, queued, running }),
    members: view.members.map((member) => presentWorker(member, within)),
  };
}
