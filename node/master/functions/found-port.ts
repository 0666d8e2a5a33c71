/**
 * Gives a server that ignores $PORT the only port on which it listens. That port is no setting, so a later deploy
 * neither needs nor drops it. Pure.
 */
import type { Task } from '../../../protocols/schema/task.ts';
import { onlyPortIn } from '../../code/plans/node-output.ts';

const FIRST_EPHEMERAL_PORT = 32_768;
/** Java's, Python's and Node's debuggers, and exporters of metrics. They may listen long before the server does. */
const NEVER_PUBLISHED = [5005, 5678, 9090, 9229, 9464];

const mayFindPort = ({ settings, deployment }: Task): boolean =>
  settings?.port === undefined && deployment?.image === undefined;

/** @param failure the message of a failed start, with the server's output */
export function portToTry(task: Task, failure: string): number | undefined {
  const port = Number(onlyPortIn(failure));
  return mayFindPort(task) && port < FIRST_EPHEMERAL_PORT && !NEVER_PUBLISHED.includes(port)
    ? port
    : undefined;
}

/**
 * Without a new find, the same command keeps the port that it had. If it reads $PORT by now, it gets that port there.
 * @param found the port on which the version has just listened
 */
export function withFoundPort(task: Task, previous: Task | undefined, found: number | undefined): Task {
  const { deployment } = task;
  const handler = deployment?.handler;
  if (!deployment || handler?.command === undefined || !mayFindPort(task)) return task;
  const earlier = previous && mayFindPort(previous) ? previous.deployment?.handler : undefined;
  const port = found ?? handler.port ?? (earlier?.command === handler.command ? earlier.port : undefined);
  return port === undefined
    ? task
    : { ...task, deployment: { ...deployment, handler: { ...handler, port } } };
}
