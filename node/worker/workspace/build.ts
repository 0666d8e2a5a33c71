/**
 * Runs one step of a build in place of the task. A dependency build gets no secrets or task variables. A build command
 * gets those that the master sent, through the build program.
 */

import { join } from 'node:path';
import { hasBehaviour } from '../../../protocols/schema/runtime-revision.ts';
import { variableOf } from '../../../protocols/schema/secret.ts';
import { DEFAULT_TENANT, isSharedWith } from '../../../protocols/schema/tenant.ts';
import { runsOn, systemOf } from '../../base/lib/system-platform.ts';
import type { CommandRequest } from '../../code/environments/job.ts';
import { SOCKET_NAME } from '../../code/environments/proxy/relay-address.ts';
import type { BuildProxy } from '../../code/environments/proxy/server.ts';
import { shellEnvironment } from '../../code/runtimes/http/runtime.ts';
import { LAUNCHER } from '../../code/runtimes/programs.ts';
import type { Interpreter } from '../../code/runtimes/types.ts';
import { MOUNT_POINTS } from '../isolation/types.ts';
import { makeDirectory } from '../isolation/work-directory.ts';
import { notStarted } from '../process/launch.ts';
import { makeLink } from './directories.ts';
import { temporaryDirectoryOf } from './layout.ts';
import { expose, findInterpreter } from './runtime.ts';
import { type LaunchPlan, PREPARED, type RunContext, type StepFactory } from './step.ts';

/**
 * A build needs disk space for two working copies besides its output archive: the installer's cache and the installed
 * packages.
 */
const WORKING_COPIES = 2;
const EXTRA_FILES = 1_000_000;
/** Installers unpack many packages in parallel. */
const OPEN_FILES = 16_384;

export const buildStep: StepFactory = (run, services) => {
  const { job, cwd } = run;
  if (job.kind !== 'build') return null;
  const { step } = job;
  let proxy: BuildProxy | undefined;
  return {
    async prepare(plan) {
      const { builder, buildProxy, maxFileBytes, sharedWith } = services.functions();
      if (builder === null)
        return notStarted(
          'dependency builds are turned off on this node; start it with --builds on, or vendor the dependencies',
        );
      if (run.user.user.uid === 0)
        return notStarted(
          'dependency builds never run as root, and this node runs programs as root; start it without --run-as root, or vendor the dependencies',
        );
      const interpreter = findInterpreter(run, services);
      if (!interpreter.ok) return interpreter;
      const installed = interpreter.value?.installed;
      if (interpreter.value === null || installed?.platform !== step.platform)
        return notStarted(
          `the build is for ${step.platform}, but this node has ${installed?.platform}; deploy the function again`,
        );
      const entry = run.process.entry ?? run.process.fileName;
      const isProxied = plan.access.network === false;
      const tenant = run.policy.tenant?.name ?? DEFAULT_TENANT;
      const own = step.stage === 'build' ? commandOf(interpreter.value, plan, run) : null;
      const command = (await builder(installed)).command({
        step,
        entry,
        codeDirectory: plan.codeDirectory,
        workDirectory: cwd,
        isProxied,
        ...(!isSharedWith(tenant, sharedWith) && { withheldFrom: tenant }),
        ...(own && { codeDirectory: sourceOf(run), command: own }),
      });
      if (!command.ok) return notStarted(command.error);
      if (isProxied) {
        proxy = buildProxy.create(tenant, command.value.routes);
        await proxy.listen(join(temporaryDirectoryOf(run), SOCKET_NAME), run.owner);
      }
      plan.program = command.value.words;
      // These variables may contain registry credentials, so they must not become arguments of `env`.
      plan.environment = command.value.variables;
      plan.allowance.bytes += WORKING_COPIES * maxFileBytes;
      plan.allowance.files += EXTRA_FILES;
      plan.access.openFiles = OPEN_FILES;
      // Without a sandbox, a toolchain that the run's user cannot reach must not stop commands that do not use it.
      const needed = own && !services.isolator.sandboxed ? own.shell : command.value;
      return expose({ ...command.value, readOnly: needed.readOnly }, plan, run, services);
    },
    cleanup: () => proxy?.[Symbol.dispose](),
  };
};

/** Where a build command sees the unchanged source. */
const sourceOf = ({ directory }: RunContext): string => join(directory, 'source');

/**
 * Gives a build command an empty directory for its copy of the source. In a sandbox that directory is mounted where the
 * code will run, because tools such as Next.js and Bundler record absolute paths.
 */
export const buildTreeStep: StepFactory = (run, { isolator }) => {
  const { directory, owner } = run;
  if (run.job.kind !== 'build' || run.job.step.stage !== 'build') return null;
  return {
    async prepare(plan) {
      const source = sourceOf(run);
      const tree = join(directory, 'tree');
      const unpacked = plan.access.bundles?.code;
      await makeDirectory(tree, owner);
      if (isolator.sandboxed && unpacked !== undefined) {
        await makeDirectory(source, owner);
        plan.access.codeMounts = { [source]: unpacked };
        plan.access.scratch = { ...plan.access.scratch, [MOUNT_POINTS.code]: tree };
      } else {
        await makeLink(plan.codeDirectory, source, owner);
        plan.codeDirectory = tree;
      }
      return PREPARED;
    },
  };
};

function commandOf(interpreter: Interpreter, plan: LaunchPlan, run: RunContext): CommandRequest {
  const secret = run.process.secrets.flatMap(({ name, value }) => {
    const variable = variableOf(name);
    return variable === null ? [] : [{ name: variable, value: Buffer.from(value).toString() }];
  });
  const declared = [...(run.process.environment ?? []), ...secret].map(({ name, value }) => [name, value]);
  // Node's build tools find their packages in the tree, and must not run under the loader of deployed functions.
  const shell = shellEnvironment(interpreter.installed.runtime === 'node' ? null : interpreter, plan, null);
  return {
    text: run.process.command,
    treeDirectory: plan.codeDirectory,
    shell,
    variables: Object.fromEntries(declared),
    ...(hasBehaviour(run.process, 'platformConventions') && { launcher: LAUNCHER }),
  };
}

/** Refuses code that was built for another architecture or C library. Placement only prefers suitable nodes. */
export const systemStep: StepFactory = (run, { functions }) => {
  const built = run.process.deployment?.built;
  if (built === undefined) return null;
  return {
    async prepare() {
      const node = functions()
        .runtimes()
        .find(({ runtime }) => runtime === 'node');
      const own = systemOf(node?.platform ?? '');
      return runsOn(built.system, own)
        ? PREPARED
        : notStarted(
            `the code of the function was built for ${built.system}, but this node is ${own}; deploy the function again to build it for the current nodes`,
          );
    },
  };
};
