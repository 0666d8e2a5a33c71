/** Options of the REST server and their defaults. */
import type { TlsFiles } from './tls.ts';

export interface RestOptions {
  /** Address or name to listen on. @default 127.0.0.1 */
  readonly host: string;
  /** The port to listen on. 0 selects any free port. @default 8200 */
  readonly port: number;
  /** The listener for function URLs and the domain of their host names. Null disables it. @default null */
  readonly functionUrls: { readonly host: string; readonly port: number; readonly domain: string } | null;
  /** The origin at which a reverse proxy serves the domain of function URLs. @default null */
  readonly functionPublicUrl: string | null;
  /** Certificate and key. Null serves plain HTTP. @default null */
  readonly tls: TlsFiles | null;
  /** The address of ports 443 and 80 (null: all), and the API's name there. Null serves neither. @default null */
  readonly https: { readonly host: string | null; readonly apiDomain: string | null } | null;
  /** Names (without port) that are accepted in the Host header, besides IP addresses and localhost. @default [] */
  readonly allowedHosts: readonly string[];
  /** Networks (CIDR) or addresses of the reverse proxies whose forwarded headers count. @default [] */
  readonly trustedProxies: readonly string[];
  /**
   * The read timeout of a reverse proxy in ms, or null for none. `auto` assumes nginx's default timeout for HTTP/1.0
   * requests. @default auto
   */
  readonly proxyTimeout: number | 'auto' | null;
  /** Largest task file, bytes. @default 268435456 */
  readonly maxUploadBytes: number;
  /** Largest body of POST /files, bytes. @default 4294967296 */
  readonly maxFileBytes: number;
  /** Largest JSON body, bytes. @default 1048576 */
  readonly maxBodyBytes: number;
  /** Requests per second for each caller. Null means unlimited. @default 200 */
  readonly rateLimit: number | null;
  /** Maximum open connections to the REST listener, in each gateway. @default 4096 */
  readonly maxConnections: number;
  /** The same for the listener for function URLs. @default 4096 */
  readonly maxUrlConnections: number;
  /** Maximum open connections from one address. Loopback and trusted proxies are exempt. @default 512 */
  readonly maxConnectionsPerAddress: number;
  /** Maximum open event streams. @default 128 */
  readonly maxEventStreams: number;
  /** The windows over which request and response bodies must average `slowestBytesPerSecond`. @default 10000, 30000 */
  readonly requestRateWindowMs: number;
  readonly responseRateWindowMs: number;
  /** The minimum transfer rate, which is well below that of any usable link. @default 500 */
  readonly slowestBytesPerSecond: number;
  /** How long a client may take to send its headers. @default 15000 */
  readonly headersTimeoutMs: number;
  /** How long a client may take to send its whole request, including uploads. @default 900000 */
  readonly requestTimeoutMs: number;
  /** The keep-alive timeout that is advertised to clients. @default 30000 */
  readonly keepAliveMs: number;
  /**
   * How much longer than advertised an idle connection stays open. A request that is sent while the connection closes
   * is lost. The margin covers busy clients, which start their idle timer late, and proxies, which use their own
   * timeout of 60 s. @default 45000
   */
  readonly keepAliveGraceMs: number;
  /** The pause after which the rest of a rejected body is no longer awaited and discarded. @default 5000 */
  readonly lingerMs: number;
  /**
   * For this long after the master is lost, new requests wait for the next master instead of failing. @default 1000
   */
  readonly electionGraceMs: number;
  /** How long a request whose master was lost waits for the next master. @default 10000 */
  readonly masterWaitMs: number;
  /** The delay before a forwarded request is resent to the same master. @default 50 */
  readonly masterRetryMs: number;
  /** How long `stop()` lets requests finish. @default 3000 */
  readonly stopTimeoutMs: number;
}

export const restDefaults: RestOptions = {
  host: '127.0.0.1',
  port: 8200,
  functionUrls: null,
  functionPublicUrl: null,
  tls: null,
  https: null,
  allowedHosts: [],
  trustedProxies: [],
  proxyTimeout: 'auto',
  maxUploadBytes: 256 * 1024 * 1024,
  maxFileBytes: 4 * 1024 ** 3,
  maxBodyBytes: 1024 * 1024,
  rateLimit: 200,
  maxConnections: 4096,
  maxUrlConnections: 4096,
  maxConnectionsPerAddress: 512,
  maxEventStreams: 128,
  requestRateWindowMs: 10_000,
  responseRateWindowMs: 30_000,
  slowestBytesPerSecond: 500,
  headersTimeoutMs: 15_000,
  requestTimeoutMs: 900_000,
  keepAliveMs: 30_000,
  keepAliveGraceMs: 45_000,
  lingerMs: 5_000,
  electionGraceMs: 1_000,
  masterWaitMs: 10_000,
  masterRetryMs: 50,
  stopTimeoutMs: 3_000,
};
