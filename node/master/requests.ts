/** The requests that the master's services accept, as plain data that is independent of REST. */

import type { Readable } from 'node:stream';
import type { AsyncEvent } from '../../protocols/schema/async-event.ts';
import type { Needs } from '../../protocols/schema/fields.ts';
import type { FunctionSettings } from '../../protocols/schema/function-settings.ts';
import type { RunSpec } from '../../protocols/schema/run.ts';
import type { RunOptions } from '../../protocols/schema/run-options.ts';
import type { Schedule } from '../../protocols/schema/schedule.ts';
import type { Secret } from '../../protocols/schema/secret.ts';
import type { ProfilerName, Variable } from '../../protocols/schema/task.ts';
import type { QualifiedName } from '../../protocols/schema/tenant.ts';
import type { ApiToken, AuditEntry, MemberRole } from '../../protocols/schema/token.ts';
import type { TraceParent } from '../../protocols/schema/trace.ts';
import type { Trust } from '../../protocols/schema/trust.ts';
import type { Webhook } from '../../protocols/schema/webhook.ts';
import type { Authorize } from './access/effects.ts';
import type { CallRequest } from './inputs/function-call.ts';

export interface UploadFields {
  readonly name: string | null;
  readonly command: string | null;
  readonly secrets: readonly Secret[];
  /** The file to start inside an archive; null if the upload is not an archive, or should stay packed. */
  readonly entry: string | null;
  /** The environment variables, sorted by name. */
  readonly environment: readonly Variable[];
  /** The number of pre-warmed processes. */
  readonly warm: number;
  /** The resources of each run. The default is one CPU. */
  readonly needs?: Needs;
  /** The function's concurrency limit. If absent, the limit stays unchanged. */
  readonly maxRunning?: number;
  readonly settings?: FunctionSettings;
}

export interface Upload extends Trust {
  readonly fileName: string;
  /** The owner. If absent, it is the default tenant. */
  readonly tenant?: string;
  readonly content: Readable;
  /**
   * The form's other fields. A client may send them after the file, so this throws until `content` has ended. `name`
   * is the function name, and null means the file name without its extension.
   */
  readonly fields: () => UploadFields;
  readonly onWarning?: (message: string) => void;
  /** Allows a change of the function's concurrency limit. */
  readonly authorize?: Authorize;
}

export interface ExecuteRequest extends Omit<CallRequest, 'after'>, Trust {
  readonly taskId: string;
  /** The task must belong to this tenant or one of its sub-tenants. Null or absent allows any tenant. */
  readonly within?: string | null;
  readonly timeLimitMs: number | null;
  readonly idempotencyKey: string | null;
  /** Absent if the request is not part of a trace. */
  readonly traceparent?: TraceParent;
}

export interface RunRequest extends ExecuteRequest, Pick<RunOptions, 'race'> {
  /** The secret variables, sorted by name. */
  readonly secrets: readonly Secret[];
  /** The allowed slowdown relative to the full cache, at least 1; null means the function's setting or best effort. */
  readonly maxSlowdown: number | null;
  /** Whether a task with unknown cache needs runs anyway, with an equal share of the cache. @default false */
  readonly unmeasured?: boolean;
}

/** A benchmark creates many runs, so the request's idempotency key is not used. */
export interface BenchmarkRequest extends ExecuteRequest {
  readonly profiler: ProfilerName | 'auto';
  /** The maximum number of executions, at least 2; null means as many as the curve needs. */
  readonly executions: number | null;
  /** The rounds of trials beside neighbours, or 0 for none. If absent, they use the executions that are left over. */
  readonly rounds?: number;
}

export interface SubmitRequest
  extends RunOptions,
    Trust,
    Pick<RunSpec, 'traceparent' | 'callers' | 'startedBy'>,
    Pick<CallRequest, 'inputs' | 'outputs'> {
  /** Reject a plain program, which has no return value. */
  readonly requiresHandler?: true;
  /** Present if no caller waits for the run. */
  readonly asyncEvent?: Pick<AsyncEvent, 'defaultRetries' | 'isOnce' | 'hops'>;
  /** Run this version of the function instead of resolving its name. */
  readonly taskId?: string;
  /** The run id and position of an array item. */
  readonly item?: Required<Pick<RunSpec, 'id' | 'array'>> & Pick<RunSpec, 'isExact'>;
  /** The function's tenant. If absent, it is the default tenant. */
  readonly tenant?: string;
  /** Parent runs must belong to this tenant or one of its sub-tenants. If absent, any tenant is allowed. */
  readonly within?: string;
  readonly functionName: string;
  /** Valid JSON, exactly as the client wrote it; null if there are no parameters. */
  readonly parameters: string | null;
  /** The secret variables, sorted by name. */
  readonly secrets: readonly Secret[];
  readonly maxSlowdown: number | null;
  readonly idempotencyKey: string | null;
  /** The run's time limit. If null or absent, the node's default applies. */
  readonly timeLimitMs?: number | null;
}

export type ScheduleRequest = Omit<Schedule, 'id' | 'createdAtMs' | 'createdBy' | 'tenantScoped'>;

export type WebhookRequest = Pick<
  Webhook,
  'name' | 'url' | 'functionName' | 'tenant' | 'events' | 'format'
> & {
  /** The key that signs the webhook's events. */
  readonly secret: Uint8Array | null;
};

export interface ExplainRequest {
  readonly task: { readonly id: string } | QualifiedName;
  /** See `ExecuteRequest.within`. */
  readonly within: string | null;
  /** Null means the size of recent work. */
  readonly inputSize: number | null;
  readonly maxSlowdown: number | null;
}

export type TokenRequest = {
  readonly name: string;
  /** The token's lifetime; null means until it is revoked. */
  readonly ttlMs: number | null;
} /** `tenant` restricts the token to one tenant. If absent, it covers all. */ & (
  | ({ readonly kind: 'api'; readonly aws?: true } & Pick<ApiToken, 'scope' | 'tenant' | 'calls'>)
  /** `uses` is the number of nodes that the token may admit; null means unlimited. */
  | { readonly kind: 'join'; readonly role: MemberRole; readonly uses: number | null }
);

/** An action that is about to be performed, for the audit trail. */
export type AuditEvent = Omit<AuditEntry, 'atMs'>;
