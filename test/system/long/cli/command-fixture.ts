import { mkdtemp, rm } from 'node:fs/promises';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before } from 'node:test';
import { type FakeAnswer, FakeNode } from '../../../support/fake-node.ts';
import { otherTask, task } from './fixtures.ts';
import { Bundle } from './run-cli.ts';

export let bundle: Bundle;
export let folder: string;
before(async () => {
  bundle = new Bundle();
  folder = await mkdtemp(join(tmpdir(), 'fsched-cli-'));
});
after(async () => {
  bundle[Symbol.dispose]();
  await rm(folder, { recursive: true });
});

export const NO_MASTER: FakeAnswer = [503, { message: 'There is no master; try again.', code: 'NO_MASTER' }];
export const tasks: FakeAnswer = [200, { tasks: [task, otherTask] }];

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
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    get asked() {
      return asked;
    },
    [Symbol.asyncDispose]: async () => {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}
