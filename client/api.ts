/** Generated from the OpenAPI document by test/unit/client/api.test.ts: don't change it by hand. */

type JsonBody<T> = { content: { 'application/json': T } };

type Refusals<Status extends number> = { [status in Status]: JsonBody<Refusal> };

export type AcceptedRun = {
  run_id: string;
  status_url: string;
  state: "queued" | "assigned" | "running" | "succeeded" | "failed" | "timed_out" | "cancelled" | "lost";
};

export type Alias = {
  /** Name of the alias, as used in NAME@ALIAS. */
  name: string;
  function_name: string;
  /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
  tenant: string;
  /** NAME@ALIAS, for use wherever a function name is accepted. */
  reference: string;
  /** The main version. */
  version: number;
  /** Whether the main version is always the newest one. */
  follows_latest: boolean;
  canary: {
    /** A version number. */
    version: number;
    /** Share of calls and runs that go to the canary version, from 0 to 1. */
    weight: number;
  } | null;
  /** Free text. */
  description: string;
  url: "token" | "public" | "none" | null;
  address: string | null;
  /** Changes with every update of the alias. */
  revision: string;
  created_at: string;
  updated_at: string;
};

export type AliasList = {
  aliases: Array<Alias>;
};

export type AliasRequest = {
  /** The main version; required for a new alias. `latest` follows every deploy. */
  version?: number | "latest" | undefined;
  /** A second version and its share. Null removes it, and so does giving `version` without `canary`. */
  canary?: {
    /** A version number. */
    version: number;
    /** Share of calls and runs that go to the canary version, from 0 to 1. */
    weight: number;
  } | null | undefined;
  /** Free text. */
  description?: string | undefined;
  url?: "token" | "public" | "none" | null | undefined;
  /** Respond with 409 unless the alias has this revision. Null: unless it is new. */
  if_revision?: string | null | undefined;
};

export type ArrayItem = {
  /** The position in the array, from 0. */
  index: number;
  /** For a range: the number that the run received. */
  array_index?: number | undefined;
  state: "pending" | "queued" | "running" | "succeeded" | "failed" | "timed_out" | "cancelled" | "lost";
  run_id: string | null;
};

export type ArrayItemPage = {
  items: Array<ArrayItem>;
  next: number | null;
};

export type ArrayList = {
  arrays: Array<ArrayStatus>;
  /** Total number of entries across all pages. */
  total: number;
  next: string | null;
};

export type ArrayRequest = {
  /** Function to run: NAME for the newest version, NAME@VERSION or NAME@ALIAS. */
  function_name: string;
  /** With `range`: an object, to which `array_index` is added. */
  parameters?: unknown | undefined;
  /** Maximum slowdown relative to having the whole last-level cache: 1.05 allows 5 %. The run waits for the fewest dedicated ways predicted to meet it. Default: the function's limit, or else best effort. */
  max_slowdown?: number | undefined;
  /** Base64 secret values by name. Each becomes a file in $FSCHED_SECRETS_DIR that only the program can read. They are stored encrypted and never returned. Limits: 32 secrets, 64 KiB each, 256 KiB in total. */
  secrets?: { [key: string]: string } | undefined;
  /** Seconds after which the program is killed; default: the function's limit, else the node's. */
  time_limit_seconds?: number | undefined;
  /** Among a tenant's runs, higher priorities start first. */
  priority?: number | undefined;
  /** The run times out if it has not started by this time. */
  start_by?: number | string | undefined;
  /** The run is stopped and times out if it has not finished by this time. */
  finish_by?: number | string | undefined;
  /** One or more runs that must finish before this run starts. */
  after?: string | Array<string> | undefined;
  /** Start even if an `after` run did not succeed. Default: cancel this run. */
  after_any_end?: boolean | undefined;
  /** Maximum number of retries after the program fails. Default: the `event_retries` of the function, or 0. */
  retries?: number | undefined;
  /** Delay before the first retry, doubled for each further one. Default: 1. */
  backoff_seconds?: number | undefined;
  /** Exit codes that trigger a retry. Add `timeout` to retry timeouts. Default: any non-zero code. */
  retry_on?: Array<number | "timeout"> | undefined;
  /** Memory reservation and limit per run, in bytes. */
  memory_bytes?: number | undefined;
  /** Reserved CPUs, such as 2 or 0.1. */
  cpus?: number | undefined;
  /** Labels that the node must have (`fsched start --label`). */
  requires?: Array<string> | undefined;
  /** Prefer the node with most of these labels, among those with free capacity. */
  prefers?: Array<string> | undefined;
  /** Prefer the node with the fewest spread runs of this function version, among those with free capacity. */
  spread?: boolean | undefined;
  /** Allow a speculative attempt on another node when the run takes much longer than expected. The first success is the result. Only for programs that are safe to run twice. */
  race?: boolean | undefined;
  /** Stage the output files of the `after` runs in after/0, after/1 and so on. */
  after_outputs?: boolean | undefined;
  /** Files to stage in the working directory: uploads from POST /files, or outputs of a run that has finished or is listed in `after`. */
  inputs?: Array<{
    /** Path relative to the working directory of the run. */
    name: string;
    /** SHA-256 of the bytes, in hexadecimal. */
    sha256: string;
  } | {
    /** Path relative to the working directory of the run. */
    name: string;
    /** Id of the run. */
    run_id: string;
    /** An output file or directory. Default: all outputs, as a directory. */
    output?: string | undefined;
  }> | undefined;
  /** Files or directories to collect from the working directory after the run. */
  outputs?: Array<string> | undefined;
  /** One item for each of these numbers. Give either this or `items`. */
  range?: {
    first: number;
    last: number;
    step?: number | undefined;
  } | undefined;
  /** The parameters of one run each, passed on as written. */
  items?: Array<unknown> | undefined;
  /** The total number of items, if `items` has only the first ones. */
  size?: number | undefined;
};

export type ArrayResult = {
  /** The position in the array, from 0. */
  index: number;
  /** For a range: the number that the run received. */
  array_index?: number | undefined;
  state: "pending" | "queued" | "running" | "succeeded" | "failed" | "timed_out" | "cancelled" | "lost";
  run_id: string | null;
  /** The run is no longer retained; only its state is known. */
  expired?: boolean | undefined;
  stdout?: string | undefined;
  stderr?: string | undefined;
  exit_status?: number | null | undefined;
  error?: string | null | undefined;
  stdout_truncated?: boolean | undefined;
  stderr_truncated?: boolean | undefined;
  stdout_base64?: string | null | undefined;
  stderr_base64?: string | null | undefined;
  /** The handler's return value. Absent if there is none. */
  value?: unknown | undefined;
  /** The exception that a handler raised. */
  exception?: {
    /** Exception class. */
    type: string;
    /** Exception message. */
    message: string;
    /** Stack trace, as the runtime prints it. */
    stack: string;
  } | undefined;
  /** Output files, if the run declared any. */
  files?: Array<OutputFile> | undefined;
};

export type ArrayResultPage = {
  results: Array<ArrayResult>;
  next: number | null;
};

export type ArrayRetry = {
  retried: number;
  /** An array and the progress of its items. */
  array: ArrayStatus;
};

export type ArrayRetryRequest = {
  /** Also retry cancelled items. */
  include_cancelled?: boolean | undefined;
  /** Use the newest version of the function for all runs that are created from now on. */
  latest?: boolean | undefined;
};

export type ArrayStatus = {
  array_id: string;
  tenant: string;
  function_name: string;
  task_id: string;
  state: "uploading" | "running" | "cancelling" | "succeeded" | "failed" | "cancelled";
  size: number;
  /** Items received. Nothing runs until this equals `size`. */
  uploaded: number;
  /** Items by state; they add up to `size`. A pending item has no run yet. */
  counts: {
    pending: number;
    queued: number;
    running: number;
    succeeded: number;
    failed: number;
    timed_out: number;
    cancelled: number;
    lost: number;
  };
  /** How often failed items were retried. */
  retries: number;
  error: string | null;
  created_at: string;
  finished_at: string | null;
  expires_at: string | null;
};

export type ArrayUpload = {
  /** The number of items before these. */
  offset: number;
  /** The parameters of one run each, passed on as written. */
  items: Array<unknown>;
};

export type AuditTrail = {
  entries: Array<{
    at: string;
    /** The caller that performed the action. */
    who: string;
    token_id: string | null;
    /** Peer id of the node that received the request. */
    node: string;
    /** The client's IP address. Older releases record it only behind a trusted proxy. */
    client_address?: string | undefined;
    /** The action, such as `DELETE /cluster/workers/:id`. */
    action: string;
    /** The target of the action. */
    subject: string;
    /** The tenant that the caller's token is bound to. */
    tenant?: string | undefined;
  }>;
  /** Total number of entries across all pages. */
  total: number;
  next: string | null;
};

export type BackupList = {
  /** Newest first. */
  backups: Array<{
    /** A restore with this time selects the backup. */
    finished_at: string;
    complete: boolean | null;
    /** Whether it has the cluster's complete state. */
    has_state?: boolean | undefined;
    /** Its volumes that the caller may see. */
    volumes: Array<{
      /** The name of a volume. */
      name: string;
      /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
      tenant: string;
      /** Whether it has all volumes of that volume's function, as of one moment. Absent if unknown. */
      complete?: boolean | undefined;
    }>;
  }>;
};

export type BackupPlan = {
  /** A restic repository: an absolute path on the voters, or `s3:https://HOST/BUCKET/PREFIX`. */
  repository: string;
  cron: string | null;
  /** IANA time zone of the cron expression. */
  timezone: string;
  /** How long a backup is kept. */
  keep_seconds: number;
  /** A restored or recovered cluster is paused until it is promoted. */
  state: "off" | "paused" | "running" | "waiting";
  next_at: string | null;
  complete_at: string | null;
  problem: string | null;
  warning: string | null;
};

export type BackupSettings = {
  /** A restic repository: an absolute path on the voters, or `s3:https://HOST/BUCKET/PREFIX`. */
  repository: string;
  /** The password that encrypts the repository. It is stored encrypted and never returned. */
  password: string;
  /** Required for S3. */
  access_key_id?: string | undefined;
  /** Required for S3. */
  secret_access_key?: string | undefined;
  /** The region of the bucket, if the server cannot be asked for it. */
  region?: string | undefined;
  /** When to back up. Default: unchanged, and at first `0 3 * * *`. */
  cron?: string | undefined;
  /** The time zone of `cron`. Default: unchanged, and at first UTC. */
  timezone?: string | undefined;
  /** How long a backup is kept. Default: unchanged, and at first 30 days. */
  keep_seconds?: number | undefined;
};

export type BackupSettingsPreview = {
  /** The backups that these settings would delete, and the present ones keep. Newest first. */
  deleted: Array<string>;
};

export type Batch = {
  runs: Array<Submission>;
};

export type BatchAnswer = {
  /** In request order: each created run, or the reason it was rejected. */
  runs: Array<{
    run_id: string;
    state: "queued" | "assigned" | "running" | "succeeded" | "failed" | "timed_out" | "cancelled" | "lost";
  } | Refusal>;
};

export type Benchmark = {
  message: string;
  exec_time: {
    input_size: number;
    /** Mean time with the most ways, such as "850us", "15ms" or "1.234s". With cachegrind it is an estimate for a 1 GHz machine. */
    time: string;
  };
};

export type BenchmarkProgress = {
  idempotency_key: string;
  poll_within_seconds: number;
};

export type BenchmarkRequest = {
  /** Program and arguments, split as a shell would; started as COMMAND FILE INPUT_SIZE without a shell. */
  command?: string | undefined;
  /** Id of the task. */
  task_id: string;
  /** Input size, passed to the program as its last argument. Old clients may send it as a string of digits. */
  input_size?: number | string | undefined;
  /** The event, as for /submit. `command` and `input_size` are required unless this or `inputs` is given. */
  parameters?: unknown | undefined;
  /** Files to stage in the working directory: uploads from POST /files, or outputs of a run that has finished or is listed in `after`. */
  inputs?: Array<{
    /** Path relative to the working directory of the run. */
    name: string;
    /** SHA-256 of the bytes, in hexadecimal. */
    sha256: string;
  } | {
    /** Path relative to the working directory of the run. */
    name: string;
    /** Id of the run. */
    run_id: string;
    /** An output file or directory. Default: all outputs, as a directory. */
    output?: string | undefined;
  }> | undefined;
  /** Files or directories to collect from the working directory after the run. */
  outputs?: Array<string> | undefined;
  /** Seconds after which the program is killed; default: the function's limit, else the node's. */
  time_limit_seconds?: number | undefined;
  /** Measurement method. resctrl: timing in real cache partitions. cachegrind: cache simulation. wallclock: timing only, with no cache information. auto: the first of these that a node supports. */
  profiler?: "auto" | "resctrl" | "cachegrind" | "wallclock" | undefined;
  /** Rounds of four warm calls of a handler, alone and beside neighbours, for about a minute at most. They do not count as executions. Default: as many as the unused executions allow. */
  rounds?: number | undefined;
  /** Maximum measured executions, after one unmeasured execution. The model selects the most informative way counts. Default: as many as the curve needs. */
  executions?: number | undefined;
};

export type BlobStoreStatus = {
  /** Where new files go: `quorum` for the voters' disks, or the URL of a bucket. */
  store: string;
  folder: string | null;
  endpoint: string | null;
  sources: Array<string>;
  migration: {
    /** Referenced files. Zero until they have been listed. */
    files: number;
    bytes: number;
    copied_files: number;
    copied_bytes: number;
    /** Referenced files that exist nowhere, and are left out. */
    lost_files: number;
    problem: string | null;
  } | null;
  obstacle: string | null;
  retired: Array<string>;
  members: Array<{
    name: string;
    voter: boolean;
    setting: string | null;
  }>;
};

export type BriefHealth = {
  /** Node status. disk_full: the node accepts no runs or uploads. removed: it is no longer a member. The other values say whether it knows a master. */
  status: "ok" | "no_master" | "disk_full" | "removed";
};

export type CallOverview = {
  total: {
    /** Calls that reached an instance. */
    calls: number;
    /** Calls that reached an instance and failed. */
    errors: number;
    /** Calls that were refused before they started. */
    rejected: number;
    /** Calls that reached an instance in about the last minute. */
    calls_per_second: number;
    last_rejected_at: string | null;
  };
  /** Intervals of 10 s that had calls, oldest first. */
  intervals: Array<{
    at: string;
    /** Calls that reached an instance. */
    calls: number;
    /** Calls that reached an instance and failed. */
    errors: number;
    /** Calls that were refused before they started. */
    rejected: number;
  }>;
  /** Functions with calls, instances or an unanswered probe. Those with rejected calls come first, and then the busiest. */
  functions: Array<{
    /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
    tenant: string;
    /** Function name. It resolves to the newest task with that name. */
    name: string;
    task_id: string | null;
    /** Calls that reached an instance. */
    calls: number;
    /** Calls that reached an instance and failed. */
    errors: number;
    /** Calls that were refused before they started. */
    rejected: number;
    /** Calls that reached an instance in about the last minute. */
    calls_per_second: number;
    last_rejected_at: string | null;
    /** The calls of versions with a slowdown target, by whether they had exclusive cache ways. */
    guarantee: {
      /** Calls whose tenant's guaranteed calls had the ways that they needed, exclusively, through resctrl. */
      enforced: number;
      /** Calls that had them only in the emulator. */
      emulated: number;
      /** Calls that had too few exclusive ways, or none. */
      missed: number;
      /** How many of all these calls had cache time sharing. Absent if none had. */
      time_shared?: number | undefined;
    };
    /** The ways that its instances have now, by node and LLC domain. */
    cache: Array<{
      /** Node name. */
      node: string;
      /** Id of an LLC domain within a node. */
      domain: number;
      /** shared: all ways that no guarantee owns. streaming and sensitive: a part of those, on a node of release 0.5 or earlier. guaranteed: ways that only the tenant's guaranteed calls can fill, and that cover their summed need. */
      class: "shared" | "streaming" | "sensitive" | "guaranteed";
      /** Ways that the function could fill. */
      ways: number;
      mask: number | null;
      /** enforced: resctrl kept all other classes out of these ways. shared: resctrl let others fill them too. emulated and unenforced: the real cache was not partitioned. */
      enforcement: "enforced" | "shared" | "emulated" | "unenforced";
      instances: number;
    }>;
  }>;
  /** Requests to each function's URLs and routes that were not admitted. `rejected` does not include them. Absent if there are none. */
  refused?: Array<{
    /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
    tenant: string;
    /** Function name. It resolves to the newest task with that name. */
    name: string;
    count: number;
  }> | undefined;
  /** Members that did not respond, or whose version cannot. Their data is missing. */
  unreachable: Array<string>;
};

export type Caller = {
  /** Name of the token, user or node. */
  who: string;
  /** The caller's permissions. */
  scope: "invoke" | "read" | "submit" | "deploy" | "operate" | "admin";
  tenant: string | null;
};

export type CancelAnswer = {
  runs: Array<{
    run_id: string;
    state: "queued" | "assigned" | "running" | "succeeded" | "failed" | "timed_out" | "cancelled" | "lost";
  } | {
    run_id: string;
    /** Human-readable problem and remedy. The wording can change between releases. */
    message: string;
    /** Stable, machine-readable error code. */
    code: "BAD_REQUEST" | "CONFLICT" | "DISK_FULL" | "EXPIRED" | "FORBIDDEN" | "HEADERS_TOO_LARGE" | "INTERNAL" | "METHOD_NOT_ALLOWED" | "NOT_FOUND" | "NOT_IMPLEMENTED" | "NO_MASTER" | "QUEUE_FULL" | "RATE_LIMITED" | "REQUEST_TIMEOUT" | "TOO_LARGE" | "UNAUTHORIZED" | "UNAVAILABLE" | "UNPROCESSABLE" | "UNSUPPORTED_MEDIA_TYPE" | "WORKER_UNRESPONSIVE";
    /** The function that made a project's deployment fail. */
    function_name?: string | undefined;
    /** Why a deployment failed, if its code is the cause: `NOTHING_DETECTED`, `BUILD_FAILED` or `START_FAILED`. */
    reason?: string | undefined;
    /** Other ways to start the deployed project, best first. */
    candidates?: Array<{
      /** The flags of `fsched deploy` that select it, quoted for a shell. */
      flags: string;
      /** What it follows from. */
      source: string;
    }> | undefined;
  }>;
};

export type CancelRequest = {
  run_ids: Array<string>;
};

export type Certificate = {
  /** Host name. It is stored in lower-case ASCII (Punycode), without a final dot. */
  name: string;
  kind: "domain" | "function_url" | "api";
  /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
  tenant: string;
  /** `pending`: the first certificate is being ordered. `failed`: it could not be obtained yet. */
  state: "pending" | "valid" | "failed" | "expired";
  expires_at: string | null;
  error: string | null;
  retry_at: string | null;
};

export type ChangedLogLevel = {
  id: string;
  /** Log level of a node. */
  level: "silent" | "error" | "warn" | "info" | "debug";
};

export type ChosenModel = {
  message: string;
  current: number;
};

export type Cluster = {
  cluster_id: string;
  /** Raft term. */
  term: number;
  master: string | null;
  /** Rises once all members support a higher level, and never falls. */
  feature_level: number;
  voters: Array<string>;
  learners: Array<string>;
  commit_index: number;
  applied_index: number;
  last_index: number;
  members: Array<Worker>;
  health: {
    state: "healthy" | "degraded";
    reasons: Array<string>;
    /** The problems that the caller may see. If they do not fit, tenants take turns. Those of functions, schedules and domains do not change `state`. */
    problems?: Array<{
      /** The kind of problem. New codes may be added. */
      code: string;
      kind: "function" | "schedule" | "volume" | "trigger" | "destination" | "alias" | "node" | "backup" | "certificate" | "domain" | "routes" | "cluster";
      tenant: string | null;
      name: string | null;
      /** The peer id of a node, because names of nodes can repeat. */
      id?: string | undefined;
      /** The subject, the cause and the remedy. The wording can change. */
      message: string;
    }> | undefined;
    /** The number of problems that did not fit. */
    omitted_problems?: number | undefined;
    /** The reasons that concern the caller's own objects. Only for a token that is bound to a tenant. */
    tenant_reasons?: Array<string> | undefined;
  };
  /** Number of changes to each replicated table. */
  versions: {
    members: number;
    tasks: number;
    profiles: number;
    runs: number;
    models: number;
    /** Number of changes to the recorded run times. */
    observations: number;
  };
  queued: number;
  running: number;
};

export type CustomDomain = {
  /** Host name. It is stored in lower-case ASCII (Punycode), without a final dot. */
  name: string;
  /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
  tenant: string;
  /** FUNCTION, FUNCTION@ALIAS, or routes:NAME for the routes of a project or a route set. */
  target: string;
  /** Only an `active` domain is served. `no_url`: the target has lost its URL. `target_deleted`: the domain must be added again. `reserved`: the responding node uses the name for its API or its function URLs. */
  status: "active" | "no_url" | "target_deleted" | "reserved";
  target_url: string | null;
  /** The values that the Domain attribute of a cookie may have. */
  cookie_domains: Array<string>;
  updated_at: string;
  /** Present if nodes with `--https` serve the domain. `GET /domains` has the state of its certificate. */
  https?: boolean | undefined;
};

export type CustomDomainList = {
  domains: Array<CustomDomain>;
  grants: Array<DomainGrant>;
  /** The certificates for nodes with `--https`. Absent if there are none, or unless the master responds. */
  certificates?: Array<Certificate> | undefined;
};

export type CustomDomainRequest = {
  /** FUNCTION, FUNCTION@ALIAS, or routes:NAME for the routes of a project or a route set. */
  target: string;
};

export type DeletedAlias = Alias & {
  /** Present if the function's URL still calls the alias. */
  warnings?: Array<string> | undefined;
};

export type DeletedStage = {
  /** The deleted functions. */
  functions: Array<string>;
  /** Volume names. */
  kept_volumes: Array<string>;
};

export type DeletedTask = {
  task_id: string;
  name: string;
  version?: number | null | undefined;
  newest_version?: number | null | undefined;
  /** Ids of the runs that the deletion cancelled. */
  cancelled_runs: Array<string>;
  /** How the version that now serves misses the data in volumes. */
  warnings?: Array<string> | undefined;
};

export type DeployPlan = {
  /** Function name. */
  name: string;
  replaces: number | null;
  /** The settings of the replaced version that the new one lacks, such as `variable A` or `time-limit`. */
  dropped: Array<string>;
  /** The settings and secrets that the new version keeps, such as `url` or `environment.LEVEL`. */
  kept?: Array<string> | undefined;
  /** Who may call a URL that is kept. */
  kept_url?: "token" | "public" | undefined;
  warnings: Array<string>;
  /** Warnings about data that the newest version wrote outside its volumes. */
  ephemeral_files?: Array<{
    /** Names some of the files. */
    message: string;
    remedy: string | null;
    /** Whether a running instance or worker still has any of the files. */
    exists: boolean;
  }> | undefined;
  /** Warnings that the function would not find its data: a volume leaves its path, a variable no longer leads into it, or a new function lacks one that its image declares. */
  lost_volumes?: Array<string> | undefined;
  /** The commands that the project's own files give, in place of settings. */
  derived?: Array<{
    setting: "build" | "serve" | "release" | "static" | "static_fallback" | "fetch";
    value: string;
    /** The file that it follows from. */
    source: string;
  }> | undefined;
  /** The ways in which the project could be started, best first. */
  candidates?: Array<{
    kind: "handler" | "program" | "server" | "workers" | "site" | "image" | "fetch";
    /** The flags of `fsched deploy` that select it, quoted for a shell. */
    flags: string;
    evidence: "given" | "previous" | "convention" | "declared" | "scan" | "fallback";
    /** The file or setting that it follows from. */
    source: string;
    /** None is chosen before a given build command has run. */
    chosen: boolean;
    /** Why it is not chosen without its flags. */
    doubt?: string | undefined;
  }> | undefined;
};

export type DeployProgress = {
  stage: "inspect" | "pull" | "resolve" | "install" | "build" | "release" | "verify";
  run_id: string | null;
  /** The runs that had the function's volume when this stage began. The stage waits for their end. */
  awaited_runs?: Array<string> | undefined;
  /** The runs of the build command and the release command. Absent if neither has run. */
  command_runs?: Array<{
    stage: "build" | "release";
    run_id: string;
  }> | undefined;
};

