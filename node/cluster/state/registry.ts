/**
 * The list of tables, and the tables that only store records. Snapshots, restores, fingerprints and blob references
 * all derive from the list.
 */

import type { BackupPlan } from '../../../protocols/schema/backup-plan.ts';
import { type BlobStorage, DEFAULT_STORAGE } from '../../../protocols/schema/blob-storage.ts';
import {
  type AcmeAccount,
  type Certificate,
  type CertificateKey,
  keyOfCertificate,
} from '../../../protocols/schema/certificate.ts';
import type { EventSource } from '../../../protocols/schema/event-source.ts';
import type { BlobRef, StoredFile } from '../../../protocols/schema/files.ts';
import type { Project } from '../../../protocols/schema/project.ts';
import type { LoginKey, RegistryLogin } from '../../../protocols/schema/registry-login.ts';
import type { Restoration } from '../../../protocols/schema/restoration.ts';
import type { RouteSet } from '../../../protocols/schema/route-set.ts';
import type { Trigger } from '../../../protocols/schema/trigger.ts';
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
import { ObservationTable } from './observations.ts';
import { ProfileTable } from './profiles.ts';
import { RunTimeTable } from './run-times.ts';
import { type RunRetention, RunTable } from './runs.ts';
import { ScheduleTable } from './schedules.ts';
import type { RowOf } from './snapshot.ts';
import { type Name, RecordsById, RecordsByKey, RecordsByName, type Table } from './table.ts';
import { TaskTable } from './tasks.ts';
import { TenantTable } from './tenants.ts';
import { TokenTable } from './tokens.ts';
import { VersionTable } from './versions.ts';
import { VolumeTable } from './volumes.ts';
import { WebhookTable } from './webhooks.ts';

type FileKey = Pick<StoredFile, 'tenant' | 'sha256'>;

/** The table of uploaded input files, by tenant and hash. */
class FileTable extends RecordsByKey<FileKey, StoredFile> implements Table {
  readonly rowTypes = ['file'] as const;

  protected keyOf({ tenant, sha256 }: FileKey): string {
    return `${tenant} ${sha256}`;
  }

  rows(): readonly RowOf<'file'>[] {
    return this.all().map((file) => ({ type: 'file', file }));
  }

  restore({ file }: RowOf<'file'>): void {
    this.put(file);
  }

  blobs(): Iterable<BlobRef> {
    return this.all();
  }

  toJSON(): unknown {
    return this.all();
  }
}

/** The table of queue triggers. Messages in progress are not recorded here: the broker still holds them. */
class TriggerTable extends RecordsById<Trigger> implements Table {
  readonly rowTypes = ['trigger'] as const;

  rows(): RowOf<'trigger'>[] {
    return this.all().map((trigger) => ({ type: 'trigger', trigger }));
  }
  restore({ trigger }: RowOf<'trigger'>): void {
    this.put(trigger);
  }
}

/** The table of HTTP route sets, by tenant and name. */
class RouteSetTable extends RecordsByName<RouteSet> implements Table {
  readonly rowTypes = ['route-set'] as const;

  rows(): RowOf<'route-set'>[] {
    return this.all().map((routeSet) => ({ type: 'route-set', routeSet }));
  }
  restore({ routeSet }: RowOf<'route-set'>): void {
    this.put(routeSet);
  }
}

/** The table of projects, by tenant and name. */
class ProjectTable extends RecordsByName<Project> implements Table {
  readonly rowTypes = ['project'] as const;

  rows(): RowOf<'project'>[] {
    return this.all().map((project) => ({ type: 'project', project }));
  }
  restore({ project }: RowOf<'project'>): void {
    this.put(project);
  }
}

/** The table of credentials for image registries, by tenant and registry. */
class RegistryLoginTable extends RecordsByKey<LoginKey, RegistryLogin> implements Table {
  readonly rowTypes = ['registry-login'] as const;

  protected keyOf({ tenant, registry }: LoginKey): string {
    return `${tenant}\n${registry}`;
  }

  rows(): RowOf<'registry-login'>[] {
    return this.all().map((login) => ({ type: 'registry-login', login }));
  }
  restore({ login }: RowOf<'registry-login'>): void {
    this.put(login);
  }
}

/** The one-row table that says where the cluster stores its blobs. */
class BlobStorageTable implements Table {
  readonly rowTypes = ['blob-storage'] as const;
  value: BlobStorage = DEFAULT_STORAGE;

