/** Generated from the OpenAPI document by test/unit/client/api.test.ts: don't change it by hand. */

type Refusals<Status extends number> = {
  [status in Status]: { content: { 'application/json': Refusal } };
};

export type AcceptedRun = {
  run_id: string;
  status_url: string;
  state: "queued" | "assigned" | "running" | "succeeded" | "failed" | "timed_out" | "cancelled" | "lost";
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
  /** How many there are on all pages. */
  total: number;
  next: string | null;
};

export type ArrayRequest = {
  /** Name of the function: its newest task is run, or the one of NAME@VERSION. */
  function_name: string;
  /** With `range`: an object, to which `array_index` is added. */
  parameters?: unknown | undefined;
  /** How much slower than with the whole last-level cache the run may be: 1.05 allows 5 %. It gets the fewest ways that surely keep to it, and more while they are free. Where there are too few for all only requests that name it are held to it. */
  max_slowdown?: number | undefined;
  /** Secrets by their names, in base64: files that only the program can read, in the directory that FSCHED_SECRETS_DIR names. Kept encrypted, and never shown again. At most 32, of 64 KiB each and 256 KiB together. */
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
  /** Maximum number of retries after the program fails. Default: 0. */
  retries?: number | undefined;
  /** Delay before the first retry, doubled for each further one. Default: 1. */
  backoff_seconds?: number | undefined;
  /** Exit codes that trigger a retry. Add `timeout` to retry timeouts. Default: any non-zero code. */
  retry_on?: Array<number | "timeout"> | undefined;
  /** Memory that is kept for it, bytes. It may use no more. */
  memory_bytes?: number | undefined;
  /** Reserved CPUs, such as 2 or 0.1. */
  cpus?: number | undefined;
  /** Labels that the node must have (`fsched start --label`). */
  requires?: Array<string> | undefined;
  /** Prefer the node with most of these labels, among those with free capacity. */
  prefers?: Array<string> | undefined;
  /** Prefer the node with the fewest spread runs of this task, among those with free capacity. */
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
    /** Who did it. */
    who: string;
    token_id: string | null;
    /** Peer id of the node that was asked. */
    node: string;
    /** What was done, such as `DELETE /cluster/workers/:id`. */
    action: string;
    /** To what. */
    subject: string;
  }>;
  /** How many there are on all pages. */
  total: number;
  next: string | null;
};

export type Batch = {
  runs: Array<Submission>;
};

export type BatchAnswer = {
  /** In the order of the request: the run that was made, or why there is none. */
  runs: Array<{
    run_id: string;
    state: "queued" | "assigned" | "running" | "succeeded" | "failed" | "timed_out" | "cancelled" | "lost";
  } | Refusal>;
};

export type Benchmark = {
  message: string;
  exec_time: {
    input_size: number;
    /** Mean time with the most ways (by cachegrind: estimated, of a machine of 1 GHz): whole "850us", "1.5ms" or "15ms", "1.234s". */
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
  /** Size of the input, handed to the program as its last argument. Old clients may send it as a string of digits. */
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
  /** The instrument: time in real partitions, a simulated cache, or mere time, which says nothing about cache. auto takes the first of these that a node can do. */
  profiler?: "auto" | "resctrl" | "cachegrind" | "wallclock" | undefined;
  /** How often it may be executed at most, after a first time that is not measured. The model then says which way counts tell the most. Left out: as often as it takes to know the curve. */
  executions?: number | undefined;
};

export type BriefHealth = {
  /** Whether this node knows a master; disk_full: it takes no run and no upload; removed: it is no member any more. */
  status: "ok" | "no_master" | "disk_full" | "removed";
};

export type Caller = {
  /** Name of the token, of the user or of the node. */
  who: string;
  /** What it may do. */
  scope: "read" | "submit" | "operate" | "admin";
  tenant: string | null;
};

export type CancelAnswer = {
  runs: Array<{
    run_id: string;
    state: "queued" | "assigned" | "running" | "succeeded" | "failed" | "timed_out" | "cancelled" | "lost";
  } | {
    run_id: string;
    /** What is wrong and what to do. */
    message: string;
    /** For programs; none changes its meaning. */
    code: "BAD_REQUEST" | "CONFLICT" | "DISK_FULL" | "EXPIRED" | "FORBIDDEN" | "HEADERS_TOO_LARGE" | "INTERNAL" | "METHOD_NOT_ALLOWED" | "NOT_FOUND" | "NO_MASTER" | "QUEUE_FULL" | "RATE_LIMITED" | "REQUEST_TIMEOUT" | "TOO_LARGE" | "UNAUTHORIZED" | "UNAVAILABLE" | "UNPROCESSABLE" | "UNSUPPORTED_MEDIA_TYPE" | "WORKER_UNRESPONSIVE";
  }>;
};

export type CancelRequest = {
  run_ids: Array<string>;
};

export type ChangedLogLevel = {
  id: string;
  /** How much a node writes into its log. */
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
  };
  /** How often each table has changed. */
  versions: {
    members: number;
    tasks: number;
    profiles: number;
    runs: number;
    models: number;
    /** Times of runs as evidence of their tasks. */
    observations: number;
  };
  queued: number;
  running: number;
};

export type DeletedTask = {
  task_id: string;
  name: string;
  /** Ids of the runs that were cancelled for it. */
  cancelled_runs: Array<string>;
};

export type DeployProgress = {
  stage: "inspect" | "resolve" | "install";
  run_id: string | null;
};

export type DeployRequest = {
  /** Hash of the code, as POST /files returned it. */
  sha256: string;
  /** Name of that file. A .zip, .tar, .tar.gz or .tgz is unpacked. */
  file_name: string;
  /** Default: the file name without its extension. */
  name?: string | undefined;
  /** Module and function, such as app.handler. Default: the only candidate. */
  handler?: string | undefined;
  /** The file to start as a plain program. */
  entry?: string | undefined;
  /** The command that starts a plain program. */
  command?: string | undefined;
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
  /** Time between SIGTERM and SIGKILL. Default: 2 for deployed functions, 0 for uploads. */
  grace_seconds?: number | undefined;
  /** Whether the function has network access. */
  network?: boolean | undefined;
  /** Serve the handler at a function URL, to callers with a token or to anyone. Default: no URL. */
  url?: "token" | "public" | undefined;
  /** Instances that stay resident without calls. */
  min_instances?: number | undefined;
  /** Limit on resident instances. */
  max_instances?: number | undefined;
  /** Simultaneous calls per instance. */
  concurrency?: number | undefined;
  /** Time without calls until an instance stops. */
  idle_timeout_seconds?: number | undefined;
  /** Environment variables. Anyone who can read the function can see them. */
  environment?: { [key: string]: string } | undefined;
  /** Memory that is kept for it, bytes. It may use no more. */
  memory_bytes?: number | undefined;
  /** Reserved CPUs, such as 2 or 0.1. */
  cpus?: number | undefined;
  /** So many runs of its function there are at a time at most, in the whole cluster. */
  max_running?: number | undefined;
  /** Secrets by their names, in base64: files that only the program can read, in the directory that FSCHED_SECRETS_DIR names. Kept encrypted, and never shown again. At most 32, of 64 KiB each and 256 KiB together. */
  secrets?: { [key: string]: string } | undefined;
  /** Resolve the dependencies again, even if their declaration is unchanged. */
  upgrade?: boolean | undefined;
};

