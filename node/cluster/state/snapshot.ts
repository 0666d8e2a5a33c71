/**
 * The snapshot format: the rows of all tables, in chunks, each validated by its entity's schema. Derived data is not
 * written. The first byte of a chunk is the format version. A format change must take the next version and keep
 * reading the old formats.
 */

import Type from 'typebox';
import { Alias } from '../../../protocols/schema/alias.ts';
import { HashList, Segment } from '../../../protocols/schema/archive.ts';
import { ArrayChunk, ArrayHeader, ArrayId, ItemBytes } from '../../../protocols/schema/array.ts';
import { Outlet, PendingDeliveries } from '../../../protocols/schema/async-event.ts';
import { BackupPlan } from '../../../protocols/schema/backup-plan.ts';
import { BlobStorage } from '../../../protocols/schema/blob-storage.ts';
import { BlockRecord } from '../../../protocols/schema/budget.ts';
import { FunctionReferences } from '../../../protocols/schema/callers.ts';
import { TableVersions } from '../../../protocols/schema/capacity.ts';
import { AcmeAccount, Certificate } from '../../../protocols/schema/certificate.ts';
import { Change } from '../../../protocols/schema/change.ts';
import { Domain, DomainGrant } from '../../../protocols/schema/domain.ts';
import { EventSource } from '../../../protocols/schema/event-source.ts';
import { FeatureLevel } from '../../../protocols/schema/features.ts';
import {
  Command,
  InputSize,
  listOf,
  moment,
  NodeId,
  nullable,
  RunId,
  Sha256,
  TaskId,
  type Value,
  variant,
  whole,
} from '../../../protocols/schema/fields.ts';
import { StoredFile } from '../../../protocols/schema/files.ts';
import { LambdaResource } from '../../../protocols/schema/lambda.ts';
import { Member } from '../../../protocols/schema/member.ts';
import { DroppedModel, ModelVersion } from '../../../protocols/schema/model.ts';
import { Observation } from '../../../protocols/schema/observation.ts';
import { Project, Release } from '../../../protocols/schema/project.ts';
import { RegistryLogin } from '../../../protocols/schema/registry-login.ts';
import { Restoration } from '../../../protocols/schema/restoration.ts';
import { RouteSet } from '../../../protocols/schema/route-set.ts';
import { KeptRun, RunTime } from '../../../protocols/schema/run.ts';
import { ScheduleState } from '../../../protocols/schema/schedule.ts';
import { KeyId } from '../../../protocols/schema/secret.ts';
import { SecretStore } from '../../../protocols/schema/secret-store.ts';
import { Profile, Task } from '../../../protocols/schema/task.ts';
import { Tenant, TenantAccount, TenantName } from '../../../protocols/schema/tenant.ts';
import { ApiToken, AuditEntry, JoinToken, TokenId } from '../../../protocols/schema/token.ts';
import { Trigger } from '../../../protocols/schema/trigger.ts';
import { Volume } from '../../../protocols/schema/volume.ts';
import { WebhookId, WebhookState } from '../../../protocols/schema/webhook.ts';
import { decode, encode } from '../../../protocols/wire/codec.ts';
import { bytesOf, specBytes } from './array-view.ts';
import { withFormat } from './commands.ts';
import { recordBytes } from './record-size.ts';

const FORMAT = 1;
/** The approximate limits of one chunk, which takes a few milliseconds to process. */
const CHUNK_ROWS = 64;
const CHUNK_BYTES = 256 * 1024;
const LISTED_ENTRY_BYTES = 64;
/** The maximum number of run ids in one row. */
export const IDS_PER_ROW = 1_000;

