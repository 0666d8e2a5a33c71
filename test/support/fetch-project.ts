/** Serves a project with Fetch handlers in this process, as the master reads it and an instance routes it. */
import assert from 'node:assert/strict';
import type { OutgoingHttpHeaders } from 'node:http';
import type { TestContext } from 'node:test';
import { Project } from '../../node/code/plans/project.ts';
import { readFetch } from '../../node/code/platforms/read.ts';
import { loadApplication } from '../../node/code/runtimes/fetch/application.ts';
import { createFetchServer } from '../../node/code/runtimes/fetch/listener.ts';
import { directoryWith } from './builders/directories.ts';
import { getPath } from './get-path.ts';
import { listenOnFreePort } from './local-server.ts';
import { memoryFiles } from './memory-files.ts';

/** A text is a file. A `.json` file may be an object, and any other object is the exports of a module. */
type Files = Readonly<Record<string, string | object>>;

const textOf = (path: string, content: string | object): string =>
  typeof content === 'string'
    ? content
    : path.endsWith('.json')
      ? JSON.stringify(content)
      : 'export default a';

const textsOf = (files: Files) =>
  Object.fromEntries(Object.entries(files).map(([path, content]) => [path, textOf(path, content)]));

export const readProject = (
  target: string,
  files: Files,
  awaitsBuild = false,
  variables = {},
  directory?: string,
) => readFetch(new Project(memoryFiles(textsOf(files)), variables), target, awaitsBuild, directory);

export async function serveProject(t: TestContext, target: string, files: Files, directory?: string) {
  const read = await readProject(target, files, false, {}, directory);
  assert.ok(read.ok, read.ok ? '' : read.error);
  const { plan } = read.value;
  const background: unknown[] = [];
  const errors = t.mock.method(console, 'error', () => {});
  const host = {
    platform: plan.platform,
    env: { A: 'a' },
    waitUntil: (work: unknown) => void background.push(work),
  };
  const root = directoryWith(t, textsOf(files));
  const server = createFetchServer(await loadApplication(root, plan, host, async (file) => files[file]));
  const url = `http://127.0.0.1:${await listenOnFreePort(server)}`;
  t.after(() => server.close().closeAllConnections());
  const send = (path: string, headers: OutgoingHttpHeaders = {}, method = 'GET', body?: string) =>
    getPath(url, path, { 'x-forwarded-port': '80', ...headers }, method, body);
  return {
    url,
    background,
    send,
    /** The status, and the location or else the body. */
    async get(
      path: string,
      headers: OutgoingHttpHeaders = {},
      method = 'GET',
      body?: string,
    ): Promise<string> {
      const response = await send(path, headers, method, body);
      return `${response.status} ${response.headers.location ?? response.text}`;
    },
    /** Posts an event as the bridge does. */
    async event(event: object): Promise<string> {
      const { status, text } = await getPath(
        url,
        '/',
        { 'x-fsched-deadline-ms': '1' },
        'POST',
        JSON.stringify(event),
      );
      return `${status} ${text}`;
    },
    logged: (): string => errors.mock.calls.map((call) => String(call.arguments[0])).join('\n'),
  };
}
