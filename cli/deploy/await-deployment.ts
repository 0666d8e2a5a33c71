/** Polls a deployment, an update or a rollback, and describes its result. */
import type { Deployment, DeployProgress, ProjectDeployment } from '../../client/index.ts';
import type { ApiClient } from '../api-client.ts';
import { type ApiFlags, repeatable } from '../api-command.ts';
import type { Headers } from '../api-request.ts';
import { plural } from '../format.ts';
import { noteLines, showProgress } from '../output.ts';
import { throughElections } from '../upload.ts';
import { CommandOutput } from './command-output.ts';

export type Report = (message: string) => void;

const SILENT: Report = () => {};
export const reportFor = ({ json }: ApiFlags): Report => (json ? SILENT : noteLines);

const STAGES = {
  inspect: 'unpacking',
  pull: 'pulling the image',
  resolve: 'resolving dependencies',
  install: 'installing dependencies',
  build: 'building',
  release: 'waiting for the release command',
  verify: 'loading the handler',
} as const;

const IMAGE_MODES = { server: 'web server', lambda: 'Runtime API client', program: 'plain program' } as const;

const partsOf = (
  answer: Deployment | ProjectDeployment | DeployProgress,
): readonly Pick<DeployProgress, 'command_runs'>[] => ('functions' in answer ? answer.functions : [answer]);

/** Sends the request until it has a result. Meanwhile it streams the output of build and release commands. */
export async function awaitDeployment<Result extends Deployment | ProjectDeployment = Deployment>(
  send: (headers: Headers) => Promise<NoInfer<Result> | DeployProgress>,
  report: Report,
  client: ApiClient,
): Promise<Result> {
  const headers = { ...repeatable(), prefer: 'respond-async, wait=1' };
  const output = new CommandOutput(report === SILENT ? null : client, report);
  let shown: DeployProgress = { stage: 'inspect', run_id: null };
  // A progress line would overwrite the streamed output.
  const start = () => (output.isCopying ? () => {} : showProgress(() => STAGES[shown.stage]));
  let done = start();
  try {
    for (;;) {
      const answer = await throughElections(() => send(headers));
      const parts = partsOf(answer);
      const runs = parts.flatMap((each) => each.command_runs ?? []);
      if (
        'stage' in answer &&
        answer.stage === shown.stage &&
        answer.run_id === shown.run_id &&
        !output.hasNew(runs)
      )
        continue;
      done();
      output.follow(runs);
      if (!('stage' in answer)) {
        await output.finish();
        return answer;
      }
      for (const id of answer.awaited_runs ?? [])
        if (!shown.awaited_runs?.includes(id))
          report(`waiting for run ${id}, which uses the volume; "fsched cancel ${id}" ends it`);
      shown = answer;
      if (answer.run_id !== null && answer.stage !== 'build' && answer.stage !== 'release')
        report(`${STAGES[answer.stage]}; "fsched watch ${answer.run_id}" shows the output`);
      done = start();
    }
  } catch (error) {
    done();
    throw await output.explain(error);
  } finally {
    done();
  }
}

/** Leaves out the warning of the probe, which belongs at the end of the command's output. */
export function summarize({
  deployment,
  entry,
  file_name: fileName,
  created,
  build,
  command_runs: runs = [],
  carried_profiles: carried,
  verification,
  warnings,
  settings,
  function_url: url,
  probe,
  version,
}: Deployment): readonly string[] {
  const handler = deployment?.handler;
  const facts = [
    ...(deployment?.image
      ? [`image ${deployment.image.digest.slice(0, 19)}`, IMAGE_MODES[settings?.image_mode ?? 'lambda']]
      : [handler ? describeHandler(handler, settings ?? {}) : `plain program ${entry ?? fileName}`]),
    ...(settings?.build === undefined
      ? []
      : [runs.some(({ stage }) => stage === 'build') ? 'built' : 'build reused']),
    ...(build === 'none' ? [] : [`dependencies ${build}`]),
    ...(runs.some(({ stage }) => stage === 'release') ? ['released'] : []),
    ...(verification === 'loaded' && probe?.answered !== false ? ['loaded'] : []),
    // A redirect may lead to the page that fails.
    ...(probe?.status && (probe.answered || probe.status >= 500) ? [`GET / returned ${probe.status}`] : []),
  ];
  const outcome = `${created ? 'deployed' : 'unchanged'}${probe?.answered === false ? ', but it does not answer' : ''}`;
  // Most servers connect only for some requests, so neither their start nor their front page shows the need.
  const isCutOff = handler?.runtime === 'http' && handler.name !== 'site' && settings?.network === undefined;
  return [
    `${outcome}: ${facts.join(', ')}`,
    ...(carried === undefined ? [] : [describeCarryOver(carried)]),
    ...(settings?.url
      ? [`${settings.url} URL: ${url ?? 'served only by nodes started with --function-urls'}`]
      : []),
    ...(url?.startsWith('https:') && url.includes('_')
      ? [
          'warning: no authority issues a certificate for a name with "_": rename the function, or add a domain',
        ]
      : []),
    ...(isCutOff && version === 1
      ? [
          'a sandbox has no network access by default: if it connects to a database or any other host, add --network',
        ]
      : []),
    ...warnings.filter((warning) => warning !== probe?.warning).map((warning) => `warning: ${warning}`),
  ];
}

function describeCarryOver({ version, count, changed }: NonNullable<Deployment['carried_profiles']>): string {
  if (count > 0) return `${plural(count, 'cache profile')} carried over from version ${version}`;
  const why =
    changed.length === 0
      ? 'they could not be copied; deploy or benchmark again'
      : `${changed.join(', ')} changed; benchmark again`;
  return `the cache profiles of version ${version} were not carried over: ${why}`;
}

function describeHandler(
  { runtime, name, file }: Record<'runtime' | 'name' | 'file', string>,
  { serve, fetch }: Partial<Record<'serve' | 'fetch', string | null | undefined>>,
): string {
  if (fetch) return `Fetch handlers of ${fetch}`;
  if (runtime === 'http' && name === 'site') return 'static site';
  if (runtime === 'http') return serve === undefined ? 'workers only' : 'web server';
  if (runtime === 'provided') return `Lambda bootstrap with _HANDLER=${name}`;
  return name === 'handler' ? `handler in ${file}` : `handler ${name} in ${file}`;
}
