import type { Command } from 'commander';
import { systemClock } from '../../node/base/os/adapters.ts';
import { searchPathOf } from '../../node/base/os/search-path.ts';
import type { Environment } from '../../node/daemon/config/config.ts';
import type { Finding } from '../../node/daemon/doctor/finding.ts';
import { EXIT } from '../exit-codes.ts';
import { localNodeConfig } from '../local-node.ts';
import { show } from '../output.ts';
import { type NodeFlags, withNodeOptions } from './start.ts';

const MORE = `
Takes the options of "fsched start" and checks this machine against them.
"missing" marks something that the node can run without. "failed" marks a
problem that prevents it from starting, and sets the exit code to 1.
Without --config or --data-dir it checks your running node, or else the
packaged one (/etc/fsched/config.json) if there is one.`;

export function registerDoctor(program: Command, environment: Environment): void {
  withNodeOptions(program.command('doctor'))
    .description("check this machine's setup and suggest fixes")
    .addHelpText('after', MORE)
    .option('--json', 'print JSON')
    .action((flags: Flags) => examineMachine(flags, environment));
}

type Flags = NodeFlags & { readonly json?: never };

async function examineMachine({ json, ...flags }: Flags, environment: Environment): Promise<void> {
  const config = await localNodeConfig(flags, environment);
  const { examine } = await import('../../node/daemon/doctor/doctor.ts');
  const findings = await examine(config, searchPathOf(environment), systemClock);
  const ok = findings.every(({ state }) => state !== 'failed');
  show({ json }, { ok, findings }, () => describe(findings));
  process.exitCode = ok ? EXIT.OK : EXIT.FAILED;
}

/** One line per finding. Lines are not truncated, because they contain paths and instructions. */
function describe(findings: readonly Finding[]): readonly string[] {
  const width = Math.max(...findings.map(({ what }) => what.length));
  return findings.map(({ what, state, message }) => `${what.padEnd(width)}  ${state.padEnd(7)}  ${message}`);
}
