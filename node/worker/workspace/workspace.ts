/**
 * The files, mounts and variables of one run. Steps prepare and collect in the order of STEPS, and clean up in
 * reverse. The model is Nomad's task hooks.
 */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fail, messageOf, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { revisionOf } from '../../../protocols/schema/runtime-revision.ts';
import { variableOf } from '../../../protocols/schema/secret.ts';
import { placeSecrets, removeSecrets } from '../isolation/secret-files.ts';
import { giveTo, makeWorkDirectory, workDirectoryOf } from '../isolation/work-directory.ts';
import type { ProcessSpec } from '../process/driver.ts';
import { type Collected, KILLED, type LaunchFailure } from '../process/launch.ts';
import { ProcessControl } from '../process/process-control.ts';
import { installsDependencies } from '../workload.ts';
import { buildStep, buildTreeStep, systemStep } from './build.ts';
import { bundlesStep } from './bundles.ts';
import { commandStep } from './command.ts';
import { compiledStep, compileStep } from './compiled.ts';
import { handlerStep } from './handler.ts';
import { identityStep } from './identity.ts';
import { imageStep, replaceEnvProgram } from './image.ts';
import { inputsStep } from './inputs.ts';
import { lambdaLayersStep } from './lambda-layers.ts';
import { layersStep } from './layers.ts';
import { isFilledByDriver, layoutStep } from './layout.ts';
import { networkStep } from './network.ts';
import { outputsStep } from './outputs.ts';
import { programStep } from './program.ts';
import { restartStep } from './restart.ts';
import {
  type LaunchPlan,
  PREPARED,
  type RunContext,
  type RunRequest,
  type Step,
  type StepFactory,
  type WorkspaceServices,
} from './step.ts';
import { taskFileStep } from './task-file.ts';
import { variablesStep } from './variables.ts';
import { virtualEnvironmentStep } from './virtual-environment.ts';
import { volumesStep } from './volumes.ts';

const instrumentStep: StepFactory = ({ instrument, directory, owner }) => {
  if (instrument == null) return null;
  return {
    async prepare(plan) {
      const { program } = plan;
      plan.program = await instrument.wrap(program, directory, owner);
      replaceEnvProgram(plan, program);
      return PREPARED;
    },
    collect: () => instrument.collect(directory).then(() => ({})),
  };
};

const secretsStep: StepFactory = (run, { isolator }) => {
  const { directory, owner } = run;
  const files = run.process.secrets.filter(({ name }) => variableOf(name) === null);
  if (files.length === 0 || installsDependencies(run.job)) return null;
  return {
    async prepare(plan) {
      plan.access.secrets = await placeSecrets(directory, files, owner);
      plan.environment = {
        ...plan.environment,
        FSCHED_SECRETS_DIR: isolator.shownSecrets(plan.access.secrets),
      };
      return PREPARED;
    },
    cleanup: () => removeSecrets(directory),
  };
};

const STEPS: readonly StepFactory[] = [
  systemStep,
  networkStep,
  identityStep,
  imageStep,
  layoutStep,
  // Without an image, one of these two steps provides the code.
  taskFileStep,
  bundlesStep,
  layersStep,
  lambdaLayersStep,
  buildTreeStep,
  virtualEnvironmentStep,
  inputsStep,
  // One of these five steps sets the program.
  programStep,
  handlerStep,
  buildStep,
  commandStep,
  compileStep,
  compiledStep,
  outputsStep,
  instrumentStep,
  secretsStep,
  variablesStep,
  restartStep,
  // This comes last, because the previous version stops for it.
  volumesStep,
];

export class Workspace {
  readonly #run: RunContext;
  readonly #services: WorkspaceServices;
  readonly #steps: Step[] = [];

  private constructor(run: RunContext, services: WorkspaceServices) {
    this.#run = run;
    this.#services = services;
  }

  /** Creates the empty run directory, unless only the driver needs it. The caller must call `cleanup`. */
  static async create(run: RunRequest, services: WorkspaceServices): Promise<Workspace> {
    const { isolator } = services;
    const directory = workDirectoryOf(isolator.root, run.name, run.attempt);
    const isUntouched = !run.isWarm && run.instrument == null && run.process.secrets.length === 0;
    if (!isUntouched || !isFilledByDriver(run, services) || existsSync(directory))
      await makeWorkDirectory(isolator.root, run.name, run.attempt);
    const cwd = join(directory, 'work');
    return new Workspace({ ...run, directory, cwd, owner: isolator.ownerOf(run.user) }, services);
  }

  /**
   * Runs the preparation of each step and returns the process to start.
   * @throws file system errors, and the abort reason of `kill`
   */
  async prepare(): Promise<Outcome<Omit<ProcessSpec, 'onExit'>, LaunchFailure>> {
    const { directory, owner, kill, isWarm } = this.#run;
    const plan = emptyPlan(this.#run);
    for (const create of STEPS) {
      const step = create(this.#run, this.#services);
      if (step === null) continue;
      this.#steps.push(step);
      const prepared = await step.prepare(plan);
      if (kill.aborted) return fail(KILLED);
      if (!prepared.ok) return prepared;
    }
    if (plan.file === null && plan.access.pending === undefined) await giveTo(owner, directory);
    const mayRemove = this.#steps.every((step) => step.collect === undefined);
    return succeed({ ...plan, input: plan.input(), launch: this.#run, directory, mayRemove, isWarm });
  }

  /** Collects the results of all steps. Never rejects. If several steps have a problem, the first is reported. */
  async collect(wasStopped: boolean): Promise<Collected> {
    let collected: Collected = {};
    for (const step of this.#steps) {
      const part = await step.collect?.(wasStopped).catch((error: unknown) => ({
        problem: `the results of the run could not be collected: ${messageOf(error)}`,
      }));
      collected = { ...part, ...collected };
    }
    return collected;
  }

  /** Cleans up the workspace. Never rejects, and may be repeated. Resolves to whether the run directory is gone. */
  async cleanup(isRemoved: boolean): Promise<boolean> {
    const { leftovers, logger } = this.#services;
    for (const step of this.#steps.splice(0).reverse()) {
      try {
        await step.cleanup?.();
      } catch (error) {
        logger.error({ err: error, runId: this.#run.name }, 'workspace cleanup failed');
      }
    }
    return isRemoved || leftovers.remove(this.#run.directory);
  }
}

const emptyPlan = ({ process, job, resident, cwd, access }: RunContext): LaunchPlan => ({
  program: [''],
  environment: {},
  runtimeVariables: {},
  input: () => (resident || !('parameters' in job) ? null : job.parameters),
  codeDirectory: cwd,
  revision: revisionOf(process),
  environmentDirectory: null,
  image: null,
  file: null,
  bytes: 0,
  allowance: { bytes: 0, files: 0 },
  access: { cwd, ...access },
  control: new ProcessControl(),
});
