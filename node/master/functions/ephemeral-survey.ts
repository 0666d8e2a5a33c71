/** Asks the nodes for a function's ephemeral files. The result is only advice, so a node that fails is left out. */
import {
  EPHEMERAL_LIMITS,
  EPHEMERAL_REFRESH_MS,
  type EphemeralFile,
} from '../../../protocols/schema/ephemeral-files.ts';
import { supports } from '../../../protocols/schema/features.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { Mesh } from '../../cluster/mesh/types.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { type EphemeralWarning, warnOfFiles } from './ephemeral-advice.ts';

const TIMEOUT_MS = EPHEMERAL_REFRESH_MS + 1_000;
/** A node that has failed is not asked for this long, so that the steps of a deploy do not each wait for it. */
const SKIP_MS = 10_000;

interface Dependencies {
  readonly stateStore: Pick<StateStore, 'featureLevel' | 'versionsOf' | 'volumes'>;
  /** The nodes that send heartbeats. */
  readonly nodes: () => readonly { readonly node: string }[];
  readonly call: Mesh['call'];
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

export class EphemeralSurvey {
  readonly #deps: Dependencies;
  readonly #skippedUntilMs = new Map<string, number>();

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  /** Warns of the files of the function's newest version, and of further ones that `next` has written while staged. */
  async warnings(next: Task): Promise<EphemeralWarning[]> {
    const { stateStore, nodes } = this.#deps;
    if (!supports(stateStore.featureLevel, 'volumes')) return [];
    const versions = stateStore.versionsOf(next.name, tenantOf(next));
    const newest = versions.at(-1);
    const taskIds = [...new Set([...versions, next].map(({ id }) => id))].slice(-EPHEMERAL_LIMITS.versions);
    const files = (await Promise.all(nodes().map(({ node }) => this.#ask(node, taskIds)))).flat();
    // A worker outlives its version if later versions do not change it.
    const old = files.filter(
      ({ taskId, writer, exists }) => taskId === newest?.id || (writer === 'worker' && exists),
    );
    const own = files.filter(
      ({ taskId, path }) => taskId === next.id && !old.some((each) => each.path === path),
    );
    const warn = (subject: string, found: readonly EphemeralFile[]): EphemeralWarning[] =>
      found.length === 0 ? [] : [warnOfFiles(subject, found, next, stateStore.volumes)];
    return [...warn(`${next.name}@${newest?.version}`, old), ...warn('the new version', own)];
  }

  async #ask(node: string, taskIds: readonly string[]): Promise<readonly EphemeralFile[]> {
    const { call, clock } = this.#deps;
    if (clock.monotonicMs() < (this.#skippedUntilMs.get(node) ?? 0)) return [];
    const answer = await call(node, { type: 'ephemeral-files', taskIds }, { timeoutMs: TIMEOUT_MS });
    if (!answer.ok) this.#skippedUntilMs.set(node, clock.monotonicMs() + SKIP_MS);
    return answer.ok && answer.value.type === 'ephemeral-files' ? answer.value.files : [];
  }
}