export type DeployRequest = {
  /** Hash of the code, as POST /files returned it. Required, except for an image in a registry. */
  sha256?: string | undefined;
  /** Name of the uploaded file. A .zip, .tar, .tar.gz or .tgz is unpacked. */
  file_name?: string | undefined;
  /** In place of `sha256`: a version of another stage, whose built code and packages are used as they are. Needs the scope `deploy`. */
  promote?: string | undefined;
  /** Function name. Default: the file name without its extension. */
  name?: string | undefined;
  /** Module and function, such as app.handler. Default: the only candidate. */
  handler?: string | undefined;
  /** The file to start as a plain program. */
  entry?: string | undefined;
  /** The command that starts a plain program. */
  command?: string | undefined;
  /** Environment variables. Anyone who can read the function can see them. */
  environment?: { [key: string]: string } | undefined;
  /** Cluster-wide limit on concurrent runs of the function. */
  max_running?: number | undefined;
  /** Memory reservation and limit per run, in bytes. */
  memory_bytes?: number | undefined;
  /** Reserved CPUs, such as 2 or 0.1. */
  cpus?: number | undefined;
  /** Instances that stay resident without calls. */
  min_instances?: number | undefined;
  /** Limit on resident instances. */
  max_instances?: number | undefined;
  /** Simultaneous calls per instance. */
  concurrency?: number | undefined;
  /** Time without calls until an instance stops. */
  idle_timeout_seconds?: number | undefined;
  /** A container image: REGISTRY/NAME:TAG, REGISTRY/NAME@sha256:DIGEST, or ./FILE_NAME if the uploaded file is an image archive. */
  image?: string | undefined;
  /** How an image runs: as a web server, a client of Lambda's Runtime API, or a plain program. Default: server if it exposes a port, otherwise lambda. */
  image_mode?: "server" | "lambda" | "program" | undefined;
  /** The shell command that starts a web server, which listens on $PORT. */
  serve?: string | undefined;
  /** The port of a web server that does not read PORT. Default: 8080, or 20000 with network access. */
  port?: number | undefined;
  /** The path to which a web server gets the events of calls, runs and triggers. Default: /. */
  event_path?: string | undefined;
  /** A web server gets traffic only while a GET of this path has a status below 400. */
  health_path?: string | undefined;
  /** The directory to serve as a static site, or before a Fetch module. Of a static site's build, only this directory is stored. */
  static?: string | undefined;
  /** The page that a static site serves for unknown paths, relative to the site's directory. */
  static_fallback?: string | undefined;
  /** The Fetch handlers to serve: a module, api, netlify/functions, or a project's wrangler.*, vercel.json or netlify.toml. */
  fetch?: string | undefined;
  /** Whether idle instances keep running. It makes min_instances default to 1. */
  always_on?: boolean | undefined;
  /** The shell command of each process type other than web. Default: those of the Procfile. */
  processes?: { [key: string]: string } | undefined;
  /** The number of workers of each process type. Default: none. */
  scale?: { [key: string]: number } | undefined;
  /** Directories that outlive instances and deploys, as NAME:PATH[:SIZE]. Default: those of the previous version. An empty list detaches them. */
  volumes?: Array<string> | undefined;
  /** Runtime and version, such as python3.13, nodejs22.x or java21. Default: what the bundle's files require, or else each node's default. */
  runtime?: string | undefined;
  /** A shell command that runs once in the build sandbox. Its result is the code of the version. */
  build?: string | undefined;
  /** The stored secrets of its tenant or stage that the function gets as variables. */
  use_secrets?: Array<string> | undefined;
  /** Names of the secrets and secret variables that the build command gets. Default: none. */
  build_secrets?: Array<string> | undefined;
  /** A shell command that must succeed before a new version goes live. */
  release?: string | undefined;
  /** Argument template of a plain program. Placeholders: {size}, {file}, {event}, {event.FIELD}, {input.NAME}, {output.NAME}. */
  args?: string | undefined;
  /** Source of the input size: an event field, or input.NAME for an input file. */
  size_from?: string | undefined;
  /** Input names that callers may use. Default: any, or none if the function has secrets. */
  inputs?: Array<string> | undefined;
  /** Files or directories to collect from the working directory after the run. */
  outputs?: Array<string> | undefined;
  /** Time limit of runs that set none, including scheduled runs. Default: the node's. */
  time_limit_seconds?: number | undefined;
  /** Time between SIGTERM and SIGKILL. Default: 2 for deployed functions, 30 for workers, 0 for uploads. */
  grace_seconds?: number | undefined;
  /** Whether the function has network access. */
  network?: boolean | undefined;
  /** The functions that may be called: NAME, NAME@ALIAS, NAME@VERSION or NAME@*, after TENANT/ for a function of another tenant. */
  calls?: Array<string> | undefined;
  /** The functions of other tenants that may call this one: TENANT/NAME, or TENANT/* for all functions of that tenant. The newest version decides for all. */
  callers?: Array<string> | undefined;
  /** Slowdown target of direct calls relative to an idle node, and the default of runs. Calls get CPU priority on any node. With resctrl they also get a cache partition, which is the whole cache until live work or a benchmark shows the need. Without resctrl, they get cache time sharing if they are predicted to be sensitive. Default: best effort. */
  max_slowdown?: number | undefined;
  /** Retries of an asynchronous event, after one minute and after two more. Default: 2 for Lambda's Event type and for destinations, else 0. */
  event_retries?: number | undefined;
  /** An asynchronous event fails if an attempt cannot start within this time. Default: no limit. */
  event_max_age_seconds?: number | undefined;
  /** The function or SQS queue that gets a record of each successful event. */
  on_success?: string | undefined;
  /** The function or SQS queue that gets a record of each failed event. */
  on_failure?: string | undefined;
  /** The URL or ARN of an SQS queue that gets each failed event unchanged. */
  dead_letter_queue?: string | undefined;
  /** Serve the handler at a function URL, to callers with a token or to anyone. Default: no URL. */
  url?: "token" | "public" | undefined;
  /** The alias that the URL calls. Default: the URL calls the newest version. */
  url_alias?: string | undefined;
  /** Format of events and responses: 1.0 as in API Gateway's REST APIs, 2.0 as in its HTTP APIs. */
  url_payload?: "1.0" | "2.0" | undefined;
  /** CORS settings. */
  url_cors?: {
    /** Origins that may call. `*` matches any text, as in https://*. */
    allow_origins?: Array<string> | undefined;
    /** Methods that a preflight may ask for. */
    allow_methods?: Array<string> | undefined;
    /** Headers that a page may send. */
    allow_headers?: Array<string> | undefined;
    /** Headers that a page may read. */
    expose_headers?: Array<string> | undefined;
    /** Whether a page may send cookies. Each origin must then name a host or a domain. */
    allow_credentials?: boolean | undefined;
    /** How long a browser may cache a preflight response. */
    max_age_seconds?: number | undefined;
  } | undefined;
  /** Base64 secret values by name. Each becomes a file in $FSCHED_SECRETS_DIR that only the program can read. They are stored encrypted and never returned. Limits: 32 secrets, 64 KiB each, 256 KiB in total. */
  secrets?: { [key: string]: string } | undefined;
  /** Environment variables whose values are stored encrypted and never returned. The values are plain text. */
  secret_environment?: { [key: string]: string } | undefined;
  /** Load the handler before the version goes live. Default: true. */
  verify?: boolean | undefined;
  /** Resolve the dependencies again, even if their declaration is unchanged. */
  upgrade?: boolean | undefined;
  /** By default, a deploy keeps the secrets and settings that requests gave, unless it or fsched.json mentions them. Keeping a secret needs the scope `deploy`. True also keeps a start that a request chose. False keeps only volumes, max_running and the runtime revision. */
  keep_settings?: boolean | undefined;
  /** What not to keep, such as `url`, `environment.LEVEL` or `secrets.key`. */
  unset?: Array<string> | undefined;
  /** The parts of this request that the client has read from a file, named as in `unset`. The next deploy does not keep them. Default: none, or in a project all except secrets. */
  declared?: Array<string> | undefined;
};

export type Deployment = Task & {
  /** False if the newest version already had this code and these settings. */
  created: boolean;
  /** How the dependencies were obtained. */
  build: "none" | "reused" | "installed";
  /** The runs of the build command and the release command. Absent if neither has run. */
  command_runs?: Array<{
    stage: "build" | "release";
    run_id: string;
  }> | undefined;
  /** The function's URL at the master, if that node serves function URLs. */
  function_url?: string | undefined;
  /** Absent if there were no profiles to carry over, or the version already had its own. */
  carried_profiles?: {
    /** The earlier version that has profiles. */
    version: number;
    /** How many of them were copied to this version. */
    count: number;
    /** What differs from that version. Profiles carry over only if this is empty. */
    changed: Array<"code" | "handler" | "dependencies" | "variables" | "runtime" | "args" | "size_from">;
  } | undefined;
  /** Whether the handler loaded. With `failed`, no working version was replaced, and `warnings` has the stack. */
  verification: "loaded" | "failed" | "skipped";
  /** The result of `GET /`, which a web server gets if its command was not given. */
  probe?: {
    status: number | null;
    /** Whether the status, after any redirects within the server, is 501 or below 500. */
    answered: boolean;
    warning: string | null;
    /** Other ways to start the deployed project, best first. */
    candidates: Array<{
      /** The flags of `fsched deploy` that select it, quoted for a shell. */
      flags: string;
      /** What it follows from. */
      source: string;
    }>;
  } | undefined;
  /** The settings of the replaced version that the new one lacks, such as `variable A` or `time-limit`. */
  dropped: Array<string>;
  /** The settings and secrets that the new version keeps, such as `url` or `environment.LEVEL`. */
  kept?: Array<string> | undefined;
  warnings: Array<string>;
};

export type DiscardRequest = {
  run_ids?: Array<string> | undefined;
  /** All failed events of this function, oldest first. */
  function_name?: string | undefined;
  /** With `function_name`: only events that failed up to this time. Default: now. */
  until?: string | undefined;
};

export type Domain = {
  /** Id of an LLC domain within a node. */
  id: number;
  /** Ids of CPUs. */
  cpus: Array<number>;
  /** Ways of last-level cache. */
  ways: number;
  free_ways: number;
  /** Size of one way in bytes. */
  way_bytes: number;
  /** Private L2 cache per core. Absent if unknown. */
  l2_bytes?: number | undefined;
  /** Whether the cache keeps a copy of every line in L2. Absent if unknown. */
  inclusive?: boolean | undefined;
  /** Physical cores. Absent if each CPU is a core. */
  cores?: number | undefined;
  /** Bit masks of the ways that belong to no single run. Bit n is way n. */
  masks: {
    /** Ways reserved for processes outside fsched. */
    reserve: number;
    /** Ways allocated by other programs that use resctrl. */
    foreign: number;
    /** Ways shared with I/O devices. */
    io: number;
    /** Ways of the shared pool; 0 while it has no runs. */
    pool: number;
  };
  /** Minimum ways that the domain can allocate to a run. */
  min_ways: number;
  /** Maximum simultaneous partitions, limited by CLOSIDs. Absent without cache allocation. */
  partitions?: number | undefined;
  occupancy_bytes: number | null;
  pool_bandwidth_percent: number | null;
  runs: Array<{
    /** Id of the run. */
    run_id: string;
    /** Number of the attempt, from 1. */
    attempt: number;
    /** Id of an LLC domain within a node. */
    domain: number;
    /** Ways accounted to the run. */
    ways: number;
    /** How the run's ways are allocated (or emulated): a partition, which may be shared when ways are scarce; the shared pool; or accounting only. */
    hold: "partition" | "pool" | "counted";
    mask: number | null;
    occupancy_bytes: number | null;
    /** Whether the run benefits from dedicated cache. If not, it uses the shared pool. */
    sensitive: boolean;
    /** True for a best-effort run that shares allocated ways and counts for none itself. */
    overcommitted?: boolean | undefined;
    /** True while the run's own processes use almost no CPU. Otherwise absent. */
    waiting?: boolean | undefined;
  }>;
};

export type DomainGrant = {
  /** A host name, or `*.SUFFIX` for all names below SUFFIX. */
  pattern: string;
  /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
  tenant: string;
  created_at: string;
};

export type DomainGrantRequest = {
  /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
  tenant: string;
};

export type DomainWithdrawal = {
  grant: DomainGrant;
  removed_domains: Array<string>;
};

export type DrainRequest = {
  /** A drained node accepts no new runs and transfers leadership. */
  drained: boolean;
};

export type Drained = {
  id: string;
  drained: boolean;
};

export type EphemeralFiles = {
  /** Warnings about data that the newest version wrote outside its volumes. */
  ephemeral_files: Array<{
    /** Names some of the files. */
    message: string;
    remedy: string | null;
    /** Whether a running instance or worker still has any of the files. */
    exists: boolean;
  }>;
};

export type Event = {
  type: "run-queued";
  /** Index of the event's log entry. Ids increase, and are the same on every node. */
  id: number;
  at: string | null;
  /** Id of the run. */
  run_id: string;
  /** Id of the task. */
  task_id: string;
  function_name: string;
  /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
  tenant?: string | undefined;
  purpose: "run" | "benchmark" | "build" | "release" | "exec";
} | {
  type: "run-placed";
  /** Index of the event's log entry. Ids increase, and are the same on every node. */
  id: number;
  at: string | null;
  /** Id of the run. */
  run_id: string;
  /** Id of the task. */
  task_id: string;
  function_name: string;
  /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
  tenant?: string | undefined;
  purpose: "run" | "benchmark" | "build" | "release" | "exec";
  /** The libp2p peer id of a node. */
  node: string;
  node_name: string | null;
  /** Number of the attempt, from 1. */
  attempt: number;
  /** Id of an LLC domain within a node. */
  domain: number;
  /** Ways of last-level cache. */
  ways: number;
} | {
  type: "run-started";
  /** Index of the event's log entry. Ids increase, and are the same on every node. */
  id: number;
  at: string | null;
  /** Id of the run. */
  run_id: string;
  /** Id of the task. */
  task_id: string;
  function_name: string;
  /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
  tenant?: string | undefined;
  purpose: "run" | "benchmark" | "build" | "release" | "exec";
  /** The libp2p peer id of a node. */
  node: string;
  node_name: string | null;
  /** Number of the attempt, from 1. */
  attempt: number;
} | {
  type: "run-requeued";
  /** Index of the event's log entry. Ids increase, and are the same on every node. */
  id: number;
  at: string | null;
  /** Id of the run. */
  run_id: string;
  /** Id of the task. */
  task_id: string;
  function_name: string;
  /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
  tenant?: string | undefined;
  purpose: "run" | "benchmark" | "build" | "release" | "exec";
  /** The libp2p peer id of a node. */
  node: string;
  node_name: string | null;
  /** Number of the attempt, from 1. */
  attempt: number;
  /** Why the attempt failed. */
  reason: string;
} | {
  type: "run-raced";
  /** Index of the event's log entry. Ids increase, and are the same on every node. */
  id: number;
  at: string | null;
  /** Id of the run. */
  run_id: string;
  /** Id of the task. */
  task_id: string;
  function_name: string;
  /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
  tenant?: string | undefined;
  purpose: "run" | "benchmark" | "build" | "release" | "exec";
  /** The libp2p peer id of a node. */
  node: string;
  node_name: string | null;
  /** Seconds since the first attempt was placed. */
  after_seconds: number;
  expected_seconds: number;
} | {
  type: "run-ended";
  /** Index of the event's log entry. Ids increase, and are the same on every node. */
  id: number;
  at: string | null;
  /** Id of the run. */
  run_id: string;
  /** Id of the task. */
  task_id: string;
  function_name: string;
  /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
  tenant?: string | undefined;
  purpose: "run" | "benchmark" | "build" | "release" | "exec";
  node: string | null;
  node_name: string | null;
  /** Number of the attempt, from 1. */
  attempt: number;
  state: "succeeded" | "failed" | "timed_out" | "cancelled" | "lost";
  exit_status: number | null;
  seconds: number | null;
  error: string | null;
} | {
  type: "task-uploaded";
  /** Index of the event's log entry. Ids increase, and are the same on every node. */
  id: number;
  at: string | null;
  /** Id of the task. */
  task_id: string;
  function_name: string;
  /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
  tenant?: string | undefined;
  /** Bytes. */
  size: number;
} | {
  type: "task-benchmarked";
  /** Index of the event's log entry. Ids increase, and are the same on every node. */
  id: number;
  at: string | null;
  /** Id of the task. */
  task_id: string;
  function_name: string;
  /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
  tenant?: string | undefined;
  /** The libp2p peer id of a node. */
  node: string;
  node_name: string | null;
  /** Input size, passed to the program as its last argument. */
  input_size: number;
  /** Measurement method. */
  profiler: "resctrl" | "cachegrind" | "wallclock";
} | {
  type: "task-deleted";
  /** Index of the event's log entry. Ids increase, and are the same on every node. */
  id: number;
  at: string | null;
  /** Id of the task. */
  task_id: string;
  function_name: string;
  /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
  tenant?: string | undefined;
} | {
  type: "member-joined";
  /** Index of the event's log entry. Ids increase, and are the same on every node. */
  id: number;
  at: string | null;
  /** The libp2p peer id of a node. */
  node: string;
  node_name: string | null;
} | {
  type: "member-left";
  /** Index of the event's log entry. Ids increase, and are the same on every node. */
  id: number;
  at: string | null;
  /** The libp2p peer id of a node. */
  node: string;
  node_name: string | null;
} | {
  type: "member-drained";
  /** Index of the event's log entry. Ids increase, and are the same on every node. */
  id: number;
  at: string | null;
  /** The libp2p peer id of a node. */
  node: string;
  node_name: string | null;
} | {
  type: "member-undrained";
  /** Index of the event's log entry. Ids increase, and are the same on every node. */
  id: number;
  at: string | null;
  /** The libp2p peer id of a node. */
  node: string;
  node_name: string | null;
} | {
  type: "master-changed";
  /** Index of the event's log entry. Ids increase, and are the same on every node. */
  id: number;
  at: string | null;
  /** The libp2p peer id of a node. */
  node: string;
  node_name: string | null;
  /** Raft term. */
  term: number;
} | {
  type: "model-changed";
  /** Index of the event's log entry. Ids increase, and are the same on every node. */
  id: number;
  at: string | null;
  /** Model version; 0 is the bundled model. */
  version: number;
} | {
  type: "events-missed";
  /** Index of the event's log entry. Ids increase, and are the same on every node. */
  id: number;
  at: string | null;
  /** The event id that the client asked to start after. */
  after: number;
} | {
  type: "events-ended";
  /** Index of the event's log entry. Ids increase, and are the same on every node. */
  id: number;
  at: string | null;
  /** Why the stream ended. */
  reason: string;
};

export type EventSource = {
  /** Name of the trigger. */
  name: string;
  /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
  tenant: string;
  /** The function to call: NAME, NAME@VERSION or NAME@ALIAS. */
  function_name: string;
  sqs?: {
    queue_url: string;
    /** Default: the region in the URL, or us-east-1. */
    region?: string | undefined;
    unwrap?: "s3" | "sns" | "eventbridge" | null | undefined;
  } | undefined;
  kafka?: {
    /** Bootstrap brokers, as HOST:PORT. */
    brokers: Array<string>;
    topic: string;
    /** The consumer group. Default: fsched.TENANT.NAME. */
    group?: string | undefined;
    /** Where a partition without a committed offset starts. Default: earliest. */
    start?: "earliest" | "latest" | undefined;
    /** A partition without a committed offset starts at its first record from this time on. */
    start_at?: string | undefined;
    /** Whether a failed batch is halved even without a retry limit. */
    bisect?: boolean | undefined;
    tls?: boolean | undefined;
    sasl?: "PLAIN" | "SCRAM-SHA-256" | "SCRAM-SHA-512" | null | undefined;
    max_retries?: number | null | undefined;
    dead_letter_topic?: string | null | undefined;
  } | undefined;
  rabbitmq?: {
    /** The broker's URL, without credentials. */
    url: string;
    queue: string;
  } | undefined;
  /** The most messages in one call. */
  batch_size?: number | undefined;
  /** How long a batch may wait to fill. */
  batch_window_seconds?: number | undefined;
  /** Whether the return value lists the failed messages in `batchItemFailures`. */
  report_batch_item_failures?: boolean | undefined;
  /** Event patterns. A message that matches none of them is dropped. */
  filters?: Array<{ [key: string]: unknown }> | undefined;
  max_concurrency?: number | null | undefined;
  paused?: boolean | undefined;
  credentials: "own" | "function";
  project: string | null;
  created_at: string;
  created_by: string;
  status: {
    state: "connecting" | "consuming" | "stalled" | "disconnected" | "paused";
    error: string | null;
    backlog: number | null;
    in_progress: number;
    /** Successes in the last five seconds. */
    messages_per_second: number;
    succeeded: number;
    /** Failed deliveries. A message counts once per attempt. */
    failed: number;
    filtered: number;
    dead_lettered: number;
    last_failure: {
      message: string;
      at: string;
    } | null;
    blocked_partitions: Array<{
      partition: number;
      /** The first record that has failed or cannot be read, or -1 if it is unknown. */
      offset: string;
      attempts: number;
      error: string;
    }>;
    nodes: Array<string>;
  } | null;
};

export type EventSourceList = {
  event_sources: Array<EventSource>;
};

export type EventSourceRequest = {
  /** The function to call: NAME, NAME@VERSION or NAME@ALIAS. */
  function_name: string;
  sqs?: {
    queue_url: string;
    /** Default: the region in the URL, or us-east-1. */
    region?: string | undefined;
    unwrap?: "s3" | "sns" | "eventbridge" | null | undefined;
  } | undefined;
  kafka?: {
    /** Bootstrap brokers, as HOST:PORT. */
    brokers: Array<string>;
    topic: string;
    /** The consumer group. Default: fsched.TENANT.NAME. */
    group?: string | undefined;
    /** Where a partition without a committed offset starts. Default: earliest. */
    start?: "earliest" | "latest" | undefined;
    /** A partition without a committed offset starts at its first record from this time on. */
    start_at?: string | undefined;
    /** Whether a failed batch is halved even without a retry limit. */
    bisect?: boolean | undefined;
    tls?: boolean | undefined;
    sasl?: "PLAIN" | "SCRAM-SHA-256" | "SCRAM-SHA-512" | null | undefined;
    max_retries?: number | null | undefined;
    dead_letter_topic?: string | null | undefined;
  } | undefined;
  rabbitmq?: {
    /** The broker's URL, without credentials. */
    url: string;
    queue: string;
  } | undefined;
  /** The most messages in one call. */
  batch_size?: number | undefined;
  /** How long a batch may wait to fill. */
  batch_window_seconds?: number | undefined;
  /** Whether the return value lists the failed messages in `batchItemFailures`. */
  report_batch_item_failures?: boolean | undefined;
  /** Event patterns. A message that matches none of them is dropped. */
  filters?: Array<{ [key: string]: unknown }> | undefined;
  max_concurrency?: number | null | undefined;
  paused?: boolean | undefined;
  /** Sealed, and never returned: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN; KAFKA_USERNAME, KAFKA_PASSWORD, KAFKA_CA_CERTIFICATE, KAFKA_CLIENT_CERTIFICATE and KAFKA_CLIENT_KEY; or AMQP_USERNAME and AMQP_PASSWORD. If it is empty, the function's variables of these names are used. If it is absent, an existing source keeps its credentials. */
  credentials?: { [key: string]: string } | undefined;
};

export type ExecRequest = {
  /** The program and its arguments. No shell is involved. */
  command: Array<string>;
  /** Time limit of the command. Default: 3600. */
  time_limit_seconds?: number | undefined;
};

export type Explanation = {
  task_id: string;
  function: string;
  input_size: number;
  /** Basis of the cache allocation. INOP: no benchmark or run time gives a prediction, so the run gets the ways that observed live work predicts, or else an equal share of the cache. BENCHMARKED: the task was benchmarked at this input size. ASSISTED: predicted from other input sizes or earlier runs. */
  mode: "INOP" | "BENCHMARKED" | "ASSISTED";
  /** Ways that a run would request now. */
  ways: number;
  needed: number | null;
  why: string;
  expected_slowdown: number | null;
  at_most: number | null;
  max_slowdown: number;
  generosity: number;
  /** The cache geometry that the prediction assumes. */
  cache: {
    ways: number;
    way_bytes: number;
  };
  model: {
    /** Backend that computes predictions. */
    backend: string;
    name: string;
    version: number | null;
  };
  full_cache_seconds: number | null;
  /** True if full_cache_seconds is simulated cycles at 1 GHz, not elapsed time. */
  simulated?: boolean | undefined;
  /** Expected slowdown for 1, 2, … ways, relative to the whole cache. Empty without a cache curve. */
  slowdown: Array<number>;
  /** Quantiles of the predicted slowdown. Empty if the method does not estimate uncertainty. */
  quantiles: Array<{
    level: number;
    slowdown: Array<number>;
  }>;
  measured: Array<{
    input_size: number;
    /** Measurement method; `run` means timings of runs with enforced ways. */
    profiler: "resctrl" | "cachegrind" | "wallclock" | "run";
    origin: "benchmark" | "run";
    way_bytes: number;
    /** Current weight of this evidence, from 0 to 1. */
    weight: number;
    points: Array<{
      ways: number;
      mean_seconds: number;
      samples: number;
    }>;
  }>;
  calibration: {
    /** Measured cost of a cache miss, relative to the simulated cost. */
    price: number;
    /** Fraction of the allowed slowdown that the allocation targets. */
    aim: number;
    /** Number of runs with enforced ways behind this calibration. */
    runs: number;
  } | null;
  drift: {
    since: string;
    /** Input size, passed to the program as its last argument. */
    input_size: number;
    /** Ways of last-level cache. */
    ways: number;
    /** Typical run time before the drift. */
    before_seconds: number;
    after_seconds: number;
    /** The detected change and its remedy. */
    message: string;
  } | null;
  /** The predictions that cache time sharing uses. Null means unknown. */
  interference?: {
    sensitivity: {
      value: number;
      basis: "measurement" | "curve" | "observation";
    } | null;
    pressure: {
      value: number;
      basis: "measurement" | "curve" | "observation";
    } | null;
  } | undefined;
  /** The predicted cache need and its origin. */
  cache_need: {
    ways: number | null;
    /** The requested slowdown target, else the function's, else the default. */
    max_slowdown: number;
    /** True if no partition meets the target. The function then gets all allocatable ways. */
    target_unreachable: boolean;
    /** The smaller need that was predicted, if measured times contradict it. */
    widened_from?: number | undefined;
    source: "observation" | "benchmark" | "runs" | null;
    observed: {
      footprint_bytes: number;
      samples: number;
      input_size: number;
      /** The number of measured times that the curve was checked against, if any. */
      times?: number | undefined;
      /** True if the footprint is mostly huge pages, which can inflate it. */
      huge_pages?: boolean | undefined;
    } | null;
    /** True if the benchmark is not used, because live work is heavier. */
    benchmark_outdated: boolean;
    obstacle: "too-few-samples" | "other-sizes" | "unreadable" | "not-observing" | null;
    /** The most useful action for the owner, if there is one. */
    next_step?: string | undefined;
    sensitivity: number | null;
    pressure: number | null;
  };
  /** The cache need of each type of worker. */
  workers?: Array<{
    process_type: string;
    ways: number | null;
    /** The requested slowdown target, else the function's, else the default. */
    max_slowdown: number;
    /** True if no partition meets the target. The function then gets all allocatable ways. */
    target_unreachable: boolean;
    /** The smaller need that was predicted, if measured times contradict it. */
    widened_from?: number | undefined;
    source: "observation" | "benchmark" | "runs" | null;
    observed: {
      footprint_bytes: number;
      samples: number;
      input_size: number;
      /** The number of measured times that the curve was checked against, if any. */
      times?: number | undefined;
      /** True if the footprint is mostly huge pages, which can inflate it. */
      huge_pages?: boolean | undefined;
    } | null;
    /** True if the benchmark is not used, because live work is heavier. */
    benchmark_outdated: boolean;
    obstacle: "too-few-samples" | "other-sizes" | "unreadable" | "not-observing" | null;
    /** The most useful action for the owner, if there is one. */
    next_step?: string | undefined;
    sensitivity: number | null;
    pressure: number | null;
  }> | undefined;
  /** Whether to set a slowdown target. */
  recommendation?: {
    verdict: "cache-matters" | "cache-does-not-matter" | "cannot-tell";
    /** The verdict of real calls beside neighbours, without the curve. */
    measured_verdict?: "cache-matters" | "cache-does-not-matter" | "cannot-tell" | undefined;
    message: string;
    /** The command that applies all of the advice, if it changes anything. */
    full_command?: string | undefined;
    command: string | null;
    max_slowdown: number | null;
    /** The recommended memory, if warm calls were timed. */
    memory_bytes?: number | undefined;
    /** The recommended concurrency, if warm calls were timed on an idle node. */
    concurrency?: number | undefined;
    ways: number | null;
    /** Whether any of the evidence is simulated. */
    simulated: boolean;
    /** Whether any node enforces partitions. */
    enforced: boolean;
    /** The limits of the evidence. */
    notes: Array<string>;
  } | undefined;
};

export type FailedDeployment = {
  id: string;
  tenant: string;
  /** The function may not exist. */
  function_name: string;
  failed_at: string;
  /** The stage that failed, as in the progress of a deployment, or `commit`. */
  stage: string;
  run_id: string | null;
  /** The first line of the error. */
  summary: string;
  /** True if a later deployment of the function has succeeded. */
  superseded: boolean;
  /** The error with the output that it quotes, shortened to 16384 characters. */
  output: string;
};

export type FailedDeploymentList = {
  failed_deployments: Array<{
    id: string;
    tenant: string;
    /** The function may not exist. */
    function_name: string;
    failed_at: string;
    /** The stage that failed, as in the progress of a deployment, or `commit`. */
    stage: string;
    run_id: string | null;
    /** The first line of the error. */
    summary: string;
    /** True if a later deployment of the function has succeeded. */
    superseded: boolean;
  }>;
};

export type FailedEvent = unknown;

export type FailedEventList = {
  failed_events: Array<{
    run_id: string;
    tenant: string;
    function_name: string;
    qualifier: string | null;
    failed_at: string;
    attempts: number;
    error: string;
    event_bytes: number;
  }>;
  /** Total number of entries across all pages. */
  total: number;
  next: string | null;
  /** The destinations that have been used. */
  destinations: Array<{
    tenant: string;
    function_name: string;
    qualifier: string | null;
    /** The setting that names the destination. */
    destination: "on_success" | "on_failure" | "dead_letter_queue";
    pending: number;
    /** Counted by the current master, like `dropped`. */
    delivered: number;
    dropped: number;
    error: string | null;
    last_dropped: {
      run_id: string;
      reason: string;
    } | null;
  }>;
};

export type FunctionEvent = unknown;

export type FunctionList = {
  functions: Array<FunctionSummary>;
  /** Total number of entries across all pages. */
  total: number;
  next: string | null;
  /** The nodes whose calls are missing, because they did not respond. */
  unreachable: Array<string>;
};

