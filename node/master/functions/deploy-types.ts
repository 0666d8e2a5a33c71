/** The requests and results of `DeployService`. */

import type { OfferedCandidate, Symptoms } from '../../../protocols/schema/candidates.ts';
import type { BuildStep } from '../../../protocols/schema/function.ts';
import type { FunctionConfig, SettingsPatch } from '../../../protocols/schema/function-config.ts';
import type { Answer } from '../../../protocols/schema/outcome.ts';
import type { Secret } from '../../../protocols/schema/secret.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import type { Trust } from '../../../protocols/schema/trust.ts';
import type { Authorize } from '../access/effects.ts';
import type { CarryOver, ProfileSource } from '../profiling/carry-over.ts';
import type { EVIDENCE, Evidence, Kind } from './detection/candidate.ts';
import type { EphemeralWarning } from './ephemeral-advice.ts';

/** An uploaded bundle. */
export interface Code {
  readonly sha256: string;
  readonly fileName: string;
}

interface CommonRequest extends Trust {
  readonly tenant: string;
  /** Whether to load the handler before the version goes live. @default true */
  readonly verify?: boolean | undefined;
  /** Creates a version even if the newest version has the same code and settings. */
  readonly force?: true;
  /** Changes the task before it is validated and staged. */
  readonly amend?: (task: Task) => Task;
  /** Lets the version go live without running its release command. */
  readonly skipsRelease?: boolean | undefined;
  /** Identifies the deployment, also when the client repeats its request at another master. */
  readonly jobId?: string | undefined;
  /** Allows a change of the concurrency limit, and lets a rollback move the aliases that need its volume. */
  readonly authorize?: Authorize;
  /** Awaited before the version takes its volumes. Its failure is that of the preparation. */
  readonly afterBuild?: () => Promise<Answer<void>>;
}

/** New code. It keeps the secrets and settings that flags and updates gave, unless it mentions them. */
export interface DeployRequest extends CommonRequest {
  /** The hash of the uploaded code. Absent for an image in a registry. */
  readonly sha256?: string | undefined;
  readonly fileName?: string | undefined;
  readonly config: FunctionConfig;
  readonly secrets: readonly Secret[];
  /** Resolve the dependencies again although their declaration is unchanged. */
  readonly upgrade: boolean;
  readonly ignoresConfigFile?: true;
  /** The id of a version, usually of another stage, whose built code and packages this one gets. */
  readonly promoted?: string | undefined;
  /** True also keeps a start that a flag chose. False keeps only the volumes and the concurrency limit. */
  readonly keepsSettings?: boolean | undefined;
  /** The parts of the request that the client has read from a file. The next deploy does not keep them. */
  readonly declared?: readonly string[] | undefined;
  /** The parts not to keep. */
  readonly removed?: readonly string[] | undefined;
  /** Whether the caller could read stored secrets anyway, and so may keep them, or reuse a build that had them. */
  readonly mayKeepSecrets?: boolean;
}

/** A stored version with changes. `fsched.json` is not read. */
export interface UpdateRequest extends CommonRequest {
  readonly name: string;
  /** Id of the version to start from. It gets the secrets of the newest. @default the newest */
  readonly from?: string;
  readonly code?: Code;
  readonly changes: SettingsPatch;
  /** Secrets to set. Each replaces the stored secret of the same name. */
  readonly secrets?: readonly Secret[];
  readonly removedSecrets?: readonly string[];
  /**
   * Whether the new version may inherit secrets. The version could reveal the secrets, so inheriting them needs more
   * than the deploy scope.
   */
  readonly mayKeepSecrets: boolean;
  /** Refuses a version that lacks a volume at its present path, because the client cannot show a warning. */
  readonly keepsMounts?: true;
}

export type VersionRequest = DeployRequest | UpdateRequest;

export interface DeployProgress {
  readonly stage: 'inspect' | 'pull' | BuildStep['stage'] | 'release' | 'verify';
  /** The run of this stage. */
  readonly runId: string | null;
  /** The runs of other versions that have the function's volume, and that must end first. */
  readonly awaitedRuns?: readonly string[];
  /** The runs of build commands and release commands so far. A polling client may not have seen their stages. */
  readonly commandRuns?: readonly CommandRun[];
}

