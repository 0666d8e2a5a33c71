/** The argument vector of a plain program: `COMMAND FILE INPUT_SIZE`, or `COMMAND ARGS`. */

import { createReadStream } from 'node:fs';
import { join, relative, resolve } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { formatBytes } from '../../base/lib/format.ts';
import { isInside } from '../../base/os/installation.ts';
import { SHEBANG_BYTES, shebangOf, substitutesFor } from '../../code/runtimes/shebang.ts';
import { resolveProgram, splitCommand } from '../command.ts';
import { MOUNT_POINTS } from '../isolation/types.ts';
import type { Argv } from '../process/driver.ts';
import { invalidRun, type LaunchFailure, notStarted } from '../process/launch.ts';
import { type WarmStart, warmWords } from '../warm/shims.ts';
import { makeFile } from './directories.ts';
import { expose, findInterpreter } from './runtime.ts';
import {
  type LaunchPlan,
  PREPARED,
  type Preparation,
  type RunContext,
  type StepFactory,
  type WorkspaceServices,
} from './step.ts';

/** MAX_ARG_STRLEN of execve(2), which includes the terminating zero. */
const MAX_ARGUMENT_BYTES = 128 * 1024;
/**
 * The limit on the total size of the arguments: half of the usual ARG_MAX, which also has to hold the environment. It
 * also keeps the message to the launcher within its size limit.
 */
const MAX_ARGUMENTS_BYTES = 1024 ** 2;

export const programStep: StepFactory = (run, services) => {
  const { process, job } = run;
  if ((job.kind !== 'run' && job.kind !== 'benchmark') || process.deployment?.handler != null) return null;
  return {
    async prepare(plan) {
      const words = splitCommand(process.command);
      if (!words.ok) return words;
      const checked = checkArguments(process.args ?? []);
      if (!checked.ok) return checked;
      if (plan.image !== null) {
        plan.program = plan.image.program;
        return PREPARED;
      }
      const [name = '', ...options] = words.value;
      const head = await findHead(name, plan, run, services);
      if (!head.ok) return head;
      const file = join(plan.codeDirectory, process.entry ?? process.fileName);
      const command: Argv = [...head.value, ...options];
      const args = process.args ?? [file, String(job.inputSize)];
      const start: WarmStart | null = run.isWarm
        ? warmWords(command, file, run.directory)
        : { words: [...command, ...args] };
      if (start === null) return notStarted('this command cannot be pre-warmed');
      if (start.shim !== undefined) await makeFile(start.shim.path, start.shim.text, run.owner);
      plan.program = start.words;
      return PREPARED;
    },
  };
};

export function checkArguments(args: readonly string[]): Preparation {
  const remedy = 'pass the data on standard input or as an input file';
  if (args.some((arg) => arg.includes('\0')))
    return invalidRun(`an argument contains a NUL character; ${remedy}`);
  const sizes = args.map((arg) => Buffer.byteLength(arg) + 1);
  if (sizes.some((size) => size > MAX_ARGUMENT_BYTES))
    return invalidRun(`an argument is longer than ${formatBytes(MAX_ARGUMENT_BYTES)}; ${remedy}`);
  if (sizes.reduce((sum, size) => sum + size, 0) > MAX_ARGUMENTS_BYTES)
    return invalidRun(`the arguments total more than ${formatBytes(MAX_ARGUMENTS_BYTES)}; ${remedy}`);
  return PREPARED;
}

/** Returns the words that replace the command's first word. It also sets the variables that locate dependencies. */
async function findHead(
  name: string,
  plan: LaunchPlan,
  run: RunContext,
  services: WorkspaceServices,
): Promise<Outcome<Argv, LaunchFailure>> {
  const interpreter = findInterpreter(run, services);
  if (!interpreter.ok) return interpreter;
  if (interpreter.value !== null) {
    const { language, installed } = interpreter.value;
    const script = language.scriptCommand(installed, plan);
    const exposed = expose(script, plan, run, services);
    if (!exposed.ok) return exposed;
    plan.runtimeVariables = script.variables;
    if (language.programNames.includes(name)) return succeed(script.words);
    const { environmentDirectory, virtualEnvironment } = plan;
    if (virtualEnvironment !== undefined && !name.includes('/')) {
      const own = await resolveProgram(`bin/${name}`, '', virtualEnvironment);
      if (own.ok) return succeed([join(virtualEnvironment, 'bin', name)]);
    }
    const unpacked = plan.access.bundles?.environment;
    const command = join(language.packageCommands, name);
    const mayBeInstalled = environmentDirectory !== null && unpacked !== undefined && !name.includes('/');
    if (mayBeInstalled && (await resolveProgram(command, '', unpacked)).ok)
      return succeed([join(environmentDirectory, command)]);
  }
  const found = await (name.includes('/')
    ? findByPath(name, plan, run, services)
    : services.findProgram(name));
  if (found.ok) return succeed([found.value]);
  const substitute = await findSubstitute(name, plan, run, services);
  return substitute === null ? found : succeed([substitute]);
}

async function findByPath(
  name: string,
  plan: LaunchPlan,
  { process, user, directory, cwd }: RunContext,
  { isolator }: WorkspaceServices,
): Promise<Outcome<string, LaunchFailure>> {
  const path = resolve(cwd, name);
  const code = plan.access.bundles?.code;
  // The driver may not have copied the task's file yet.
  if (code === undefined && path === join(cwd, process.entry ?? process.fileName)) return succeed(path);
  const base = [cwd, MOUNT_POINTS.code].find((place) => isInside(path, place));
  if (
    code === undefined ||
    base === undefined ||
    process.inputs.some((input) => join(cwd, input.name) === path)
  )
    return resolveProgram(name, '', cwd, (each) => isolator.allows(user, each, directory));
  // Look the program up in the bundle itself, because the links in the working directory resolve only inside the
  // sandbox.
  const inside = relative(base, path);
  const found = await resolveProgram(`./${inside}`, '', code);
  if (found.ok) return succeed(join(plan.codeDirectory, inside));
  if (found.error.code === 'NOT_FOUND')
    return invalidRun(`the program "${name}" is not in the function's code; correct the command`);
  return notStarted(
    `the program "${name}" is not executable; run "chmod +x" on it and deploy again, and check that the node's data directory is not mounted noexec`,
  );
}

/**
 * Finds a substitute if this node lacks the interpreter that a `#!` line names, such as a Python in the author's
 * virtualenv. Returns null if there is none, or if the command did not come from the `#!` line: an explicit command is
 * never changed.
 */
async function findSubstitute(
  program: string,
  plan: LaunchPlan,
  { process, cwd }: RunContext,
  { findProgram }: WorkspaceServices,
): Promise<string | null> {
  const script =
    plan.file?.source ?? join(plan.access.bundles?.code ?? cwd, process.entry ?? process.fileName);
  const head = await buffer(createReadStream(script, { end: SHEBANG_BYTES - 1 })).catch(() => null);
  if (head === null || shebangOf(head) !== process.command) return null;
  for (const name of substitutesFor(program)) {
    const found = await findProgram(name);
    if (found.ok) return found.value;
  }
  return null;
}
