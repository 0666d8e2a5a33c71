/** Describes why the launcher could not start a program. */
import { getSystemErrorMessage } from 'node:util';
import type { StartFailure } from './frames.ts';

const STEP_FAILURES: Readonly<Record<Exclude<StartFailure['step'], 'killed'>, string>> = {
  directory: 'its directory could not be filled',
  fork: 'fork failed',
  group: 'it could not be put into its cgroup',
  namespaces: 'it could not be given namespaces',
  view: 'its sandbox could not be built',
  layer: 'its writable layer could not be mounted',
  ports: 'its ports could not be made private',
  cpus: 'it could not be pinned to the CPUs of its domain',
  limits: 'its limits could not be set',
  user: 'it could not become its user',
  exec: 'it could not be executed',
};

/** Describes why a program failed to start. The returned clause refers to the program as "it". */
export function describeStartFailure({ step, errno, path }: StartFailure): string {
  if (step === 'killed') return 'it was killed';
  const reason = errno === 0 ? 'a process of the node was killed' : getSystemErrorMessage(-errno);
  return `${STEP_FAILURES[step]} (${path === undefined ? '' : `${path}: `}${reason})`;
}
