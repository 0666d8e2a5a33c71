/** Streams tar archives between a client and a volume's node, one chunk at a time. */
import { Readable } from 'node:stream';
import { type Answer, badRequest, conflict, notFound, succeed } from '../../../protocols/schema/outcome.ts';
import { topTenantOf } from '../../../protocols/schema/tenant.ts';
import { ARCHIVE_CHUNK_BYTES, VOLUME_BYTES } from '../../../protocols/schema/volume.ts';
import { unwrap } from '../../calls/http/errors.ts';
import type { Name } from '../../cluster/state/table.ts';
import { type ClusterState, requireFeature } from '../cluster/feature-level.ts';
import { type AttachDependencies, suits } from './attach.ts';
import type { VolumeJob } from './volume-job.ts';
import type { Creation, NewVolume, VolumeView } from './volume-service.ts';

/** Each has a copy of its archive on a node's disk. */
export const MAX_TRANSFERS_PER_TENANT = 2;

export interface Archive extends Pick<Name, 'name'> {
  readonly content: AsyncIterable<Uint8Array>;
  readonly sizeBytes: number | undefined;
}

export interface ImportRequest extends Name, Archive, Pick<Creation, 'outdated'> {
  /** These volumes of the tenant are replaced at the same moment, or none is. */
  readonly others?: readonly Archive[];
  /** A node's name or id. */
  readonly node: string | undefined;
  readonly force: boolean;
  readonly signal: AbortSignal;
}

async function* chunksOf(content: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let chunk = Buffer.alloc(ARCHIVE_CHUNK_BYTES);
  let filled = 0;
  for await (const part of content)
    for (let at = 0; at < part.length;) {
      const piece = part.subarray(at, at + chunk.length - filled);
      chunk.set(piece, filled);
      at += piece.length;
      filled += piece.length;
      if (filled < chunk.length) continue;
      yield chunk;
      chunk = Buffer.alloc(ARCHIVE_CHUNK_BYTES);
      filled = 0;
    }
  if (filled > 0) yield chunk.subarray(0, filled);
}

async function send(content: AsyncIterable<Uint8Array>, job: VolumeJob): Promise<Answer<unknown>> {
  let offset = 0;
  for await (const chunk of chunksOf(content)) {
    const written = await job.ask({ type: 'write', offset, chunk });
    if (!written.ok) return written;
    offset += chunk.length;
  }
  return offset === 0 ? badRequest('the archive is empty; send a tar file') : job.ask({ type: 'unpack' });
}

export async function* receive(job: Pick<VolumeJob, 'ask'>, size: number): AsyncGenerator<Uint8Array> {
  for (let offset = 0; offset < size;) {
    // Before the first byte, the client still gets this failure as its response.
    const { chunk } = unwrap(await job.ask({ type: 'read', offset }));
    if (!chunk?.length) throw new Error('the archive ended early');
    yield chunk;
    offset += chunk.length;
  }
}

export class VolumeTransfers {
  readonly #deps: AttachDependencies & ClusterState;
  /** The top-level tenant of each transfer. */
  readonly #active: string[] = [];

  constructor(dependencies: AttachDependencies & ClusterState) {
    this.#deps = dependencies;
  }

  /** @param signal must abort if the content is not read to its end */
  async export(
    name: Name,
    signal: AbortSignal,
  ): Promise<Answer<{ readonly size: number; readonly content: Readable }>> {
    const { service } = this.#deps;
    using cleanup = new DisposableStack();
    const admitted = this.#admit(name, cleanup);
    const volume = admitted.ok ? service.find(name) : admitted;
    if (!volume.ok) return volume;
    const job = cleanup.use(service.open(volume.value, signal));
    const packed = await job.ask({ type: 'pack' });
    if (!packed.ok) return packed;
    const size = packed.value.archiveBytes ?? 0;
    const held = cleanup.move();
    const content = Readable.from(receive(job, size), { objectMode: false, signal });
    return succeed({
      size,
      content: content.on('error', () => undefined).once('close', () => held.dispose()),
    });
  }

  async import({
    tenant,
    node,
    force,
    signal,
    outdated,
    others = [],
    ...first
  }: ImportRequest): Promise<Answer<VolumeView>> {
    const { stateStore, service } = this.#deps;
    const { name } = first;
    using cleanup = new DisposableStack();
    const admitted = this.#admit({ tenant, name }, cleanup);
    const supported =
      admitted.ok && others.length > 0 ? requireFeature('jointRestores', this.#deps) : admitted;
    if (!supported.ok) return supported;
    const volumes = [first, ...others].map(({ name, sizeBytes, content }): NewVolume => {
      const replaces = stateStore.volumes.named({ tenant, name });
      return {
        wanted: { tenant, name, sizeBytes: sizeBytes ?? replaces?.sizeBytes ?? VOLUME_BYTES.usual },
        replaces,
        fill: (job) => send(content, job).catch(() => badRequest('the archive ended early')),
      };
    });
    const existing = volumes.flatMap(({ replaces }) => replaces?.name ?? []);
    if (existing.length > 0 && !force)
      return conflict(
        existing.length === 1
          ? `the volume ${existing[0]} exists: add --force (force=true) to replace all its files`
          : `the volumes ${existing.join(', ')} exist: add --force (force=true) to replace all their files`,
      );
    const named = await service.hosts((each) =>
      node === undefined ? !stateStore.isDrained(each.node) : [each.name, each.node].includes(node),
    );
    if (node !== undefined && named.length === 0)
      return notFound(`no node ${node} is up; see "fsched node list"`);
    const user = service.userOf({ tenant, name });
    const able = named.filter((each) => user === undefined || suits(user, each, stateStore));
    const homes = (user?.settings?.volumes ?? [{ name }]).map(
      (each) => stateStore.volumes.named({ tenant, name: each.name })?.node,
    );
    const near = able.filter((each) => homes.includes(each.node));
    const created = await service.create(volumes, { hosts: near.length > 0 ? near : able, signal, outdated });
    return created.ok ? succeed(await service.view(created.value)) : created;
  }

  #admit(name: Name, cleanup: DisposableStack): Answer<void> {
    const tenant = topTenantOf(name.tenant);
    if (this.#active.filter((each) => each === tenant).length >= MAX_TRANSFERS_PER_TENANT)
      return conflict(
        `tenant ${tenant} has ${MAX_TRANSFERS_PER_TENANT} exports or imports in progress, the limit; wait for one`,
      );
    this.#active.push(tenant);
    cleanup.defer(() => void this.#active.splice(this.#active.indexOf(tenant), 1));
    return succeed(undefined);
  }
}
