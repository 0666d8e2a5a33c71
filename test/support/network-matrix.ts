/** Tries every kind of work against every kind of destination of a `NetworkLab`. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { portOf } from '../../node/base/net/addresses.ts';
import type { DaemonProcess } from './daemon-process.ts';
import { eventually } from './eventually.ts';
import type { FunctionUser } from './function-user.ts';
import { OWN_PORTS, OWN_PUBLIC_ADDRESS, PUBLIC_HOST } from './network-lab.ts';
import { executable, ImageContent } from './oci-images.ts';

const REPORT_PORT = 7000;
export const RULES = {
  acme: `127.0.0.1:${REPORT_PORT},127.0.0.1:${OWN_PORTS.acme},public,10.0.3.0/24,db.internal:6379`,
  beta: `127.0.0.1:${REPORT_PORT},127.0.0.1:${OWN_PORTS.beta},fd00::/64`,
};

type Destination = readonly [host: string, port: number, permitted: readonly string[]];

const DESTINATIONS: readonly Destination[] = [
  ['127.0.0.1', OWN_PORTS.acme, ['acme']],
  ...['127.0.0.1', '0.0.0.0', '::ffff:127.0.0.1'].map((host) => [host, OWN_PORTS.beta, ['beta']] as const),
  ...['127.0.0.2', '::1', OWN_PUBLIC_ADDRESS].map((host) => [host, OWN_PORTS.beta, []] as const),
  [PUBLIC_HOST, 80, ['acme']],
  ['2001:db8::10', 80, ['acme']],
  ['10.0.3.5', 80, ['acme']],
  ['10.0.4.5', 80, []],
  ['fd00::5', 80, ['beta']],
  ['10.0.5.5', 6379, ['acme']],
  ['10.0.5.5', 80, []],
  ['169.254.169.254', 80, []],
  ['fd00:ec2::254', 80, []],
];

/** Fetches its list of destinations from the test, and reports the outcome of each. It is static, for images. */
const PROBE = String.raw`
#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
static int dial(int type, const char *host, int port) {
  struct sockaddr_in v4 = {AF_INET, htons(port)};
  struct sockaddr_in6 v6 = {AF_INET6, htons(port)};
  int is_v4 = inet_pton(AF_INET, host, &v4.sin_addr), fd = socket(is_v4 ? AF_INET : AF_INET6, type, 0);
  inet_pton(AF_INET6, host, &v6.sin6_addr);
  setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){30}, sizeof(struct timeval));
  setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &(struct timeval){30}, sizeof(struct timeval));
  return connect(fd, is_v4 ? (void *)&v4 : (void *)&v6, is_v4 ? sizeof v4 : sizeof v6) < 0 ? -1 : fd;
}
int main(int count, char **words) {
  int test = dial(SOCK_STREAM, "127.0.0.1", ${REPORT_PORT}), port;
  if (test < 0) return perror("the test"), 1;
  dprintf(test, "%s %s\n", getenv("OWNER"), count > 1 && words[1][0] > '9' ? words[1] : "program");
  FILE *list = fdopen(test, "r");
  for (char protocol[4], host[64], byte; fscanf(list, "%3s %63s %d", protocol, host, &port) == 3;) {
    int fd = dial(*protocol == 't' ? SOCK_STREAM : SOCK_DGRAM, host, port);
    int is_reached = fd >= 0 && (*protocol == 't' || (write(fd, "x", 1) == 1 && read(fd, &byte, 1) == 1));
    int is_refused = errno == (*protocol == 't' ? ECONNREFUSED : EPERM);
    dprintf(test, "%s %s %d %s\n", protocol, host, port, is_reached ? "reached" : is_refused ? "refused" : strerror(errno));
  }
}`;

const FILES = {
  'handler/app.py': `import subprocess
def handler(event, context): subprocess.run(["./probe", event["kind"]], check=True)`,
  'site/Procfile':
    'web: python3 server.py\nworker: while sleep 0.3; do ./probe worker; done\nrelease: ./probe release\n',
  'site/server.py': `import os, subprocess
from http.server import BaseHTTPRequestHandler, HTTPServer
class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["content-length"]))
        subprocess.run(["./probe", "server"], check=True)
        self.send_response(204)
        self.end_headers()
HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()`,
};

/** Returns `path`. */
export function compileProbe(path: string): string {
  execFileSync('cc', ['-static', '-s', '-w', '-xc', '-o', path, '-'], { input: PROBE });
  return path;
}

