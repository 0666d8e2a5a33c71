/**
 * Resolves and installs dependencies, and runs build commands. Each step is an ordinary run, so it is placed, limited, logged and cancelled
 * like any other run. Results are reused within a tenant only: a build executes that tenant's code and another tenant
 * cannot trust the result. Neither can a version that may run without a sandbox trust the build of an untrusted one.
 */
import type { BlobTransferStore } from '../../../protocols/blob/index.ts';
import type { BlobRef } from '../../../protocols/schema/files.ts';
import {
  type BuildStep,
  type BuiltEnvironment,
  CODE_FILE,
  type Dependencies,
  ENVIRONMENT_FILE,
  LOCK_FILE,
  type Runtime,
  siteDirectoryOf,
} from '../../../protocols/schema/function.ts';
import { type Answer, fail, succeed } from '../../../protocols/schema/outcome.ts';
import { type Run, type RunSpec, reportedExitStatus } from '../../../protocols/schema/run.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Clock, Random } from '../../base/lib/ports.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { hasTrustedOnlyNode } from '../access/trusted-code.ts';
import type { ClusterState } from '../cluster/feature-level.ts';
import { logTail, readOutput } from '../runs/run-log-tail.ts';
import { findProduct, hashOf, type ProductStore, retainProduct } from './build-products.ts';
import { warningsIn } from './build-warnings.ts';
import { stageSpec } from './stage-spec.ts';

const MAX_SEARCHED_BYTES = 1024 ** 2;

export interface BuildServiceOptions {
  readonly buildTimeLimitMs: number;
}

export interface BuildServiceDependencies extends ProductStore, ClusterState {
  readonly stateStore: Pick<StateStore, 'task' | 'tasks' | 'files' | 'featureLevel' | 'members'>;
  readonly admit: (spec: RunSpec) => Promise<Answer<Run>>;
  readonly finished: (runId: string, signal: AbortSignal) => Promise<Answer<Run>>;
  readonly blobStore: Pick<BlobTransferStore, 'open'>;
  readonly clock: Clock;
  readonly random: Random;
}

export interface BuildOrder {
  /** The task whose bundle declares the dependencies. It must be committed. */
  readonly task: Task;
  readonly runtime: Runtime;
  readonly platform: string;
  /** Whether to resolve or build again although an earlier deployment left a result for the same inputs. */
  readonly upgrade?: boolean;
  readonly onRun?: (runId: string, stage: BuildStep['stage']) => void;
  readonly onWarning?: (warning: string) => void;
}

interface Product {
  readonly file: BlobRef;
  readonly warnings: readonly string[];
}

interface RunningStep {
  readonly admitted: Promise<Answer<Run>>;
  readonly product: Promise<Answer<Product>>;
}

type Owner = Pick<Task, 'tenant' | 'untrusted'>;

const productKey = ({ untrusted }: Owner, key: string): string =>
  untrusted ? hashOf('untrusted', key) : key;

export class BuildService {
  readonly #options: BuildServiceOptions;
  readonly #deps: BuildServiceDependencies;
  readonly #running = new Map<string, RunningStep>();
  readonly #stopped = new AbortController();

  constructor(options: BuildServiceOptions, dependencies: BuildServiceDependencies) {
    this.#options = options;
    this.#deps = dependencies;
  }

  stop(): void {
    this.#stopped.abort();
  }

