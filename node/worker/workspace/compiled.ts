/** Shows a function its compiled code, and prepares the process that compiles it. See ../exec/compiler.ts. */

import { symlink, unlink } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { succeeds } from '../../base/lib/or-null.ts';
import { defaultsOf } from '../../code/runtimes/installed.ts';
import { PROGRAM_DIRECTORY } from '../../code/runtimes/programs.ts';
import { python } from '../../code/runtimes/python/runtime.ts';
import { bytecodeHookOf } from '../../code/runtimes/python/virtual-environment.ts';
import type { Installation, Interpreter } from '../../code/runtimes/types.ts';
import { exempt } from './directories.ts';
import { addEntries } from './entries.ts';
import { expose, findInterpreter } from './runtime.ts';
import {
  type LaunchPlan,
  PREPARED,
  type RunContext,
  type StepFactory,
  type WorkspaceServices,
} from './step.ts';
import { UntrustedEntry } from './untrusted-entry.ts';

const SHOWN_DIRECTORY = '/.fsched/compiled';
export const ARCHIVE = 'compiled.tar';
export const MAX_COMPILED_BYTES = 256 * 1024 ** 2;
/** A compiler stops by itself at these limits, and keeps what it has done. */
export const BUDGET = { bytes: MAX_COMPILED_BYTES / 2, cpuSeconds: 60 };
/** The working directory has the function's files, from which a compiler must load nothing. */
const SCRIPT = `mkdir "$0" && cd "$0" || exit; "$@"; exec tar -cf ../${ARCHIVE} .`;

export const compiledStep: StepFactory = (run, services) => {
  const { compiler, isolator } = services;
  // The samples of a benchmark must all do the same work.
  if (!compiler || !isolator.sandboxed || ['build', 'benchmark', 'compile'].includes(run.job.kind))
    return null;
  const held = new AsyncDisposableStack();
  return {
    cleanup: () => held.disposeAsync(),
    async prepare(plan) {
      const { access } = plan;
      const interpreter = interpreterOf(run, services);
      if (interpreter === null) return PREPARED;
      const lease = compiler.find(run, interpreter, access.bundles ?? {});
      if (lease === null) return PREPARED;
      held.defer(lease.release);
      access.opt = [
        ...(access.opt ?? []),
        { kind: 'directory', source: lease.directory, path: SHOWN_DIRECTORY },
      ];
      plan.environment = { ...plan.environment, FSCHED_COMPILED_DIR: SHOWN_DIRECTORY };
      const { installed } = interpreter;
      if (installed.runtime === 'python') await addBytecodeHook(installed, plan, run);
      // Node looks for its cache in a directory that is named after the uid.
      const shared = lease.entries.find((name) => name.endsWith('-UID'));
      if (shared === undefined) return PREPARED;
      const link = join(lease.directory, shared.replace(/UID$/, String(run.user.user.uid)));
      await succeeds(symlink(shared, link));
      if (run.user.own) held.defer(() => unlink(link).catch(() => undefined));
      return PREPARED;
    },
  };
};

function interpreterOf(run: RunContext, services: WorkspaceServices): Interpreter | null {
  const found = findInterpreter(run, services);
  if (found.ok && found.value !== null) return found.value;
  // A script without dependencies names no interpreter. The first Python on the search path is the node's default.
  const installed = isPythonScript(run) && defaultsOf(services.functions().runtimes()).python;
  return installed ? { language: python, installed } : null;
}

const isPythonScript = ({ job, process }: RunContext): boolean =>
  job.kind === 'run' && process.deployment?.handler === null && process.command === python.command;

async function addBytecodeHook(installed: Installation, plan: LaunchPlan, run: RunContext): Promise<void> {
  if (plan.virtualEnvironment !== undefined) {
    const { path, text } = bytecodeHookOf(installed, PROGRAM_DIRECTORY);
    await addEntries([[join(basename(plan.virtualEnvironment), path), text]], plan, run);
    exempt(plan, 1);
  } else if (plan.program[0] === installed.executable || isPythonScript(run)) {
    // sitecustomize.py cannot tell an empty variable from a missing one.
    if (run.process.environment?.some(({ name, value }) => name === 'PYTHONPATH' && value === '')) return;
    plan.access.readOnly = [...(plan.access.readOnly ?? []), PROGRAM_DIRECTORY];
    // sitecustomize.py restores the variable. A shell that starts Python would see it, so that gets none.
    plan.runtimeVariables = { ...plan.runtimeVariables, PYTHONPATH: PROGRAM_DIRECTORY };
  }
}

export const compileStep: StepFactory = (run, services) => {
  const { job, directory, user } = run;
  if (job.kind !== 'compile') return null;
  return {
    async prepare(plan) {
      const { language, installed } = job.interpreter;
      const script = language.scriptCommand(installed, plan);
      const output = join(directory, 'compiled');
      const words = [installed.executable, ...(language.compiler ?? []), output];
      plan.program = ['/bin/sh', '-c', SCRIPT, output, ...words, `${BUDGET.bytes}`, `${BUDGET.cpuSeconds}`];
      plan.runtimeVariables = script.variables;
      // This keeps the layers' programs and libraries off the search paths.
      delete plan.layers;
      return expose(script, plan, run, services);
    },
    async collect(wasStopped) {
      await using archive = await UntrustedEntry.open(directory, ARCHIVE, user.user.uid);
      if (wasStopped || archive === null || archive.size > MAX_COMPILED_BYTES)
        return { problem: 'the compiler failed or exceeded a limit' };
      await job.store(archive.path);
      return {};
    },
  };
};
