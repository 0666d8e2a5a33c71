/** The values of one step. Pools are small, so that names collide and return, and each has its longest valid member. */
import { hash } from 'node:crypto';
import type { Row } from '../../../../node/cluster/state/snapshot.ts';
import { referenceOf } from '../../../../protocols/schema/alias.ts';
import { labelOfBranch } from '../../../../protocols/schema/stage.ts';
import type { Prng } from '../../simulation/prng.ts';
import { nameIn } from './ledger/sent.ts';
import { fieldsOf, isLive, rowsOf, stringsAt, tenantOfRow } from './rows.ts';

export const TENANTS = ['default', 'red', 'red.sub', 'blue', 'z'.repeat(128)] as const;
/** The stages that steps create, with the branch of each preview. `red.preview` holds what its previews share. */
export const STAGES: Readonly<Record<string, string | undefined>> = {
  'default.staging': undefined,
  'default.preview': undefined,
  'default.preview.cart': 'cart',
  'red.staging': undefined,
  'red.preview': undefined,
  'red.preview.cart': 'cart',
  [`red.preview.${labelOfBranch('Fix/Größe')}`]: 'Fix/Größe',
};
export const ALL_TENANTS = [...TENANTS, ...Object.keys(STAGES)];
/** The tenant that fills its limits, and the one that must not notice. */
export const HOG = 'hog';
export const VICTIM = 'victim';
/** Marks the code that throws while it is loaded. */
export const DOES_NOT_LOAD = '/* does not load */';
export const NIGHTLY = { cron: '0 3 * * *', offsetMs: 3 * 3_600_000, periodMs: 86_400_000 };
export const REPOSITORY = { address: 's3:https://s3.test/backups', password: 'password' };
/** Matches the names that only one tenant uses. Group 1 identifies that tenant. */
export const PRIVATE = /own-([0-9a-f]{6})/g;

const TEXTS = [
  'it is down',
  `${'a long cause, '.repeat(1500)}the end`,
  '😀'.repeat(3000),
  'a "b"\n\u001b[31m<c>\0 \ud800',
];

/** A tenant that is created again under the same name has another mark. */
export const markOf = (tenant: string, generation: number): string =>
  hash('sha256', `${tenant} ${generation}`).slice(0, 6);

/** See `stampIn`. */
export const drawStamp = (random: Prng): string => `cause-${random.between(1e9, 4e9)}`;

export class Draw {
  readonly random: Prng;
  /** The tenant that the step acts for. */
  readonly tenant: string;
  readonly rows: readonly Row[];
  readonly #own: string;

  constructor(random: Prng, tenant: string, mark: string, rows: readonly Row[]) {
    this.random = random;
    this.tenant = tenant;
    this.rows = rows;
    this.#own = `own-${mark}`;
  }

  of = <const T extends readonly unknown[]>(...choices: T): T[number] => this.random.pick(choices);

  /** Includes each of the fields with the given probability. */
  some = (probability: number, fields: object): object =>
    Object.fromEntries(Object.entries(fields).filter(() => this.random.chance(probability)));

  text = (): string => this.of(...TEXTS);

  stamp = (): string => drawStamp(this.random);

