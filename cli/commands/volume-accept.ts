import type { Command } from 'commander';
import { type ApiFlags, makeClient, withApiOptions } from '../api-command.ts';
import { show } from '../output.ts';
import { wrap } from '../table.ts';

export function registerAccept(volume: Command): void {
  withApiOptions(volume.command('accept <name>'))
    .description('keep the files of a volume that went back in time')
    .action(async (name: string, flags: ApiFlags) => {
      const answer = await makeClient(flags).post('/volumes/{name}/accept', { path: { name } });
      show(flags, answer, () =>
        wrap(`the files of ${name} on node ${answer.node_name} now count as its newest`),
      );
    });
}
