/**
 * The listeners at which this node's processes call other functions. Each is on the loopback interface of one process's
 * own network namespace, so whoever connects to it is that process. The node's gateways serve them.
 */
import type { Cancel } from '../../base/lib/ports.ts';
import { Signal } from '../../base/lib/signal.ts';
import type { Call } from '../../code/runtimes/protocol.ts';

/** Where AWS's clients get their credentials. */
export const CREDENTIALS_PATH = '/credentials';

/** A call or run in progress in a process. The calls that the process makes continue its chain and its trace. */
export type Origin = Pick<Call, 'id' | 'traceparent' | 'callers'>;

export interface InstanceIdentity {
  /** Unique on the node. See `instanceIdOf`. */
  readonly id: string;
  /** See `callerOf`. */
  readonly caller: string;
  readonly calls: readonly string[];
  /** A request that the process is tricked into sending lacks this. */
  readonly token: string;
  /** Null if the process serves calls, so that they change. */
  readonly origins: readonly Origin[] | null;
}

export interface InstanceApi {
  readonly identity: InstanceIdentity;
  /** The listening socket. */
  readonly handle: { close(): void };
  /** The calls that the daemon itself has sent to the process. */
  ownOrigins(): readonly Origin[];
}

/** The name of a resident process's directory. */
export const residentName = (process: string): string => `resident${process}`;
export const instanceIdOf = (name: string, attempt = 1): string => `${name}-${attempt}`;

export class InstanceApis {
  readonly changed = new Signal();
  readonly #open = new Map<string, InstanceApi>();

  get(id: string): InstanceApi | undefined {
    return this.#open.get(id);
  }

  all(): Iterable<InstanceApi> {
    return this.#open.values();
  }

  /** Takes the handle over, until the returned function is called. */
  add(api: InstanceApi): Cancel {
    this.#open.set(api.identity.id, api);
    this.changed.raise();
    return () => {
      this.#open.delete(api.identity.id);
      this.changed.raise();
    };
  }
}
