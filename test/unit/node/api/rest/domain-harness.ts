/** A REST server over a real state, domain service and resolver. Functions return their request context. */

import type { RestOptions } from '../../../../../node/calls/http/options.ts';
import { Resolver } from '../../../../../node/calls/routing/resolver.ts';
import type { Invoker } from '../../../../../node/calls/routing/types.ts';
import { DomainService } from '../../../../../node/master/functions/domain-service.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { domainState } from '../../cluster/state/domain-fixtures.ts';
import { startRest } from './harness.ts';
import { StubNode } from './stub-node.ts';

export async function startDomains(level = 5, options: Partial<RestOptions> = {}) {
  const state = domainState(level);
  const { stateStore, apply } = state;
  const service = new DomainService({
    stateStore,
    clock: new FakeClock(),
    propose: async (command) => succeed(apply(command)),
  });
  const stub = new StubNode(state);
  Object.assign(stub.master, { domains: service });
  const resolve: Invoker['resolve'] = async (reference, tenant) =>
    new Resolver({ stateStore }).resolve(reference, tenant);
  const invoke: Invoker['invoke'] = async (task, { event }) => {
    const { type, headers, requestContext, identitySource } = JSON.parse(String(event));
    // As an authorizer, the function admits everyone, and reports the names that it was given.
    const context = { names: [requestContext.domainName, identitySource?.[0]].join() };
    if (type === 'REQUEST')
      return succeed({
        type: 'value',
        value: Buffer.from(JSON.stringify({ isAuthorized: true, context })),
        durationMs: 1,
      });
    const body = JSON.stringify({ ...requestContext, task: task.id });
    const response = { statusCode: 200, headers: { 'set-cookie': headers['x-cookie'] }, body };
    return succeed({ type: 'value', value: Buffer.from(JSON.stringify(response)), durationMs: 1 });
  };
  Object.assign(stub.invoker, { resolve, invoke });
  const functionUrls = { host: '127.0.0.1', port: 0, domain: 'fn.own.test' };
  const rest = await startRest({ functionUrls, allowedHosts: ['API.own.test'], ...options }, stub);
  return { ...state, ...rest };
}
