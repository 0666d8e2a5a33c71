/**
 * Runs one step of a dependency build in place of the task. The other workspace steps give a build no secrets or task
 * variables.
 */
import { join } from 'node:path';
import { SOCKET_NAME } from '../../environments/proxy/relay-address.ts';
import type { BuildProxy } from '../../environments/proxy/server.ts';
import { notStarted } from '../exec/executor.ts';
import { temporaryDirectoryOf } from './layout.ts';
import { expose, findInterpreter } from './runtime.ts';
import type { StepFactory } from './step.ts';

/**
 * A build needs disk space for two working copies besides its output archive: the installer's cache and the installed
 * packages.
 */
const WORKING_COPIES = 2;
const EXTRA_FILES = 1_000_000;
/** Installers unpack many packages in parallel. */
const OPEN_FILES = 16_384;

export const buildStep: StepFactory = (run, services) => {
  const { order, cwd } = run;
  const step = order.build;
  if (step === undefined) return null;
  let proxy: BuildProxy | undefined;
  return {
    async prepare(plan) {
      const { builder, buildProxy, maxFileBytes } = services.functions();
      if (builder === null)
        return notStarted(
          'dependency builds are turned off on this node; start it with --builds on, or vendor the dependencies',
        );
      if (order.user.user.uid === 0)
        return notStarted(
          'dependency builds never run as root, and this node runs programs as root; start it without --run-as root, or vendor the dependencies',
        );
      const interpreter = findInterpreter(order, services);
      if (!interpreter.ok) return interpreter;
      const installed = interpreter.value?.installed;
      if (installed?.platform !== step.platform)
        return notStarted(
          `the build is for ${step.platform}, but this node has ${installed?.platform}; deploy the function again`,
        );
      const entry = order.entry ?? order.fileName;
      const isProxied = plan.access.network === false;
      const command = (await builder(installed)).command({
        step,
        entry,
        codeDirectory: plan.codeDirectory,
        workDirectory: cwd,
        isProxied,
      });
      if (!command.ok) return notStarted(command.error);
      if (isProxied) {
        proxy = buildProxy.create(command.value.routes);
        await proxy.listen(join(temporaryDirectoryOf(run), SOCKET_NAME), run.owner);
      }
      plan.program = command.value.words;
      // These variables may contain registry credentials, so they must not become arguments of `env`.
      plan.environment = command.value.variables;
      plan.allowance.bytes += WORKING_COPIES * maxFileBytes;
      plan.allowance.files += EXTRA_FILES;
      plan.access.openFiles = OPEN_FILES;
      return expose(command.value, plan, run, services);
    },
    cleanup: () => proxy?.[Symbol.dispose](),
  };
};
