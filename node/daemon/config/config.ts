import { hostname } from 'node:os';
import { isAbsolute, join } from 'node:path';
import { DEFAULT_ACME_DIRECTORY } from '../../../protocols/schema/certificate.ts';
import type { LogLevel } from '../../../protocols/schema/fields.ts';
import { DEFAULT_MESH_PORT } from '../../base/net/addresses.ts';
import type { ReserveSize } from '../../base/os/disk-reserve.ts';
import { homeDirectory } from '../../base/os/home.ts';
import { machineMemoryBytes } from '../../base/os/machine.ts';
import type { UidRange } from '../../base/os/uid-range.ts';
import type { BuildNetwork } from '../../code/environments/proxy/build-network.ts';

/** A node's configuration. `load.ts` gathers, validates and freezes it. */
export interface NodeConfig {
  /** The node's display name. @default the host's name */
  readonly name: string;
  /** The directory for all of this node's persistent state. @default $XDG_STATE_HOME/fsched */
  readonly dataDir: string;
  /** Multiaddrs to listen on for the mesh; port 0 means any free port. @default [/ip4/127.0.0.1/tcp/8300] */
  readonly listen: readonly string[];
  /** Multiaddrs that are advertised to other nodes. Empty means the listen addresses. @default [] */
  readonly announce: readonly string[];
  /** The address on which the REST API listens. @default 127.0.0.1:8200 */
  readonly rest: { readonly host: string; readonly port: number };
  /** The address on which function URLs are served. Null disables that listener. @default null */
  readonly functionUrls: NodeConfig['rest'] | null;
  /** Function URLs have the host name NAME.DOMAIN or NAME.TENANT.DOMAIN. @default localhost */
  readonly functionDomain: string;
  /** The origin at which a reverse proxy serves `functionDomain`, for printed URLs. @default null */
  readonly functionPublicUrl: string | null;
  /**
   * Members to join through (HOST:PORT or multiaddr), or methods of discovering members (see `Discovery`). @default []
   */
  readonly join: readonly string[];
  /** Whether the node advertises itself on the LAN by multicast DNS. @default false */
  readonly mdns: boolean;
  /** Networks (CIDR) that the node may dial although `DialRules` would forbid them. @default [] */
  readonly allowDial: readonly string[];
  /** Private hosts that dependency builds and image pulls may reach: see `RegistryPolicy`. @default [] */
  readonly allowRegistry: readonly string[];
  /** Labels that runs can require or prefer. @default [] */
  readonly label: readonly string[];
  /** File that holds the join token. @default DATA-DIR/join-token */
  readonly tokenFile: string | null;
  /** The lifetime of a new cluster's first join token, in ms. Null means until it is revoked. @default 24 h */
  readonly foundingTokenTtl: number | null;
  /** The file with this node's own API token. Null means DATA-DIR/api-token, which the node creates. @default null */
  readonly apiTokenFile: string | null;
  /** The PEM certificate chain for REST, reloaded on SIGHUP. Null serves plain HTTP. @default null */
  readonly tlsCert: string | null;
  /** Private key of `tlsCert`. @default null */
  readonly tlsKey: string | null;
  /** Whether the node serves ports 443 and 80, with certificates by ACME. @default false */
  readonly https: boolean;
  /** The address of those ports. Null means all addresses. @default null */
  readonly httpsListen: string | null;
  /** The URL of the certificate authority's ACME directory. @default that of Let's Encrypt */
  readonly acmeDirectory: string;
  /** The host name under which port 443 serves the API. @default null */
  readonly apiDomain: string | null;
  /** Host names that REST accepts besides IP addresses and localhost, such as a reverse proxy's. @default [] */
  readonly allowedHost: readonly string[];
  /** Networks (CIDR) or addresses of the reverse proxies whose forwarded headers count. @default [] */
  readonly trustedProxy: readonly string[];
  /** Whether REST may listen beyond loopback without TLS or a trusted proxy. @default false */
  readonly allowPlainHttp: boolean;
  /**
   * The read timeout of a reverse proxy, in ms. `auto` assumes nginx's default for HTTP/1.0 requests, and null means
   * no timeout. @default auto
   */
  readonly proxyTimeout: number | 'auto' | null;
  /** REST requests per second for each caller. Null means unlimited. @default 200 */
  readonly rateLimit: number | null;
  /**
   * The number of gateway processes, which serve HTTP and direct calls. `auto` starts one, and more under load. With 0,
   * the daemon does their work. @default auto
   */
  readonly gateways: number | 'auto';
  /** How LLC partitions are enforced. @default auto */
  readonly llc: 'auto' | 'resctrl' | 'emulated' | 'unenforced';
  /** Overrides the detected cache geometry. @default null */
  readonly llcGeometry: { readonly ways: number; readonly wayBytes: number } | null;
  /**
   * The memory bandwidth limit of the shared cache partition in percent, if the hardware supports one. Null means no
   * limit. @default null
   */
  readonly poolBandwidth: number | null;
  /** Whether heavy best-effort runs in cache partitions are throttled. @default false */
  readonly runBandwidth: boolean;
  /** One socket's peak memory traffic in bytes per second. Null pauses no run for its traffic. @default auto */
  readonly memoryBandwidth: number | 'auto' | null;
  readonly cacheTimeSharing: boolean;
  /** Whether live work is sampled, to predict its cache need. @default true */
  readonly observe: boolean;
  /** Whether this node, as master, benchmarks observed input sizes while the cluster is idle. @default off */
  readonly backgroundProfiling: 'off' | 'idle';
  /** The maximum number of voters. It must be odd. @default 5 */
  readonly voters: number;
  /** How long a voter may be unresponsive before another member replaces it, in ms. Null: never. @default 300000 */
  readonly replaceVoterAfter: number | null;
  /** How long this node serves calls without contact with a master, in ms. Null: no limit. @default null */
  readonly serveStaleFor: number | null;
  /** The same for calls with fsched credentials, which may have been revoked. Null: no limit. @default 30000 */
  readonly trustTokensFor: number | null;
  /** The maximum size of a task file, in bytes. @default 268435456 */
  readonly maxUploadBytes: number;
  /** Largest input file, output file or dependency environment, in bytes. @default 4 GiB */
  readonly maxFileBytes: number;
  /** Disk space for unpacked code and dependencies, in bytes. @default 10 GiB */
  readonly bundleCacheBytes: number;
  /** Where blobs are stored: `quorum` or s3://BUCKET/PREFIX. Null adopts the cluster's setting. @default null */
  readonly blobStore: string | null;
  /** The S3 endpoint. Null uses the AWS SDK's default. @default AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL */
  readonly blobStoreEndpoint: string | null;
  /**
   * The S3 region. Null uses the AWS profile's region, or else us-east-1. @default AWS_REGION or AWS_DEFAULT_REGION
   */
  readonly blobStoreRegion: string | null;
  /** Disk space for cached blobs while the cluster uses a bucket, in bytes. @default 10 GiB */
  readonly blobCacheBytes: number;
  /** Whether this node builds the dependencies of functions. @default true */
  readonly builds: boolean;
  /** The network that builds can reach. `auto` uses the proxy, unless the node has no sandbox. @default auto */
  readonly buildNetwork: BuildNetwork;
  /** Time limit of each step of a dependency build. @default 900000 */
  readonly buildTimeLimitMs: number;
  /** The maximum number of queued runs. @default 1024 */
  readonly queueLimit: number;
  /** The number of finished runs that are retained per tenant. Null means DEFAULT_KEPT_RUNS. @default null */
  readonly keepRuns: number | null;
  /** The maximum age of finished runs, in ms. Null means no age limit. @default null */
  readonly keepRunsFor: number | null;
  /** The size limit per tenant for the records, logs and values of finished runs. Null: no limit. @default 10 GiB */
  readonly keepRunsBytes: number | null;
  /** How long this node keeps the logs and statistics of direct calls, in ms. @default 7 days */
  readonly keepLogsFor: number;
  /** The size limit per tenant for call logs and statistics on this node. @default 256 MiB */
  readonly keepLogsBytes: number;
  /** The number of finished runs in memory. Older ones are archived on disk. @default 2000 */
  readonly runsInMemory: number;
  /** The default time limit of a run, in ms. @default 60000 */
  readonly timeLimitMs: number;
  /** How long a stopping node waits for its runs, in ms. @default 30000 */
  readonly drainTimeout: number;
  /** The maximum retained size of each output stream of a run. @default 1048576 */
  readonly outputLimitBytes: number;
  /** The user as which all programs run. @default a separate user per run if the node is root, else the node's user */
  readonly runAs: string | null;
  /** The uids that are allocated to runs if the node runs as root. @default see `chooseDefaultRange` */
  readonly runUids: UidRange | null;
  /** Whether programs run in a sandbox. `auto` uses one if it works on this machine. @default auto */
  readonly sandbox: 'auto' | 'on' | 'off';
  /** Whether programs in the sandbox reach the network. @default false */
  readonly sandboxNetwork: boolean;
  /** Whether functions that request network access get it. `sandboxNetwork` implies it. @default false */
  readonly allowNetwork: boolean;
  /** The tenants besides `default` that get this node's network and registry credentials, or `*`. @default [] */
  readonly shareWith: readonly string[];
  /**
   * A run's memory limit in bytes. If null, a run can exhaust the memory that the node and other runs need. @default
   * 80 % of the machine's memory
   */
  readonly memoryLimit: number | null;
  /** A run's CPU time limit, in CPUs. Only cgroups can enforce it. @default null */
  readonly cpuLimit: number | null;
  /** A run's limit on processes and threads. The default fits a thread pool on a large machine. @default 512 */
  readonly processLimit: number | null;
  /** The open-file limit of each process of a run. The default is the usual soft limit. @default 1024 */
  readonly openFileLimit: number | null;
  /** A run's disk usage limit in bytes, which also limits the size of each file. @default 1073741824 */
  readonly diskLimit: number | null;
  /** A run's limit on files and directories. The default is typical of a 1 GiB file system. @default 65536 */
  readonly fileLimit: number | null;
  /**
   * Disk space reserved for the Raft log. With less free space, the node accepts no runs or uploads. @default 5 % of
   * the file system, at least 64 MiB
   */
  readonly diskReserve: ReserveSize;
  /**
   * The parent of the run directories if programs run as another user without a sandbox. @default /var/lib/fsched/…
   */
  readonly workDir: string | null;
  /** The interval between the master's heartbeats. @default 100 */
  readonly heartbeatMs: number;
  /** Shortest election timeout; the longest is twice that. @default 600 */
  readonly electionTimeoutMs: number;
  /** The number of log entries between snapshots. @default 10000 */
  readonly compactAfter: number;
  /** The minimum level of log lines to write. @default info */
  readonly logLevel: LogLevel;
  /** The collector for traces. Null disables tracing. @default OTEL_EXPORTER_OTLP_ENDPOINT */
  readonly otlpEndpoint: string | null;
  /** The collector of function logs; null: they are not exported. @default OTEL_EXPORTER_OTLP_LOGS_ENDPOINT */
  readonly otlpLogsEndpoint: string | null;
  /** `auto` means `pretty` if standard error is a terminal, and otherwise `json`. @default auto */
  readonly logFormat: 'auto' | 'pretty' | 'json';
}

