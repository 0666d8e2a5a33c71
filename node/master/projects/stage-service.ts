/**
 * Creates, deletes and expires stages. A deletion takes many log entries. The tenant goes last, so after a failover the
 * repeated request or the next review finishes it.
 */
import { type Answer, badRequest, conflict, notFound, succeed } from '../../../protocols/schema/outcome.ts';
import {
  labelOfBranch,
  MAX_STAGES,
  PREVIEWS,
  PRODUCTION,
  type StageName,
} from '../../../protocols/schema/stage.ts';
import {
  DEFAULT_TENANT,
  isWithin,
  parentOf,
  type QualifiedName,
  type Tenant,
  tenantOf,
  topTenantOf,
} from '../../../protocols/schema/tenant.ts';
import type { Cancel, Logger } from '../../base/lib/ports.ts';
import type { Authorize } from '../access/effects.ts';
import { MAX_TENANTS, type TenantService } from '../access/tenant-service.ts';
import { isTenant, unknownTenant } from '../access/tenants.ts';
import { requireFeature, type ServiceDependencies } from '../cluster/feature-level.ts';
import { deleteFunction, hasFailed, type ResourceOwners } from '../functions/delete-function.ts';
import type { Functions } from './deploy-services.ts';

const REVIEW_MS = 30_000;
/** Stages leave the rest of the cluster's tenants to administrators. */
const MAX_TENANTS_FOR_STAGES = 0.75 * MAX_TENANTS;
const ALLOWED: Authorize = async () => succeed(undefined);

export interface StageRequest extends StageName {
  /** Without it, a preview keeps the time that it has. */
  readonly expiresInMs?: number | undefined;
}

export interface DeletedStage {
  readonly functions: readonly string[];
  /** With these, the stage itself stays, and so do its secrets and tokens. */
  readonly keptVolumes: readonly string[];
}

interface Dependencies extends ServiceDependencies {
  readonly owners: ResourceOwners & {
    readonly tenants: Pick<TenantService, 'ensure' | 'delete'>;
    readonly functions: Pick<Functions, 'deleteProject'>;
    readonly volumes: { delete(name: QualifiedName): Promise<Answer<unknown>> };
  };
  readonly logger: Pick<Logger, 'info' | 'warn'>;
}

export class StageService {
  readonly #deps: Dependencies;
  #cancel: Cancel | null = null;
  #isReviewing = false;

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  start(): void {
    this.#cancel = this.#deps.clock.every(REVIEW_MS, () => void this.#expire());
  }

  stop(): void {
    this.#cancel?.();
    this.#cancel = null;
  }

