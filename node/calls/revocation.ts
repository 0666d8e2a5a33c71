/** Ends a stream or a WebSocket when the token that opened it is no longer valid. */
import type { Task } from '../../protocols/schema/task.ts';
import { tenantOf } from '../../protocols/schema/tenant.ts';
import { bearerTokenOf } from '../http/auth.ts';
import type { Exchange } from '../http/exchange.ts';
import { accessKeyIdOf } from '../http/lambda/sigv4.ts';
import type { Cancel } from '../lib/ports.ts';
import type { Control } from './control.ts';

export const RECHECK_MS = 1000;

type Dependencies = Pick<Control, 'authenticator' | 'lookUp' | 'clock' | 'logger'>;

/** Checks the credentials of a response that has begun, periodically until the returned function is called. */
export function watchCredentials(
  exchange: Pick<Exchange, 'head' | 'status' | 'abort'>,
  task: Task,
  control: Dependencies,
): Cancel {
  const check = async (): Promise<void> => {
    if (exchange.status === null) return;
    if (!(await isStillValid(exchange.head.headers.authorization ?? '', task, control))) exchange.abort();
  };
  return control.clock.every(RECHECK_MS, () => {
    check().catch((error: unknown) => control.logger.error({ err: error }, 'a token could not be checked'));
  });
}

async function isStillValid(authorization: string, task: Task, control: Dependencies): Promise<boolean> {
  const { authenticator } = control;
  const [accessKeyId, mayWait] = [accessKeyIdOf(authorization), async (): Promise<void> => {}];
  const known = await (accessKeyId === undefined
    ? authenticator.bearer(bearerTokenOf(authorization) ?? '', mayWait)
    : authenticator.accessKey(accessKeyId, mayWait));
  if (!known.ok) return false;
  // A node that is cut off from the cluster would not learn of a revocation.
  const found = await control.lookUp('function', task.id, tenantOf(task));
  return found.ok || found.error.code !== 'UNAVAILABLE';
}
