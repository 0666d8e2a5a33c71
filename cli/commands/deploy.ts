import { dirname } from 'node:path';
import { type Command, Option } from 'commander';
import { branchIn } from '../../protocols/schema/stage.ts';
import { ageMs, collect, flagOf, makeClient, withApiOptions } from '../api-command.ts';
import { reportFor } from '../deploy/await-deployment.ts';
import { awaitWorkers, REQUIRE_WORKERS } from '../deploy/await-workers.ts';
import {
  type DeployFields,
  describeCandidates,
  describeDerived,
  describeDropped,
  describeKept,
  planDeployment,
} from '../deploy/deploy-code.ts';
import { uploadImage } from '../deploy/image.ts';
import { noteProbe, offerCommands, withCommands } from '../deploy/probe-report.ts';
import {
  addLeftOut,
  deployUpload,
  type Uploaded,
  uploadSource,
  withoutRepeats,
} from '../deploy/upload-source.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import {
  FUNCTION_OPTION_GROUPS,
  settingsOf,
  type UnsetFlags,
  unsetParts,
  withSettingsOptions,
  withUnsetOptions,
} from '../function-settings.ts';
import { withLongHelp } from '../long-help.ts';
import { note, show } from '../output.ts';
import type { ProjectFlags } from '../projects/deploy/deploy-project.ts';
import { isNativeProject, projectFileOf } from '../projects/detect.ts';
import { serviceDirectoryWarning } from '../projects/serverless/script.ts';
import { readFunctionSecrets, type SecretFlags, secretEnvOption, secretOption } from '../secrets.ts';
import { onInterrupt } from '../signals.ts';

const EXAMPLES = `
Examples:
  fsched deploy ./hello.py                    a handler, named hello
  fsched deploy ./shop --url public           an application, with a URL
  fsched deploy ./api.zip --handler src/app.lambda_handler
  fsched deploy . --build 'go build -o server' --serve ./server
  fsched deploy ./wordcount --args '{size} {input.data}'
  fsched deploy --image registry.example.org/team/api:1.4
  fsched deploy . --stage preview/my-branch --expires 7d
  fsched deploy template.yaml --param Stage=prod --dry-run`;

const MORE = `
PATH is a file, a directory or an archive (.zip, .tar, .tar.gz, .tgz). Files
that match .fschedignore are left out. Options override fsched.json.
Dependencies come from requirements.txt, pyproject.toml, PEP 723 metadata or
package.json. A Procfile gives the default --serve and --release.
If the build or the release fails, or the handler does not load, the previous
version stays live. A new function is built from its Dockerfile if nothing else
is detected, or if the derived commands fail.

Secrets, and settings from earlier options or updates, stay unless this deploy
mentions them. A setting that a file declared goes when the file drops it.

PATH may also be a project: a SAM or CloudFormation template, a serverless.yml,
cdk.out, .serverless, or an fsched.json with "functions". All of its functions,
routes and schedules are deployed, or none. Options then apply to every
function, and --name names the project.

--stage creates its stage or preview if needed. In a serverless.yml or a
samconfig.toml, it only selects that file's own stage.`;

export function registerDeploy(program: Command): void {
  const command = program
    .command('deploy [path]')
    .description('deploy a handler, server, program or image; prints NAME@VERSION')
    .option('--name <name>', 'function name (default: the name of PATH or the image)')
    .addOption(
      new Option('--dockerfile <file>', 'build this file of PATH with docker, podman or buildah').conflicts(
        'image',
      ),
    )
    .option('--no-dockerfile', 'deploy the source code, and never a Dockerfile')
    .option('--upgrade', 'resolve the dependencies and build again, to get newer versions')
    .option('--no-verify', 'do not load the handler before the version goes live, or wait for workers')
    .addOption(new Option(...REQUIRE_WORKERS).conflicts('watch'))
    .option('--dry-run', 'show the ways to start PATH and what would be kept; deploy nothing')
    .addOption(new Option('--watch', 'deploy again on every save, and follow the logs').conflicts('dryRun'))
    .addOption(
      new Option('--reset', 'keep no earlier settings or secrets; volumes stay').conflicts('keepSettings'),
    )
    .option('--keep-settings', 'also keep a start that a flag chose, such as --static maintenance')
    .option('--yes', 'do not ask before the function loses data')
    .option('--param <key=value>', 'a parameter, or a value that only AWS knows; repeatable', collect)
    .option('--secret-param <key=file>', 'a parameter from a file; variables that use it are sealed', collect)
    .option('--expires <time>', 'delete the preview with its volumes after this time, such as 7d')
    .addOption(
      new Option(
        '--from <stage>',
        "promote that stage's code and packages, under this stage's settings",
      ).conflicts(['watch', 'upgrade']),
    )
    .option('--region <name>', 'the AWS region for references and AWS_REGION')
    .addOption(secretOption())
    .addOption(secretEnvOption());
  withApiOptions(withUnsetOptions(withSettingsOptions(command)), { patient: true })
    .addHelpText('after', MORE)
    .action(deploy);
  withLongHelp(command, EXAMPLES, FUNCTION_OPTION_GROUPS);
}

interface DeployFlags extends ProjectFlags, SecretFlags, UnsetFlags {
  readonly name?: string;
  readonly upgrade?: true;
  readonly verify: boolean;
  readonly watch?: true;
  readonly expires?: string;
  readonly dockerfile?: string | false;
  readonly keepSettings?: true;
  readonly reset?: true;
}