export type FunctionLog = {
  /** Oldest first. */
  entries: Array<{
    at: string;
    /** Function version. */
    version: number;
    request_id: string | null;
    /** `error` is the reason why a call failed. */
    stream: "stdout" | "stderr" | "error";
    text: string;
    /** Node name. */
    node: string;
  }>;
  /** Pass this as `cursor` to get only newer entries. */
  cursor: string;
  /** The page is not the whole selection. With `from=oldest`, `cursor` continues it; otherwise older entries were left out. */
  more: boolean;
  /** What the members that responded are missing in the requested range. */
  gaps: Array<{
    /** Node name. */
    node: string;
    /** dropped: the node could not write fast enough, or its disk was full. deleted: by the limits on age and size. damaged: by a crash or a disk fault. unread: the node ran out of time; ask for a shorter range. */
    reason: "dropped" | "deleted" | "damaged" | "unread";
    at: string | null;
    count: number | null;
  }>;
  /** Members that did not respond, or whose version cannot. Their data is missing. */
  unreachable: Array<string>;
};

export type FunctionResources = {
  tenant: string;
  name: string;
  versions: Array<number>;
  aliases: Array<string>;
  /** The number of workers that `scale` asks for. */
  workers: number;
  /** Queued and running runs. */
  unfinished_runs: number;
  schedules: Array<string>;
  /** RabbitMQ triggers and event sources. */
  triggers: Array<string>;
  domains: Array<string>;
  /** These objects are not deleted with the function. */
  named_by: {
    /** Route sets that use the function in a route or as an authorizer. */
    route_sets: Array<string>;
    /** Functions that have it as a destination. */
    functions: Array<string>;
    /** Projects that deployed it. */
    projects: Array<string>;
  };
};

export type FunctionStats = {
  total: {
    /** Calls that reached an instance. */
    calls: number;
    /** Calls that reached an instance and failed. */
    errors: number;
    /** Calls that were refused before they started. */
    rejected: number;
    /** Calls that waited for their process to load. */
    cold_starts: number;
    p50_ms: number | null;
    p95_ms: number | null;
    p99_ms: number | null;
  };
  /** Versions that had calls or were asked for, newest first. It omits deleted versions. */
  versions: Array<{
    /** Function version. */
    version: number;
    /** Id of the task. */
    task_id: string;
    /** Calls that reached an instance. */
    calls: number;
    /** Calls that reached an instance and failed. */
    errors: number;
    /** Calls that were refused before they started. */
    rejected: number;
    /** Calls that waited for their process to load. */
    cold_starts: number;
    p50_ms: number | null;
    p95_ms: number | null;
    p99_ms: number | null;
  }>;
  /** The intervals that had calls, oldest first. */
  intervals: Array<{
    at: string;
    /** Calls that reached an instance. */
    calls: number;
    /** Calls that reached an instance and failed. */
    errors: number;
    /** Calls that were refused before they started. */
    rejected: number;
    /** Calls that waited for their process to load. */
    cold_starts: number;
    p50_ms: number | null;
    p95_ms: number | null;
    p99_ms: number | null;
  }>;
  /** The length of an interval: 10, or more for a range above 15 minutes. */
  interval_seconds: number;
  /** Calls by the cache that they had, the most frequent first. It omits calls that reached no process. */
  cache: Array<{
    /** shared: all ways that no guarantee owns. streaming and sensitive: a part of those, on a node of release 0.5 or earlier. guaranteed: ways that only the tenant's guaranteed calls can fill, and that cover their summed need. */
    class: "shared" | "streaming" | "sensitive" | "guaranteed";
    /** Ways that the function could fill. */
    ways: number;
    /** enforced: resctrl kept all other classes out of these ways. shared: resctrl let others fill them too. emulated and unenforced: the real cache was not partitioned. */
    enforcement: "enforced" | "shared" | "emulated" | "unenforced";
    calls: number;
  }>;
  max_slowdown: number | null;
  /** The mean latency by phase. Absent without samples. */
  latency_split?: {
    /** Calls that were measured. */
    samples: number;
    /** The estimated number of calls for which the samples stand. */
    calls: number;
    /** The platform's own work and the hop to another node. */
    platform_ms?: number | undefined;
    /** Waiting for a free instance or for a gateway. */
    queue_ms: number;
    /** Waiting for the process to load. */
    cold_start_ms: number;
    /** Waiting for a CPU, or paused by the node. */
    cpu_wait_ms: number;
    /** Computing, including waits for cache and memory. */
    compute_ms: number;
    /** The handler's own waiting: for I/O, timers, locks or other calls in its process. */
    own_wait_ms: number;
    /** Time in the handler that cannot be attributed, as with short-lived or parallel threads. */
    unknown_ms: number;
  } | undefined;
  /** An estimate that compares each sampled call's latency with that latency less queue, cold start and waiting for a CPU. The platform overhead, and delays of up to 1 ms, are no miss. It does not see computing that cache contention slowed. Absent without samples of versions with a target. */
  target?: {
    /** Calls with a target that were measured. */
    samples: number;
    /** The share of calls that kept their target. */
    kept: number;
    /** The share of calls that missed it. */
    missed: number;
    /** The share of calls whose wait for a CPU or for a node is too uncertain to tell. */
    unknown: number;
    main_cause: "queue" | "cold_start" | "cpu_wait" | null;
  } | undefined;
  /** The calls of versions with a slowdown target, by whether they had exclusive cache ways. */
  guarantee: {
    /** Calls whose tenant's guaranteed calls had the ways that they needed, exclusively, through resctrl. */
    enforced: number;
    /** Calls that had them only in the emulator. */
    emulated: number;
    /** Calls that had too few exclusive ways, or none. */
    missed: number;
    /** How many of all these calls had cache time sharing. Absent if none had. */
    time_shared?: number | undefined;
  };
  /** Requests to the function's URLs and routes that were not admitted, the most frequent cause first. Nodes retain them in memory for 15 minutes. */
  refusals?: Array<{
    /** The HTTP status of the responses. */
    status: number;
    cause: string;
    count: number;
    last_at: string;
  }> | undefined;
  /** Responses with a 5xx status from URLs and routes, although the handler returned. As on Lambda, `errors` omits them. They are retained like `refusals`. */
  failed_responses?: Array<{
    /** The HTTP status of the responses. */
    status: number;
    cause: string;
    count: number;
    last_at: string;
  }> | undefined;
  /** How the newest version failed to load, or failed the `GET /` of its deploy. Absent once one of its calls or runs has succeeded, and for a time range. */
  unanswered?: string | undefined;
  /** Handler processes, as their nodes report them. */
  instances: Array<{
    id: string;
    /** Function version. */
    version: number;
    /** active: is loading, has a call or is a worker. idle: waits for one. draining: finishes its calls, then stops. */
    state: "active" | "idle" | "draining";
    /** Node name. */
    node: string;
    /** LLC domain. */
    domain: number;
    /** Ways allocated to its function there; 0 in a best-effort class. `cache` has the ways that it can fill. */
    ways: number;
    /** What a direct call would get now, or the shared ways if a durable run has used the instance last. */
    cache: {
      /** shared: all ways that no guarantee owns. streaming and sensitive: a part of those, on a node of release 0.5 or earlier. guaranteed: ways that only the tenant's guaranteed calls can fill, and that cover their summed need. */
      class: "shared" | "streaming" | "sensitive" | "guaranteed";
      /** Ways that the function could fill. */
      ways: number;
      mask: number | null;
      /** enforced: resctrl kept all other classes out of these ways. shared: resctrl let others fill them too. emulated and unenforced: the real cache was not partitioned. */
      enforcement: "enforced" | "shared" | "emulated" | "unenforced";
    };
    /** Direct calls and durable runs in progress, up to a second ago. */
    calls: number;
    /** Basis of the cache allocation. INOP: no benchmark or run time gives a prediction, so the run gets the ways that observed live work predicts, or else an equal share of the cache. BENCHMARKED: the task was benchmarked at this input size. ASSISTED: predicted from other input sizes or earlier runs. */
    mode: "INOP" | "BENCHMARKED" | "ASSISTED";
    /** Present for a worker. */
    process_type?: string | undefined;
    created_at: string;
    /** Direct calls and durable runs that it has finished. */
    finished_calls?: number | undefined;
    /** Memory of its processes, resident or in swap, without mapped files. Absent before its process starts, or if its node ran out of time. */
    memory_bytes?: number | undefined;
    /** CPU time of its processes since it started. Absent before its process starts, or if its node ran out of time. */
    cpu_seconds?: number | undefined;
    /** Present and true while it is idle and paged out to swap. */
    paged?: boolean | undefined;
    /** How often it has come back from swap. Absent if never. */
    wakes?: number | undefined;
    /** How long it waited for the disk in its last finished wake. */
    wake_ms?: number | undefined;
  }>;
  /** What the members that responded are missing in the requested range. */
  gaps: Array<{
    /** Node name. */
    node: string;
    /** dropped: the node could not write fast enough, or its disk was full. deleted: by the limits on age and size. damaged: by a crash or a disk fault. unread: the node ran out of time; ask for a shorter range. */
    reason: "dropped" | "deleted" | "damaged" | "unread";
    at: string | null;
    count: number | null;
  }>;
  /** Members that did not respond, or whose version cannot. Their data is missing. */
  unreachable: Array<string>;
};

export type FunctionSummary = {
  tenant: string;
  name: string;
  /** The newest version. */
  version: number;
  /** The id of the newest version. */
  task_id: string;
  kind: "handler" | "server" | "workers" | "program";
  health: "healthy" | "idle" | "degraded" | "failing";
  /** Why the function is degraded or failing. */
  problems: Array<string>;
  /** The code of each of `problems`, as far as it has one. */
  problem_codes?: Array<string> | undefined;
  /** The problems that concern its volumes. Absent without volumes. */
  volume_warnings?: Array<{
    /** The volume, the problem and the remedy. */
    message: string;
    /** Whether the function cannot run. */
    unavailable: boolean;
  }> | undefined;
  url: string | null;
  /** Why the newest version runs on its node. Present with `name`, while it has an instance. */
  placement?: string | undefined;
  /** Direct calls of all versions in the last 15 minutes. */
  calls: number;
  /** The calls that failed or returned a 5xx status. */
  errors: number;
};

export type FunctionUpdate = {
  handler?: string | null | undefined;
  entry?: string | null | undefined;
  command?: string | null | undefined;
  max_running?: number | null | undefined;
  memory_bytes?: number | null | undefined;
  cpus?: number | null | undefined;
  min_instances?: number | null | undefined;
  max_instances?: number | null | undefined;
  concurrency?: number | null | undefined;
  idle_timeout_seconds?: number | null | undefined;
  image?: string | null | undefined;
  image_mode?: "server" | "lambda" | "program" | null | undefined;
  serve?: string | null | undefined;
  port?: number | null | undefined;
  event_path?: string | null | undefined;
  health_path?: string | null | undefined;
  static?: string | null | undefined;
  static_fallback?: string | null | undefined;
  fetch?: string | null | undefined;
  always_on?: boolean | null | undefined;
  processes?: { [key: string]: string } | null | undefined;
  scale?: { [key: string]: number } | null | undefined;
  volumes?: Array<string> | null | undefined;
  runtime?: string | null | undefined;
  build?: string | null | undefined;
  use_secrets?: Array<string> | null | undefined;
  build_secrets?: Array<string> | null | undefined;
  release?: string | null | undefined;
  args?: string | null | undefined;
  size_from?: string | null | undefined;
  inputs?: Array<string> | null | undefined;
  outputs?: Array<string> | null | undefined;
  time_limit_seconds?: number | null | undefined;
  grace_seconds?: number | null | undefined;
  network?: boolean | null | undefined;
  calls?: Array<string> | null | undefined;
  callers?: Array<string> | null | undefined;
  max_slowdown?: number | null | undefined;
  event_retries?: number | null | undefined;
  event_max_age_seconds?: number | null | undefined;
  on_success?: string | null | undefined;
  on_failure?: string | null | undefined;
  dead_letter_queue?: string | null | undefined;
  url?: "token" | "public" | null | undefined;
  url_alias?: string | null | undefined;
  url_payload?: "1.0" | "2.0" | null | undefined;
  url_cors?: {
    /** Origins that may call. `*` matches any text, as in https://*. */
    allow_origins?: Array<string> | undefined;
    /** Methods that a preflight may ask for. */
    allow_methods?: Array<string> | undefined;
    /** Headers that a page may send. */
    allow_headers?: Array<string> | undefined;
    /** Headers that a page may read. */
    expose_headers?: Array<string> | undefined;
    /** Whether a page may send cookies. Each origin must then name a host or a domain. */
    allow_credentials?: boolean | undefined;
    /** How long a browser may cache a preflight response. */
    max_age_seconds?: number | undefined;
  } | null | undefined;
  environment?: { [key: string]: string | null } | null | undefined;
  /** Base64 secret values to set, or with null to remove. The others stay. */
  secrets?: { [key: string]: string | null } | undefined;
  /** Secret variables to set, or with null to remove. The others stay. */
  secret_environment?: { [key: string]: string | null } | undefined;
  /** Load the handler before the version goes live. Default: true. */
  verify?: boolean | undefined;
  /** Let the version go live without running its release command. Default: false. */
  skip_release?: boolean | undefined;
};

export type Generosity = {
  /** How much cache a run is granted beyond what it needs. */
  generosity: number;
};

export type HandledEvents = {
  done: Array<{
    run_id: string;
    replay_run_id: string | null;
  }>;
  refused: Array<{
    run_id: string;
    /** Human-readable problem and remedy. The wording can change between releases. */
    message: string;
    /** Stable, machine-readable error code. */
    code: "BAD_REQUEST" | "CONFLICT" | "DISK_FULL" | "EXPIRED" | "FORBIDDEN" | "HEADERS_TOO_LARGE" | "INTERNAL" | "METHOD_NOT_ALLOWED" | "NOT_FOUND" | "NOT_IMPLEMENTED" | "NO_MASTER" | "QUEUE_FULL" | "RATE_LIMITED" | "REQUEST_TIMEOUT" | "TOO_LARGE" | "UNAUTHORIZED" | "UNAVAILABLE" | "UNPROCESSABLE" | "UNSUPPORTED_MEDIA_TYPE" | "WORKER_UNRESPONSIVE";
    /** The function that made a project's deployment fail. */
    function_name?: string | undefined;
    /** Why a deployment failed, if its code is the cause: `NOTHING_DETECTED`, `BUILD_FAILED` or `START_FAILED`. */
    reason?: string | undefined;
    /** Other ways to start the deployed project, best first. */
    candidates?: Array<{
      /** The flags of `fsched deploy` that select it, quoted for a shell. */
      flags: string;
      /** What it follows from. */
      source: string;
    }> | undefined;
  }>;
  /** About how many events of the function are left. Repeat the request with `until` to continue. */
  remaining: number;
  until: string;
  obstacle: string | null;
};

export type Handover = {
  to: string;
  /** The term that the transfer ends. */
  term: number;
};

export type HandoverRequest = {
  /** Id of the target voter. Default: the voter with the most up-to-date log. */
  to?: string | undefined;
};

export type Health = {
  /** Node status. disk_full: the node accepts no runs or uploads. removed: it is no longer a member. The other values say whether it knows a master. */
  status: "ok" | "no_master" | "disk_full" | "removed";
  message: string | null;
  id: string;
  name: string;
  version: string;
  role: "master" | "voter" | "learner";
  term: number;
  master: string | null;
  enforcement: string;
  /** Health warnings that need an operator's attention. */
  troubles: Array<string>;
  /** How this node enforces the limits of a run. */
  limits?: {
    memory: "cgroup" | "sampled";
    cpus: "cgroup" | "none";
    processes: "cgroup" | "prlimit" | "none";
    /** How best-effort runs yield the CPU to direct calls. With `sched-idle-permanent`, a lowered process cannot be raised again. */
    priority?: "cgroup" | "sched-idle" | "sched-idle-permanent" | "none" | undefined;
    /** How tenants get their CPU shares, and calls with a slowdown target their priority. */
    shares?: "cgroup" | "nice" | "pause" | undefined;
    /** Whether heavy neighbours are paused while a sensitive call with a target computes. */
    cache_time_sharing?: boolean | undefined;
    /** The swap to which idle instances are paged out. */
    swap_bytes?: number | undefined;
    /** Whether some swap is neither zram nor encrypted. Instances with secrets are then not paged out. */
    plain_swap?: boolean | undefined;
    /** Why idle instances are not paged out, and what to do. */
    no_paging?: string | undefined;
    /** Which limits are not enforced, why, and what to do. */
    warning?: string | undefined;
  } | undefined;
  disk: {
    free_bytes: number;
    /** Disk space reserved for the Raft log. */
    reserve_bytes: number;
  } | null;
  uptime_seconds: number;
};

export type HealthAnswer = Health | BriefHealth;

export type Index = {
  name: string;
  version: string;
  links: { [key: string]: string };
};

export type InstanceList = {
  instances: Array<{
    id: string;
    version: number | null;
    /** active: is loading, has a call or is a worker. idle: waits for one. draining: finishes its calls, then stops. */
    state: "active" | "idle" | "draining";
    /** Node name. */
    node: string;
    /** LLC domain. */
    domain: number;
    /** Ways allocated to its function there; 0 in a best-effort class. `cache` has the ways that it can fill. */
    ways: number;
    /** What a direct call would get now, or the shared ways if a durable run has used the instance last. */
    cache: {
      /** shared: all ways that no guarantee owns. streaming and sensitive: a part of those, on a node of release 0.5 or earlier. guaranteed: ways that only the tenant's guaranteed calls can fill, and that cover their summed need. */
      class: "shared" | "streaming" | "sensitive" | "guaranteed";
      /** Ways that the function could fill. */
      ways: number;
      mask: number | null;
      /** enforced: resctrl kept all other classes out of these ways. shared: resctrl let others fill them too. emulated and unenforced: the real cache was not partitioned. */
      enforcement: "enforced" | "shared" | "emulated" | "unenforced";
    };
    /** Direct calls and durable runs in progress, up to a second ago. */
    calls: number;
    /** Basis of the cache allocation. INOP: no benchmark or run time gives a prediction, so the run gets the ways that observed live work predicts, or else an equal share of the cache. BENCHMARKED: the task was benchmarked at this input size. ASSISTED: predicted from other input sizes or earlier runs. */
    mode: "INOP" | "BENCHMARKED" | "ASSISTED";
    /** Present for a worker. */
    process_type?: string | undefined;
    created_at: string;
    /** Direct calls and durable runs that it has finished. */
    finished_calls?: number | undefined;
    /** Memory of its processes, resident or in swap, without mapped files. Absent before its process starts, or if its node ran out of time. */
    memory_bytes?: number | undefined;
    /** CPU time of its processes since it started. Absent before its process starts, or if its node ran out of time. */
    cpu_seconds?: number | undefined;
    /** Present and true while it is idle and paged out to swap. */
    paged?: boolean | undefined;
    /** How often it has come back from swap. Absent if never. */
    wakes?: number | undefined;
    /** How long it waited for the disk in its last finished wake. */
    wake_ms?: number | undefined;
    /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
    tenant: string;
    /** Function name. It resolves to the newest task with that name. */
    function_name: string;
    /** Id of the task. */
    task_id: string;
  }>;
  /** Members that did not respond, or whose version cannot. Their data is missing. */
  unreachable: Array<string>;
};

export type InvokeFailure = {
  /** Human-readable problem and remedy. The wording can change between releases. */
  message: string;
  /** Stable, machine-readable error code. */
  code: "BAD_REQUEST" | "CONFLICT" | "DISK_FULL" | "EXPIRED" | "FORBIDDEN" | "HEADERS_TOO_LARGE" | "INTERNAL" | "METHOD_NOT_ALLOWED" | "NOT_FOUND" | "NOT_IMPLEMENTED" | "NO_MASTER" | "QUEUE_FULL" | "RATE_LIMITED" | "REQUEST_TIMEOUT" | "TOO_LARGE" | "UNAUTHORIZED" | "UNAVAILABLE" | "UNPROCESSABLE" | "UNSUPPORTED_MEDIA_TYPE" | "WORKER_UNRESPONSIVE";
  /** The function that made a project's deployment fail. */
  function_name?: string | undefined;
  /** Why a deployment failed, if its code is the cause: `NOTHING_DETECTED`, `BUILD_FAILED` or `START_FAILED`. */
  reason?: string | undefined;
  /** Other ways to start the deployed project, best first. */
  candidates?: Array<{
    /** The flags of `fsched deploy` that select it, quoted for a shell. */
    flags: string;
    /** What it follows from. */
    source: string;
  }> | undefined;
  run_id?: string | undefined;
  request_id?: string | undefined;
  failure?: "exception" | "init" | "timeout" | "crash" | "memory" | "limit" | "protocol" | undefined;
  /** The exception that a handler raised. */
  exception?: {
    /** Exception class. */
    type: string;
    /** Exception message. */
    message: string;
    /** Stack trace, as the runtime prints it. */
    stack: string;
  } | undefined;
};

export type ListedWorker = Worker & {
  total_cache: number | null;
  free_cache: number | null;
};

export type LogLevelRequest = {
  /** Log level of a node. */
  level: "silent" | "error" | "warn" | "info" | "debug";
};

export type Message = {
  message: string;
};

export type Model = {
  model: string;
  /** Backend that computes predictions. */
  backend: string;
  /** Model version that the master uses; 0 is the bundled model. */
  version: number;
  description: string;
  generosity: number;
  sha256: string | null;
  /** The version that every node should use. */
  current: number;
  /** Selectable versions other than 0, oldest first. */
  versions: Array<{
    version: number;
    /** SHA-256 of the bytes, in hexadecimal. */
    sha256: string;
    /** Bytes. */
    size: number;
    /** The model version that training started from. */
    base: number;
    /** Model quality on held-out tasks. */
    before: {
      /** Mean negative log likelihood; lower is better. This score decides whether a candidate is accepted. */
      loss: number;
      /** Fraction of allocations with at most 5 % slowdown. */
      within: number;
      /** Ways chosen, relative to the minimum sufficient ways. */
      ways_ratio: number;
      /** Number of held-out predictions evaluated. */
      questions: number;
    };
    /** Model quality on held-out tasks. */
    after: {
      /** Mean negative log likelihood; lower is better. This score decides whether a candidate is accepted. */
      loss: number;
      /** Fraction of allocations with at most 5 % slowdown. */
      within: number;
      /** Ways chosen, relative to the minimum sufficient ways. */
      ways_ratio: number;
      /** Number of held-out predictions evaluated. */
      questions: number;
    };
    /** Size of the training set, including the bundled data. */
    extent: {
      functions: number;
      curves: number;
      points: number;
    };
    /** The cluster's measurements at training time. */
    learned: {
      /** Number of the cluster's tasks with cache profiles. */
      tasks: number;
      /** Number of distinct points in the cache profiles. */
      points: number;
    };
    seed: number;
    /** TensorFlow backend used for training. */
    backend: string;
    /** The libp2p peer id of a node. */
    node: string;
    trained_at: string;
  }>;
  /** Candidates rejected for not improving the score, oldest first. */
  dropped: Array<{
    /** The model version that training started from. */
    base: number;
    /** Model quality on held-out tasks. */
    before: {
      /** Mean negative log likelihood; lower is better. This score decides whether a candidate is accepted. */
      loss: number;
      /** Fraction of allocations with at most 5 % slowdown. */
      within: number;
      /** Ways chosen, relative to the minimum sufficient ways. */
      ways_ratio: number;
      /** Number of held-out predictions evaluated. */
      questions: number;
    };
    /** Model quality on held-out tasks. */
    after: {
      /** Mean negative log likelihood; lower is better. This score decides whether a candidate is accepted. */
      loss: number;
      /** Fraction of allocations with at most 5 % slowdown. */
      within: number;
      /** Ways chosen, relative to the minimum sufficient ways. */
      ways_ratio: number;
      /** Number of held-out predictions evaluated. */
      questions: number;
    };
    /** Size of the training set, including the bundled data. */
    extent: {
      functions: number;
      curves: number;
      points: number;
    };
    /** The cluster's measurements at training time. */
    learned: {
      /** Number of the cluster's tasks with cache profiles. */
      tasks: number;
      /** Number of distinct points in the cache profiles. */
      points: number;
    };
    seed: number;
    /** TensorFlow backend used for training. */
    backend: string;
    /** The libp2p peer id of a node. */
    node: string;
    trained_at: string;
  }>;
  nodes: Array<{
    id: string;
    name: string;
    alive: boolean;
    backend: string | null;
    version: number | null;
  }>;
  training: {
    running: {
      since: string;
      /** Number of the cluster's tasks with cache profiles. */
      tasks: number;
      /** Number of distinct points in the cache profiles. */
      points: number;
    } | null;
    last: string | null;
  };
};

export type ModelChoice = {
  /** A version that GET /predictor/model lists, or 0 for the bundled model. */
  version: number;
};

export type NewTask = {
  task_id: string;
  warnings?: Array<string> | undefined;
};

export type NewToken = Token & {
  /** The token's secret value. It is returned only once and cannot be recovered. */
  token: string;
  /** Present if the token was created with `aws`. */
  aws_access_key_id?: string | undefined;
  /** The secret of the access key. Shown only once. */
  aws_secret_access_key?: string | undefined;
};

export type OutputFile = {
  /** Path relative to the working directory of the run. */
  name: string;
  /** SHA-256 of the bytes, in hexadecimal. */
  sha256: string;
  /** Size in bytes. */
  size: number;
  /** Path to download the file from. */
  url: string;
};

export type PauseEventSource = {
  paused: boolean;
};

export type Probe = {
  status: "ok";
};

export type ProcessTypeList = {
  process_types: Array<ProcessTypeStatus>;
};

export type ProcessTypeStatus = {
  tenant: string;
  function_name: string;
  /** The id of the function's newest version. */
  task_id: string;
  type: string;
  /** ready: all workers are up to date and stay up. starting: some are being started, replaced or moved. blocked: a limit or a lack of nodes keeps some from starting. failing: one keeps exiting, and no other node is left to try. */
  state: "ready" | "starting" | "blocked" | "failing";
  /** The scale. */
  wanted: number;
  /** The workers of any version that are up and in no crash loop. */
  running: number;
  /** The workers that a deploy has yet to replace. */
  outdated: number;
  /** The workers that keep exiting or cannot start. */
  failing: number;
  reason: string | null;
};

export type Profile = {
  /** Input size, passed to the program as its last argument. */
  input_size: number;
  /** Program and arguments, split as a shell would; started as COMMAND FILE INPUT_SIZE without a shell. */
  command: string;
  /** Measurement method. */
  profiler: "resctrl" | "cachegrind" | "wallclock";
  note: string | null;
  /** Ways of the cache that was measured, real or simulated. */
  ways: number;
  /** Size of one way in bytes. */
  way_bytes: number;
  cpu_model: string;
  /** The libp2p peer id of a node. */
  node: string;
  measured_at: string;
  /** The simulated caches in front of the last-level cache. */
  hierarchy?: {
    /** Private L2 cache per core; 0 if unknown. */
    l2_bytes: number;
    /** Whether the last-level cache duplicates the L2. */
    inclusive: boolean;
  } | undefined;
  /** Handler calls in the process. The figures describe one warm call, or the only call if this is 1. */
  calls?: number | undefined;
  /** Real warm calls, alone and beside neighbours. Either obstacle or measured is null. */
  interference?: {
    /** Times of warm calls without neighbours. */
    alone_seconds: Array<number>;
    cpu_share: number | null;
    /** The most memory that the process was seen to use. */
    memory_bytes: number;
    obstacle: "one-core" | "busy" | "few-calls" | "long-calls" | "call-failed" | "no-neighbours" | null;
    measured: {
      /** Calls in each condition. */
      rounds: number;
      /** Neighbour processes, each on a core of its own. */
      neighbours: number;
      /** Slowdown beside neighbours that only compute, relative to being alone. Low and high bound its 95 % confidence interval. */
      compute: {
        median: number;
        low: number;
        high: number;
      };
      /** Slowdown beside neighbours that fill the cache, relative to those that compute. Low and high bound its 95 % confidence interval. */
      fill: {
        median: number;
        low: number;
        high: number;
      };
      /** Slowdown beside neighbours that stream, relative to those that compute. Low and high bound its 95 % confidence interval. */
      stream: {
        median: number;
        low: number;
        high: number;
      };
      pressure: {
        median: number;
        low: number;
        high: number;
      } | null;
    } | null;
  } | undefined;
  /** The handler was benchmarked from an event alone. The profile has input size 0, and applies to every call without a size. */
  unsized?: true | undefined;
  pages: number | null;
  points: Array<{
    /** Ways of last-level cache. */
    ways: number;
    /** Raw samples. With cachegrind they are simulated cycles at 1 GHz, not elapsed time. */
    seconds: Array<number>;
    bandwidth_bytes_per_second: number | null;
    mean_seconds: number | null;
    spread_seconds: number | null;
  }>;
};

