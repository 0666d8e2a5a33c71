/** Makes a container image the root of a run, and finds what to start in it. */

import { basename, join } from 'node:path';
import {
  commandOfImage,
  IMAGE_WORK_DIRECTORY,
  type ImageVariant,
  ownerOfImage,
  storedLayers,
} from '../../../protocols/schema/oci-image.ts';
import { type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { DEFAULT_TENANT } from '../../../protocols/schema/tenant.ts';
import type { BundleLease } from '../../code/bundle/types.ts';
import { findProgram, readImageAccounts } from '../../code/images/image-root.ts';
import {
  argumentVector,
  homeOfImage,
  OWN_ARCHITECTURE,
  searchPathOf,
  variablesOfImage,
} from '../../code/images/start.ts';
import { serverCommand } from '../../code/runtimes/http/runtime.ts';
import { bridgeCommand } from '../../code/runtimes/provided/runtime.ts';
import type { HandlerOptions, SandboxCommand } from '../../code/runtimes/types.ts';
import { splitCommand } from '../command.ts';
import { SHOWN_PROGRAMS } from '../isolation/image-view.ts';
import type { Argv } from '../process/driver.ts';
import { ENV } from '../process/instrument.ts';
import { invalidRun, type LaunchFailure, type LaunchSpec, notStarted } from '../process/launch.ts';
import { isLayered } from './layers.ts';
import { type LaunchPlan, PREPARED, type StepFactory } from './step.ts';

export const imageStep: StepFactory = (run, services) => {
  const { cwd, kill } = run;
  const { isolator, functions } = services;
  const image = run.process.deployment?.image;
  if (image === undefined) return null;
  let root: BundleLease | undefined;
  return {
    async prepare(plan) {
      if (!isolator.sandboxed)
        return notStarted('an image needs a sandbox, which this node lacks; run "fsched doctor" on it');
      const variant = image.variants.find(({ architecture }) => architecture === OWN_ARCHITECTURE);
      if (variant === undefined)
        return notStarted(`the image is not built for ${OWN_ARCHITECTURE}, the architecture of this node`);
      const { registryCredentials: credentials = null, tenant } = run.policy;
      const pull = {
        tenant: tenant?.name ?? DEFAULT_TENANT,
        owner: ownerOfImage(tenant?.name ?? DEFAULT_TENANT, image),
        source: image.source,
        variant,
        sha256: run.process.sha256,
        credentials,
        stored: storedLayers(image),
      };
      const lease = await functions().images.acquire(pull, kill);
      if (!lease.ok) return notStarted(`the image could not be pulled: ${lease.error.message}`);
      root = lease.value;
      const program = findStart(run, variant, root.directory);
      if (!program.ok) return program;
      const variables = { ...variablesOfImage(variant), FSCHED_WORK_DIR: IMAGE_WORK_DIRECTORY };
      const accounts = readImageAccounts(root.directory);
      const home = isLayered(run, services) ? { home: homeOfImage(variant, accounts.passwd) } : {};
      plan.image = { program: program.value, variables, accounts, ...home };
      plan.access.image = { root: root.directory, workDirectory: cwd };
      plan.access.cwd = plan.codeDirectory = variant.workingDirectory;
      return PREPARED;
    },
    cleanup: () => root?.release(),
  };
};

function findStart(run: LaunchSpec, variant: ImageVariant, root: string): Outcome<Argv, LaunchFailure> {
  const { image, handler } = run.process.deployment ?? {};
  const argv = run.job.kind === 'command' ? run.job.argv : undefined;
  const isOwn =
    (handler ?? argv) != null || (image !== undefined && run.process.command === commandOfImage(image));
  const command = isOwn ? succeed(undefined) : splitCommand(run.process.command);
  if (!command.ok) return command;
  const [name = '', ...rest] =
    argv ??
    argumentVector(variant, {
      command: command.value,
      serve: handler?.command,
      args: image?.handler === undefined ? run.process.args : [image.handler],
    });
  const { workingDirectory } = variant;
  const found = findProgram(root, name, {
    workingDirectory,
    searchPath: searchPathOf(variant, run.process.environment),
  });
  return found.ok ? succeed([found.value, ...rest]) : invalidRun(found.error);
}

/** Wraps the image's program in the bridge for its handler's runtime. */
export function imageCommand(options: HandlerOptions, program: Argv): Outcome<SandboxCommand, string> {
  const found = (options.handler.runtime === 'http' ? serverCommand : bridgeCommand)(options, program);
  if (!found.ok) return found;
  const [bridge, ...words] = found.value.words;
  // Drop these variables, because they name directories of a bundle and of the node.
  const { LD_LIBRARY_PATH: _libraries, LAMBDA_RUNTIME_DIR: _runtime, ...variables } = found.value.variables;
  return succeed({ words: [join(SHOWN_PROGRAMS, basename(bridge)), ...words], variables, readOnly: [] });
}

/** A profiler sets its variable through env(1), which an image may lack. */
export function replaceEnvProgram(plan: LaunchPlan, unwrapped: Argv): void {
  if (plan.image === null || plan.program === unwrapped || plan.program[0] !== ENV) return;
  const assignments = plan.program.slice(1, -unwrapped.length).map((word) => word.split(/=(.*)/s, 2));
  plan.environment = { ...plan.environment, ...Object.fromEntries(assignments) };
  plan.program = unwrapped;
}
