/** The daemon's side of the call path: it answers its gateways from this node's state. */

import { notFound, succeed } from '../../../../protocols/schema/outcome.ts';
import type { Clock, Logger } from '../../../base/lib/ports.ts';
import { getJsonBy } from '../../../base/net/http-client.ts';
import type { PermitFor } from '../../../base/net/outbound-policy.ts';
import { KEY_FETCH_LIMITS, SigningKeys } from '../../../calls/entries/authorizers/signing-keys.ts';
import { RetryGuard } from '../../../calls/entries/lambda/retry-guard.ts';
import type { LookUp, Lookups } from '../../../calls/entries/lookups.ts';
import type { GatewayControl } from '../../../calls/gateway/gateway-service.ts';
import { ConnectionShares, halved } from '../../../calls/http/connection-shares.ts';
import type { RestOptions } from '../../../calls/http/options.ts';
import { RateLimits } from '../../../calls/http/rate-limits.ts';
import { hasEventSender } from '../../../cluster/state/event-senders.ts';
import type { ApiServices } from '../../service/services.ts';
import { underLease } from '../token-lease.ts';
import { describeHost } from './hosts.ts';
import { answerProbe } from './readiness.ts';

const NO_HTTPS = notFound('this node does not serve HTTPS');

interface Dependencies extends Pick<GatewayControl, 'authenticator' | 'localUser' | 'observeRequest'> {
  readonly services: ApiServices;
  readonly permitFor: PermitFor;
  /** Absent without `--https`. */
  readonly certificates?: Pick<Lookups, 'keyPair' | 'thumbprint'> | undefined;
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'error' | 'warn' | 'debug'>;
}

/** The REST API shares `rates.api`, `shares` and `signingKeys` with the gateways. */
export function createGatewayControl(options: RestOptions, dependencies: Dependencies) {
  const { services, authenticator, localUser, observeRequest, certificates, clock } = dependencies;
  const { invoker, stateStore } = services;
  const shares = new ConnectionShares(halved(options));
  const signingKeys = new SigningKeys({ ...dependencies, getJson: getJsonBy(KEY_FETCH_LIMITS) });
  const lookups: Lookups = {
    signingKeys: (source, kid) => signingKeys.find(source, kid),
    function: (reference, tenant) => invoker.resolve(reference, tenant),
    endedReferences: async (caller) => succeed(stateStore.endedReferences.of(caller)),
    hasEventSender: async (name, tenant) => succeed(hasEventSender(stateStore, { name, tenant })),
    host: (hostName) => describeHost(services, options, hostName),
    keyPair: async (hostName) => certificates?.keyPair(hostName) ?? NO_HTTPS,
    thumbprint: async (hostName) => certificates?.thumbprint(hostName) ?? NO_HTTPS,
  };
  return {
    shares,
    signingKeys,
    localUser,
    observeRequest,
    authenticator: underLease(authenticator, services),
    lookUp: ((name, ...query) => Reflect.apply(lookups[name], lookups, query)) as LookUp,
    probe: (hostName: string) => answerProbe(hostName, services, options),
    retries: new RetryGuard(shares),
    rates: { api: new RateLimits(options, { clock }), urls: new RateLimits(options, { clock }) },
  };
}