/** Seven voters tolerate three failures. More would slow every write for little gain. */
export const MAX_VOTERS = 7;

/** The machine properties that defaults depend on. */
export interface Host {
  readonly name: string;
  readonly homeDirectory: string;
  readonly memoryBytes: number;
}

export type Environment = Readonly<Record<string, string | undefined>>;

export const readHost = (): Host => ({
  name: hostname(),
  homeDirectory: homeDirectory(),
  memoryBytes: machineMemoryBytes(),
});

/** `$XDG_STATE_HOME/fsched`; the XDG specification ignores a relative path and falls back on ~/.local/state. */
export function defaultDataDir(environment: Environment, { homeDirectory }: Host): string {
  const given = environment.XDG_STATE_HOME;
  const state = given !== undefined && isAbsolute(given) ? given : join(homeDirectory, '.local', 'state');
  return join(state, 'fsched');
}

/** The trace endpoint from OpenTelemetry's standard variables, or null if none is set. */
function otlpEndpointOf(environment: Environment): string | null {
  const { OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: ofTraces, OTEL_EXPORTER_OTLP_ENDPOINT: ofAll } = environment;
  return environment.OTEL_SDK_DISABLED === 'true' ? null : ofTraces || ofAll || null;
}

/**
 * Returns the OTLP endpoint for function logs, or null. These logs can be sensitive, so the general OTLP endpoint is
 * used only if OTEL_LOGS_EXPORTER is `otlp`.
 */