export type Deployment = {
  /** Id of the task. */
  task_id: string;
  /** Function name; the newest task with a name wins. */
  name: string;
  file_name: string;
  /** SHA-256 of the bytes, in hexadecimal. */
  sha256: string;
  /** Bytes. */
  size: number;
  command: string | null;
  created_at: string;
  /** Name of a tenant; `acme.web` is a part of `acme`. */
  tenant: string;
  entry: string | null;
  /** Variables that each run finds in its environment, shown to whoever may see the task. A name has letters, digits and "_", no digit first, and neither FSCHED_ nor LD_; 32 KiB together. */
  environment: { [key: string]: string };
  /** Names of its secrets. */
  secrets: Array<string>;
  /** So many processes stand ready on each node that ran it lately. */
  warm: number;
  max_running: number | null;
  memory_bytes: number | null;
  /** Reserved CPUs. */
  cpus: number;
  /** Present for a function that was deployed rather than uploaded. */
  deployment?: {
    handler: {
      /** Language runtime. provided: `file` is a Lambda bootstrap. */
      runtime: "python" | "node" | "provided";
      /** Module path in the bundle. */
      file: string;
      /** Name of the function in that module. */
      name: string;
    } | null;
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
    /** Time between SIGTERM and SIGKILL. Default: 2 for deployed functions, 0 for uploads. */
    grace_seconds?: number | undefined;
    /** Whether the function has network access. */
    network?: boolean | undefined;
    /** Serve the handler at a function URL, to callers with a token or to anyone. Default: no URL. */
    url?: "token" | "public" | undefined;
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
  /** Its number among the uploads with this name: NAME@VERSION stands for it as a function name. */
  version: number;
  /** False if the newest version already had this code and these settings. */
  created: boolean;
  /** How the dependencies were obtained. */
  build: "none" | "reused" | "installed";
  /** The function's URL at the master, if that node serves function URLs. */
  function_url?: string | undefined;
  warnings: Array<string>;
};

export type Domain = {
  /** Id of an LLC domain of its node. */
  id: number;
  /** Ids of CPUs. */
  cpus: Array<number>;
  /** Ways of last-level cache. */
  ways: number;
  free_ways: number;
  /** Bytes of one way. */
  way_bytes: number;
  /** Private L2 cache per core. Absent if unknown. */
  l2_bytes?: number | undefined;
  /** Whether the cache keeps a copy of every line in L2. Absent if unknown. */
  inclusive?: boolean | undefined;
  /** Physical cores. Absent if each CPU is a core. */
  cores?: number | undefined;
  /** Where ways are that no single run holds: bit n is way n. */
  masks: {
    /** Of everything that isn't ours. */
    reserve: number;
    /** Of other programs that use resctrl. */
    foreign: number;
    /** That I/O devices fill too. */
    io: number;
    /** Of the runs that share; 0 while there are none. */
    pool: number;
  };
  /** The fewest ways that a run can be lent there. */
  min_ways: number;
  /** The most partitions that its CLOSIDs allow at once. Absent without cache allocation. */
  partitions?: number | undefined;
  occupancy_bytes: number | null;
  pool_bandwidth_percent: number | null;
  runs: Array<{
    /** Id of the run. */
    run_id: string;
    /** Number of the attempt, from 1. */
    attempt: number;
    /** Id of an LLC domain of its node. */
    domain: number;
    /** That it counts for. */
    ways: number;
    /** What a run has its ways by, or on an emulated node would have: a partition of its own (which it may share with others when there are too few ways for all), a place in the shared pool, or accounts alone. */
    hold: "partition" | "pool" | "counted";
    mask: number | null;
    occupancy_bytes: number | null;
    /** Whether it gains from cache; if not it takes its share of a pool. */
    sensitive: boolean;
    /** True for a best-effort run that shares allocated ways and counts for none itself. */
    overcommitted?: boolean | undefined;
  }>;
};

export type DrainRequest = {
  /** Whether it gets no new runs and hands leadership over. */
  drained: boolean;
};

export type Drained = {
  id: string;
  drained: boolean;
};

export type Event = {
  type: "run-queued";
  /** Index of its entry in the log: the same at every node, and greater for what came later. */
  id: number;
  at: string | null;
  /** Id of the run. */
  run_id: string;
  /** Id of the task. */
  task_id: string;
  function_name: string;
  /** Name of a tenant; `acme.web` is a part of `acme`. */
  tenant?: string | undefined;
  purpose: "run" | "benchmark" | "build";
} | {
  type: "run-placed";
  /** Index of its entry in the log: the same at every node, and greater for what came later. */
  id: number;
  at: string | null;
  /** Id of the run. */
  run_id: string;
  /** Id of the task. */
  task_id: string;
  function_name: string;
  /** Name of a tenant; `acme.web` is a part of `acme`. */
  tenant?: string | undefined;
  purpose: "run" | "benchmark" | "build";
  /** The libp2p peer id of a node. */
  node: string;
  node_name: string | null;
  /** Number of the attempt, from 1. */
  attempt: number;
  /** Id of an LLC domain of its node. */
  domain: number;
  /** Ways of last-level cache. */
  ways: number;
} | {
  type: "run-started";
  /** Index of its entry in the log: the same at every node, and greater for what came later. */
  id: number;
  at: string | null;
  /** Id of the run. */
  run_id: string;
  /** Id of the task. */
  task_id: string;
  function_name: string;
  /** Name of a tenant; `acme.web` is a part of `acme`. */
  tenant?: string | undefined;
  purpose: "run" | "benchmark" | "build";
  /** The libp2p peer id of a node. */
  node: string;
  node_name: string | null;
  /** Number of the attempt, from 1. */
  attempt: number;
} | {
  type: "run-requeued";
  /** Index of its entry in the log: the same at every node, and greater for what came later. */
  id: number;
  at: string | null;
  /** Id of the run. */
  run_id: string;
  /** Id of the task. */
  task_id: string;
  function_name: string;
  /** Name of a tenant; `acme.web` is a part of `acme`. */
  tenant?: string | undefined;
  purpose: "run" | "benchmark" | "build";
  /** The libp2p peer id of a node. */
  node: string;
  node_name: string | null;
  /** Number of the attempt, from 1. */
  attempt: number;
  /** Why the attempt came to nothing. */
  reason: string;
} | {
  type: "run-raced";
  /** Index of its entry in the log: the same at every node, and greater for what came later. */
  id: number;
  at: string | null;
  /** Id of the run. */
  run_id: string;
  /** Id of the task. */
  task_id: string;
  function_name: string;
  /** Name of a tenant; `acme.web` is a part of `acme`. */
  tenant?: string | undefined;
  purpose: "run" | "benchmark" | "build";
  /** The libp2p peer id of a node. */
  node: string;
  node_name: string | null;
  /** For so long it had had its place. */
  after_seconds: number;
  expected_seconds: number;
} | {
  type: "run-ended";
  /** Index of its entry in the log: the same at every node, and greater for what came later. */
  id: number;
  at: string | null;
  /** Id of the run. */
  run_id: string;
  /** Id of the task. */
  task_id: string;
  function_name: string;
  /** Name of a tenant; `acme.web` is a part of `acme`. */
  tenant?: string | undefined;
  purpose: "run" | "benchmark" | "build";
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
  /** Index of its entry in the log: the same at every node, and greater for what came later. */
  id: number;
  at: string | null;
  /** Id of the task. */
  task_id: string;
  function_name: string;
  /** Name of a tenant; `acme.web` is a part of `acme`. */
  tenant?: string | undefined;
  /** Bytes. */
  size: number;
} | {
  type: "task-benchmarked";
  /** Index of its entry in the log: the same at every node, and greater for what came later. */
  id: number;
  at: string | null;
  /** Id of the task. */
  task_id: string;
  function_name: string;
  /** Name of a tenant; `acme.web` is a part of `acme`. */
  tenant?: string | undefined;
  /** The libp2p peer id of a node. */
  node: string;
  node_name: string | null;
  /** Size of the input, handed to the program as its last argument. */
  input_size: number;
  /** The instrument. */
  profiler: "resctrl" | "cachegrind" | "wallclock";
} | {
  type: "task-deleted";
  /** Index of its entry in the log: the same at every node, and greater for what came later. */
  id: number;
  at: string | null;
  /** Id of the task. */
  task_id: string;
  function_name: string;
  /** Name of a tenant; `acme.web` is a part of `acme`. */
  tenant?: string | undefined;
} | {
  type: "member-joined";
  /** Index of its entry in the log: the same at every node, and greater for what came later. */
  id: number;
  at: string | null;
  /** The libp2p peer id of a node. */
  node: string;
  node_name: string | null;
} | {
  type: "member-left";
  /** Index of its entry in the log: the same at every node, and greater for what came later. */
  id: number;
  at: string | null;
  /** The libp2p peer id of a node. */
  node: string;
  node_name: string | null;
} | {
  type: "member-drained";
  /** Index of its entry in the log: the same at every node, and greater for what came later. */
  id: number;
  at: string | null;
  /** The libp2p peer id of a node. */
  node: string;
  node_name: string | null;
} | {
  type: "member-undrained";
  /** Index of its entry in the log: the same at every node, and greater for what came later. */
  id: number;
  at: string | null;
  /** The libp2p peer id of a node. */
  node: string;
  node_name: string | null;
} | {
  type: "master-changed";
  /** Index of its entry in the log: the same at every node, and greater for what came later. */
  id: number;
  at: string | null;
  /** The libp2p peer id of a node. */
  node: string;
  node_name: string | null;
  /** Raft term. */
  term: number;
} | {
  type: "model-changed";
  /** Index of its entry in the log: the same at every node, and greater for what came later. */
  id: number;
  at: string | null;
  /** Of the predictor's weights; 0: as shipped. */
  version: number;
} | {
  type: "events-missed";
  /** Index of its entry in the log: the same at every node, and greater for what came later. */
  id: number;
  at: string | null;
  /** The id that was asked for. */
  after: number;
} | {
  type: "events-ended";
  /** Index of its entry in the log: the same at every node, and greater for what came later. */
  id: number;
  at: string | null;
  /** Why that is. */
  reason: string;
};

export type Explanation = {
  task_id: string;
  function: string;
  input_size: number;
  /** What the choice of ways rests on: nothing, a benchmark at this input size, or at others. */
  mode: "INOP" | "BENCHMARKED" | "ASSISTED";
  /** That a run would want now. */
  ways: number;
  needed: number | null;
  why: string;
  expected_slowdown: number | null;
  at_most: number | null;
  max_slowdown: number;
  generosity: number;
  /** That the ways are of: the largest of the cluster. */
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
  /** Expected, for 1 way and more, relative to all of them. Empty in mode INOP. */
  slowdown: Array<number>;
  /** So likely the slowdown is at most this. Empty where the method knows no uncertainty. */
  quantiles: Array<{
    level: number;
    slowdown: Array<number>;
  }>;
  measured: Array<{
    input_size: number;
    /** The instrument; `run` for times of runs in held ways. */
    profiler: "resctrl" | "cachegrind" | "wallclock" | "run";
    origin: "benchmark" | "run";
    way_bytes: number;
    /** How much it still counts, from 0 to 1. */
    weight: number;
    points: Array<{
      ways: number;
      mean_seconds: number;
      samples: number;
    }>;
  }>;
  calibration: {
    /** What a miss costs, relative to what was simulated. */
    price: number;
    /** Share of the allowed slowdown that is aimed at. */
    aim: number;
    /** Runs in held ways that told it. */
    runs: number;
  } | null;
  drift: {
    since: string;
    /** Size of the input, handed to the program as its last argument. */
    input_size: number;
    /** Ways of last-level cache. */
    ways: number;
    /** Typical time that was believed before. */
    before_seconds: number;
    after_seconds: number;
    /** What has changed and what to do. */
    message: string;
  } | null;
};

export type FunctionEvent = unknown;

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
  /** Members that did not respond. Their data is missing. */
  unreachable: Array<string>;
};

export type FunctionStats = {
  total: {
    /** Calls that reached an instance. */
    calls: number;
    /** Calls that reached an instance and failed. */
    errors: number;
    /** Calls that were refused before they started. */
    rejected: number;
    /** Calls that were the first of their process. */
    cold_starts: number;
    p50_ms: number | null;
    p95_ms: number | null;
    p99_ms: number | null;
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
    /** Calls that were the first of their process. */
    cold_starts: number;
    p50_ms: number | null;
    p95_ms: number | null;
    p99_ms: number | null;
  }>;
  instances: Array<{
    id: string;
    /** Function version. */
    version: number;
    /** active: has CPU and ways allocated. releasing: is returning them. idle: has none. draining: finishes its calls, then stops. */
    state: "active" | "releasing" | "idle" | "draining";
    /** Node name. */
    node: string;
    /** LLC domain. */
    domain: number;
    /** Allocated ways. They are enforced only on a node with resctrl. */
    ways: number;
    /** What the choice of ways rests on: nothing, a benchmark at this input size, or at others. */
    mode: "INOP" | "BENCHMARKED" | "ASSISTED";
    created_at: string;
  }>;
  /** Members that did not respond. Their data is missing. */
  unreachable: Array<string>;
};

