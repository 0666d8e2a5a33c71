import { stat } from 'node:fs/promises';
import type { Command } from 'commander';
import { systemClock, systemRandom } from '../../node/base/os/adapters.ts';
import { withRemedy } from '../../node/cluster/recovery/repository/restic-error.ts';
import type { Environment } from '../../node/daemon/config/config.ts';
import { CliError, EXIT, messageOf } from '../exit-codes.ts';
import { stoppedNode } from '../local-node.ts';
import { note, show } from '../output.ts';
import { AT_OPTION, hasScheme, readRepository, timeOf } from '../repository.ts';
import { describeRestore, lacksOf } from '../restore-report.ts';
import { applyOptions, problemsOf } from '../restored-options.ts';
import { DATA_DIR_DEFAULT, failureIn } from './recover.ts';

const MORE = `
SOURCE is a repository of "fsched backups", or a file of "fsched backup".
The node becomes a single-node cluster with a new id and the state in the
backup. Unfinished runs execute again. Run this as the user that runs the node.
The original's node options are added to the service's configuration, or else
printed. The cluster tells no monitor until you run "fsched promote".

A repository also restores the secrets, and the node imports the volumes when it
starts. The newest complete state is used, and the exit code is 1 if a volume is
missing or older. A file has no volumes, and its secrets need the "cluster-key"
of an old member: copy that into the data directory as "cluster-key.saved".`;

interface Flags {
  readonly dataDir?: string;
  readonly passwordFile?: string;
  readonly at?: string;
  readonly rehearsal?: true;
  readonly json?: never;
}

export function registerRestore(program: Command, environment: Environment): void {
  program
    .command('restore <source>')
    .description('create a new cluster from a backup')
    .addHelpText('after', MORE)
    .option('--data-dir <dir>', `empty or new data directory (default: ${DATA_DIR_DEFAULT})`)
    .option('--password-file <file>', "file with the repository's password; -: standard input")
    .option(...AT_OPTION)
    .option('--rehearsal', 'make a copy that sends nothing outside, to try the backup')
    .option('--json', 'print JSON')
    .action((file: string, flags: Flags) => run(file, flags, environment));
}

async function repositorySource(given: string, { passwordFile, at }: Flags, environment: Environment) {
  if (passwordFile === undefined) throw new CliError(EXIT.USAGE, 'a repository needs --password-file');
  const atMs = at === undefined ? undefined : timeOf(at);
  const access = await readRepository(given, passwordFile, environment);
  const { resticFor } = await import('../../node/cluster/recovery/repository/restic.ts');
  const { Repository } = await import('../../node/cluster/recovery/repository/repository.ts');
  const { sourceIn } = await import('../../node/cluster/recovery/repository/restore-source.ts');
  return sourceIn(new Repository(resticFor(access, systemClock)), { ...access, atMs }).catch(
    (cause: unknown) => {
      throw new CliError(EXIT.FAILED, withRemedy(cause, 'restore another copy of it'), { cause });
    },
  );
}

async function run(source: string, flags: Flags, environment: Environment): Promise<void> {
  const { json, rehearsal: isRehearsal = false } = flags;
  const node = await stoppedNode(flags.dataDir, environment);
  const { dataDir, serviceFile } = node;
  const { restore } = await import('../../node/cluster/recovery/restore.ts');
  const { assertRestorable } = await import('../../node/cluster/recovery/restore-target.ts');
  const failed = (cause: unknown): never => {
    throw failureIn(node, cause, withRemedy(cause, 'choose an earlier backup with --at'));
  };
  const found = await stat(source).catch(() => null);
  const isRepository = found?.isDirectory() ?? (hasScheme(source) || flags.passwordFile !== undefined);
  if (!isRepository && (flags.passwordFile ?? flags.at) !== undefined)
    throw new CliError(EXIT.USAGE, '--password-file and --at are for a repository, and not for a file');
  await assertRestorable(dataDir).catch(failed);
  const file = isRepository ? await repositorySource(source, flags, environment) : source;
  const ports = { clock: systemClock, random: systemRandom };
  const restored = await restore({ file, dataDir, isRehearsal }, ports).catch(failed);
  const unapplied = (problem: string) => ({ added: [], kept: [], problems: [problem] });
  const applied =
    serviceFile === null
      ? { added: [], kept: [], problems: [] }
      : await applyOptions(restored.nodeOptions, serviceFile).catch((cause) => unapplied(messageOf(cause)));
  show({ json }, { dataDir, ...restored }, () =>
    describeRestore(restored, { ...node, isRehearsal, applied }),
  );
  if (serviceFile === null) for (const problem of problemsOf(restored.nodeOptions)) note(problem);
  const lacks = [...lacksOf(restored), ...applied.problems.map((problem) => `in ${serviceFile}, ${problem}`)];
  if (lacks.length > 0)
    throw new CliError(EXIT.FAILED, `the cluster is restored, but ${lacks.join('; and ')}`);
}
