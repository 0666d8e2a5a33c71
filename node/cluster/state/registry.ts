/**
 * The list of tables, and the tables that only store records. Snapshots, restores, fingerprints and blob references
 * all derive from the list.
 */

import { type AcmeAccount, keyOfCertificate } from '../../../protocols/schema/certificate.ts';
import type { EventSource } from '../../../protocols/schema/event-source.ts';
import type { BlobRef, StoredFile } from '../../../protocols/schema/files.ts';
import type { LoginKey } from '../../../protocols/schema/registry-login.ts';
import { AliasTable } from './aliases.ts';
import { ArchiveTable } from './archive.ts';
import { ArrayTable } from './arrays.ts';
import { AuditTrail } from './audit-trail.ts';
import { BlockTable } from './blocks.ts';
import { ClusterKeyTable } from './cluster-keys.ts';
import { DeliveryTable } from './deliveries.ts';
import { DomainTable } from './domains.ts';
import { EndedReferenceTable } from './ended-references.ts';
import { LambdaResourceTable } from './lambda-resources.ts';
import { MemberTable } from './members.ts';
import { ModelTable } from './models.ts';
import { NetworkExceptionTable } from './network-exceptions.ts';
import { ObservationTable } from './observations.ts';
import { ProfileTable } from './profiles.ts';
import { ReleaseTable } from './project-releases.ts';
import { RunTimeTable } from './run-times.ts';
import { RunTable } from './runs.ts';
import { ScheduleTable } from './schedules.ts';
import { type Name, RecordsById, RecordsByKey, RecordsByName, SingleRecord, type Table } from './table.ts';
import { TaskTable } from './tasks.ts';
import { TenantTable } from './tenants.ts';
import { TokenTable } from './tokens.ts';
import { VersionTable } from './versions.ts';
import { VolumeTable } from './volumes.ts';
import { WebhookTable } from './webhooks.ts';

type FileKey = Pick<StoredFile, 'tenant' | 'sha256'>;

/** The table of uploaded input files. */
class FileTable extends RecordsByKey<'file', FileKey> {
  blobs(): Iterable<BlobRef> {
    return this.all();
  }
}

/** The table of event sources. Their consumers and offsets are not recorded here. */
class EventSourceTable extends RecordsById<'event-source'> {
  ofProject({ tenant, name }: Name): readonly EventSource[] {
    return this.all().filter(({ settings, project }) => settings.tenant === tenant && project?.name === name);
  }
}

const keyOfLogin = ({ tenant, registry }: LoginKey): string => `${tenant}\n${registry}`;
const keyOfAccount = ({ directory }: Pick<AcmeAccount, 'directory'>): string => directory;

/** Creates all tables. Their order is the order of the rows in a snapshot, so add new tables at the end. */
export function createState() {
  const versions = new VersionTable();
  const tenants = new TenantTable(versions);
  const tasks = new TaskTable();
  return {
    versions,
    clusterKeys: new ClusterKeyTable(),
    models: new ModelTable(),
    tokens: new TokenTable(),
    tenants,
    members: new MemberTable(),
    tasks,
    profiles: new ProfileTable(),
    runTimes: new RunTimeTable({ versions, tasks, tenants }),
    runs: new RunTable(),
    audit: new AuditTrail(),
    schedules: new ScheduleTable(),
    webhooks: new WebhookTable(),
    archive: new ArchiveTable(),
    files: new FileTable('file', 'file', ({ tenant, sha256 }) => `${tenant} ${sha256}`),
    arrays: new ArrayTable(),
    blocks: new BlockTable(),
    /** Messages in progress are not recorded here: the broker still holds them. */
    triggers: new RecordsById('trigger', 'trigger'),
    aliases: new AliasTable(),
    routeSets: new RecordsByName('route-set', 'routeSet'),
    lambdaResources: new LambdaResourceTable(),
    projects: new RecordsByName('project', 'project'),
    registryLogins: new RecordsByKey('registry-login', 'login', keyOfLogin),
    blobStorage: new SingleRecord('blob-storage', 'storage'),
    domains: new DomainTable(),
    eventSources: new EventSourceTable('event-source', 'source'),
    deliveries: new DeliveryTable(),
    observations: new ObservationTable(),
    volumes: new VolumeTable(),
    backupPlan: new SingleRecord('backup-plan', 'plan'),
    acmeAccounts: new RecordsByKey('acme-account', 'account', keyOfAccount),
    /** A certificate outlives its name, so that adding the name again orders nothing. */
    certificates: new RecordsByKey('certificate', 'certificate', keyOfCertificate),
    restoration: new SingleRecord('restoration', 'restoration'),
    endedReferences: new EndedReferenceTable(),
    networkExceptions: new NetworkExceptionTable(),
    secretStores: new RecordsByKey(
      'secret-store',
      'store',
      ({ tenant }: { readonly tenant: string }) => tenant,
    ),
    releases: new ReleaseTable(),
  } satisfies Record<string, Table>;
}

export type State = Readonly<ReturnType<typeof createState>>;