export type Generosity = {
  /** How much cache a run is granted beyond what it needs. */
  generosity: number;
};

export type Handover = {
  to: string;
  /** That ends with it. */
  term: number;
};

export type HandoverRequest = {
  /** Id of a voter; by default the one that has most of the log. */
  to?: string | undefined;
};

export type Health = {
  /** Whether this node knows a master; disk_full: it takes no run and no upload; removed: it is no member any more. */
  status: "ok" | "no_master" | "disk_full" | "removed";
  message: string | null;
  id: string;
  name: string;
  version: string;
  role: "master" | "voter" | "learner";
  term: number;
  master: string | null;
  enforcement: string;
  /** What its operator must mend. */
  troubles: Array<string>;
  /** How this node enforces the limits of a run. */
  limits?: {
    memory: "cgroup" | "sampled";
    cpus: "cgroup" | "none";
    processes: "cgroup" | "prlimit" | "none";
    /** Which limits do not hold, why, and what to do. */
    warning?: string | undefined;
  } | undefined;
  disk: {
    free_bytes: number;
    /** Kept for its log. */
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

export type InvokeFailure = {
  /** What is wrong and what to do. */
  message: string;
  /** For programs; none changes its meaning. */
  code: "BAD_REQUEST" | "CONFLICT" | "DISK_FULL" | "EXPIRED" | "FORBIDDEN" | "HEADERS_TOO_LARGE" | "INTERNAL" | "METHOD_NOT_ALLOWED" | "NOT_FOUND" | "NO_MASTER" | "QUEUE_FULL" | "RATE_LIMITED" | "REQUEST_TIMEOUT" | "TOO_LARGE" | "UNAUTHORIZED" | "UNAVAILABLE" | "UNPROCESSABLE" | "UNSUPPORTED_MEDIA_TYPE" | "WORKER_UNRESPONSIVE";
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

export type ListedWorker = {
  /** The libp2p peer id of an Ed25519 key. */
  id: string;
  name: string;
  /** Multiaddrs of the mesh without /p2p, most useful first. */
  addresses: Array<string>;
  /** Whether it may become a voter. */
  may_vote: boolean;
  joined_by: string | null;
  joined_at: string;
  /** worker: never votes, because its join token said so; learner: may vote when there is room. */
  role: "master" | "voter" | "learner" | "worker";
  /** Host or IP of the member's mesh address. */
  host: string;
  alive: boolean;
  /** Whether it gets no new runs and hands leadership over. */
  drained: boolean;
  /** That it carries out, by the tables. */
  runs: number;
  lag: number | null;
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
  /** By what a benchmark can be measured there, the best first. A newer node may have others. */
  profilers: Array<string>;
  /** What its operator must mend. */
  troubles: Array<string>;
  /** What its operator says that it is good for. */
  labels: Array<string>;
  ways: number | null;
  free_ways: number | null;
  /** Reserved for the runs and instances on the node. */
  reserved?: {
    cpus: number;
    memory_bytes: number;
  } | undefined;
  /** Resident instances. One that has cache ways also appears among the `runs` of its LLC domain. */
  instances?: Array<{
    id: string;
    task_id: string | null;
    /** active: has CPU and ways allocated. releasing: is returning them. idle: has none. draining: finishes its calls, then stops. */
    state: "active" | "releasing" | "idle" | "draining";
  }> | undefined;
  /** Last-level caches; empty while nothing is known of the node. */
  llc: Array<Domain>;
  total_cache: number | null;
  free_cache: number | null;
};

export type LogLevelRequest = {
  /** How much a node writes into its log. */
  level: "silent" | "error" | "warn" | "info" | "debug";
};

export type Message = {
  message: string;
};

export type Model = {
  model: string;
  /** Backend that computes predictions. */
  backend: string;
  /** That the master uses; 0: what the program ships with. */
  version: number;
  description: string;
  generosity: number;
  sha256: string | null;
  /** The version that every node should use. */
  current: number;
  /** Those that can be selected besides 0, oldest first. */
  versions: Array<{
    version: number;
    /** SHA-256 of the bytes, in hexadecimal. */
    sha256: string;
    /** Bytes. */
    size: number;
    /** The version that it was trained from. */
    base: number;
    /** How good it is on tasks that it was not trained on. */
    before: {
      /** Mean negative log likelihood; less is better. What decides. */
      loss: number;
      /** Share of choices that stay within 5 % of the whole cache. */
      within: number;
      /** Ways chosen, relative to the fewest that would have done. */
      ways_ratio: number;
      /** Held-out questions that were asked. */
      questions: number;
    };
    /** How good it is on tasks that it was not trained on. */
    after: {
      /** Mean negative log likelihood; less is better. What decides. */
      loss: number;
      /** Share of choices that stay within 5 % of the whole cache. */
      within: number;
      /** Ways chosen, relative to the fewest that would have done. */
      ways_ratio: number;
      /** Held-out questions that were asked. */
      questions: number;
    };
    /** All that it was trained on, what ships with the program included. */
    extent: {
      functions: number;
      curves: number;
      points: number;
    };
    /** What the cluster had measured by then. */
    learned: {
      /** Tasks of the cluster whose curves see the cache. */
      tasks: number;
      /** Different points of those curves. */
      points: number;
    };
    seed: number;
    /** Of TensorFlow, that trained it. */
    backend: string;
    /** The libp2p peer id of a node. */
    node: string;
    trained_at: string;
  }>;
  /** Candidates that were no better, oldest first. */
  dropped: Array<{
    /** The version that it was trained from. */
    base: number;
    /** How good it is on tasks that it was not trained on. */
    before: {
      /** Mean negative log likelihood; less is better. What decides. */
      loss: number;
      /** Share of choices that stay within 5 % of the whole cache. */
      within: number;
      /** Ways chosen, relative to the fewest that would have done. */
      ways_ratio: number;
      /** Held-out questions that were asked. */
      questions: number;
    };
    /** How good it is on tasks that it was not trained on. */
    after: {
      /** Mean negative log likelihood; less is better. What decides. */
      loss: number;
      /** Share of choices that stay within 5 % of the whole cache. */
      within: number;
      /** Ways chosen, relative to the fewest that would have done. */
      ways_ratio: number;
      /** Held-out questions that were asked. */
      questions: number;
    };
    /** All that it was trained on, what ships with the program included. */
    extent: {
      functions: number;
      curves: number;
      points: number;
    };
    /** What the cluster had measured by then. */
    learned: {
      /** Tasks of the cluster whose curves see the cache. */
      tasks: number;
      /** Different points of those curves. */
      points: number;
    };
    seed: number;
    /** Of TensorFlow, that trained it. */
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
      /** Tasks of the cluster whose curves see the cache. */
      tasks: number;
      /** Different points of those curves. */
      points: number;
    } | null;
    last: string | null;
  };
};

export type ModelChoice = {
  /** A version that GET /predictor/model lists, or 0 for what the program ships with. */
  version: number;
};

export type NewTask = {
  task_id: string;
  warnings?: Array<string> | undefined;
};

export type NewToken = {
  /** Id of a token; it follows from the token and is no secret. */
  id: string;
  /** api: lets people and programs ask; join: lets nodes in. */
  kind: "api" | "join";
  name: string;
  state: "active" | "used_up" | "expired" | "revoked";
  scope: "read" | "submit" | "operate" | "admin" | null;
  tenant: string | null;
  role: "voter" | "worker" | null;
  uses: number | null;
  used: number | null;
  created_at: string;
  /** Who did it. */
  created_by: string;
  expires_at: string | null;
  revoked_at: string | null;
  /** What its bearer shows. It is told this once, and kept nowhere. */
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

export type Probe = {
  status: "ok";
};

export type Profile = {
  /** Size of the input, handed to the program as its last argument. */
  input_size: number;
  /** Program and arguments, split as a shell would; started as COMMAND FILE INPUT_SIZE without a shell. */
  command: string;
  /** The instrument. */
  profiler: "resctrl" | "cachegrind" | "wallclock";
  note: string | null;
  /** Ways of the cache that was measured, real or simulated. */
  ways: number;
  /** Bytes of one way. */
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

export type Refusal = {
  /** What is wrong and what to do. */
  message: string;
  /** For programs; none changes its meaning. */
  code: "BAD_REQUEST" | "CONFLICT" | "DISK_FULL" | "EXPIRED" | "FORBIDDEN" | "HEADERS_TOO_LARGE" | "INTERNAL" | "METHOD_NOT_ALLOWED" | "NOT_FOUND" | "NO_MASTER" | "QUEUE_FULL" | "RATE_LIMITED" | "REQUEST_TIMEOUT" | "TOO_LARGE" | "UNAUTHORIZED" | "UNAVAILABLE" | "UNPROCESSABLE" | "UNSUPPORTED_MEDIA_TYPE" | "WORKER_UNRESPONSIVE";
};

export type RemovedWorker = {
  message: string;
  /** Ids of the join tokens that were revoked with it, so that it does not come back by them. */
  revoked_tokens: Array<string>;
};

export type Result = {
  /** Id of the run. */
  id: string;
  /** Ways of last-level cache that it was granted; the same as `ways`. */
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
    /** Time of CPUs in the program. */
    user_ns: number;
    /** Time of CPUs in the kernel for it. */
    system_ns: number;
    /** Pages that it got without a disk. */
    minor_faults: number;
    /** The most that its largest process had in memory. */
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
    /** Whether no other run had that user. Older versions do not tell. */
    own_user?: boolean | undefined;
    limits: "cgroup" | "prlimit" | "none";
    /** Who made it: the launcher of the node, or bubblewrap. */
    sandbox: "launcher" | "bubblewrap" | "none";
    /** Whether system calls that no function needs were refused. Older versions do not tell. */
    seccomp?: boolean | undefined;
    /** Whether the program could reach the network. */
    network: boolean;
    /** Whether it was kept to the CPUs of its LLC domain. */
    pinned: boolean;
  } | null;
  choice: {
    /** The fewest ways that keep the slowdown within what is allowed. */
    needed: number;
    /** Ways wanted: more than needed while they are free and help. */
    ways: number;
    /** Expected with these ways, relative to the whole cache. */
    expected_slowdown: number;
    /** The slowdown is surely at most this. */
    at_most: number;
    /** What the request allowed. */
    max_slowdown: number;
    model: string;
    model_version: number | null;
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
  /** Present if the input size was guessed. Such a run has no slowdown prediction. */
  size_guess?: {
    field: string | null;
    message: string;
  } | undefined;
};

export type ReturnValue = unknown;

export type Run = {
  /** Id of the run. */
  run_id: string;
  function_name: string | null;
  /** Id of the task. */
  task_id: string;
  purpose: "run" | "benchmark" | "build";
  /** What the choice of ways rests on: nothing, a benchmark at this input size, or at others. */
  mode: "INOP" | "BENCHMARKED" | "ASSISTED";
  /** Program and arguments, split as a shell would; started as COMMAND FILE INPUT_SIZE without a shell. */
  command: string;
  /** Size of the input, handed to the program as its last argument. */
  input_size: number;
  measure: {
    /** The instrument. */
    profiler: "resctrl" | "cachegrind" | "wallclock";
    /** Ways of last-level cache. */
    ways: number;
    /** Bytes of one way. */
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
    /** Times with all smaller numbers of ways, too, where one execution tells. */
    wants_curve?: true | undefined;
  } | null;
  created_at: string;
  choice: {
    /** The fewest ways that keep the slowdown within what is allowed. */
    needed: number;
    /** Ways wanted: more than needed while they are free and help. */
    ways: number;
    /** Expected with these ways, relative to the whole cache. */
    expected_slowdown: number;
    /** The slowdown is surely at most this. */
    at_most: number;
    /** What the request allowed. */
    max_slowdown: number;
    model: string;
    model_version: number | null;
  } | null;
  state: "queued" | "assigned" | "running" | "succeeded" | "failed" | "timed_out" | "cancelled" | "lost";
  time_limit_seconds: number;
  node: string | null;
  domain: number | null;
  /** Ways granted; before its placement the ways wanted. */
  ways: number;
  measurement: {
    seconds: number;
    cycles: number | null;
    i_refs: number | null;
    l1_misses: number | null;
    ll_misses: number | null;
  } | null;
  /** Names of its own secrets, beside the task's. */
  secrets: Array<string>;
  /** Name of a tenant; `acme.web` is a part of `acme`. */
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
  /** Prefer the node with the fewest spread runs of this task, among those with free capacity. */
  spread: boolean;
  /** Attempts whose program failed and was tried again. */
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
  /** Never benchmarked (mode INOP): nothing was run. */
  message: string;
};

export type RunDetail = {
  /** Id of the run. */
  run_id: string;
  function_name: string | null;
  /** Id of the task. */
  task_id: string;
  purpose: "run" | "benchmark" | "build";
  /** What the choice of ways rests on: nothing, a benchmark at this input size, or at others. */
  mode: "INOP" | "BENCHMARKED" | "ASSISTED";
  /** Program and arguments, split as a shell would; started as COMMAND FILE INPUT_SIZE without a shell. */
  command: string;
  /** Size of the input, handed to the program as its last argument. */
  input_size: number;
  measure: {
    /** The instrument. */
    profiler: "resctrl" | "cachegrind" | "wallclock";
    /** Ways of last-level cache. */
    ways: number;
    /** Bytes of one way. */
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
    /** Times with all smaller numbers of ways, too, where one execution tells. */
    wants_curve?: true | undefined;
  } | null;
  created_at: string;
  choice: {
    /** The fewest ways that keep the slowdown within what is allowed. */
    needed: number;
    /** Ways wanted: more than needed while they are free and help. */
    ways: number;
    /** Expected with these ways, relative to the whole cache. */
    expected_slowdown: number;
    /** The slowdown is surely at most this. */
    at_most: number;
    /** What the request allowed. */
    max_slowdown: number;
    model: string;
    model_version: number | null;
  } | null;
  state: "queued" | "assigned" | "running" | "succeeded" | "failed" | "timed_out" | "cancelled" | "lost";
  time_limit_seconds: number;
  node: string | null;
  domain: number | null;
  /** Ways granted; before its placement the ways wanted. */
  ways: number;
  measurement: {
    seconds: number;
    cycles: number | null;
    i_refs: number | null;
    l1_misses: number | null;
    ll_misses: number | null;
  } | null;
  /** Names of its own secrets, beside the task's. */
  secrets: Array<string>;
  /** Name of a tenant; `acme.web` is a part of `acme`. */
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
  /** Prefer the node with the fewest spread runs of this task, among those with free capacity. */
  spread: boolean;
  /** Attempts whose program failed and was tried again. */
  retried: number;
  attempts: number;
  assigned_at: string | null;
  started_at: string | null;
  finished_at: string | null;
  error: string | null;
  waits: {
    /** Runs of its tenant that come before it. */
    ahead: number;
    why: string;
    turn_in_seconds: number | null;
  } | null;
  ways_reason: string | null;
  node_reason: string | null;
  receipt: {
    /** What its program would have taken alone with the whole cache. */
    alone_seconds: number;
    /** The lower end of the band from 5 to 95 %. */
    alone_least_seconds: number;
    /** Its upper end. */
    alone_most_seconds: number;
    /** What it took beyond `alone_seconds`. */
    sharing_cost_seconds: number;
    /** How much cache it had. */
    basis: string;
  } | null;
  race: {
    /** Of the second attempt, which has a record of its own. */
    run_id: string;
    /** Of the second attempt. */
    node: string;
    /** For so long the first attempt had had its place. */
    after_seconds: number;
    /** Such runs take so long. */
    expected_seconds: number;
    /** Of the second attempt: `succeeded` when the result is its own, `running` while it may be. */
    state: "queued" | "assigned" | "running" | "succeeded" | "failed" | "timed_out" | "cancelled" | "lost";
    beaten_node: string | null;
  } | null;
  rival_of: string | null;
  /** Attempts after which it was queued again, oldest first. Absent if there are none. */
  earlier_attempts?: Array<{
    /** Its output is at /runs/{run_id}/attempts/{attempt}/output. */
    attempt: number;
    node: string;
    /** `lost` if its node stopped, died or could not start it. */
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
  result: Result | null;
};

export type RunList = {
  runs: Array<Run>;
  /** How many there are on all pages. */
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
  /** Size of the input, handed to the program as its last argument. Old clients may send it as a string of digits. */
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
  /** How much slower than with the whole last-level cache the run may be: 1.05 allows 5 %. It gets the fewest ways that surely keep to it, and more while they are free. Where there are too few for all only requests that name it are held to it. */
  max_slowdown?: number | undefined;
  /** Secrets by their names, in base64: files that only the program can read, in the directory that FSCHED_SECRETS_DIR names. Kept encrypted, and never shown again. At most 32, of 64 KiB each and 256 KiB together. */
  secrets?: { [key: string]: string } | undefined;
  /** Allow a speculative attempt on another node when the run takes much longer than expected. The first success is the result. Only for programs that are safe to run twice. */
  race?: boolean | undefined;
  /** Whether to run it also where nothing is known of the cache that it needs: with an equal share, as /submit does. Else nothing is run then. */
  unmeasured?: boolean | undefined;
};

export type Schedule = {
  /** Name of the schedule. */
  name: string;
  function_name: string;
  /** Minute, hour, day of the month, month, day of the week; or @hourly, @daily, @weekly, @monthly, @yearly. */
  cron: string;
  /** IANA time zone in which the expression is meant. */
  timezone: string;
  max_slowdown: number | null;
  /** The options of its runs. Absent if none are set. */
  options?: {
    priority?: number | undefined;
    retry?: {
      times: number;
      backoff_ms: number;
      exits: Array<number> | null;
      timeouts: boolean;
    } | undefined;
    needs?: {
      /** Memory that is kept for it, bytes. It may use no more. */
      memory_bytes?: number | undefined;
      /** Reserved CPUs, such as 2 or 0.1. */
      cpus?: number | undefined;
    } | undefined;
    requires?: Array<string> | undefined;
    prefers?: Array<string> | undefined;
    spread?: true | undefined;
    race?: true | undefined;
  } | undefined;
  /** What becomes of times that passed while no run could be made: none is made up for, only the latest, or all of the last 24 hours. A time counts as missed by skip after a minute. */
  missed: "skip" | "once" | "all";
  /** Whether a run is made while the last one of the schedule is not over. */
  overlap: "allow" | "skip";
  created_at: string;
  /** Who made it. */
  created_by: string;
  /** Name of a tenant; `acme.web` is a part of `acme`. */
  tenant: string;
  /** As they were given; null without any. */
  parameters: unknown;
  /** Seconds after which the program is killed; default: the function's limit, else the node's. */
  time_limit_seconds?: number | undefined;
  paused: boolean;
  next_at: string | null;
  last_run: {
    run_id: string;
    due_at: string;
    /** Null: the run is forgotten. */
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
  /** false: it goes on. Times that passed meanwhile are not made up for. */
  paused: boolean;
};

export type ScheduleRequest = {
  /** Name of the schedule. */
  name: string;
  /** Function whose newest task is run. */
  function_name: string;
  /** Minute, hour, day of the month, month, day of the week; or @hourly, @daily, @weekly, @monthly, @yearly. */
  cron: string;
  /** IANA time zone in which the expression is meant. */
  timezone?: string | undefined;
  /** Any JSON value: given to the program as it is written here, to the byte, on standard input and, up to 100 KiB, in FSCHED_PARAMETERS; FSCHED_PARAMETERS_BYTES has its size. A handler receives it as its event. The input size is the field that the function names in `size_from`, else `input_size`, else a guess: the length in bytes. */
  parameters?: unknown | undefined;
  /** How much slower than with the whole last-level cache the run may be: 1.05 allows 5 %. It gets the fewest ways that surely keep to it, and more while they are free. Where there are too few for all only requests that name it are held to it. */
  max_slowdown?: number | undefined;
  /** Seconds after which the program is killed; default: the function's limit, else the node's. */
  time_limit_seconds?: number | undefined;
  /** Among a tenant's runs, higher priorities start first. */
  priority?: number | undefined;
  /** Maximum number of retries after the program fails. Default: 0. */
  retries?: number | undefined;
  /** Delay before the first retry, doubled for each further one. Default: 1. */
  backoff_seconds?: number | undefined;
  /** Exit codes that trigger a retry. Add `timeout` to retry timeouts. Default: any non-zero code. */
  retry_on?: Array<number | "timeout"> | undefined;
  /** Memory that is kept for it, bytes. It may use no more. */
  memory_bytes?: number | undefined;
  /** Reserved CPUs, such as 2 or 0.1. */
  cpus?: number | undefined;
  /** Labels that the node must have (`fsched start --label`). */
  requires?: Array<string> | undefined;
  /** Prefer the node with most of these labels, among those with free capacity. */
  prefers?: Array<string> | undefined;
  /** Prefer the node with the fewest spread runs of this task, among those with free capacity. */
  spread?: boolean | undefined;
  /** Allow a speculative attempt on another node when the run takes much longer than expected. The first success is the result. Only for programs that are safe to run twice. */
  race?: boolean | undefined;
  /** What becomes of times that passed while no run could be made: none is made up for, only the latest, or all of the last 24 hours. A time counts as missed by skip after a minute. */
  missed?: "skip" | "once" | "all" | undefined;
  /** Whether a run is made while the last one of the schedule is not over. */
  overlap?: "allow" | "skip" | undefined;
};

export type StillWaiting = {
  message: string;
  run_id?: string | undefined;
};

export type Submission = {
  /** Name of the function: its newest task is run, or the one of NAME@VERSION. */
  function_name: string;
  /** Any JSON value: given to the program as it is written here, to the byte, on standard input and, up to 100 KiB, in FSCHED_PARAMETERS; FSCHED_PARAMETERS_BYTES has its size. A handler receives it as its event. The input size is the field that the function names in `size_from`, else `input_size`, else a guess: the length in bytes. */
  parameters?: unknown | undefined;
  /** How much slower than with the whole last-level cache the run may be: 1.05 allows 5 %. It gets the fewest ways that surely keep to it, and more while they are free. Where there are too few for all only requests that name it are held to it. */
  max_slowdown?: number | undefined;
  /** Secrets by their names, in base64: files that only the program can read, in the directory that FSCHED_SECRETS_DIR names. Kept encrypted, and never shown again. At most 32, of 64 KiB each and 256 KiB together. */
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
  /** Maximum number of retries after the program fails. Default: 0. */
  retries?: number | undefined;
  /** Delay before the first retry, doubled for each further one. Default: 1. */
  backoff_seconds?: number | undefined;
  /** Exit codes that trigger a retry. Add `timeout` to retry timeouts. Default: any non-zero code. */
  retry_on?: Array<number | "timeout"> | undefined;
  /** Memory that is kept for it, bytes. It may use no more. */
  memory_bytes?: number | undefined;
  /** Reserved CPUs, such as 2 or 0.1. */
  cpus?: number | undefined;
  /** Labels that the node must have (`fsched start --label`). */
  requires?: Array<string> | undefined;
  /** Prefer the node with most of these labels, among those with free capacity. */
  prefers?: Array<string> | undefined;
  /** Prefer the node with the fewest spread runs of this task, among those with free capacity. */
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
  /** Function name; the newest task with a name wins. */
  name: string;
  file_name: string;
  /** SHA-256 of the bytes, in hexadecimal. */
  sha256: string;
  /** Bytes. */
  size: number;
  command: string | null;
  created_at: string;
  /** Name of a tenant; `acme.web` is a part of `acme`. */
  tenant: string;
  entry: string | null;
  /** Variables that each run finds in its environment, shown to whoever may see the task. A name has letters, digits and "_", no digit first, and neither FSCHED_ nor LD_; 32 KiB together. */
  environment: { [key: string]: string };
  /** Names of its secrets. */
  secrets: Array<string>;
  /** So many processes stand ready on each node that ran it lately. */
  warm: number;
  max_running: number | null;
  memory_bytes: number | null;
  /** Reserved CPUs. */
  cpus: number;
  /** Present for a function that was deployed rather than uploaded. */
  deployment?: {
    handler: {
      /** Language runtime. provided: `file` is a Lambda bootstrap. */
      runtime: "python" | "node" | "provided";
      /** Module path in the bundle. */
      file: string;
      /** Name of the function in that module. */
      name: string;
    } | null;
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
    /** Time between SIGTERM and SIGKILL. Default: 2 for deployed functions, 0 for uploads. */
    grace_seconds?: number | undefined;
    /** Whether the function has network access. */
    network?: boolean | undefined;
    /** Serve the handler at a function URL, to callers with a token or to anyone. Default: no URL. */
    url?: "token" | "public" | undefined;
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
  /** Its number among the uploads with this name: NAME@VERSION stands for it as a function name. */
  version: number;
};

export type TaskDetail = {
  /** Id of the task. */
  task_id: string;
  /** Function name; the newest task with a name wins. */
  name: string;
  file_name: string;
  /** SHA-256 of the bytes, in hexadecimal. */
  sha256: string;
  /** Bytes. */
  size: number;
  command: string | null;
  created_at: string;
  /** Name of a tenant; `acme.web` is a part of `acme`. */
  tenant: string;
  entry: string | null;
  /** Variables that each run finds in its environment, shown to whoever may see the task. A name has letters, digits and "_", no digit first, and neither FSCHED_ nor LD_; 32 KiB together. */
  environment: { [key: string]: string };
  /** Names of its secrets. */
  secrets: Array<string>;
  /** So many processes stand ready on each node that ran it lately. */
  warm: number;
  max_running: number | null;
  memory_bytes: number | null;
  /** Reserved CPUs. */
  cpus: number;
  /** Present for a function that was deployed rather than uploaded. */
  deployment?: {
    handler: {
      /** Language runtime. provided: `file` is a Lambda bootstrap. */
      runtime: "python" | "node" | "provided";
      /** Module path in the bundle. */
      file: string;
      /** Name of the function in that module. */
      name: string;
    } | null;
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
    /** Time between SIGTERM and SIGKILL. Default: 2 for deployed functions, 0 for uploads. */
    grace_seconds?: number | undefined;
    /** Whether the function has network access. */
    network?: boolean | undefined;
    /** Serve the handler at a function URL, to callers with a token or to anyone. Default: no URL. */
    url?: "token" | "public" | undefined;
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
  /** Its number among the uploads with this name: NAME@VERSION stands for it as a function name. */
  version: number;
  profiles: Array<Profile>;
  drift: {
    since: string;
    /** Size of the input, handed to the program as its last argument. */
    input_size: number;
    /** Ways of last-level cache. */
    ways: number;
    /** Typical time that was believed before. */
    before_seconds: number;
    after_seconds: number;
    /** What has changed and what to do. */
    message: string;
  } | null;
};

export type TaskLimits = {
  max_running: number | null;
};

export type TaskList = {
  tasks: Array<Task>;
  /** How many there are on all pages. */
  total: number;
  next: string | null;
};

export type Tenant = {
  /** Name of a tenant; `acme.web` is a part of `acme`. */
  name: string;
  /** Where ways are scarce it gets them in the ratio of the weights of those who want some. */
  weight: number;
  limits: TenantLimits;
  /** An absent setting comes from the parent tenant, or else from the options of the master. */
  retention?: {
    /** How many finished runs are kept. */
    runs?: number | undefined;
    /** For how long after they finish. */
    seconds?: number | undefined;
    /** Of their records, logs and return values. */
    bytes?: number | undefined;
  } | undefined;
  /** Its runs that have their place, with those of its parts; so is all that follows. */
  running: number;
  /** That these hold. */
  ways: number;
  queued: number;
  /** Of its uploaded files. */
  stored_bytes: number;
  /** Since there are tenants. */
  ended_runs: number;
  /** Direct invocations. Absent before the first. */
  calls?: number | undefined;
  /** Handler time of direct invocations. */
  call_seconds?: number | undefined;
  /** That those had, ways times seconds. */
  way_seconds: number;
  /** On this day of UTC, with what is held now. */
  way_seconds_today: number;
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
  /** Where ways are scarce it gets them in the ratio of the weights of those who want some. */
  weight?: number | undefined;
  /** An absent setting comes from the parent tenant, or else from the options of the master. */
  retention?: {
    /** How many finished runs are kept. */
    runs?: number | undefined;
    /** For how long after they finish. */
    seconds?: number | undefined;
    /** Of their records, logs and return values. */
    bytes?: number | undefined;
  } | undefined;
  limits?: {
    runs?: number | null | undefined;
    ways?: number | null | undefined;
    way_seconds_per_day?: number | null | undefined;
    queued?: number | null | undefined;
    stored_bytes?: number | null | undefined;
  } | undefined;
};

export type Token = {
  /** Id of a token; it follows from the token and is no secret. */
  id: string;
  /** api: lets people and programs ask; join: lets nodes in. */
  kind: "api" | "join";
  name: string;
  state: "active" | "used_up" | "expired" | "revoked";
  scope: "read" | "submit" | "operate" | "admin" | null;
  tenant: string | null;
  role: "voter" | "worker" | null;
  uses: number | null;
  used: number | null;
  created_at: string;
  /** Who did it. */
  created_by: string;
  expires_at: string | null;
  revoked_at: string | null;
};

export type TokenList = {
  tokens: Array<Token>;
};

export type TokenRequest = {
  /** api: lets people and programs ask; join: lets nodes in. */
  kind: "api" | "join";
  /** For people. */
  name?: string | undefined;
  /** For api: what it may; submit when absent. */
  scope?: "read" | "submit" | "operate" | "admin" | undefined;
  /** For api: whose things alone it may touch; of all when absent. */
  tenant?: string | undefined;
  /** For api: also issue an access key for AWS Lambda clients. */
  aws?: boolean | undefined;
  /** For join: what nodes become by it; voter when absent. */
  role?: "voter" | "worker" | undefined;
  uses?: number | null | undefined;
  ttl_seconds?: number | null | undefined;
};

export type Training = {
  message: string;
  /** Tasks of the cluster whose curves see the cache. */
  tasks: number;
  /** Different points of those curves. */
  points: number;
};

export type Trigger = {
  /** Name of the trigger. */
  name: string;
  /** Name of a tenant; `acme.web` is a part of `acme`. */
  tenant: string;
  /** The function to run: NAME for its newest version, or NAME@VERSION. */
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
  /** The options of its runs. Absent if none are set. */
  options?: {
    priority?: number | undefined;
    retry?: {
      times: number;
      backoff_ms: number;
      exits: Array<number> | null;
      timeouts: boolean;
    } | undefined;
    needs?: {
      /** Memory that is kept for it, bytes. It may use no more. */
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
  /** The function to run: NAME for its newest version, or NAME@VERSION. */
  function_name: string;
  /** amqp[s]://USER:PASSWORD@HOST[:PORT][/VHOST][?heartbeat=SECONDS]. The credentials are sealed and never returned. */
  url: string;
  /** The queue to consume. It must exist. */
  queue: string;
  dead_letter_queue?: string | null | undefined;
  /** Maximum number of messages in progress. */
  prefetch?: number | undefined;
  /** How much slower than with the whole last-level cache the run may be: 1.05 allows 5 %. It gets the fewest ways that surely keep to it, and more while they are free. Where there are too few for all only requests that name it are held to it. */
  max_slowdown?: number | undefined;
  /** Seconds after which the program is killed; default: the function's limit, else the node's. */
  time_limit_seconds?: number | undefined;
  /** Among a tenant's runs, higher priorities start first. */
  priority?: number | undefined;
  /** Maximum number of retries after the program fails. Default: 0. */
  retries?: number | undefined;
  /** Delay before the first retry, doubled for each further one. Default: 1. */
  backoff_seconds?: number | undefined;
  /** Exit codes that trigger a retry. Add `timeout` to retry timeouts. Default: any non-zero code. */
  retry_on?: Array<number | "timeout"> | undefined;
  /** Memory that is kept for it, bytes. It may use no more. */
  memory_bytes?: number | undefined;
  /** Reserved CPUs, such as 2 or 0.1. */
  cpus?: number | undefined;
  /** Labels that the node must have (`fsched start --label`). */
  requires?: Array<string> | undefined;
  /** Prefer the node with most of these labels, among those with free capacity. */
  prefers?: Array<string> | undefined;
  /** Prefer the node with the fewest spread runs of this task, among those with free capacity. */
  spread?: boolean | undefined;
  /** Allow a speculative attempt on another node when the run takes much longer than expected. The first success is the result. Only for programs that are safe to run twice. */
  race?: boolean | undefined;
};

export type Upload = {
  /** The program. Its name may not contain a path. */
  file: Blob;
  /** Function name for POST /submit; default: the file name without its extension. */
  name?: string | undefined;
  /** How POST /submit starts it; default: by the file's extension or #! line. */
  command?: string | undefined;
  /** For an archive (.tar, .tar.gz, .tgz, .zip): the path of the file in it that is started. Each run finds what is in the archive in its working directory. */
  entry?: string | undefined;
  /** Variables that each run finds in its environment, shown to whoever may see the task. A name has letters, digits and "_", no digit first, and neither FSCHED_ nor LD_; 32 KiB together. */
  environment?: { [key: string]: string } | undefined;
  /** Secrets by their names, in base64: files that only the program can read, in the directory that FSCHED_SECRETS_DIR names. Kept encrypted, and never shown again. At most 32, of 64 KiB each and 256 KiB together. */
  secrets?: { [key: string]: string } | undefined;
  /** So many interpreters, with all that the file imports, stand ready for its next runs on each node that ran it lately; for python3 and node. Default: 0. */
  warm?: number | undefined;
  /** So many runs of its function there are at a time at most, in the whole cluster. */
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
    /** Time between SIGTERM and SIGKILL. Default: 2 for deployed functions, 0 for uploads. */
    grace_seconds?: number | undefined;
    /** Whether the function has network access. */
    network?: boolean | undefined;
  } | undefined;
  /** Memory that is kept for it, bytes. It may use no more. */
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

export type Webhook = {
  /** Name of the webhook. */
  name: string;
  /** Where events are posted, by http or https. Nobody is redirected from there. */
  url: string;
  function_name: string | null;
  created_at: string;
  /** Who made it. */
  created_by: string;
  tenant: string | null;
  /** Runs that are over and that it is still to be told of. */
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
  /** Where events are posted, by http or https. Nobody is redirected from there. */
  url: string;
  function_name?: string | null | undefined;
  /** What events are signed by: 24 to 64 bytes in base64. It is never told again. */
  secret: string;
};

export type Worker = {
  /** The libp2p peer id of an Ed25519 key. */
  id: string;
  name: string;
  /** Multiaddrs of the mesh without /p2p, most useful first. */
  addresses: Array<string>;
  /** Whether it may become a voter. */
  may_vote: boolean;
  joined_by: string | null;
  joined_at: string;
  /** worker: never votes, because its join token said so; learner: may vote when there is room. */
  role: "master" | "voter" | "learner" | "worker";
  /** Host or IP of the member's mesh address. */
  host: string;
  alive: boolean;
  /** Whether it gets no new runs and hands leadership over. */
  drained: boolean;
  /** That it carries out, by the tables. */
  runs: number;
  lag: number | null;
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
  /** By what a benchmark can be measured there, the best first. A newer node may have others. */
  profilers: Array<string>;
  /** What its operator must mend. */
  troubles: Array<string>;
  /** What its operator says that it is good for. */
  labels: Array<string>;
  ways: number | null;
  free_ways: number | null;
  /** Reserved for the runs and instances on the node. */
  reserved?: {
    cpus: number;
    memory_bytes: number;
  } | undefined;
  /** Resident instances. One that has cache ways also appears among the `runs` of its LLC domain. */
  instances?: Array<{
    id: string;
    task_id: string | null;
    /** active: has CPU and ways allocated. releasing: is returning them. idle: has none. draining: finishes its calls, then stops. */
    state: "active" | "releasing" | "idle" | "draining";
  }> | undefined;
  /** Last-level caches; empty while nothing is known of the node. */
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
  /** HOST, HOST:PORT or multiaddr of a node that runs and waits, started with a join token of this cluster. */
  host: string;
};

export type Paths = {
  "/": {
    /** Links. */
    get: {
      parameters: {};
      responses: {
        200: {
          content: {
            "application/json": Index;
          };
        };
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500>;
    };
  };
  "/healthz": {
    /** This node's own health. Always answers 200 while the node is up, with or without a master. Strangers are told the `status` only. */
    get: {
      parameters: {};
      responses: {
        200: {
          content: {
            "application/json": HealthAnswer;
          };
        };
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500>;
    };
  };
  "/livez": {
    /** Whether this node answers. Whatever its state is: only a node that does not answer is helped by a restart. */
    get: {
      parameters: {};
      responses: {
        200: {
          content: {
            "application/json": Probe;
          };
        };
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500>;
    };
  };
  "/readyz": {
    /** Whether requests should be sent to this node. It serves, knows a master, and is neither drained nor being stopped. While a master is elected it waits for the next one for a moment, as all requests do. */
    get: {
      parameters: {};
      responses: {
        200: {
          content: {
            "application/json": Probe;
          };
        };
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/whoami": {
    /** Who asks, and what it may do. */
    get: {
      parameters: {};
      responses: {
        200: {
          content: {
            "application/json": Caller;
          };
        };
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500>;
    };
  };
  "/metrics": {
    /** This node's metrics for Prometheus. */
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
    /** This document. */
    get: {
      parameters: {};
      responses: {
        200: {
          content: {
            "application/json": {
              openapi: string;
            };
          };
        };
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
          /** Go on where another page ended, whose `next` this is. */
          cursor?: string | undefined;
        } | undefined;
      };
      responses: {
        200: {
          content: {
            "application/json": TaskList;
          };
        };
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
        200: {
          content: {
            "application/json": TaskDetail;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Delete a task. Its profiles and run times go with it, its file from all disks within two hours. Its runs that are over stay listed. The function name stands for the newest task that is left with it. */
    delete: {
      parameters: {
        path: {
          /** Id of the task. */
          task_id: string;
        };
        query?: {
          /** Cancel its runs that wait or run; without it they keep the task. */
          force?: boolean | undefined;
        } | undefined;
      };
      responses: {
        200: {
          content: {
            "application/json": DeletedTask;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/functions/{name}": {
    /** Look up a function by name. Returns the task that /submit would run. The name is resolved in one tenant: that of the Fsched-Tenant header, else that of the token, else `default`. */
    get: {
      parameters: {
        path: {
          /** NAME for the newest version, or NAME@VERSION. */
          name: string;
        };
      };
      responses: {
        200: {
          content: {
            "application/json": TaskDetail;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/tasks/{task_id}/limits": {
    /** Say how many runs of a function there may be at a time. In the whole cluster, of all versions together, and of those that are uploaded later. Runs beyond that wait, and hold up no others; those that run go on. */
    put: {
      parameters: {
        path: {
          /** Id of the task. */
          task_id: string;
        };
      };
      requestBody: {
        content: {
          "application/json": TaskLimits;
        };
      };
      responses: {
        200: {
          content: {
            "application/json": Task;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/controller/task/run": {
    /** Run a task and wait for its result. Runs a task that was benchmarked, or whose runs have told what cache it needs; another only if it is asked for with `unmeasured` (or by /submit, which always runs). With the header `Prefer: respond-async, wait=SECONDS` a run that takes longer is answered with 202 and its id. A request that is repeated with the same Idempotency-Key header gets the same run. A program that fails is a result too: see `state`, `exit_status` and `error`. */
    post: {
      parameters: {
        header?: {
          /** Any text of your own for this request, such as a UUID. Sent again with the same one it is not carried out twice, and gets the answer of the first time. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: {
        content: {
          "application/json": RunRequest;
        };
      };
      responses: {
        200: {
          content: {
            "application/json": RunAnswer;
          };
        };
        202: {
          content: {
            "application/json": AcceptedRun;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 422 | 429 | 500 | 503>;
    };
  };
  "/controller/task/benchmark": {
    /** Benchmark a task. Measures the task with as many way counts as it takes to know its curve, which makes it ready for execution. Where one execution tells the whole curve, one more at half the input size makes a second profile. GET /runs?task_id= shows how far it is; a client that hangs up cancels it. With an Idempotency-Key and `Prefer: respond-async, wait=SECONDS`, a slow benchmark returns 202; repeat the request to poll it. */
    post: {
      parameters: {
        header?: {
          /** Any text of your own for this request, such as a UUID. Sent again with the same one it is not carried out twice, and gets the answer of the first time. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: {
        content: {
          "application/json": BenchmarkRequest;
        };
      };
      responses: {
        200: {
          content: {
            "application/json": Benchmark;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 422 | 429 | 500 | 503>;
    };
  };
  "/submit": {
    /** Submit a function. Runs the newest task with this function name, or the one that NAME@VERSION stands for. Answers once the run is committed, or, with `wait`, when it has ended. A request that is repeated with the same Idempotency-Key header gets the same run. */
    post: {
      parameters: {
        query?: {
          /** Seconds to wait for the end of the run before answering. Behind a proxy, 202 may come earlier. */
          wait?: number | undefined;
        } | undefined;
        header?: {
          /** Any text of your own for this request, such as a UUID. Sent again with the same one it is not carried out twice, and gets the answer of the first time. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: {
        content: {
          "application/json": Submission;
        };
      };
      responses: {
        200: {
          content: {
            "application/json": RunDetail;
          };
        };
        202: {
          content: {
            "application/json": AcceptedRun;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 422 | 429 | 500 | 503>;
    };
  };
  "/runs/batch": {
    /** Submit many runs. As many requests to /submit would, in one. After a run that is refused because the queue is full, those that follow it are refused as well. A request that is repeated with the same Idempotency-Key header gets the same runs. */
    post: {
      parameters: {
        header?: {
          /** Any text of your own for this request, such as a UUID. Sent again with the same one it is not carried out twice, and gets the answer of the first time. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: {
        content: {
          "application/json": Batch;
        };
      };
      responses: {
        202: {
          content: {
            "application/json": BatchAnswer;
          };
        };
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/functions": {
    /** Deploy a function. Deploys code that was uploaded with POST /files: detects the handler, installs the dependencies and commits a new version. Fields override fsched.json. A failed build returns 422 with the output of the installer and leaves the previous version live. With an Idempotency-Key and `Prefer: respond-async, wait=SECONDS`, a slow deployment returns 202; repeat the request to poll it. */
    post: {
      parameters: {
        header?: {
          /** Any text of your own for this request, such as a UUID. Sent again with the same one it is not carried out twice, and gets the answer of the first time. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: {
        content: {
          "application/json": DeployRequest;
        };
      };
      responses: {
        200: {
          content: {
            "application/json": Deployment;
          };
        };
        202: {
          content: {
            "application/json": DeployProgress;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 422 | 429 | 500 | 503 | 507>;
    };
  };
  "/functions/{name}/invoke": {
    /** Invoke a handler. Calls the handler with the body as its event, and responds with its return value. By default the call goes directly to a resident instance and executes at most once; after 429 or 503 it has not started. It is a durable run instead, which executes at least once, with `durable=true`, an Idempotency-Key, `max_slowdown`, `time_limit_seconds` or `Prefer: respond-async, wait=SECONDS`. With that preference a slow run returns 202. Use POST /submit for input files, retries and plain programs. */
    post: {
      parameters: {
        path: {
          /** NAME or NAME@VERSION. */
          name: string;
        };
        query?: {
          /** Execute the call as a durable run. */
          durable?: boolean | undefined;
          /** Return the header fsched-log-tail with a direct call. */
          logs?: boolean | undefined;
          /** How much slower than with the whole last-level cache the run may be: 1.05 allows 5 %. It gets the fewest ways that surely keep to it, and more while they are free. Where there are too few for all only requests that name it are held to it. */
          max_slowdown?: number | undefined;
          /** Seconds after which the program is killed; default: the function's limit, else the node's. */
          time_limit_seconds?: number | undefined;
        } | undefined;
        header?: {
          /** Any text of your own for this request, such as a UUID. Sent again with the same one it is not carried out twice, and gets the answer of the first time. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: {
        content: {
          "application/json": FunctionEvent;
        };
      };
      responses: {
        200: {
          content: {
            "application/json": ReturnValue;
          };
        };
        202: {
          content: {
            "application/json": AcceptedRun;
          };
        };
        422: {
          content: {
            "application/json": InvokeFailure;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/functions/{name}/stats": {
    /** Get a function's call statistics and instances. */
    get: {
      parameters: {
        path: {
          /** NAME or NAME@VERSION. */
          name: string;
        };
      };
      responses: {
        200: {
          content: {
            "application/json": FunctionStats;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/functions/{name}/logs": {
    /** Get a function's recent logs. */
    get: {
      parameters: {
        path: {
          /** NAME or NAME@VERSION. */
          name: string;
        };
        query?: {
          /** The cursor of an earlier response. */
          cursor?: string | undefined;
          /** Only the call with this id or id prefix. */
          request_id?: string | undefined;
        } | undefined;
      };
      responses: {
        200: {
          content: {
            "application/json": FunctionLog;
          };
        };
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
          /** At most this many; 100 when absent. */
          limit?: number | undefined;
          /** Go on where another page ended, whose `next` this is. */
          cursor?: string | undefined;
        } | undefined;
      };
      responses: {
        200: {
          content: {
            "application/json": RunList;
          };
        };
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/runs/{run_id}": {
    /** Show a run. */
    get: {
      parameters: {
        path: {
          /** Id of the run. */
          run_id: string;
        };
      };
      responses: {
        200: {
          content: {
            "application/json": RunDetail;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Cancel a run. A run that waits is taken from the queue; one that runs is killed. */
    delete: {
      parameters: {
        path: {
          /** Id of the run. */
          run_id: string;
        };
      };
      responses: {
        200: {
          content: {
            "application/json": RunDetail;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/runs/{run_id}/output": {
    /** The output of a run. The bytes of one stream so far; with follow=true also those to come, until the run is over. The header Fsched-Truncated marks the output of a finished run that exceeded the limit. With `Accept: application/x-ndjson` the response is JSON lines of type `data`, `heartbeat` and `end`, which a proxy does not time out. */
    get: {
      parameters: {
        path: {
          /** Id of the run. */
          run_id: string;
        };
        query?: {
          /** stdout when absent. */
          stream?: "stdout" | "stderr" | undefined;
          /** Go on until the run is over. */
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
          /** Any text of your own for this request, such as a UUID. Sent again with the same one it is not carried out twice, and gets the answer of the first time. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: {
        content: {
          "application/json": CancelRequest;
        };
      };
      responses: {
        200: {
          content: {
            "application/json": CancelAnswer;
          };
        };
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/arrays": {
    /** Submit an array. Accepts all items or none, however full the queue is. The error for an invalid item starts with "item INDEX:", counted from 0. */
    post: {
      parameters: {
        header?: {
          /** Any text of your own for this request, such as a UUID. Sent again with the same one it is not carried out twice, and gets the answer of the first time. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: {
        content: {
          "application/json": ArrayRequest;
        };
      };
      responses: {
        202: {
          content: {
            "application/json": ArrayStatus;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 422 | 429 | 500 | 503>;
    };
    /** List arrays. */
    get: {
      parameters: {
        query?: {
          /** At most this many; 100 when absent. */
          limit?: number | undefined;
          /** Go on where another page ended, whose `next` this is. */
          cursor?: string | undefined;
        } | undefined;
      };
      responses: {
        200: {
          content: {
            "application/json": ArrayList;
          };
        };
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
          /** Any text of your own for this request, such as a UUID. Sent again with the same one it is not carried out twice, and gets the answer of the first time. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: {
        content: {
          "application/json": ArrayUpload;
        };
      };
      responses: {
        202: {
          content: {
            "application/json": ArrayStatus;
          };
        };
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
          /** At most this many; 100 when absent. */
          limit?: number | undefined;
          state?: "pending" | "queued" | "running" | "succeeded" | "failed" | "timed_out" | "cancelled" | "lost" | undefined;
        } | undefined;
      };
      responses: {
        200: {
          content: {
            "application/json": ArrayItemPage;
          };
        };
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
        202: {
          content: {
            "application/json": ArrayStatus;
          };
        };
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
          /** Any text of your own for this request, such as a UUID. Sent again with the same one it is not carried out twice, and gets the answer of the first time. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: {
        content: {
          "application/json": ArrayRetryRequest;
        };
      };
      responses: {
        202: {
          content: {
            "application/json": ArrayRetry;
          };
        };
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
        200: {
          content: {
            "application/json": ArrayStatus;
          };
        };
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
        200: {
          content: {
            "application/json": ArrayStatus;
          };
        };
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
          /** At most this many; 100 when absent. */
          limit?: number | undefined;
          state?: "pending" | "queued" | "running" | "succeeded" | "failed" | "timed_out" | "cancelled" | "lost" | undefined;
        } | undefined;
      };
      responses: {
        200: {
          content: {
            "application/json": ArrayResultPage;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/files": {
    /** List uploaded files. */
    get: {
      parameters: {};
      responses: {
        200: {
          content: {
            "application/json": UploadedFileList;
          };
        };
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
        200: {
          content: {
            "application/json": UploadedFile;
          };
        };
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
        200: {
          content: {
            "application/json": Message;
          };
        };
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
        200: {
          content: {
            "application/json": ReturnValue;
          };
        };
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
        200: {
          content: {
            "application/json": Message;
          };
        };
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
          /** stdout when absent. */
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
    /** Follow what happens. Every node tells the same events with the same ids, also while there is no master. A stream that broke goes on at any node after the id in the header Last-Event-ID, or in `after`; browsers send the header by themselves, so it counts more. A node that has not come so far yet waits; one that no longer has all of them tells `events-missed` first. One that was removed from the cluster tells `events-ended`, and ends the stream. */
    get: {
      parameters: {
        query?: {
          /** Only events after this id; 0: all that the node still has. When absent those from now on. */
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
        200: {
          content: {
            "application/json": ScheduleList;
          };
        };
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Have a function run by the clock. Each time that is due gets one run, as /submit would make it. The same request again is answered with the schedule that there is; to change one, delete it first. */
    post: {
      parameters: {
        header?: {
          /** Any text of your own for this request, such as a UUID. Sent again with the same one it is not carried out twice, and gets the answer of the first time. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: {
        content: {
          "application/json": ScheduleRequest;
        };
      };
      responses: {
        201: {
          content: {
            "application/json": Schedule;
          };
        };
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
        200: {
          content: {
            "application/json": Schedule;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Delete a schedule. Runs that it made stay, and go on. */
    delete: {
      parameters: {
        path: {
          /** Name of the schedule. */
          name: string;
        };
      };
      responses: {
        200: {
          content: {
            "application/json": Schedule;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/schedules/{name}/pause": {
    /** Pause a schedule, or let it go on. */
    post: {
      parameters: {
        path: {
          /** Name of the schedule. */
          name: string;
        };
        header?: {
          /** Any text of your own for this request, such as a UUID. Sent again with the same one it is not carried out twice, and gets the answer of the first time. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: {
        content: {
          "application/json": SchedulePause;
        };
      };
      responses: {
        200: {
          content: {
            "application/json": Schedule;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/webhooks": {
    /** List the webhooks. */
    get: {
      parameters: {};
      responses: {
        200: {
          content: {
            "application/json": WebhookList;
          };
        };
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Have runs that are over told to a URL. Each is posted as JSON at least once: {"type": "run.succeeded", "timestamp", "data"}, where data is what GET /runs tells of the run. It is signed as Standard Webhooks has it, and tried for 24 hours until it is answered with 2xx. With the Fsched-Tenant header it receives the runs of that tenant and its sub-tenants; without it, those of all tenants. `function_name` selects one function of that tenant, or of `default` without the header. */
    post: {
      parameters: {};
      requestBody: {
        content: {
          "application/json": WebhookRequest;
        };
      };
      responses: {
        201: {
          content: {
            "application/json": Webhook;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/webhooks/{name}": {
    /** Delete a webhook. What it was not told yet it never is. */
    delete: {
      parameters: {
        path: {
          /** Name of the webhook. */
          name: string;
        };
      };
      responses: {
        200: {
          content: {
            "application/json": Webhook;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/triggers": {
    /** List queue triggers. */
    get: {
      parameters: {};
      responses: {
        200: {
          content: {
            "application/json": TriggerList;
          };
        };
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Run a function for each message in a RabbitMQ queue. The master first connects to the broker, and responds with 422 if the login fails or the queue does not exist. Repeating the request with other credentials replaces them. */
    post: {
      parameters: {};
      requestBody: {
        content: {
          "application/json": TriggerRequest;
        };
      };
      responses: {
        201: {
          content: {
            "application/json": Trigger;
          };
        };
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
        200: {
          content: {
            "application/json": Trigger;
          };
        };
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
        200: {
          content: {
            "application/json": Trigger;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/cluster/worker/add": {
    /** Invite a node into the cluster. Whatever else than a node with the same join token is at the address, or nothing, gets one answer: 500. */
    post: {
      parameters: {};
      requestBody: {
        content: {
          "application/json": WorkerRequest;
        };
      };
      responses: {
        200: {
          content: {
            "application/json": Message;
          };
        };
      } & Refusals<400 | 401 | 403 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/cluster/workers": {
    /** List the workers. */
    get: {
      parameters: {};
      responses: {
        200: {
          content: {
            "application/json": WorkerList;
          };
        };
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/cluster/worker/list": {
    /** System information of the workers by id. */
    get: {
      parameters: {};
      responses: {
        200: {
          content: {
            "application/json": WorkerMap;
          };
        };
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
        200: {
          content: {
            "application/json": RemovedWorker;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/cluster/workers/{id}/drain": {
    /** Give a member no new runs, or again some. */
    post: {
      parameters: {
        path: {
          /** Id of the worker, as GET /cluster/workers lists it. */
          id: string;
        };
        header?: {
          /** Any text of your own for this request, such as a UUID. Sent again with the same one it is not carried out twice, and gets the answer of the first time. */
          "Idempotency-Key"?: string | undefined;
        } | undefined;
      };
      requestBody: {
        content: {
          "application/json": DrainRequest;
        };
      };
      responses: {
        200: {
          content: {
            "application/json": Drained;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/cluster/workers/{id}/log-level": {
    /** Have a member write more or less into its log. */
    put: {
      parameters: {
        path: {
          /** Id of the worker, as GET /cluster/workers lists it. */
          id: string;
        };
      };
      requestBody: {
        content: {
          "application/json": LogLevelRequest;
        };
      };
      responses: {
        200: {
          content: {
            "application/json": ChangedLogLevel;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/cluster": {
    /** Show the cluster. */
    get: {
      parameters: {};
      responses: {
        200: {
          content: {
            "application/json": Cluster;
          };
        };
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/cluster/backup": {
    /** Back up the cluster. All tables as they are now and the files that they name, for `fsched restore`. Secrets are sealed in it, everything else can be read. An answer that breaks off is no backup. */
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
    /** Have the master hand over to another voter. */
    post: {
      parameters: {};
      requestBody: {
        content: {
          "application/json": HandoverRequest;
        };
      };
      responses: {
        202: {
          content: {
            "application/json": Handover;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/scheduler/generosity": {
    /** Show the generosity. */
    get: {
      parameters: {};
      responses: {
        200: {
          content: {
            "application/json": Generosity;
          };
        };
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/predictor/model": {
    /** Show the predictor in use. Its version and scores, the versions that can be selected, and which node holds which. */
    get: {
      parameters: {};
      responses: {
        200: {
          content: {
            "application/json": Model;
          };
        };
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/predictor/model/select": {
    /** Go back or forth to a version of the model. */
    post: {
      parameters: {};
      requestBody: {
        content: {
          "application/json": ModelChoice;
        };
      };
      responses: {
        200: {
          content: {
            "application/json": ChosenModel;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/predictor/model/train": {
    /** Train the model on what was measured. Answers when the training has begun. What comes of it replaces the current version only if it is better on tasks that were held out. */
    post: {
      parameters: {};
      responses: {
        202: {
          content: {
            "application/json": Training;
          };
        };
      } & Refusals<400 | 401 | 403 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/predictor/explain": {
    /** Explain how many ways a run would get. The measured points, the predicted curve with its band, and the choice; with format=svg as a picture (image/svg+xml). */
    get: {
      parameters: {
        query: {
          /** Id of the task. */
          task_id?: string | undefined;
          /** Name of a function, in place of task_id: its newest task, or that of NAME@VERSION. */
          function?: string | undefined;
          /** Size of the input, handed to the program as its last argument. */
          input_size: number;
          /** How much slower than with the whole last-level cache the run may be: 1.05 allows 5 %. It gets the fewest ways that surely keep to it, and more while they are free. Where there are too few for all only requests that name it are held to it. */
          max_slowdown?: number | undefined;
          /** json when absent. */
          format?: "json" | "svg" | undefined;
        };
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
    /** List the tenants, with what they may have and have. */
    get: {
      parameters: {};
      responses: {
        200: {
          content: {
            "application/json": TenantList;
          };
        };
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/tenants/{name}": {
    /** Make a tenant, or say anew what it may have. */
    put: {
      parameters: {
        path: {
          /** Name of a tenant; `acme.web` is a part of `acme`. */
          name: string;
        };
      };
      requestBody: {
        content: {
          "application/json": TenantRequest;
        };
      };
      responses: {
        200: {
          content: {
            "application/json": Tenant;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Delete a tenant that has nothing any more. */
    delete: {
      parameters: {
        path: {
          /** Name of a tenant; `acme.web` is a part of `acme`. */
          name: string;
        };
      };
      responses: {
        200: {
          content: {
            "application/json": Message;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/tokens": {
    /** List the tokens. */
    get: {
      parameters: {};
      responses: {
        200: {
          content: {
            "application/json": TokenList;
          };
        };
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
    /** Make a token. Not to be repeated: who lost the answer makes another one, and revokes this one. */
    post: {
      parameters: {};
      requestBody: {
        content: {
          "application/json": TokenRequest;
        };
      };
      responses: {
        201: {
          content: {
            "application/json": NewToken;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/tokens/{id}/rotate": {
    /** Put another token in the place of one. It has the same properties and holds as long from now on; the old one is revoked at once. */
    post: {
      parameters: {
        path: {
          /** Id of a token; it follows from the token and is no secret. */
          id: string;
        };
      };
      responses: {
        201: {
          content: {
            "application/json": NewToken;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/tokens/{id}": {
    /** Revoke a token. No node takes it any more as soon as this is answered. */
    delete: {
      parameters: {
        path: {
          /** Id of a token; it follows from the token and is no secret. */
          id: string;
        };
      };
      responses: {
        200: {
          content: {
            "application/json": Token;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/audit": {
    /** Who did what. What was done that needs the scope operate or admin; each is recorded before it is done. The latest 10000 are kept. */
    get: {
      parameters: {
        query?: {
          /** At most this many; 100 when absent. */
          limit?: number | undefined;
          /** Go on where another page ended, whose `next` this is. */
          cursor?: string | undefined;
          since?: string | undefined;
        } | undefined;
      };
      responses: {
        200: {
          content: {
            "application/json": AuditTrail;
          };
        };
      } & Refusals<400 | 401 | 403 | 413 | 415 | 429 | 500 | 503>;
    };
  };
  "/controller/task/new": {
    /** Upload a task. Streams a task file to the cluster. Answers once a majority of the voters has it on disk. */
    post: {
      parameters: {};
      requestBody: {
        content: {
          "multipart/form-data": Upload;
        };
      };
      responses: {
        200: {
          content: {
            "application/json": NewTask;
          };
        };
      } & Refusals<400 | 401 | 403 | 404 | 409 | 413 | 415 | 429 | 500 | 503 | 507>;
    };
  };
};
