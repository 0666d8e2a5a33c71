import { join } from 'node:path';
import { type Command, Option } from 'commander';
import { parseTarget } from '../../node/base/net/addresses.ts';
import { loadToken } from '../../node/cluster/membership/token.ts';
import { defaultDataDir, type Environment, readHost } from '../../node/daemon/config/config.ts';
import type { Credential } from '../../protocols/proof/index.ts';
import { joinCredential } from '../../protocols/proof/token-keys.ts';
import { printable } from '../../protocols/schema/text.ts';
import { CliError, EXIT, type ExitCode } from '../exit-codes.ts';
import { show } from '../output.ts';

export function registerInspect(program: Command, environment: Environment): void {
  program
    .command('inspect <target>')
    .description("show a node's local view over libp2p (HOST:PORT or multiaddr); needs no master")
    .addOption(
      new Option(
        '--token-file <file>',
        'join token, if the local node is not a member (default: use the node key in DATA-DIR)',
      ).env('FSCHED_TOKEN_FILE'),
    )
    .addOption(
      new Option('--data-dir <dir>', 'data directory of a local node')
        .env('FSCHED_DATA_DIR')
        .default(defaultDataDir(environment, readHost()), '$XDG_STATE_HOME/fsched'),
    )
    .option('--json', 'print the view as JSON')
    .action(async (target: string, flags: InspectFlags, command: Command) => {
      if (flags.tokenFile !== undefined || command.getOptionValueSource('dataDir') !== 'default')
        return inspect(target, flags);
      const { localNodeConfig } = await import('../local-node.ts');
      return inspect(target, { ...flags, dataDir: (await localNodeConfig({}, environment)).dataDir });
    });
}

interface InspectFlags {
  readonly tokenFile?: string;
  readonly dataDir: string;
  readonly json?: boolean;
}

const EXIT_BY_CODE: Readonly<Record<string, ExitCode>> = {
  UNREACHABLE: EXIT.UNREACHABLE,
  TIMEOUT: EXIT.TIMED_OUT,
};

async function inspect(target: string, flags: InspectFlags): Promise<void> {
  const parsed = await parseTarget(target);
  if (!parsed.ok) throw new CliError(EXIT.USAGE, `TARGET: ${parsed.error}`);
  const credential = await credentialOf(flags);
  // libp2p is slow to load, so it is imported on demand.
  const { inspectPeer } = await import('../../node/cluster/mesh/unauthenticated-requests.ts');
  const answer = await inspectPeer(target, credential);
  if (!answer.ok) {
    const { code, message } = answer.error;
    throw new CliError(EXIT_BY_CODE[code] ?? EXIT.REFUSED, `cannot inspect ${target}: ${message}`);
  }
  show(flags, await withBackends(answer.value.view), (view) => describeView(view));
}

/**
 * Adds the predictor's backend (`modelBackend`) to an inspection result. The backend is the same on every node, so the
 * wire format does not include it.
 */
async function withBackends(view: unknown): Promise<unknown> {
  const { isValid } = await import('../../protocols/schema/check.ts');
  const { Inspection } = await import('../../protocols/schema/views.ts');
  if (!isValid(Inspection, view)) return view;
  const { PREDICTION_BACKEND: backend } = await import('../../protocols/schema/model.ts');
  const members = view.cluster.members.map((member) => ({
    ...member,
    capacity: member.capacity && { ...member.capacity, modelBackend: backend },
  }));
  return {
    ...view,
    cluster: { ...view.cluster, members },
    capacity: { ...view.capacity, modelBackend: backend },
    model: { ...view.model, backend },
  };
}

/** Returns a local node's peer key, which does not expire. Without a local node, a join token is needed. */
async function credentialOf({ tokenFile, dataDir }: InspectFlags): Promise<Credential> {
  if (tokenFile === undefined) {
    const { loadCredential } = await import('../../node/cluster/mesh/key-file.ts');
    const own = await loadCredential(join(dataDir, 'peer-key'));
    if (own !== null) return own;
  }
  const token = await loadToken(tokenFile ?? join(dataDir, 'join-token'), false);
  if (token.ok) return joinCredential(token.value);
  throw new CliError(
    EXIT.USAGE,
    `a member's key or a join token is required: give the --data-dir of a local node; ${token.error.message}`,
  );
}

/** Formats any value as indented lines, so that fields from newer nodes are shown too. */
function describeView(value: unknown, indent = ''): readonly string[] {
  if (typeof value !== 'object' || value === null) return [indent + printable(String(value))];
  const entries = Object.entries(value);
  if (entries.length === 0) return [`${indent}none`];
  return entries.flatMap(([key, part]) => {
    const name = Array.isArray(value) ? `${indent}-` : `${indent}${printable(key.replaceAll('_', ' '))}:`;
    if (typeof part !== 'object' || part === null) return [`${name} ${printable(String(part ?? 'none'))}`];
    if (isShortList(part)) return [`${name} ${part.map(String).map(printable).join(', ') || 'none'}`];
    return [name, ...describeView(part, `${indent}  `)];
  });
}

function isShortList(value: object): value is readonly (string | number | boolean)[] {
  if (!Array.isArray(value) || value.some((part) => typeof part === 'object')) return false;
  return value.map(String).join(', ').length < 60;
}
