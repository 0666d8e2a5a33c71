import type { Command } from 'commander';
import type { Environment } from '../../node/daemon/config/config.ts';
import { type ApiFlags, makeClient, withApiOptions, withStaleOption } from '../api-command.ts';
import { mayColour, show } from '../output.ts';
import { drawWays } from '../ways.ts';

export function registerCapacity(program: Command, environment: Environment): void {
  withStaleOption(withApiOptions(program.command('capacity')))
    .description("show each node's cache ways, the runs that use them and their occupancy")
    .action((flags: ApiFlags) => showCapacity(flags, mayColour(environment)));
}

async function showCapacity(flags: ApiFlags, colour: boolean): Promise<void> {
  const { members } = await makeClient(flags).get('/cluster');
  const facts = members.map(({ id, name, alive, enforcement, llc }) => ({
    id,
    name,
    alive,
    enforcement,
    llc,
  }));
  show(flags, facts, () => drawWays(members, { colour }), { colour });
}
