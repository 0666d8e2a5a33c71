/** Checks the hardening steps of docs/secure/security.md that are visible in the machine and the configuration. */
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { tokenProblem } from '../../../protocols/schema/token.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { isLoopback } from '../../base/net/addresses.ts';
import { readSmallFile } from '../../base/os/small-file.ts';
import { certificateWarning, loadTls, TlsError } from '../../calls/http/tls.ts';
import type { NodeConfig } from '../config/config.ts';
import { formatDuration } from '../config/values.ts';
import { type Finding, finding } from './finding.ts';

const OTHERS = 0o077;

export async function checkHardening(config: NodeConfig, clock: Clock): Promise<Finding[]> {
  const { dataDir, tokenFile, apiTokenFile, tlsKey } = config;
  // A member is authenticated by its peer id, so it starts without a join token.
  const isMember = (await stat(join(dataDir, 'log')).catch(() => null)) !== null;
  const files = await Promise.all([
    isMember ? null : checkToken('join', '--token-file', tokenFile, join(dataDir, 'join-token')),
    isMember ? checkMode('join token', tokenFile ?? join(dataDir, 'join-token')) : null,
    checkToken('api', '--api-token-file', apiTokenFile, join(dataDir, 'api-token')),
    checkMode('peer key', join(dataDir, 'peer-key')),
    checkMode('cluster key', join(dataDir, 'cluster-key')),
    tlsKey === null ? null : checkMode('TLS key', tlsKey),
  ]);
  const rest = await checkRest(config, clock);
  return [
    ...files.filter((found) => found !== null),
    checkExpiry(config),
    rest,
    checkLimits(config),
    checkNetwork(config),
  ];
}

function checkExpiry({ foundingTokenTtl }: NodeConfig): Finding {
  const what = 'token expiry';
  return foundingTokenTtl === null
    ? finding(what, 'missing', 'the first join token never expires: set --founding-token-ttl to a duration')
    : finding(what, 'ok', `the first join token expires after ${formatDuration(foundingTokenTtl)}`);
}

/** Checks a token file. A configured file must exist. The default file may be missing, because the node creates it. */
async function checkToken(
  kind: 'api' | 'join',
  flag: string,
  named: string | null,
  own: string,
): Promise<Finding> {
  const what = kind === 'api' ? 'API token' : 'join token';
  const file = named ?? own;
  const found = await stat(file).catch(() => null);
  if (found === null) {
    return named === null
      ? finding(what, 'ok', `${file} (not created yet)`)
      : finding(what, 'failed', `${file} does not exist: create it, or choose another file with ${flag}`);
  }
  try {
    const fault = tokenProblem(kind, (await readSmallFile(file)).trim());
    if (fault !== null) return finding(what, 'failed', `${file} contains ${fault}`);
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    return finding(what, 'failed', `${file} cannot be read: ${why}`);
  }
  return found.isFile() ? judgeMode(what, file, found.mode) : finding(what, 'ok', file);
}

async function checkMode(what: string, file: string): Promise<Finding | null> {
  const found = await stat(file).catch(() => null);
  return found === null ? null : judgeMode(what, file, found.mode);
}

const judgeMode = (what: string, file: string, mode: number): Finding =>
  (mode & OTHERS) === 0
    ? finding(what, 'ok', file)
    : finding(what, 'missing', `${file} is accessible to other users of this machine: chmod 600 ${file}`);

async function checkRest({ rest, tlsCert, tlsKey }: NodeConfig, clock: Clock): Promise<Finding> {
  const what = 'REST over HTTPS';
  if (tlsCert !== null && tlsKey !== null) {
    try {
      const warning = certificateWarning(
        await loadTls({ certFile: tlsCert, keyFile: tlsKey }),
        clock.nowMs(),
      );
      return warning === null ? finding(what, 'ok', tlsCert) : finding(what, 'missing', warning.message);
    } catch (error) {
      if (!(error instanceof TlsError)) throw error;
      return finding(what, 'failed', error.message);
    }
  }
  // The configuration is refused unless the operator has named such a protection.
  const reason = isLoopback(rest.host)
    ? 'REST listens on loopback only'
    : 'the options say that a proxy or the network protects REST';
  return finding(what, 'ok', `not needed: ${reason}`);
}

function checkLimits({ memoryLimit, processLimit, openFileLimit }: NodeConfig): Finding {
  const without = [
    memoryLimit === null ? 'memory' : '',
    processLimit === null ? 'processes' : '',
    openFileLimit === null ? 'open files' : '',
  ].filter((each) => each !== '');
  if (without.length === 0) return finding('limits', 'ok', 'runs have memory, process and file limits');
  const message = `one run can exhaust this machine's ${without.join(' and ')}: set a limit instead of "none"`;
  return finding('limits', 'missing', message);
}

/** @param unconfined see `Inspection.unconfinedTenants` */
export function checkTenants(unconfined: readonly string[] = []): Finding[] {
  const [first] = unconfined;
  if (first === undefined) return [];
  const problem = `tenants without network rules can reach the services of other tenants: ${unconfined.join(', ')}`;
  const remedy = `list the destinations of each, as in "fsched tenants set ${first} --network public,127.0.0.1:5432"`;
  return [finding('tenants', 'missing', `${problem}; ${remedy}`)];
}

function checkNetwork({
  sandboxNetwork,
  allowNetwork,
  allowDial,
  builds,
  buildNetwork,
}: NodeConfig): Finding {
  const what = 'network';
  if (sandboxNetwork)
    return finding(what, 'missing', "programs can access this machine's network: remove --sandbox-network");
  if (allowNetwork)
    return finding(
      what,
      'missing',
      'functions of the tenant default and of --share-with can ask for the whole network of this machine: set rules (fsched tenants set --network), and remove --allow-network',
    );
  if (allowDial.length > 0) {
    const message = `callers and members can make this node connect to ${allowDial.join(', ')}: remove --allow-dial unless members, webhooks or brokers are there`;
    return finding(what, 'missing', message);
  }
  if (builds && buildNetwork === 'host')
    return finding(
      what,
      'missing',
      "dependency builds can access this machine's network: use --build-network proxy",
    );
  return finding(
    what,
    'ok',
    "sandboxed programs reach only what their tenant's network rules allow, and --allow-dial is not set",
  );
}
