/** Judges whether a web server may be public: a site by its files, and any other by its command and its responses. */
import { isServer, lacksWebProcess } from '../../../protocols/schema/function.ts';
import { configOf } from '../../../protocols/schema/function-config.ts';
import { type Answer, succeed } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { DebugMode, DebugProbe } from '../../calls/entries/urls/debug-probe.ts';
import { reasonOf } from '../../calls/host/site-health.ts';
import { isShutOut } from '../../calls/routing/successor.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { openBundleFiles } from '../../code/bundle/files.ts';
import { developmentRemarks } from '../../code/plans/node-remarks.ts';
import { Project } from '../../code/plans/project.ts';
import { checkPages } from '../../code/platforms/guards.ts';
import { accessRefusal } from '../../code/runtimes/static/foreign-rules.ts';
import { type CodeDependencies, readCode } from './deploy-code.ts';
import type { VerificationDependencies } from './deploy-verification.ts';

export type Judgement =
  | { readonly type: 'passed' }
  /** `problem` is a clause that ends with the remedies. */
  | { readonly type: 'private'; readonly problem: string }
  /** The server did not start, or could not be asked. */
  | { readonly type: 'unknown'; readonly reason: string };

export interface PublicCheckDependencies extends CodeDependencies, VerificationDependencies {
  readonly stateStore: Pick<StateStore, 'task' | 'versionsOf'>;
  readonly probeDebugMode: (task: Task, signal: AbortSignal) => Promise<DebugProbe>;
}

/** Stores a version that is being deployed, so that nodes can load it. */
export type Stage = () => Promise<Answer<void>>;

const PASSED = succeed({ type: 'passed' } as const);
const OR_PROTECT = "or protect it with --url token or a route's authorizer";
const DEBUG_PROBLEMS: Record<DebugMode, string> = {
  django: `it runs Django with DEBUG on, whose error pages show its settings, variables and code: turn DEBUG off and list its host names in ALLOWED_HOSTS, ${OR_PROTECT}`,
  werkzeug: `it runs Werkzeug's debugger, which shows its code and has a console: turn debug mode off, as FLASK_DEBUG=0 does, ${OR_PROTECT}`,
};

export const needsCheck = (task: Task): boolean => isServer(task) && !lacksWebProcess(task);

export async function judge(
  task: Task,
  stage: Stage | undefined,
  deps: PublicCheckDependencies,
): Promise<Answer<Judgement>> {
  const { site, fetch } = task.deployment?.handler ?? {};
  if ((site ?? fetch) !== undefined) return judgeFiles(task, deps);
  const ofCommand = await judgeCommand(task, deps);
  if (!ofCommand.ok || ofCommand.value.type !== 'passed') return ofCommand;
  const mayDebug = await mayRunPython(task, deps);
  if (!mayDebug.ok) return mayDebug;
  if (!mayDebug.value) return PASSED;
  const { stateStore } = deps;
  if (stage === undefined && isShutOut(task, stateStore.versionsOf(task.name, tenantOf(task)).at(-1)))
    return succeed({ type: 'unknown', reason: 'only the newest version can use its volume' });
  const staged = await stage?.();
  return staged?.ok === false ? staged : judgeServer({ ...task, ...stateStore.task(task.id) }, deps);
}

/** A build may leave the source's access rules behind, so both count. */
async function judgeFiles(task: Task, deps: CodeDependencies): Promise<Answer<Judgement>> {
  const source = task.deployment?.built?.source;
  for (const code of source ? [task, { ...task, ...source }] : [task]) {
    const checked = await readCode(code, deps, async (directory) =>
      succeed(await checkPages(await openBundleFiles(directory), configOf(task), code !== task)),
    );
    if (!checked.ok) return checked;
    const { access } = checked.value;
    if (access !== undefined) return succeed({ type: 'private', problem: accessRefusal(access) });
  }
  return PASSED;
}

async function judgeCommand(task: Task, deps: CodeDependencies): Promise<Answer<Judgement>> {
  const { handler, image } = task.deployment ?? {};
  const command = handler?.command;
  if (image !== undefined || command === undefined || handler?.language === 'python') return PASSED;
  return readCode<Judgement>(task, deps, async (directory) => {
    const json = await new Project(await openBundleFiles(directory)).table('package.json');
    const [note] = developmentRemarks(json, command, '', true);
    return note === undefined
      ? PASSED
      : succeed({
          type: 'private',
          problem: `it would reveal its source code, as ${note.text}, ${OR_PROTECT}`,
        });
  });
}

/** Only Python's debug modes can be recognized, so a server that is clearly in another language gets no requests. */
async function mayRunPython(task: Task, deps: CodeDependencies): Promise<Answer<boolean>> {
  const { handler, dependencies, image } = task.deployment ?? {};
  const { language = 'python' } = handler ?? {};
  if (image !== undefined || language === 'python' || dependencies?.runtime === 'python')
    return succeed(true);
  return readCode(task, deps, async (directory) =>
    succeed((await openBundleFiles(directory)).paths.some((path) => path.endsWith('.py'))),
  );
}

async function judgeServer(task: Task, deps: PublicCheckDependencies): Promise<Answer<Judgement>> {
  const loaded = await deps.load(task.id, { signal: deps.stopped });
  if (loaded.type !== 'loaded')
    return succeed({
      type: 'unknown',
      reason: loaded.type === 'failed' ? reasonOf(loaded.error) : loaded.reason,
    });
  const probe = await deps.probeDebugMode(task, deps.stopped);
  if (probe.type === 'unreachable') return succeed({ type: 'unknown', reason: probe.reason });
  return probe.mode === null ? PASSED : succeed({ type: 'private', problem: DEBUG_PROBLEMS[probe.mode] });
}
