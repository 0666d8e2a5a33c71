import { fail } from '../../../protocols/schema/outcome.ts';

/** The answer to a deployment whose master has stepped down or is stopping. */
export const DEPLOY_INTERRUPTED = fail({
  code: 'NO_MASTER',
  message: 'the master changed during the deployment; deploy again',
  retryAfterSeconds: 1,
} as const);
