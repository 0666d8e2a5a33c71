/** The master's side of a series of requests to a volume's node. See `VolumeRequest`. */
import { type Answer, conflict, fail, succeed } from '../../../protocols/schema/outcome.ts';
import type { Volume, VolumeRequest, VolumeResult } from '../../../protocols/schema/volume.ts';
import type { Random } from '../../base/lib/ports.ts';
import { collectBuffers } from '../../base/os/collect-buffers.ts';
import type { Mesh } from '../../cluster/mesh/types.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { awayWarning, removedWarning } from './condition.ts';

export interface VolumeJobDependencies {
  readonly stateStore: Pick<StateStore, 'member'>;
  readonly call: Mesh['call'];
  readonly random: Random;
}

export const nodeAway = (volume: Volume): Answer<never> =>
  fail({ code: 'UNAVAILABLE', message: awayWarning(volume) });

export class VolumeJob implements Disposable {
  readonly #request: Omit<VolumeRequest, 'step'>;
  readonly #signal: AbortSignal;
  readonly #deps: VolumeJobDependencies;

  constructor(
    { volume, signal }: { readonly volume: Volume; readonly signal: AbortSignal },
    dependencies: VolumeJobDependencies,
  ) {
    this.#request = { job: dependencies.random.id(), volume };
    this.#signal = signal;
    this.#deps = dependencies;
  }

  /** @param volume the job's own, or one of the `others` of its snapshot */
  async ask(step: VolumeRequest['step'], volume = this.#request.volume): Promise<Answer<VolumeResult>> {
    if (this.#deps.stateStore.member(volume.node) === undefined)
      return fail({ code: 'UNAVAILABLE', message: removedWarning(volume) });
    collectBuffers();
    while (!this.#signal.aborted) {
      const answer = await this.#deps.call(
        volume.node,
        { type: 'volume', ...this.#request, volume, step },
        { signal: this.#signal },
      );
      if (!answer.ok && !this.#signal.aborted) return nodeAway(volume);
      const response = answer.ok ? answer.value : null;
      if (response?.type === 'volume') return succeed(response);
      if (response?.type === 'refused' && response.code === 'VOLUME')
        return conflict(`volume ${volume.name} on node ${volume.nodeName}: ${response.message}`);
      if (response?.type !== 'volume-busy') break;
    }
    return fail({
      code: 'NO_MASTER',
      message: `the work on the volume ${volume.name} was interrupted; try again`,
      retryAfterSeconds: 1,
    });
  }

  [Symbol.dispose](): void {
    void this.#deps.call(this.#request.volume.node, {
      type: 'volume',
      ...this.#request,
      step: { type: 'close' },
    });
  }
}
