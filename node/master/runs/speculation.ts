/**
 * Speculative execution. A run that takes much longer than usual, as on a faulty or overloaded node, gets a second
 * attempt on another node; `state/speculation.ts` decides which attempt wins. Runs must opt in, because a program may
 * have side effects. Queued runs come first: a speculative attempt uses only spare capacity.
 */

import { isPlaced, isTerminal, type Run } from '../../../protocols/schema/run.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Cancel, Clock, Logger, Random } from '../../base/lib/ports.ts';
import { selectByWeight } from '../../base/lib/tenant-shares.ts';
import { createRun } from '../../cluster/state/run-lifecycle.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { SecretService } from '../access/secret-service.ts';
import { MUCH_LONGER, usualSeconds } from '../scheduler/scores/expected-duration.ts';
import type { SchedulingLoop } from './scheduling-loop.ts';

const PERIOD_MS = 1_000;
/** The minimum elapsed time. A shorter run would finish before a speculative attempt could start. */
const MIN_ELAPSED_MS = 5_000;
/**
 * The limit on new speculative attempts per period. If all runs are slow, no single node is at fault, so second
 * attempts would not help.
 */
const MAX_STARTS_PER_PERIOD = 8;

export interface SpeculationDependencies {
  readonly stateStore: Pick<StateStore, 'run' | 'onApplied' | 'activeRuns' | 'runTimes' | 'profiles'>;
  readonly scheduler: Pick<SchedulingLoop, 'startElsewhere' | 'retire' | 'abort'>;
  readonly secretService: Pick<SecretService, 'open' | 'seal'>;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

interface Straggler {
  readonly run: Run;
  readonly expectedMs: number;
}

export class Speculation {
  readonly #deps: SpeculationDependencies;
  /** Ids of the speculative attempts in progress. */
  readonly #active = new Set<string>();
  #stop: Cancel | null = null;
  #isBusy = false;

  constructor(dependencies: SpeculationDependencies) {
    this.#deps = dependencies;
  }

  start(): void {
    const { stateStore, clock } = this.#deps;
    for (const run of stateStore.activeRuns()) this.#follow(run);
    const stopTimer = clock.every(PERIOD_MS, () => void this.#check());
    const unsubscribe = stateStore.onApplied((command, { ok }) => {
      const id = command.type === 'run-create' ? command.spec.id : 'runId' in command ? command.runId : null;
      const run = ok && id !== null ? stateStore.run(id) : undefined;
      if (run !== undefined) this.#follow(run);
    });
    this.#stop = () => {
      stopTimer();
      unsubscribe();
    };
  }

  stop(): void {
    this.#stop?.();
    this.#stop = null;
  }

  /** When a run with two attempts ends, stops the attempt that lost. */
  #follow(run: Run): void {
    const { stateStore, scheduler } = this.#deps;
    const { spec, rival } = run;
    if (spec.rivalOf !== undefined && isPlaced(run)) this.#active.add(spec.id);
    if (!isTerminal(run)) return;
    this.#active.delete(spec.id);
    if (rival === undefined || !this.#active.delete(rival.runId)) return;
    const second = stateStore.run(rival.runId);
    if (second === undefined) return;
    scheduler.retire(second);
    scheduler.abort(rival.beaten === undefined ? second : { spec, assignment: rival.beaten });
  }

  async #check(): Promise<void> {
    if (this.#isBusy) return;
    this.#isBusy = true;
    try {
      const found = this.#findStragglers();
      if (found.length > 0)
        await Promise.all(
          selectByWeight(found, MAX_STARTS_PER_PERIOD, ({ run }) => tenantOf(run.spec)).map((each) =>
            this.#speculate(each),
          ),
        );
    } finally {
      this.#isBusy = false;
    }
  }

  /** Returns the stragglers, slowest first relative to their usual duration. */
  #findStragglers(): readonly Straggler[] {
    const { stateStore, clock } = this.#deps;
    const nowMs = clock.nowMs();
    const late = stateStore.activeRuns().flatMap((run) => {
      const { spec, assignment } = run;
      if (spec.race !== true || run.rival !== undefined || !isPlaced(run) || assignment === null) return [];
      const elapsedMs = nowMs - assignment.atMs;
      // A run that is suspected of crashing nodes must not run on two nodes at once.
      if (elapsedMs < MIN_ELAPSED_MS || run.deaths !== undefined) return [];
      const seconds = usualSeconds(
        spec,
        stateStore.runTimes(spec.taskId, { withGuessed: true }),
        stateStore.profiles(spec.taskId),
      );
      if (seconds === null || elapsedMs < MUCH_LONGER * seconds * 1000) return [];
      return [{ run, expectedMs: Math.round(seconds * 1000), excess: elapsedMs / seconds }];
    });
    return late.sort((left, right) => right.excess - left.excess);
  }

  async #speculate({ run, expectedMs }: Straggler): Promise<void> {
    const { secretService, scheduler, clock, random, logger } = this.#deps;
    const { race: _race, retry: _retry, ...spec } = run.spec;
    const id = random.id();
    // Secrets are bound to a run id, so the secrets must be encrypted again for the id of the speculative attempt.
    const opened = secretService.open(`run ${spec.id}`, spec.secrets);
    const sealed = opened.ok ? await secretService.seal(`run ${id}`, opened.value) : opened;
    if (!sealed.ok || this.#stop === null || run.assignment === null) return;
    const second = {
      ...spec,
      id,
      secrets: sealed.value,
      idempotencyKey: null,
      createdAtMs: clock.nowMs(),
      rivalOf: { runId: spec.id, expectedMs },
    };
    const { node } = run.assignment;
    const candidate = { ...createRun(second, null), unfit: [...(run.unfit ?? []), node] };
    if (await scheduler.startElsewhere(candidate, node))
      logger.info({ run: spec.id, rival: id, expectedMs }, 'speculative attempt started');
  }
}
