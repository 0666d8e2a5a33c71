import { createServer, type RequestListener } from 'node:http';
import { after } from 'node:test';
import { sharedDirectory } from '../../../support/builders/directories.ts';
import { type FakeAnswer, FakeNode } from '../../../support/fake-node.ts';
import { serveLocally } from '../../../support/local-server.ts';
import { otherTask, task, taskDetail } from './fixtures.ts';
import { Bundle } from './run-cli.ts';

/** One copy of the program, and one folder, for all test files of a process. */
export const bundle = new Bundle();
after(() => bundle[Symbol.dispose]());
export const folder = sharedDirectory();

export const NO_MASTER: FakeAnswer = [503, { message: 'There is no master; try again.', code: 'NO_MASTER' }];
/** What the CLI asks to find a task by its name or by a part of its id. */
export const TASKS = {
  'GET /tasks': [200, { tasks: [task, otherTask] }],
  'GET /functions/sort': [200, taskDetail],
} as const;

export async function fsched(
  args: readonly string[],
  answers: Readonly<Record<string, FakeAnswer>>,
  environment = {},
) {
  await using node = await FakeNode.start(answers);
  const ended = await bundle.run([...args, '--api', node.url], environment);
  return { ...ended, seen: node.seen };
}

/** A fake node with a custom request handler. */
export async function serving(listener: RequestListener) {
  let asked = 0;
  const server = createServer((request, response) => {
    asked += 1;
    listener(request, response);
  });
  return {
    ...(await serveLocally(server)),
    get asked() {
      return asked;
    },
  };
}
