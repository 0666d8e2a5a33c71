import { rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { MAX_OFFERED_INTERPRETERS } from '../../protocols/schema/runtime-version.ts';
import type { InterpreterOffers } from '../base/lib/interpreter-choice.ts';
import { pause } from '../base/lib/pause.ts';
import type { Clock, Logger } from '../base/lib/ports.ts';
import type { OutsideUse, PermitFor } from '../base/net/outbound-policy.ts';
import { upstreamOf } from '../base/net/upstream-proxy.ts';
import type { BlobStore } from '../cluster/store/blobs/blob-store.ts';
import { BundleCache } from '../code/bundle/cache.ts';
import type { Bundles } from '../code/bundle/types.ts';
import { openBuilder } from '../code/environments/builder.ts';
import { type BuildRoutes, Dialer } from '../code/environments/proxy/dialer.ts';
import { BuildProxy } from '../code/environments/proxy/server.ts';
import { ImageStore, type Images } from '../code/images/image-store.ts';
import type { RegistryNetwork } from '../code/images/registry-http.ts';
import { connectByProxy } from '../code/images/registry-proxy.ts';
import { defaultsOf, type RuntimeFinder } from '../code/runtimes/installed.ts';
import type { Installation } from '../code/runtimes/types.ts';
import { imageMountPoints } from '../worker/isolation/image-view.ts';
import type { FunctionServices } from '../worker/workspace/step.ts';
import type { Environment, NodeConfig } from './config/config.ts';
import type { System } from './system.ts';

interface FunctionSupportOptions
  extends Pick<
    NodeConfig,
    'dataDir' | 'bundleCacheBytes' | 'builds' | 'buildNetwork' | 'shareWith' | 'maxFileBytes'
  > {
  readonly searchPath: string;
  /** The daemon's variables, from which builds take registry, proxy and CA settings. */
  readonly environment: Environment;
}

interface FunctionSupportDependencies extends Pick<FunctionServices, 'guardLoopback'> {
  readonly system: Pick<System, 'findRuntimes' | 'lookUp'>;
  readonly blobs: Pick<BlobStore, 'ingest' | 'path' | 'has' | 'put'>;
  /** Fetches a blob from another member unless it is stored here. Resolves to whether it is stored now. */
  readonly ensureBlob: (sha256: string) => Promise<boolean>;
  /** Called for each blob that a run has produced. */
  readonly onOutput: (sha256: string) => void;
  readonly permitFor: PermitFor;
  readonly shortage: () => string | null;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Blob fetches are retried, because the member that has the blob may be reconnecting, for example after a failover. */
const FETCH_RETRIES = 2;
const FETCH_RETRY_MS = 1000;
/**
 * A blob fetch that took longer than this to fail is not retried, because that fetch has already waited for an
 * unavailable S3 bucket.
 */
const FETCH_WITHIN_MS = 240_000;
/** The interval between scans for newly installed interpreters. */
const SCAN_PERIOD_MS = 10_000;

export class FunctionSupport implements AsyncDisposable {
  readonly #options: FunctionSupportOptions;
  readonly #deps: FunctionSupportDependencies;
  readonly #finder: Pick<RuntimeFinder, 'scan'>;
  readonly #firstScan: Promise<void>;
  #runtimes: readonly Installation[] = [];
  readonly #resources = new AsyncDisposableStack();
  #services: (FunctionServices & { readonly images: Images }) | null = null;

  /** The bundle cache. It can be passed around before `start`, but not used. */
  readonly bundles: Bundles = { acquire: (source, signal) => this.services.bundles.acquire(source, signal) };

  /**
   * The container images in the bundle cache. Like `bundles`, this can be passed around before `start`, but not used.
   */
  readonly images: Images = {
    resolve: (...request) => this.services.images.resolve(...request),
    inspect: (...request) => this.services.images.inspect(...request),
    acquire: (...request) => this.services.images.acquire(...request),
    keep: (...request) => this.services.images.keep(...request),
  };

  /** Begins to probe the runtimes, so that this overlaps with the rest of the node's startup. */
  constructor(options: FunctionSupportOptions, dependencies: FunctionSupportDependencies) {
    this.#options = options;
    this.#deps = dependencies;
    this.#finder = dependencies.system.findRuntimes(options);
    this.#firstScan = this.#scan();
  }

  get services(): FunctionServices & { readonly images: Images } {
    if (this.#services === null) throw new Error('function support has not been started');
    return this.#services;
  }

  get sharedWith(): readonly string[] {
    return this.#options.shareWith;
  }

  get offers(): Required<InterpreterOffers> {
    const { python, node } = defaultsOf(this.#runtimes);
    return {
      platforms: { ...(python && { python: python.platform }), ...(node && { node: node.platform }) },
      interpreters: this.#runtimes
        .slice(0, MAX_OFFERED_INTERPRETERS)
        .map(({ runtime, version, platform }) => ({ runtime, version, platform })),
    };
  }

  /**
   * Opens the bundle cache and the services that depend on it.
   * @param openRoot where to keep the cache if runs cannot reach the data directory; otherwise null
   * @param workRoot the parent of the run directories
   */
  async start(openRoot: string | null, workRoot = '/'): Promise<void> {
    const { dataDir, bundleCacheBytes, builds, maxFileBytes, searchPath, environment: env } = this.#options;
    const { guardLoopback, clock } = this.#deps;
    const blobPath = this.#blobPath.bind(this);
    const directory = openRoot === null ? join(dataDir, 'bundles') : join(openRoot, '.bundles');
    // `rmdir` removes the cache directory only if it is empty.
    this.#resources.defer(() => rmdir(directory).catch(() => undefined));
    const bundles = this.#resources.use(
      new BundleCache({ directory, maxBytes: bundleCacheBytes }, { ...this.#deps, blobPath }),
    );
    const upstream = upstreamOf(env);
    const networkFor = (use: OutsideUse): RegistryNetwork => ({
      permit: () => this.#deps.permitFor(use),
      connectByProxy: connectByProxy(upstream, () => this.#dialer(use.tenant, { registries: [], upstream })),
    });
    const images = new ImageStore(
      { cacheBytes: bundleCacheBytes, mountPoints: imageMountPoints(workRoot) },
      { cache: bundles, blobs: this.#deps.blobs, blobPath, clock, networkFor },
    );
    await Promise.all([this.#firstScan, bundles.start()]);
    this.#resources.defer(clock.every(SCAN_PERIOD_MS, () => void this.#scan()));
    const runtimes = (): readonly Installation[] => this.#runtimes;
    // Each build looks for the installers again, so that installing one needs no restart.
    const open = (interpreter: Installation) =>
      openBuilder({ searchPath, env, runtimes: defaultsOf([interpreter, ...runtimes()]) });
    const builder = builds ? open : null;
    const buildProxy = this.#buildProxy();
    this.#services = {
      bundles,
      cache: bundles,
      images,
      runtimes,
      builder,
      buildProxy,
      sharedWith: this.sharedWith,
      blobs: { ingest: (...output) => this.#storeOutput(...output) },
      blobPath,
      maxFileBytes,
      guardLoopback,
    };
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }

  #buildProxy(): FunctionServices['buildProxy'] {
    return {
      mode: this.#options.buildNetwork,
      create: (tenant, routes) => new BuildProxy(this.#dialer(tenant, routes)),
    };
  }

  #dialer(tenant: string, routes: BuildRoutes): Dialer {
    const { permitFor, system } = this.#deps;
    return new Dialer(routes, {
      permit: () => permitFor({ tenant, purpose: 'build' }),
      lookup: (host) => system.lookUp(host, tenant),
    });
  }

  async #scan(): Promise<void> {
    this.#runtimes = await this.#finder.scan();
  }

  async #storeOutput(...output: Parameters<BlobStore['ingest']>): ReturnType<BlobStore['ingest']> {
    const stored = await this.#deps.blobs.ingest(...output);
    if (stored.ok) this.#deps.onOutput(stored.value.sha256);
    return stored;
  }

  async #blobPath(sha256: string): Promise<string | null> {
    const { ensureBlob, blobs, clock } = this.#deps;
    const untilMs = clock.monotonicMs() + FETCH_WITHIN_MS;
    for (let retries = 0; !(await ensureBlob(sha256)); retries++) {
      if (retries === FETCH_RETRIES || clock.monotonicMs() > untilMs || this.#resources.disposed) return null;
      await pause(clock, FETCH_RETRY_MS);
    }
    return blobs.path(sha256);
  }
}
