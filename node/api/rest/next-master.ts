/**
 * Holds requests during an election, which is normally short enough that a delay is better than an error. After
 * `electionGraceMs` without a master, requests fail immediately.
 */

import type { FastifyReply } from 'fastify';
import { pause } from '../../base/lib/pause.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import type { RestOptions } from '../../calls/http/options.ts';
import type { Authority, LocalNode } from '../service/local-node.ts';
import { clientSignal } from './request-state.ts';

export interface NextMasterDependencies {
  readonly localNode: Pick<LocalNode, 'authority' | 'onAuthority'>;
  readonly clock: Clock;
}

export class NextMaster {
  readonly #options: RestOptions;
  readonly #deps: NextMasterDependencies;
  /** The monotonic time at which the master was lost. Null while a master is known. */
  #noneSinceMs: number | null = null;

  constructor(options: RestOptions, dependencies: NextMasterDependencies) {
    this.#options = options;
    this.#deps = dependencies;
  }

  /** Starts tracking the master. Returns a function that stops the tracking. */
  watch(): Cancel {
    const check = (): void => {
      const isNone = this.#deps.localNode.authority().kind === 'none';
      this.#noneSinceMs = isNone ? (this.#noneSinceMs ?? this.#deps.clock.monotonicMs()) : null;
    };
    check();
    return this.#deps.localNode.onAuthority(check);
  }

  /**
   * Waits until a master is known, and returns the node that serves requests for the master. Returns `none` only after
   * the grace period, or if the client disconnects.
   */
  async known(reply: FastifyReply): Promise<Authority> {
    const { localNode, clock } = this.#deps;
    for (let hungUp: AbortSignal | null = null; ;) {
      const authority = localNode.authority();
      if (authority.kind !== 'none') return authority;
      const leftMs = (this.#noneSinceMs ?? 0) + this.#options.electionGraceMs - clock.monotonicMs();
      if (leftMs <= 0 || hungUp?.aborted) return authority;
      hungUp ??= clientSignal(reply);
      await this.untilOther(authority, leftMs, hungUp);
    }
  }

  /** Resolves when the master is no longer the one in `asked`, or after `waitMs`. */
  async untilOther(asked: Authority, waitMs: number, hungUp: AbortSignal): Promise<void> {
    const other = new AbortController();
    const unwatch = this.onOther(asked, () => other.abort());
    await pause(this.#deps.clock, waitMs, AbortSignal.any([hungUp, other.signal]));
    unwatch();
  }

  /**
   * Calls `listener` when the master is no longer the one in `asked`, immediately if the master has already changed.
   */
  onOther(asked: Authority, listener: () => void): Cancel {
    const { localNode } = this.#deps;
    const check = (): void => {
      if (!isSame(localNode.authority(), asked)) listener();
    };
    const unwatch = localNode.onAuthority(check);
    check();
    return unwatch;
  }
}

const isSame = (a: Authority, b: Authority): boolean =>
  a.kind === 'other' && b.kind === 'other' ? a.master === b.master : a.kind === b.kind;
