/** Stands in for the dialer of a web server that listens on a Unix socket. It knows no request's fate. */
import { existsSync } from 'node:fs';
import { connect } from 'node:net';
import type { ServerSockets } from '../../node/worker/exec/resident/dialer.ts';
import { fail, succeed } from '../../protocols/schema/outcome.ts';

export const plainSockets = (path: string): ServerSockets => ({
  isOpen: true,
  close() {},
  async open() {
    if (!existsSync(path)) return fail({ cause: 'its process has ended', fate: 'gone' });
    return succeed({
      attach: (onread) => connect({ path, onread, allowHalfOpen: true }),
      explain: async () => 'unknown',
      close() {},
    });
  },
});
