/**
 * Runs the master role while this node is the leader. The role starts only after an entry of the leader's own term has
 * been committed and applied. Before that, the state may lack changes that an earlier master acknowledged (Raft,
 * section 8). It also waits until the leader has raised the feature level to `OLDEST_LEVEL`.
 */

import { OLDEST_LEVEL } from '../../../protocols/schema/features.ts';
import type { Cancel, Clock, Logger } from '../../base/lib/ports.ts';
import type { Consensus, ConsensusStatus } from '../../cluster/consensus/types.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { ApplyResult } from '../../cluster/state/types.ts';
import type { LevelRaiser } from '../../master/cluster/feature-level.ts';
import type { Master } from '../../master/master.ts';
import type { RunWatch } from './run-watch.ts';

/** After this time without a master, requests that wait for a run on this node fail with NO_MASTER. */
const LEADERLESS_MS = 15_000;

export interface MasterLifecycleDependencies {
  readonly consensus: Pick<Consensus<ApplyResult>, 'status' | 'onChange'>;
  readonly stateStore: Pick<StateStore, 'featureLevel' | 'onApplied'>;
  readonly createRaiser: () => Pick<LevelRaiser, 'start' | 'stop'>;
  readonly create: () => Master;
  readonly watch: RunWatch;
  /** Called after this node becomes the master, and after it steps down. */
  readonly onChange: () => void;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Leadership {
  readonly term: number;
  readonly raiser: Pick<LevelRaiser, 'stop'>;
  master: Master | null;
}

export class MasterLifecycle {
  readonly #deps: MasterLifecycleDependencies;
  #active: Leadership | null = null;
  #known: { readonly leader: string | null; readonly term: number } = { leader: null, term: 0 };
  #unsubscribe: Cancel | null = null;
  #cancelLeaderlessTimer: Cancel | null = null;

  constructor(dependencies: MasterLifecycleDependencies) {
    this.#deps = dependencies;
    // This listener must precede that of `Membership`, which then asks the master to admit the founding node.
    dependencies.stateStore.onApplied(({ type }) => type === 'feature-level' && this.#take());
  }

  get master(): Master | null {
    return this.#active?.master ?? null;
  }

  start(): void {
    this.#unsubscribe = this.#deps.consensus.onChange((status) => this.#follow(status));
    this.#follow(this.#deps.consensus.status());
  }

  stop(): void {
    this.#unsubscribe?.();
    this.#cancelLeaderlessTimer?.();
    this.#stopMaster();
  }

  #follow(status: ConsensusStatus): void {
    if (status.leader !== this.#known.leader || status.term !== this.#known.term) {
      this.#known = { leader: status.leader, term: status.term };
      this.#deps.logger.info(
        { ...this.#known, role: status.role, event: status.leader ? 'master-known' : 'no-master' },
        status.leader ? 'master known' : 'no master',
      );
      this.#watchLeaderless(status);
    }
    const leads = status.role === 'leader' && status.ready;
    if (this.#active && (!leads || this.#active.term !== status.term)) this.#stopMaster();
    if (!leads || this.#active) return;
    const raiser = this.#deps.createRaiser();
    this.#active = { term: status.term, raiser, master: null };
    raiser.start();
    this.#take();
  }

  #take(): void {
    if (this.#active?.master !== null || this.#deps.stateStore.featureLevel < OLDEST_LEVEL) return;
    const master = this.#deps.create();
    this.#active.master = master;
    this.#deps.logger.info({ term: this.#active.term, event: 'elected' }, 'this node is master');
    master.start();
    this.#deps.onChange();
  }

  #stopMaster(): void {
    if (!this.#active) return;
    const { term, raiser, master } = this.#active;
    this.#active = null;
    raiser.stop();
    if (master === null) return;
    master.stop();
    this.#deps.logger.info({ term }, 'this node is no longer master');
    this.#deps.onChange();
  }

  #watchLeaderless(status: ConsensusStatus): void {
    this.#cancelLeaderlessTimer?.();
    this.#cancelLeaderlessTimer = null;
    if (status.leader !== null) return;
    this.#cancelLeaderlessTimer = this.#deps.clock.after(LEADERLESS_MS, () =>
      this.#deps.watch.abandon({
        code: 'NO_MASTER',
        message:
          'the cluster has had no master for a while; the run continues, check GET /runs once a master is elected',
        retryAfterSeconds: 5,
      }),
    );
  }
}
