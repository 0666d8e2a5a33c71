import type { Command } from 'commander';
import type { Environment } from '../../node/daemon/config/config.ts';
import { type ApiFlags, makeClient, withApiOptions } from '../api-command.ts';
import { mayColour, show } from '../output.ts';

const MORE = `
Shows calls, nodes, caches, tenants and runs live; press ? for the keys. It
continues without a master and across node restarts. With --json, or when the
output is a file or pipe, it prints one snapshot.`;

export function registerTop(program: Command, environment: Environment): void {
  withApiOptions(program.command('top'))
    .description('monitor calls, nodes, caches and runs interactively')
    .option('--once', 'print one snapshot and exit')
    .addHelpText('after', MORE)
    .action((flags: TopFlags) => top(flags, mayColour(environment)));
}

interface TopFlags extends ApiFlags {
  readonly once?: boolean;
}

async function top(flags: TopFlags, colour: boolean): Promise<void> {
  const masterClient = makeClient(flags);
  const staleClient = makeClient(flags, () => {});
  // The screen module is imported on demand, because only this command needs it.
  const { hasScreen } = await import('../top/screen.ts');
  if (!flags.once && !flags.json && hasScreen()) {
    const { showLive } = await import('../top/live.ts');
    const { timeout: _, ...patient } = flags;
    process.exitCode = await showLive(
      { staleClient, masterClient, eventClient: makeClient(patient) },
      colour,
    );
    return;
  }
  const [{ readPicture }, { drawFrame }, { FIRST_VIEW }] = await Promise.all([
    import('../top/picture.ts'),
    import('../top/frame.ts'),
    import('../top/keys.ts'),
  ]);
  const picture = await readPicture(staleClient, masterClient);
  const scene = { picture, view: FIRST_VIEW, run: null, notice: null, nowMs: Date.now() };
  const size = { width: process.stdout.columns || 80, height: null, colour };
  show(flags, picture, () => drawFrame(scene, size).lines, { colour });
}
