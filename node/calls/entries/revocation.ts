/** Ends a stream or a WebSocket when the token that opened it is no longer valid. */
import type { Cancel } from '../../base/lib/ports.ts';
import { ApiError } from '../http/errors.ts';
import type { Exchange } from '../http/exchange.ts';
import { isStillAuthenticated } from '../http/open-responses.ts';
import type { Control } from './control.ts';

/** Checks the credentials of a response that has begun, until the returned function is called. */
export const watchCredentials = (
  exchange: Pick<Exchange, 'head' | 'client' | 'status' | 'abort'>,
  control: Pick<Control, 'authenticator' | 'responses'>,
): Cancel =>
  control.responses.watch({
    abort: () => exchange.abort(),
    async isAllowed() {
      const { status, head, client } = exchange;
      if (status === null) return true;
      return isStillAuthenticated(head.headers.authorization, client, control.authenticator).catch(
        (error: unknown) => {
          // A node that is cut off from the cluster would not learn of a revocation.
          if (error instanceof ApiError && error.code === 'UNAVAILABLE') return false;
          throw error;
        },
      );
    },
  });