function otlpLogsEndpointOf(environment: Environment): string | null {
  const { OTEL_EXPORTER_OTLP_LOGS_ENDPOINT: ofLogs, OTEL_EXPORTER_OTLP_ENDPOINT: ofAll } = environment;
  const exporter = environment.OTEL_LOGS_EXPORTER;
  if (environment.OTEL_SDK_DISABLED === 'true' || exporter === 'none') return null;
  return ofLogs || (exporter === 'otlp' && ofAll) || null;
}

/** The defaults that do not depend on the machine. */
export const FIXED_DEFAULTS = {
  listen: [`/ip4/127.0.0.1/tcp/${DEFAULT_MESH_PORT}`],
  announce: [],
  rest: { host: '127.0.0.1', port: 8200 },
  functionUrls: null,
  functionDomain: 'localhost',
  functionPublicUrl: null,
  join: [],
  mdns: false,
  allowDial: [],
  allowRegistry: [],
  label: [],
  tokenFile: null,
  foundingTokenTtl: 24 * 3_600_000,
  apiTokenFile: null,
  tlsCert: null,
  tlsKey: null,
  https: false,
  httpsListen: null,
  acmeDirectory: DEFAULT_ACME_DIRECTORY,
  apiDomain: null,
  allowedHost: [],
  trustedProxy: [],
  allowPlainHttp: false,
  proxyTimeout: 'auto',
  rateLimit: 200,
  gateways: 'auto',
  llc: 'auto',
  llcGeometry: null,
  poolBandwidth: null,
  runBandwidth: false,
  memoryBandwidth: 'auto',
  cacheTimeSharing: true,
  observe: true,
  backgroundProfiling: 'off',
  voters: 5,
  replaceVoterAfter: 300_000,
  serveStaleFor: null,
  trustTokensFor: 30_000,
  maxUploadBytes: 256 * 1024 * 1024,
  maxFileBytes: 4 * 1024 ** 3,
  bundleCacheBytes: 10 * 1024 ** 3,
  blobStore: null,
  blobCacheBytes: 10 * 1024 ** 3,
  builds: true,
  buildNetwork: 'auto',
  buildTimeLimitMs: 900_000,
  queueLimit: 1024,
  keepRuns: null,
  keepRunsFor: null,
  keepRunsBytes: 10 * 1024 ** 3,
  keepLogsFor: 7 * 86_400_000,
  keepLogsBytes: 256 * 1024 ** 2,
  runsInMemory: 2000,
  timeLimitMs: 60_000,
  drainTimeout: 30_000,
  outputLimitBytes: 1024 * 1024,
  runAs: null,
  runUids: null,
  sandbox: 'auto',
  sandboxNetwork: false,
  allowNetwork: false,
  shareWith: [],
  cpuLimit: null,
  processLimit: 512,
  openFileLimit: 1024,
  diskLimit: 1024 ** 3,
  fileLimit: 65_536,
  diskReserve: { share: 0.05, bytes: 64 * 1024 ** 2 },
  workDir: null,
  heartbeatMs: 100,
  electionTimeoutMs: 600,
  compactAfter: 10_000,
  logLevel: 'info',
  logFormat: 'auto',
} as const satisfies Partial<NodeConfig>;

/** The default of every option on this machine. */
export const defaultsOf = (environment: Environment, host: Host): NodeConfig => ({
  otlpEndpoint: otlpEndpointOf(environment),
  otlpLogsEndpoint: otlpLogsEndpointOf(environment),
  blobStoreEndpoint: environment.AWS_ENDPOINT_URL_S3 || environment.AWS_ENDPOINT_URL || null,
  blobStoreRegion: environment.AWS_REGION || environment.AWS_DEFAULT_REGION || null,
  ...FIXED_DEFAULTS,
  name: host.name,
  dataDir: defaultDataDir(environment, host),
  memoryLimit: Math.floor(host.memoryBytes * 0.8),
});
