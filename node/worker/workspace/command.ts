/** Runs a release command or a one-off command in place of the function, with the function's environment. */
import { lambdaVariables } from '../../code/runtimes/command.ts';
import { serverShell, serverVariables, shellEnvironment } from '../../code/runtimes/http/runtime.ts';
import type { Argv } from '../process/driver.ts';
import { linkAliases } from './handler.ts';
import { checkArguments } from './program.ts';
import { expose, findInterpreter } from './runtime.ts';
import { PREPARED, type StepFactory } from './step.ts';

/** The shell looks the program up in the function's PATH, and exits with 126 or 127 if it cannot start it. */
const LOOK_UP: Argv = ['/bin/sh', '-c', 'exec "$@"', 'sh'];

export const commandStep: StepFactory = (run, services) => {
  const { process, job } = run;
  if (job.kind !== 'command') return null;
  return {
    async prepare(plan) {
      const checked = checkArguments(job.argv);
      if (!checked.ok) return checked;
      const memoryBytes = services.isolator.memoryLimitBytes(process.memoryBytes);
      const own = { ...(process.function ?? { name: process.fileName, version: 1 }), memoryBytes };
      const handler = process.deployment?.handler;
      if (handler)
        plan.runtimeVariables =
          handler.runtime === 'http' ? serverVariables(own) : lambdaVariables({ ...plan, function: own });
      if (plan.image !== null) {
        // Drop these variables, because they name directories of a bundle and of the node.
        const {
          LD_LIBRARY_PATH: _libraries,
          LAMBDA_RUNTIME_DIR: _runtime,
          ...variables
        } = plan.runtimeVariables;
        plan.runtimeVariables = variables;
        plan.program = plan.image.program;
        return PREPARED;
      }
      const interpreter = findInterpreter(run, services);
      if (!interpreter.ok) return interpreter;
      const { prefix, ...shell } =
        handler?.runtime === 'http'
          ? serverShell(interpreter.value, plan, memoryBytes)
          : { ...shellEnvironment(interpreter.value, plan, memoryBytes), prefix: [] };
      plan.program = [...LOOK_UP, ...prefix, ...job.argv];
      plan.runtimeVariables = { ...plan.runtimeVariables, ...shell.variables };
      if (shell.aliases !== undefined) await linkAliases(shell.aliases, plan, run);
      return expose({ ...shell, words: plan.program }, plan, run, services);
    },
  };
};