export type Project = {
  /** The first part of the host name. */
  name: string;
  /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
  tenant: string;
  url: string | null;
  functions: Array<{
    name: string;
    version: number | null;
  }>;
  schedules: Array<string>;
  deployed_at: string;
};

export type ProjectDeployment = {
  /** The first part of the host name. */
  name: string;
  url: string | null;
  /** The number of the release. It stays if nothing has changed. */
  release?: number | undefined;
  functions: Array<{
    /** Id of the task. */
    task_id: string;
    /** Function name. It resolves to the newest task with that name. */
    name: string;
    file_name: string;
    /** SHA-256 of the bytes, in hexadecimal. */
    sha256: string;
    /** Bytes. */
    size: number;
    command: string | null;
    created_at: string;
    /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
    tenant: string;
    entry: string | null;
    /** Environment variables of each run, visible to anyone who can read the task. A name has only letters, digits and "_", and does not start with a digit, FSCHED_ or LD_. Limit: 32 KiB in total. */
    environment: { [key: string]: string };
    /** Secret names. */
    secrets: Array<string>;
    /** Names of its secret variables. Absent if it has none. */
    secret_environment?: Array<string> | undefined;
    /** Pre-warmed processes on each node that recently ran the task. */
    warm: number;
    max_running: number | null;
    memory_bytes: number | null;
    /** Reserved CPUs. */
    cpus: number;
    /** True if the function sets `cpus`. Otherwise it is absent, `cpus` is 1, and a handler's CPU is measured. */
    cpus_configured?: boolean | undefined;
    /** Present for a function that was deployed rather than uploaded. */
    deployment?: {
      handler: {
        /** Language runtime. provided: `file` is a Lambda bootstrap. http: a web server. */
        runtime: "python" | "node" | "java" | "provided" | "http";
        /** Module path in the bundle. */
        file: string;
        /** Name of the function in the handler's module. */
        name: string;
      } | null;
      /** The interpreters that may run the function. Each node uses the first that it has. */
      interpreter?: {
        /** Language runtime. */
        runtime: "python" | "node" | "java";
        /** Acceptable versions as a PEP 440 specifier, such as ==3.13.*. Empty: any. */
        versions: string;
      } | undefined;
      /** Below 4, the version runs as in the earlier release that deployed its code. */
      runtime_revision?: number | undefined;
      /** Present for a container image. */
      image?: {
        /** The digest that the tag resolved to at deployment, as sha256:HEX. */
        digest: string;
        /** Such as amd64. */
        architectures: Array<string>;
        /** The architectures whose layers the cluster stores. The others need the registry. */
        stored?: Array<string> | undefined;
      } | undefined;
      /** Installed dependencies, one entry per platform. */
      environments: Array<{
        /** Runtime version, architecture and C library that an environment was built for. */
        platform: string;
        /** SHA-256 of the bytes, in hexadecimal. */
        sha256: string;
        /** Size in bytes. */
        size: number;
      }>;
    } | undefined;
    settings?: {
      /** A container image: REGISTRY/NAME:TAG, REGISTRY/NAME@sha256:DIGEST, or ./FILE_NAME if the uploaded file is an image archive. */
      image?: string | undefined;
      /** How an image runs: as a web server, a client of Lambda's Runtime API, or a plain program. Default: server if it exposes a port, otherwise lambda. */
      image_mode?: "server" | "lambda" | "program" | undefined;
      /** The shell command that starts a web server, which listens on $PORT. */
      serve?: string | undefined;
      /** The port of a web server that does not read PORT. Default: 8080, or 20000 with network access. */
      port?: number | undefined;
      /** The path to which a web server gets the events of calls, runs and triggers. Default: /. */
      event_path?: string | undefined;
      /** A web server gets traffic only while a GET of this path has a status below 400. */
      health_path?: string | undefined;
      /** The directory to serve as a static site, or before a Fetch module. Of a static site's build, only this directory is stored. */
      static?: string | undefined;
      /** The page that a static site serves for unknown paths, relative to the site's directory. */
      static_fallback?: string | undefined;
      /** The Fetch handlers to serve: a module, api, netlify/functions, or a project's wrangler.*, vercel.json or netlify.toml. */
      fetch?: string | undefined;
      /** Whether idle instances keep running. It makes min_instances default to 1. */
      always_on?: boolean | undefined;
      /** The shell command of each process type other than web. Default: those of the Procfile. */
      processes?: { [key: string]: string } | undefined;
      /** The number of workers of each process type. Default: none. */
      scale?: { [key: string]: number } | undefined;
      /** Directories that outlive instances and deploys, as NAME:PATH[:SIZE]. Default: those of the previous version. An empty list detaches them. */
      volumes?: Array<string> | undefined;
      /** Runtime and version, such as python3.13, nodejs22.x or java21. Default: what the bundle's files require, or else each node's default. */
      runtime?: string | undefined;
      /** A shell command that runs once in the build sandbox. Its result is the code of the version. */
      build?: string | undefined;
      /** The stored secrets of its tenant or stage that the function gets as variables. */
      use_secrets?: Array<string> | undefined;
      /** Names of the secrets and secret variables that the build command gets. Default: none. */
      build_secrets?: Array<string> | undefined;
      /** A shell command that must succeed before a new version goes live. */
      release?: string | undefined;
      /** Argument template of a plain program. Placeholders: {size}, {file}, {event}, {event.FIELD}, {input.NAME}, {output.NAME}. */
      args?: string | undefined;
      /** Source of the input size: an event field, or input.NAME for an input file. */
      size_from?: string | undefined;
      /** Input names that callers may use. Default: any, or none if the function has secrets. */
      inputs?: Array<string> | undefined;
      /** Files or directories to collect from the working directory after the run. */
      outputs?: Array<string> | undefined;
      /** Time limit of runs that set none, including scheduled runs. Default: the node's. */
      time_limit_seconds?: number | undefined;
      /** Time between SIGTERM and SIGKILL. Default: 2 for deployed functions, 30 for workers, 0 for uploads. */
      grace_seconds?: number | undefined;
      /** Whether the function has network access. */
      network?: boolean | undefined;
      /** The functions that may be called: NAME, NAME@ALIAS, NAME@VERSION or NAME@*, after TENANT/ for a function of another tenant. */
      calls?: Array<string> | undefined;
      /** The functions of other tenants that may call this one: TENANT/NAME, or TENANT/* for all functions of that tenant. The newest version decides for all. */
      callers?: Array<string> | undefined;
      /** Slowdown target of direct calls relative to an idle node, and the default of runs. Calls get CPU priority on any node. With resctrl they also get a cache partition, which is the whole cache until live work or a benchmark shows the need. Without resctrl, they get cache time sharing if they are predicted to be sensitive. Default: best effort. */
      max_slowdown?: number | undefined;
      /** Retries of an asynchronous event, after one minute and after two more. Default: 2 for Lambda's Event type and for destinations, else 0. */
      event_retries?: number | undefined;
      /** An asynchronous event fails if an attempt cannot start within this time. Default: no limit. */
      event_max_age_seconds?: number | undefined;
      /** The function or SQS queue that gets a record of each successful event. */
      on_success?: string | undefined;
      /** The function or SQS queue that gets a record of each failed event. */
      on_failure?: string | undefined;
      /** The URL or ARN of an SQS queue that gets each failed event unchanged. */
      dead_letter_queue?: string | undefined;
      /** Serve the handler at a function URL, to callers with a token or to anyone. Default: no URL. */
      url?: "token" | "public" | undefined;
      /** The alias that the URL calls. Default: the URL calls the newest version. */
      url_alias?: string | undefined;
      /** Format of events and responses: 1.0 as in API Gateway's REST APIs, 2.0 as in its HTTP APIs. */
      url_payload?: "1.0" | "2.0" | undefined;
      /** CORS settings. */
      url_cors?: {
        /** Origins that may call. `*` matches any text, as in https://*. */
        allow_origins?: Array<string> | undefined;
        /** Methods that a preflight may ask for. */
        allow_methods?: Array<string> | undefined;
        /** Headers that a page may send. */
        allow_headers?: Array<string> | undefined;
        /** Headers that a page may read. */
        expose_headers?: Array<string> | undefined;
        /** Whether a page may send cookies. Each origin must then name a host or a domain. */
        allow_credentials?: boolean | undefined;
        /** How long a browser may cache a preflight response. */
        max_age_seconds?: number | undefined;
      } | undefined;
    } | undefined;
    scaling?: {
      /** Instances that stay resident without calls. */
      min_instances?: number | undefined;
      /** Limit on resident instances. */
      max_instances?: number | undefined;
      /** Simultaneous calls per instance. */
      concurrency?: number | undefined;
      /** Time without calls until an instance stops. */
      idle_timeout_seconds?: number | undefined;
    } | undefined;
    /** True if its code or settings come from a caller without the scope `admin`, so that it needs a sandbox. Absent otherwise, and outside the default tenant, where every version needs one. */
    untrusted?: boolean | undefined;
    /** answered: a deploy chose this start without flags, and it has answered. temporary: a flag has replaced such a start, to which the next deploy without flags returns. Absent otherwise. */
    start_status?: "answered" | "temporary" | undefined;
    /** Version of the function, as used in NAME@VERSION. */
    version: number;
    /** False if the newest version already had this code and these settings. */
    created: boolean;
    /** How the dependencies were obtained. */
    build: "none" | "reused" | "installed";
    /** The runs of the build command and the release command. Absent if neither has run. */
    command_runs?: Array<{
      stage: "build" | "release";
      run_id: string;
    }> | undefined;
    /** The function's URL at the master, if that node serves function URLs. */
    function_url?: string | undefined;
    /** Absent if there were no profiles to carry over, or the version already had its own. */
    carried_profiles?: {
      /** The earlier version that has profiles. */
      version: number;
      /** How many of them were copied to this version. */
      count: number;
      /** What differs from that version. Profiles carry over only if this is empty. */
      changed: Array<"code" | "handler" | "dependencies" | "variables" | "runtime" | "args" | "size_from">;
    } | undefined;
    /** Whether the handler loaded. With `failed`, no working version was replaced, and `warnings` has the stack. */
    verification: "loaded" | "failed" | "skipped";
    /** The result of `GET /`, which a web server gets if its command was not given. */
    probe?: {
      status: number | null;
      /** Whether the status, after any redirects within the server, is 501 or below 500. */
      answered: boolean;
      warning: string | null;
      /** Other ways to start the deployed project, best first. */
      candidates: Array<{
        /** The flags of `fsched deploy` that select it, quoted for a shell. */
        flags: string;
        /** What it follows from. */
        source: string;
      }>;
    } | undefined;
    /** The settings of the replaced version that the new one lacks, such as `variable A` or `time-limit`. */
    dropped: Array<string>;
    /** The settings and secrets that the new version keeps, such as `url` or `environment.LEVEL`. */
    kept?: Array<string> | undefined;
    warnings: Array<string>;
  }>;
  warnings: Array<string>;
};

export type ProjectList = {
  projects: Array<Project>;
};

export type ProjectRequest = {
  functions: Array<{
    /** Hash of the code, as POST /files returned it. Required, except for an image in a registry. */
    sha256?: string | undefined;
    /** Name of the uploaded file. A .zip, .tar, .tar.gz or .tgz is unpacked. */
    file_name?: string | undefined;
    /** In place of `sha256`: a version of another stage, whose built code and packages are used as they are. Needs the scope `deploy`. */
    promote?: string | undefined;
    name: string;
    /** Module and function, such as app.handler. Default: the only candidate. */
    handler?: string | undefined;
    /** The file to start as a plain program. */
    entry?: string | undefined;
    /** The command that starts a plain program. */
    command?: string | undefined;
    /** Environment variables. Anyone who can read the function can see them. */
    environment?: { [key: string]: string } | undefined;
    /** Cluster-wide limit on concurrent runs of the function. */
    max_running?: number | undefined;
    /** Memory reservation and limit per run, in bytes. */
    memory_bytes?: number | undefined;
    /** Reserved CPUs, such as 2 or 0.1. */
    cpus?: number | undefined;
    /** Instances that stay resident without calls. */
    min_instances?: number | undefined;
    /** Limit on resident instances. */
    max_instances?: number | undefined;
    /** Simultaneous calls per instance. */
    concurrency?: number | undefined;
    /** Time without calls until an instance stops. */
    idle_timeout_seconds?: number | undefined;
    /** A container image: REGISTRY/NAME:TAG, REGISTRY/NAME@sha256:DIGEST, or ./FILE_NAME if the uploaded file is an image archive. */
    image?: string | undefined;
    /** How an image runs: as a web server, a client of Lambda's Runtime API, or a plain program. Default: server if it exposes a port, otherwise lambda. */
    image_mode?: "server" | "lambda" | "program" | undefined;
    /** The shell command that starts a web server, which listens on $PORT. */
    serve?: string | undefined;
    /** The port of a web server that does not read PORT. Default: 8080, or 20000 with network access. */
    port?: number | undefined;
    /** The path to which a web server gets the events of calls, runs and triggers. Default: /. */
    event_path?: string | undefined;
    /** A web server gets traffic only while a GET of this path has a status below 400. */
    health_path?: string | undefined;
    /** The directory to serve as a static site, or before a Fetch module. Of a static site's build, only this directory is stored. */
    static?: string | undefined;
    /** The page that a static site serves for unknown paths, relative to the site's directory. */
    static_fallback?: string | undefined;
    /** The Fetch handlers to serve: a module, api, netlify/functions, or a project's wrangler.*, vercel.json or netlify.toml. */
    fetch?: string | undefined;
    /** Whether idle instances keep running. It makes min_instances default to 1. */
    always_on?: boolean | undefined;
    /** The shell command of each process type other than web. Default: those of the Procfile. */
    processes?: { [key: string]: string } | undefined;
    /** The number of workers of each process type. Default: none. */
    scale?: { [key: string]: number } | undefined;
    /** Directories that outlive instances and deploys, as NAME:PATH[:SIZE]. Default: those of the previous version. An empty list detaches them. */
    volumes?: Array<string> | undefined;
    /** Runtime and version, such as python3.13, nodejs22.x or java21. Default: what the bundle's files require, or else each node's default. */
    runtime?: string | undefined;
    /** A shell command that runs once in the build sandbox. Its result is the code of the version. */
    build?: string | undefined;
    /** The stored secrets of its tenant or stage that the function gets as variables. */
    use_secrets?: Array<string> | undefined;
    /** Names of the secrets and secret variables that the build command gets. Default: none. */
    build_secrets?: Array<string> | undefined;
    /** A shell command that must succeed before a new version goes live. */
    release?: string | undefined;
    /** Argument template of a plain program. Placeholders: {size}, {file}, {event}, {event.FIELD}, {input.NAME}, {output.NAME}. */
    args?: string | undefined;
    /** Source of the input size: an event field, or input.NAME for an input file. */
    size_from?: string | undefined;
    /** Input names that callers may use. Default: any, or none if the function has secrets. */
    inputs?: Array<string> | undefined;
    /** Files or directories to collect from the working directory after the run. */
    outputs?: Array<string> | undefined;
    /** Time limit of runs that set none, including scheduled runs. Default: the node's. */
    time_limit_seconds?: number | undefined;
    /** Time between SIGTERM and SIGKILL. Default: 2 for deployed functions, 30 for workers, 0 for uploads. */
    grace_seconds?: number | undefined;
    /** Whether the function has network access. */
    network?: boolean | undefined;
    /** The functions that may be called: NAME, NAME@ALIAS, NAME@VERSION or NAME@*, after TENANT/ for a function of another tenant. */
    calls?: Array<string> | undefined;
    /** The functions of other tenants that may call this one: TENANT/NAME, or TENANT/* for all functions of that tenant. The newest version decides for all. */
    callers?: Array<string> | undefined;
    /** Slowdown target of direct calls relative to an idle node, and the default of runs. Calls get CPU priority on any node. With resctrl they also get a cache partition, which is the whole cache until live work or a benchmark shows the need. Without resctrl, they get cache time sharing if they are predicted to be sensitive. Default: best effort. */
    max_slowdown?: number | undefined;
    /** Retries of an asynchronous event, after one minute and after two more. Default: 2 for Lambda's Event type and for destinations, else 0. */
    event_retries?: number | undefined;
    /** An asynchronous event fails if an attempt cannot start within this time. Default: no limit. */
    event_max_age_seconds?: number | undefined;
    /** The function or SQS queue that gets a record of each successful event. */
    on_success?: string | undefined;
    /** The function or SQS queue that gets a record of each failed event. */
    on_failure?: string | undefined;
    /** The URL or ARN of an SQS queue that gets each failed event unchanged. */
    dead_letter_queue?: string | undefined;
    /** Serve the handler at a function URL, to callers with a token or to anyone. Default: no URL. */
    url?: "token" | "public" | undefined;
    /** The alias that the URL calls. Default: the URL calls the newest version. */
    url_alias?: string | undefined;
    /** Format of events and responses: 1.0 as in API Gateway's REST APIs, 2.0 as in its HTTP APIs. */
    url_payload?: "1.0" | "2.0" | undefined;
    /** CORS settings. */
    url_cors?: {
      /** Origins that may call. `*` matches any text, as in https://*. */
      allow_origins?: Array<string> | undefined;
      /** Methods that a preflight may ask for. */
      allow_methods?: Array<string> | undefined;
      /** Headers that a page may send. */
      allow_headers?: Array<string> | undefined;
      /** Headers that a page may read. */
      expose_headers?: Array<string> | undefined;
      /** Whether a page may send cookies. Each origin must then name a host or a domain. */
      allow_credentials?: boolean | undefined;
      /** How long a browser may cache a preflight response. */
      max_age_seconds?: number | undefined;
    } | undefined;
    /** Base64 secret values by name. Each becomes a file in $FSCHED_SECRETS_DIR that only the program can read. They are stored encrypted and never returned. Limits: 32 secrets, 64 KiB each, 256 KiB in total. */
    secrets?: { [key: string]: string } | undefined;
    /** Environment variables whose values are stored encrypted and never returned. The values are plain text. */
    secret_environment?: { [key: string]: string } | undefined;
    /** By default, a deploy keeps the secrets and settings that requests gave, unless it or fsched.json mentions them. Keeping a secret needs the scope `deploy`. True also keeps a start that a request chose. False keeps only volumes, max_running and the runtime revision. */
    keep_settings?: boolean | undefined;
    /** What not to keep, such as `url`, `environment.LEVEL` or `secrets.key`. */
    unset?: Array<string> | undefined;
    /** The parts of this request that the client has read from a file, named as in `unset`. The next deploy does not keep them. Default: none, or in a project all except secrets. */
    declared?: Array<string> | undefined;
    /** An alias to create, or to move to the deployed version. */
    alias?: string | undefined;
  }>;
  schedules?: Array<{
    /** Name of the schedule. */
    name: string;
    /** A function of the project, as NAME or NAME@ALIAS. */
    function_name: string;
    /** Minute, hour, day of the month, month, day of the week; @hourly, @daily, @weekly, @monthly or @yearly; or a period such as rate(7 minutes). */
    cron: string;
    /** IANA time zone of the cron expression. */
    timezone?: string | undefined;
    /** The event of each run. Default: EventBridge's scheduled event. */
    event?: unknown | undefined;
    /** Runs in the function's environment instead of a call. Adding or changing one needs the scope `operate`. */
    command?: Array<string> | undefined;
    paused?: boolean | undefined;
  }> | undefined;
  event_sources?: Array<{
    /** Name of the trigger. */
    name: string;
    /** A function of the project, as NAME or NAME@ALIAS. */
    function_name: string;
    sqs?: {
      queue_url: string;
      /** Default: the region in the URL, or us-east-1. */
      region?: string | undefined;
      unwrap?: "s3" | "sns" | "eventbridge" | null | undefined;
    } | undefined;
    kafka?: {
      /** Bootstrap brokers, as HOST:PORT. */
      brokers: Array<string>;
      topic: string;
      /** The consumer group. Default: fsched.TENANT.NAME. */
      group?: string | undefined;
      /** Where a partition without a committed offset starts. Default: earliest. */
      start?: "earliest" | "latest" | undefined;
      /** A partition without a committed offset starts at its first record from this time on. */
      start_at?: string | undefined;
      /** Whether a failed batch is halved even without a retry limit. */
      bisect?: boolean | undefined;
      tls?: boolean | undefined;
      sasl?: "PLAIN" | "SCRAM-SHA-256" | "SCRAM-SHA-512" | null | undefined;
      max_retries?: number | null | undefined;
      dead_letter_topic?: string | null | undefined;
    } | undefined;
    rabbitmq?: {
      /** The broker's URL, without credentials. */
      url: string;
      queue: string;
    } | undefined;
    /** The most messages in one call. */
    batch_size?: number | undefined;
    /** How long a batch may wait to fill. */
    batch_window_seconds?: number | undefined;
    /** Whether the return value lists the failed messages in `batchItemFailures`. */
    report_batch_item_failures?: boolean | undefined;
    /** Event patterns. A message that matches none of them is dropped. */
    filters?: Array<{ [key: string]: unknown }> | undefined;
    max_concurrency?: number | null | undefined;
    paused?: boolean | undefined;
  }> | undefined;
  http?: {
    routes: Array<{
      method: "GET" | "HEAD" | "POST" | "PUT" | "PATCH" | "DELETE" | "OPTIONS" | "ANY";
      /** A path such as /items/{id} or /files/{proxy+}, or $default with the method ANY. */
      path: string;
      /** The function to call: NAME, NAME@VERSION or NAME@ALIAS. */
      function_name: string;
      /** Format of events and responses: 1.0 as in API Gateway's REST APIs, 2.0 as in its HTTP APIs. */
      payload?: "1.0" | "2.0" | undefined;
      /** Who may call: callers with a token, or anyone. */
      access?: "token" | "public" | undefined;
      /** The authorizer that admits callers without an fsched token. */
      authorizer?: string | undefined;
      /** The JWT must have at least one of these scopes. */
      scopes?: Array<string> | undefined;
      /** Answers preflight requests for this route. The function adds the CORS headers of its responses. */
      preflight?: {
        /** Origins that may call. `*` matches any text, as in https://*. */
        allow_origins?: Array<string> | undefined;
        /** Methods that a preflight may ask for. */
        allow_methods?: Array<string> | undefined;
        /** Headers that a page may send. */
        allow_headers?: Array<string> | undefined;
        /** Headers that a page may read. */
        expose_headers?: Array<string> | undefined;
        /** Whether a page may send cookies. Each origin must then name a host or a domain. */
        allow_credentials?: boolean | undefined;
        /** How long a browser may cache a preflight response. */
        max_age_seconds?: number | undefined;
      } | undefined;
    }>;
    /** Answers preflight requests, and replaces the CORS headers of every response. */
    cors?: {
      /** Origins that may call. `*` matches any text, as in https://*. */
      allow_origins?: Array<string> | undefined;
      /** Methods that a preflight may ask for. */
      allow_methods?: Array<string> | undefined;
      /** Headers that a page may send. */
      allow_headers?: Array<string> | undefined;
      /** Headers that a page may read. */
      expose_headers?: Array<string> | undefined;
      /** Whether a page may send cookies. Each origin must then name a host or a domain. */
      allow_credentials?: boolean | undefined;
      /** How long a browser may cache a preflight response. */
      max_age_seconds?: number | undefined;
    } | undefined;
    /** The `requestContext.stage` of 1.0 events. It is never part of the path. */
    stage?: string | undefined;
    /** The `stageVariables` of every event. */
    stage_variables?: { [key: string]: string } | undefined;
    /** Content types, such as image/*, whose request bodies are always base64 in 1.0 events. */
    binary_media_types?: Array<string> | undefined;
    /** The authorizers that routes can name. */
    authorizers?: Array<{
      /** Name of the authorizer. */
      name: string;
      /** jwt and cognito verify a JWT. token passes one header to a function, and request the whole request without its body. */
      type: "jwt" | "cognito" | "token" | "request";
      /** OpenID providers, exactly as the claim `iss` names them. */
      issuers?: Array<string> | undefined;
      /** Accepted values of `aud`, or of `client_id` in a JWT without it. */
      audiences?: Array<string> | undefined;
      /** Accepted signature algorithms. Default: those of RSA. */
      algorithms?: Array<"RS256" | "RS384" | "RS512" | "PS256" | "PS384" | "PS512" | "ES256" | "ES384" | "ES512" | "EdDSA" | "Ed25519"> | undefined;
      /** A regular expression for the whole token, or for `aud` with the type cognito. */
      pattern?: string | undefined;
      /** The format of the function's event. Default: 2.0. */
      payload?: "1.0" | "2.0" | undefined;
      /** The parts of a request that identify the caller. Default: $request.header.Authorization, or none for the type request. */
      identity_sources?: Array<string> | undefined;
      /** The handler that decides: NAME, NAME@VERSION or NAME@ALIAS. */
      function_name?: string | undefined;
      /** Whether the function returns `isAuthorized` instead of an IAM policy. */
      simple_responses?: boolean | undefined;
      /** How long the function's result is cached. Default: 0. */
      ttl_seconds?: number | undefined;
      /** The URL of the issuers' key set. Default: found by OpenID discovery. */
      jwks_uri?: string | undefined;
      /** The claims in a web server's X-Fsched-Authorizer. Default: all. */
      header_claims?: Array<string> | undefined;
    }> | undefined;
  } | undefined;
  /** The git commit of the code, with -dirty if files differed from it. */
  commit?: string | undefined;
  /** Resolve the dependencies again, even if their declaration is unchanged. */
  upgrade?: boolean | undefined;
  /** Load the handler before the version goes live. Default: true. */
  verify?: boolean | undefined;
};

export type ProjectRollback = {
  /** The number of the release to bring back. */
  release: number;
  /** Load the handler before the version goes live. Default: true. */
  verify?: boolean | undefined;
  /** Let the version go live without running its release command. Default: false. */
  skip_release?: boolean | undefined;
};

export type Promotion = {
  /** Whether backups were paused. If so, one has begun. */
  backups_resumed: boolean;
};

export type Refusal = {
  /** Human-readable problem and remedy. The wording can change between releases. */
  message: string;
  /** Stable, machine-readable error code. */
  code: "BAD_REQUEST" | "CONFLICT" | "DISK_FULL" | "EXPIRED" | "FORBIDDEN" | "HEADERS_TOO_LARGE" | "INTERNAL" | "METHOD_NOT_ALLOWED" | "NOT_FOUND" | "NOT_IMPLEMENTED" | "NO_MASTER" | "QUEUE_FULL" | "RATE_LIMITED" | "REQUEST_TIMEOUT" | "TOO_LARGE" | "UNAUTHORIZED" | "UNAVAILABLE" | "UNPROCESSABLE" | "UNSUPPORTED_MEDIA_TYPE" | "WORKER_UNRESPONSIVE";
  /** The function that made a project's deployment fail. */
  function_name?: string | undefined;
  /** Why a deployment failed, if its code is the cause: `NOTHING_DETECTED`, `BUILD_FAILED` or `START_FAILED`. */
  reason?: string | undefined;
  /** Other ways to start the deployed project, best first. */
  candidates?: Array<{
    /** The flags of `fsched deploy` that select it, quoted for a shell. */
    flags: string;
    /** What it follows from. */
    source: string;
  }> | undefined;
};

