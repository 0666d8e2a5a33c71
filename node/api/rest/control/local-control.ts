/** The daemon's side of the call path: it answers from this node's state and routes calls itself. */

import { traceIdOf } from '../../../../protocols/schema/trace.ts';
import type { Logger } from '../../../base/lib/ports.ts';
import { DialRules } from '../../../base/net/dial-rules.ts';
import { getJsonBy } from '../../../base/net/http-client.ts';
import { Authorizers } from '../../../calls/entries/authorizers/authorizers.ts';
import { KEY_FETCH_LIMITS, SigningKeys } from '../../../calls/entries/authorizers/signing-keys.ts';
import type { Control, LookUp, Lookups } from '../../../calls/entries/control.ts';
import { RetryGuard } from '../../../calls/entries/lambda/retry-guard.ts';
import type { LocalControl } from '../../../calls/gateway/handoff.ts';
import type { Authenticator } from '../../../calls/http/auth.ts';
import { proxiedAddress } from '../../../calls/http/client.ts';
import { ConnectionShares, holderOf, overShare } from '../../../calls/http/connection-shares.ts';
import { unwrap } from '../../../calls/http/errors.ts';
import type { Exchange } from '../../../calls/http/exchange.ts';
import { loggable } from '../../../calls/http/http-headers.ts';
import type { RestOptions } from '../../../calls/http/options.ts';
import { RateLimits } from '../../../calls/http/rate-limits.ts';
import type { RestBackend } from '../backend.ts';
import type { RestMetrics } from '../metrics.ts';
import { describeHost } from './hosts.ts';

export interface LocalControlDependencies
  extends Pick<Control, 'authenticator' | 'responses' | 'tracing' | 'clock' | 'random'> {
  readonly backend: RestBackend;
  readonly logger: Pick<Logger, 'error' | 'warn' | 'debug'>;
  readonly metrics: Pick<RestMetrics, 'observeRequest'>;
}

/** Accepts credentials only under the lease for `tokens`. Every entry and every gateway authenticates through this. */
function underLease(authenticator: Authenticator, backend: Pick<RestBackend, 'invoker'>): Authenticator {
  const confirm = async (): Promise<void> => unwrap(await backend.invoker.lease.confirm('tokens'));
  return {
    bearer: (token, mayWait) => confirm().then(() => authenticator.bearer(token, mayWait)),
    accessKey: (id, mayWait) => confirm().then(() => authenticator.accessKey(id, mayWait)),
    async vouchFor(client) {
      const principal = await authenticator.vouchFor(client);
      if (principal !== null) await confirm();
      return principal;
    },
  };
}

export function createLocalControl(
  options: RestOptions,
  dependencies: LocalControlDependencies,
): LocalControl {
  const { backend, metrics, authenticator, responses, tracing, clock, random, logger } = dependencies;
  const [rates, shares] = [new RateLimits(options, { clock }), new ConnectionShares(options)];
  const getJson = getJsonBy(KEY_FETCH_LIMITS, new DialRules({ listen: [], allowed: options.allowDial }));
  const keys = new SigningKeys({ getJson, clock, logger });
  const lookups: Lookups = {
    signingKeys: (source, kid) => keys.find(source, kid),
    function: (reference, tenant) => backend.invoker.resolve(reference, tenant),
    host: (hostName) => describeHost(backend, options, hostName),
  };
  const holding = new WeakSet<Exchange>();
  const takeShare: LocalControl['takeShare'] = (task, { address }, mayClose) => {
    const holder = holderOf(task);
    const release = shares.take(holder, address);
    if (release !== null) return release;
    const refusal = overShare(holder, mayClose);
    backend.invoker.recordRejection(task, { code: 'QUEUE_FULL', message: refusal.message });
    throw refusal;
  };
  return {
    ...{ options, tracing, clock, random, logger, rates, shares, takeShare },
    authenticator: underLease(authenticator, backend),
    responses,
    signingKeys: keys,
    lookUp: ((name, ...query) => Reflect.apply(lookups[name], lookups, query)) as LookUp,
    authorizers: new Authorizers(),
    retries: new RetryGuard(shares),
    count: (counter) => rates.count(counter),
    hold(exchange, task) {
      if (exchange.isClosed || holding.has(exchange)) return;
      // Closing before the body is read could reset the connection and lose the response.
      exchange.onClose(takeShare(task, exchange.client, exchange.isComplete));
      holding.add(exchange);
    },
    invoke: (task, call, exchange) => backend.invoker.invoke(task, call, () => exchange.isClosed),
    observe({ head: { method, url }, client }, { route, status, seconds, traceparent, refusal }) {
      if (refusal !== undefined) backend.invoker.recordRefusal(refusal, status, 1);
      metrics.observeRequest(method, route, status, seconds);
      const trace = traceparent === null ? undefined : traceIdOf(traceparent);
      logger.debug(
        { method, url: loggable(url), client: proxiedAddress(client), status, seconds, trace_id: trace },
        'request',
      );
    },
  };
}
