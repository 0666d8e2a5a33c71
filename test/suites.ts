/** Assigns each test file to exactly one suite, and decides the order in which files start. */
import { globSync } from 'node:fs';
import { join } from 'node:path';

export const ROOT = join(import.meta.dirname, '..');

/** Unit tests and simulations that take more than about a second per file, grouped by the reason. */
const SLOW: readonly string[] = [
  // Real processes and sandboxes.
  'unit/{without-launcher,without-mount-template,launcher-arm64}',
  'unit/worker/{archive,borrowed-*,capture,cleanup-retry,command,crash,deployed-run,disk-watch,exhausted}',
  'unit/worker/{interpreters,kill,lanes,launch,like-a-shell,resident,resident-lifecycle,run-*,secret-files}',
  'unit/worker/{disk-usage,freezer,neighbour,profilers,server-sandbox,slices,time-sharing,unpacked-run}',
  'unit/worker/{virtual-environment,warm,warm-imports,work-directory}',
  'unit/isolation/{call-protection,closed-programs,cpu-priorities,isolation,latch,memory,no-home,own-users,priority}',
  'unit/isolation/{run-users,sandbox,shared-directories,stopped-killers,uid-claims,uid-sharing,view}',
  'unit/runtimes/{like-lambda,node,provided,python,revisions,server-bridge,transports,typescript}',
  'unit/{commands/exec,environments/build-steps}',
  'unit/{bundle/real-tools,doctor/doctor,launcher/open-launcher,llc/resctrl-real,packages/supply-chain}',
  // Real libp2p nodes.
  'unit/mesh/{auth-failure-throttle,blob,calls,duplicate-peers,http,join,redial,unauthenticated-peers}',
  // Real timeouts, a new HTTP server for each of many tests, or a request to every route.
  'unit/rest/{access,callers,connection*,domain*,events,execution,failover,forward,lambda-errors,openapi}',
  'unit/rest/{probes,rate-limits,resources,slow-clients,tls,tokens,unknown-keys,upload}',
  'unit/rest/{authorizer-functions,dashboard,http-routes,lambda,lambda-functions,older-release,secrets,submit}',
  'unit/rest/{alias-deletion,lambda-aliases,lambda-mappings,long-requests,predictor,schedules}',
  'unit/{logs/otlp-logs,source-watcher,store/s3-client}',
  'unit/{gateway/same-path,ports/small-file,service/{event-loop-monitor,invitation}}',
  // Large files, archives and databases.
  'unit/images/{keeper,registry,store,transfer}',
  'unit/store/{blob-hash,blob-migration,blob-store,damaged-log,patient-log-store,s3-queue}',
  'unit/store/{history/{archive,expiry},log-store}',
  'unit/{bundle/cache,projects/layers,llc/topology,master/functions/{build-command,deployments},recovery/backup-file}',
  // Training, simulations and many generated cases.
  'unit/predictor/{dataset,eval-report,explain-svg,hierarchy}',
  'unit/predictor/{model/{model-predictor,neural-model,prior},sharing/{policies,shared-cache,simulated-cache}}',
  'unit/llc/{allocation,classes-property,many-cores,partitions-contract,partitions-leaks,spare-ways,yielding}',
  'unit/master/{accounting,runs/scheduling-reconciliation,triggers/{cron-runner,schedule-service}}',
  'unit/{invoke/local-scaling,state/{active-runs,image}}',
  'unit/{{consensus,protocols}/codec,invoke/scaling,scheduler/golden-placements,service/event-log}',
  'simulation/*',
];

/**
 * Rules that map file patterns to suites. The first match wins. The last rule matches everything, so that the tests in
 * a new directory always belong to a suite.
 */
export const RULES: readonly (readonly [patterns: readonly string[], suite: string | null])[] = [
  // `test:install` and `test:upgrade` run these.
  [['install/routes', 'compat/*-upgrade'], null],
  [[...SLOW, 'long/{training,gossip}'], 'slow'],
  [['unit/**/*', 'cluster/three-nodes'], 'quick'],
  [['long/{python-builds,valgrind/*}'], 'toolchains'],
  [['long/**/*'], 'tools'],
  [['external/*'], 'external'],
  [['*/*'], 'daemons'],
];

/** The slowest files start first; otherwise one of them finishes alone while the other cores idle. */
const START_FIRST = [
  'long/cli',
  'cluster/{conformance,lambda,examples,membership,model,join-tokens,api-tokens,triggers}',
  'cluster/{failover,recover,arrays,clients,full-disk,sick-node}',
  '{hostile,ui}/*',
  '{cluster/three-nodes,unit/{rest,worker,master,isolation,without-launcher}}',
  '{simulation/*,unit/{mesh,predictor,llc,invoke,projects,store}}',
];

export const SUITES: readonly string[] = RULES.flatMap(([, suite]) => suite ?? []);

/** Returns the test files that match a pattern, relative to the repository. */
export const expand = (pattern: string): string[] =>
  globSync(`test/${pattern}.test.ts`, { cwd: ROOT }).sort();

/** Returns the top-level file that runs `file`: `test/unit/mesh.test.ts` for everything in `test/unit/mesh/`. */
export const entryOf = (file: string): string => file.replace(/^(test\/[^/]+\/[^/]+)\/.+$/, '$1.test.ts');

/** Returns the files that hold the tests of the suites, without the files that only load a directory. */
export function testsOf(suites: readonly (string | null)[]): string[] {
  const suiteOf = new Map<string, string | null>();
  for (const [patterns, suite] of RULES.toReversed())
    for (const file of patterns.flatMap(expand)) suiteOf.set(file, suite);
  for (const file of suiteOf.keys()) if (entryOf(file) !== file) suiteOf.delete(entryOf(file));
  return [...suiteOf].flatMap(([file, suite]) => (suites.includes(suite) ? file : [])).sort();
}

/** Returns the absolute paths of the top-level files that run the suites, in start order. */
export function filesOf(suites: readonly string[]): string[] {
  const files = testsOf(suites).map(entryOf);
  const first = START_FIRST.flatMap(expand).filter((file) => files.includes(file));
  return [...new Set([...first, ...files])].map((file) => join(ROOT, file));
}