export type RegistryCredentials = {
  /** User name at the registry. */
  username: string;
  /** Password or access token. It is stored encrypted and never returned. */
  password: string;
};

export type RegistryLogin = {
  /** Host and port of an image registry, after http:// if it has no TLS. */
  registry: string;
  /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
  tenant: string;
  /** User name at the registry. */
  username: string;
  /** When the credentials were stored. */
  updated_at: string;
};

export type RegistryLoginList = {
  registries: Array<RegistryLogin>;
};

export type Release = {
  /** Starts at 1. */
  number: number;
  /** Who deployed it. */
  by: string;
  at: string;
  commit: string | null;
  origin: string | null;
  functions: Array<{
    name: string;
    /** Id of the task. */
    task_id: string;
    version: number | null;
  }>;
  /** The routes and URLs that a rollback to it would open to more callers. */
  opens: Array<string>;
};

export type ReleaseList = {
  releases: Array<Release>;
};

export type RemovedWorker = {
  message: string;
  /** Ids of the join tokens that were revoked to prevent the node from rejoining. */
  revoked_tokens: Array<string>;
};

export type ReplayRequest = {
  run_ids?: Array<string> | undefined;
  /** All failed events of this function, oldest first. */
  function_name?: string | undefined;
  /** With `function_name`: only events that failed up to this time. Default: now. */
  until?: string | undefined;
  /** An alias or a version. Default: the alias that the event was sent to, or else the newest version. */
  to?: string | undefined;
};

export type RequestLog = {
  /** Oldest first. */
  entries: Array<{
    /** When the request ended. */
    at: string;
    /** Function version. */
    version: number;
    /** The id under which the function's log has the request's output. */
    request_id: string;
    method: string;
    /** The path without its query, cut to 256 characters. */
    path: string;
    /** The HTTP status, or 499 if the client left before it got one. */
    status: number;
    /** Time until the response ended, or until a WebSocket or an event stream began. */
    duration_ms: number;
    /** The status was 5xx, or the function failed under another status. */
    failed: boolean;
    /** Node name. */
    node: string;
  }>;
  /** Pass this as `cursor` to get only newer entries. */
  cursor: string;
  /** The page is not the whole selection. With `from=oldest`, `cursor` continues it; otherwise older entries were left out. */
  more: boolean;
  /** What the members that responded are missing in the requested range. */
  gaps: Array<{
    /** Node name. */
    node: string;
    /** As in the logs, or sampled: about `count` requests that may match were above the rate that is logged. */
    reason: "dropped" | "deleted" | "damaged" | "unread" | "sampled";
    at: string | null;
    count: number | null;
  }>;
  /** Members that did not respond, or whose version cannot. Their data is missing. */
  unreachable: Array<string>;
};

export type RestoredVolume = Volume & {
  /** When that backup was finished. */
  backup_finished_at: string;
  /** The function's other volumes that were restored. */
  restored_with?: Array<string> | undefined;
};

export type Result = {
  /** Id of the run. */
  id: string;
  /** Last-level cache ways allocated to the run; the same as `ways`. */
  cos: number;
  command: string;
  input_size: number;
  pid: number | null;
  stdout: string;
  stderr: string;
  exit_status: number | null;
  timestamp: string | null;
  execution_time: {
    secs: number;
    nanos: number;
  };
  warm: boolean | null;
  prepared_at: string | null;
  ended_at: string | null;
  usage: {
    /** User CPU time. */
    user_ns: number;
    /** System CPU time. */
    system_ns: number;
    /** Minor page faults. */
    minor_faults: number;
    /** Peak resident memory of the largest process. */
    peak_memory_bytes: number;
  } | null;
  node: string | null;
  domain: number | null;
  ways: number;
  enforcement: "enforced" | "shared" | "unenforced" | null;
  enforcement_reason: string | null;
  cache_use: {
    samples: number;
    occupancy_bytes: {
      last: number;
      peak: number;
      mean: number;
    } | null;
    bandwidth_bytes_per_second: {
      last: number;
      peak: number;
      mean: number;
    } | null;
    local_bandwidth_bytes_per_second: {
      last: number;
      peak: number;
      mean: number;
    } | null;
  } | null;
  bandwidth_percent: number | null;
  usual_ways: number | null;
  isolation: {
    user: string;
    /** Whether the run had an exclusive user id. Not reported by older versions. */
    own_user?: boolean | undefined;
    limits: "cgroup" | "prlimit" | "none";
    /** What built the sandbox. Only runs of releases up to 0.7.1 have `bubblewrap`. */
    sandbox: "launcher" | "bubblewrap" | "none";
    /** Whether a seccomp filter restricted system calls. Not reported by older versions. */
    seccomp?: boolean | undefined;
    /** Whether the program could reach the network. */
    network: boolean;
    /** Whether the program was pinned to the CPUs of its LLC domain. */
    pinned: boolean;
  } | null;
  choice: {
    /** Minimum ways for the allowed slowdown. */
    needed: number;
    /** Ways requested, including spare ways that are free and useful. */
    ways: number;
    /** Expected slowdown with the requested ways, relative to the whole cache. */
    expected_slowdown: number;
    /** The 90 % quantile of the slowdown in a partition of these ways. It applies only if the ways are enforced. */
    at_most: number;
    /** Maximum slowdown that the request allowed. */
    max_slowdown: number;
    model: string;
    model_version: number | null;
    /** Whether the run set `max_slowdown` and had the needed ways in an enforced partition. Otherwise `at_most` does not apply. False until the run has finished. */
    guaranteed?: boolean | undefined;
  } | null;
  state: "queued" | "assigned" | "running" | "succeeded" | "failed" | "timed_out" | "cancelled" | "lost";
  error: string | null;
  attempts: number;
  /** Ids of CPUs. */
  cpus: Array<number>;
  stdout_truncated: boolean;
  stderr_truncated: boolean;
  stdout_base64: string | null;
  stderr_base64: string | null;
  /** The handler's return value. Absent if there is none. */
  value?: unknown | undefined;
  /** The exception that a handler raised. */
  exception?: {
    /** Exception class. */
    type: string;
    /** Exception message. */
    message: string;
    /** Stack trace, as the runtime prints it. */
    stack: string;
  } | undefined;
  /** Output files, if the run declared any. */
  files?: Array<OutputFile> | undefined;
  /** Present if the input size was guessed. Only observed live work predicts the slowdown of such a run. */
  size_guess?: {
    field: string | null;
    message: string;
  } | undefined;
};

export type ReturnValue = unknown;

export type Rollback = {
  /** The version to copy. */
  version: number;
  /** Load the handler before the version goes live. Default: true. */
  verify?: boolean | undefined;
  /** Let the version go live without running its release command. Default: false. */
  skip_release?: boolean | undefined;
};

export type RouteSet = {
  /** The first part of the host name. */
  name: string;
  /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
  tenant: string;
  url: string | null;
  routes: Array<{
    method: "GET" | "HEAD" | "POST" | "PUT" | "PATCH" | "DELETE" | "OPTIONS" | "ANY";
    /** A path such as /items/{id} or /files/{proxy+}, or $default with the method ANY. */
    path: string;
    /** The function to call: NAME, NAME@VERSION or NAME@ALIAS. */
    function_name: string;
    /** Format of events and responses: 1.0 as in API Gateway's REST APIs, 2.0 as in its HTTP APIs. */
    payload: "1.0" | "2.0";
    /** Who may call: callers with a token, or anyone. */
    access: "token" | "public";
    /** The authorizer that admits callers without an fsched token. */
    authorizer?: string | undefined;
    /** The JWT must have at least one of these scopes. */
    scopes?: Array<string> | undefined;
    /** Answers preflight requests for this route. The function adds the CORS headers of its responses. */
    preflight?: {
      /** Origins that may call. `*` matches any text, as in https://*. */
      allow_origins?: Array<string> | undefined;
      /** Methods that a preflight may ask for. */
      allow_methods?: Array<string> | undefined;
      /** Headers that a page may send. */
      allow_headers?: Array<string> | undefined;
      /** Headers that a page may read. */
      expose_headers?: Array<string> | undefined;
      /** Whether a page may send cookies. Each origin must then name a host or a domain. */
      allow_credentials?: boolean | undefined;
      /** How long a browser may cache a preflight response. */
      max_age_seconds?: number | undefined;
    } | undefined;
  }>;
  /** Answers preflight requests, and replaces the CORS headers of every response. */
  cors?: {
    /** Origins that may call. `*` matches any text, as in https://*. */
    allow_origins?: Array<string> | undefined;
    /** Methods that a preflight may ask for. */
    allow_methods?: Array<string> | undefined;
    /** Headers that a page may send. */
    allow_headers?: Array<string> | undefined;
    /** Headers that a page may read. */
    expose_headers?: Array<string> | undefined;
    /** Whether a page may send cookies. Each origin must then name a host or a domain. */
    allow_credentials?: boolean | undefined;
    /** How long a browser may cache a preflight response. */
    max_age_seconds?: number | undefined;
  } | undefined;
  /** The `requestContext.stage` of 1.0 events. It is never part of the path. */
  stage?: string | undefined;
  /** The `stageVariables` of every event. */
  stage_variables?: { [key: string]: string } | undefined;
  /** Content types, such as image/*, whose request bodies are always base64 in 1.0 events. */
  binary_media_types?: Array<string> | undefined;
  /** The authorizers that routes can name. */
  authorizers?: Array<{
    /** Name of the authorizer. */
    name: string;
    /** jwt and cognito verify a JWT. token passes one header to a function, and request the whole request without its body. */
    type: "jwt" | "cognito" | "token" | "request";
    /** OpenID providers, exactly as the claim `iss` names them. */
    issuers?: Array<string> | undefined;
    /** Accepted values of `aud`, or of `client_id` in a JWT without it. */
    audiences?: Array<string> | undefined;
    /** Accepted signature algorithms. Default: those of RSA. */
    algorithms?: Array<"RS256" | "RS384" | "RS512" | "PS256" | "PS384" | "PS512" | "ES256" | "ES384" | "ES512" | "EdDSA" | "Ed25519"> | undefined;
    /** A regular expression for the whole token, or for `aud` with the type cognito. */
    pattern?: string | undefined;
    /** The format of the function's event. Default: 2.0. */
    payload?: "1.0" | "2.0" | undefined;
    /** The parts of a request that identify the caller. Default: $request.header.Authorization, or none for the type request. */
    identity_sources?: Array<string> | undefined;
    /** The handler that decides: NAME, NAME@VERSION or NAME@ALIAS. */
    function_name?: string | undefined;
    /** Whether the function returns `isAuthorized` instead of an IAM policy. */
    simple_responses?: boolean | undefined;
    /** How long the function's result is cached. Default: 0. */
    ttl_seconds?: number | undefined;
    /** The URL of the issuers' key set. Default: found by OpenID discovery. */
    jwks_uri?: string | undefined;
    /** The claims in a web server's X-Fsched-Authorizer. Default: all. */
    header_claims?: Array<string> | undefined;
  }> | undefined;
  updated_at: string;
  /** After a change: the authorizers that cannot verify tokens. */
  warnings?: Array<string> | undefined;
};

export type RouteSetList = {
  route_sets: Array<RouteSet>;
};

export type RouteSetRequest = {
  routes: Array<{
    method: "GET" | "HEAD" | "POST" | "PUT" | "PATCH" | "DELETE" | "OPTIONS" | "ANY";
    /** A path such as /items/{id} or /files/{proxy+}, or $default with the method ANY. */
    path: string;
    /** The function to call: NAME, NAME@VERSION or NAME@ALIAS. */
    function_name: string;
    /** Format of events and responses: 1.0 as in API Gateway's REST APIs, 2.0 as in its HTTP APIs. */
    payload?: "1.0" | "2.0" | undefined;
    /** Who may call: callers with a token, or anyone. */
    access?: "token" | "public" | undefined;
    /** The authorizer that admits callers without an fsched token. */
    authorizer?: string | undefined;
    /** The JWT must have at least one of these scopes. */
    scopes?: Array<string> | undefined;
    /** Answers preflight requests for this route. The function adds the CORS headers of its responses. */
    preflight?: {
      /** Origins that may call. `*` matches any text, as in https://*. */
      allow_origins?: Array<string> | undefined;
      /** Methods that a preflight may ask for. */
      allow_methods?: Array<string> | undefined;
      /** Headers that a page may send. */
      allow_headers?: Array<string> | undefined;
      /** Headers that a page may read. */
      expose_headers?: Array<string> | undefined;
      /** Whether a page may send cookies. Each origin must then name a host or a domain. */
      allow_credentials?: boolean | undefined;
      /** How long a browser may cache a preflight response. */
      max_age_seconds?: number | undefined;
    } | undefined;
  }>;
  /** Answers preflight requests, and replaces the CORS headers of every response. */
  cors?: {
    /** Origins that may call. `*` matches any text, as in https://*. */
    allow_origins?: Array<string> | undefined;
    /** Methods that a preflight may ask for. */
    allow_methods?: Array<string> | undefined;
    /** Headers that a page may send. */
    allow_headers?: Array<string> | undefined;
    /** Headers that a page may read. */
    expose_headers?: Array<string> | undefined;
    /** Whether a page may send cookies. Each origin must then name a host or a domain. */
    allow_credentials?: boolean | undefined;
    /** How long a browser may cache a preflight response. */
    max_age_seconds?: number | undefined;
  } | undefined;
  /** The `requestContext.stage` of 1.0 events. It is never part of the path. */
  stage?: string | undefined;
  /** The `stageVariables` of every event. */
  stage_variables?: { [key: string]: string } | undefined;
  /** Content types, such as image/*, whose request bodies are always base64 in 1.0 events. */
  binary_media_types?: Array<string> | undefined;
  /** The authorizers that routes can name. */
  authorizers?: Array<{
    /** Name of the authorizer. */
    name: string;
    /** jwt and cognito verify a JWT. token passes one header to a function, and request the whole request without its body. */
    type: "jwt" | "cognito" | "token" | "request";
    /** OpenID providers, exactly as the claim `iss` names them. */
    issuers?: Array<string> | undefined;
    /** Accepted values of `aud`, or of `client_id` in a JWT without it. */
    audiences?: Array<string> | undefined;
    /** Accepted signature algorithms. Default: those of RSA. */
    algorithms?: Array<"RS256" | "RS384" | "RS512" | "PS256" | "PS384" | "PS512" | "ES256" | "ES384" | "ES512" | "EdDSA" | "Ed25519"> | undefined;
    /** A regular expression for the whole token, or for `aud` with the type cognito. */
    pattern?: string | undefined;
    /** The format of the function's event. Default: 2.0. */
    payload?: "1.0" | "2.0" | undefined;
    /** The parts of a request that identify the caller. Default: $request.header.Authorization, or none for the type request. */
    identity_sources?: Array<string> | undefined;
    /** The handler that decides: NAME, NAME@VERSION or NAME@ALIAS. */
    function_name?: string | undefined;
    /** Whether the function returns `isAuthorized` instead of an IAM policy. */
    simple_responses?: boolean | undefined;
    /** How long the function's result is cached. Default: 0. */
    ttl_seconds?: number | undefined;
    /** The URL of the issuers' key set. Default: found by OpenID discovery. */
    jwks_uri?: string | undefined;
    /** The claims in a web server's X-Fsched-Authorizer. Default: all. */
    header_claims?: Array<string> | undefined;
  }> | undefined;
};

export type Run = {
  /** Id of the run. */
  run_id: string;
  function_name: string | null;
  /** The schedule that created the run, unless it has been deleted. */
  schedule?: string | undefined;
  /** Id of the task. */
  task_id: string;
  purpose: "run" | "benchmark" | "build" | "release" | "exec";
  /** Basis of the cache allocation. INOP: no benchmark or run time gives a prediction, so the run gets the ways that observed live work predicts, or else an equal share of the cache. BENCHMARKED: the task was benchmarked at this input size. ASSISTED: predicted from other input sizes or earlier runs. */
  mode: "INOP" | "BENCHMARKED" | "ASSISTED";
  /** Program and arguments, split as a shell would; started as COMMAND FILE INPUT_SIZE without a shell. */
  command: string;
  /** Input size, passed to the program as its last argument. */
  input_size: number;
  measure: {
    /** Measurement method. */
    profiler: "resctrl" | "cachegrind" | "wallclock";
    /** Ways of last-level cache. */
    ways: number;
    /** Size of one way in bytes. */
    way_bytes: number;
    /** The simulated caches in front of the last-level cache. */
    hierarchy?: {
      /** Private L2 cache per core; 0 if unknown. */
      l2_bytes: number;
      /** Whether the last-level cache duplicates the L2. */
      inclusive: boolean;
    } | undefined;
    /** Repeat the handler call and measure a warm one. */
    warm_calls?: true | undefined;
    /** Maximum warm calls to time alone and beside neighbours, after one untimed call. */
    trials?: number | undefined;
    /** Also measure all smaller way counts. Nodes after 0.7.1 always do, if they simulate. */
    wants_curve?: true | undefined;
  } | null;
  created_at: string;
  choice: {
    /** Minimum ways for the allowed slowdown. */
    needed: number;
    /** Ways requested, including spare ways that are free and useful. */
    ways: number;
    /** Expected slowdown with the requested ways, relative to the whole cache. */
    expected_slowdown: number;
    /** The 90 % quantile of the slowdown in a partition of these ways. It applies only if the ways are enforced. */
    at_most: number;
    /** Maximum slowdown that the request allowed. */
    max_slowdown: number;
    model: string;
    model_version: number | null;
    /** Whether the run set `max_slowdown` and had the needed ways in an enforced partition. Otherwise `at_most` does not apply. False until the run has finished. */
    guaranteed?: boolean | undefined;
  } | null;
  /** Whether the run shares ways instead of waiting for its own. */
  best_effort?: boolean | undefined;
  state: "queued" | "assigned" | "running" | "succeeded" | "failed" | "timed_out" | "cancelled" | "lost";
  time_limit_seconds: number;
  node: string | null;
  domain: number | null;
  /** Ways allocated to the run, or the ways requested if it is not placed yet. */
  ways: number;
  measurement: {
    seconds: number;
    cycles: number | null;
    i_refs: number | null;
    l1_misses: number | null;
    ll_misses: number | null;
  } | null;
  /** Names of the run's secrets, in addition to the task's. */
  secrets: Array<string>;
  /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
  tenant: string;
  /** Among a tenant's runs, higher priorities start first. */
  priority: number;
  /** The run times out if it has not started by this time. */
  start_by: string | null;
  /** The run is stopped and times out if it has not finished by this time. */
  finish_by: string | null;
  memory_bytes: number | null;
  /** Reserved CPUs. */
  cpus: number;
  /** Labels that the node must have (`fsched start --label`). */
  requires: Array<string>;
  /** Prefer the node with most of these labels, among those with free capacity. */
  prefers: Array<string>;
  /** Prefer the node with the fewest spread runs of this function version, among those with free capacity. */
  spread: boolean;
  /** Number of retries after the program failed. */
  retried: number;
  attempts: number;
  assigned_at: string | null;
  started_at: string | null;
  finished_at: string | null;
  error: string | null;
};

export type RunAnswer = {
  result: Result;
  mode: "INOP" | "BENCHMARKED" | "ASSISTED";
} | {
  /** Nothing was run, because the task was not benchmarked (mode INOP). Benchmark it, or set `unmeasured`. */
  message: string;
};

export type RunDetail = Run & {
  waits: {
    /** Number of the tenant's runs ahead in the queue. */
    ahead: number;
    why: string;
    turn_in_seconds: number | null;
  } | null;
  ways_reason: string | null;
  node_reason: string | null;
  receipt: {
    /** Estimated duration if the program had run alone with the whole cache. */
    alone_seconds: number;
    /** 5th percentile of the `alone_seconds` estimate. */
    alone_least_seconds: number;
    /** 95th percentile of the `alone_seconds` estimate. */
    alone_most_seconds: number;
    /** Time that the run took beyond `alone_seconds`. */
    sharing_cost_seconds: number;
    /** How much cache the run had. */
    basis: string;
  } | null;
  race: {
    /** Run id of the speculative attempt, which has its own record. */
    run_id: string;
    /** Node of the speculative attempt. */
    node: string;
    /** Seconds from the placement of the first attempt to the speculative attempt. */
    after_seconds: number;
    /** Expected duration of the run, in seconds. */
    expected_seconds: number;
    /** State of the speculative attempt; `succeeded` if it produced the result. */
    state: "queued" | "assigned" | "running" | "succeeded" | "failed" | "timed_out" | "cancelled" | "lost";
    beaten_node: string | null;
  } | null;
  rival_of: string | null;
  /** Attempts after which the run was requeued, oldest first. Absent if there are none. */
  earlier_attempts?: Array<{
    /** Its output is at /runs/{run_id}/attempts/{attempt}/output. */
    attempt: number;
    node: string;
    /** Outcome of the attempt; `lost` if its node stopped, died or could not start it. */
    state: "succeeded" | "failed" | "timed_out" | "cancelled" | "lost";
    error: string | null;
    started_at: string | null;
    finished_at: string;
    exit_status: number | null;
    signal: string | null;
    execution_seconds: number | null;
    stdout_truncated: boolean;
    stderr_truncated: boolean;
    /** The exception that a handler raised. */
    exception?: {
      /** Exception class. */
      type: string;
      /** Exception message. */
      message: string;
      /** Stack trace, as the runtime prints it. */
      stack: string;
    } | undefined;
  }> | undefined;
  /** Present while GET /failed-events lists the run. */
  failed_event?: true | undefined;
  result: Result | null;
};

export type RunList = {
  runs: Array<Run>;
  /** Total number of entries across all pages. */
  total: number;
  next: string | null;
  /** Older archived runs that `search` did not read. Absent if it read all. Other filters let it search further back. */
  unsearched?: number | undefined;
};

export type RunRequest = {
  /** Program and arguments, split as a shell would; started as COMMAND FILE INPUT_SIZE without a shell. */
  command?: string | undefined;
  /** Id of the task. */
  task_id: string;
  /** Input size, passed to the program as its last argument. Old clients may send it as a string of digits. */
  input_size?: number | string | undefined;
  /** The event, as for /submit. `command` and `input_size` are required unless this or `inputs` is given. */
  parameters?: unknown | undefined;
  /** Files to stage in the working directory: uploads from POST /files, or outputs of a run that has finished or is listed in `after`. */
  inputs?: Array<{
    /** Path relative to the working directory of the run. */
    name: string;
    /** SHA-256 of the bytes, in hexadecimal. */
    sha256: string;
  } | {
    /** Path relative to the working directory of the run. */
    name: string;
    /** Id of the run. */
    run_id: string;
    /** An output file or directory. Default: all outputs, as a directory. */
    output?: string | undefined;
  }> | undefined;
  /** Files or directories to collect from the working directory after the run. */
  outputs?: Array<string> | undefined;
  /** Seconds after which the program is killed; default: the function's limit, else the node's. */
  time_limit_seconds?: number | undefined;
  /** Maximum slowdown relative to having the whole last-level cache: 1.05 allows 5 %. The run waits for the fewest dedicated ways predicted to meet it. Default: the function's limit, or else best effort. */
  max_slowdown?: number | undefined;
  /** Base64 secret values by name. Each becomes a file in $FSCHED_SECRETS_DIR that only the program can read. They are stored encrypted and never returned. Limits: 32 secrets, 64 KiB each, 256 KiB in total. */
  secrets?: { [key: string]: string } | undefined;
  /** Allow a speculative attempt on another node when the run takes much longer than expected. The first success is the result. Only for programs that are safe to run twice. */
  race?: boolean | undefined;
  /** Run the task even if it was not benchmarked (mode INOP), with its observed cache need or else an equal share of the cache. Default: false. */
  unmeasured?: boolean | undefined;
};

export type Schedule = {
  /** Name of the schedule. */
  name: string;
  function_name: string;
  /** Minute, hour, day of the month, month, day of the week; @hourly, @daily, @weekly, @monthly or @yearly; or a period such as rate(7 minutes). */
  cron: string;
  /** IANA time zone of the cron expression. */
  timezone: string;
  max_slowdown: number | null;
  /** The options of each created run. Absent if none are set. */
  options?: {
    priority?: number | undefined;
    retry?: {
      times: number;
      backoff_ms: number;
      exits: Array<number> | null;
      timeouts: boolean;
    } | undefined;
    needs?: {
      /** Memory reservation and limit per run, in bytes. */
      memory_bytes?: number | undefined;
      /** Reserved CPUs, such as 2 or 0.1. */
      cpus?: number | undefined;
    } | undefined;
    requires?: Array<string> | undefined;
    prefers?: Array<string> | undefined;
    spread?: true | undefined;
    race?: true | undefined;
  } | undefined;
  /** Policy for missed occurrences. skip: ignore those more than a minute late. once: run the latest. all: run all from the last 24 hours. */
  missed: "skip" | "once" | "all";
  /** Whether to create a run while the schedule's previous run is unfinished. */
  overlap: "allow" | "skip";
  created_at: string;
  /** Creator of the schedule. */
  created_by: string;
  /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
  tenant: string;
  /** Parameters of each run, as submitted. Null if there are none. */
  parameters: unknown;
  /** Each run gets EventBridge's scheduled event instead of the parameters. */
  event_bridge?: boolean | undefined;
  /** The program and its arguments. No shell is involved. */
  command?: Array<string> | undefined;
  /** Seconds after which the program is killed; default: the function's limit, else the node's. */
  time_limit_seconds?: number | undefined;
  paused: boolean;
  next_at: string | null;
  last_run: {
    run_id: string;
    due_at: string;
    /** State of the run. Null if it is no longer retained. */
    state: "queued" | "assigned" | "running" | "succeeded" | "failed" | "timed_out" | "cancelled" | "lost" | null;
  } | null;
  last_skipped: {
    due_at: string;
    reason: string;
  } | null;
  trouble: string | null;
};

export type ScheduleList = {
  schedules: Array<Schedule>;
};

export type SchedulePause = {
  /** True pauses the schedule, false resumes it. Occurrences during the pause are skipped. */
  paused: boolean;
};