  name = (longest = 63): string => this.of('a', 'a', 'b', this.#own, 'n'.repeat(longest));

  /** Mostly picks one of `found`, and prefers the newest. */
  among = (found: readonly string[], otherwise: string): string =>
    found.length > 0 && this.random.chance(0.9) ? this.random.pick(found.slice(this.of(0, -1))) : otherwise;

  /** Mostly picks a value at `path` from the tenant's rows of this type. */
  existing = (type: Row['type'], path: string, otherwise = this.name()): string =>
    this.among(
      this.rows
        .filter((row) => row.type === type && (tenantOfRow(row) ?? this.tenant) === this.tenant)
        .flatMap((row) => stringsAt(row, path)),
      otherwise,
    );

  /** Ids may be those of any tenant. */
  id = (type: Row['type'], path: string): string =>
    this.random.chance(0.8)
      ? this.existing(type, path, '0'.repeat(16))
      : this.among(
          rowsOf(this.rows, type).flatMap((row) => stringsAt(row, path)),
          '0'.repeat(16),
        );

  newFunction = (): string => (this.random.chance(0.1) ? this.of('f'.repeat(255), 'Größe 😀') : this.name());
  /** Prefers a function that other objects name, because features meet there. */
  function = (): string => {
    const own = this.rows.filter((row) => tenantOfRow(row) === this.tenant);
    const names = rowsOf(own, 'task').map(({ task }) => task.name);
    const named = own
      .filter((row) => isLive(row))
      .flatMap((row) => [...fieldsOf(row)])
      .flatMap(([key, value]) => (key === 'functionName' ? nameIn(String(value)) : []))
      .filter((name) => names.includes(name));
    return this.among(named.length > 0 && this.random.chance(0.5) ? named : names, this.name());
  };
  server = (): string => {
    const own = rowsOf(this.rows, 'task').filter((row) => tenantOfRow(row) === this.tenant);
    return this.among(
      own.flatMap(({ task }) => (task.settings?.serve ? task.name : [])),
      this.function(),
    );
  };
  /** Mostly the number of a version that exists. */
  version = (name: string): number => {
    const own = rowsOf(this.rows, 'task').filter(
      (row) => tenantOfRow(row) === this.tenant && row.task.name === name,
    );
    return this.random.between(1, own.length + (own.length === 0 || this.random.chance(0.1) ? 1 : 0));
  };
  alias = (): string => this.of('live', 'live', 'A'.repeat(128));
  aliased = (): string => {
    const own = rowsOf(this.rows, 'alias').filter(({ alias }) => alias.tenant === this.tenant);
    return this.among(
      own.map(({ alias }) => referenceOf(alias)),
      `${this.function()}@1`,
    );
  };
  reference = (): string => {
    const name = this.function();
    return this.of(name, name, `${name}@${this.version(name)}`, this.aliased(), this.aliased());
  };
  anyTenant = (): string =>
    this.among(
      rowsOf(this.rows, 'tenant').map(({ tenant }) => tenant.name),
      this.of(...TENANTS),
    );
  stage = (): string =>
    this.among(
      rowsOf(this.rows, 'tenant').flatMap(({ tenant }) => (tenant.stage ? tenant.name : [])),
      this.of(...Object.keys(STAGES)),
    );
  storedSecret = (): string => `stored secret of ${this.#own} ${this.random.between(0, 1000)}`;
  domain = (): string =>
    `${this.of('www', 'www', this.#own, `${'d'.repeat(63)}.`.repeat(3).slice(0, -1))}.example.org`;
  url = (): string => `https://hooks.test/${this.of(this.#own, 'u'.repeat(2000))}`;
  event = (): object => {
    const cause = this.stamp();
    const fail = this.text().slice(0, 5000);
    return this.of(
      { cause },
      { cause },
      { cause, fail },
      { cause, sleepMs: 3000 },
      { write: `${this.#own} ${cause}` },
    );
  };
  command = (): string[] => ['node', 'main.js', this.stamp()];

  /** What runs as a handler, a server, a worker or a command. It reveals its secret variable. */
  code(): string {
    const failure = `throw new Error(${JSON.stringify(`${this.#own}: ${this.text()}`)});`;
    const flaw = this.random.chance(0.25) ? this.of('throws', 'exits', 'does not load') : null;
    return `// ${this.of(1, 2)}
      ${flaw === 'does not load' ? DOES_NOT_LOAD + failure : ''}
      exports.handler = async (event) => {
        ${flaw === 'throws' ? failure : flaw === 'exits' ? 'process.exit(3);' : ''}
        if (event?.fail) throw new Error(event.fail);
        if (event?.target?.startsWith('/fail')) return { status: 500, body: '' };
        if (event?.write) try { require('node:fs').writeFileSync('/data/note', event.write); } catch {}
        if (event?.sleepMs) await new Promise((resolve) => setTimeout(resolve, event.sleepMs));
        return { body: process.env.KEY ?? '' };
      };`;
  }

  /** The settings of a function, grouped by the feature that they belong to. */
  settings(): Readonly<Record<string, object>> {
    const { of, some } = this;
    const other = this.anyTenant();
    const queue = `https://sqs.eu-west-1.amazonaws.com/123456789012/${this.#own}`;
    const destination = () => of(this.function(), this.reference(), queue);
    // Most secrets differ, so that one of another version is noticed.
    const secret = () => `${this.#own} ${this.random.between(0, 20)}`;
    const workers = { processes: { jobs: 'node main.js' }, scale: { jobs: 1 } };
    return {
      functions: some(0.2, {
        url: of('public', 'token'),
        environment: { NOTE: of(secret(), 'e'.repeat(8192)) },
        max_running: of(1, 5),
        min_instances: 1,
        idle_timeout_seconds: of(0, 2),
        release: 'node main.js',
      }),
      secrets: some(0.6, {
        secret_environment: { KEY: `secret of ${secret()}` },
        secrets: { file: btoa(secret()) },
      }),
      stages: some(0.6, { use_secrets: ['STORED'] }),
      tenants: some(0.5, { callers: [`${other}/${of('a', '*')}`], calls: [`${other}/a`] }),
      volumes: some(0.7, { volumes: [`${this.name()}:/data:16M`, ...of([], [], ['second:/more:16M'])] }),
      'failed-events': some(0.6, {
        on_failure: destination(),
        on_success: destination(),
        event_retries: 0,
        environment: { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'key' },
      }),
      domains: some(0.7, { url: 'public' }),
      servers: this.random.chance(0.4)
        ? {
            serve: 'node main.js',
            url: 'public',
            ...of({}, workers, workers),
          }
        : {},
    };
  }
}
