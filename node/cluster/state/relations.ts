/**
 * How each table relates to secrets, tenants and functions. Key rotation, the deletion of a tenant or a function, and
 * the check for an unused cluster loop over these declarations. A new table does not compile without one.
 */
import { fenceOf } from '../../../protocols/schema/budget.ts';
import type { Command } from '../../../protocols/schema/command.ts';
import { calleesOf } from '../../../protocols/schema/route-set.ts';
import type { SealedSecret } from '../../../protocols/schema/secret.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { type QualifiedName, tenantOf } from '../../../protocols/schema/tenant.ts';
import {
  BACKUP_OWNER,
  type Owner,
  ownerOfAccount,
  ownerOfCertificate,
  ownerOfLogin,
} from '../../base/secrets/sealing.ts';
import { destinationsOf, ownEventConfig } from './event-settings.ts';
import { taskNamed } from './references.ts';
import type { State } from './registry.ts';

type Secrets = readonly SealedSecret[];
/** What the loops read from a record. */
type Related = { readonly tenant?: string; readonly name?: string; readonly secrets?: Secrets };

interface Sealing<R> {
  owner(record: R): Owner;
  /** Names a record whose secrets the user must enter again if the key is lost. */
  label?(record: R): string;
  /** Returns the command that stores the secrets under a new key. With null, the old key outlasts the record. */
  readonly reseal: ((record: R, secrets: Secrets, atMs: number) => Command) | null;
}

export interface SealedRecord {
  readonly record: Related;
  readonly secrets: Secrets;
  readonly sealing: Sealing<Related>;
}

/** The function whose references are wanted. */
export interface Callee extends QualifiedName {
  /** Whether a record names the function, or one of its versions or aliases. */
  isTarget(record: { readonly functionName: string }): boolean;
}
/** `deleteFunction` deletes the records of these kinds. Triggers and event sources share one namespace. */
export type OwnedKind = 'schedules' | 'triggers' | 'domains';
/** The records of these kinds also serve other functions, so a deletion leaves them. See `deleted-names.ts`. */
export type SharedKind = 'routeSets' | 'functions' | 'projects';
export type ReferenceKind = OwnedKind | SharedKind;

/** These need the table's `deleteWhere`. `history` stays until the tenant's name is used again. */
type Emptied = 'emptied' | 'history' | 'blocks-then-history';
type Removal<R> = (record: R, atMs: number) => Command;

interface Relations<R, E> {
  readonly secrets: 'none' | Sealing<R>;
  /**
   * What the deletion of a tenant means for its records. The master proposes a `Removal` for each. The other values
   * are part of the log's meaning, so a change needs a feature.
   */
  readonly ofTenant: 'cluster-wide' | 'ends-with-task' | 'blocks' | E | Removal<R>;
  /** What the deletion of a function means for the records that name it. Those that are `kept` get no warning. */
  readonly references:
    | 'none'
    | 'ends-with-task'
    | 'kept'
    | { readonly kind: ReferenceKind; names(record: R, callee: Callee): boolean };
  /** Whether a row shows that the cluster is in use. Otherwise a join or a restore may discard it. */
  readonly isUserData: boolean | ((state: State) => boolean);
}

type Declaration<E = Emptied> = Relations<Related, E> & { records(state: State): readonly Related[] };

/** @param records lists what `blocks` and the functions of the relations apply to */
function over<R extends object, E extends Emptied = never>(
  records: (state: State) => readonly R[],
  relations: NoInfer<Relations<R, E>>,
): Declaration<E> {
  return { ...relations, records } as Declaration<E>;
}

function revised<R extends { readonly revision: number }>(record: R, secrets: Secrets): R {
  return { ...record, secrets, revision: record.revision + 1 };
}

const nothing = (): Related[] => [];

/** A sub-tenant belongs to its parent. */
const subTenantsOf = ({ tenants }: State): Related[] =>
  tenants.all().flatMap(({ name }) => (name.includes('.') ? { tenant: name.replace(/\.[^.]*$/, '') } : []));

const sourcesOf = ({ eventSources }: State) =>
  eventSources.all().map((source) => ({ ...source.settings, ...source, source }));

/** The event configurations from Lambda's API, as far as they are in effect. */
function eventConfigsOf(state: State) {
  return state.lambdaResources.all().flatMap(({ tenant, functionName: name, alias, eventConfigs = [] }) =>
    eventConfigs.flatMap(({ version, config }) => {
      const task = taskNamed(
        state,
        (alias ?? version) === null ? name : `${name}@${alias ?? version}`,
        tenant,
      );
      return task ? { tenant, name, settings: { ...config, ...ownEventConfig(task) } } : [];
    }),
  );
}

