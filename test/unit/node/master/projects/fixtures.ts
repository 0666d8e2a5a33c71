/** The project service with a real state store. Functions are prepared immediately. */
import assert from 'node:assert/strict';
import {
  ProjectService,
  type ProjectServiceDependencies,
} from '../../../../../node/master/projects/project-service.ts';
import type { ProjectRequest } from '../../../../../node/master/projects/types.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { stateAtLevel } from '../../cluster/state/fixtures.ts';

export const allowAll = async () => succeed(undefined);
export const OWNER = { tenant: 'default', name: 'shop' };
export const ROUTE = {
  method: 'GET',
  path: '/',
  functionName: 'a@live',
  payload: '2.0',
  access: 'public',
} as const;
export const TICK = {
  name: 'tick',
  functionName: 'b',
  cron: 'rate(7 minutes)',
  timezone: 'UTC',
  parameters: null,
  paused: false,
};

/**
 * Returns a deploy request for the functions a and b, which get task ids of the form NAME-RELEASE. Preparing b fails
 * if the release is "broken".
 */
export const requestOf = (release: string, changes: Partial<ProjectRequest> = {}): ProjectRequest => ({
  ...OWNER,
  by: 'ann',
  authorize: allowAll,
  upgrade: false,
  functions: ['a', 'b'].map((name) => ({
    name,
    alias: name === 'a' ? 'live' : null,
    sha256: '',
    fileName: release,
    config: {},
    secrets: [],
  })),
  schedules: [TICK],
  http: { routes: [ROUTE] },
  ...changes,
});

export function setUp(level = 10, replaced: Partial<ProjectServiceDependencies> = {}) {
  const { stateStore, apply } = stateAtLevel(level);
  const proposed: Command[] = [];
  const disposed: string[] = [];
  const race: Command[] = [];
  let ids = 0;
  const service = new ProjectService({
    sources: { problemOf: async () => 'it is down' },
    stateStore,
    clock: new FakeClock(),
    random: { id: () => `r${++ids}` },
    propose: async (command) => {
      for (const earlier of race.splice(0)) assert.ok(apply(earlier).ok);
      proposed.push(command);
      return succeed(apply(command));
    },
    deploys: {
      prepare: async (request) => {
        assert.ok('config' in request);
        const { name = '' } = request.config;
        const { deployment, ...program } = { ...handlerTask(name), id: `${name}-${request.fileName}` };
        const { url } = request.config;
        const task = {
          ...program,
          ...(program.id !== 'a-program' && { deployment }),
          ...(url && { settings: { url } }),
        };
        if (task.id === 'b-broken') return fail({ code: 'UNPROCESSABLE', message: 'it fails to load' });
        const dispose = async () => void disposed.push(task.id);
        return succeed({
          task,
          isNew: !stateStore.task(task.id),
          pending: { request, secrets: [], previous: undefined, profiles: null, sequence: 0 },
          dropped: [],
          kept: [],
          warnings: [],
          build: 'none',
          commandRuns: [],
          volumeWarnings: [],
          verification: 'skipped',
          [Symbol.asyncDispose]: dispose,
        });
      },
      commit: async (prepared, write) => {
        const written = await write?.(prepared.flatMap(({ task, isNew }) => (isNew ? [task] : [])));
        return written?.ok === false ? written : succeed([]);
      },
    },
    ...replaced,
  });
  const deploy = async (release: string, changes?: Partial<ProjectRequest>) => {
    const answer = await service.deploy(requestOf(release, changes));
    return answer.ok ? 'ok' : answer.error.code;
  };
  /** Deploys, and returns the error's message or the warnings. */
  const said = async (release: string, changes?: Partial<ProjectRequest>) => {
    const answer = await service.deploy(requestOf(release, changes));
    return answer.ok ? answer.value.warnings.join('\n') : answer.error.message;
  };
  const live = () => ['a', 'b', 'a@live'].map((name) => stateStore.taskNamed(name, 'default')?.id);
  return { stateStore, apply, service, deploy, said, live, proposed, disposed, race };
}