  rows(): RowOf<'blob-storage'>[] {
    return this.value.revision === 0 ? [] : [{ type: 'blob-storage', storage: this.value }];
  }
  restore({ storage }: RowOf<'blob-storage'>): void {
    this.value = storage;
  }
  clear(): void {
    this.value = DEFAULT_STORAGE;
  }
}

/** The one-row table of the plan for backups. */
class BackupPlanTable implements Table {
  readonly rowTypes = ['backup-plan'] as const;
  value: BackupPlan | null = null;

  rows(): RowOf<'backup-plan'>[] {
    return this.value === null ? [] : [{ type: 'backup-plan', plan: this.value }];
  }
  restore({ plan }: RowOf<'backup-plan'>): void {
    this.value = plan;
  }
  clear(): void {
    this.value = null;
  }
}

/** The one-row table of a cluster that was restored. */
class RestorationTable implements Table {
  readonly rowTypes = ['restoration'] as const;
  value: Restoration | null = null;

  rows(): RowOf<'restoration'>[] {
    return this.value === null ? [] : [{ type: 'restoration', restoration: this.value }];
  }
  restore({ restoration }: RowOf<'restoration'>): void {
    this.value = restoration;
  }
  clear(): void {
    this.value = null;
  }
}

/** The table of accounts at ACME authorities. */
class AcmeAccountTable extends RecordsByKey<Pick<AcmeAccount, 'directory'>, AcmeAccount> implements Table {
  readonly rowTypes = ['acme-account'] as const;

  protected keyOf({ directory }: Pick<AcmeAccount, 'directory'>): string {
    return directory;
  }

  rows(): RowOf<'acme-account'>[] {
    return this.all().map((account) => ({ type: 'acme-account', account }));
  }
  restore({ account }: RowOf<'acme-account'>): void {
    this.put(account);
  }
}

/** The table of HTTPS certificates. One outlives its name, so that adding the name again orders nothing. */
class CertificateTable extends RecordsByKey<CertificateKey, Certificate> implements Table {
  readonly rowTypes = ['certificate'] as const;

  protected keyOf(key: CertificateKey): string {
    return keyOfCertificate(key);
  }

  rows(): RowOf<'certificate'>[] {
    return this.all().map((certificate) => ({ type: 'certificate', certificate }));
  }
  restore({ certificate }: RowOf<'certificate'>): void {
    this.put(certificate);
  }
}

/** The table of event sources. Their consumers and offsets are not recorded here. */
class EventSourceTable extends RecordsById<EventSource> implements Table {
  readonly rowTypes = ['event-source'] as const;

  ofProject({ tenant, name }: Name): readonly EventSource[] {
    return this.all().filter(({ settings, project }) => settings.tenant === tenant && project?.name === name);
  }

  rows(): RowOf<'event-source'>[] {
    return this.all().map((source) => ({ type: 'event-source', source }));
  }
  restore({ source }: RowOf<'event-source'>): void {
    this.put(source);
  }
}

/** Creates all tables. Their order is the order of the rows in a snapshot, so add new tables at the end. */
export function createState(retention: RunRetention) {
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
    runs: new RunTable(retention),
    audit: new AuditTrail(),
    schedules: new ScheduleTable(),
    webhooks: new WebhookTable(),
    archive: new ArchiveTable(),
    files: new FileTable(),
    arrays: new ArrayTable(),
    blocks: new BlockTable(),
    triggers: new TriggerTable(),
    aliases: new AliasTable(),
    routeSets: new RouteSetTable(),
    lambdaResources: new LambdaResourceTable(),
    projects: new ProjectTable(),
    registryLogins: new RegistryLoginTable(),
    blobStorage: new BlobStorageTable(),
    domains: new DomainTable(),
    eventSources: new EventSourceTable(),
    deliveries: new DeliveryTable(),
    observations: new ObservationTable(),
    volumes: new VolumeTable(),
    backupPlan: new BackupPlanTable(),
    acmeAccounts: new AcmeAccountTable(),
    certificates: new CertificateTable(),
    restoration: new RestorationTable(),
    endedReferences: new EndedReferenceTable(),
  } satisfies Record<string, Table>;
}

export type State = Readonly<ReturnType<typeof createState>>;
