/** Asks the nodes what stays inside a function's sandbox: ephemeral files, further ports and gunicorn's timeout. */
import {
  EPHEMERAL_LIMITS,
  EPHEMERAL_REFRESH_MS,
  type EphemeralFile,
} from '../../../protocols/schema/ephemeral-files.ts';
import { isServer } from '../../../protocols/schema/function.ts';
import type { ControlRequest, ControlResponse } from '../../../protocols/schema/messages.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { Mesh } from '../../cluster/mesh/types.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { PRIVATE_PORT, PRIVATE_PORT_ON_NODE } from '../../code/runtimes/http/runtime.ts';
import { type EphemeralWarning, warnOfFiles } from './ephemeral-advice.ts';
import { frozenTimeoutWarnings, isFrozenServer } from './frozen-timeouts.ts';

const TIMEOUT_MS = EPHEMERAL_REFRESH_MS + 1_000;
/** A node that has failed is not asked for this long, so that the steps of a deploy do not each wait for it. */
const SKIP_MS = 10_000;

interface Dependencies {
  readonly stateStore: Pick<StateStore, 'versionsOf' | 'volumes'> & {
    readonly blocks: Pick<StateStore['blocks'], 'ofTask'>;
  };
  /** The nodes that send heartbeats. */
  readonly nodes: () => readonly { readonly node: string }[];
  readonly call: Mesh['call'];
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

export class SandboxSurvey {
  readonly #deps: Dependencies;
  readonly #skippedUntilMs = new Map<string, number>();

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  /** Warns of the files of the function's newest version, and of further ones that `next` has written while staged. */
  async warnings(next: Task): Promise<EphemeralWarning[]> {
    const { stateStore } = this.#deps;
    const versions = stateStore.versionsOf(next.name, tenantOf(next));
    const newest = versions.at(-1);
    const taskIds = [...new Set([...versions, next].map(({ id }) => id))].slice(-EPHEMERAL_LIMITS.versions);
    const files = (await this.#ask({ type: 'ephemeral-files', taskIds })).flatMap((answer) =>
      answer.type === 'ephemeral-files' ? answer.files : [],
    );
    // A worker outlives its version if later versions do not change it.
    const old = files.filter(
      ({ taskId, writer, exists }) => taskId === newest?.id || (writer === 'worker' && exists),
    );
    const own = files.filter(
      ({ taskId, path }) => taskId === next.id && !old.some((each) => each.path === path),
    );
    const warn = (subject: string, found: readonly EphemeralFile[]): EphemeralWarning[] =>
      found.length === 0 ? [] : [warnOfFiles(subject, found, next, stateStore.volumes)];
    const subject = `${next.name}@${newest?.version}`;
    return [...warn(subject, old), ...warn('the new version', own), ...this.#unknown(subject, newest)];
  }

  /** A node that runs the version, and does not answer, may have such files. */
  #unknown(subject: string, version: Task | undefined): EphemeralWarning[] {
    const blocks = version === undefined ? [] : this.#deps.stateStore.blocks.ofTask(version.id);
    const silent = blocks.find(({ assignment }) => this.#isSkipped(assignment.node))?.assignment.node;
    if (silent === undefined) return [];
    const message = `${subject} may have data outside a volume; the node ${silent} runs it, and did not answer`;
    return [{ message, remedy: `try again in ${SKIP_MS / 1000} s`, exists: true }];
  }

  #isSkipped(node: string): boolean {
    return this.#deps.clock.monotonicMs() < (this.#skippedUntilMs.get(node) ?? 0);
  }

  /** Names the ports of a loaded server that no client can reach, such as those for SSH or STUN. */
  async portWarnings(task: Task): Promise<string[]> {
    const isPrivate = isServer(task) && task.settings?.network !== true;
    if (!isPrivate) return [];
    const served = [task.deployment?.handler?.port ?? PRIVATE_PORT, PRIVATE_PORT_ON_NODE];
    const others = (await this.#ask({ type: 'server-ports', taskId: task.id }))
      .flatMap((answer) => (answer.type === 'server-ports' ? answer.ports : []))
      .filter(({ port }) => !served.includes(port))
      .map(({ port, protocol }) => `${port}/${protocol}`);
    return others.length === 0
      ? []
      : [
          `the server also listens on ${[...new Set(others)].join(', ')}, which no client can reach: a function gets only HTTP, on one port`,
        ];
  }

  async timeoutWarnings(task: Task): Promise<string[]> {
    if (!isFrozenServer(task)) return [];
    const answers = await this.#ask({ type: 'gunicorn-timeout', taskId: task.id });
    const [observed] = answers.flatMap((each) =>
      each.type === 'gunicorn-timeout' ? (each.timeout ?? []) : [],
    );
    return frozenTimeoutWarnings(task, observed);
  }

  async #ask(request: ControlRequest): Promise<ControlResponse[]> {
    const { call, clock, nodes } = this.#deps;
    const answers = nodes().map(async ({ node }) => {
      if (this.#isSkipped(node)) return [];
      const answer = await call(node, request, { timeoutMs: TIMEOUT_MS });
      if (!answer.ok) this.#skippedUntilMs.set(node, clock.monotonicMs() + SKIP_MS);
      return answer.ok ? [answer.value] : [];
    });
    return (await Promise.all(answers)).flat();
  }
}
