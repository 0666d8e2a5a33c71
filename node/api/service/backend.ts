/** The daemon as the REST API sees it. Reads come from the state store, and writes go through the master role. */

import type { RestBackend } from '../rest/backend.ts';
import { accessBackend } from './backend/access.ts';
import { clusterBackend } from './backend/cluster.ts';
import type { BackendDependencies, BackendOptions } from './backend/dependencies.ts';
import { functionsBackend } from './backend/functions.ts';
import { localBackend } from './backend/local.ts';
import { MasterAccess } from './backend/master-access.ts';
import { predictorBackend } from './backend/predictor.ts';
import { runsBackend } from './backend/runs.ts';
import { triggersBackend } from './backend/triggers.ts';

export function createBackend(options: BackendOptions, deps: BackendDependencies): RestBackend {
  const access = new MasterAccess(deps);
  return {
    ...localBackend(options, deps, access),
    ...functionsBackend(deps, access),
    ...runsBackend(deps, access),
    ...triggersBackend(deps, access),
    ...accessBackend(deps, access),
    ...clusterBackend(deps, access),
    ...predictorBackend(deps, access),
  };
}
