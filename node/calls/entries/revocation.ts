/** Ends a stream or a WebSocket when the token that opened it is no longer valid. */
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Cancel } from '../../base/lib/ports.ts';
import type { Exchange } from '../http/exchange.ts';
import { isStillAuthenticated } from '../http/open-responses.ts';
import type { Control } from './control.ts';

/** Checks the credentials of a response that has begun, until the returned function is called. */
export const watchCredentials = (
  exchange: Pick<Exchange, 'head' | 'client' | 'status' | 'abort'>,
  task: Task,
  control: Pick<Control, 'authenticator' | 'lookUp' | 'responses'>,
): Cancel =>
  control.responses.watch({
    abort: () => exchange.abort(),
    async isAllowed() {
      const { status, head, client } = exchange;
      if (status === null) return true;
      if (!(await isStillAuthenticated(head.headers.authorization, client, control.authenticator)))
        return false;
      // A node that is cut off from the cluster would not learn of a revocation.
      const found = await control.lookUp('function', task.id, tenantOf(task));
      return found.ok || found.error.code !== 'UNAVAILABLE';
    },
  });
