/** The responses to deployments, and the requests and responses of invocations. */

import Type, { type Static } from 'typebox';
import { nullable } from '../../../../protocols/schema/fields.ts';
import { HandlerException } from '../../../../protocols/schema/function.ts';
import { CallFailure } from '../../../../protocols/schema/invocation.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import type { Deployed, DeployProgress as Progress } from '../../../master/functions/deploy-types.ts';
import { EVIDENCE, KINDS } from '../../../master/functions/detection/candidate.ts';
import { PROGRAM_PARTS } from '../../../master/profiling/carry-over.ts';
import { jsonOf } from '../json.ts';
import { Candidates, documented, flag, integer, Refusal, text, textList, Verbatim } from './fields.ts';
import { presentTask, TaskAnswer } from './tasks.ts';

const [taskExample] = TaskAnswer.examples;

export const deploymentExample = {
  ...taskExample,
  created: true,
  build: 'none',
  verification: 'loaded',
  dropped: [],
  warnings: [],
};

const Dropped = textList(
  'The settings of the replaced version that the new one lacks, such as `variable A` or `time-limit`.',
);

const Kept = Type.Optional(
  textList('The settings and secrets that the new version keeps, such as `url` or `environment.LEVEL`.'),
);

const CommandRuns = Type.Optional(
  Type.Array(Type.Object({ stage: Type.Enum(['build', 'release']), run_id: Type.String() }), {
    description: 'The runs of the build command and the release command. Absent if neither has run.',
  }),
);

const presentCommandRuns = (runs: Deployed['commandRuns'] = []) =>
  runs.length > 0 && { command_runs: runs.map(({ stage, runId }) => ({ stage, run_id: runId })) };

export const presentProgress = ({
  stage,
  runId,
  commandRuns,
  awaitedRuns,
}: Progress): Static<typeof DeployProgress> => ({
  stage,
  run_id: runId,
  ...(awaitedRuns && { awaited_runs: [...awaitedRuns] }),
  ...presentCommandRuns(commandRuns),
});

export const DeployAnswer = documented('Deployment', {
  description: 'The function version that is now live.',
  properties: {
    ...TaskAnswer.properties,
    created: flag('False if the newest version already had this code and these settings.'),
    build: Type.Enum(['none', 'reused', 'installed'], { description: 'How the dependencies were obtained.' }),
    command_runs: CommandRuns,
    function_url: Type.Optional(text("The function's URL at the master, if that node serves function URLs.")),
    carried_profiles: Type.Optional(
      Type.Object(
        {
          version: integer('The earlier version that has profiles.'),
          count: integer('How many of them were copied to this version.'),
          changed: Type.Array(Type.Enum(PROGRAM_PARTS), {
            description: 'What differs from that version. Profiles carry over only if this is empty.',
          }),
        },
        {
          description: 'Absent if there were no profiles to carry over, or the version already had its own.',
        },
      ),
    ),
    verification: Type.Enum(['loaded', 'failed', 'skipped'], {
      description:
        'Whether the handler loaded. With `failed`, no working version was replaced, and `warnings` has the stack.',
    }),
    probe: Type.Optional(
      Type.Object(
        {
          status: nullable(integer('Null if no response began.')),
          answered: flag('Whether the status, after any redirects within the server, is 501 or below 500.'),
          warning: nullable(text("The entry of `warnings` with the server's output and the candidates.")),
          candidates: Candidates,
        },
        { description: 'The result of `GET /`, which a web server gets if its command was not given.' },
      ),
    ),
    dropped: Dropped,
    kept: Kept,
    warnings: Type.Array(Type.String()),
  },
  examples: [deploymentExample],
});

const presentProbe = ({
  isUsable: _,
  page: _page,
  candidates,
  ...probe
}: NonNullable<Deployed['probe']>) => ({
  ...probe,
  candidates: [...candidates],
});

export function presentDeployment(
  { task, isNew, build, commandRuns, carryOver, verification, probe, dropped, kept, warnings }: Deployed,
  functionUrlOf: (task: Task) => string | null | undefined,
): Static<typeof DeployAnswer> {
  const url = task.settings?.url && functionUrlOf(task);
  return {
    ...presentTask(task),
    created: isNew,
    build,
    verification,
    ...(probe && { probe: presentProbe(probe) }),
    dropped: [...dropped],
    kept: [...kept],
    warnings: [...warnings],
    ...presentCommandRuns(commandRuns),
    ...(carryOver && { carried_profiles: { ...carryOver, changed: [...carryOver.changed] } }),
    ...(url && { function_url: url }),
  };
}