  /**
   * Returns the latest dependencies built from this manifest. Builds of the same function are preferred, so that a
   * redeploy keeps its package versions.
   */
  find(task: Owner & Pick<Task, 'name'>, runtime: Runtime, manifest: string): Dependencies | undefined {
    const matching = this.#built(task, runtime).filter(
      ({ dependencies }) => dependencies.manifest === manifest,
    );
    return (matching.findLast(({ name }) => name === task.name) ?? matching.at(-1))?.dependencies;
  }

  resolve(order: BuildOrder, manifest: string): Promise<Answer<BlobRef>> {
    return this.#step(order, 'resolve', hashOf('resolve', order.platform, manifest), {
      outputs: [LOCK_FILE],
    });
  }

  async install(order: BuildOrder, lock: BlobRef): Promise<Answer<BuiltEnvironment>> {
    const { task, runtime, platform } = order;
    const existing = this.#built(task, runtime)
      .flatMap(({ dependencies }) =>
        dependencies.lock.sha256 === lock.sha256 ? dependencies.environments : [],
      )
      .find((environment) => environment.platform === platform);
    if (existing !== undefined) return succeed(existing);
    const files = { inputs: [{ name: LOCK_FILE, ...lock }], outputs: [ENVIRONMENT_FILE] };
    const built = await this.#step(
      { ...order, upgrade: false },
      'install',
      hashOf('install', platform, lock.sha256),
      files,
    );
    return built.ok ? succeed({ platform, ...built.value }) : built;
  }

  /** Returns the code that a build with this key produced for the tenant, if a version or a failed deployment has it. */
  findCode(owner: Task, key: string): BlobRef | undefined {
    const version = this.#reusable(owner).findLast((task) => task.deployment?.built?.key === key);
    return (
      findProduct(this.#deps, owner, productKey(owner, key)) ??
      (version && { sha256: version.sha256, size: version.size })
    );
  }

  /** @param key a hash of all inputs of the build, including the platform */
  buildCode(order: BuildOrder, command: string, key: string): Promise<Answer<BlobRef>> {
    return this.#step(order, 'build', key, { command, outputs: [CODE_FILE] });
  }

  /** The versions whose builds the owner may reuse. */
  #reusable(owner: Owner): Task[] {
    const needsTrust = !owner.untrusted && hasTrustedOnlyNode(this.#deps);
    return this.#deps.stateStore
      .tasks()
      .filter((task) => tenantOf(task) === tenantOf(owner) && !(needsTrust && task.untrusted));
  }

  #built(owner: Owner, runtime: Runtime): { name: string; dependencies: Dependencies }[] {
    return this.#reusable(owner).flatMap((task) => {
      const dependencies = task.deployment?.dependencies;
      return dependencies?.runtime === runtime ? [{ name: task.name, dependencies }] : [];
    });
  }

  /** Concurrent requests for the same step share one run. */
  async #step(
    order: BuildOrder,
    stage: BuildStep['stage'],
    inputsKey: string,
    fields: Partial<Pick<RunSpec, 'command' | 'inputs' | 'outputs'>>,
  ): Promise<Answer<BlobRef>> {
    const { task, runtime, platform } = order;
    const key = productKey(task, inputsKey);
    const retained = order.upgrade ? undefined : findProduct(this.#deps, task, key);
    if (retained !== undefined) return succeed(retained);
    const id = `${tenantOf(task)}\n${key}`;
    let step = this.#running.get(id);
    if (step === undefined) {
      const site = stage === 'build' ? siteDirectoryOf(task.settings) : undefined;
      const admitted = this.#deps.admit({
        ...stageSpec(task, 'build', this.#options.buildTimeLimitMs, this.#deps),
        command: `${runtime}-build ${stage}`,
        build: { stage, runtime, platform, ...(site !== undefined && { site }) },
        ...fields,
      });
      const product = admitted
        .then((run) => (run.ok ? this.#product(run.value.spec.id, stage) : run))
        .then(async (made) => {
          // A live version takes its new environment at once, so only a deployment needs the product retained.
          const isDeployment = this.#deps.stateStore.task(task.id)?.staged;
          if (made.ok && isDeployment) await retainProduct(this.#deps, task, { stage, key }, made.value.file);
          return made;
        })
        .finally(() => this.#running.delete(id));
      step = { admitted, product };
      this.#running.set(id, step);
    }
    const announced = step.admitted.then((run) => run.ok && order.onRun?.(run.value.spec.id, stage));
    const [product] = await Promise.all([step.product, announced]);
    if (!product.ok) return product;
    for (const warning of product.value.warnings) order.onWarning?.(warning);
    return succeed(product.value.file);
  }

  async #product(runId: string, stage: BuildStep['stage']): Promise<Answer<Product>> {
    const finished = await this.#deps.finished(runId, this.#stopped.signal);
    if (this.#stopped.signal.aborted)
      return fail({
        code: 'NO_MASTER',
        message: 'the master changed during the build; deploy again',
        retryAfterSeconds: 1,
      });
    if (!finished.ok) return finished;
    const { state, result, error } = finished.value;
    const [file] = result?.files ?? [];
    if (state === 'succeeded' && result !== null && file !== undefined) {
      const log = await readOutput(result.stderr, this.#deps.blobStore);
      const warnings = warningsIn(log.subarray(0, MAX_SEARCHED_BYTES).toString(), runId);
      return succeed({ file: { sha256: file.sha256, size: file.size }, warnings });
    }
    // The run's exit status is the builder's, which prints the status of the command that failed.
    const isReported = stage === 'build' && reportedExitStatus(error) === 1;
    const cause =
      state === 'timed_out'
        ? `it exceeded --build-time-limit-ms (${this.#options.buildTimeLimitMs / 1000} s)`
        : isReported
          ? 'see its output'
          : (error ?? state);
    const log = await logTail(finished.value, this.#deps.blobStore);
    const isCommand = stage === 'build';
    const summary = `the ${isCommand ? 'build command' : 'dependency build'} (run ${runId}) failed`;
    const details = `${cause}${log}`;
    return fail({
      code: 'UNPROCESSABLE',
      message: `${summary}, so the function is unchanged: ${details}`,
      ...(state === 'failed' && result !== null && { reason: 'BUILD_FAILED' }),
      symptoms: { build: { isCommand, summary, details } },
    });
  }
}
