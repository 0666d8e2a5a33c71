/** The kinds of problems. The manual's list is generated from this table. Webhooks store the codes, so none may change. */

export interface ProblemKind {
  readonly summary: string;
  /**
   * `node` and `cluster` problems make the cluster `degraded`, and webhooks hear of all but a `remark`. Only a `node`
   * problem is found by the node itself.
   */
  readonly level: 'node' | 'cluster' | 'application' | 'remark';
  /** The command that shows more. FUNCTION stands for the function's name. */
  readonly command?: string;
  /** How long it must last before webhooks hear of it. @default HOLD_MS */
  readonly holdMs?: number;
}

export const HOLD_MS = 20_000;
/** A restart of a node takes less than this. */
const RESTART_MS = 60_000;
/** A problem that follows from one event, such as a stall, is shown for this long. */
export const AFTERMATH_MS = 60_000;
const REPEATS_MS = AFTERMATH_MS + HOLD_MS;

const node = (summary: string, holdMs = HOLD_MS): ProblemKind => ({ level: 'node', summary, holdMs });
const cluster = (summary: string, more?: Partial<ProblemKind>): ProblemKind => ({
  level: 'cluster',
  summary,
  ...more,
});
const application = (summary: string, command?: string): ProblemKind => ({
  level: 'application',
  summary,
  ...(command && { command }),
});
const remark = (summary: string): ProblemKind => ({ level: 'remark', summary });