export type ScheduleRequest = {
  /** Name of the schedule. */
  name: string;
  /** Function to run: NAME for its newest version, NAME@VERSION or NAME@ALIAS. */
  function_name: string;
  /** Minute, hour, day of the month, month, day of the week; @hourly, @daily, @weekly, @monthly or @yearly; or a period such as rate(7 minutes). */
  cron: string;
  /** IANA time zone of the cron expression. */
  timezone?: string | undefined;
  /** Any JSON value. The program receives it byte for byte on standard input and, up to 100 KiB, in FSCHED_PARAMETERS; FSCHED_PARAMETERS_BYTES has its size. A handler receives it as its event. The input size is the field that the function names in `size_from`, else `input_size`, else a guess: the length in bytes. */
  parameters?: unknown | undefined;
  /** A command to run in the function's environment instead of calling it, as with POST /functions/{name}/exec. Needs the scope operate. */
  command?: Array<string> | undefined;
  /** Maximum slowdown relative to having the whole last-level cache: 1.05 allows 5 %. The run waits for the fewest dedicated ways predicted to meet it. Default: the function's limit, or else best effort. */
  max_slowdown?: number | undefined;
  /** Seconds after which the program is killed; default: the function's limit, else the node's. */
  time_limit_seconds?: number | undefined;
  /** Among a tenant's runs, higher priorities start first. */
  priority?: number | undefined;
  /** Maximum number of retries after the program fails. Default: the `event_retries` of the function, or 0. */
  retries?: number | undefined;
  /** Delay before the first retry, doubled for each further one. Default: 1. */
  backoff_seconds?: number | undefined;
  /** Exit codes that trigger a retry. Add `timeout` to retry timeouts. Default: any non-zero code. */
  retry_on?: Array<number | "timeout"> | undefined;
  /** Memory reservation and limit per run, in bytes. */
  memory_bytes?: number | undefined;
  /** Reserved CPUs, such as 2 or 0.1. */
  cpus?: number | undefined;
  /** Labels that the node must have (`fsched start --label`). */
  requires?: Array<string> | undefined;
  /** Prefer the node with most of these labels, among those with free capacity. */
  prefers?: Array<string> | undefined;
  /** Prefer the node with the fewest spread runs of this function version, among those with free capacity. */
  spread?: boolean | undefined;
  /** Allow a speculative attempt on another node when the run takes much longer than expected. The first success is the result. Only for programs that are safe to run twice. */
  race?: boolean | undefined;
  /** Policy for missed occurrences. skip: ignore those more than a minute late. once: run the latest. all: run all from the last 24 hours. */
  missed?: "skip" | "once" | "all" | undefined;
  /** Whether to create a run while the schedule's previous run is unfinished. */
  overlap?: "allow" | "skip" | undefined;
};

export type SecretChanges = {
  /** Secrets, as plain text, to set, or with null to remove. The others stay. */
  secrets?: { [key: string]: string | null } | undefined;
};

export type SecretList = {
  /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
  tenant: string;
  secrets: Array<{
    name: string;
    updated_at: string;
    /** Who set the value. */
    updated_by: string;
    /** The functions that get it. A preview's are named as TENANT/NAME. */
    used_by: Array<string>;
  }>;
};

export type ServerRequest = {
  method?: "GET" | "HEAD" | "POST" | "PUT" | "PATCH" | "DELETE" | "OPTIONS" | undefined;
  /** The path and query. */
  path?: string | undefined;
  body?: string | undefined;
  /** The media type of the body. */
  content_type?: string | undefined;
};

export type ServerResponse = {
  /** The HTTP status. */
  status: number;
  headers: Array<{
    name: string;
    value: string;
  }>;
  /** The start of the body, decoded as UTF-8. */
  body: string;
  /** Whether the body was long, broke off, or did not end within 2 s. */
  truncated: boolean;
};

export type Stage = {
  /** As `--stage` takes it: a name, or preview/BRANCH. */
  name: string;
  /** The sub-tenant that holds the stage. */
  tenant: string;
  /** The tenant whose stage it is. */
  production: string;
  /** Function names. */
  functions: Array<string>;
  created_at: string;
  expires_at: string | null;
};

export type StageList = {
  stages: Array<Stage>;
};

export type StageRequest = {
  /** The branch of a preview. */
  branch?: string | undefined;
  /** When to delete a preview. Default: unchanged. */
  expires_in_seconds?: number | undefined;
};

export type StillWaiting = {
  message: string;
  run_id?: string | undefined;
};

export type StoppedInstance = {
  id: string;
  version: number | null;
  /** active: is loading, has a call or is a worker. idle: waits for one. draining: finishes its calls, then stops. */
  state: "active" | "idle" | "draining";
  /** Node name. */
  node: string;
  /** LLC domain. */
  domain: number;
  /** Ways allocated to its function there; 0 in a best-effort class. `cache` has the ways that it can fill. */
  ways: number;
  /** What a direct call would get now, or the shared ways if a durable run has used the instance last. */
  cache: {
    /** shared: all ways that no guarantee owns. streaming and sensitive: a part of those, on a node of release 0.5 or earlier. guaranteed: ways that only the tenant's guaranteed calls can fill, and that cover their summed need. */
    class: "shared" | "streaming" | "sensitive" | "guaranteed";
    /** Ways that the function could fill. */
    ways: number;
    mask: number | null;
    /** enforced: resctrl kept all other classes out of these ways. shared: resctrl let others fill them too. emulated and unenforced: the real cache was not partitioned. */
    enforcement: "enforced" | "shared" | "emulated" | "unenforced";
  };
  /** Direct calls and durable runs in progress, up to a second ago. */
  calls: number;
  /** Basis of the cache allocation. INOP: no benchmark or run time gives a prediction, so the run gets the ways that observed live work predicts, or else an equal share of the cache. BENCHMARKED: the task was benchmarked at this input size. ASSISTED: predicted from other input sizes or earlier runs. */
  mode: "INOP" | "BENCHMARKED" | "ASSISTED";
  /** Present for a worker. */
  process_type?: string | undefined;
  created_at: string;
  /** Direct calls and durable runs that it has finished. */
  finished_calls?: number | undefined;
  /** Memory of its processes, resident or in swap, without mapped files. Absent before its process starts, or if its node ran out of time. */
  memory_bytes?: number | undefined;
  /** CPU time of its processes since it started. Absent before its process starts, or if its node ran out of time. */
  cpu_seconds?: number | undefined;
  /** Present and true while it is idle and paged out to swap. */
  paged?: boolean | undefined;
  /** How often it has come back from swap. Absent if never. */
  wakes?: number | undefined;
  /** How long it waited for the disk in its last finished wake. */
  wake_ms?: number | undefined;
  /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
  tenant: string;
  /** Function name. It resolves to the newest task with that name. */
  function_name: string;
  /** Id of the task. */
  task_id: string;
};

export type Submission = {
  /** Function to run: NAME for the newest version, NAME@VERSION or NAME@ALIAS. */
  function_name: string;
  /** Any JSON value. The program receives it byte for byte on standard input and, up to 100 KiB, in FSCHED_PARAMETERS; FSCHED_PARAMETERS_BYTES has its size. A handler receives it as its event. The input size is the field that the function names in `size_from`, else `input_size`, else a guess: the length in bytes. */
  parameters?: unknown | undefined;
  /** Maximum slowdown relative to having the whole last-level cache: 1.05 allows 5 %. The run waits for the fewest dedicated ways predicted to meet it. Default: the function's limit, or else best effort. */
  max_slowdown?: number | undefined;
  /** Base64 secret values by name. Each becomes a file in $FSCHED_SECRETS_DIR that only the program can read. They are stored encrypted and never returned. Limits: 32 secrets, 64 KiB each, 256 KiB in total. */
  secrets?: { [key: string]: string } | undefined;
  /** Seconds after which the program is killed; default: the function's limit, else the node's. */
  time_limit_seconds?: number | undefined;
  /** Among a tenant's runs, higher priorities start first. */
  priority?: number | undefined;
  /** The run times out if it has not started by this time. */
  start_by?: number | string | undefined;
  /** The run is stopped and times out if it has not finished by this time. */
  finish_by?: number | string | undefined;
  /** One or more runs that must finish before this run starts. */
  after?: string | Array<string> | undefined;
  /** Start even if an `after` run did not succeed. Default: cancel this run. */
  after_any_end?: boolean | undefined;
  /** Maximum number of retries after the program fails. Default: the `event_retries` of the function, or 0. */
  retries?: number | undefined;
  /** Delay before the first retry, doubled for each further one. Default: 1. */
  backoff_seconds?: number | undefined;
  /** Exit codes that trigger a retry. Add `timeout` to retry timeouts. Default: any non-zero code. */
  retry_on?: Array<number | "timeout"> | undefined;
  /** Memory reservation and limit per run, in bytes. */
  memory_bytes?: number | undefined;
  /** Reserved CPUs, such as 2 or 0.1. */
  cpus?: number | undefined;
  /** Labels that the node must have (`fsched start --label`). */
  requires?: Array<string> | undefined;
  /** Prefer the node with most of these labels, among those with free capacity. */
  prefers?: Array<string> | undefined;
  /** Prefer the node with the fewest spread runs of this function version, among those with free capacity. */
  spread?: boolean | undefined;
  /** Allow a speculative attempt on another node when the run takes much longer than expected. The first success is the result. Only for programs that are safe to run twice. */
  race?: boolean | undefined;
  /** Stage the output files of the `after` runs in after/0, after/1 and so on. */
  after_outputs?: boolean | undefined;
  /** Files to stage in the working directory: uploads from POST /files, or outputs of a run that has finished or is listed in `after`. */
  inputs?: Array<{
    /** Path relative to the working directory of the run. */
    name: string;
    /** SHA-256 of the bytes, in hexadecimal. */
    sha256: string;
  } | {
    /** Path relative to the working directory of the run. */
    name: string;
    /** Id of the run. */
    run_id: string;
    /** An output file or directory. Default: all outputs, as a directory. */
    output?: string | undefined;
  }> | undefined;
  /** Files or directories to collect from the working directory after the run. */
  outputs?: Array<string> | undefined;
};

export type Task = {
  /** Id of the task. */
  task_id: string;
  /** Function name. It resolves to the newest task with that name. */
  name: string;
  file_name: string;
  /** SHA-256 of the bytes, in hexadecimal. */
  sha256: string;
  /** Bytes. */
  size: number;
  command: string | null;
  created_at: string;
  /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
  tenant: string;
  entry: string | null;
  /** Environment variables of each run, visible to anyone who can read the task. A name has only letters, digits and "_", and does not start with a digit, FSCHED_ or LD_. Limit: 32 KiB in total. */
  environment: { [key: string]: string };
  /** Secret names. */
  secrets: Array<string>;
  /** Names of its secret variables. Absent if it has none. */
  secret_environment?: Array<string> | undefined;
  /** Pre-warmed processes on each node that recently ran the task. */
  warm: number;
  max_running: number | null;
  memory_bytes: number | null;
  /** Reserved CPUs. */
  cpus: number;
  /** True if the function sets `cpus`. Otherwise it is absent, `cpus` is 1, and a handler's CPU is measured. */
  cpus_configured?: boolean | undefined;
  /** Present for a function that was deployed rather than uploaded. */
  deployment?: {
    handler: {
      /** Language runtime. provided: `file` is a Lambda bootstrap. http: a web server. */
      runtime: "python" | "node" | "java" | "provided" | "http";
      /** Module path in the bundle. */
      file: string;
      /** Name of the function in the handler's module. */
      name: string;
    } | null;
    /** The interpreters that may run the function. Each node uses the first that it has. */
    interpreter?: {
      /** Language runtime. */
      runtime: "python" | "node" | "java";
      /** Acceptable versions as a PEP 440 specifier, such as ==3.13.*. Empty: any. */
      versions: string;
    } | undefined;
    /** Below 4, the version runs as in the earlier release that deployed its code. */
    runtime_revision?: number | undefined;
    /** Present for a container image. */
    image?: {
      /** The digest that the tag resolved to at deployment, as sha256:HEX. */
      digest: string;
      /** Such as amd64. */
      architectures: Array<string>;
      /** The architectures whose layers the cluster stores. The others need the registry. */
      stored?: Array<string> | undefined;
    } | undefined;
    /** Installed dependencies, one entry per platform. */
    environments: Array<{
      /** Runtime version, architecture and C library that an environment was built for. */
      platform: string;
      /** SHA-256 of the bytes, in hexadecimal. */
      sha256: string;
      /** Size in bytes. */
      size: number;
    }>;
  } | undefined;
  settings?: {
    /** A container image: REGISTRY/NAME:TAG, REGISTRY/NAME@sha256:DIGEST, or ./FILE_NAME if the uploaded file is an image archive. */
    image?: string | undefined;
    /** How an image runs: as a web server, a client of Lambda's Runtime API, or a plain program. Default: server if it exposes a port, otherwise lambda. */
    image_mode?: "server" | "lambda" | "program" | undefined;
    /** The shell command that starts a web server, which listens on $PORT. */
    serve?: string | undefined;
    /** The port of a web server that does not read PORT. Default: 8080, or 20000 with network access. */
    port?: number | undefined;
    /** The path to which a web server gets the events of calls, runs and triggers. Default: /. */
    event_path?: string | undefined;
    /** A web server gets traffic only while a GET of this path has a status below 400. */
    health_path?: string | undefined;
    /** The directory to serve as a static site, or before a Fetch module. Of a static site's build, only this directory is stored. */
    static?: string | undefined;
    /** The page that a static site serves for unknown paths, relative to the site's directory. */
    static_fallback?: string | undefined;
    /** The Fetch handlers to serve: a module, api, netlify/functions, or a project's wrangler.*, vercel.json or netlify.toml. */
    fetch?: string | undefined;
    /** Whether idle instances keep running. It makes min_instances default to 1. */
    always_on?: boolean | undefined;
    /** The shell command of each process type other than web. Default: those of the Procfile. */
    processes?: { [key: string]: string } | undefined;
    /** The number of workers of each process type. Default: none. */
    scale?: { [key: string]: number } | undefined;
    /** Directories that outlive instances and deploys, as NAME:PATH[:SIZE]. Default: those of the previous version. An empty list detaches them. */
    volumes?: Array<string> | undefined;
    /** Runtime and version, such as python3.13, nodejs22.x or java21. Default: what the bundle's files require, or else each node's default. */
    runtime?: string | undefined;
    /** A shell command that runs once in the build sandbox. Its result is the code of the version. */
    build?: string | undefined;
    /** The stored secrets of its tenant or stage that the function gets as variables. */
    use_secrets?: Array<string> | undefined;
    /** Names of the secrets and secret variables that the build command gets. Default: none. */
    build_secrets?: Array<string> | undefined;
    /** A shell command that must succeed before a new version goes live. */
    release?: string | undefined;
    /** Argument template of a plain program. Placeholders: {size}, {file}, {event}, {event.FIELD}, {input.NAME}, {output.NAME}. */
    args?: string | undefined;
    /** Source of the input size: an event field, or input.NAME for an input file. */
    size_from?: string | undefined;
    /** Input names that callers may use. Default: any, or none if the function has secrets. */
    inputs?: Array<string> | undefined;
    /** Files or directories to collect from the working directory after the run. */
    outputs?: Array<string> | undefined;
    /** Time limit of runs that set none, including scheduled runs. Default: the node's. */
    time_limit_seconds?: number | undefined;
    /** Time between SIGTERM and SIGKILL. Default: 2 for deployed functions, 30 for workers, 0 for uploads. */
    grace_seconds?: number | undefined;
    /** Whether the function has network access. */
    network?: boolean | undefined;
    /** The functions that may be called: NAME, NAME@ALIAS, NAME@VERSION or NAME@*, after TENANT/ for a function of another tenant. */
    calls?: Array<string> | undefined;
    /** The functions of other tenants that may call this one: TENANT/NAME, or TENANT/* for all functions of that tenant. The newest version decides for all. */
    callers?: Array<string> | undefined;
    /** Slowdown target of direct calls relative to an idle node, and the default of runs. Calls get CPU priority on any node. With resctrl they also get a cache partition, which is the whole cache until live work or a benchmark shows the need. Without resctrl, they get cache time sharing if they are predicted to be sensitive. Default: best effort. */
    max_slowdown?: number | undefined;
    /** Retries of an asynchronous event, after one minute and after two more. Default: 2 for Lambda's Event type and for destinations, else 0. */
    event_retries?: number | undefined;
    /** An asynchronous event fails if an attempt cannot start within this time. Default: no limit. */
    event_max_age_seconds?: number | undefined;
    /** The function or SQS queue that gets a record of each successful event. */
    on_success?: string | undefined;
    /** The function or SQS queue that gets a record of each failed event. */
    on_failure?: string | undefined;
    /** The URL or ARN of an SQS queue that gets each failed event unchanged. */
    dead_letter_queue?: string | undefined;
    /** Serve the handler at a function URL, to callers with a token or to anyone. Default: no URL. */
    url?: "token" | "public" | undefined;
    /** The alias that the URL calls. Default: the URL calls the newest version. */
    url_alias?: string | undefined;
    /** Format of events and responses: 1.0 as in API Gateway's REST APIs, 2.0 as in its HTTP APIs. */
    url_payload?: "1.0" | "2.0" | undefined;
    /** CORS settings. */
    url_cors?: {
      /** Origins that may call. `*` matches any text, as in https://*. */
      allow_origins?: Array<string> | undefined;
      /** Methods that a preflight may ask for. */
      allow_methods?: Array<string> | undefined;
      /** Headers that a page may send. */
      allow_headers?: Array<string> | undefined;
      /** Headers that a page may read. */
      expose_headers?: Array<string> | undefined;
      /** Whether a page may send cookies. Each origin must then name a host or a domain. */
      allow_credentials?: boolean | undefined;
      /** How long a browser may cache a preflight response. */
      max_age_seconds?: number | undefined;
    } | undefined;
  } | undefined;
  scaling?: {
    /** Instances that stay resident without calls. */
    min_instances?: number | undefined;
    /** Limit on resident instances. */
    max_instances?: number | undefined;
    /** Simultaneous calls per instance. */
    concurrency?: number | undefined;
    /** Time without calls until an instance stops. */
    idle_timeout_seconds?: number | undefined;
  } | undefined;
  /** True if its code or settings come from a caller without the scope `admin`, so that it needs a sandbox. Absent otherwise, and outside the default tenant, where every version needs one. */
  untrusted?: boolean | undefined;
  /** answered: a deploy chose this start without flags, and it has answered. temporary: a flag has replaced such a start, to which the next deploy without flags returns. Absent otherwise. */
  start_status?: "answered" | "temporary" | undefined;
  /** Version of the function, as used in NAME@VERSION. */
  version: number;
};

export type TaskDetail = Task & {
  profiles: Array<Profile>;
  drift: {
    since: string;
    /** Input size, passed to the program as its last argument. */
    input_size: number;
    /** Ways of last-level cache. */
    ways: number;
    /** Typical run time before the drift. */
    before_seconds: number;
    after_seconds: number;
    /** The detected change and its remedy. */
    message: string;
  } | null;
  /** The function's URL, if this version has the `url` setting and the answering node serves function URLs. */
  function_url?: string | undefined;
  /** The function's URL from Lambda's API, which serves the newest version. Absent if it has none. */
  configured_url?: {
    address: string | null;
    access: "public" | "token" | "denied";
  } | undefined;
};

export type TaskLimits = {
  max_running: number | null;
};

export type TaskList = {
  tasks: Array<Task>;
  /** Total number of entries across all pages. */
  total: number;
  next: string | null;
};

export type Tenant = {
  /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
  name: string;
  /** Fair-share weight. Competing tenants share scarce ways in proportion to their weights. */
  weight: number;
  limits: TenantLimits;
  /** An absent setting comes from the parent tenant, or else from the options of the master. */
  retention?: {
    /** Number of finished runs to retain. */
    runs?: number | undefined;
    /** Seconds to retain a run after it finishes. */
    seconds?: number | undefined;
    /** Maximum bytes of retained run records, logs and return values. */
    bytes?: number | undefined;
  } | undefined;
  /** The destinations that the tenant's functions may reach with `network`: `public`, an address or a CIDR range, each with an optional port, or a host name or a wildcard such as `*.example.com` with a port. A sub-tenant is also bound by its parents' rules. */
  network?: Array<string> | undefined;
  /** Runs placed on a node. All usage figures include sub-tenants. */
  running: number;
  /** Ways currently allocated to the tenant. */
  ways: number;
  queued: number;
  /** Bytes of the tenant's stored files. */
  stored_bytes: number;
  /** Total number of finished runs. */
  ended_runs: number;
  /** Direct invocations. Absent before the first. */
  calls?: number | undefined;
  /** Handler time of direct invocations. */
  call_seconds?: number | undefined;
  /** Total CPU time of all kinds of work. Absent before the first. */
  cpu_seconds?: number | undefined;
  /** Memory of the tenant's processes on the nodes that answer, at most 10 s old. Only in the list. */
  memory_bytes?: number | undefined;
  /** Total cache usage, in ways times seconds. */
  way_seconds: number;
  /** Way-seconds used today (UTC), including current allocations. */
  way_seconds_today: number;
  /** What the network rules give away. Only in the response to a request that sets them. */
  warnings?: Array<string> | undefined;
};

export type TenantLimits = {
  runs: number | null;
  ways: number | null;
  way_seconds_per_day: number | null;
  queued: number | null;
  stored_bytes: number | null;
};

export type TenantList = {
  tenants: Array<Tenant>;
};

export type TenantRequest = {
  /** Fair-share weight. Competing tenants share scarce ways in proportion to their weights. */
  weight?: number | undefined;
  /** An absent setting comes from the parent tenant, or else from the options of the master. */
  retention?: {
    /** Number of finished runs to retain. */
    runs?: number | undefined;
    /** Seconds to retain a run after it finishes. */
    seconds?: number | undefined;
    /** Maximum bytes of retained run records, logs and return values. */
    bytes?: number | undefined;
  } | undefined;
  network?: Array<string> | null | undefined;
  limits?: {
    runs?: number | null | undefined;
    ways?: number | null | undefined;
    way_seconds_per_day?: number | null | undefined;
    queued?: number | null | undefined;
    stored_bytes?: number | null | undefined;
  } | undefined;
};

export type Token = {
  /** Token id. It is derived from the token and is not secret. */
  id: string;
  /** Token kind. api: authenticates API requests. join: admits nodes to the cluster. */
  kind: "api" | "join";
  name: string;
  state: "active" | "used_up" | "expired" | "revoked" | "unconfirmed";
  scope: "invoke" | "read" | "submit" | "deploy" | "operate" | "admin" | null;
  tenant: string | null;
  /** The functions that may be called: NAME, NAME@ALIAS, NAME@VERSION or NAME@*, after TENANT/ for a function of another tenant. */
  calls?: Array<string> | undefined;
  role: "voter" | "worker" | null;
  uses: number | null;
  used: number | null;
  /** Whether the token's access key is limited to invoking. Absent if it has no access key. */
  aws_access?: "invoke" | "manage" | undefined;
  created_at: string;
  /** The caller that performed the action. */
  created_by: string;
  expires_at: string | null;
  revoked_at: string | null;
};

export type TokenList = {
  tokens: Array<Token>;
};

export type TokenRequest = {
  /** Token kind. api: authenticates API requests. join: admits nodes to the cluster. */
  kind: "api" | "join";
  /** Display name of the token. */
  name?: string | undefined;
  /** Permissions of an API token. Default: submit. */
  scope?: "invoke" | "read" | "submit" | "deploy" | "operate" | "admin" | undefined;
  /** The tenant that an API token is restricted to. Default: all tenants. */
  tenant?: string | undefined;
  /** With the scope invoke: the only functions that the token may call. Default: all. */
  calls?: Array<string> | undefined;
  /** For an API token: also issue an access key for AWS Lambda clients. With the scope operate or admin, the key can also manage functions. */
  aws?: boolean | undefined;
  /** Role of nodes that use a join token. Default: voter. */
  role?: "voter" | "worker" | undefined;
  uses?: number | null | undefined;
  ttl_seconds?: number | null | undefined;
};

export type Training = {
  message: string;
  /** Number of the cluster's tasks with cache profiles. */
  tasks: number;
  /** Number of distinct points in the cache profiles. */
  points: number;
};

export type Trigger = {
  /** Name of the trigger. */
  name: string;
  /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
  tenant: string;
  /** The function to run: NAME for its newest version, NAME@VERSION or NAME@ALIAS. */
  function_name: string;
  /** The broker's URL, without credentials. */
  url: string;
  /** The queue to consume. It must exist. */
  queue: string;
  dead_letter_queue: string | null;
  /** Maximum number of messages in progress. */
  prefetch: number;
  max_slowdown: number | null;
  time_limit_seconds: number | null;
  /** The options of each created run. Absent if none are set. */
  options?: {
    priority?: number | undefined;
    retry?: {
      times: number;
      backoff_ms: number;
      exits: Array<number> | null;
      timeouts: boolean;
    } | undefined;
    needs?: {
      /** Memory reservation and limit per run, in bytes. */
      memory_bytes?: number | undefined;
      /** Reserved CPUs, such as 2 or 0.1. */
      cpus?: number | undefined;
    } | undefined;
    requires?: Array<string> | undefined;
    prefers?: Array<string> | undefined;
    spread?: true | undefined;
    race?: true | undefined;
  } | undefined;
  created_at: string;
  created_by: string;
  status: {
    state: "connecting" | "consuming" | "stalled" | "disconnected";
    error: string | null;
    /** Messages received and not yet acknowledged. */
    in_progress: number;
    succeeded: number;
    dead_lettered: number;
    last_failure: string | null;
  } | null;
};

export type TriggerList = {
  triggers: Array<Trigger>;
};

export type TriggerRequest = {
  /** Name of the trigger. */
  name: string;
  /** The function to run: NAME for its newest version, NAME@VERSION or NAME@ALIAS. */
  function_name: string;
  /** amqp[s]://USER:PASSWORD@HOST[:PORT][/VHOST][?heartbeat=SECONDS]. The credentials are sealed and never returned. */
  url: string;
  /** The queue to consume. It must exist. */
  queue: string;
  dead_letter_queue?: string | null | undefined;
  /** Maximum number of messages in progress. */
  prefetch?: number | undefined;
  /** Maximum slowdown relative to having the whole last-level cache: 1.05 allows 5 %. The run waits for the fewest dedicated ways predicted to meet it. Default: the function's limit, or else best effort. */
  max_slowdown?: number | undefined;
  /** Seconds after which the program is killed; default: the function's limit, else the node's. */
  time_limit_seconds?: number | undefined;
  /** Among a tenant's runs, higher priorities start first. */
  priority?: number | undefined;
  /** Maximum number of retries after the program fails. Default: the `event_retries` of the function, or 0. */
  retries?: number | undefined;
  /** Delay before the first retry, doubled for each further one. Default: 1. */
  backoff_seconds?: number | undefined;
  /** Exit codes that trigger a retry. Add `timeout` to retry timeouts. Default: any non-zero code. */
  retry_on?: Array<number | "timeout"> | undefined;
  /** Memory reservation and limit per run, in bytes. */
  memory_bytes?: number | undefined;
  /** Reserved CPUs, such as 2 or 0.1. */
  cpus?: number | undefined;
  /** Labels that the node must have (`fsched start --label`). */
  requires?: Array<string> | undefined;
  /** Prefer the node with most of these labels, among those with free capacity. */
  prefers?: Array<string> | undefined;
  /** Prefer the node with the fewest spread runs of this function version, among those with free capacity. */
  spread?: boolean | undefined;
  /** Allow a speculative attempt on another node when the run takes much longer than expected. The first success is the result. Only for programs that are safe to run twice. */
  race?: boolean | undefined;
};

export type Upload = {
  /** The program. Its name must not contain a path. */
  file: Blob;
  /** Function name for POST /submit; default: the file name without its extension. */
  name?: string | undefined;
  /** Command that POST /submit starts the file with. Default: chosen by its extension or #! line. */
  command?: string | undefined;
  /** For an archive (.tar, .tar.gz, .tgz, .zip): the path of the program to start. The archive's contents appear in each run's working directory. */
  entry?: string | undefined;
  /** Environment variables of each run, visible to anyone who can read the task. A name has only letters, digits and "_", and does not start with a digit, FSCHED_ or LD_. Limit: 32 KiB in total. */
  environment?: { [key: string]: string } | undefined;
  /** Base64 secret values by name. Each becomes a file in $FSCHED_SECRETS_DIR that only the program can read. They are stored encrypted and never returned. Limits: 32 secrets, 64 KiB each, 256 KiB in total. */
  secrets?: { [key: string]: string } | undefined;
  /** Pre-warmed python3 or node interpreters, with the file's imports loaded, on each node that recently ran the task. Default: 0. */
  warm?: number | undefined;
  /** Cluster-wide limit on concurrent runs of the function. */
  max_running?: number | undefined;
  settings?: {
    /** Argument template of a plain program. Placeholders: {size}, {file}, {event}, {event.FIELD}, {input.NAME}, {output.NAME}. */
    args?: string | undefined;
    /** Source of the input size: an event field, or input.NAME for an input file. */
    size_from?: string | undefined;
    /** Input names that callers may use. Default: any, or none if the function has secrets. */
    inputs?: Array<string> | undefined;
    /** Files or directories to collect from the working directory after the run. */
    outputs?: Array<string> | undefined;
    /** Time limit of runs that set none, including scheduled runs. Default: the node's. */
    time_limit_seconds?: number | undefined;
    /** Time between SIGTERM and SIGKILL. Default: 2 for deployed functions, 30 for workers, 0 for uploads. */
    grace_seconds?: number | undefined;
    /** Whether the function has network access. */
    network?: boolean | undefined;
  } | undefined;
  /** Memory reservation and limit per run, in bytes. */
  memory_bytes?: number | undefined;
  /** Reserved CPUs, such as 2 or 0.1. */
  cpus?: number | undefined;
};

