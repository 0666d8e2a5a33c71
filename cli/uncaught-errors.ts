/**
 * Exits the daemon immediately on an uncaught exception or unhandled rejection. Continuing would mean voting, writing
 * and allocating from state that may be corrupt, so there is no orderly shutdown either. Exiting is safe: committed
 * data is on disk, programs die with the daemon, and the daemon cleans up after them when it next starts.
 */
import type { Logger } from '../node/base/lib/ports.ts';
import { EXIT } from './exit-codes.ts';

export function exitOnUncaughtErrors(logger: Pick<Logger, 'error'>): void {
  process.on('uncaughtException', (error, origin) => {
    try {
      logger.error(
        { err: error, origin },
        'the node is exiting after an internal error; please report this bug',
      );
    } finally {
      process.exit(EXIT.INTERNAL);
    }
  });
}
