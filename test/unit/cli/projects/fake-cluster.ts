/** Runs `deployProject` against a loopback server that records its requests. */
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { basename, join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { mock } from 'node:test';
import type { DeployFields } from '../../../../cli/deploy/deploy-code.ts';
import type { CliError } from '../../../../cli/exit-codes.ts';
import { deployProject, type ProjectFlags } from '../../../../cli/projects/deploy/deploy-project.ts';
import type { ProjectRequest } from '../../../../client/index.ts';
import { type FileContents, scratch } from '../../../support/builders/directories.ts';
import { listenOnFreePort } from '../../../support/local-server.ts';

interface Options {
  readonly fields?: DeployFields;
  readonly flags?: Partial<ProjectFlags>;
  readonly level?: number;
  /** The running triggers. Without them, the project does not exist yet. */
  readonly triggers?: readonly object[];
  /** The names of the functions that the project has deployed. It needs `triggers`. */
  readonly stored?: readonly string[];
  /** The fields of each function in `stored`. */
  readonly task?: object;
  readonly schedules?: readonly string[];
  readonly routes?: readonly object[];
  /** The aliases that exist. With them, a project with aliases or triggers is forbidden. */
  readonly aliases?: readonly object[];
  /** The scope of the token. @default submit */
  readonly scope?: string;
  /** The response to the deployment of a project that has the function `only`. */
  readonly refusal?: readonly [status: number, body: object];
  /** The name of the only function that gets `plan`. */
  readonly only?: string;
  /** The response to each request for a plan. */
  readonly plan?: readonly [status: number, body: object];
}

/** Collects what the CLI prints. The test reporter's output passes through. */
function capture(stream: NodeJS.WriteStream) {
  const write = stream.write.bind(stream);
  const captured = { text: '', [Symbol.dispose]: () => method.mock.restore() };
  const method = mock.method(stream, 'write', (...given: Parameters<typeof write>) => {
    if (!new Error().stack?.includes('cli/output.ts')) return write(...given);
    captured.text += given[0];
    return true;
  });
  return captured;
}

/** Deploys the first of `files`. The hash of an upload is its index, and `steps` has the requests in order. */
export async function deployed(
  files: FileContents,
  { fields = {}, flags, level = 5, plan, triggers, stored = [], only, aliases, ...more }: Options = {},
) {
  const steps: string[] = [];
  const uploads: Buffer[] = [];
  let project: ProjectRequest | undefined;
  const respond = (path: string, body: Buffer): readonly [number, object] => {
    if (path === '/cluster') return [200, { feature_level: level }];
    if (path === '/files') return [201, { sha256: `${uploads.push(body) - 1}` }];
    if (path.startsWith('/deployments/plan'))
      return plan && (!only || JSON.parse(String(body)).name === only) ? plan : [200, { dropped: [] }];
    if (path === '/event-sources') return [200, { event_sources: triggers }];
    if (path.startsWith('/functions/')) return [200, { name: basename(path), ...more.task }];
    if (path === '/routes/shop') return [200, { routes: more.routes }];
    if (path === '/aliases') return [200, { aliases }];
    if (path === '/whoami') return [200, { scope: more.scope ?? 'submit' }];
    if (more.refusal && body.includes(`"${only}"`)) return more.refusal;
    if (aliases && /"(?:alias|event_sources)":/.test(String(body)))
      return [403, { code: 'FORBIDDEN', message: 'not allowed' }];
    if (body.length === 0)
      return triggers
        ? [
            200,
            {
              name: 'shop',
              tenant: 'acme',
              schedules: more.schedules,
              functions: stored.map((name) => ({ name })),
            },
          ]
        : [404, { code: 'NOT_FOUND', message: 'none' }];
    project = JSON.parse(String(body));
    const functions = project?.functions.map(({ name }) => ({ name, version: 7, warnings: ['of-function'] }));
    return [200, { functions, warnings: ['of-project'], url: 'http://shop.localhost' }];
  };
  await using server = createServer(async (request, response) => {
    steps.push(request.url ?? '');
    const [status, body] = respond(request.url ?? '', await buffer(request));
    response.writeHead(status, { 'content-type': 'application/json', connection: 'close' });
    response.end(JSON.stringify(body));
  });
  const port = await listenOnFreePort(server);
  using directory = scratch(files);
  using home = scratch({});
  const apiTokenFile = join(home.path, 'token');
  writeFileSync(apiTokenFile, 'token', { mode: 0o600 });
  const api = `http://127.0.0.1:${port}`;
  using stdout = capture(process.stdout);
  using stderr = capture(process.stderr);
  const listeners = process.listeners('exit');
  const error = await deployProject(
    join(directory.path, Object.keys(files)[0] ?? ''),
    { name: 'shop', ...fields },
    { api, apiTokenFile, ...flags } as ProjectFlags,
    () => steps.push('start'),
  ).then(
    () => undefined,
    (thrown: CliError) => thrown,
  );
  // The command removes its scratch directory when the process exits.
  for (const listener of process.listeners('exit').filter((each) => !listeners.includes(each))) {
    process.off('exit', listener);
    listener(0);
  }
  return { steps, uploads, project, error, stdout: stdout.text, stderr: stderr.text };
}
