import type { Logger } from '../../node/base/lib/ports.ts';

export const silentLogger: Logger = {
  error() {},
  warn() {},
  info() {},
  debug() {},
  child: () => silentLogger,
};
