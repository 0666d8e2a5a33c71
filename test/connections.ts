/**
 * Lists the daemon's files that can open a connection, and what keeps tenants from choosing its other end. Any other
 * file fails `npm run check` if it imports something that can connect. `biome.json` forbids the global `fetch`.
 */
import { builtinModules } from 'node:module';
import picomatch from 'picomatch';
import { importsOf, namesImportedBy } from './import-graph.ts';

const ELSEWHERE = ['node/api/ui/**'];
const isOfDaemon = picomatch('{node,protocols,predictor}/**', { ignore: ELSEWHERE });

/** A file in the first group must ask `judgeBy` of node/base/net/permit.ts, with a permit for the right tenant. */
export const CONNECTORS: Readonly<Record<string, readonly string[]>> = {
  'a permit decides': [
    'node/base/net/{http-client,amqp-link}.ts',
    'node/code/environments/proxy/{dialer,server}.ts',
    'node/base/net/upstream-proxy.ts',
    'node/code/images/registry-proxy.ts',
    'node/calls/sources/dial-guard.ts',
  ],
  "the event source thread's guard applies a permit": [
    'node/calls/sources/kafka/{client,group-consumer,options}.ts',
    'node/calls/sources/sqs/{client,send,source}.ts',
  ],
  'it runs in a sandbox': ['node/code/environments/proxy/{relay,relay-program}.ts'],
  'only the operator names the other end': [
    'node/base/net/acme.ts',
    'node/base/tracing/otlp-tracing.ts',
    'node/calls/logs/otlp-logs.ts',
    'node/cluster/recovery/repository/restic.ts',
    'node/cluster/store/blobs/s3-client.ts',
    'node/worker/firewall/{dns-exchange,name-server}.ts',
  ],
  'the other end is a member': [
    'node/api/rest/relay.ts',
    'node/calls/gateway/peers/peer-links.ts',
    'node/cluster/mesh/{lan-search,libp2p-settings}.ts',
    'protocols/call-link/index.ts',
  ],
  'it uses only local sockets and open descriptors': [
    'node/base/net/{accept,bound-socket,descriptor-channel,local-socket,paced-tls}.ts',
    'node/base/os/presence.ts',
    'node/calls/gateway/{spawn-gateway,child/gateway,child/gateway-worker}.ts',
    'node/worker/exec/resident/{dialer,pipes}.ts',
  ],
  'it starts a sandbox, or a program that needs no network': [
    'node/base/os/{act-as,as-owner,flock}.ts',
    'node/code/environments/workspace.ts',
    'node/code/runtimes/{discovery,python/standard-library}.ts',
    'node/daemon/doctor/check-observation.ts',
    'node/worker/exec/resident/page-tools.ts',
    'node/worker/firewall/{machine,table}.ts',
    'node/worker/isolation/{run-user,priority/resume-guard}.ts',
    'node/worker/launcher/{compile,launcher-client}.ts',
    'node/worker/profilers/trials/neighbour.ts',
    'node/worker/quota/disk-usage.ts',
    'node/worker/volumes/{disk-image,freeze}.ts',
    'predictor/onepass/{execute,tool}.ts',
  ],
};

/** What the modules that can connect also export. */
const HARMLESS_NAMES = new Set([
  ...['isIP', 'BlockList', 'SocketAddress', 'createServer', 'createSecureContext'],
  ...['maxHeaderSize', 'STATUS_CODES', 'validateHeaderName', 'validateHeaderValue'],
  ...['upstreamOf', 'upstreamFor'],
]);
const CONNECTING_MODULES = picomatch([
  'node:{net,tls,http,https,http2,dgram,child_process,cluster,inspector}',
  'node/base/net/upstream-proxy.ts',
]);

/** A library counts as one that can connect until it is listed here. */
const QUIET_LIBRARIES = picomatch([
  '@{bufbuild,fastify,multiformats,rgrove,tensorflow}/**',
  '@libp2p/{crypto,identify,interface,peer-id}{,/**}',
  '@chainsafe/libp2p-*{,/**}',
  '@opentelemetry/{api,resources,sdk-trace}',
  '@smithy/core/event-streams',
  '{cborg,croner,csv-parse/sync,fastify,fresh,ignore,it-pipe,level,lru-cache,mime-types,modern-tar}',
  '{negotiator,p-limit,p-map,send,shell-quote,smol-toml,strip-json-comments,sucrase,typescript6,yaml,yauzl}',
  '{semver,typebox}{,/**}',
  '{cookie,jose,parse5,path-to-regexp,prom-client,srvx/node}',
]);

/** What quiet libraries export that can connect after all. */
const CONNECTING_NAMES = ['createRemoteJWKSet', 'Pushgateway'];

const isListed = picomatch(Object.values(CONNECTORS).flat());

function canConnect(target: string, names: readonly string[]): boolean {
  if (CONNECTING_MODULES(target)) return names.some((name) => !HARMLESS_NAMES.has(name));
  const isOwn =
    /\.(?:ts|tsx|mjs|json)$/.test(target) || builtinModules.includes(target.replace(/^node:/, ''));
  if (isOwn || names.length === 0) return false;
  return !QUIET_LIBRARIES(target) || names.some((name) => CONNECTING_NAMES.includes(name));
}

/** The imports through which a file can connect. */
export const connectingImportsOf = (file: string, text: string): string[] =>
  importsOf(file, text).flatMap((each) =>
    canConnect(each.target, namesImportedBy(each)) ? each.target : [],
  );

/** Returns null if the file opens no connection, or is listed. */
export function whyUnlisted(file: string, text: string): string | null {
  const targets = isOfDaemon(file) && !isListed(file) ? connectingImportsOf(file, text) : [];
  return targets.length === 0
    ? null
    : `${file} can open connections through ${targets.join(', ')}: apply a permit (node/base/net/permit.ts), and list the file in test/connections.ts`;
}