export type UploadedFile = {
  /** SHA-256 of the bytes, in hexadecimal. */
  sha256: string;
  /** Size in bytes. */
  size: number;
  tenant: string;
  /** New runs can use the file until then. */
  expires_at: string;
};

export type UploadedFileList = {
  files: Array<UploadedFile>;
};

export type Volume = {
  /** The name of its directory in the node's `volumes/`. An import changes it. */
  id: string;
  /** The name of a volume. */
  name: string;
  /** The tenant that owns it. */
  tenant: string;
  function_name: string | null;
  /** The node that has its files. */
  node_id: string;
  /** The name of that node. */
  node_name: string;
  /** Its function runs only while this is ready or full. */
  status: "ready" | "full" | "went-back" | "node-drained" | "node-away" | "node-removed" | "damaged";
  problem: string | null;
  /** The size limit in bytes. */
  size_bytes: number;
  used_bytes: number | null;
  enforcement: "file-system" | "polling" | null;
};

export type VolumeList = {
  /** Oldest first. */
  volumes: Array<Volume>;
};

export type VolumePlan = {
  /** Warnings that the function would not find its data: a volume leaves its path, a variable no longer leads into it, or a new function lacks one that its image declares. */
  lost_volumes: Array<string>;
};

export type VolumePlanRequest = {
  update?: FunctionUpdate | undefined;
  /** The version to copy. */
  rollback?: number | undefined;
  /** The version to delete. */
  delete?: number | undefined;
};

export type VolumeRestore = {
  /** Use the newest backup that was finished by then. Default: the newest. */
  at?: string | undefined;
  /** The only volume that gets files, which may be the same. Default: the volume and its function's others. */
  as?: string | undefined;
  /** Replace all files of an existing volume. */
  force?: boolean | undefined;
};

export type Webhook = {
  /** Name of the webhook. */
  name: string;
  /** HTTP or HTTPS URL that receives events. Redirects are not followed. Of a chat service, responses show only the host. */
  url: string;
  function_name: string | null;
  created_at: string;
  /** Creator of the webhook. */
  created_by: string;
  /** What the webhook receives: finished runs, problems and their end, or a request every minute. */
  events?: "runs" | "problems" | "heartbeat" | undefined;
  /** The format of messages about problems. By default it follows from the URL. */
  format?: "json" | "slack" | "discord" | "ntfy" | undefined;
  tenant: string | null;
  /** Finished runs that await delivery. */
  pending: number;
  last_sent_at: string | null;
  last_given_up: {
    run_id: string;
    at: string;
    reason: string;
  } | null;
  trouble: string | null;
};

export type WebhookList = {
  webhooks: Array<Webhook>;
};

export type WebhookRequest = {
  /** Name of the webhook. */
  name: string;
  /** HTTP or HTTPS URL that receives events. Redirects are not followed. Of a chat service, responses show only the host. */
  url: string;
  function_name?: string | null | undefined;
  /** What the webhook receives: finished runs, problems and their end, or a request every minute. */
  events?: "runs" | "problems" | "heartbeat" | undefined;
  /** The format of messages about problems. By default it follows from the URL. */
  format?: "json" | "slack" | "discord" | "ntfy" | undefined;
  /** Signing secret: 24 to 64 bytes in base64. It is never returned. A webhook for runs must have one. */
  secret?: string | undefined;
};

export type Worker = {
  /** The libp2p peer id of an Ed25519 key. */
  id: string;
  name: string;
  /** Mesh multiaddrs without /p2p, most useful first. */
  addresses: Array<string>;
  /** Whether the node can become a voter. */
  may_vote: boolean;
  joined_by: string | null;
  joined_at: string;
  /** Member role. A worker joined with a worker token and never votes. A learner can be promoted to voter. */
  role: "master" | "voter" | "learner" | "worker";
  /** Host or IP of the member's mesh address. */
  host: string;
  alive: boolean;
  /** A drained node accepts no new runs and transfers leadership. */
  drained: boolean;
  /** Runs assigned to the member in the replicated state. */
  runs: number;
  lag: number | null;
  /** Present for a drained node, unless the token is bound to a tenant. The drain is complete when it is not in progress and has no obstacles. */
  drain?: {
    /** Whether work on the node is still ending or moving. */
    in_progress: boolean;
    /** The first functions that cannot run without the node, each with the reason. */
    obstacles: Array<string>;
  } | undefined;
  /** True if the member is alive but has stopped storing the log. Otherwise absent. */
  stalled?: boolean | undefined;
  last_heard_seconds: number | null;
  version: string | null;
  cpus: number | null;
  cpu_model: string | null;
  memory_bytes: number | null;
  free_memory_bytes: number | null;
  enforcement: "enforced" | "emulated" | "unenforced" | null;
  takes_runs: boolean | null;
  feature_level: number | null;
  load: number | null;
  /** Profilers available on the node, best first. Newer nodes may report other names. */
  profilers: Array<string>;
  /** Health warnings that need an operator's attention. */
  troubles: Array<string>;
  /** Node labels, set with `fsched start --label`. */
  labels: Array<string>;
  ways: number | null;
  free_ways: number | null;
  /** Reserved for the runs and instances on the node. */
  reserved?: {
    cpus: number;
    memory_bytes: number;
  } | undefined;
  /** Budgets of handler processes. One with a CPU reservation also appears among the `runs` of its LLC domain. GET /instances lists the processes. */
  instances?: Array<{
    id: string;
    task_id: string | null;
    /** active: has CPU and ways allocated. releasing: is returning them. idle: has none. draining: finishes its calls, then stops. */
    state: "active" | "releasing" | "idle" | "draining";
  }> | undefined;
  /** Last-level caches. Empty until the node reports its capacity. */
  llc: Array<Domain>;
};

export type WorkerList = {
  workers: Array<{
    id: string;
    host: string;
  }>;
};

export type WorkerMap = { [key: string]: ListedWorker };

export type WorkerRequest = {
  /** HOST, HOST:PORT or multiaddr of a running node that was started with a join token of this cluster. */
  host: string;
};

