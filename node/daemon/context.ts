/** The context that is passed to every stage that builds the daemon (`daemon.ts`). */

import type { Logger } from '../base/lib/ports.ts';
import { Signal } from '../base/lib/signal.ts';
import type { Emulate } from '../llc/choose-partitions.ts';
import { openClock } from './clock.ts';
import type { Environment, NodeConfig } from './config/config.ts';
import { Health } from './health.ts';
import type { DaemonLog } from './log.ts';
import { REAL_SYSTEM, type System } from './system.ts';

export interface StartOptions {
  readonly logger: DaemonLog;
  /** The PATH in which programs are looked up. */
  readonly searchPath: string;
  /** LANG of the programs that are run. @default C.UTF-8 */
  readonly lang?: string | undefined;
  /** The daemon's variables, from which builds take registry, proxy and CA settings. @default none */
  readonly environment?: Environment;
  /** Lets tests inspect the emulated kernel or inject faults into it. @default see `ChoiceDependencies` */
  readonly emulate?: Emulate;
  /** @default REAL_SYSTEM */
  readonly system?: System;
}

export type Context = ReturnType<typeof createContext>;

interface Service {
  start(): void;
  stop(): void | Promise<void>;
}

/** Creates the shared context. Disposing of `stack` stops everything that was added to it, in reverse order. */
export function createContext(config: NodeConfig, options: StartOptions, stack: AsyncDisposableStack) {
  const { promise: failed, resolve: onFatal } = Promise.withResolvers<Error>();
  const changed = new Signal();
  const { system = REAL_SYSTEM } = options;
  const clock = openClock(config.dataDir, system.clock);
  return {
    config,
    options,
    stack,
    clock,
    system,
    ports: { clock, random: system.random },
    log: (room: string): Logger => options.logger.child({ room }),
    health: new Health(config.name),
    failed,
    onFatal,
    /** Raised when this node's capacity or the leader changes. */
    changed,
    onChange: (): void => changed.raise(),
    /** Starts services whose `start` is synchronous, and stops them with the daemon. */
    startServices: (...services: readonly Service[]): void => {
      for (const service of services) {
        service.start();
        stack.defer(() => service.stop());
      }
    },
  };
}
