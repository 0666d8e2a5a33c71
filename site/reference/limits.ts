/** Lists the sizes and counts that fsched enforces. Every value is imported from the code that enforces it. */

import { YAML_LIMITS } from '../../cli/projects/reading/yaml.ts';
import { MAX_METRIC_FUNCTIONS } from '../../node/api/rest/invocation-metrics.ts';
import { BUDGET_BYTES } from '../../node/api/rest/lambda/raw-body.ts';
import { RETAINED_EVENTS } from '../../node/api/service/events/event-log.ts';
import { plural, formatBytes as size } from '../../node/base/lib/format.ts';
import { MAX_DEPTH as MAX_DEPTH_OF_JSON, MAX_VALUES as MAX_JSON_VALUES } from '../../node/base/lib/json.ts';
import { SHARE as LOOP_SHARE } from '../../node/base/lib/pacer.ts';
import { LOOKUP_LIMIT_MS, LOOKUPS_PER_TENANT } from '../../node/base/net/lookup.ts';
import {
  MAX_INLINE_BYTES,
  MAX_MEDIUM_BYTES,
  MAX_PAYLOAD_HEAP_MIB,
} from '../../node/base/os/payload-thread.ts';
import { NARROW_RUN_UIDS, type UidRange, WIDE_RUN_UIDS } from '../../node/base/os/uid-range.ts';
import { MAX_QUEUED_SPANS } from '../../node/base/tracing/tracing.ts';
import { MAX_CACHED_BYTES } from '../../node/calls/entries/authorizers/authorizers.ts';
import { MAX_RESULT_BYTES } from '../../node/calls/entries/authorizers/decision.ts';
import { MAX_IMPORTED_BYTES } from '../../node/calls/entries/authorizers/jwt.ts';
import { MAX_CACHED_KEY_BYTES } from '../../node/calls/entries/authorizers/signing-keys.ts';
import { MAX_REMEMBERED } from '../../node/calls/entries/lambda/retry-guard.ts';
import { MAX_HEADER_BYTES } from '../../node/calls/entries/urls/response.ts';
import { SITE_CACHE } from '../../node/calls/entries/urls/site-cache.ts';
import { MAX_ANSWERS } from '../../node/calls/gateway/child/answer-cache.ts';
import {
  BURST_MS,
  LOGGED_PER_SECOND,
  TENANT_FACTOR,
} from '../../node/calls/gateway/child/request-sampler.ts';
import { BUFFER_BYTES, SMALL_BYTES } from '../../node/calls/gateway/clients/buffer-budget.ts';
import { RESTING } from '../../node/calls/gateway/loans/ports.ts';
import { MAX_UNUSED_PASSES } from '../../node/calls/gateway/peers/link-passes.ts';
import { MAX_ROUTES as MAX_PEER_ROUTES } from '../../node/calls/gateway/peers/peer-router.ts';
import { MAX_LOG_BYTES, RETAINED_BYTES } from '../../node/calls/host/call-log.ts';
import { restDefaults } from '../../node/calls/http/options.ts';
import { INVOCATION_FACTOR, WINDOW_MS } from '../../node/calls/http/rate-limits.ts';
import { MAX_EXPORT_QUEUE_BYTES } from '../../node/calls/logs/otlp-logs.ts';
import { SLOW_MS } from '../../node/calls/logs/request-kinds.ts';
import { QUEUE_BYTES, REQUESTS_SHARE } from '../../node/calls/logs/writer.ts';
import { MAX_QUEUED_BYTES, MAX_QUEUED_CALLS } from '../../node/calls/queue/call-queue.ts';
import { MAX_FUNCTIONS } from '../../node/calls/routing/call-stats.ts';
import { MAX_LOADS_PER_TENANT } from '../../node/calls/routing/load-turns.ts';
import { MAX_VERSIONS } from '../../node/calls/routing/refusal-log.ts';
import { MAX_RELOADED } from '../../node/calls/routing/reloader.ts';
import { QUEUE_TIMEOUT_MS } from '../../node/calls/routing/route.ts';
import { MAX_HELD_BATCH_BYTES, MAX_PREFETCHED_BYTES } from '../../node/calls/sources/host.ts';
import { KEPT_AUDIT_ENTRIES } from '../../node/cluster/state/audit-trail.ts';
import { KEPT_SERIES } from '../../node/cluster/state/run-times.ts';
import { FLUSH_BYTES } from '../../node/cluster/store/blobs/blob-file.ts';
import { TENANT_FETCHES } from '../../node/cluster/store/blobs/fetch-shares.ts';
import { MAX_UNCOMMITTED, UNCOMMITTED_LARGEST } from '../../node/cluster/store/blobs/push-intake.ts';
import { CACHED_SEGMENTS } from '../../node/cluster/store/history/segment-reader.ts';
import { BUNDLE_LIMITS } from '../../node/code/bundle/member.ts';
import { MAX_IMAGE_BYTES } from '../../node/code/images/root-cache.ts';
import { MAX_ENTRIES } from '../../node/code/images/tree.ts';
import { FIXED_DEFAULTS as NODE } from '../../node/daemon/config/config.ts';
import { MAX_BEST_EFFORT_PARTITIONS } from '../../node/llc/allocation/yielding.ts';
import { MAX_CALL_DELAY_MS } from '../../node/llc/classes/cache-classes.ts';
import { MAX_SAMPLE_GROUPS } from '../../node/llc/groups/sample-groups.ts';
import { CLUSTER_LIMITS } from '../../node/master/access/cluster-limits.ts';
import { MAX_TENANTS } from '../../node/master/access/tenant-service.ts';
import { MAX_LIVE_TOKENS } from '../../node/master/access/token-service.ts';
import { MEMORY_BYTES as FINISHED_BYTES } from '../../node/master/archive/batch.ts';
import { KEEP_FINISHED_MS, TENANT_ARRAYS, TENANT_MIB } from '../../node/master/arrays/limits.ts';
import { TENANT_SLOTS } from '../../node/master/async-events/delivery-loop.ts';
import { MAX_SETS_PER_TENANT, SET_TURN_MS } from '../../node/master/backups/volume-sets.ts';
import {
  MAX_CERTIFICATES_PER_TENANT,
  TENANT_ORDERS,
} from '../../node/master/certificates/certificate-service.ts';
import { DOMAIN_LIMIT } from '../../node/master/certificates/schedule.ts';
import { MAX_UPLOADS } from '../../node/master/files/file-service.ts';
import { TENANT_PUSHES } from '../../node/master/files/push-shares.ts';
import { MAX_ACTIVE_PER_TENANT } from '../../node/master/functions/deploy-jobs.ts';
import { FAILURE_LIMITS } from '../../node/master/functions/failed-deploys.ts';
import { MAX_OWN_BACKOFF_MS } from '../../node/master/runs/dispatcher.ts';
import { MAX_PENDING_DELIVERIES, STALLED_MS } from '../../node/master/runs/event-backlog.ts';
import { MAX_RECORD_BYTES } from '../../node/master/runs/event-store.ts';
import { LARGE_EVENTS } from '../../node/master/runs/scheduling-loop.ts';
import { MAX_COPIES_PER_CPU } from '../../node/master/scheduler/filters/schedule-copies.ts';
import { MAX_TRAINING_TASKS } from '../../node/master/sizing/trainer.ts';
import { MAX_CREDENTIAL_BYTES } from '../../node/master/sources/coordinator.ts';
import { MAX_BACKLOG } from '../../node/master/triggers/cron-runner.ts';
import { TENANTS_SUBJECTS } from '../../node/master/triggers/problems/steps.ts';
import { BACKLOG } from '../../node/master/triggers/webhook-sender.ts';
import { MAX_TRANSFERS_PER_TENANT } from '../../node/master/volumes/transfers.ts';
import { LIMITS as TASK_ARCHIVE } from '../../node/worker/archive.ts';
import { MAX_WARM_PROCESSES } from '../../node/worker/exec/warm-pool.ts';
import { MAX_ANSWER_ADDRESSES, MAX_QUERY_BYTES } from '../../node/worker/firewall/dns-message.ts';
import { AT_A_TIME, PER_PERIOD, PERIOD_MS } from '../../node/worker/firewall/name-shares.ts';
import { MAX_ADDRESSES } from '../../node/worker/firewall/resolved-names.ts';
import { DNS_PACKETS } from '../../node/worker/firewall/ruleset.ts';
import { LONGEST_PAUSE_MS } from '../../node/worker/isolation/priority/call-protection.ts';
import { MAX_SERIES } from '../../node/worker/observation/observer.ts';
import { BUDGETS } from '../../node/worker/observation/sample-budget.ts';
import { BUDGET as COMPILER } from '../../node/worker/workspace/compiled.ts';
import { MAX_PARAMETERS_VARIABLE_BYTES } from '../../node/worker/workspace/variables.ts';
import { MAX_ALIASES_PER_FUNCTION } from '../../protocols/schema/alias.ts';
import {
  MAX_ARRAY_BYTES,
  MAX_ARRAY_ITEMS,
  MAX_ARRAY_RETRIES,
  MAX_CHUNK_BYTES,
  MAX_CHUNK_ITEMS,
} from '../../protocols/schema/array.ts';
import { MAX_HOPS, MAX_RUN_EVENT_BYTES } from '../../protocols/schema/async-event.ts';
import { MAX_CRASH_LOOPS, MAX_OUTCOME_VERSIONS } from '../../protocols/schema/call-outcomes.ts';
import { MAX_CHAIN, MAX_LISTED } from '../../protocols/schema/callers.ts';
import { MAX_DOMAINS_PER_TENANT } from '../../protocols/schema/domain.ts';
import {
  MAX_MEMBERS,
  MAX_OUTPUT_BYTES,
  MAX_PARAMETERS_BYTES,
  MAX_TIME_LIMIT_MS,
  TimeLimitField,
} from '../../protocols/schema/fields.ts';
import { MAX_RUN_FILES } from '../../protocols/schema/files.ts';
import { MAX_INSTANCES, MAX_VALUE_BYTES } from '../../protocols/schema/function.ts';
import { LOG_TAIL_BYTES, MAX_EVENT_BYTES } from '../../protocols/schema/invocation.ts';
import { MAX_LAYERS } from '../../protocols/schema/oci-image.ts';
import { MAX_LISTED_PROBLEMS } from '../../protocols/schema/problem.ts';
import { MAX_PROCESS_TYPES, MAX_WORKERS } from '../../protocols/schema/process-types.ts';
import {
  KEPT_RELEASES,
  MAX_PROJECT_FUNCTIONS,
  MAX_PROJECT_SCHEDULES,
  MAX_PROJECTS_PER_TENANT,
} from '../../protocols/schema/project.ts';
import { MAX_LOGINS_PER_TENANT } from '../../protocols/schema/registry-login.ts';
import {
  MAX_ROUTE_SET_BYTES,
  MAX_ROUTE_SETS_PER_TENANT,
  MAX_ROUTES,
} from '../../protocols/schema/route-set.ts';
import { MAX_SCHEDULED_PARAMETERS_BYTES } from '../../protocols/schema/schedule.ts';
import {
  MAX_SECRET_BYTES,
  MAX_SECRET_VARIABLES,
  MAX_SECRETS,
  MAX_SECRETS_BYTES,
} from '../../protocols/schema/secret.ts';
import { MAX_STAGES } from '../../protocols/schema/stage.ts';
import { MAX_VARIABLES_BYTES, Variable } from '../../protocols/schema/task.ts';
import { MAX_NETWORK_RULES } from '../../protocols/schema/tenant.ts';
import {
  BYTES_PER_FILE,
  MAX_MOUNTS,
  MAX_VOLUMES_PER_TENANT,
  VOLUME_BYTES,
} from '../../protocols/schema/volume.ts';
import { code, tableOf } from '../markdown.ts';

