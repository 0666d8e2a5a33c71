/** Creates, changes and removes event sources. */

import {
  CREDENTIALS,
  type EventSource,
  kindOf,
  type SourceSettings,
} from '../../../protocols/schema/event-source.ts';
import {
  describeBroker,
  SQS_POLL_SECONDS,
  toSourceFields,
} from '../../../protocols/schema/event-source-fields.ts';
import type { TagList } from '../../../protocols/schema/lambda.ts';
import {
  type Answer,
  badRequest,
  conflict,
  fail,
  type Outcome,
  succeed,
  unprocessable,
} from '../../../protocols/schema/outcome.ts';
import { ofTrigger, type Problem } from '../../../protocols/schema/problem.ts';
import type { QualifiedName } from '../../../protocols/schema/tenant.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Random } from '../../base/lib/ports.ts';
import { TenantMutex } from '../../base/lib/tenant-shares.ts';
import { accessOf, type Checked, type SourceAccess } from '../../calls/sources/host.ts';
import { limitRefusal } from '../access/cluster-limits.ts';
import type { SecretService } from '../access/secret-service.ts';
import type { ServiceDependencies } from '../cluster/feature-level.ts';
import { resolveFunction, unknownName } from '../names.ts';
import { unavailable } from '../propose.ts';
import { SourceCoordinator } from './coordinator.ts';
import { credentialsOf, toSecrets, type Variables, variablesOf } from './credentials.ts';
import { eventFormat, optionsProblem } from './kafka-options.ts';
import type { SourceStatus } from './status.ts';

export interface SourceRequest {
  readonly settings: SourceSettings;
  /** If absent, an existing source keeps its credentials. If empty, the source uses those of its function. */
  readonly credentials?: Variables | undefined;
  readonly paused?: boolean | undefined;
  readonly tags?: TagList;
  readonly by: string;
}

export interface SourceView {
  readonly source: EventSource;
  /** Null on a node that is not the master. */
  readonly status: SourceStatus | null;
}

export interface SourceServiceDependencies extends ServiceDependencies {
  readonly secretService: Pick<SecretService, 'seal' | 'open'>;
  readonly checkSource: (access: SourceAccess) => Promise<Checked>;
  readonly random: Pick<Random, 'id'>;
}

/** Leaves a node 2 s to learn of a stop. After that only calls in progress can remain. */
export const STOP_MS = 2000 + 1000 * SQS_POLL_SECONDS;
const STOP_POLL_MS = 100;

const brokerOf = (settings: SourceSettings): string => describeBroker(toSourceFields(settings));
/** A topic is the same if only its bootstrap brokers differ. */
const identityOf = (settings: SourceSettings): string => settings.kafka?.topic ?? brokerOf(settings);

export class SourceService {
  readonly coordinator: SourceCoordinator;
  readonly #deps: SourceServiceDependencies;
  readonly #creations = new TenantMutex();

  constructor(dependencies: SourceServiceDependencies) {
    this.#deps = dependencies;
    this.coordinator = new SourceCoordinator(dependencies);
  }

  problems(): Problem[] {
    return this.list().flatMap(({ source, status }) => ofTrigger(source.settings, status?.error));
  }

  list(): readonly SourceView[] {
    return this.#deps.stateStore.eventSources.all().map((source) => this.#view(source));
  }

