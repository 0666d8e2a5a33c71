/** Builds authentication, the REST server and the services that its routes use. */

import type { NodeId } from '../../protocols/schema/fields.ts';
import type { Problem } from '../../protocols/schema/problem.ts';
import { describeHost } from '../api/rest/control/hosts.ts';
import { LocalCallers, trustedUsers } from '../api/rest/local-callers.ts';
import { createRestServer } from '../api/rest/server.ts';
import { ClusterService } from '../api/service/cluster-service.ts';
import { invite } from '../api/service/invitation.ts';
import { LocalNode } from '../api/service/local-node.ts';
import { MasterAccess } from '../api/service/master-access.ts';
import { ruleWarnings } from '../api/service/rule-warnings.ts';
import { RunReader } from '../api/service/run-reader.ts';
import { ServedCertificates } from '../api/service/served-certificates.ts';
import type { ApiServices } from '../api/service/services.ts';
import { TokenAuthenticator } from '../api/service/token-auth.ts';
import type { Cancel } from '../base/lib/ports.ts';
import { NO_TENANT } from '../base/lib/tenant-shares.ts';
import { VERSION } from '../base/lib/version.ts';
import { isPublicDomain } from '../base/net/domain-names.ts';
import { readOpenFilesLimit } from '../base/os/open-files.ts';
import { connectionsFor } from '../calls/http/connections.ts';
import type { TlsFiles } from '../calls/http/tls.ts';
import { linkWarning } from '../calls/routing/node-links.ts';
import { describeWithheld } from '../master/functions/sandbox-warnings.ts';
import type { ClusterParts } from './cluster.ts';
import type { NodeConfig } from './config/config.ts';
import type { Context } from './context.ts';
import type { ExecutionParts } from './execution.ts';
import { gatewayFactory } from './gateways.ts';
import type { InvocationParts } from './invocations.ts';
import type { MasterParts } from './master.ts';
import type { MembershipParts } from './membership.ts';
import type { StorageParts } from './storage.ts';
import { changesCalls } from './stored-state.ts';
import type { SyncParts } from './sync.ts';

export type ApiParts = ReturnType<typeof createApi>;