export interface CommandRun {
  readonly stage: 'build' | 'release';
  readonly runId: string;
}
export type OnProgress = (progress: DeployProgress) => void;

export interface DeployPlan {
  readonly name: string;
  /** The number of the version that the deployment would replace; null for a new function. */
  readonly replaces: number | null;
  /** The settings that the replaced version has and the new version lacks, such as `variable A` or `time-limit`. */
  readonly dropped: readonly string[];
  /** The parts that the new version takes over from the replaced one, such as `url` or `environment.A`. */
  readonly kept: readonly string[];
  /** Who may call the URL, if that is among the kept parts. */
  readonly keptUrl?: FunctionConfig['url'];
  readonly warnings: readonly string[];
  readonly derived?: readonly Derived[];
  readonly candidates?: readonly ListedCandidate[];
  /** The ways in which the new version would not find the data in volumes. `warnings` has the same text. */
  readonly lostVolumes?: readonly string[];
  /** The data that the replaced version has outside volumes. `warnings` has the same text. */
  readonly ephemeral?: readonly EphemeralWarning[];
}

/** The result of `GET /` for a web server that goes live. */
export interface ProbeFindings extends Pick<Symptoms, 'page'> {
  readonly status: number | null;
  readonly answered: boolean;
  /** Whether visitors can use the answer. */
  readonly isUsable: boolean;
  /** Null if there is nothing to report. The commit makes it the last of the warnings. */
  readonly warning: string | null;
  readonly candidates: readonly OfferedCandidate[];
}

interface Findings extends Pick<DeployPlan, 'dropped' | 'kept' | 'warnings'> {
  readonly build: 'none' | 'reused' | 'installed';
  /** The runs of the build command and the release command. A build that was reused has none. */
  readonly commandRuns: readonly CommandRun[];
  /** `failed` means that neither the new handler nor the handler of the replaced version could be loaded. */
  readonly verification: 'loaded' | 'failed' | 'skipped';
  readonly probe?: ProbeFindings | undefined;
}

/** A version that is ready to go live. Unless it was committed, disposal discards the version. */
export interface Prepared extends Findings, AsyncDisposable {
  /**
   * The task with its final id, and without its secrets. If nothing has changed, the id is that of the newest version.
   */
  readonly task: Task;
  readonly isNew: boolean;
  /** A new volume outlives a failed deploy, so errors name it too. */
  readonly volumeWarnings: readonly string[];
  /** The state that `commit` needs. */
  readonly pending: Pending;
}

export interface Pending {
  readonly request: VersionRequest;
  readonly secrets: readonly Secret[];
  /** The newest version when the preparation began. */
  readonly previous: Task | undefined;
  readonly profiles: ProfileSource | null;
  /** A number that orders deployments by their start time. */
  readonly sequence: number;
}

/** Proposes the one command that adds these finished versions. */
export type WriteVersions = (tasks: readonly Task[]) => Promise<Answer<unknown>>;

export interface Deployed extends Findings {
  readonly task: Task;
  /** False if the newest version already had this code and these settings. */
  readonly isNew: boolean;
  /** The result of copying an earlier version's profiles; null if no earlier version has profiles to offer. */
  readonly carryOver: CarryOver | null;
}

/** A setting that no flag and no fsched.json gave, and the file that it follows from. */
export interface Derived {
  readonly setting: 'build' | 'serve' | 'release' | 'static' | 'static_fallback' | 'fetch';
  readonly value: string;
  readonly source: string;
}

/** One way to start the project, as users see it. */
export interface ListedCandidate {
  readonly kind: Kind;
  /** The flags of `fsched deploy` that select it. */
  readonly flags: string;
  readonly evidence: (typeof EVIDENCE)[Evidence];
  readonly source: string;
  readonly chosen: boolean;
  readonly doubt?: string;
}

export interface Guess {
  /** Whether the command is checked but never refused, as a Procfile's is. */
  readonly isDeclared: boolean;
  /** Whether the user gave a candidate's command. It is refused only if it replaces another command. */
  readonly isGiven?: boolean;
  /** Whether the project has a front page, so that 404 is not normal. */
  readonly hasPages?: boolean;
  /** The other candidates, best first, with the flags of `deploy` that select each. */
  readonly others: readonly OfferedCandidate[];
}
