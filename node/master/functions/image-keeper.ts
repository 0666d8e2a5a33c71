/**
 * Copies the layers of registry images into the blob store, which replicates them, backs them up and collects them. A
 * deployment stores its layers before its version goes live. A periodic check stores the rest: versions from before
 * layers were stored, versions that were deployed without verification, and the variant for an architecture that
 * joined later.
 *
 * The blob store is shared by all tenants, and a manifest can name any digest. A variant is therefore marked as stored
 * only if its owner has obtained every layer from a registry. That a blob exists proves nothing.
 */
import {
  type Image,
  type ImageVariant,
  isStored,
  layerBlobs,
  ownerOfImage,
  storedLayers,
  withStored,
} from '../../../protocols/schema/oci-image.ts';
import { type Answer, fail, succeed } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { backOff } from '../../base/lib/back-off.ts';
import { PeriodicService } from '../../base/lib/periodic.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import type { NodeStatusCache } from '../../cluster/membership/node-status-cache.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { BundleFailure } from '../../code/bundle/types.ts';
import type { Images } from '../../code/images/image-store.ts';
import type { Pull } from '../../code/images/layer-sources.ts';
import { OWN_ARCHITECTURE } from '../../code/images/start.ts';
import { type LoginReader, openLogin } from '../access/registry-login-service.ts';
import type { FileService, FileServiceOptions } from '../files/file-service.ts';
import type { Replicate } from '../files/push-shares.ts';
import { type Propose, unavailable } from '../propose.ts';
import { DEPLOY_INTERRUPTED } from './deploy-interrupted.ts';

const PERIOD_MS = 5_000;
/** The delay before an image is tried again. It doubles with each failure. */
const RETRY = { firstMs: 10_000, longestMs: 3_600_000 };
const FAILURES = {
  INVALID: 'BAD_REQUEST',
  MISSING: 'UNPROCESSABLE',
  NO_SPACE: 'DISK_FULL',
} as const;

export const notPulled = ({ code, message }: BundleFailure) =>
  code === 'ABORTED'
    ? DEPLOY_INTERRUPTED
    : fail({ code: FAILURES[code], message: `the image cannot be pulled: ${message}` });

/** The variant that the master pulls to check a deployment. */
export const mainVariant = ({ variants }: Image): ImageVariant =>
  variants.find(({ architecture }) => architecture === OWN_ARCHITECTURE) ?? (variants[0] as ImageVariant);

export interface ImageKeeperDependencies extends LoginReader {
  readonly stateStore: Pick<StateStore, 'registryLogins' | 'tasks' | 'members'>;
  readonly statusCache: Pick<NodeStatusCache, 'get'>;
  readonly images: Pick<Images, 'keep'>;
  readonly files: Pick<FileService, 'reserve'>;
  readonly replicate: Replicate;
  readonly propose: Propose;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class ImageKeeper extends PeriodicService {
  readonly #options: FileServiceOptions;
  readonly #deps: ImageKeeperDependencies;
  readonly #stopped = new AbortController();
  /** By `keyOf`. */
  readonly #retries = new Map<string, { readonly atMs: number; readonly failures: number }>();
  /** Each tenant stores one image at a time, so that a slow registry delays only its own tenant. */
  readonly #busyTenants = new Set<string>();

  constructor(options: FileServiceOptions, dependencies: ImageKeeperDependencies) {
    super(dependencies.clock, PERIOD_MS);
    this.#options = options;
    this.#deps = dependencies;
  }

  override stop(): void {
    super.stop();
    this.#stopped.abort();
  }

  /** Describes a pull by the master. It takes the layers that the owner has stored from the blob store. */
  pullOf(task: Task, image: Image, variant: ImageVariant): Answer<Pull> {
    const tenant = tenantOf(task);
    const { source } = image;
    const login = source ? openLogin({ tenant, registry: source.registry }, this.#deps) : succeed(null);
    if (!login.ok) return fail({ code: 'UNAVAILABLE', message: login.error.message });
    const owner = ownerOfImage(tenant, image);
    const stored = this.#deps.stateStore.tasks().flatMap((each) => {
      const other = each.deployment?.image;
      return other && ownerOfImage(tenantOf(each), other) === owner ? storedLayers(other) : [];
    });
    return succeed({ tenant, owner, source, variant, sha256: task.sha256, credentials: login.value, stored });
  }