async function deploy(given: string | undefined, written: DeployFlags): Promise<void> {
  let flags = written;
  const settings = settingsOf(flags);
  const { image } = settings;
  const path = given ?? image;
  if (path === undefined || (given !== undefined && image !== undefined))
    throw new CliError(EXIT.USAGE, 'give either a PATH, such as ".", or --image');
  if (image !== undefined && flags.watch)
    throw new CliError(EXIT.USAGE, '--watch needs a PATH, not an image');
  const project = image === undefined ? projectFileOf(path, settings.command !== undefined) : null;
  const { handler, entry, command, serve } = settings;
  const unread =
    (project ?? image ?? handler ?? entry ?? command ?? serve) === undefined && serviceDirectoryWarning(path);
  if (unread) note(`warning: ${unread}`);
  if (project === null && (flags.param ?? flags.secretParam ?? flags.region) !== undefined)
    throw new CliError(
      EXIT.USAGE,
      `--param, --secret-param and --region need a project file, such as template.yaml; ${path} is not one`,
    );
  const isNative = project !== null && isNativeProject(project);
  if (flags.from !== undefined && !isNative)
    throw new CliError(EXIT.USAGE, `--from needs an fsched.json with "functions"; ${path} has none`);
  const hasStages = isNative || project === null;
  if (flags.expires !== undefined && !(hasStages && branchIn(flags.stage ?? '')))
    throw new CliError(EXIT.USAGE, '--expires needs a preview: add --stage preview/BRANCH');
  const expiresInMs = flagOf('--expires', flags.expires, ageMs);
  if (project !== null && typeof flags.dockerfile === 'string')
    throw new CliError(EXIT.USAGE, `--dockerfile is for one function, but ${project} is a project`);
  const unset = unsetParts(flags);
  const fields: DeployFields = {
    name: flags.name,
    upgrade: flags.upgrade,
    ...(!flags.verify && { verify: false }),
    keep_settings: flags.reset ? false : flags.keepSettings,
    ...(unset.length > 0 && { unset }),
    ...settings,
    ...(await readFunctionSecrets(flags)),
  };
  const report = (line: string): void => {
    for (const each of withoutRepeats(path, [line])) reportFor(flags)(each);
  };
  let state = 'nothing was deployed';
  const forget = onInterrupt(() => {
    note(`interrupted; ${state}`);
    process.exit(EXIT.INTERRUPTED);
  });
  const onStart = (): void => {
    state = 'the deployment continues on the cluster; "fsched cancel RUN" stops its build';
  };
  try {
    if (hasStages && (flags.stage !== undefined || isNative)) {
      const { withCreatedStage, withOwnStage, withStage } = await import('../stages.ts');
      // The dry run of a project needs no cluster.
      if (!flags.dryRun)
        flags = await withOwnStage(
          await withCreatedStage(flags, expiresInMs && Math.ceil(expiresInMs / 1000)),
        );
      else if (project === null) flags = await withStage(flags);
    }
    if (project !== null) {
      const { deployProject } = await import('../projects/deploy/deploy-project.ts');
      if (!flags.watch) return void (await deployProject(project, fields, flags, onStart));
      state = 'the last deployed release stays live';
      const { watchAndDeploy } = await import('../deploy/watch.ts');
      const once = (hasDeployed: boolean) =>
        deployProject(project, { ...fields, ...(hasDeployed && { upgrade: undefined }) }, flags, () => {});
      return await watchAndDeploy(makeClient(flags), dirname(project), once, {
        report,
        json: flags.json === true,
      });
    }
    const client = makeClient(flags);
    const options = { report, asks: !flags.yes, onStart, dockerfile: flags.dockerfile };
    if (flags.watch) {
      state = 'the last deployed version stays live';
      const { deployerOfFunction, watchAndDeploy } = await import('../deploy/watch.ts');
      const watching = { ...options, onStart: () => {}, json: flags.json === true };
      return await watchAndDeploy(client, path, deployerOfFunction(client, path, fields, watching), watching);
    }
    const uploaded: Uploaded =
      image === undefined
        ? await uploadSource(client, path, fields, options)
        : { body: { ...fields, ...(await uploadImage(client, image)) }, warnings: [] };
    if (flags.dryRun) {
      const planned = await planDeployment(client, uploaded.body).catch((error: unknown) => {
        addLeftOut(error, uploaded.explain, uploaded.warnings);
        throw error;
      });
      await uploaded.checkPlan?.(planned);
      return show(
        flags,
        { ...planned, warnings: [...uploaded.warnings, ...withoutRepeats(path, planned.warnings)] },
        (plan) => [
          plan.replaces === null
            ? `would create ${plan.name}`
            : `would replace ${plan.name}@${plan.replaces}`,
          ...describeDerived(plan),
          ...describeCandidates(plan),
          ...describeKept(plan),
          ...(plan.dropped.length === 0 ? [] : [describeDropped(plan)]),
          ...plan.warnings.map((warning) => `warning: ${warning}`),
        ],
      );
    }
    for (const warning of uploaded.warnings) report(`warning: ${warning}`);
    const { deployed, own } = await deployUpload(client, uploaded, options);
    state = `${deployed.name}@${deployed.version} is live, and the cluster continues to replace its workers`;
    const warnings = [
      ...own,
      ...withoutRepeats(path, deployed.warnings),
      ...(await awaitWorkers(client, [deployed], flags)),
    ];
    show(flags, { ...withCommands(deployed), warnings }, (task) => [`${task.name}@${task.version}`]);
    if (!flags.json) noteProbe(deployed);
  } catch (error) {
    // Flags apply to every function of a project.
    throw project === null ? offerCommands(error) : error;
  } finally {
    forget();
  }
}