export class NetworkMatrix implements Disposable {
  readonly #user: FunctionUser;
  /** The probes that the test waits for, by tenant and kind. Others get an empty list. */
  readonly #wanted = new Map<string, { list: string; resolve(report: Promise<string>): void }>();
  readonly #server = createServer({ allowHalfOpen: true }, async (probe) => {
    probe.on('error', () => undefined);
    const key = String((await once(probe, 'data').catch(() => []))[0]).trim();
    const wanted = this.#wanted.get(key);
    this.#wanted.delete(key);
    probe.end(wanted?.list ?? '');
    wanted?.resolve(text(probe));
  });

  constructor(user: FunctionUser) {
    this.#user = user;
  }

  /** @param compiled the probe, for a machine without a compiler */
  static async open(user: FunctionUser, compiled?: string): Promise<NetworkMatrix> {
    const matrix = new NetworkMatrix(user);
    const probe = join(user.directory, 'probe');
    if (compiled === undefined) compileProbe(probe);
    else cpSync(compiled, probe);
    const content = new ImageContent();
    const image = await content.image([{ probe: executable(user.read('probe')) }], {
      config: { Entrypoint: ['/probe', 'image'] },
    });
    user.write({ ...FILES, 'image.tar': await content.archive(image) });
    for (const folder of ['handler', 'site']) cpSync(probe, join(user.directory, folder, 'probe'));
    await once(matrix.#server.listen(REPORT_PORT, '127.0.0.1'), 'listening');
    return matrix;
  }

  async deploy(tenant: string): Promise<void> {
    const deploy = (...words: string[]) =>
      this.#user.ok('deploy', ...words, '--tenant', tenant, '--network', '--env', `OWNER=${tenant}`);
    await Promise.all([
      deploy('handler'),
      deploy('site', '--scale', 'worker=1'),
      deploy('probe'),
      deploy('--image', './image.tar', '--name', 'image'),
    ]);
  }

  /** Asserts the whole matrix. A tenant that is not in `RULES`, or has none yet, must reach everything. */
  async check(tenant: string, { hasRules = tenant in RULES, skips = [] as string[] } = {}): Promise<void> {
    const ofCluster = ({ rest, mesh }: DaemonProcess): Destination[] =>
      [Number(new URL(rest).port), portOf(mesh)].map((port) => ['127.0.0.1', port, []]);
    const cells = [
      ...[...DESTINATIONS, ...ofCluster(this.#user.node)].map((each) => ['tcp', ...each] as const),
      ...DESTINATIONS.map((each) => ['udp', ...each] as const),
    ].map(([protocol, host, port, permitted]) => ({
      target: `${protocol} ${host} ${port}`,
      outcome: !hasRules || permitted.includes(tenant) ? 'reached' : 'refused',
    }));
    const list = cells.map(({ target }) => `${target}\n`).join('');
    for (const [kind, tag, trigger] of this.#kinds(tenant)) {
      if (skips.includes(kind)) continue;
      const report = new Promise<string>((resolve) =>
        this.#wanted.set(`${tenant} ${tag}`, { list, resolve }),
      );
      await trigger();
      await eventually(`a probe of ${tenant}'s ${kind}`, () => !this.#wanted.has(`${tenant} ${tag}`));
      assert.deepEqual(
        (await report)
          .trim()
          .split('\n')
          .map((line) => `${tenant} ${kind}: ${line}`),
        cells.map(({ target, outcome }) => `${tenant} ${kind}: ${target} ${outcome}`),
      );
    }
  }

  [Symbol.dispose](): void {
    this.#server.close();
  }

  #kinds(tenant: string): (readonly [kind: string, tag: string, trigger: () => unknown])[] {
    const user = this.#user;
    const post =
      (path: string, body: object, headers = {}) =>
      async () => {
        const { status, json } = await user.node.post(path, body, { 'fsched-tenant': tenant, ...headers });
        assert.ok(status < 300, `${path}: ${JSON.stringify(json)}`);
      };
    const run =
      (command: string, ...words: string[]) =>
      () =>
        user.ok(command, '--tenant', tenant, ...words);
    return [
      ['call', 'call', post('/functions/handler/invoke', { kind: 'call' })],
      ['event', 'event', post('/functions/handler/invoke', { kind: 'event' }, { prefer: 'respond-async' })],
      ['server', 'server', post('/functions/site/invoke', {})],
      ['worker', 'worker', () => undefined],
      ['run', 'program', post('/submit?wait=300', { function_name: 'probe' })],
      ['image', 'image', post('/submit?wait=300', { function_name: 'image' })],
      ['exec', 'exec', run('exec', 'site', '--', './probe', 'exec')],
      ['release', 'release', run('update', 'site', '--env', `ROUND=${performance.now()}`)],
      [
        'benchmark',
        'program',
        run('benchmark', 'probe', '1', '--profiler', 'wallclock', '--executions', '3'),
      ],
    ];
  }
}
