/** Names the functions of platforms whose interfaces fsched lacks, with the nearest way that works. */
import { dirname, join } from 'node:path';
import { mayExportHandler } from '../runtimes/javascript/web-handler.ts';
import type { Project } from './project.ts';

const MAX_FILES = 20;
const WORKER_FILE = /^(?:src\/)?(?:index|worker)\.[jt]s$/;

/** Azure's handlers take its context first, so they only look like Lambda's. */
export const isOfAzure = (project: Project, file: string): boolean =>
  project.has('host.json') && project.has(join(dirname(file), 'function.json'));

/** Returns why a module cannot be deployed, if it is a Worker of the time before modules. */
export async function serviceWorkerProblem(project: Project, file: string): Promise<string | undefined> {
  const text = await project.text(file);
  return /\baddEventListener\(\s{0,64}["'](?:fetch|scheduled)["']/.test(text) && !mayExportHandler(text)
    ? `${file} has the service worker format, which is not supported: replace addEventListener with "export default { fetch(request, env, ctx) }", and return the response`
    : undefined;
}

async function requestHandlerClass(project: Project): Promise<string | undefined> {
  for (const file of project.paths.filter((path) => /^api\/[\w/]+\.py$/.test(path)).slice(0, MAX_FILES))
    if (/^class handler\(/m.test(await project.text(file))) return file;
  return undefined;
}

/** Returns why the project's functions cannot be deployed, if they are for such a platform. */
export async function foreignProblem(project: Project): Promise<string | undefined> {
  if (project.has('host.json'))
    return 'Azure Functions are not supported: in Python, serve the routes with Flask or FastAPI; in Node, export a function that takes a Request and returns a Response';
  if (/^from chalice import/m.test(await project.text('app.py')))
    return "Chalice is not supported: port its routes to Flask, or run its local server with --serve 'chalice local --no-autoreload --port $PORT' --env AWS_DEFAULT_REGION=local";
  const script = project.paths.find((path) => project.paths.length === 1 || WORKER_FILE.test(path));
  const old = script === undefined ? undefined : await serviceWorkerProblem(project, script);
  if (old !== undefined) return old;
  const file = await requestHandlerClass(project);
  if (file === undefined) return undefined;
  const module = file.slice(0, -'.py'.length).replaceAll('/', '.');
  const code = `import os, http.server as s, ${module} as m; s.ThreadingHTTPServer((\\"127.0.0.1\\", int(os.environ[\\"PORT\\"])), m.handler).serve_forever()`;
  return `Python functions in api/ are not supported: serve them with Flask or FastAPI, or run only ${file}, at every path, with --serve 'python -c "${code}"'`;
}