export const PROBLEMS = {
  'calls-failing': application(
    "A function's calls fail, or it has not answered since its deploy",
    'logs FUNCTION',
  ),
  'crash-loop': application(
    "An always-on function's process has ended early three times in a row",
    'logs FUNCTION',
  ),
  'events-failing': application("A function's events fail after their retries", 'failed-events FUNCTION'),
  'runs-failing': application("A function's other runs fail", 'runs --function FUNCTION --state failed'),
  'schedule-failing': application(
    "A schedule's runs fail, hang or have waited a minute to start, or a time was skipped for another reason than `--overlap skip`",
    'schedule list',
  ),
  'work-overdue': application(
    'A build or a command has waited a minute to start, or events five minutes while none ran',
    'runs --function FUNCTION --state queued',
  ),
  'call-loop': application(
    'A function and the events that it sends seem to call each other without end',
    'logs FUNCTION',
  ),
  'domain-without-site': application(
    'The function or route set of a domain was deleted or has no URL',
    'domains list',
  ),
  'route-broken': application(
    'The function, version or alias that a route, an authorizer or a URL calls does not exist',
  ),
  'sandbox-missing': application('No node has the sandbox that a function needs'),
  'outside-rules': application(
    "A destination, trigger, issuer or registry is outside its tenant's network rules",
  ),

  'workers-short': cluster('Workers are in a crash loop, or cannot start', { command: 'logs FUNCTION' }),
  'trigger-stalled': cluster('A trigger or event source is disconnected or stalled', {
    command: 'trigger list',
  }),
  'deliveries-failing': cluster('Deliveries to a destination fail', { command: 'failed-events FUNCTION' }),
  'alias-shut-out': cluster('An alias points to a version that cannot use its volume'),
  'volume-unavailable': cluster(
    'A volume is damaged or went back in time, or its node is drained, away or removed',
    {
      holdMs: RESTART_MS,
    },
  ),
  'volume-at-risk': cluster('A volume is nearly full, or is missing from the last backup'),
  'certificate-failing': cluster('An HTTPS certificate cannot be obtained or renewed', {
    command: 'domains list',
  }),
  'backup-failing': cluster('A scheduled backup has failed, is overdue or is paused'),
  'restore-pending': cluster('Volumes are being restored'),
  'restored-copy': cluster('This cluster is a restored copy or a rehearsal, and sends no messages'),
  'restored-options': cluster('No node has an option that the restored functions need'),
  'webhook-failing': cluster('A webhook for problems or heartbeats takes no messages'),
  'archive-failing': cluster('Finished runs cannot be archived'),
  'blob-migration': cluster('Stored files cannot be moved to the configured store'),
  'program-missing': cluster('A node cannot start a program that others can'),
  'node-ejected': cluster('Functions fail on one node and work on others'),
  'no-master': cluster('There is no master. Only a missing heartbeat reports this'),
  'quorum-at-risk': cluster('One more failure of a voter would break the quorum', { holdMs: RESTART_MS }),
  'node-down': cluster('A member does not respond', { holdMs: RESTART_MS }),
  'node-stalled': cluster('A member responds, but does not follow the log'),
  'node-duplicate': cluster('Two processes run as the same member'),
  'node-misbehaving': cluster('A member has violated the Raft protocol'),
  'clock-skew': cluster("A member's clock differs from the others'"),

  stopping: node('The node is being stopped', 10 * RESTART_MS),
  outdated: node("The node's release is too old for the cluster", RESTART_MS),
  'raft-impaired': node('The node cannot vote, or its disk has stalled'),
  'state-diverged': node("The node's replicated state differs from the master's"),
  overloaded: node("The daemon's event loop is blocked", REPEATS_MS),
  'descriptors-short': node('The daemon runs out of file descriptors', REPEATS_MS),
  'resources-short': node('Memory, process slots or user ids are too few for the instances', REPEATS_MS),
  'disk-low': node('The disk is below its reserve'),
  'disk-uncounted': node('The disk usage of runs cannot be counted'),
  'clock-step': node("The node's clock has jumped"),
  'blob-damaged': node('A stored file was damaged'),
  'bucket-failing': node('The S3 bucket fails, or has damaged objects'),
  'blob-setting': node("The node's `--blob-store` differs from the cluster's"),
  'key-missing': node('The node lacks the key of some secrets'),
  'sandbox-impaired': node('The node cannot start programs'),
  'limit-unenforced': node("The node's `--cpu-limit` is not enforced"),
  'directory-leftover': node('The directory of a finished run cannot be removed'),
  'user-leftover': node('The user id of a finished run still has processes or files'),
  'resctrl-crowded': node("Other programs' resctrl groups leave no CLOSID or no ways for a partition"),
  'builds-unconfined': node('Builds are refused, because `--build-network proxy` needs a sandbox'),
  'network-withheld': node("Functions need the node's network, which their tenant may not use"),
  'volume-leftover': node('The node has files of a volume that the cluster does not know'),
  'token-revoked': node('The node keeps a revoked join token'),
  unreachable: node("Other members cannot reach the node's addresses"),
  'addresses-exposed': node("Functions can reach some of the node's public addresses"),
  'tls-expiring': node("The node's own TLS certificate expires or cannot be read"),
  'https-unavailable': node('The node cannot serve HTTPS'),
  'gateway-fallback': node('No gateway process could start'),
  'call-link': node("Another node's gateways do not respond", RESTART_MS),
  'mesh-link': node('Another node does not respond to calls over the mesh', RESTART_MS),
  other: node('A warning from a node of another release, or a failed health check', REPEATS_MS),

  'calls-failed': remark('Some calls in the last 15 minutes failed or returned a 5xx status'),
  'calls-unserved': remark('Some calls in the last 15 minutes could not start'),
  'target-missed': remark('Many calls missed the slowdown target'),
  'workers-starting': remark('Not all workers run yet'),
  'deploy-failed': remark('The last deploy failed'),
  'run-failed': remark('The last run failed'),
  'failed-events': remark('Failed events await a replay or discard'),
  'permission-ended': remark('An entry of `--callers` or `--calls` has ended with its tenant'),
  'volume-deleted': remark('A volume of the function was deleted'),
} as const satisfies Record<string, ProblemKind>;
export type ProblemCode = keyof typeof PROBLEMS;

export const isProblemCode = (code: string | undefined): code is ProblemCode =>
  code !== undefined && Object.hasOwn(PROBLEMS, code);
