/** The request and result of a project's deployment. */
import type { SourceSettings } from '../../../protocols/schema/event-source.ts';
import type { Project } from '../../../protocols/schema/project.ts';
import type { RouteSet } from '../../../protocols/schema/route-set.ts';
import type { Schedule } from '../../../protocols/schema/schedule.ts';
import type { Authorize } from '../access/effects.ts';
import type { Deployed, DeployRequest } from '../functions/deploy-types.ts';
import type { AuditEvent } from '../requests.ts';

export interface ProjectFunction
  extends Pick<
    DeployRequest,
    'sha256' | 'fileName' | 'config' | 'secrets' | 'keepsSettings' | 'declared' | 'removed' | 'promoted'
  > {
  readonly name: string;
  /** The alias to create, or to move to the deployed version. */
  readonly alias: string | null;
  /** In a rollback, the id of the version to copy. `config` then has its settings. */
  readonly from?: string;
}

export interface ProjectSchedule
  extends Pick<
    Schedule,
    'name' | 'functionName' | 'cron' | 'timezone' | 'parameters' | 'eventBridge' | 'argv'
  > {
  readonly paused: boolean;
}

export interface ProjectSource {
  readonly settings: SourceSettings;
  readonly paused: boolean;
}

/** The whole project. Anything that only an earlier deployment had is removed, except for functions. */
export interface ProjectRequest
  extends Pick<
    DeployRequest,
    'tenant' | 'upgrade' | 'verify' | 'jobId' | 'mayKeepSecrets' | 'untrusted' | 'skipsRelease'
  > {
  readonly name: string;
  readonly functions: readonly ProjectFunction[];
  readonly schedules: readonly ProjectSchedule[];
  readonly eventSources?: readonly ProjectSource[];
  readonly http: Omit<RouteSet, 'name' | 'tenant' | 'updatedAtMs'> | null;
  /** The caller's display name, which is recorded in the schedules. */
  readonly by: string;
  readonly authorize: Authorize;
  /** A function, because a repeated request must compare equal although it may come through another node. */
  readonly auditEvent?: () => AuditEvent;
  readonly commit?: string | undefined;
  readonly origin?: string | undefined;
}

export interface DeployedProject {
  readonly project: Project;
  /** The number of the project's last release. */
  readonly release: number | null;
  /** The deployed functions, in the order of the request. */
  readonly functions: readonly Deployed[];
  readonly warnings: readonly string[];
}

export interface ProjectView {
  readonly project: Project;
  /** `version` is null if the deployed version has been deleted. */
  readonly functions: readonly { readonly name: string; readonly version: number | null }[];
  readonly schedules: readonly string[];
}