  /** Creates the stage unless it exists. */
  async put(request: StageRequest): Promise<Answer<unknown>> {
    const { stateStore, owners } = this.#deps;
    const { tenant, branch } = request;
    const parent = parentOf(tenant);
    const supported = requireFeature('stages', this.#deps);
    if (!supported.ok) return supported;
    if (parent === undefined || (branch === undefined && tenant.endsWith(`.${PRODUCTION}`)))
      return badRequest(`a stage is a sub-tenant, such as ${topTenantOf(tenant)}.staging`);
    if (branch !== undefined && !tenant.endsWith(`.${PREVIEWS}.${labelOfBranch(branch)}`))
      return badRequest(`the tenant of that branch ends in .${PREVIEWS}.${labelOfBranch(branch)}`);
    if (branch === undefined && parent.split('.').slice(1).includes(PREVIEWS))
      return badRequest(`a stage within ${PREVIEWS} is a preview, and needs its branch`);
    if (branch === undefined && request.expiresInMs !== undefined)
      return badRequest('only a preview can expire');
    if (branch === undefined && !isTenant(stateStore, parent)) return unknownTenant(parent);
    const above =
      branch !== undefined
        ? await this.put({ tenant: parent })
        : parent === DEFAULT_TENANT && (await owners.tenants.ensure(parent, () => succeed(undefined)));
    if (above && !above.ok) return above;
    return owners.tenants.ensure(tenant, (known) => this.#stageOf(request, known));
  }

  #stageOf(
    { tenant, branch, expiresInMs }: StageRequest,
    known: Tenant | undefined,
  ): Answer<Tenant['stage']> {
    const { stateStore, clock } = this.#deps;
    if (known && (known.stage === undefined || known.stage.branch !== branch))
      return conflict(
        `the tenant ${tenant} exists, and is not this stage: choose another name, or use --tenant`,
      );
    const top = topTenantOf(tenant);
    const all = stateStore.tenants.all();
    if (!known && all.filter(({ name, stage }) => stage && isWithin(name, top)).length >= MAX_STAGES)
      return conflict(
        `${top} has ${MAX_STAGES} stages and previews, the limit; "fsched stage list" shows them`,
      );
    if (!known && all.length >= MAX_TENANTS_FOR_STAGES)
      return conflict(`a cluster with ${MAX_TENANTS_FOR_STAGES} tenants and stages takes no further stage`);
    return succeed({
      ...known?.stage,
      ...(branch !== undefined && { branch }),
      ...(expiresInMs !== undefined && { expiresAtMs: clock.nowMs() + expiresInMs }),
    });
  }

  /** Deletes everything in a stage. Its volumes stay, unless it is a preview. */
  async delete(tenant: string, authorize: Authorize): Promise<Answer<DeletedStage>> {
    const { stateStore, owners } = this.#deps;
    const stage = stateStore.tenants.get(tenant)?.stage;
    if (stage === undefined) return notFound(`there is no stage ${tenant}; "fsched stage list" shows them`);
    const isPreview = stage.branch !== undefined;
    const allowed = await authorize(isPreview ? [] : ['delete the stage']);
    if (!allowed.ok) return allowed;
    const inner = stateStore.tenants.all().find(({ name }) => parentOf(name) === tenant);
    if (inner !== undefined) return conflict(`${tenant} contains ${inner.name}: delete that first`);
    const own = (records: readonly { readonly tenant?: string; readonly name: string }[]): string[] => [
      ...new Set(records.flatMap((each) => (tenantOf(each) === tenant ? each.name : []))),
    ];
    const functions = own(stateStore.tasks());
    const deploying = functions.find((name) => owners.functions.service.isDeploying({ tenant, name }));
    if (deploying !== undefined) return conflict(`a deployment of ${deploying} is in progress; wait for it`);
    const volumes = own(stateStore.volumes.all().filter(({ state }) => state !== 'deleted'));
    const steps = [
      ...own(stateStore.projects.all()).map(
        (name) => () => owners.functions.deleteProject({ tenant, name }, ALLOWED),
      ),
      ...functions.map((name) => () => deleteFunction({ tenant, name }, stateStore, owners)),
      ...(isPreview ? volumes : []).map((name) => () => owners.volumes.delete({ tenant, name })),
      ...(isPreview || volumes.length === 0 ? [() => owners.tenants.delete(tenant)] : []),
    ];
    for (const step of steps) {
      const done = await step();
      if (!done.ok && hasFailed(done)) return done;
    }
    return succeed({ functions, keptVolumes: isPreview ? [] : volumes });
  }

  async #expire(): Promise<void> {
    const { stateStore, clock, logger } = this.#deps;
    if (this.#isReviewing) return;
    this.#isReviewing = true;
    try {
      for (const { name } of stateStore.tenants.all()) {
        // A deploy may have renewed it during the previous deletion.
        const expiresAtMs = stateStore.tenants.get(name)?.stage?.expiresAtMs ?? Number.POSITIVE_INFINITY;
        if (this.#cancel === null || expiresAtMs > clock.nowMs()) continue;
        const deleted = await this.delete(name, ALLOWED);
        if (deleted.ok) logger.info({ tenant: name }, 'preview expired');
        else logger.warn({ tenant: name, reason: deleted.error.message }, 'expired preview not deleted yet');
      }
    } finally {
      this.#isReviewing = false;
    }
  }
}