const EphemeralWarnings = Type.Array(
  Type.Object({
    message: text('Names some of the files.'),
    remedy: nullable(text('How to keep such files. Null if the new version has volumes for them.')),
    exists: flag('Whether a running instance or worker still has any of the files.'),
  }),
  { description: 'Warnings about data that the newest version wrote outside its volumes.' },
);

export const EphemeralAnswer = documented('EphemeralFiles', {
  description: 'The data that a new version would delete.',
  properties: { ephemeral_files: EphemeralWarnings },
  examples: [{ ephemeral_files: [] }],
});

const LostVolumes = textList(
  'Warnings that the function would not find its data: a volume leaves its path, a variable no longer leads into it, or a new function lacks one that its image declares.',
);

export const VolumePlanAnswer = documented('VolumePlan', {
  description: 'What the change would mean for the volumes.',
  properties: { lost_volumes: LostVolumes },
  examples: [{ lost_volumes: [] }],
});

export const PlanAnswer = documented('DeployPlan', {
  description: 'What the deployment would replace.',
  properties: {
    name: text('Function name.'),
    replaces: nullable(integer('The newest version. Null for a new function.')),
    dropped: Dropped,
    kept: Kept,
    kept_url: Type.Optional(
      Type.Enum(['token', 'public'], { description: 'Who may call a URL that is kept.' }),
    ),
    warnings: Type.Array(Type.String()),
    ephemeral_files: Type.Optional(EphemeralWarnings),
    lost_volumes: Type.Optional(LostVolumes),
    derived: Type.Optional(
      Type.Array(
        Type.Object({
          setting: Type.Enum(['build', 'serve', 'release', 'static', 'static_fallback', 'fetch']),
          value: Type.String(),
          source: text('The file that it follows from.'),
        }),
        { description: "The commands that the project's own files give, in place of settings." },
      ),
    ),
    candidates: Type.Optional(
      Type.Array(
        Type.Object({
          kind: Type.Enum(KINDS),
          flags: text('The flags of `fsched deploy` that select it, quoted for a shell.'),
          evidence: Type.Enum([...new Set(Object.values(EVIDENCE))]),
          source: text('The file or setting that it follows from.'),
          chosen: Type.Boolean({ description: 'None is chosen before a given build command has run.' }),
          doubt: Type.Optional(text('Why it is not chosen without its flags.')),
        }),
        { description: 'The ways in which the project could be started, best first.' },
      ),
    ),
  },
  examples: [{ name: 'thumbnail', replaces: 2, dropped: [], warnings: [] }],
});

export const DeployProgress = documented('DeployProgress', {
  description: 'The deployment is in progress. Repeat the request with the same Idempotency-Key.',
  properties: {
    stage: Type.Enum(['inspect', 'pull', 'resolve', 'install', 'build', 'release', 'verify']),
    run_id: nullable(text('The run of this stage. A build writes all its output to standard error.')),
    awaited_runs: Type.Optional(
      Type.Array(Type.String(), {
        description:
          "The runs that had the function's volume when this stage began. The stage waits for their end.",
      }),
    ),
    command_runs: CommandRuns,
  },
  examples: [{ stage: 'install', run_id: 'run123' }],
});

export const Event = Verbatim({
  title: 'FunctionEvent',
  description: 'The event: any JSON value.',
  examples: [{ width: 200 }],
});

export const InvokeAnswer = Type.Unknown({
  title: 'ReturnValue',
  description: "The handler's return value.",
  headers: {
    'fsched-run-id': { type: 'string', description: 'Durable call: the run, for its logs and output files.' },
    'fsched-request-id': { type: 'string', description: 'Direct call: its id in logs and traces.' },
    'fsched-version': { type: 'string', description: 'Direct call: the function version that executed.' },
    'fsched-log-tail': { type: 'string', description: 'Direct call: the last 4 KiB of its logs, in base64.' },
    'server-timing': { type: 'string', description: 'Direct call: handler time and cold start time.' },
  },
  examples: [{ width: 200, height: 150 }],
});

export const InvokeFailure = documented('InvokeFailure', {
  description: 'The handler raised an exception, timed out or was cancelled.',
  properties: {
    ...Refusal.properties,
    run_id: Type.Optional(Type.String()),
    request_id: Type.Optional(Type.String()),
    failure: Type.Optional(CallFailure),
    exception: Type.Optional(jsonOf(HandlerException)),
  },
  examples: [{ code: 'UNPROCESSABLE', message: "KeyError: 'width'", run_id: 'run123' }],
});
