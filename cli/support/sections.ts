/** The sections of a support bundle. Each is collected independently, because any of them may fail. */
import { readdir, readFile, stat } from 'node:fs/promises';
import { arch, cpus, freemem, loadavg, release, totalmem, uptime } from 'node:os';
import { join } from 'node:path';
import { VERSION } from '../../node/base/lib/version.ts';
import { formatHostPort } from '../../node/base/net/addresses.ts';
import { systemClock, systemRandom } from '../../node/base/os/adapters.ts';
import type { NodeConfig } from '../../node/daemon/config/config.ts';
import { ApiClient } from '../api-client.ts';
import { readToken } from '../api-token.ts';
import { recentLog } from './running-node.ts';

export interface Subject {
  readonly config: NodeConfig;
  /** The pid of the running node, or null if it is stopped. */
  readonly pid: number | null;
  readonly searchPath: string;
}

/** Each function returns a section's text, or rejects with the reason why it is unavailable. */
export type Sections = Readonly<Record<string, () => Promise<string>>>;

const ANSWER_LIMIT_MS = 15_000;
const json = (value: unknown): string => `${JSON.stringify(value, null, 2)}\n`;

/** Returns the sections by file name. */
export async function sectionsOf(subject: Subject): Promise<Sections> {
  const { config, pid } = subject;
  const { inspectOwnNode } = await import('../../node/daemon/doctor/check-members.ts');
  const own = pid === null ? null : await inspectOwnNode(config, systemClock);
  const client = clientOf(config, own?.view.node.rest ?? null);
  const whenUp = async (text: () => Promise<string>): Promise<string> => {
    if (pid === null) throw new Error('the node is not running');
    return text();
  };
  return {
    'versions.json': versions,
    'config.json': async () => json(config),
    'doctor.json': () => examineMachine(subject),
    'log.ndjson': () => recentLog(pid),
    'data-directory.txt': () => listDirectory(config.dataDir),
    'inspection.json': () =>
      whenUp(async () => {
        if (own === null) throw new Error('the node does not respond over the mesh');
        return json(own.view);
      }),
    'health.json': () => whenUp(() => client.text('/healthz')),
    'cluster.json': () => whenUp(() => client.text('/cluster')),
    'metrics.txt': () => whenUp(() => client.text('/metrics')),
    ...(pid === null && { 'stored.json': () => readLog(config.dataDir) }),
  };
}

/** Creates a client for the node. The client allows stale reads, because there may be no master. */
function clientOf(config: NodeConfig, advertisedUrl: string | null): ApiClient {
  const { rest, tlsCert, apiTokenFile, dataDir } = config;
  const own = `${tlsCert === null ? 'http' : 'https'}://${formatHostPort(rest)}`;
  return new ApiClient({
    api: (advertisedUrl ?? own).replace('//0.0.0.0:', '//127.0.0.1:').replace('//[::]:', '//[::1]:'),
    token: async () => readToken('the API token', apiTokenFile ?? join(dataDir, 'api-token')),
    caFile: tlsCert,
    tenant: null,
    traceparent: null,
    timeoutMs: ANSWER_LIMIT_MS,
    onStaleResponse: () => {},
  });
}

async function versions(): Promise<string> {
  const system = await readFile('/etc/os-release', 'utf8').catch(() => '');
  const [cpu] = cpus();
  return json({
    fsched: VERSION,
    node: process.versions.node,
    system: /^PRETTY_NAME="?([^"\n]*)/m.exec(system)?.[1] ?? null,
    kernel: release(),
    architecture: arch(),
    cpu: cpu?.model ?? null,
    cpus: cpus().length,
    memoryBytes: totalmem(),
    freeMemoryBytes: freemem(),
    load: loadavg(),
    uptimeSeconds: uptime(),
    at: new Date(systemClock.nowMs()).toISOString(),
  });
}

async function examineMachine({ config, searchPath }: Subject): Promise<string> {
  const { examine } = await import('../../node/daemon/doctor/doctor.ts');
  return json(await examine(config, searchPath, systemClock));
}

/** Lists names, sizes and modes, but no file contents. */
async function listDirectory(directory: string): Promise<string> {
  const names = (await readdir(directory)).toSorted();
  const lines = names.map(async (name) => {
    const found = await stat(join(directory, name)).catch(() => null);
    if (found === null) return `${name}: not accessible`;
    const mode = (found.mode & 0o7777).toString(8);
    return `${mode.padStart(4)} ${found.uid}:${found.gid} ${String(found.size).padStart(12)} ${found.mtime.toISOString()} ${name}`;
  });
  return `${(await Promise.all(lines)).join('\n')}\n`;
}

/** Reports a stopped node's log position and known members, without changing anything. */
async function readLog(dataDir: string): Promise<string> {
  const { recover } = await import('../../node/cluster/recovery/recover.ts');
  const {
    newClusterId: _,
    removed: others,
    ...known
  } = await recover({ dataDir, isDone: false }, { clock: systemClock, random: systemRandom });
  return json({ ...known, others });
}
