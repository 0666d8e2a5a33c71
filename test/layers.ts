/** States what may import what, types included. `npm run check` runs this file. */
import picomatch from 'picomatch';
import { whyUnlisted } from './connections.ts';
import { importsOf, PRODUCT, readSources } from './import-graph.ts';

/** The folders of each directory, from top to bottom. A folder may import only those after it. */
export const ORDER: Readonly<Record<string, readonly string[]>> = {
  '': ['test', 'site', 'packaging', 'cli', 'node', 'predictor', 'protocols', 'client'],
  'node/': ['daemon', 'api', 'master', 'calls', 'worker', 'code', 'cluster', 'llc', 'base'],
  'node/api/': ['ui', 'rest', 'service', 'health'],
  'node/master/': [
    'problems',
    'projects',
    'lambda',
    'functions',
    'certificates',
    'backups',
    'volumes',
    'triggers',
    'arrays',
    'profiling',
    'budgets',
    'async-events',
    'sources',
    'runs',
    'sizing',
    'scheduler',
    'files',
    'archive',
    'access',
    'inputs',
    'cluster',
  ],
  'node/calls/': ['sources', 'gateway', 'entries', 'http', 'logs', 'routing', 'host', 'queue'],
  'node/worker/': [
    'profilers',
    'volumes',
    'handlers',
    'exec',
    'workspace',
    'firewall',
    'warm',
    'process',
    'observation',
    'isolation',
    'quota',
    'launcher',
  ],
  'node/code/': ['images', 'platforms', 'plans', 'environments', 'runtimes', 'manifests', 'bundle'],
  'node/cluster/': ['recovery', 'membership', 'store', 'mesh', 'state', 'consensus'],
  'node/llc/': ['partitions', 'classes', 'groups', 'emulator', 'resctrl', 'allocation'],
  'node/base/': ['secrets', 'tracing', 'net', 'os', 'lib'],
};

/** In a list of patterns, one that starts with `!` is an exception. */
interface Restriction {
  readonly in: readonly string[];
  readonly forbid: readonly string[];
  readonly because: string;
}

const IO = 'node:{fs,net,http,os,child_process,worker_threads,timers}{,/*}';
const BUILT_IN = 'node:*{,/*}';
const MESH_PROTOCOLS = 'protocols/!(schema|input)/**';