export function createApi(
  context: Context,
  parts: StorageParts &
    ClusterParts &
    SyncParts &
    MasterParts &
    ExecutionParts &
    MembershipParts &
    InvocationParts,
) {
  const { config, ports, log, health, changed } = context;
  const { reserve, executor, apiToken, blobStore, loopback } = parts;
  const { common, mesh, watch, events, digests, traces } = parts;
  const { host, history, blobSync } = parts;
  const { master } = parts;
  const { enforcement, shutdown } = parts;
  const { membership, clusterId, knownPeers } = parts;

  const ownProblems = (): readonly Problem[] => health.problems();
  const shared = { ...common, master, clusterId, history, blobStore, blobSync, ownProblems };
  const localNode = new LocalNode(
    { name: config.name, version: VERSION },
    {
      ...shared,
      changed,
      host,
      membership,
      digests,
      executor,
      reserve,
      enforcement,
      shutdown: () => shutdown.healthWarning ?? parts.stallWarning(),
    },
  );
  const authenticator = new TokenAuthenticator(
    { self: mesh.id, name: config.name, apiToken },
    { ...common, mayLag: () => localNode.authority().kind === 'other' },
  );
  const services: ApiServices = {
    stateStore: common.stateStore,
    history,
    statusCache: common.statusCache,
    master: new MasterAccess(shared),
    localNode,
    cluster: new ClusterService({ ...shared, logger: log('blobs') }),
    runReader: new RunReader({ ...shared, watch }),
    principals: authenticator,
    invoker: parts.invocations,
    events,
    modelHost: host,
    blobStatistics: parts.blobStatistics,
    invite: (target) =>
      invite(target, { ...common, master, clusterId, knownPeers, logger: log('membership') }),
    ruleWarnings: (rules) =>
      ruleWarnings(rules, {
        ...ports,
        machines: parts.machines,
        lookup: (name) => context.system.lookUp(name, NO_TENANT),
      }),
  };
  const trusted = (): ReadonlySet<number> =>
    trustedUsers(process.geteuid?.() ?? -1, executor.connectsAsDaemon);
  const callers = new LocalCallers({ trusted }, { owners: loopback });
  // A gateway inside the daemon shares its descriptors.
  const openFiles = readOpenFilesLimit() / (config.gateways === 0 ? 2 : 1);
  const { apiDomain } = config;
  const names = {
    functionUrls: config.functionUrls && { ...config.functionUrls, domain: config.functionDomain },
    https: config.https ? { host: config.httpsListen, apiDomain } : null,
    // A request under an allowed name never counts as a local user's.
    allowedHosts: [...config.allowedHost, ...(apiDomain === null ? [] : [apiDomain])],
  };
  const isServed = async (name: string): Promise<boolean> => {
    const host = await describeHost(services, names, name);
    return host.ok && host.value.type !== 'refused';
  };
  const certificates = config.https ? serveCertificates(context, parts, isServed) : undefined;
  const rest = createRestServer(
    {
      ...config.rest,
      ...connectionsFor(openFiles),
      ...names,
      functionPublicUrl: config.functionPublicUrl,
      tls: tlsFilesOf(config),
      trustedProxies: config.trustedProxy,
      proxyTimeout: config.proxyTimeout,
      rateLimit: config.rateLimit,
      maxUploadBytes: config.maxUploadBytes,
      maxFileBytes: config.maxFileBytes,
    },
    {
      ...ports,
      ...traces,
      services,
      certificates,
      permitFor: parts.outbound.permitFor,
      logger: log('rest'),
      localUser: (socket) => callers.trusted(socket),
      createGateways: gatewayFactory(context, parts),
    },
  );
  health.add('network-withheld', () => {
    const { stateStore } = parts;
    if (!executor.sandboxed || !executor.allowsNetwork || stateStore.tenants.isEmpty) return null;
    return describeWithheld(stateStore.tasks(), { sharedWith: [...config.shareWith] }, stateStore.tenants);
  });
  health.add('tls-expiring', () => rest.certificateWarning());
  health.add('gateway-fallback', () => rest.gateways.healthWarning);
  const namesOf = (nodes: readonly NodeId[]): string[] =>
    nodes.flatMap((node) => parts.stateStore.member(node)?.name ?? []);
  health.add('call-link', () => linkWarning('call link', namesOf(rest.gateways.unresponsive)));
  health.add('mesh-link', () => linkWarning('mesh link', namesOf(parts.invocations.unresponsive)));
  return { services, authenticator, rest, certificates, gateways: rest.gateways };
}

function serveCertificates(
  { config, clock, health, changed }: Context,
  { stateStore, consensus, mesh, keys }: StorageParts & ClusterParts,
  isServed: (name: string) => Promise<boolean>,
): ServedCertificates {
  const { acmeDirectory: directory, apiDomain, functionDomain } = config;
  const onChange = (notify: () => void): Cancel => {
    let { leader } = consensus.status();
    const stops = [
      stateStore.onApplied((command) => {
        if (changesCalls(command) || command.type === 'certificate-put') notify();
      }),
      stateStore.onReplaced(notify),
      changed.on(() => {
        if (leader !== consensus.status().leader) notify();
        leader = consensus.status().leader;
      }),
    ];
    return () => {
      for (const stop of stops) stop();
    };
  };
  const certificates = new ServedCertificates(
    { directory, apiDomain, functionDomain: isPublicDomain(functionDomain) ? functionDomain : null },
    { stateStore, consensus, mesh, keys, clock, isServed, onChange },
  );
  health.add('https-unavailable', () => certificates.healthWarning);
  return certificates;
}

const tlsFilesOf = ({ tlsCert, tlsKey }: NodeConfig): TlsFiles | null =>
  tlsCert === null || tlsKey === null ? null : { certFile: tlsCert, keyFile: tlsKey };
