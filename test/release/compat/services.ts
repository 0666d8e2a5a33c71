/**
 * A project with aliases, routes and a schedule, a web server and an image. record.ts deploys and calls them with an
 * earlier release, and stored-formats.test.ts makes the same calls with this build.
 */
import assert from 'node:assert/strict';
import { execFile, execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { get } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { OWN_ARCHITECTURE } from '../../../node/code/images/start.ts';
import type { DaemonProcess } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import type { MockS3 } from '../../support/mock-s3.ts';
import { executable, ImageContent } from '../../support/oci-images.ts';

export interface RecordedServices {
  readonly state: Awaited<ReturnType<typeof readServices>>;
  readonly results: Awaited<ReturnType<typeof callServices>>;
  readonly architecture: string;
  readonly imageOutput: string;
  /** The objects of the S3 store in base64, by key. */
  readonly objects: Readonly<Record<string, string>>;
}

const PROJECT = {
  name: 'shop',
  environment: { LEVEL: 'info' },
  functions: {
    items: {
      path: 'items',
      handler: 'items.handler',
      alias: 'live',
      routes: [{ method: 'GET', path: '/items/{id}', access: 'public' }],
      schedules: { nightly: { cron: '30 2 * * *', timezone: 'Europe/Berlin', paused: true } },
    },
    prices: { path: 'prices' },
    web: { path: 'web', serve: 'python3 server.py', url: 'public' },
  },
};

const itemsOf = (version: number): string => `import os
def handler(event, context):
    print("größe", event.get("n"))
    if event.get("n") == 0: raise ValueError("out of stock")
    return {"version": ${version}, "level": os.environ["LEVEL"], "function": context.function_name, "half": 0.5,
            "n": event.get("n"), "path": event.get("pathParameters"), "query": event.get("rawQueryString")}
`;

const PRICES = `export const handler = async (event, context) =>
  ({ event, name: context.functionName, date: new Date(0), missing: undefined, list: [NaN] });
`;

const SERVER = `import http.server, json, os
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = self.rfile.read(int(self.headers.get("content-length", 0))).decode()
        self.send_response(200)
        self.send_header("content-type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps([self.command, self.path, body, os.environ["LEVEL"]]).encode())
    do_POST = do_GET
http.server.HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
`;

/** Prints the file `data`, on x86-64. Without the C library, the program has only a few kilobytes. */
const PROGRAM = `#include <fcntl.h>
#include <sys/syscall.h>
static char data[64];
static long syscall(long number, long a, long b, long c) {
  __asm__ volatile("syscall" : "+a"(number) : "D"(a), "S"(b), "d"(c) : "rcx", "r11", "memory");
  return number;
}
void _start(void) {
  long file = syscall(SYS_openat, AT_FDCWD, (long)"data", O_RDONLY);
  syscall(SYS_write, 1, (long)data, syscall(SYS_read, file, (long)data, sizeof data));
  syscall(SYS_exit, 0, 0, 0);
}
`;

/** Logs are kept for as long as possible, because those of a fixture grow older. */
export const serviceFlags = ({ endpoint }: MockS3): string[] => [
  ...[
    '--blob-store',
    's3://files/fsched',
    '--blob-store-endpoint',
    endpoint,
    '--blob-store-region',
    'us-east-1',
  ],
  ...['--function-urls', '127.0.0.1:0', '--keep-logs-for', '3650d'],
];

export const untilInBucket = (node: DaemonProcess) =>
  eventually('the S3 store', async () => {
    const { json } = await node.get('/cluster/blob-store');
    return json.store.startsWith('s3://') && json.sources.length === 0;
  });

export async function deployServices(node: DaemonProcess, bucket: MockS3): Promise<RecordedServices> {
  using user = new FunctionUser(node);
  // The S3 store runs in this process, so commands must not block it.
  const cli = (...args: string[]) =>
    promisify(execFile)(process.execPath, [node.bundle, ...args], {
      env: node.environment,
      cwd: user.directory,
    });
  user.write({ 'fsched.json': JSON.stringify(PROJECT), 'prices/index.mjs': PRICES, 'web/server.py': SERVER });
  for (const version of [1, 2]) {
    user.write({ 'items/items.py': itemsOf(version) });
    await cli('deploy', 'fsched.json');
  }
  await cli('alias', 'set', 'items@old', '1');

  const flags = ['-static', '-nostdlib', '-fno-stack-protector', '-s', '-xc'];
  execFileSync('cc', [...flags, '-o', join(user.directory, 'print'), '-'], { input: PROGRAM });
  const content = new ImageContent();
  const layers = [{ print: executable(user.read('print')), 'app/data': 'lower' }, { 'app/data': 'upper' }];
  const image = await content.image(layers, { config: { Entrypoint: ['/print'], WorkingDir: '/app' } });
  user.write({ 'boxed.tar': await content.archive(image) });
  await cli('deploy', '--image', './boxed.tar', '--image-mode', 'program');

  const results = await callServices(node);
  const imageOutput = await callImage(node);
  assert.equal(imageOutput, 'upper');
  const objects = Object.fromEntries(
    Array.from(bucket.objects, ([key, bytes]) => [key, bytes.toString('base64')]),
  );
  return { results, imageOutput, architecture: OWN_ARCHITECTURE, state: await readServices(node), objects };
}

/** Returns the status and the body of each call. */
export async function callServices(node: DaemonProcess): Promise<Record<string, unknown>> {
  const results: Record<string, unknown> = {};
  for (const [name, n] of [
    ['items@live', 1],
    ['items@old', 2],
    ['items', 0],
    ['prices', 3],
    ['web', 4],
  ] as const) {
    const { status, json } = await node.post(`/functions/${name}/invoke`, { n });
    results[name] = [status, status === 200 ? json : json.message];
  }
  for (const [name, path] of Object.entries({ shop: '/items/a%20b?tag=1', web: '/page?q=1' }))
    results[`${name}${path}`] = await getUrl(node, name, path);
  return results;
}

/** Returns the status, content type and body. */
export async function getUrl(node: DaemonProcess, name: string, path: string): Promise<unknown[]> {
  const port = node.functionUrls?.split(':').at(-1);
  const request = get({
    host: '127.0.0.1',
    port,
    path,
    headers: { host: `${name}.localhost` },
    agent: false,
  });
  const [response] = await once(request, 'response');
  return [response.statusCode, response.headers['content-type'], await text(response)];
}

export async function callImage(node: DaemonProcess): Promise<string> {
  const { json } = await node.post('/submit?wait=120', { function_name: 'boxed' });
  return json.result?.stdout ?? JSON.stringify(json);
}

/** Returns what the API shows of the project, and the logs of its calls. */
export async function readServices(node: DaemonProcess) {
  async function read(path: string) {
    const { status, json } = await node.get(path);
    assert.equal(status, 200, `${path}: ${JSON.stringify(json)}`);
    return json;
  }
  // The URL has the port of this run.
  const { url: _, ...project } = await read('/projects/shop');
  const { entries } = await read('/functions/items/logs');
  assert.ok(entries.length > 0);
  return {
    project,
    aliases: await read('/aliases'),
    schedules: await read('/schedules'),
    entries,
  };
}
