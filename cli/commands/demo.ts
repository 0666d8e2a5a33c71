import type { Command } from 'commander';
import type { Environment } from '../../node/config/config.ts';

export function registerDemo(program: Command, environment: Environment): void {
  program
    .command('demo')
    .description('run a local three-node demo of election, benchmarking and failover')
    .option('--once', 'exit after the last step (default: run until Ctrl-C)')
    .option(
      '--noisy-neighbour',
      'instead, measure a function beside a noisy neighbour, without and with a slowdown target',
    )
    .action(async (flags: { once?: boolean; noisyNeighbour?: boolean }) => {
      if (flags.noisyNeighbour) {
        const { runNeighbourDemo } = await import('../demo/neighbours/demo.ts');
        process.exitCode = await runNeighbourDemo(environment);
      } else {
        const { runDemo } = await import('../demo/demo.ts');
        process.exitCode = await runDemo({ once: flags.once ?? false, environment });
      }
      // Sockets of the killed node may linger; the demo has nothing left to do.
      process.exit();
    });
}
