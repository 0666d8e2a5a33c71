import type { Command } from 'commander';
import { systemClock } from '../../node/base/os/adapters.ts';
import { searchPathOf } from '../../node/base/os/search-path.ts';
import type { Environment } from '../../node/daemon/config/config.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { localNodeConfig } from '../local-node.ts';
import { show } from '../output.ts';
import { type NodeFlags, withNodeOptions } from './start.ts';

const MORE = `
A node that is killed leaves its resctrl groups behind, and keeps all other
programs out of their ways. This command removes the groups and restores the
root group, as the node's next start would. The systemd service runs it after
every stop. It selects the node as "fsched doctor" does.`;

type Flags = NodeFlags & { readonly json?: never };

export function registerCleanup(program: Command, environment: Environment): void {
  withNodeOptions(program.command('cleanup'))
    .description('release the cache partitions of a killed node')
    .addHelpText('after', MORE)
    .option('--json', 'print JSON')
    .action((flags: Flags) => run(flags, environment));
}

async function run({ json, ...flags }: Flags, environment: Environment): Promise<void> {
  const config = await localNodeConfig(flags, environment);
  const { cleanUp, describeLeftovers } = await import('../../node/daemon/doctor/cleanup.ts');
  const done = await cleanUp(config, searchPathOf(environment), systemClock).catch((cause: unknown) => {
    throw CliError.because(EXIT.FAILED, 'the cleanup failed', cause);
  });
  if (!done.ok)
    throw new CliError(done.error.code === 'IN_USE' ? EXIT.DATA_DIR_IN_USE : EXIT.FAILED, done.error.message);
  const { groups, narrowed } = done.value;
  const what = describeLeftovers(done.value);
  show({ json }, { removed_groups: groups, restored_domains: [...narrowed.keys()] }, () => [
    what === '' ? 'nothing to clean up' : `cleaned up ${what}`,
  ]);
}
