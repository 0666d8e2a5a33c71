import type { Command } from '../../../protocols/schema/command.ts';
import { isTerminal, type Run } from '../../../protocols/schema/run.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import type { Span, Tracing } from '../../base/tracing/tracing.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';

export interface RunTracesDependencies {
  readonly stateStore: Pick<StateStore, 'onApplied' | 'run' | 'task'>;
  readonly tracing: Tracing;
  readonly clock: Clock;
}

/**
 * Emits spans from the replicated state: one for a run's commit, one for each wait in the queue, and one for the whole
 * run when it finishes. Span ids derive from the run, so a trace stays complete across a change of master.
 */
export class RunTraces {
  readonly #deps: RunTracesDependencies;
  /** When each requeued run returned to the queue. */
  readonly #requeued = new Map<string, number>();
  #stop: Cancel | null = null;

  constructor(dependencies: RunTracesDependencies) {
    this.#deps = dependencies;
  }

  start(): void {
    this.#stop = this.#deps.stateStore.onApplied((command, result) => {
      if (result.ok) this.#onApplied(command);
    });
  }

  stop(): void {
    this.#stop?.();
    this.#requeued.clear();
  }

  #onApplied(command: Command): void {
    const { stateStore, clock } = this.#deps;
    switch (command.type) {
      case 'run-create': {
        const { spec } = command;
        // A repeated request returns the existing run instead of creating a run with this id, so there is no span to
        // emit.
        if (stateStore.run(spec.id) === undefined) return;
        this.#emitChildSpan(spec, { name: 'commit', fromMs: spec.createdAtMs, toMs: clock.nowMs() });
        return;
      }
      case 'run-assign': {
        const run = stateStore.run(command.runId);
        if (run === undefined) return;
        const fromMs = this.#requeued.get(command.runId) ?? run.spec.createdAtMs;
        this.#requeued.delete(command.runId);
        this.#emitChildSpan(run.spec, { name: 'queue', fromMs, toMs: command.assignment.atMs });
        return;
      }
      case 'run-finish':
      case 'run-requeue':
      case 'run-expire':
      case 'run-cancel': {
        const run = stateStore.run(command.runId);
        if (run === undefined) return;
        if (isTerminal(run)) {
          this.#emitRunSpan(run);
          // An unfinished speculative attempt ends with the run.
          const rival = run.rival && run.rival.ended === undefined && stateStore.run(run.rival.runId);
          if (rival) this.#emitRunSpan(rival);
        } else if (run.state === 'queued') this.#requeued.set(command.runId, command.atMs);
      }
    }
  }

  #emitChildSpan(spec: Run['spec'], span: Pick<Span, 'name' | 'fromMs' | 'toMs'>): void {
    const { tracing } = this.#deps;
    const cause = tracing.ofRun(spec);
    if (cause !== null) tracing.record({ ...span, cause, at: tracing.within(cause) });
  }

  #emitRunSpan({ spec, state, assignment, attempts, finishedAtMs, error }: Run): void {
    const { tracing, stateStore, clock } = this.#deps;
    this.#requeued.delete(spec.id);
    const at = tracing.ofRun(spec);
    if (at === null) return;
    const name = stateStore.task(spec.taskId)?.name ?? spec.taskId;
    tracing.record({
      at,
      cause: spec.traceparent ?? null,
      name: `${spec.purpose} ${name}`,
      fromMs: spec.createdAtMs,
      toMs: finishedAtMs ?? clock.nowMs(),
      attributes: {
        'fsched.run': spec.id,
        'fsched.task': spec.taskId,
        'fsched.state': state,
        'fsched.input_size': spec.inputSize,
        'fsched.attempts': attempts,
        ...(assignment !== null && { 'fsched.node': assignment.node, 'fsched.ways': assignment.ways }),
      },
      error: state === 'succeeded' ? null : (error ?? state),
    });
  }
}
