import type { Command } from 'commander';
import type { TokenRequest, Worker } from '../../client/index.ts';
import { shellLine } from '../../node/base/lib/shell-quote.ts';
import {
  DEFAULT_MESH_PORT,
  formatHostPort,
  hostOf,
  isLoopback,
  portOf,
} from '../../node/base/net/addresses.ts';
import { type ApiFlags, makeClient, refuseTenant, wholeNumber, withApiOptions } from '../api-command.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { formatMoment, plural } from '../format.ts';
import { note, show } from '../output.ts';
import { roleOption, secondsOf } from './token.ts';

const MORE = `
Creates a join token and prints a shell command to run on the new machine. The
command writes the token to ./join-token and starts a node. Treat it as a
secret: anyone who has it can join until the token is used up or expires.`;

export function registerJoinCommand(program: Command): void {
  withApiOptions(program.command('join-command'))
    .hook('preAction', refuseTenant)
    .description('print the command that joins another machine to the cluster')
    .addHelpText('after', MORE)
    .addOption(roleOption())
    .option('--uses <n>', 'number of nodes that can join with the token', '1')
    .option('--ttl <time>', 'token lifetime, such as 10m or 24h', '1h')
    .action(printJoinCommand);
}

interface JoinCommandFlags extends ApiFlags {
  readonly role?: TokenRequest['role'];
  readonly uses: string;
  readonly ttl: string;
}

async function printJoinCommand(flags: JoinCommandFlags): Promise<void> {
  const client = makeClient(flags);
  const { members } = await client.get('/cluster');
  const through = addressesOf(members);
  const [first] = through;
  if (first === undefined)
    throw new CliError(EXIT.FAILED, 'no live member advertises an address: see "fsched node list"');
  const made = await client.post('/tokens', {
    body: {
      kind: 'join',
      name: 'join-command',
      uses: wholeNumber('--uses', flags.uses),
      ttl_seconds: secondsOf(flags.ttl),
      role: flags.role,
    },
  });
  const command = commandOf(made, through);
  const { id, uses, expires_at: expiresAt } = made;
  show(flags, { command, join: through, token_id: id, uses, expires_at: expiresAt }, () => [command]);
  if (flags.json) return;
  if (isHere(first))
    note(
      'the members advertise only loopback addresses, so this command works only on this machine; to add other machines, restart the members with --listen 0.0.0.0:8300',
    );
  const until = expiresAt === null ? 'it is revoked' : formatMoment(expiresAt);
  const nodes = uses === null ? 'any number of nodes' : plural(uses, 'node');
  note(`the token admits ${nodes} until ${until}; revoke it with "fsched token revoke ${id}"`);
}

/**
 * The maximum number of member addresses in the join command. More would lengthen the command without making it more
 * reliable.
 */
const MAX_MEMBERS = 3;

const isHere = (target: string): boolean => isLoopback(target.replace(/:\d+$/, ''));

/** Returns one HOST:PORT per live member, the master first. An address that no other member shares is preferred. */
function addressesOf(members: readonly Worker[]): readonly string[] {
  const up = members
    .filter(({ alive }) => alive)
    .toSorted((left, right) => Number(right.role === 'master') - Number(left.role === 'master'));
  const all = up.flatMap(({ addresses }) => addresses);
  // Several members can report the same address, because container bridges have the same address on every machine.
  const isShared = (address: string) => all.filter((each) => each === address).length > 1;
  const best = up.flatMap(
    ({ addresses }) => addresses.find((address) => !isShared(address)) ?? addresses[0] ?? [],
  );
  const outward = best.filter((address) => !isLoopback(hostOf(address)));
  return (outward.length > 0 ? outward : best)
    .slice(0, MAX_MEMBERS)
    .map((address) => formatHostPort({ host: hostOf(address), port: portOf(address) }));
}

/** Builds the join command. It uses the shell builtin `printf`, so the token does not appear in the process list. */
function commandOf(
  { id, token }: Readonly<Record<'id' | 'token', string>>,
  through: readonly string[],
): string {
  const [first = ''] = through;
  const wildcard = first.startsWith('[') ? '[::]' : '0.0.0.0';
  // Each further node on this machine needs a directory of its own.
  const place = isHere(first)
    ? ['--data-dir', `./node-${id.slice(0, 8)}`, '--listen', '127.0.0.1:0', '--rest', '127.0.0.1:0']
    : ['--listen', `${wildcard}:${DEFAULT_MESH_PORT}`];
  const start = [...place, ...through.flatMap((target) => ['--join', target]), '--token-file', 'join-token'];
  return `(umask 077 && printf '%s\\n' ${shellLine([token])} > join-token) && fsched start ${shellLine(start)}`;
}
