/**
 * Keeps anonymous visitors from a version that would give away its secrets or its protected files. All of the master's
 * commands pass through `propose`, so no service can open a way around it.
 *
 * A version is judged when a way to it is about to open, and not before. So a private server gets no requests, and
 * the age of a version and the cluster's feature level do not matter. A new master judges a version again.
 */
import pMap from 'p-map';
import type { Command } from '../../../protocols/schema/command.ts';
import { type Answer, badRequest, fail, succeed } from '../../../protocols/schema/outcome.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { KeyedMutex } from '../../base/lib/mutex.ts';
import { TenantLru } from '../../base/lib/tenant-shares.ts';
import type { Propose } from '../propose.ts';
import { OUTDATED } from './deploy-commit.ts';
import { DEPLOY_INTERRUPTED } from './deploy-interrupted.ts';
import type { Prepared } from './deploy-types.ts';
import { judge, needsCheck, type PublicCheckDependencies, type Stage } from './public-check.ts';
import {
  type AccessChange,
  type AccessState,
  accessChangeOf,
  openedBy,
  type PublicWay,
} from './public-ways.ts';

const REMEMBERED_VERSIONS = 20_000;
const JUDGED_AT_ONCE = 4;

export interface PublicGuardDependencies extends Omit<PublicCheckDependencies, 'stopped'> {
  readonly stateStore: AccessState;
  readonly propose: Propose;
}

/** A version whose deployment is not committed yet. */
interface Incoming {
  readonly stage: Stage;
  /** False after --no-verify, which deploys a server that does not start. */
  readonly mustStart: boolean;
}

export class PublicGuard {
  readonly #deps: PublicGuardDependencies & PublicCheckDependencies;
  readonly #stopped = new AbortController();
  /** By tenant. It is held from a command's check until its commit, so two changes cannot open a way together. */
  readonly #lock = new KeyedMutex<string>();
  /** By task id. `unverified` counts only for a deployment's commit, and the next deployment judges the version again. */
  readonly #admitted = new TenantLru<string, 'passed' | 'unverified'>(REMEMBERED_VERSIONS);

  constructor(dependencies: PublicGuardDependencies) {
    this.#deps = { ...dependencies, stopped: this.#stopped.signal };
  }

  stop(): void {
    this.#stopped.abort();
  }

  readonly propose: Propose = (command) => {
    const change = accessChangeOf(command, this.#deps.stateStore);
    return change === null ? this.#deps.propose(command) : this.#proposeChange(command, change);
  };

  /**
   * Judges the versions that a deployment would make public. Its commit fails without this.
   * @param access the aliases and routes that are committed with the versions
   */
  async admitDeployment(
    prepared: readonly Prepared[],
    stage: (version: Prepared) => Promise<Answer<void>>,
    access?: AccessChange | null,
  ): Promise<Answer<void>> {
    const tenant = access?.tenant ?? prepared[0]?.pending.request.tenant;
    if (tenant === undefined) return succeed(undefined);
    const incoming = prepared.map((each): [string, Incoming] => [
      each.task.id,
      {
        stage: async () => (each.isNew ? stage(each) : succeed(undefined)),
        // Lambda's API skips the verification of a new configuration without being asked to.
        mustStart: each.pending.request.verify !== false || each.task.lambda?.state !== undefined,
      },
    ]);
    return this.#admit({ ...access, tenant, versions: prepared.map(({ task }) => task) }, new Map(incoming));
  }

  async admitDeletion(taskId: string): Promise<Answer<void>> {
    const change = accessChangeOf({ type: 'task-delete', taskId }, this.#deps.stateStore);
    return change === null ? succeed(undefined) : this.#admit(change);
  }

  async #admit(change: AccessChange, incoming?: ReadonlyMap<string, Incoming>): Promise<Answer<void>> {
    const ways = new Map(this.#unjudged(change).map((way) => [way.task.id, way]));
    const answers = await pMap(ways.values(), (way) => this.#admitWay(way, incoming?.get(way.task.id)), {
      concurrency: JUDGED_AT_ONCE,
    });
    return answers.find((answer) => !answer.ok) ?? succeed(undefined);
  }

  async #proposeChange(command: Command, change: AccessChange): ReturnType<Propose> {
    const isDeployment = change.versions !== undefined;
    const isWaived = ({ task }: PublicWay): boolean =>
      isDeployment && this.#admitted.get(task.id) === 'unverified';
    const attempt = () =>
      this.#lock.take(change.tenant, async () =>
        this.#unjudged(change).every(isWaived) ? this.#deps.propose(command) : null,
      );
    const first = await attempt();
    if (first !== null) return first;
    // A deployment gets here if a way has opened since `admitDeployment`. It must not wait for a server now, because
    // the commits of all tenants would wait too.
    const admitted = isDeployment ? fail(OUTDATED) : await this.#admit(change);
    const second = admitted.ok ? await attempt() : null;
    return second ?? fail({ code: 'REFUSED', failure: admitted.ok ? OUTDATED : admitted.error });
  }

  #unjudged(change: AccessChange): PublicWay[] {
    return openedBy(change, this.#deps.stateStore).filter(
      ({ task }) => needsCheck(task) && this.#admitted.get(task.id) !== 'passed',
    );
  }

  async #admitWay({ title, task }: PublicWay, own: Incoming | undefined): Promise<Answer<void>> {
    const judged = await judge(task, own?.stage, this.#deps);
    if (this.#stopped.signal.aborted) return DEPLOY_INTERRUPTED;
    if (!judged.ok) return judged;
    const judgement = judged.value;
    const version = own ? `this version of ${task.name}` : `${task.name}@${task.version}`;
    const refusal = `nothing was ${own ? 'deployed' : 'changed'}, because ${title} would let anyone reach ${version}, and`;
    if (judgement.type === 'private') return badRequest(`${refusal} ${judgement.problem}`);
    if (judgement.type === 'unknown' && own?.mustStart !== false) {
      const remedy = own ? 'try again' : `"fsched rollback ${task.name} ${task.version}" deploys it again`;
      return badRequest(
        `${refusal} it could not be checked for a debug mode (${judgement.reason}); ${remedy}`,
      );
    }
    this.#admitted.set(tenantOf(task), task.id, judgement.type === 'passed' ? 'passed' : 'unverified');
    return succeed(undefined);
  }
}
