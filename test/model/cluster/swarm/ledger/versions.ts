/** The versions and aliases that the requests have made, by the rules of docs/deploy/. Pure. */
import { hash } from 'node:crypto';
import type { Reply } from '../../caller.ts';
import { Register } from './register.ts';
import { nameIn, type Sent, type Span } from './sent.ts';

type Json = Reply['json'];

/** This route creates a plain program. */
export const UPLOAD = 'POST /controller/task/new';
const FORM_VALUES = /(?<=\r\n\r\n).*?(?=\r\n--part)/gs;

const volumesIn = (list: readonly string[] | null) =>
  list
    ?.map((each) => each.split(':')[0])
    .sort()
    .join() || null;

/** Reads each field from a request. With undefined, the request does not mention it. */
const FIELDS = {
  code: (body: Json) => body.sha256,
  variable: (body: Json) => body.environment?.NOTE,
  queueKey: (body: Json) => body.environment?.AWS_ACCESS_KEY_ID,
  secretVariable: (body: Json) => body.secret_environment?.KEY,
  secretFile: (body: Json) => body.secrets?.file && atob(body.secrets.file),
  storedSecret: (body: Json) => body.use_secrets?.join(),
  volumes: (body: Json) => (body.volumes === undefined ? undefined : volumesIn(body.volumes)),
  workers: (body: Json) => body.scale && String(body.scale.jobs),
  onSuccess: (body: Json) => body.on_success,
  onFailure: (body: Json) => body.on_failure,
} satisfies Record<string, (body: Json) => string | null | undefined>;
export type Field = keyof typeof FIELDS;

export interface Version {
  readonly tenant: string;
  readonly name: string;
  /** Both are null if no response has named them. */
  readonly id: string | null;
  readonly number: number | null;
  readonly sent: Sent;
  readonly body: Json;
  readonly exists: Register<boolean>;
}

export interface Target {
  readonly tenant: string;
  readonly reference: string;
  /** When the reference was given. It reaches no function that is created after a later deletion. */
  readonly namedAt: number;
  readonly skipsCanary?: boolean;
}

/** An alias has one for its main version, and may have one for its canary. */
type Pointer = number | 'latest' | 'any';

export class Versions {
  /** Also those of refused deploys, whose release commands and verifications execute. */
  readonly all: Version[] = [];
  readonly newest = new Map<string, Register<Version | null>>();
  readonly aliases = new Map<string, Register<readonly Pointer[] | null>>();
  readonly #restores: readonly number[];

  constructor(restores: readonly number[]) {
    this.#restores = restores;
  }