export type Paths = {
  "/": {
    /** List the main endpoints. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<Index>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500>;
    };
  };
  "/healthz": {
    /** Get this node's health. Always returns 200 while the node is up, with or without a master. Unauthenticated callers receive only `status`. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<HealthAnswer>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500>;
    };
  };
  "/livez": {
    /** Liveness probe. Succeeds whenever the node responds, whatever its health. Use it to decide when to restart the node. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<Probe>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500>;
    };
  };
  "/readyz": {
    /** Readiness probe. Succeeds if the node is serving, knows a master, and is not drained, stalled or stopping. During an election the request waits briefly for the new master. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<Probe>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/readyz/calls": {
    /** Readiness probe for function URLs. Succeeds if the node serves calls that need no fsched token, with or without a master, and is not drained, stalled or stopping. The function URL listener also answers it. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<Probe>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/whoami": {
    /** Get the caller's identity and permissions. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<Caller>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500>;
    };
  };
  "/metrics": {
    /** Get this node's Prometheus metrics. */
    get: {
      parameters: {};
      responses: {
        200: {
          content: {
            "text/plain": string;
          };
        };
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500>;
    };
  };
  "/openapi.json": {
    /** Get this OpenAPI document. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<{
          openapi: string;
        }>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500>;
    };
  };
  "/tasks": {
    /** List tasks. */
    get: {
      parameters: {
        query?: {
          /** Page size. Default: no limit. */
          limit?: number | undefined;
          /** The `next` value of the previous page. */
          cursor?: string | undefined;
        } | undefined;
      };
      responses: {
        200: JsonBody<TaskList>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/tasks/{task_id}": {
    /** Show a task and its profiles. */
    get: {
      parameters: {
        path: {
          /** Id of the task. */
          task_id: string;
        };
      };
      responses: {
        200: JsonBody<TaskDetail>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Delete a task, which is one version of a function. Deletes the task with its profiles and recorded run times. Its file is removed from all nodes within two hours. Finished runs remain. A version that an alias points to is refused with 409. The function name then resolves to the newest remaining version. */
    delete: {
      parameters: {
        path: {
          /** Id of the task. */
          task_id: string;
        };
        query?: {
          /** Cancel the task's unfinished runs. Without this, they block the deletion. */
          force?: boolean | undefined;
        } | undefined;
      };
      responses: {
        200: JsonBody<DeletedTask>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/tasks/{task_id}/limits": {
    /** Set a function's concurrency limit. The limit is cluster-wide and covers all versions, including future ones. Excess runs wait without blocking other functions. Runs in progress are not affected. */
    put: {
      parameters: {
        path: {
          /** Id of the task. */
          task_id: string;
        };
      };
      requestBody: JsonBody<TaskLimits>;
      responses: {
        200: JsonBody<Task>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/functions": {
    /** List functions with their health. */
    get: {
      parameters: {
        query?: {
          /** Page size. Default: 100. */
          limit?: number | undefined;
          /** The `next` value of the previous page. */
          cursor?: string | undefined;
          /** Only this function of the caller's tenant. */
          name?: string | undefined;
        } | undefined;
      };
      responses: {
        200: JsonBody<FunctionList>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Deploy a function. Deploys code that was uploaded with POST /files: runs the build command, detects the handler, installs the dependencies, runs the release command, loads the handler and commits a new version. Fields override fsched.json. Changing max_running needs the scope `operate`. A failed build, release or load returns 422 with its output and leaves the previous version live. With an Idempotency-Key and `Prefer: respond-async, wait=SECONDS`, a slow deployment returns 202; repeat the request to poll it. */
    post: {
      parameters: {
        header?: {
          /** A unique key for this request, such as a UUID. A repeated request with the same key returns the original result and is not executed again. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: JsonBody<DeployRequest>;
      responses: {
        200: JsonBody<Deployment>;
        202: JsonBody<DeployProgress>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 422 | 429 | 500 | 503 | 507>;
    };
  };
  "/functions/{name}": {
    /** Look up a function by name. Returns the task that /submit would run. The name is resolved in one tenant: that of the Fsched-Tenant header, else that of the token, else `default`. */
    get: {
      parameters: {
        path: {
          /** NAME for the newest version, NAME@VERSION, or NAME@ALIAS for its main version. */
          name: string;
        };
      };
      responses: {
        200: JsonBody<TaskDetail>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Delete a function. Deletes all versions, aliases, schedules, triggers and domains, cancels unfinished runs, and stops instances and workers. Finished runs remain. Fails with 409 while the function is being deployed. After a 503, repeat the request to finish the deletion. */
    delete: {
      parameters: {
        path: {
          /** The name, without a version or an alias. */
          name: string;
        };
      };
      responses: {
        200: JsonBody<FunctionResources>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Change settings of a function. Creates a version from the stored code, dependencies, secrets and settings of the newest one. An absent field stays, and null removes it. Concurrent updates apply one after the other. Keeping a secret needs the scope `deploy`, and changing max_running `operate`. It is verified and polled like POST /functions. */
    patch: {
      parameters: {
        path: {
          /** Function name, without a version or alias. */
          name: string;
        };
        header?: {
          /** A unique key for this request, such as a UUID. A repeated request with the same key returns the original result and is not executed again. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: JsonBody<FunctionUpdate>;
      responses: {
        200: JsonBody<Deployment>;
        202: JsonBody<DeployProgress>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 422 | 429 | 500 | 503 | 507>;
    };
  };
  "/functions/{name}/resources": {
    /** List what belongs to a function. */
    get: {
      parameters: {
        path: {
          /** The name, without a version or an alias. */
          name: string;
        };
      };
      responses: {
        200: JsonBody<FunctionResources>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/process-types": {
    /** List the state of background workers. */
    get: {
      parameters: {
        query?: {
          /** Only this function of the caller's tenant. */
          function_name?: string | undefined;
        } | undefined;
      };
      responses: {
        200: JsonBody<ProcessTypeList>;
      } & Refusals<400 | 401 | 403 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/aliases": {
    /** List aliases. */
    get: {
      parameters: {
        query?: {
          /** Function name, without a version or alias. */
          function_name?: string | undefined;
        } | undefined;
      };
      responses: {
        200: JsonBody<AliasList>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/functions/{name}/aliases/{alias}": {
    /** Show an alias. */
    get: {
      parameters: {
        path: {
          /** Function name, without a version or alias. */
          name: string;
          /** Name of the alias, as used in NAME@ALIAS. */
          alias: string;
        };
      };
      responses: {
        200: JsonBody<Alias>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Create, move or change an alias. Responds once every reachable node routes NAME@ALIAS by the change. Calls and runs that were already accepted keep their version. */
    put: {
      parameters: {
        path: {
          /** Function name, without a version or alias. */
          name: string;
          /** Name of the alias, as used in NAME@ALIAS. */
          alias: string;
        };
      };
      requestBody: JsonBody<AliasRequest>;
      responses: {
        200: JsonBody<Alias>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Delete an alias. Its versions remain. Schedules, triggers and routes that name it fail until it exists again. */
    delete: {
      parameters: {
        path: {
          /** Function name, without a version or alias. */
          name: string;
          /** Name of the alias, as used in NAME@ALIAS. */
          alias: string;
        };
        query?: {
          /** Respond with 409 unless the alias has this revision. */
          if_revision?: string | undefined;
        } | undefined;
      };
      responses: {
        200: JsonBody<DeletedAlias>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/projects": {
    /** List projects. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<ProjectList>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/projects/{name}": {
    /** Show a project. */
    get: {
      parameters: {
        path: {
          /** The first part of the host name. */
          name: string;
        };
      };
      responses: {
        200: JsonBody<Project>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Deploy a project. Builds and loads every function as POST /functions does, then commits all versions, aliases, schedules, event sources and routes in one step, or none. Schedules, event sources and routes of the previous deployment that the request lacks are removed; functions stay. An alias, a new, changed or removed event source, and removing routes that have a domain need the scope `operate`. It is polled like POST /functions. */
    put: {
      parameters: {
        path: {
          /** The first part of the host name. */
          name: string;
        };
        header?: {
          /** A unique key for this request, such as a UUID. A repeated request with the same key returns the original result and is not executed again. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: JsonBody<ProjectRequest>;
      responses: {
        200: JsonBody<ProjectDeployment>;
        202: JsonBody<DeployProgress>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 422 | 429 | 500 | 503 | 507>;
    };
    /** Delete a project. Removes its routes, schedules and event sources. Its functions and their aliases stay. With an event source or a domain, it needs the scope `operate`. */
    delete: {
      parameters: {
        path: {
          /** The first part of the host name. */
          name: string;
        };
      };
      responses: {
        200: JsonBody<Project>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/projects/{name}/releases": {
    /** List the releases of a project. */
    get: {
      parameters: {
        path: {
          /** The first part of the host name. */
          name: string;
        };
      };
      responses: {
        200: JsonBody<ReleaseList>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/projects/{name}/rollback": {
    /** Roll a project back. Brings back the functions, routes, schedules and event sources of a release, as a new release: all of them or none. Secrets keep their values. It needs the same scopes as PUT /projects/{name}, and is polled like it. */
    post: {
      parameters: {
        path: {
          /** The first part of the host name. */
          name: string;
        };
        header?: {
          /** A unique key for this request, such as a UUID. A repeated request with the same key returns the original result and is not executed again. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: JsonBody<ProjectRollback>;
      responses: {
        200: JsonBody<ProjectDeployment>;
        202: JsonBody<DeployProgress>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 422 | 429 | 500 | 503 | 507>;
    };
  };
  "/controller/task/run": {
    /** Run a task and wait for its result. Runs a task whose cache need is known from a benchmark or earlier runs. Any other task (mode INOP) runs only with `unmeasured`, or through /submit. With `Prefer: respond-async, wait=SECONDS`, a slower run returns 202 and its id. Repeating a request with the same Idempotency-Key returns the same run. A failed program also returns 200: check `state`, `exit_status` and `error`. */
    post: {
      parameters: {
        header?: {
          /** A unique key for this request, such as a UUID. A repeated request with the same key returns the original result and is not executed again. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: JsonBody<RunRequest>;
      responses: {
        200: JsonBody<RunAnswer>;
        202: JsonBody<AcceptedRun>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 422 | 429 | 500 | 503>;
    };
  };
  "/controller/task/benchmark": {
    /** Benchmark a task. Measures the task at enough way counts to determine its slowdown curve, which makes it ready for execution. The program executes several times. If one execution measures the whole curve, a second profile may be taken at half the input size. A handler without an input size needs only `parameters`; its profile has size 0. Afterwards, GET /predictor/explain has a recommendation. GET /runs?task_id= shows progress. Disconnecting cancels the benchmark. With an Idempotency-Key and `Prefer: respond-async, wait=SECONDS`, a slow benchmark returns 202; repeat the request to poll it. */
    post: {
      parameters: {
        header?: {
          /** A unique key for this request, such as a UUID. A repeated request with the same key returns the original result and is not executed again. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: JsonBody<BenchmarkRequest>;
      responses: {
        200: JsonBody<Benchmark>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 422 | 429 | 500 | 503>;
    };
  };
  "/submit": {
    /** Submit a function. Runs the newest version of the function, or the one given as NAME@VERSION or NAME@ALIAS. Responds when the run is committed or, with `wait`, when it finishes. Repeating a request with the same Idempotency-Key returns the same run. */
    post: {
      parameters: {
        query?: {
          /** Seconds to wait for the run to finish. Behind a proxy, 202 may come earlier. */
          wait?: number | undefined;
        } | undefined;
        header?: {
          /** A unique key for this request, such as a UUID. A repeated request with the same key returns the original result and is not executed again. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: JsonBody<Submission>;
      responses: {
        200: JsonBody<RunDetail>;
        202: JsonBody<AcceptedRun>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 422 | 429 | 500 | 503>;
    };
  };
  "/runs/batch": {
    /** Submit many runs. Combines several /submit requests. If a run is rejected because the queue is full, so are all later runs in the batch. Repeating a request with the same Idempotency-Key returns the same runs. */
    post: {
      parameters: {
        header?: {
          /** A unique key for this request, such as a UUID. A repeated request with the same key returns the original result and is not executed again. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: JsonBody<Batch>;
      responses: {
        202: JsonBody<BatchAnswer>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/deployments/plan": {
    /** Preview a deployment. Validates the body of POST /functions, and returns the settings that it would keep or drop. It builds, loads and changes nothing. */
    post: {
      parameters: {};
      requestBody: JsonBody<DeployRequest>;
      responses: {
        200: JsonBody<DeployPlan>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 422 | 429 | 500 | 503 | 507>;
    };
  };
  "/functions/{name}/ephemeral-files": {
    /** Find data outside volumes. A node that runs the function and does not respond counts as having some. */
    get: {
      parameters: {
        path: {
          /** Function name, without a version or alias. */
          name: string;
        };
      };
      responses: {
        200: JsonBody<EphemeralFiles>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/functions/{name}/volume-plan": {
    /** Preview what a change means for volumes. Covers an update, a rollback or the deletion of a version. It changes nothing. */
    post: {
      parameters: {
        path: {
          /** Function name, without a version or alias. */
          name: string;
        };
      };
      requestBody: JsonBody<VolumePlanRequest>;
      responses: {
        200: JsonBody<VolumePlan>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 422 | 429 | 500 | 503 | 507>;
    };
  };
  "/functions/{name}/rollback": {
    /** Roll a function back. Creates a version with the code, dependencies, settings and profiles of an earlier one, and the current secrets. If these have changed since, it needs the scope `deploy`. It deletes nothing. If the earlier version has a volume, its aliases move to the copy, which needs the scope `operate`. It is verified and polled like POST /functions. */
    post: {
      parameters: {
        path: {
          /** Function name, without a version or alias. */
          name: string;
        };
        header?: {
          /** A unique key for this request, such as a UUID. A repeated request with the same key returns the original result and is not executed again. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: JsonBody<Rollback>;
      responses: {
        200: JsonBody<Deployment>;
        202: JsonBody<DeployProgress>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 422 | 429 | 500 | 503 | 507>;
    };
  };
  "/functions/{name}/exec": {
    /** Run a one-off command. Submits a run that executes the command with the version's code, dependencies, variables, secrets and network. The run is never started twice. Follow it with GET /runs/{run_id}/output, and stop it with DELETE /runs/{run_id}. */
    post: {
      parameters: {
        path: {
          /** NAME, NAME@VERSION or NAME@ALIAS. */
          name: string;
        };
        header?: {
          /** A unique key for this request, such as a UUID. A repeated request with the same key returns the original result and is not executed again. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: JsonBody<ExecRequest>;
      responses: {
        202: JsonBody<RunDetail>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 422 | 429 | 500 | 503>;
    };
  };
  "/functions/{name}/invoke": {
    /** Invoke a handler. Calls the handler with the body as its event, and responds with its return value. By default the call goes directly to a resident instance and executes at most once; after 429 or 503 it has not started. The header Fsched-Cache says which cache ways it had, and whether they were enforced. It is a durable run instead, which executes at least once, with `durable=true`, an Idempotency-Key, `max_slowdown`, `time_limit_seconds` or `Prefer: respond-async, wait=SECONDS`. With that preference a slow run returns 202. Use POST /submit for input files, retries and plain programs. */
    post: {
      parameters: {
        path: {
          /** NAME, NAME@VERSION or NAME@ALIAS. */
          name: string;
        };
        query?: {
          /** Execute the call as a durable run. */
          durable?: boolean | undefined;
          /** Return the header fsched-log-tail with a direct call. */
          logs?: boolean | undefined;
          /** Maximum slowdown relative to having the whole last-level cache: 1.05 allows 5 %. The run waits for the fewest dedicated ways predicted to meet it. Default: the function's limit, or else best effort. */
          max_slowdown?: number | undefined;
          /** Seconds after which the program is killed; default: the function's limit, else the node's. */
          time_limit_seconds?: number | undefined;
        } | undefined;
        header?: {
          /** A unique key for this request, such as a UUID. A repeated request with the same key returns the original result and is not executed again. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: JsonBody<FunctionEvent>;
      responses: {
        200: JsonBody<ReturnValue>;
        202: JsonBody<AcceptedRun>;
        422: JsonBody<InvokeFailure>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/functions/{name}/request": {
    /** Send a test request to a web server. For servers, static sites and Fetch handlers, with or without a URL. The request counts neither in the function's call statistics nor for its health. */
    post: {
      parameters: {
        path: {
          /** NAME, NAME@VERSION or NAME@ALIAS. */
          name: string;
        };
      };
      requestBody: JsonBody<ServerRequest>;
      responses: {
        200: JsonBody<ServerResponse>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 422 | 429 | 500 | 503>;
    };
  };
  "/functions/{name}/stats": {
    /** Get a function's call statistics and instances. */
    get: {
      parameters: {
        path: {
          /** NAME, NAME@VERSION or NAME@ALIAS. */
          name: string;
        };
        query?: {
          /** Only from this time on. */
          since?: string | undefined;
          /** Only before this time. */
          until?: string | undefined;
        } | undefined;
      };
      responses: {
        200: JsonBody<FunctionStats>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/functions/{name}/logs": {
    /** Get a function's logs. */
    get: {
      parameters: {
        path: {
          /** NAME, NAME@VERSION or NAME@ALIAS. */
          name: string;
        };
        query?: {
          /** Only from this time on. */
          since?: string | undefined;
          /** Only before this time. */
          until?: string | undefined;
          /** Only entries that contain this text, in either case. */
          search?: string | undefined;
          /** The end of the selection that a page is taken from; the default is newest. To read all of it, use oldest and pass `cursor` while `more` is true. */
          from?: "newest" | "oldest" | undefined;
          /** The cursor of an earlier response. */
          cursor?: string | undefined;
          /** Only the call with this id or id prefix. */
          request_id?: string | undefined;
        } | undefined;
      };
      responses: {
        200: JsonBody<FunctionLog>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/functions/{name}/requests": {
    /** Get a function's request log. */
    get: {
      parameters: {
        path: {
          /** NAME, NAME@VERSION or NAME@ALIAS. */
          name: string;
        };
        query?: {
          /** Only from this time on. */
          since?: string | undefined;
          /** Only before this time. */
          until?: string | undefined;
          /** Only entries that contain this text, in either case. */
          search?: string | undefined;
          /** The end of the selection that a page is taken from; the default is newest. To read all of it, use oldest and pass `cursor` while `more` is true. */
          from?: "newest" | "oldest" | undefined;
          /** The cursor of an earlier response. */
          cursor?: string | undefined;
          /** Only the call with this id or id prefix. */
          request_id?: string | undefined;
          /** Only requests that match one of these, separated by commas: a status, a class or `failed`. */
          status?: string | undefined;
          /** Only requests that took at least this long. */
          min_duration_ms?: number | undefined;
        } | undefined;
      };
      responses: {
        200: JsonBody<RequestLog>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/calls": {
    /** Get the call statistics and cache of all functions. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<CallOverview>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500>;
    };
  };
  "/instances": {
    /** List instances. Includes the instances of deleted functions that still have calls. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<InstanceList>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500>;
    };
  };
  "/instances/{instance_id}": {
    /** Stop an instance. Kills the process. Its calls in progress fail and are not repeated. The node starts another process when calls need one. */
    delete: {
      parameters: {
        path: {
          /** Instance id. */
          instance_id: string;
        };
      };
      responses: {
        200: JsonBody<StoppedInstance>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/runs": {
    /** List runs. */
    get: {
      parameters: {
        query?: {
          state?: "queued" | "assigned" | "running" | "succeeded" | "failed" | "timed_out" | "cancelled" | "lost" | undefined;
          /** Id of the task. */
          task_id?: string | undefined;
          /** Only runs of this function in the caller's tenant, in any version. Use `task_id` for one version. */
          function_name?: string | undefined;
          /** Words, in any case. Each must start the run id or node id, or occur in NAME@VERSION, the node name or the error. */
          search?: string | undefined;
          /** Page size. Default: 100. */
          limit?: number | undefined;
          /** The `next` value of the previous page. */
          cursor?: string | undefined;
        } | undefined;
      };
      responses: {
        200: JsonBody<RunList>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/runs/{run_id}": {
    /** Show a run. A function needs no scope for a run that it has started. It gets only `run_id`, `state`, `error`, the times of creation, start and finish, and the outcome in `result`. */
    get: {
      parameters: {
        path: {
          /** Id of the run. */
          run_id: string;
        };
      };
      responses: {
        200: JsonBody<RunDetail>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Cancel a run. A queued run is removed from the queue. A running one is killed. */
    delete: {
      parameters: {
        path: {
          /** Id of the run. */
          run_id: string;
        };
      };
      responses: {
        200: JsonBody<RunDetail>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/runs/{run_id}/output": {
    /** Get the output of a run. Returns one stream's output so far. With follow=true, streams it until the run finishes. The header Fsched-Truncated marks the output of a finished run that exceeded the limit. With `Accept: application/x-ndjson` the response is JSON lines of type `data`, `heartbeat` and `end`, which a proxy does not time out. */
    get: {
      parameters: {
        path: {
          /** Id of the run. */
          run_id: string;
        };
        query?: {
          /** Output stream. Default: stdout. */
          stream?: "stdout" | "stderr" | undefined;
          /** Stream the output until the run finishes. */
          follow?: boolean | undefined;
        } | undefined;
      };
      responses: {
        200: {
          content: {
            "application/octet-stream": string;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/runs/cancel": {
    /** Cancel many runs. A run that cannot be cancelled does not affect the others. The request is safe to repeat. */
    post: {
      parameters: {
        header?: {
          /** A unique key for this request, such as a UUID. A repeated request with the same key returns the original result and is not executed again. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: JsonBody<CancelRequest>;
      responses: {
        200: JsonBody<CancelAnswer>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/arrays": {
    /** Submit an array. Accepts all items or none, however full the queue is. The error for an invalid item starts with "item INDEX:", counted from 0. */
    post: {
      parameters: {
        header?: {
          /** A unique key for this request, such as a UUID. A repeated request with the same key returns the original result and is not executed again. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: JsonBody<ArrayRequest>;
      responses: {
        202: JsonBody<ArrayStatus>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 422 | 429 | 500 | 503>;
    };
    /** List arrays. */
    get: {
      parameters: {
        query?: {
          /** Page size. Default: 100. */
          limit?: number | undefined;
          /** The `next` value of the previous page. */
          cursor?: string | undefined;
        } | undefined;
      };
      responses: {
        200: JsonBody<ArrayList>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/arrays/{array_id}/items": {
    /** Upload more items of an array. The array starts when it has `size` items. Repeating a request has no effect. */
    post: {
      parameters: {
        path: {
          /** Id of the array. */
          array_id: string;
        };
        header?: {
          /** A unique key for this request, such as a UUID. A repeated request with the same key returns the original result and is not executed again. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: JsonBody<ArrayUpload>;
      responses: {
        202: JsonBody<ArrayStatus>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 422 | 429 | 500 | 503>;
    };
    /** List the states and run ids of the items of an array. */
    get: {
      parameters: {
        path: {
          /** Id of the array. */
          array_id: string;
        };
        query?: {
          /** The first index to consider. */
          offset?: number | undefined;
          /** Page size. Default: 100. */
          limit?: number | undefined;
          state?: "pending" | "queued" | "running" | "succeeded" | "failed" | "timed_out" | "cancelled" | "lost" | undefined;
        } | undefined;
      };
      responses: {
        200: JsonBody<ArrayItemPage>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/arrays/{array_id}/cancel": {
    /** Cancel the unfinished items of an array. The array is `cancelling` until all its runs have ended. A finished array is left as it is. */
    post: {
      parameters: {
        path: {
          /** Id of the array. */
          array_id: string;
        };
      };
      responses: {
        202: JsonBody<ArrayStatus>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/arrays/{array_id}/retry-failed": {
    /** Retry the failed items of an array. Each item that failed, timed out or was lost gets a new run with its original parameters, secrets and options. */
    post: {
      parameters: {
        path: {
          /** Id of the array. */
          array_id: string;
        };
        header?: {
          /** A unique key for this request, such as a UUID. A repeated request with the same key returns the original result and is not executed again. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: JsonBody<ArrayRetryRequest>;
      responses: {
        202: JsonBody<ArrayRetry>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/arrays/{array_id}": {
    /** Delete an array that is not active. Drops the parameters and secrets that it keeps for retries. Its runs remain. */
    delete: {
      parameters: {
        path: {
          /** Id of the array. */
          array_id: string;
        };
      };
      responses: {
        200: JsonBody<ArrayStatus>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Show an array, or wait for it. */
    get: {
      parameters: {
        path: {
          /** Id of the array. */
          array_id: string;
        };
        query?: {
          /** Seconds to wait for the array to finish. Repeat the request to wait longer. */
          wait?: number | undefined;
        } | undefined;
      };
      responses: {
        200: JsonBody<ArrayStatus>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/arrays/{array_id}/results": {
    /** List the items of an array with their output and return values. */
    get: {
      parameters: {
        path: {
          /** Id of the array. */
          array_id: string;
        };
        query?: {
          /** The first index to consider. */
          offset?: number | undefined;
          /** Page size. Default: 100. */
          limit?: number | undefined;
          state?: "pending" | "queued" | "running" | "succeeded" | "failed" | "timed_out" | "cancelled" | "lost" | undefined;
        } | undefined;
      };
      responses: {
        200: JsonBody<ArrayResultPage>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/files": {
    /** List uploaded files. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<UploadedFileList>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Upload a file. Stores the request body for 24 hours, as an input for the tenant's runs or as code to deploy. */
    post: {
      parameters: {};
      requestBody: {
        content: {
          "application/octet-stream": Blob;
        };
      };
      responses: {
        200: JsonBody<UploadedFile>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503 | 507>;
    };
  };
  "/files/{sha256}": {
    /** Delete an uploaded file. Runs that were already submitted with the file still receive it. */
    delete: {
      parameters: {
        path: {
          /** SHA-256 of the bytes, in hexadecimal. */
          sha256: string;
        };
      };
      responses: {
        200: JsonBody<Message>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/runs/{run_id}/value": {
    /** Get the return value of a run. */
    get: {
      parameters: {
        path: {
          /** Id of the run. */
          run_id: string;
        };
      };
      responses: {
        200: JsonBody<ReturnValue>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/runs/{run_id}/files/{name}": {
    /** Download an output file. The result of the run lists the files with their URLs. Encode a slash in the name as %2F. */
    get: {
      parameters: {
        path: {
          /** Id of the run. */
          run_id: string;
          /** Path relative to the working directory of the run. */
          name: string;
        };
      };
      responses: {
        200: {
          content: {
            "application/octet-stream": string;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/runs/{run_id}/files": {
    /** Delete the output files of a run. */
    delete: {
      parameters: {
        path: {
          /** Id of the run. */
          run_id: string;
        };
      };
      responses: {
        200: JsonBody<Message>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/runs/{run_id}/attempts/{attempt}/output": {
    /** Get the output of a finished attempt. Attempts count from 1. The run lists their outcomes in `earlier_attempts`. */
    get: {
      parameters: {
        path: {
          /** Id of the run. */
          run_id: string;
          attempt: string;
        };
        query?: {
          /** Output stream. Default: stdout. */
          stream?: "stdout" | "stderr" | undefined;
        } | undefined;
      };
      responses: {
        200: {
          content: {
            "application/octet-stream": string;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/events": {
    /** Stream cluster events. Every node serves the same events with the same ids, even without a master. To resume at any node, send the last id in the Last-Event-ID header or in `after`; the header takes precedence. A lagging node waits until it catches up. A node that no longer retains all requested events sends `events-missed` first. A removed node sends `events-ended` and closes the stream. */
    get: {
      parameters: {
        query?: {
          /** Start after this event id; 0 replays all retained events. Default: only new events. */
          after?: number | undefined;
          type?: "run-queued" | "run-placed" | "run-started" | "run-requeued" | "run-raced" | "run-ended" | "task-uploaded" | "task-benchmarked" | "task-deleted" | "member-joined" | "member-left" | "member-drained" | "member-undrained" | "master-changed" | "model-changed" | "events-missed" | "events-ended" | undefined;
          /** Id of the run. */
          run?: string | undefined;
          /** Id of a task, or name of a function in the caller's tenant. */
          task?: string | undefined;
          /** Peer id or name of a node. */
          node?: string | undefined;
        } | undefined;
      };
      responses: {
        200: {
          content: {
            "text/event-stream": Event;
          };
        };
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/schedules": {
    /** List the schedules. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<ScheduleList>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Create a cron schedule. Each occurrence submits one run. Repeating the request returns the existing schedule. To change a schedule, delete it first. */
    post: {
      parameters: {
        header?: {
          /** A unique key for this request, such as a UUID. A repeated request with the same key returns the original result and is not executed again. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: JsonBody<ScheduleRequest>;
      responses: {
        201: JsonBody<Schedule>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 422 | 429 | 500 | 503>;
    };
  };
  "/schedules/{name}": {
    /** Show a schedule. */
    get: {
      parameters: {
        path: {
          /** Name of the schedule. */
          name: string;
        };
      };
      responses: {
        200: JsonBody<Schedule>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Delete a schedule. Runs that the schedule already created are not affected. */
    delete: {
      parameters: {
        path: {
          /** Name of the schedule. */
          name: string;
        };
      };
      responses: {
        200: JsonBody<Schedule>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/schedules/{name}/pause": {
    /** Pause or resume a schedule. */
    post: {
      parameters: {
        path: {
          /** Name of the schedule. */
          name: string;
        };
        header?: {
          /** A unique key for this request, such as a UUID. A repeated request with the same key returns the original result and is not executed again. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: JsonBody<SchedulePause>;
      responses: {
        200: JsonBody<Schedule>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/webhooks": {
    /** List the webhooks. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<WebhookList>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Create a webhook. By default, each finished run is posted as JSON at least once: {"type": "run.succeeded", "timestamp", "data"}, where data is the run as GET /runs lists it. Requests carry a Standard Webhooks signature, and are retried for 24 hours until the response is 2xx. With the Fsched-Tenant header the webhook receives the runs of that tenant and its sub-tenants; without it, those of all tenants. `function_name` selects one function of that tenant, or of `default` without the header. */
    post: {
      parameters: {};
      requestBody: JsonBody<WebhookRequest>;
      responses: {
        201: JsonBody<Webhook>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/webhooks/{name}": {
    /** Delete a webhook. Pending deliveries are discarded. */
    delete: {
      parameters: {
        path: {
          /** Name of the webhook. */
          name: string;
        };
      };
      responses: {
        200: JsonBody<Webhook>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/triggers": {
    /** List queue triggers. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<TriggerList>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Run a function for each message in a RabbitMQ queue. The master first connects to the broker, and responds with 422 if the login fails or the queue does not exist. Repeating the request with other credentials replaces them. */
    post: {
      parameters: {};
      requestBody: JsonBody<TriggerRequest>;
      responses: {
        201: JsonBody<Trigger>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 422 | 429 | 500 | 503>;
    };
  };
  "/triggers/{name}": {
    /** Show a queue trigger and its status. */
    get: {
      parameters: {
        path: {
          /** Name of the trigger. */
          name: string;
        };
      };
      responses: {
        200: JsonBody<Trigger>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Remove a queue trigger. Messages in progress return to the queue. Their runs continue, but send no reply. */
    delete: {
      parameters: {
        path: {
          /** Name of the trigger. */
          name: string;
        };
      };
      responses: {
        200: JsonBody<Trigger>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/event-sources": {
    /** List event sources. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<EventSourceList>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/event-sources/{name}": {
    /** Show an event source and its status. */
    get: {
      parameters: {
        path: {
          /** Name of the trigger. */
          name: string;
        };
      };
      responses: {
        200: JsonBody<EventSource>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Call a function with batches from SQS, Kafka or RabbitMQ. Creates the source, or replaces its settings. The master first connects to the broker, and responds with 422 if it cannot use the queue or topic. */
    put: {
      parameters: {
        path: {
          /** Name of the trigger. */
          name: string;
        };
      };
      requestBody: JsonBody<EventSourceRequest>;
      responses: {
        200: JsonBody<EventSource>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 422 | 429 | 500 | 503>;
    };
    /** Remove an event source. Calls in progress finish. Messages and a consumer group's offsets stay in the broker. */
    delete: {
      parameters: {
        path: {
          /** Name of the trigger. */
          name: string;
        };
      };
      responses: {
        200: JsonBody<EventSource>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/event-sources/{name}/pause": {
    /** Pause or resume an event source. Calls in progress finish, and messages wait in the broker. */
    post: {
      parameters: {
        path: {
          /** Name of the trigger. */
          name: string;
        };
        header?: {
          /** A unique key for this request, such as a UUID. A repeated request with the same key returns the original result and is not executed again. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: JsonBody<PauseEventSource>;
      responses: {
        200: JsonBody<EventSource>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/routes": {
    /** List HTTP route sets. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<RouteSetList>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/routes/{name}": {
    /** Show an HTTP route set. */
    get: {
      parameters: {
        path: {
          /** The first part of the host name. */
          name: string;
        };
      };
      responses: {
        200: JsonBody<RouteSet>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Create or replace an HTTP route set. The name is the first part of its host name. Every function must exist and have a handler. */
    put: {
      parameters: {
        path: {
          /** The first part of the host name. */
          name: string;
        };
      };
      requestBody: JsonBody<RouteSetRequest>;
      responses: {
        200: JsonBody<RouteSet>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Delete an HTTP route set. Its functions remain. With a domain, it needs the scope `operate`. */
    delete: {
      parameters: {
        path: {
          /** The first part of the host name. */
          name: string;
        };
      };
      responses: {
        200: JsonBody<RouteSet>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/domains": {
    /** List custom domains, and the names that tenants may use. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<CustomDomainList>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/domains/{name}": {
    /** Add a custom domain or change its target. The tenant needs a grant for the name. On a cluster without tenants, an admin's request adds that grant. The target's URL or routes decide who may call the domain. */
    put: {
      parameters: {
        path: {
          /** Host name. It is stored in lower-case ASCII (Punycode), without a final dot. */
          name: string;
        };
      };
      requestBody: JsonBody<CustomDomainRequest>;
      responses: {
        200: JsonBody<CustomDomain>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Remove a custom domain. Its target remains. */
    delete: {
      parameters: {
        path: {
          /** Host name. It is stored in lower-case ASCII (Punycode), without a final dot. */
          name: string;
        };
      };
      responses: {
        200: JsonBody<CustomDomain>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/domain-grants/{pattern}": {
    /** Allow a tenant to use host names. The grants of two tenants may not match the same name. */
    put: {
      parameters: {
        path: {
          /** A host name, or `*.SUFFIX` for all names below SUFFIX. */
          pattern: string;
        };
      };
      requestBody: JsonBody<DomainGrantRequest>;
      responses: {
        200: JsonBody<DomainGrant>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Withdraw a grant. Without `force`, the request is refused while a domain needs the grant. */
    delete: {
      parameters: {
        path: {
          /** A host name, or `*.SUFFIX` for all names below SUFFIX. */
          pattern: string;
        };
        query?: {
          /** Also delete the domains that need the grant. */
          force?: boolean | undefined;
        } | undefined;
      };
      responses: {
        200: JsonBody<DomainWithdrawal>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/volumes": {
    /** List volumes. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<VolumeList>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/volumes/{name}/export": {
    /** Download a volume. Its function stops, and calls wait, while the node writes the archive. The response begins after that. */
    post: {
      parameters: {
        path: {
          /** The name of a volume. */
          name: string;
        };
      };
      responses: {
        200: {
          content: {
            "application/x-tar": string;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/volumes/{name}/accept": {
    /** Accept that a volume went back in time. Ends the warning. No file changes. */
    post: {
      parameters: {
        path: {
          /** The name of a volume. */
          name: string;
        };
      };
      responses: {
        200: JsonBody<Volume>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/volumes/{name}": {
    /** Delete a volume and its files. The request is refused while the newest version of a function mounts it. */
    delete: {
      parameters: {
        path: {
          /** The name of a volume. */
          name: string;
        };
      };
      responses: {
        200: JsonBody<Message>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Create or replace a volume from an archive. The request body is a tar archive, which may be gzipped. After a failure, the volume is unchanged. */
    put: {
      parameters: {
        path: {
          /** The name of a volume. */
          name: string;
        };
        query?: {
          /** Name or id of the node. Default: the current one if it is up and not drained. */
          node?: string | undefined;
          /** The size limit. Default: unchanged, or 1 GiB. */
          size_bytes?: number | undefined;
          /** Replace all files of an existing volume. */
          force?: boolean | undefined;
        } | undefined;
      };
      requestBody: {
        content: {
          "application/octet-stream": Blob;
        };
      };
      responses: {
        200: JsonBody<Volume>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/backups/plan": {
    /** Show the state of scheduled backups. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<BackupPlan>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Set up scheduled backups. The master creates the repository if there is none, and begins a backup. */
    put: {
      parameters: {};
      requestBody: JsonBody<BackupSettings>;
      responses: {
        200: JsonBody<BackupPlan>;
      } & Refusals<400 | 401 | 403 | 409 | 413 | 415 | 422 | 429 | 500 | 503>;
    };
    /** Stop scheduled backups. The repository is unchanged, and volumes can still be restored from it. */
    delete: {
      parameters: {};
      responses: {
        200: JsonBody<BackupPlan>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/backups/plan/preview": {
    /** List the backups that other settings would delete. It changes nothing. */
    post: {
      parameters: {};
      requestBody: JsonBody<BackupSettings>;
      responses: {
        200: JsonBody<BackupSettingsPreview>;
      } & Refusals<400 | 401 | 403 | 409 | 413 | 415 | 422 | 429 | 500 | 503>;
    };
  };
  "/cluster/promote": {
    /** Make a restored cluster the real one. Its backups, triggers, heartbeats and messages about problems resume. Any other cluster is unchanged. */
    post: {
      parameters: {};
      responses: {
        200: JsonBody<Promotion>;
      } & Refusals<400 | 401 | 403 | 409 | 413 | 415 | 422 | 429 | 500 | 503>;
    };
  };
  "/backups": {
    /** Begin a backup now. It has ended once the state of the plan is no longer `running`. */
    post: {
      parameters: {};
      responses: {
        202: JsonBody<BackupPlan>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
    /** List the backups. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<BackupList>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/volumes/{name}/restore": {
    /** Restore a volume from a backup. Without `as`, all volumes of the volume's function are replaced at once, from one backup. After a failure, none has changed. */
    post: {
      parameters: {
        path: {
          /** The name of a volume. */
          name: string;
        };
      };
      requestBody: JsonBody<VolumeRestore>;
      responses: {
        200: JsonBody<RestoredVolume>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/tls-check": {
    /** Check whether a host name is served. Succeeds for an active custom domain, and for this node's function URLs and route sets. Use it as the `ask` endpoint of Caddy's on-demand TLS. */
    get: {
      parameters: {
        query: {
          /** Host name, in ASCII. */
          domain: string;
        };
      };
      responses: {
        200: JsonBody<Probe>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/registries": {
    /** List the image registries with stored credentials. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<RegistryLoginList>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/registries/{registry}": {
    /** Store credentials for an image registry. They are sealed like secrets, and used for the tenant's deploys and pulls from that registry. */
    put: {
      parameters: {
        path: {
          /** Host and port of an image registry, after http:// if it has no TLS. */
          registry: string;
        };
      };
      requestBody: JsonBody<RegistryCredentials>;
      responses: {
        200: JsonBody<RegistryLogin>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Delete the credentials for an image registry. Nodes keep starting the images that they have. */
    delete: {
      parameters: {
        path: {
          /** Host and port of an image registry, after http:// if it has no TLS. */
          registry: string;
        };
      };
      responses: {
        200: JsonBody<RegistryLogin>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/secrets": {
    /** List the stored secrets. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<SecretList>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Set and delete stored secrets. Changes all of them or none. The processes that have an old value finish their calls and are replaced. A secret that a serving version names in `use_secrets` cannot be deleted. */
    patch: {
      parameters: {};
      requestBody: JsonBody<SecretChanges>;
      responses: {
        200: JsonBody<SecretList>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/stages": {
    /** List stages and previews. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<StageList>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/stages/{tenant}": {
    /** Create a stage or a preview, unless it exists. Select it in later requests with the header Fsched-Tenant. The tenant of a preview is PRODUCTION.preview.LABEL, and the error for another names the label of its branch. */
    put: {
      parameters: {
        path: {
          /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
          tenant: string;
        };
      };
      requestBody: JsonBody<StageRequest>;
      responses: {
        200: JsonBody<Stage>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Delete a stage or a preview. Deletes its projects, functions and secrets. A preview also loses its volumes. Any other stage keeps them, and needs the scope `operate`. If the request fails, repeat it. */
    delete: {
      parameters: {
        path: {
          /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
          tenant: string;
        };
      };
      responses: {
        200: JsonBody<DeletedStage>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/deployments/failed": {
    /** List recent failed deployments. The master retains the last 20 of each tenant and 500 in all. A new master starts with none. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<FailedDeploymentList>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/deployments/failed/{id}": {
    /** Show a failed deployment and its output. */
    get: {
      parameters: {
        path: {
          /** The id of a listed failed deployment. */
          id: string;
        };
      };
      responses: {
        200: JsonBody<FailedDeployment>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/failed-events": {
    /** List failed asynchronous events. An event stays until it is replayed or discarded, or until its run expires. */
    get: {
      parameters: {
        query?: {
          /** Only events of this function. */
          function_name?: string | undefined;
          /** Page size. Default: 100. */
          limit?: number | undefined;
          /** The `next` value of the previous page. */
          cursor?: string | undefined;
        } | undefined;
      };
      responses: {
        200: JsonBody<FailedEventList>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/failed-events/{run_id}": {
    /** Get the event of a failed run. */
    get: {
      parameters: {
        path: {
          /** Id of the run. */
          run_id: string;
        };
      };
      responses: {
        200: JsonBody<FailedEvent>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/failed-events/replay": {
    /** Replay failed events. Submits each event as a new run of the current version, and takes it off the list. An event is replayed once, however often the request is repeated. If the new run fails, that run is listed. */
    post: {
      parameters: {};
      requestBody: JsonBody<ReplayRequest>;
      responses: {
        200: JsonBody<HandledEvents>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/failed-events/discard": {
    /** Discard failed events. Deletes the events. Their runs stay readable. */
    post: {
      parameters: {};
      requestBody: JsonBody<DiscardRequest>;
      responses: {
        200: JsonBody<HandledEvents>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/cluster/blob-store": {
    /** Show where files are stored, and the progress of a migration. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<BlobStoreStatus>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/cluster/worker/add": {
    /** Invite a node into the cluster. Returns 500 unless a node with a valid join token is listening at the address. The response does not reveal what else is there. */
    post: {
      parameters: {};
      requestBody: JsonBody<WorkerRequest>;
      responses: {
        200: JsonBody<Message>;
      } & Refusals<400 | 401 | 403 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/cluster/workers": {
    /** List the workers. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<WorkerList>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/cluster/worker/list": {
    /** Get the system information of each worker. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<WorkerMap>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/cluster/workers/{id}": {
    /** Remove a member from the cluster. */
    delete: {
      parameters: {
        path: {
          /** Id of the worker, as GET /cluster/workers lists it. */
          id: string;
        };
      };
      responses: {
        200: JsonBody<RemovedWorker>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/cluster/workers/{id}/drain": {
    /** Drain or undrain a member. */
    post: {
      parameters: {
        path: {
          /** Id of the worker, as GET /cluster/workers lists it. */
          id: string;
        };
        header?: {
          /** A unique key for this request, such as a UUID. A repeated request with the same key returns the original result and is not executed again. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: JsonBody<DrainRequest>;
      responses: {
        200: JsonBody<Drained>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/cluster/workers/{id}/log-level": {
    /** Set a member's log level. */
    put: {
      parameters: {
        path: {
          /** Id of the worker, as GET /cluster/workers lists it. */
          id: string;
        };
      };
      requestBody: JsonBody<LogLevelRequest>;
      responses: {
        200: JsonBody<ChangedLogLevel>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/cluster": {
    /** Show the cluster. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<Cluster>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/cluster/backup": {
    /** Back up the cluster. A snapshot of the cluster state and the files it refers to, for `fsched restore`. Only secrets are encrypted. A truncated response is not a valid backup. */
    post: {
      parameters: {};
      responses: {
        200: {
          content: {
            "application/octet-stream": string;
          };
        };
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/cluster/master/transfer": {
    /** Transfer leadership to another voter. */
    post: {
      parameters: {};
      requestBody: JsonBody<HandoverRequest>;
      responses: {
        202: JsonBody<Handover>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/scheduler/generosity": {
    /** Show the generosity. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<Generosity>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/predictor/model": {
    /** Show the predictor in use. Returns the model's version and scores, the selectable versions, and the version loaded on each node. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<Model>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/predictor/model/select": {
    /** Select a model version. */
    post: {
      parameters: {};
      requestBody: JsonBody<ModelChoice>;
      responses: {
        200: JsonBody<ChosenModel>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/predictor/model/train": {
    /** Train the model on the cluster's measurements. Responds when training starts. The new model replaces the current version only if it scores better on held-out tasks. */
    post: {
      parameters: {};
      responses: {
        202: JsonBody<Training>;
      } & Refusals<400 | 401 | 403 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/predictor/explain": {
    /** Explain how many ways a run would get. Returns the measured points, the predicted curve with its uncertainty band, whether it was observed or benchmarked, the chosen ways, and a recommendation. format=svg returns a chart (image/svg+xml). */
    get: {
      parameters: {
        query?: {
          /** Id of the task. */
          task_id?: string | undefined;
          /** Alternative to task_id: NAME for the newest version of a function, NAME@VERSION or NAME@ALIAS. */
          function?: string | undefined;
          /** Default: the input size of recent work. The default of max_slowdown is then the function's own target. */
          input_size?: number | undefined;
          /** The maximum slowdown to choose ways for, relative to having the whole last-level cache. */
          max_slowdown?: number | undefined;
          /** Response format. Default: json. */
          format?: "json" | "svg" | undefined;
        } | undefined;
      };
      responses: {
        200: {
          content: {
            "application/json": Explanation;
            "image/svg+xml": string;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/tenants": {
    /** List tenants with their quotas and usage. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<TenantList>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/tenants/{name}": {
    /** Create a tenant or replace its settings. */
    put: {
      parameters: {
        path: {
          /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
          name: string;
        };
      };
      requestBody: JsonBody<TenantRequest>;
      responses: {
        200: JsonBody<Tenant>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Delete an empty tenant. */
    delete: {
      parameters: {
        path: {
          /** Tenant name. `acme.web` is a sub-tenant of `acme`. */
          name: string;
        };
      };
      responses: {
        200: JsonBody<Message>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/tokens": {
    /** List the tokens. */
    get: {
      parameters: {};
      responses: {
        200: JsonBody<TokenList>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Create a token. Not idempotent. If the response is lost, revoke the token and create another. */
    post: {
      parameters: {};
      requestBody: JsonBody<TokenRequest>;
      responses: {
        201: JsonBody<NewToken>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/tokens/{id}/rotate": {
    /** Rotate a token. Creates a token with the same properties and lifetime, counted from now, and revokes the old one immediately. */
    post: {
      parameters: {
        path: {
          /** Token id. It is derived from the token and is not secret. */
          id: string;
        };
      };
      responses: {
        201: JsonBody<NewToken>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/tokens/{id}/confirm": {
    /** Confirm a token after a restore. A restored or recovered cluster refuses the API tokens of the original, which may have revoked them since. This accepts one again. */
    post: {
      parameters: {
        path: {
          /** Token id. It is derived from the token and is not secret. */
          id: string;
        };
      };
      responses: {
        200: JsonBody<Token>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/tokens/{id}": {
    /** Revoke a token. Nodes reject the token once this request returns. */
    delete: {
      parameters: {
        path: {
          /** Token id. It is derived from the token and is not secret. */
          id: string;
        };
      };
      responses: {
        200: JsonBody<Token>;
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/audit": {
    /** Get the audit log. Actions that need the operate or admin scope, each recorded before it executes. The latest 10000 are retained. */
    get: {
      parameters: {
        query?: {
          /** Page size. Default: 100. */
          limit?: number | undefined;
          /** The `next` value of the previous page. */
          cursor?: string | undefined;
          since?: string | undefined;
        } | undefined;
      };
      responses: {
        200: JsonBody<AuditTrail>;
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/controller/task/new": {
    /** Upload a task. Streams a task file to the cluster. Responds once a quorum has it on disk. */
    post: {
      parameters: {};
      requestBody: {
        content: {
          "multipart/form-data": Upload;
        };
      };
      responses: {
        200: JsonBody<NewTask>;
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503 | 507>;
    };
  };
};