export const Row = Type.Union([
  variant('versions', { versions: TableVersions }),
  /** The cluster's feature level. This row is absent at feature level 1, whose nodes cannot read it. */
  variant('feature-level', { level: FeatureLevel, foundedLevel: Type.Optional(FeatureLevel) }),
  variant('member', { member: Member }),
  /** A member that takes no new runs. */
  variant('drained', { id: NodeId }),
  /** Tasks and runs are both written oldest first. */
  variant('task', { task: Task }),
  variant('profile', { profile: Profile }),
  variant('run', { run: KeptRun }),
  /** The ids of finished runs in the order in which they finished, which is also their eviction order. */
  variant('finished', { ids: listOf(RunId, IDS_PER_ROW) }),
  /** The series with the most recent run comes last. */
  variant('run-times', {
    taskId: TaskId,
    command: Command,
    inputSize: InputSize,
    times: listOf(RunTime, 1_024),
    change: nullable(Change),
    guessed: Type.Optional(Type.Literal(true)),
    warm: Type.Optional(Type.Literal(true)),
    calls: Type.Optional(Type.Literal(true)),
  }),
  variant('models', {
    current: whole(),
    last: whole(),
    versions: listOf(ModelVersion, 1_024),
    dropped: listOf(DroppedModel, 1_024),
  }),
  /** `number` is the token's sequence number among the join tokens. */
  variant('join-token', { token: JoinToken, number: whole() }),
  variant('api-token', { token: ApiToken }),
  variant('tokens', { made: whole(), founding: nullable(TokenId) }),
  /** A removed member, which needs a new token to rejoin. */
  variant('removal', { id: NodeId, atMs: moment(), tokens: whole() }),
  variant('tenant', { tenant: Tenant }),
  variant('tenant-account', { account: TenantAccount }),
  variant('ended-references', { references: FunctionReferences }),
  variant('network-exception', { exception: Type.Object({ tenant: TenantName, digest: Sha256 }) }),
  variant('segment', { segment: Segment }),
  variant('expired-runs', { tenant: TenantName, ids: HashList }),
  variant('pinned-run', { run: KeptRun }),
  variant('audit', { entry: AuditEntry }),
  variant('file', { file: StoredFile }),
  variant('schedule', { state: ScheduleState }),
  variant('trigger', { trigger: Trigger }),
  variant('event-source', { source: EventSource }),
  variant('alias', { alias: Alias }),
  variant('route-set', { routeSet: RouteSet }),
  variant('domain', { domain: Domain }),
  variant('domain-grant', { grant: DomainGrant }),
  variant('release', { release: Release }),
  variant('secret-store', { store: SecretStore }),
  variant('registry-login', { login: RegistryLogin }),
  variant('lambda-resource', { resource: LambdaResource }),
  variant('project', { project: Project }),
  variant('blob-storage', { storage: BlobStorage }),
  variant('webhook', { state: WebhookState }),
  /** Further pending events of a webhook. Absent at feature level 1. */
  variant('webhook-events', { id: WebhookId, pending: WebhookState.properties.pending }),
  variant('observation', { observation: Observation }),
  variant('volume', { volume: Volume }),
  variant('backup-plan', { plan: BackupPlan }),
  variant('restoration', { restoration: Restoration }),
  variant('acme-account', { account: AcmeAccount }),
  variant('certificate', { certificate: Certificate }),
  variant('deliveries', { outlet: Outlet, pending: PendingDeliveries }),
  variant('array', { header: ArrayHeader, states: ItemBytes, rounds: ItemBytes }),
  variant('array-chunk', { arrayId: ArrayId, chunk: ArrayChunk }),
  variant('instance', { instance: BlockRecord }),
  variant('cluster-key', { current: nullable(KeyId), removals: whole(), covered: whole() }),
]);
export type Row = Value<typeof Row>;
export type RowOf<T extends Row['type']> = Extract<Row, { readonly type: T }>;

const Rows = listOf(Row, CHUNK_ROWS);

/** Encodes the chunks lazily. @throws WireError if a row violates its schema */
export function* encodeRows(rows: readonly Row[]): Generator<Uint8Array> {
  let chunk: Row[] = [];
  let bytes = 0;
  for (const each of rows) {
    chunk.push(each);
    bytes += weightOf(each);
    if (chunk.length < CHUNK_ROWS && bytes < CHUNK_BYTES) continue;
    yield encodeChunk(chunk);
    chunk = [];
    bytes = 0;
  }
  if (chunk.length > 0) yield encodeChunk(chunk);
}

/** @throws if the chunk is malformed or has an unknown format version */
export function decodeRows(chunk: Uint8Array): readonly Row[] {
  if (chunk[0] !== FORMAT) throw new ImageError(`its format ${chunk[0]} is from a later version of fsched`);
  return decode(Rows, chunk.subarray(1));
}

export class ImageError extends Error {
  override readonly name = 'ImageError';
}

const encodeChunk = (rows: readonly Row[]): Uint8Array => withFormat(FORMAT, encode(Rows, rows));

/** Estimates a row's size from the parts that can be large. */
function weightOf(each: Row): number {
  if (each.type === 'array') return specBytes(each.header.spec);
  // The decoder also limits the number of values in a chunk, so each item adds a fixed weight to its size.
  if (each.type === 'array-chunk') return bytesOf(each.chunk.items) + 8 * each.chunk.items.length;
  if (
    each.type === 'webhook-events' ||
    each.type === 'deliveries' ||
    (each.type === 'lambda-resource' && each.resource.eventConfigs !== undefined) ||
    each.type === 'route-set' ||
    each.type === 'registry-login' ||
    each.type === 'secret-store' ||
    each.type === 'release' ||
    each.type === 'backup-plan' ||
    each.type === 'restoration' ||
    each.type === 'project'
  )
    return CHUNK_BYTES;
  if (each.type === 'certificate') return each.certificate.issued?.chain.length ?? 0;
  if (each.type === 'segment')
    return (each.segment.listed.length + (each.segment.failedEvents?.length ?? 0)) * LISTED_ENTRY_BYTES;
  if (each.type !== 'run' && each.type !== 'pinned-run') return 0;
  const { spec } = each.run;
  const secrets = spec.secrets.reduce((sum, { sealed }) => sum + (sealed?.box.length ?? 0), 0);
  return recordBytes(each.run) + secrets;
}