const count = (value: number): string => value.toLocaleString('en-US');
const seconds = (ms: number): string => `${ms / 1000} s`;
const days = (ms: number): string => plural(ms / 86_400_000, 'day');
const users = ({ first, last }: UidRange): string => count(last - first + 1);

/** The types of TypeBox omit the bounds of a schema. */
const boundOf = (schema: object, name: 'maximum' | 'maxLength'): number => Reflect.get(schema, name);

/** How tenants share a limit. `share`, `pool`, `history` and `turns` are in node/base/lib/tenant-shares.ts. */
const SHARING = {
  /** The limit is on one object, request or caller, so tenants do not compete for it. */
  object: '',
  tenant: 'Each its own',
  admin: 'Only admins add',
  share: 'Share',
  pool: 'Share, with reserve',
  history: 'Largest loses',
  turns: 'Turns',
  weight: 'By weight',
  none: 'Not divided',
};

type Row = readonly [item: string, sharing: keyof typeof SHARING, limit: string, ...nodeOptions: string[]];

const LIMITS: Readonly<Record<string, readonly Row[]>> = {
  Calls: [
    ['Event of a direct call', 'object', size(MAX_EVENT_BYTES)],
    ['Return value', 'object', size(MAX_VALUE_BYTES)],
    ['Headers and cookies that a handler returns to a URL', 'object', size(MAX_HEADER_BYTES)],
    ['Response of an authorizer', 'object', size(MAX_RESULT_BYTES)],
    ["Cache of authorizers' responses, per gateway", 'history', size(MAX_CACHED_BYTES)],
    ["Cache of issuers' keys, per node", 'history', size(MAX_CACHED_KEY_BYTES)],
    ['Cache of static sites, per gateway', 'history', size(SITE_CACHE.bytes)],
    ['Versions that a node loads again after a restart', 'history', count(MAX_RELOADED)],
    ['Cache of imported keys, per gateway', 'history', size(MAX_IMPORTED_BYTES)],
    ['Cache of functions, hosts and tokens, per gateway', 'history', count(MAX_ANSWERS)],
    ['Idle processes with open pipes, per gateway', 'history', count(RESTING.max)],
    [`Buffered events and results over ${size(SMALL_BYTES)}, per gateway`, 'pool', size(BUFFER_BYTES)],
    ['Versions that a gateway sends directly to other nodes', 'pool', count(MAX_PEER_ROUTES)],
    [
      'Batches of event sources in memory, per node, if there are tenants',
      'pool',
      `${size(MAX_HELD_BATCH_BYTES)}. Beyond that, each source has one batch at a time`,
    ],
    [
      'Queue of a function version, per node',
      'object',
      `${count(MAX_QUEUED_CALLS)} calls or ${size(MAX_QUEUED_BYTES)}. A call waits up to ${seconds(QUEUE_TIMEOUT_MS)}`,
    ],
    [
      'Log of a direct call',
      'object',
      `The first ${size(RETAINED_BYTES)} are retained. The call fails above ${size(MAX_LOG_BYTES)}`,
    ],
    [
      'Log of a worker, per second',
      'object',
      `${size(RETAINED_BYTES)} are retained. The worker is restarted above ${size(MAX_LOG_BYTES)}`,
    ],
    ['Log tail in a response', 'object', size(LOG_TAIL_BYTES)],
    [
      'Log entries that wait for the disk',
      'pool',
      `${size(QUEUE_BYTES.series)} per function, and ${size(QUEUE_BYTES.node)} per node`,
    ],
    [
      'Functions with recent statistics, per node',
      'history',
      `${count(MAX_FUNCTIONS)}. \`stats --since\` reads all from disk`,
    ],
    [
      'Requests per caller and node',
      'object',
      `${NODE.rateLimit} a second, averaged over ${seconds(WINDOW_MS)}, or ${INVOCATION_FACTOR} times that for direct calls. Trusted local users are exempt`,
      '--rate-limit',
    ],
    ['Functions with metrics, per node', 'history', count(MAX_METRIC_FUNCTIONS)],
    ['Versions with counts of refusals, per node', 'history', count(MAX_VERSIONS)],
    ['Lambda calls whose retries a node recognizes', 'history', count(MAX_REMEMBERED)],
    ['Buffered Lambda events and management requests, per node', 'pool', size(BUDGET_BYTES)],
    ['Stored logs, per node', 'tenant', size(NODE.keepLogsBytes), '--keep-logs-bytes'],
    ['Stored requests, per node', 'tenant', size(REQUESTS_SHARE * NODE.keepLogsBytes), '--keep-logs-bytes'],
    [
      'Logged requests of one kind, per gateway',
      'tenant',
      `${LOGGED_PER_SECOND.ordinary} a second for a version, or ${LOGGED_PER_SECOND.preferred} that fail or take ${seconds(SLOW_MS)}, averaged over ${seconds(BURST_MS)}. ${TENANT_FACTOR} times that for a top-level tenant`,
    ],
    ['Log entries that wait for the collector, per node', 'pool', size(MAX_EXPORT_QUEUE_BYTES)],
    [
      'Spans that wait for the collector, per process',
      'none',
      `${count(MAX_QUEUED_SPANS)}. A request's span begins before its tenant is known`,
    ],
    [
      'Fetched Kafka records, per node, if there are tenants',
      'pool',
      `${size(MAX_PREFETCHED_BYTES)}. Beyond that, a source fetches only when it has none`,
    ],
    [
      "Event sources' credentials sent to a node",
      'weight',
      `${size(MAX_CREDENTIAL_BYTES)} at a time. The rest follow`,
    ],
    [
      'Messages of a RabbitMQ trigger in memory',
      'object',
      'Its `--prefetch`, which needs the scope `operate`',
    ],
    ["A gateway's time", 'weight', 'One CPU'],
    [
      'Unused passes for links between gateways, per member',
      'none',
      `${MAX_UNUSED_PASSES}. Without one, the daemon relays the call`,
    ],
    ['Paging out idle instances, per node', 'turns', 'One at a time'],
    [
      'Loads that no call waits for, per node',
      'turns',
      `${MAX_LOADS_PER_TENANT} at a time per top-level tenant`,
    ],
    [
      `Parsing an event, a return value or a request over ${size(MAX_INLINE_BYTES)}, per process`,
      'turns',
      `One up to ${size(MAX_MEDIUM_BYTES)} and one larger at a time, each in a thread with a heap of ${MAX_PAYLOAD_HEAP_MIB} MiB`,
    ],
    [
      'Validating requests, writing JSON responses and reading logs',
      'tenant',
      `${100 * LOOP_SHARE} % of the event loop, after a burst`,
    ],
  ],
  'Runs and arrays': [
    ['Event of a durable run or asynchronous event, for a handler', 'object', size(MAX_RUN_EVENT_BYTES)],
    [
      "Event of a plain program, an array's item or a RabbitMQ trigger's run",
      'object',
      size(MAX_PARAMETERS_BYTES),
    ],
    [
      'Event of a schedule',
      'object',
      `${size(MAX_SCHEDULED_PARAMETERS_BYTES)}, in ${MAX_DEPTH_OF_JSON} levels`,
    ],
    ['Runs of a schedule', 'object', `${MAX_COPIES_PER_CPU} in progress per CPU, and ${MAX_BACKLOG} queued`],
    ['Event that is also passed in `FSCHED_PARAMETERS`', 'object', size(MAX_PARAMETERS_VARIABLE_BYTES)],
    [
      'Record for a destination',
      'object',
      `${size(MAX_RECORD_BYTES)} for a handler, and ${size(MAX_PARAMETERS_BYTES)} for a plain program`,
    ],
    ['Chain of destinations', 'object', count(MAX_HOPS)],
    ['Chain of calls between functions', 'object', count(MAX_CHAIN)],
    ['Names in `--calls` or `--callers`', 'object', count(MAX_LISTED)],
    [
      'Deliveries in progress, if there are tenants',
      'tenant',
      `${TENANT_SLOTS} per top-level tenant. A sub-tenant can take half of what its parent and siblings leave`,
    ],
    [
      'Pending deliveries, if there are tenants',
      'tenant',
      `${count(MAX_PENDING_DELIVERIES)} per top-level tenant. Then a function refuses events while its destination is over ${seconds(STALLED_MS)} behind`,
    ],
    [
      'Execution time',
      'object',
      `${seconds(NODE.timeLimitMs)} by default. A function can set up to ${days(MAX_TIME_LIMIT_MS)}, and a single run up to ${days(boundOf(TimeLimitField, 'maximum') * 1000)}`,
      '--time-limit-ms',
    ],
    [
      'Stored output of a run, per stream',
      'object',
      `${size(NODE.outputLimitBytes)} by default, and at most ${size(MAX_OUTPUT_BYTES)}`,
      '--output-limit-bytes',
    ],
    ['Files of a run', 'object', `${count(MAX_RUN_FILES)} named inputs and ${count(MAX_RUN_FILES)} outputs`],
    [
      '[Disk use](../secure/sandbox.md#disk-quota) of a run',
      'object',
      `${size(NODE.diskLimit)} and ${count(NODE.fileLimit)} files`,
      '--disk-limit',
      '--file-limit',
    ],
    ['Processes and threads of a run', 'object', count(NODE.processLimit), '--process-limit'],
    ['Open files per process', 'object', count(NODE.openFileLimit), '--open-file-limit'],
    [
      'Events that wait for their commit',
      'tenant',
      `${LARGE_EVENTS.atOnce} of ${size(LARGE_EVENTS.fromLength)} or more. Further ones wait`,
    ],
    [
      "Pause of a node's runs after one did not fit, or lacked its file",
      'none',
      `Up to ${seconds(MAX_OWN_BACKOFF_MS)}`,
    ],
    ['Speculative attempts', 'turns', 'The slowest runs of each tenant first'],
    ['Queued runs', 'share', count(NODE.queueLimit), '--queue-limit'],
    [
      'Array',
      'object',
      `${count(MAX_ARRAY_ITEMS)} items, ${size(MAX_ARRAY_BYTES)} of parameters and ${MAX_ARRAY_RETRIES} retries`,
    ],
    ['Array items in one request', 'object', `${count(MAX_CHUNK_ITEMS)} items and ${size(MAX_CHUNK_BYTES)}`],
    [
      'Arrays of a tenant',
      'tenant',
      `${count(TENANT_ARRAYS)} arrays and ${TENANT_MIB} MiB. A finished array is retained for ${days(KEEP_FINISHED_MS)}`,
    ],
    ['Storing, starting and cancelling array items', 'turns', 'One batch at a time'],
    [
      'Finished runs in memory',
      'history',
      `${count(NODE.runsInMemory)} or ${size(FINISHED_BYTES)}. Others are archived`,
      '--runs-in-memory',
    ],
    ['Pre-warmed processes, per node', 'history', `${MAX_WARM_PROCESSES}, and an eighth of the memory`],
  ],
  'Code and configuration': [
    [
      'Input file, output file, packed environment, image archive or image layer',
      'object',
      size(NODE.maxFileBytes),
      '--max-file-bytes',
    ],
    [
      'Unpacked bundle or environment',
      'object',
      `${size(BUNDLE_LIMITS.maxBytes)}, ${count(BUNDLE_LIMITS.maxMembers)} files and directories, and ${BUNDLE_LIMITS.maxDepth} levels`,
    ],
    [
      'Compiled code of a version',
      'object',
      `About ${size(COMPILER.bytes)} and ${COMPILER.cpuSeconds} s of CPU time. The rest is compiled on load`,
    ],
    [
      'Unpacked image',
      'object',
      `${size(MAX_IMAGE_BYTES)}, ${count(MAX_ENTRIES)} files and ${MAX_LAYERS} layers`,
    ],
    ['Task upload', 'object', size(NODE.maxUploadBytes), '--max-upload-bytes'],
    [
      'Unpacked archive of a task upload',
      'object',
      `${size(TASK_ARCHIVE.maxBytes)}, ${count(TASK_ARCHIVE.maxMembers)} entries and ${TASK_ARCHIVE.maxDepth} levels`,
    ],
    [
      'Other JSON request, such as a project without its code',
      'object',
      `${size(restDefaults.maxBodyBytes)}, and an event more for \`/submit\`. Apart from its events, ${MAX_JSON_VALUES.toLocaleString('en')} values in ${MAX_DEPTH_OF_JSON} levels`,
    ],
    [
      'Project file',
      'object',
      `${size(YAML_LIMITS.bytes)}. After expanding aliases, ${YAML_LIMITS.depth} levels and ${count(YAML_LIMITS.values)} values`,
    ],
    ['Project', 'object', `${MAX_PROJECT_FUNCTIONS} functions and ${MAX_PROJECT_SCHEDULES} schedules`],
    ['Route set', 'object', `${MAX_ROUTES} routes and ${size(MAX_ROUTE_SET_BYTES)}`],
    [
      'Environment variables',
      'object',
      `${count(boundOf(Variable.properties.value, 'maxLength'))} characters each, and ${size(MAX_VARIABLES_BYTES)} in total`,
    ],
    [
      'Secret variables',
      'object',
      `${MAX_SECRET_VARIABLES}, with the same size limits as environment variables`,
    ],
    [
      'Secrets',
      'object',
      `${MAX_SECRETS}, of ${size(MAX_SECRET_BYTES)} each and ${size(MAX_SECRETS_BYTES)} in total`,
    ],
    ['Aliases of a function', 'object', count(MAX_ALIASES_PER_FUNCTION)],
    ['Highest `--max-instances`', 'object', count(MAX_INSTANCES)],
    [
      'Workers of a function',
      'object',
      `${MAX_PROCESS_TYPES} process types, with ${MAX_WORKERS} workers each`,
    ],
    [
      'Deploys in progress',
      'tenant',
      `${MAX_ACTIVE_PER_TENANT} functions and as many projects, including those of sub-tenants`,
    ],
    [
      'Failed deploys retained',
      'history',
      `${FAILURE_LIMITS.total}, and ${FAILURE_LIMITS.perTenant} per tenant`,
    ],
    ['Inspecting uploaded code', 'none', 'Once per deploy in progress. Other work runs between its files'],
    ['Unpacking, per node', 'turns', 'One archive of each kind and size class at a time'],
    [
      'Cache of unpacked code, per node',
      'history',
      'The least recently used is evicted, unless it is in use',
      '--bundle-cache-bytes',
    ],
    [
      'Files stored on the voters',
      'share',
      "The fullest voter's disk, less its reserve. A deleted file counts for up to an hour",
      '--disk-reserve',
    ],
    [
      'Files of unfinished or refused requests',
      'share',
      `${count(MAX_UNCOMMITTED)}, and ${UNCOMMITTED_LARGEST} times the largest allowed file. Each counts for up to an hour`,
    ],
    [
      'Files and logs being copied to the voters, if there are tenants',
      'tenant',
      `${TENANT_PUSHES} per top-level tenant. Further ones wait`,
    ],
    [
      'Files being fetched, per node, if there are tenants',
      'tenant',
      `${TENANT_FETCHES} per top-level tenant, and as many outputs on the master. Further ones wait`,
    ],
    ['Uploaded files', 'tenant', count(MAX_UPLOADS)],
    [
      'Stored secrets, also of each stage',
      'tenant',
      `${MAX_SECRET_VARIABLES}, with ${size(MAX_SECRETS_BYTES)} in total`,
    ],
    ['Stages and previews, with those of sub-tenants', 'tenant', count(MAX_STAGES)],
    [
      'Kept releases of a project',
      'object',
      `${KEPT_RELEASES.count}, with ${size(KEPT_RELEASES.bytes)} in total. At least 2`,
    ],
    ['Registry logins', 'tenant', count(MAX_LOGINS_PER_TENANT)],
    [
      'Committing deploys, schedules and event sources; placing and creating volumes',
      'turns',
      'One of each at a time',
    ],
    ['Builds and simulations, per LLC domain', 'pool', 'Its free CPUs. Other work may use these too'],
    ['Compiling, per node', 'turns', 'One version at a time'],
    [
      'Syncing large files to disk, and hashing them, per node',
      'turns',
      `${size(FLUSH_BYTES)} at a time, and one hash of each size class. All files but uploads and events share one turn`,
    ],
    ['Syncing small files, per node', 'none', 'Two at a time, each too brief to divide'],
    [
      'Cache of files from a bucket, per node',
      'none',
      'The least recently used is evicted, which costs one download',
      '--blob-cache-bytes',
    ],
    ['Functions and versions', 'none', "No limit but a tenant's quota of stored bytes"],
  ],
  'CPUs and cache': [
    ['CPUs of an LLC domain', 'weight', 'All'],
    ['Pauses for calls with a target', 'weight', `${LONGEST_PAUSE_MS} ms each, and half of the time`],
    [
      'Measuring processes',
      'none',
      'A fixed part of the event loop. With more processes, each is measured less often',
    ],
    ['Ways of guaranteed calls', 'tenant', 'Up to the quota. The smallest needs come first'],
    ['CLOSIDs', 'none', "The CPU's, too few to divide. Calls without one get cache time sharing"],
    [
      'Best-effort partitions, per LLC domain',
      'none',
      `${MAX_BEST_EFFORT_PARTITIONS}. Further runs share them`,
    ],
    [
      'Changes to resctrl',
      'none',
      `One at a time, each too brief to divide. A call waits up to ${seconds(MAX_CALL_DELAY_MS)}`,
    ],
    [
      'Samples with cache counters, per node',
      'none',
      `${MAX_SAMPLE_GROUPS}. Further samples do without them`,
    ],
  ],
  'Name lookups': [
    [
      "The daemon's lookups for a tenant, per node",
      'tenant',
      `${LOOKUPS_PER_TENANT} at a time, for up to ${seconds(LOOKUP_LIMIT_MS)}. Those of the operator are separate`,
    ],
    ['DNS query under network rules', 'object', size(MAX_QUERY_BYTES)],
    ['Addresses in its answer', 'object', count(MAX_ANSWER_ADDRESSES)],
    ['Queries in progress, per node and name server', 'pool', count(AT_A_TIME.queries)],
    ['DNS connections, per node and name server', 'pool', count(AT_A_TIME.connections)],
    [
      'DNS packets, per node',
      'tenant',
      `${count(DNS_PACKETS.perSecond)} a second, with bursts of ${count(DNS_PACKETS.burst)}; a third more with sub-tenants`,
    ],
    ['Queries over TCP, per node', 'tenant', `${count((PER_PERIOD.tcpQueries * 1000) / PERIOD_MS)} a second`],
    [
      'Firewall updates for resolved names, per node',
      'tenant',
      `${count((PER_PERIOD.changes * 1000) / PERIOD_MS)} a second`,
    ],
    ['Resolved addresses, per node', 'tenant', count(MAX_ADDRESSES)],
    ['Work on DNS messages, per node', 'turns', 'Equal time'],
  ],
  Cluster: [
    ['Members', 'admin', count(MAX_MEMBERS)],
    [
      'Runs and resident processes of all root nodes on a machine',
      'weight',
      `${users(WIDE_RUN_UIDS)}, with one [user id](../secure/sandbox.md#users) each, or ${users(NARROW_RUN_UIDS)} if that range is unavailable`,
      '--run-uids',
    ],
    ['Tenants', 'admin', count(MAX_TENANTS)],
    ['Network rules of a tenant', 'admin', count(MAX_NETWORK_RULES)],
    ['Valid tokens', 'admin', count(MAX_LIVE_TOKENS)],
    ['Schedules', 'pool', count(CLUSTER_LIMITS.schedules)],
    ['Schedules that are due together', 'turns', 'Started in batches'],
    ['Webhooks', 'pool', count(CLUSTER_LIMITS.webhooks)],
    [
      'Pending events of a webhook',
      'none',
      `${count(BACKLOG.events)}, besides those of the last hour. They are sent in order, so give a busy tenant its own webhook`,
    ],
    [
      'Subjects with problems that the log records for a webhook',
      'pool',
      `${TENANTS_SUBJECTS}. Further ones are still told`,
    ],
    ['Messages about problems', 'turns', 'One at a time per webhook'],
    ['Listed problems', 'turns', count(MAX_LISTED_PROBLEMS)],
    ['Crash loops that a node reports', 'turns', count(MAX_CRASH_LOOPS)],
    ['Versions with a history of failures, per node', 'history', count(MAX_OUTCOME_VERSIONS)],
    ['RabbitMQ triggers with durable runs', 'pool', count(CLUSTER_LIMITS.triggers)],
    ['Event sources', 'pool', count(CLUSTER_LIMITS['event sources'])],
    ['Projects of a tenant', 'tenant', count(MAX_PROJECTS_PER_TENANT)],
    ['Route sets of a tenant', 'tenant', count(MAX_ROUTE_SETS_PER_TENANT)],
    ['Custom domains of a tenant', 'tenant', count(MAX_DOMAINS_PER_TENANT)],
    [
      'Certificates of a tenant',
      'tenant',
      `${count(MAX_CERTIFICATES_PER_TENANT)}; ${TENANT_ORDERS.burst} orders at once, then ${TENANT_ORDERS.perHour} an hour, besides renewals`,
    ],
    ['Volumes of a tenant', 'tenant', `${MAX_VOLUMES_PER_TENANT}, and ${MAX_MOUNTS} per function`],
    [
      'Volume',
      'object',
      `${VOLUME_BYTES.least / 2 ** 20} MiB to ${VOLUME_BYTES.most / 2 ** 40} TiB, with one file per ${BYTES_PER_FILE / 1024} KiB`,
    ],
    ["Volumes on a node's disk", 'pool', 'Its free space above the reserve'],
    ['Exports and imports in progress', 'tenant', count(MAX_TRANSFERS_PER_TENANT)],
    [
      'New certificates of function URLs, if there are tenants',
      'weight',
      `${DOMAIN_LIMIT.count} in ${days(DOMAIN_LIMIT.periodMs)}, once the authority has refused more`,
    ],
    [
      'Functions whose volumes are being backed up',
      'turns',
      `A new one at least every ${seconds(SET_TURN_MS)}, and ${MAX_SETS_PER_TENANT} per top-level tenant`,
    ],
    ['Audit entries', 'history', count(KEPT_AUDIT_ENTRIES)],
    ['Event streams, per node', 'pool', `${restDefaults.maxEventStreams}, and a quarter of that per caller`],
    [
      'Events from which a stream can resume',
      'weight',
      `${count(RETAINED_EVENTS)}, besides the newest ${count(RETAINED_EVENTS)}`,
    ],
    ['Background profiling', 'weight', 'One input size at a time'],
    ['Tasks that the model trains on', 'weight', count(MAX_TRAINING_TASKS)],
    [
      'CPU time for footprint samples, per node',
      'turns',
      `${(100 * (BUDGETS.learning.cpuShare + BUDGETS.routine.cpuShare)).toFixed(2)} % of one CPU, after a burst`,
    ],
    ['Series of footprint samples, per node', 'history', count(MAX_SERIES)],
    ['Series of run times', 'weight', count(KEPT_SERIES)],
    ['Changes to the run archive', 'turns', 'One at a time'],
    [
      'Archive segments in memory, per node',
      'none',
      `${CACHED_SEGMENTS}, too few to divide. Others are read from disk`,
    ],
  ],
};

export const limitsPart = (): string =>
  Object.entries(LIMITS)
    .flatMap(([title, rows]) => [
      `### ${title}`,
      tableOf(
        ['Item', 'Limit', '[Tenants](../operate/tenants.md#shared-limits)', 'Node option'],
        rows.map(([item, sharing, limit, ...options]) => [
          item,
          limit,
          SHARING[sharing],
          options.map(code).join(', '),
        ]),
      ),
    ])
    .join('\n\n');
