/** A version between its request and its commit. */

import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import type { Dependencies } from '../../../protocols/schema/function.ts';
import type { Secret } from '../../../protocols/schema/secret.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import type { Clock, Random } from '../../base/lib/ports.ts';
import type { NodeStatusCache } from '../../cluster/membership/node-status-cache.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { Remark } from '../../code/plans/remark.ts';
import type { SecretService } from '../access/secret-service.ts';
import type { CodeDependencies, PendingBuild } from './deploy-code.ts';
import type { FoundImage, ImageDependencies } from './deploy-image.ts';
import type { Derived, Guess, ListedCandidate } from './deploy-types.ts';
import type { Inspection } from './inspect-bundle.ts';
import type { TaskService } from './task-service.ts';

export interface DraftDependencies extends CodeDependencies, ImageDependencies {
  readonly stateStore: StateStore;
  readonly statusCache: Pick<NodeStatusCache, 'get'>;
  /** The nodes that accept runs. */
  readonly nodes: () => readonly CapacityNotice[];
  readonly tasks: Pick<TaskService, 'validate'>;
  readonly secretService: Pick<SecretService, 'open'>;
  readonly clock: Clock;
  readonly random: Random;
}

export interface Sketch {
  /** The future version, without its secrets and dependencies. */
  readonly task: Task;
  readonly secrets: readonly Secret[];
  readonly declared: Inspection['declared'];
  /** The dependencies of the version that an update starts from. */
  readonly inherited: Dependencies | null;
  readonly remarks: readonly Remark[];
  /** An image that was resolved for this version. */
  readonly newImage?: FoundImage;
  /** Present if `task` still has the source as its code, and no handler. */
  readonly pendingBuild?: PendingBuild | undefined;
  readonly derived?: readonly Derived[];
  readonly candidates?: readonly ListedCandidate[];
  /** Present if detection chose what to start. */
  readonly guess?: Guess | undefined;
}

export interface Draft extends Sketch {
  readonly previous: Task | undefined;
  /** See `DeployPlan`. */
  readonly dropped: readonly string[];
  readonly kept: readonly string[];
  readonly lostVolumes: readonly string[];
  /** The port on which the server listened in a first attempt, which has run the release command. */
  readonly foundPort?: number;
}