const sendsTo = (sender: Pick<Task, 'name' | 'settings'>, { name, isTarget }: Callee): boolean =>
  sender.name !== name &&
  destinationsOf(sender.settings).some(
    ({ target }) =>
      target.ok && target.value.type === 'function' && isTarget({ functionName: target.value.reference }),
  );

/** For tables that the cluster fills by itself. */
const SYSTEM = { secrets: 'none', ofTenant: 'cluster-wide', references: 'none', isUserData: false } as const;
/** For tables whose records end with their task, which is the user's data and blocks the deletion of its tenant. */
const OF_TASK = { ...SYSTEM, ofTenant: 'ends-with-task', references: 'ends-with-task' } as const;

const DECLARATIONS: {
  readonly [Name in keyof State]: Declaration<State[Name] extends { deleteWhere: unknown } ? Emptied : never>;
} = {
  versions: over(nothing, SYSTEM),
  clusterKeys: over(nothing, SYSTEM),
  models: over(nothing, SYSTEM),
  audit: over(nothing, SYSTEM),
  blobStorage: over(nothing, SYSTEM),
  restoration: over(nothing, SYSTEM),
  members: over(nothing, { ...SYSTEM, isUserData: ({ members }) => members.all().length > 1 }),
  profiles: over(nothing, OF_TASK),
  runTimes: over(nothing, OF_TASK),
  observations: over(nothing, OF_TASK),
  // A worker's block outlasts its version by the grace period, and would count against the next tenant of the name.
  blocks: over(
    ({ blocks }) => blocks.all().map((each) => ({ ...fenceOf(each), tenant: tenantOf(each.spec) })),
    {
      ...OF_TASK,
      ofTenant: ({ id, generation }, atMs) => ({ type: 'instance-remove', id, generation, atMs }),
    },
  ),
  aliases: over(nothing, OF_TASK),
  endedReferences: over(nothing, OF_TASK),
  networkExceptions: over(nothing, { ...SYSTEM, ofTenant: 'emptied' }),
  files: over(nothing, { secrets: 'none', ofTenant: 'emptied', references: 'kept', isUserData: true }),
  deliveries: over(nothing, { secrets: 'none', ofTenant: 'emptied', references: 'kept', isUserData: true }),
  archive: over(nothing, { secrets: 'none', ofTenant: 'history', references: 'kept', isUserData: true }),
  tokens: over(({ tokens }) => tokens.apiTokens().filter(({ revokedAtMs }) => revokedAtMs === null), {
    secrets: 'none',
    ofTenant: ({ id }, atMs) => ({ type: 'token-revoke', id, atMs }),
    references: 'kept',
    isUserData: ({ tokens }) => !tokens.hasOnlyFounding,
  }),
  tenants: over(subTenantsOf, {
    secrets: 'none',
    ofTenant: 'blocks-then-history',
    references: 'none',
    // Usage accounts do not count.
    isUserData: ({ tenants }) => !tenants.isEmpty,
  }),
  tasks: over(({ tasks }) => tasks.all(), {
    secrets: {
      owner: ({ id }) => `task ${id}`,
      label: ({ name }) => name,
      reseal: ({ id }, secrets) => ({ type: 'task-secrets', taskId: id, secrets }),
    },
    ofTenant: 'blocks',
    references: { kind: 'functions', names: sendsTo },
    isUserData: true,
  }),
  lambdaResources: over(eventConfigsOf, { ...OF_TASK, references: { kind: 'functions', names: sendsTo } }),
  runs: over(({ runs }) => runs.active.all().map(({ spec }) => spec), {
    secrets: { owner: ({ id }) => `run ${id}`, reseal: null },
    ofTenant: 'blocks-then-history',
    references: 'kept',
    isUserData: true,
  }),
  schedules: over(({ schedules }) => schedules.all().map(({ schedule }) => schedule), {
    secrets: 'none',
    ofTenant: ({ id }) => ({ type: 'schedule-delete', id }),
    references: { kind: 'schedules', names: (schedule, { isTarget }) => isTarget(schedule) },
    isUserData: true,
  }),
  webhooks: over(({ webhooks }) => webhooks.definitions(), {
    secrets: {
      owner: ({ id }) => `webhook ${id}`,
      label: ({ name }) => `webhook ${name}`,
      reseal: ({ id }, secrets) => ({ type: 'webhook-secrets', id, secrets }),
    },
    ofTenant: ({ id }) => ({ type: 'webhook-delete', id }),
    references: 'kept',
    isUserData: true,
  }),
  arrays: over(({ arrays }) => arrays.all().map(({ header }) => header.spec), {
    secrets: {
      owner: ({ id }) => `array ${id}`,
      reseal: ({ id }, secrets, atMs) => ({ type: 'array-secrets', arrayId: id, secrets, atMs }),
    },
    ofTenant: 'emptied',
    references: 'kept',
    isUserData: true,
  }),
  triggers: over(({ triggers }) => triggers.all().map((each) => ({ ...each.settings, ...each })), {
    secrets: {
      owner: ({ id }) => `trigger ${id}`,
      label: ({ name }) => `trigger ${name}`,
      reseal: ({ id, revision }, secrets) => ({ type: 'trigger-secrets', id, secrets, revision }),
    },
    ofTenant: 'emptied',
    references: { kind: 'triggers', names: (trigger, { isTarget }) => isTarget(trigger) },
    isUserData: true,
  }),
  eventSources: over(sourcesOf, {
    secrets: {
      owner: ({ id }) => `trigger ${id}`,
      label: ({ name }) => `trigger ${name}`,
      reseal: ({ source }, secrets) => ({
        type: 'event-source-put',
        source: { ...source, secrets },
        replaces: source.revision,
      }),
    },
    ofTenant: 'emptied',
    references: { kind: 'triggers', names: (source, { isTarget }) => isTarget(source) },
    isUserData: true,
  }),
  routeSets: over(({ routeSets }) => routeSets.all(), {
    secrets: 'none',
    ofTenant: 'emptied',
    references: { kind: 'routeSets', names: (set, { isTarget }) => calleesOf(set).some(isTarget) },
    isUserData: true,
  }),
  projects: over(({ projects }) => projects.all(), {
    secrets: 'none',
    ofTenant: 'emptied',
    references: {
      kind: 'projects',
      names: ({ functions }, { name }) => functions.some((each) => each.name === name),
    },
    isUserData: true,
  }),
  releases: over(nothing, { secrets: 'none', ofTenant: 'emptied', references: 'kept', isUserData: true }),
  domains: over(({ domains }) => domains.all().filter(({ target }) => target.type === 'function'), {
    secrets: 'none',
    ofTenant: 'emptied',
    references: { kind: 'domains', names: ({ target }, { name }) => target.name === name },
    isUserData: true,
  }),
  registryLogins: over(({ registryLogins }) => registryLogins.all(), {
    secrets: {
      owner: ownerOfLogin,
      label: ({ registry }) => `registry ${registry}`,
      reseal: ({ tenant, registry, revision }, secrets) => ({
        type: 'registry-login-secrets',
        tenant,
        registry,
        revision,
        secrets,
      }),
    },
    ofTenant: 'emptied',
    references: 'none',
    isUserData: true,
  }),
  secretStores: over(({ secretStores }) => secretStores.all(), {
    secrets: {
      owner: ({ tenant }) => `tenant ${tenant}`,
      label: ({ tenant }) => `the stored secrets of ${tenant}`,
      reseal: (store, resealed) => {
        const secrets = store.secrets.map((each, at) => ({ ...each, ...resealed[at] }));
        return { type: 'secrets-put', store: revised(store, secrets) };
      },
    },
    ofTenant: 'emptied',
    references: 'none',
    isUserData: true,
  }),
  volumes: over(({ volumes }) => volumes.all().filter(({ state }) => state !== 'deleted'), {
    secrets: 'none',
    ofTenant: 'blocks',
    references: 'none',
    isUserData: true,
  }),
  backupPlan: over(({ backupPlan }) => backupPlan.all(), {
    ...SYSTEM,
    secrets: {
      owner: () => BACKUP_OWNER,
      label: () => 'scheduled backups',
      reseal: (plan, secrets) => ({ type: 'backup-plan-put', plan: revised(plan, secrets) }),
    },
    isUserData: true,
  }),
  acmeAccounts: over(({ acmeAccounts }) => acmeAccounts.all(), {
    ...SYSTEM,
    secrets: {
      owner: ({ directory }) => ownerOfAccount(directory),
      reseal: (account, secrets) => ({ type: 'acme-account-put', account: revised(account, secrets) }),
    },
  }),
  certificates: over(({ certificates }) => certificates.all(), {
    ...SYSTEM,
    secrets: {
      owner: ownerOfCertificate,
      reseal: (each, secrets) => ({ type: 'certificate-put', certificate: revised(each, secrets) }),
    },
    ofTenant: 'emptied',
  }),
};

export const RELATIONS = Object.entries<Declaration>(DECLARATIONS).map(([table, declaration]) => ({
  table: table as keyof State,
  ...declaration,
}));
