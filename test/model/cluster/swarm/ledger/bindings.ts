/** The schedules, triggers, route sets and domains that the requests have bound to functions. Pure. */
import type { Reply } from '../../caller.ts';
import { Register } from './register.ts';
import { nameIn, type Sent, type Span, stampIn } from './sent.ts';
import type { Target } from './versions.ts';

type Json = Reply['json'];
type Kind = 'schedule' | 'trigger' | 'routes' | 'domain';

export interface Binding extends Target {
  readonly kind: Kind;
  readonly name: string;
  /** That of a schedule's event or command. */
  readonly stamp: string | undefined;
  readonly body: Json;
  readonly sent: Sent;
  readonly slot: Slot;
}

/** What has one name. */
export interface Slot {
  readonly binding: Register<Binding | null>;
  readonly isPaused: Register<boolean>;
}

/** By the first part of the path. Triggers and event sources share their names. */
const KINDS: Readonly<Record<string, Kind>> = {
  schedules: 'schedule',
  triggers: 'trigger',
  'event-sources': 'trigger',
  routes: 'routes',
  domains: 'domain',
};

/** A project's schedule without an event sends that of EventBridge, which has only the schedule's name. */
export const stampOfRule = (tenant: string, name: string): string => `rule ${tenant}/${name}`;

export const queueOf = ({ body }: Binding): string => body.queue ?? body.sqs.queue_url;

export class Bindings {
  readonly all: Binding[] = [];
  readonly slots = new Map<string, Slot>();
  readonly #restores: readonly number[];

  constructor(restores: readonly number[]) {
    this.#restores = restores;
  }

  take(sent: Sent): void {
    const { route, tenant, body, words } = sent;
    const [first = '', name = body?.name, last] = words;
    const kind = KINDS[first];
    const isDeletion = route.startsWith('DELETE') && last === undefined;
    if (sent.fate === 'refused') return;
    if (kind && last === 'pause') this.#slot(kind, tenant, name).isPaused.write(sent, [body.paused]);
    else if (kind && isDeletion) this.#slot(kind, tenant, name).binding.write(sent, [null]);
    else if (kind) this.#put(sent, kind, name, body);
    if (first === 'tenants' && isDeletion) this.#remove(sent, (each) => each.tenant === name);
    if (first === 'stages' && isDeletion)
      this.#remove(
        sent,
        (each) =>
          each.tenant === name &&
          (each.kind !== 'routes' ||
            !sent.reply.json?.kept_volumes?.length ||
            each.sent.words[0] === 'projects'),
      );
    if (first === 'functions' && isDeletion)
      this.#remove(
        sent,
        (each) => each.tenant === tenant && each.kind !== 'routes' && nameIn(each.reference) === name,
      );
    if (first === 'projects') this.#replaceProject(sent, name);
  }

  /** Whether a binding may have been in force at some moment of `span`. */
  mayBeActive = (binding: Binding, span: Span): boolean =>
    binding.slot.binding.during(span).includes(binding) && binding.slot.isPaused.during(span).includes(false);

  isActive = (binding: Binding, span: Span): boolean =>
    binding.slot.binding.during(span).every((each) => each === binding) &&
    !binding.slot.isPaused.during(span).includes(true);

  /** The functions that a domain may have led to. */
  targetsOf(domain: string, span: Span): Target[] {
    const during = (kind: Kind, tenant: string, name: string) =>
      this.#slot(kind, tenant, name)
        .binding.during(span)
        .filter((each) => each !== null);
    return during('domain', '', domain).flatMap((each) =>
      each.reference.startsWith('routes:')
        ? during('routes', each.tenant, each.reference.slice('routes:'.length))
        : each,
    );
  }

  #put(sent: Sent, kind: Kind, name: string, body: Json, isCertain = true): Binding {
    const { tenant, span } = sent;
    const slot = this.#slot(kind, tenant, name);
    const binding: Binding = {
      kind,
      tenant,
      name,
      reference: body.function_name ?? body.target ?? body.routes[0].function_name,
      get namedAt() {
        return span.until;
      },
      skipsCanary: body.command !== undefined,
      stamp: stampIn(body) ?? (kind === 'schedule' ? stampOfRule(tenant, name) : undefined),
      body,
      sent,
      slot,
    };
    // What is replaced may stay paused.
    slot.isPaused.write(
      sent,
      [false],
      slot.binding.during(span).every((each) => each === null),
    );
    slot.binding.write(sent, [binding], isCertain);
    this.all.push(binding);
    return binding;
  }

  #replaceProject(sent: Sent, project: string): void {
    const { schedules = [], event_sources: sources = [], http } = sent.body ?? {};
    const declared = [
      ...schedules.map((each: Json) => this.#put(sent, 'schedule', each.name, each)),
      ...sources.map((each: Json) => this.#put(sent, 'trigger', each.name, each, sent.mayOperate)),
      ...(http ? [this.#put(sent, 'routes', project, http)] : []),
    ];
    const isOwn = ({ tenant, sent: { words } }: Binding) =>
      tenant === sent.tenant && words.slice(0, 2).join('/') === `projects/${project}`;
    const isDropped = (each: Binding): boolean =>
      isOwn(each) && !declared.some(({ slot }) => slot === each.slot);
    // What a request has replaced may still belong to the project.
    for (const { slot } of this.all.filter(isDropped)) slot.binding.write(sent, [null], false);
    this.#remove(sent, isDropped);
  }

  #remove(sent: Sent, isRemoved: (binding: Binding) => boolean): void {
    for (const { binding } of this.slots.values()) {
      const possible = binding.during(sent.span).filter((each) => each !== null);
      if (possible.some(isRemoved)) binding.write(sent, [null], possible.every(isRemoved));
    }
  }

  /** Domains are unique in the cluster. */
  #slot(kind: Kind, tenant: string, name: string): Slot {
    return this.slots.getOrInsertComputed(`${kind} ${kind === 'domain' ? '' : tenant}/${name}`, () => ({
      binding: new Register<Binding | null>(null, this.#restores),
      isPaused: new Register(false, this.#restores),
    }));
  }
}
