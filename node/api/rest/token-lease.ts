/**
 * Enforces `--trust-tokens-for`. A node without contact with a master may have missed a revocation, so it accepts
 * credentials only under the lease for `tokens`. No route or entry checks this itself.
 */
import type { FastifyRequest } from 'fastify';
import { type Answer, type ApiFailure, succeed } from '../../../protocols/schema/outcome.ts';
import type { Authenticator } from '../../calls/http/auth.ts';
import { unwrap } from '../../calls/http/errors.ts';
import type { ApiServices } from '../service/services.ts';

type Services = Pick<ApiServices, 'invoker'>;
type Request = Pick<FastifyRequest, 'principal' | 'isLocal'>;

/** Every entry of calls and every gateway authenticates through this. */
export function underLease(authenticator: Authenticator, { invoker }: Services): Authenticator {
  const confirm = async (): Promise<void> => unwrap(await invoker.lease.confirm('tokens'));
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

/**
 * The master authenticates every request that is not local. Trusted local users and the node's own token cannot be
 * revoked, and operators need them to diagnose a node without a master.
 */
const needsLease = ({ principal, isLocal }: Request): boolean => isLocal && principal?.trusted === false;

/** Why this node no longer accepts the caller of a REST request; null if it does. */
export const leaseRefusal = (request: Request, { invoker }: Services): ApiFailure | null =>
  needsLease(request) ? invoker.lease.refusal('tokens') : null;

/** Like `leaseRefusal`, but a node that has just started first waits briefly for a master. */
export async function confirmLease(request: Request, { invoker }: Services): Promise<Answer<void>> {
  return needsLease(request) ? invoker.lease.confirm('tokens') : succeed(undefined);
}