  /** Makes the layers that the nodes need durable. Returns the image with those variants marked as stored. */
  async store(task: Task, image: Image): Promise<Answer<Image>> {
    const variants = this.#lacking(image);
    if (variants.length === 0) return succeed(image);
    const { maxFileBytes } = this.#options;
    const layers = variants.flatMap(layerBlobs);
    const large = layers.find(({ size }) => size > maxFileBytes);
    if (large !== undefined) {
      const message = `the image has a layer of ${large.size} bytes, and --max-file-bytes is ${maxFileBytes}; split the layer, or raise the limit`;
      return fail({ code: 'TOO_LARGE', message });
    }
    const reserved = this.#deps.files.reserve(tenantOf(task), layers);
    if (!reserved.ok) return reserved;
    using _reservation = reserved.value;
    for (const variant of variants) {
      const stored = await this.#storeVariant(task, image, variant);
      if (!stored.ok) return stored;
    }
    this.#retries.delete(keyOf(task, image));
    return succeed(
      withStored(
        image,
        variants.map(({ architecture }) => architecture),
      ),
    );
  }

  async #storeVariant(task: Task, image: Image, variant: ImageVariant): Promise<Answer<void>> {
    const pull = this.pullOf(task, image, variant);
    if (!pull.ok) return pull;
    for (const layer of layerBlobs(variant)) {
      const kept = await this.#deps.images.keep(pull.value, layer, this.#stopped.signal);
      const durable = kept.ok
        ? await this.#deps.replicate(layer.sha256, { tenant: tenantOf(task), size: layer.size })
        : notPulled(kept.error);
      if (!durable.ok) return durable;
    }
    return succeed(undefined);
  }

  /** The variants that a member can run and that are not stored. If no member is known to fit, that is the main one. */
  #lacking(image: Image): readonly ImageVariant[] {
    const { stateStore, statusCache } = this.#deps;
    if (image.source === undefined) return [];
    const open = image.variants.filter((variant) => !isStored(image, variant));
    if (open.length === 0) return [];
    const notices = stateStore.members().flatMap(({ id }) => statusCache.get(id)?.notice ?? []);
    const runnable = image.variants.filter(({ architecture }) =>
      notices.some(({ imageArchitecture }) => imageArchitecture === architecture),
    );
    return (runnable.length > 0 ? runnable : [mainVariant(image)]).filter((each) => open.includes(each));
  }

  protected tick(): void {
    const { stateStore, clock, logger } = this.#deps;
    const pending = new Set<string>();
    for (const task of stateStore.tasks().toReversed()) {
      const image = task.deployment?.image;
      if (image === undefined || task.staged || this.#lacking(image).length === 0) continue;
      const tenant = tenantOf(task);
      const key = keyOf(task, image);
      pending.add(key);
      if (this.#busyTenants.has(tenant) || (this.#retries.get(key)?.atMs ?? 0) > clock.monotonicMs())
        continue;
      this.#busyTenants.add(tenant);
      void this.#storeVersion(task, image)
        .finally(() => this.#busyTenants.delete(tenant))
        .then(() => this.#stopped.signal.aborted || this.tick())
        .catch((err: unknown) => logger.error({ err, taskId: task.id }, 'image could not be stored'));
    }
    for (const key of this.#retries.keys()) if (!pending.has(key)) this.#retries.delete(key);
  }

  async #storeVersion(task: Task, image: Image): Promise<void> {
    const { clock, logger } = this.#deps;
    const key = keyOf(task, image);
    const failures = this.#retries.get(key)?.failures ?? 0;
    const stored = await this.store(task, image);
    const recorded = stored.ok ? await this.#record(task, stored.value) : stored;
    const fields = { function: task.name, tenant: tenantOf(task), taskId: task.id };
    if (recorded.ok) return logger.info(fields, 'image stored');
    this.#retries.set(key, { atMs: clock.monotonicMs() + backOff(RETRY, failures), failures: failures + 1 });
    logger.warn(
      { ...fields, reason: recorded.error.message },
      'image not stored, so it still needs its registry',
    );
  }

  async #record({ id: taskId }: Task, { stored = [] }: Image): Promise<Answer<void>> {
    const outcome = await this.#deps.propose({ type: 'task-image-stored', taskId, architectures: stored });
    return outcome.ok ? succeed(undefined) : unavailable(outcome.error);
  }
}

/** Versions of the same image from the same repository share their retries. */
const keyOf = (task: Task, { sha256, source }: Image): string =>
  [tenantOf(task), source?.registry, source?.repository, sha256].join(' ');
