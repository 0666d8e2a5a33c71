/** The daemon's side of the call path: it answers from this node's state and routes calls itself. */
import type { Task } from '../../protocols/schema/task.ts';
import { traceIdOf } from '../../protocols/schema/trace.ts';
import type { Cancel, Logger } from '../lib/ports.ts';
import { DialRules } from '../net/dial-rules.ts';
import { getJsonBy } from '../net/http-client.ts';
import type { RestBackend } from '../rest/backend.ts';
import { type Client, proxiedAddress } from '../rest/client.ts';
import { ConnectionShares, holderOf, overShare } from '../rest/connection-shares.ts';
import { loggable } from '../rest/http-headers.ts';
import type { RestMetrics } from '../rest/metrics.ts';
import type { RestOptions } from '../rest/options.ts';
import { RateLimits } from '../rest/rate-limits.ts';
import { Authorizers } from './authorizers/authorizers.ts';
import { KEY_FETCH_LIMITS, SigningKeys } from './authorizers/signing-keys.ts';
import type { Control, LookUp, Lookups } from './control.ts';
import type { Exchange } from './exchange.ts';
import { RetryGuard } from './lambda/retry-guard.ts';
import { describeHost } from './urls/hosts.ts';

export interface LocalControlDependencies
  extends Pick<Control, 'authenticator' | 'tracing' | 'clock' | 'random'> {
  readonly backend: RestBackend;
  readonly logger: Pick<Logger, 'error' | 'warn' | 'debug'>;
  readonly metrics: Pick<RestMetrics, 'observeRequest'>;
}

export interface LocalControl extends Control {
  readonly rates: RateLimits;
  readonly shares: ConnectionShares;
  /**
   * Takes a connection from a function's share. The returned function gives it back. A refusal is recorded in the
   * function's statistics.
   * @param mayClose whether a refusal may close the connection
   * @throws ApiError QUEUE_FULL
   */
  takeShare(task: Task, client: Pick<Client, 'address'>, mayClose: boolean): Cancel;
}

export function createLocalControl(
  options: RestOptions,
  dependencies: LocalControlDependencies,
): LocalControl {
  const { backend, metrics, authenticator, tracing, clock, random, logger } = dependencies;
  const [rates, shares] = [new RateLimits(options, { clock }), new ConnectionShares(options)];
  const getJson = getJsonBy(KEY_FETCH_LIMITS, new DialRules({ listen: [], allowed: options.allowDial }));
  const keys = new SigningKeys({ getJson, clock, logger });
  const lookups: Lookups = {
    signingKeys: (issuer, kid) => keys.find(issuer, kid),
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
    ...{ options, authenticator, tracing, clock, random, logger, rates, shares, takeShare },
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
    observe({ head: { method, url }, client }, { route, status, seconds, traceparent }) {
      metrics.observeRequest(method, route, status, seconds);
      const trace = traceparent === null ? undefined : traceIdOf(traceparent);
      logger.debug(
        { method, url: loggable(url), client: proxiedAddress(client), status, seconds, trace_id: trace },
        'request',
      );
    },
  };
}