  take(sent: Sent): void {
    const { route, tenant, body, reply, owner } = sent;
    const [, name = '', , alias] = sent.words;
    if (route === 'POST /functions') this.#add(sent, body.name, body, reply.json);
    if (route === 'PATCH /functions/{name}') this.#add(sent, name, body, reply.json);
    if (route === 'POST /functions/{name}/rollback')
      this.#followCopy(sent, name, this.#add(sent, name, body, reply.json).number);
    if (route === UPLOAD) {
      const [uploaded = '', code = ''] = String(body).match(FORM_VALUES) ?? [];
      this.#add(sent, uploaded, { sha256: hash('sha256', code) }, reply.json);
    }
    if (route === 'PUT /projects/{name}' || route === 'POST /projects/{name}/rollback')
      for (const [at, each] of body.functions.entries()) {
        const { number } = this.#add(sent, each.name, each, reply.json?.functions?.[at]);
        if (each.version !== undefined) this.#followCopy(sent, each.name, number);
        if (each.alias)
          this.#alias(tenant, `${each.name}@${each.alias}`).write(sent, [[number ?? 'any']], sent.mayOperate);
      }
    if (route === 'PUT /functions/{name}/aliases/{alias}')
      this.#alias(tenant, `${name}@${alias}`).write(sent, [
        [body.version, body.canary?.version ?? body.version],
      ]);
    if (route === 'DELETE /functions/{name}/aliases/{alias}')
      this.#alias(tenant, `${name}@${alias}`).write(sent, [null]);
    if (route === 'DELETE /functions/{name}') this.#deleteFunction(sent, name);
    if (route === 'DELETE /stages/{tenant}')
      for (const each of new Set(
        this.all.flatMap((version) => (version.tenant === name ? version.name : [])),
      ))
        this.#deleteFunction({ ...sent, tenant: name }, each);
    if (route === 'DELETE /tasks/{task_id}' && owner)
      this.#deleteVersion(sent, owner.tenant, owner.name, name);
  }

  of(tenant: string, name: string): Version[] {
    return this.all.filter((each) => each.tenant === tenant && each.name === name);
  }

  /** What a reference may have meant at some moment of `span`. Null stands for nothing. */
  resolve({ tenant, reference, namedAt, skipsCanary }: Target, span: Span): (Version | null)[] {
    const name = nameIn(reference);
    const qualifier = reference.slice(name.length + 1);
    const newest = this.#newest(tenant, name);
    const follow = (pointer: Pointer): (Version | null)[] => {
      if (pointer === 'latest') return newest.during(span);
      const numbered = this.of(tenant, name).filter(
        ({ number }) => pointer === 'any' || (number ?? pointer) === pointer,
      );
      const existing = numbered.filter(({ exists }) => exists.during(span).includes(true));
      return existing.some(({ exists, number }) => number !== null && !exists.during(span).includes(false))
        ? existing
        : [...existing, null];
    };
    const found = /^\d*$/.test(qualifier)
      ? follow(Number(qualifier) || 'latest')
      : this.#alias(tenant, reference)
          .during(span)
          .flatMap((pointers) => pointers?.slice(0, skipsCanary ? 1 : 2).flatMap(follow) ?? [null]);
    const deletedAt = newest.firstWrite(null, { from: namedAt, until: span.until });
    return found.map((version) => (version && version.sent.span.from < deletedAt ? version : null));
  }

  /** The values that a field may have, each with the version whose request gave it. */
  originsOf(
    version: Version,
    field: Field,
    seen = new Set<Version>(),
  ): { value: string | null; by: Version }[] {
    if (seen.has(version)) return [];
    seen.add(version);
    const { tenant, name, sent, body } = version;
    const given = FIELDS[field](body);
    if (given !== undefined || sent.route === UPLOAD) return [{ value: given ?? null, by: version }];
    const isSecret = field.startsWith('secret');
    const reference = sent.route.endsWith('/rollback') && !isSecret ? `${name}@${body.version}` : name;
    const originsIn = (named: string, visited: Set<Version>) =>
      this.resolve({ tenant, reference: named, namedAt: Infinity }, sent.span).flatMap((basis) =>
        basis ? this.originsOf(basis, field, visited) : { value: null, by: version },
      );
    const before = new Set(seen);
    const kept = originsIn(reference, seen);
    // A rollback to a version without volumes detaches none.
    if (field === 'volumes' && reference !== name)
      return kept.flatMap((origin) => (origin.value === null ? originsIn(name, before) : origin));
    // A deploy drops what a project had declared.
    const isDeploy = body.sha256 !== undefined;
    const mayDrop = isDeploy && !isSecret && kept.some(({ by }) => by.sent.route === 'PUT /projects/{name}');
    return mayDrop ? [...kept, { value: null, by: version }] : kept;
  }

  valuesOf(version: Version, field: Field): (string | null)[] {
    return [...new Set(this.originsOf(version, field).map(({ value }) => value))];
  }

  mayHave = (version: Version | null, field: Field): boolean =>
    version !== null && this.valuesOf(version, field).some((value) => value !== null);

  #add(sent: Sent, name: string, body: Json, answer: Json): Version {
    const { tenant } = sent;
    const { task_id: id = null, version: number = null } = (sent.fate === 'accepted' && answer) || {};
    const version = { tenant, name, id, number, sent, body, exists: new Register(false, this.#restores) };
    this.all.push(version);
    version.exists.write(sent, [true]);
    this.#newest(tenant, name).write(sent, [version]);
    return version;
  }

  /** With a volume, the aliases of the earlier version move to its copy. */
  #followCopy(sent: Sent, name: string, number: number | null): void {
    if (!this.of(sent.tenant, name).some((each) => this.mayHave(each, 'volumes'))) return;
    for (const alias of this.#aliasesOf(sent.tenant, name)) alias.write(sent, [[number ?? 'any']], false);
  }

  #deleteFunction(sent: Sent, name: string): void {
    for (const { exists } of this.of(sent.tenant, name)) exists.write(sent, [false]);
    for (const alias of this.#aliasesOf(sent.tenant, name)) alias.write(sent, [null]);
    this.#newest(sent.tenant, name).write(sent, [null]);
  }

  /** The highest version that remains is then the newest. */
  #deleteVersion(sent: Sent, tenant: string, name: string, id: string): void {
    const versions = this.of(tenant, name);
    for (const each of versions) if ((each.id ?? id) === id) each.exists.write(sent, [false], each.id === id);
    const left = versions.filter((each) => each.id !== id && each.exists.during(sent.span).includes(true));
    const certain = left.filter(({ exists }) => !exists.during(sent.span).includes(false));
    const highest = Math.max(0, ...certain.map(({ number }) => number ?? 0));
    const possible = left.filter(({ number }) => (number ?? highest) >= highest);
    this.#newest(tenant, name).write(sent, certain.length > 0 ? possible : [...possible, null]);
    // An alias that follows the newest version ends with the last one.
    if (certain.length === 0)
      for (const alias of this.#aliasesOf(tenant, name)) alias.write(sent, [null], left.length === 0);
  }

  #newest(tenant: string, name: string): Register<Version | null> {
    return this.newest.getOrInsertComputed(
      `${tenant}/${name}`,
      () => new Register<Version | null>(null, this.#restores),
    );
  }

  #alias(tenant: string, reference: string): Register<readonly Pointer[] | null> {
    return this.aliases.getOrInsertComputed(
      `${tenant}/${reference}`,
      () => new Register<readonly Pointer[] | null>(null, this.#restores),
    );
  }

  #aliasesOf(tenant: string, name: string): Register<readonly Pointer[] | null>[] {
    return [...this.aliases].flatMap(([key, alias]) => (key.startsWith(`${tenant}/${name}@`) ? [alias] : []));
  }
}
