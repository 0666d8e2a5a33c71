/** Gives each tenant of a `NetworkMatrix` a web application with its own PostgreSQL and Redis. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import type { FunctionUser } from './function-user.ts';
import { RULES } from './network-matrix.ts';
import { Postgres, WITHOUT_POSTGRES } from './postgres.ts';
import { startRedis, WITHOUT_REDIS } from './redis.ts';

export const WITHOUT_DATABASES =
  WITHOUT_POSTGRES ||
  WITHOUT_REDIS ||
  (spawnSync('/usr/bin/python3', ['-c', 'import psycopg2, redis']).status !== 0 &&
    'python3-psycopg2 and python3-redis are not installed');

/** Keeps its own connections open. A request with URLs tries those instead. */
const APPLICATION = `import json, os, psycopg2, redis
from http.server import BaseHTTPRequestHandler, HTTPServer
database = psycopg2.connect(os.environ["DATABASE_URL"])
cache = redis.from_url(os.environ["REDIS_URL"])
def sign():
    with database, database.cursor() as cursor:
        cursor.execute("insert into entries default values returning id")
        return {"entry": cursor.fetchone()[0], "visits": cache.incr("visits")}
def attempt(connect):
    try: return connect() and "reached"
    except Exception as error: return "refused" if "Connection refused" in str(error) else str(error)
def visit(postgres, cache):
    return {"postgres": attempt(lambda: psycopg2.connect(postgres)), "cache": attempt(redis.from_url(cache).ping)}
class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        urls = json.loads(self.rfile.read(int(self.headers["content-length"])))
        body = json.dumps(visit(**urls) if urls else sign())
        self.send_response(200)
        self.end_headers()
        self.wfile.write(body.encode())
HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
`;
const MIGRATION = `import os, psycopg2
with psycopg2.connect(os.environ["DATABASE_URL"]) as database:
    database.cursor().execute("create table if not exists entries (id serial)")
`;

type Tenant = keyof typeof RULES;
type Services = { readonly postgres: Postgres; readonly cache: Awaited<ReturnType<typeof startRedis>> };
export const TENANTS = Object.keys(RULES) as Tenant[];

const startServices = async (): Promise<Services> => ({
  postgres: await Postgres.start(),
  cache: await startRedis(),
});

export class Guestbooks implements AsyncDisposable {
  readonly #user: FunctionUser;
  readonly #services: Record<Tenant, Services>;

  constructor(user: FunctionUser, services: Record<Tenant, Services>) {
    this.#user = user;
    this.#services = services;
  }

  static async open(user: FunctionUser): Promise<Guestbooks> {
    user.write({
      'guestbook/server.py': APPLICATION,
      'guestbook/migrate.py': MIGRATION,
      'guestbook/Procfile': 'web: /usr/bin/python3 server.py\nrelease: /usr/bin/python3 migrate.py\n',
    });
    return new Guestbooks(user, { acme: await startServices(), beta: await startServices() });
  }

  async deploy(tenant: Tenant): Promise<void> {
    const { postgres, cache } = this.#services[tenant];
    const variables = ['--env', `DATABASE_URL=${postgres.url}`, '--env', `REDIS_URL=${cache.url}`];
    await this.#user.ok('deploy', 'guestbook', '--tenant', tenant, '--network', ...variables);
  }

  /** Sets the rules of the matrix, and allows the tenant's own services. */
  async setRules(tenant: Tenant): Promise<void> {
    const hosts = Object.values(this.#services[tenant]).map(({ url }) => new URL(url).host);
    await this.#user.ok('tenants', 'set', tenant, '--network', [RULES[tenant], ...hosts].join());
  }

  /** Asserts that the application writes to its own services, and with rules cannot reach those of the other tenant. */
  async check(tenant: Tenant, { hasRules = true } = {}): Promise<void> {
    const own = this.#services[tenant];
    const other = this.#services[tenant === 'acme' ? 'beta' : 'acme'];
    const post = async (body: object) =>
      (await this.#user.node.post('/functions/guestbook/invoke', body, { 'fsched-tenant': tenant })).json;
    assert.deepEqual(await post({}), {
      entry: Number(await own.postgres.query('select max(id) from entries')),
      visits: Number(await own.cache.ask('get', 'visits')),
    });
    const outcome = hasRules ? 'refused' : 'reached';
    assert.deepEqual(await post({ postgres: other.postgres.url, cache: other.cache.url }), {
      postgres: outcome,
      cache: outcome,
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const services = Object.values(this.#services).flatMap((each) => Object.values(each));
    await Promise.all(services.map((each) => each[Symbol.asyncDispose]()));
  }
}