/** Rules that are stricter than the order. */
export const RESTRICTIONS: readonly Restriction[] = [
  {
    in: ['cli/**', 'node/api/ui/**'],
    forbid: ['node/api/rest/schemas/**'],
    because: 'clients take API types from client/',
  },
  { in: ['client/**'], forbid: [BUILT_IN, 'package.json'], because: 'the client also runs in browsers' },
  {
    in: ['protocols/schema/**'],
    forbid: ['{protocols,client}/**', 'package.json', '!protocols/schema/**'],
    because: 'schemas import nothing else',
  },
  { in: ['predictor/**'], forbid: [MESH_PROTOCOLS], because: 'the predictor knows nothing of the mesh' },
  {
    in: ['node/daemon/{config,doctor,selftest}/**'],
    forbid: ['node/daemon/*.ts'],
    because: 'this runs without a daemon',
  },
  {
    in: ['node/daemon/config/**'],
    forbid: ['node/{api,master,calls/host,worker,cluster}/**'],
    because: 'settings are read before anything else exists',
  },
  {
    in: ['node/api/rest/**'],
    forbid: [
      'node/{cluster,worker,calls/host,llc}/**',
      '!node/cluster/{state/*,recovery/*,store/history/{lookup,failed-events}}.ts',
    ],
    because: 'routes read the state, and reach the rest of the daemon through node/api/service/services.ts',
  },
  {
    in: ['node/api/{ui,health}/**'],
    forbid: [BUILT_IN, 'node/{api/service,master,calls/host,worker,cluster,llc}/**'],
    because: 'the dashboard runs in browsers',
  },
  {
    in: ['node/api/ui/shared/**'],
    forbid: ['{node,predictor,protocols}/**', '!{node/{api/ui/shared,base/lib},protocols/schema}/**'],
    because: 'this runs in browsers and in the CLI',
  },
  {
    in: ['node/master/scheduler/**'],
    forbid: [
      BUILT_IN,
      '{node,protocols/invoke}/**',
      '!node/{master/scheduler,cluster/state,llc/allocation,base/lib}/**',
      '!node/{cluster/{consensus/{types,configuration},membership/pace},llc/{masks,profiler-traits}}.ts',
    ],
    because: 'the scheduler is pure, and reads the cluster through ClusterView',
  },
  {
    in: ['node/**', '!node/calls/sources/{source-worker.ts,kafka/*,sqs/*,rabbitmq/*}'],
    forbid: ['node/calls/sources/{kafka,sqs,rabbitmq}/**'],
    because: "brokers' clients may run only in the event source thread, whose guard applies permits",
  },
  {
    in: ['node/calls/http/**'],
    forbid: ['node/{calls/host,worker,cluster/{state,store}}/**'],
    because: 'gateways run this without the state',
  },
  {
    in: ['node/{worker,calls/host}/**'],
    forbid: ['node/cluster/{mesh,membership,state,store}/**'],
    because: 'a worker has no cluster state',
  },
  {
    in: ['node/cluster/{mesh,membership}/**'],
    forbid: ['node/llc/**'],
    because: 'the mesh knows nothing of caches',
  },
  { in: ['node/cluster/mesh/**'], forbid: ['node/cluster/state/**'], because: 'the mesh is only libp2p' },
  {
    in: [
      'node/cluster/{state,consensus}/**',
      '!node/cluster/consensus/{driver,replica}.ts',
      'node/master/inputs/submission.ts',
    ],
    forbid: [
      IO,
      'node/{base/os/adapters,cluster/mesh/libp2p*}.ts',
      '{node/{calls/host,worker,cluster/store},predictor}/**',
    ],
    because: 'a pure core reaches the outside through ports',
  },
  {
    in: ['node/base/{lib,os,net}/**'],
    forbid: ['{predictor,client}/**', MESH_PROTOCOLS],
    because: 'utilities know only the schemas',
  },
  { in: ['node/base/lib/**'], forbid: [IO, '!node:timers/promises'], because: 'these utilities do no I/O' },
];

function matcherOf(patterns: readonly string[]): (path: string) => boolean {
  const ignore = patterns.filter((each) => each.startsWith('!')).map((each) => each.slice(1));
  return picomatch(
    patterns.filter((each) => !each.startsWith('!')),
    { ignore },
  );
}

const MATCHERS = RESTRICTIONS.map((each) => ({
  ...each,
  in: matcherOf(each.in),
  forbid: matcherOf(each.forbid),
}));

/** Returns null if `file` may import `target`. */
export function whyForbidden(file: string, target: string): string | null {
  for (const [parent, folders] of Object.entries(ORDER)) {
    const rankOf = (path: string): number =>
      folders.findIndex((name) => path.startsWith(`${parent}${name}/`));
    if (rankOf(target) >= 0 && rankOf(target) < rankOf(file))
      return `imports run one way: ${folders.join(' -> ')}`;
  }
  return MATCHERS.find((each) => each.in(file) && each.forbid(target))?.because ?? null;
}

if (import.meta.main)
  for (const [file, text] of readSources(PRODUCT)) {
    const forbidden = importsOf(file, text).flatMap(({ target }) => {
      const reason = whyForbidden(file, target);
      return reason === null ? [] : `${file} must not import ${target}, because ${reason} (test/layers.ts)`;
    });
    for (const message of forbidden.concat(whyUnlisted(file, text) ?? [])) {
      console.error(message);
      process.exitCode = 1;
    }
  }