  /** Returns some variables of a function. */
  variablesOf(name: QualifiedName, names: readonly string[]): Answer<Variables> {
    const task = resolveFunction(this.#deps.stateStore, name, 'handler function');
    return task.ok ? succeed(variablesOf(task.value, names, this.#deps) ?? {}) : task;
  }

  /** Creates a source, or replaces its settings. The broker is tried first, unless an existing source is paused. */
  async put({ settings, credentials, paused, tags, by }: SourceRequest): Promise<Answer<SourceView>> {
    const { stateStore, secretService, clock, random } = this.#deps;
    const stored = stateStore.eventSources.named(settings);
    const valid = this.#validate(settings, credentials ?? {}, stored);
    if (!valid.ok) return valid;
    // Otherwise a caller could read a sealed password by naming its own broker.
    const added = settings.kafka?.brokers.find((each) => !stored?.settings.kafka?.brokers.includes(each));
    if (added !== undefined && credentials === undefined && stored?.secrets.length)
      return conflict(`the stored credentials are not sent to the new broker ${added}; give them again`);
    const id = stored?.id ?? random.id();
    const nowMs = clock.nowMs();
    const sealed = credentials && (await secretService.seal(`trigger ${id}`, toSecrets(credentials)));
    if (sealed?.ok === false) return sealed;
    const source: EventSource = {
      ...(stored ?? {
        id,
        project: null,
        createdAtMs: nowMs,
        createdBy: by,
        ...eventFormat(settings),
      }),
      settings,
      updatedAtMs: nowMs,
      paused: paused ?? stored?.paused ?? false,
      secrets: sealed?.value ?? stored?.secrets ?? [],
      revision: (stored?.revision ?? 0) + 1,
      ...(tags && { tags }),
    };
    const checked = stored && source.paused ? succeed(source) : await this.#check(source, !stored);
    if (!checked.ok) return unprocessable(checked.error);
    return stored ? this.#write(checked.value, stored) : this.#create(checked.value);
  }

  /** Checks the limit again, because other sources may have been created while the broker was tried. */
  #create(source: EventSource): Promise<Answer<SourceView>> {
    const { tenant } = source.settings;
    return this.#creations.take(tenant, async () => {
      const full = limitRefusal(this.#deps.stateStore, 'event sources', tenant);
      return full === null ? this.#write(source, undefined) : conflict(full);
    });
  }

  /** Connects to the broker of a source that a project has just stored, and returns why it cannot be used. */
  async problemOf(source: EventSource, isNew: boolean): Promise<string | null> {
    if (source.paused && !(isNew && source.settings.kafka?.start === 'latest')) return null;
    const checked = await this.#check(source, isNew);
    if (checked.ok && checked.value !== source)
      await this.#write({ ...checked.value, revision: source.revision + 1 }, source);
    return checked.ok || source.paused ? null : checked.error;
  }

  /** Connects to the broker. Resolves with the source, to which it may have added where its topic ends. */
  async #check(source: EventSource, isNew: boolean): Promise<Outcome<EventSource, string>> {
    const credentials = credentialsOf(source, this.#deps);
    const checked =
      credentials === null
        ? fail('the credentials cannot be unsealed; give them again')
        : await this.#deps.checkSource({ ...accessOf(source), credentials });
    if (!checked.ok) return fail(`the master cannot use ${brokerOf(source.settings)}: ${checked.error}`);
    // Only at the creation does the end of a topic tell new records from old ones.
    const origin = isNew && source.settings.kafka?.start === 'latest' ? checked.value : null;
    return succeed(origin ? { ...source, origin } : source);
  }

  async pause(name: QualifiedName, paused: boolean): Promise<Answer<SourceView>> {
    const stored = this.#deps.stateStore.eventSources.named(name);
    if (stored === undefined) return unknownName('event source', name);
    if (stored.paused === paused) return succeed(this.#view(stored));
    const updatedAtMs = this.#deps.clock.nowMs();
    return this.#write({ ...stored, paused, updatedAtMs, revision: stored.revision + 1 }, stored);
  }

  tag(stored: EventSource, tags: TagList): Promise<Answer<SourceView>> {
    return this.#write({ ...stored, tags, revision: stored.revision + 1 }, stored);
  }

  async remove(name: QualifiedName): Promise<Answer<SourceView>> {
    const stored = this.#deps.stateStore.eventSources.named(name);
    if (stored === undefined) return unknownName('event source', name);
    const view = this.#view(stored);
    const outcome = await this.#deps.propose({ type: 'event-source-delete', id: stored.id });
    if (!outcome.ok) return unavailable(outcome.error);
    await this.#untilStopped(stored);
    return succeed(view);
  }

  /** Waits for the last polls of a queue, so that no message that is sent after the response is consumed. */
  async #untilStopped({ id, settings }: EventSource): Promise<void> {
    const { clock } = this.#deps;
    const untilMs = clock.monotonicMs() + STOP_MS;
    while (settings.sqs && this.coordinator.hasConsumers(id) && clock.monotonicMs() < untilMs)
      await pause(clock, STOP_POLL_MS);
  }

  #view(source: EventSource): SourceView {
    return { source, status: this.coordinator.statusOf(source) };
  }

  #validate(
    settings: SourceSettings,
    credentials: Variables,
    stored: EventSource | undefined,
  ): Answer<unknown> {
    const { stateStore } = this.#deps;
    const { name, tenant, functionName } = settings;
    const problem = optionsProblem(settings, credentials, this.#deps.clock.nowMs());
    if (problem !== null) return badRequest(problem);
    const known: readonly string[] = CREDENTIALS[kindOf(settings)];
    if (Object.keys(credentials).some((key) => !known.includes(key)))
      return badRequest(`the credentials of this broker are ${known.join(', ')}`);
    if (stored?.project)
      return conflict(
        `trigger ${name} belongs to the project ${stored.project.name}; change it in the project file`,
      );
    if (
      stateStore.triggers.named(settings) ||
      (stored && identityOf(stored.settings) !== identityOf(settings))
    )
      return conflict(`trigger ${name} consumes something else; remove it first, or choose another name`);
    const full = stored ? null : limitRefusal(stateStore, 'event sources', tenant);
    if (full !== null) return conflict(full);
    const task = resolveFunction(stateStore, { tenant, name: functionName }, 'handler function');
    if (!task.ok || task.value.deployment?.handler) return task;
    return conflict(`${functionName} is a plain program, but batches need a handler`);
  }

  async #write(source: EventSource, stored: EventSource | undefined): Promise<Answer<SourceView>> {
    const replaces = stored?.revision ?? null;
    const outcome = await this.#deps.propose({ type: 'event-source-put', source, replaces });
    if (!outcome.ok) return unavailable(outcome.error);
    if (!outcome.value.ok)
      return conflict(`another request changed trigger ${source.settings.name} or its function; try again`);
    if (source.paused && stored?.paused === false) await this.#untilStopped(source);
    return succeed(this.#view(source));
  }
}
