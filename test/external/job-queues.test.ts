/** Celery and BullMQ on three nodes, through a deploy and a killed node. This installs from the machine's registries. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TestCluster } from '../support/daemon-process.ts';
import { eventually } from '../support/eventually.ts';
import { FunctionUser } from '../support/function-user.ts';
import { Postgres, WITHOUT_POSTGRES } from '../support/postgres.ts';
import { startRedis, WITHOUT_REDIS } from '../support/redis.ts';

/** The jobs that are queued before the second deploy, and in all. That deploy waits while the workers are replaced. */
const EARLY_JOBS = 200;
const JOBS = 260;

/** Each project has a route that queues the posted jobs, and a worker that records each start and end in PostgreSQL. */
const PROJECTS = {
  celery: {
    'requirements.txt': 'Django\ncelery[redis]\ngunicorn\npsycopg[binary]\ndj-database-url',
    Procfile: `web: gunicorn --bind 127.0.0.1:$PORT shop.wsgi
worker: celery -A shop.tasks worker --concurrency 2 --without-mingle
release: python manage.py migrate`,
    'manage.py':
      'import sys, shop\nfrom django.core.management import execute_from_command_line as run\nrun(sys.argv)',
    'shop/__init__.py': 'import os\nos.environ["DJANGO_SETTINGS_MODULE"] = "shop.settings"',
    'shop/settings.py': `import dj_database_url
SECRET_KEY, ALLOWED_HOSTS, ROOT_URLCONF = "k", ["*"], "shop.urls"
INSTALLED_APPS = ["django.contrib.contenttypes"]
DATABASES = {"default": dj_database_url.config()}`,
    'shop/wsgi.py': 'from django.core.wsgi import get_wsgi_application\napplication = get_wsgi_application()',
    'shop/urls.py': `import json
from django.http import JsonResponse
from django.urls import path
from .tasks import job
urlpatterns = [path("", lambda request: JsonResponse({"queued": len([job.delay(n) for n in json.loads(request.body or "[]")])})),
               path("up", lambda request: JsonResponse({}))]`,
    'shop/tasks.py': `import os, time
from celery import Celery
from django.db import connection
app = Celery(broker=os.environ["REDIS_URL"])
app.conf.update(task_acks_late=True, task_reject_on_worker_lost=True, broker_transport_options={"visibility_timeout": 20})
def record(n, step):
    with connection.cursor() as cursor:
        cursor.execute("insert into jobs values (%s, %s, %s)", [n, step, os.environ["K_REVISION"]])
@app.task
def job(n):
    record(n, "start")
    time.sleep(1)
    record(n, "end")`,
  },
  bullmq: {
    'package.json': '{"type": "module", "dependencies": {"bullmq": "5", "pg": "8"}}',
    Procfile: 'web: node web.js\nworker: node worker.js',
    'web.js': `import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { Queue } from 'bullmq';
const queue = new Queue('jobs', { connection: { url: process.env.REDIS_URL } });
createServer(async (request, response) => {
  const jobs = JSON.parse((await text(request)) || '[]').map((n) => ({ name: 'job', data: { n } }));
  response.end(JSON.stringify({ queued: (await queue.addBulk(jobs)).length }));
}).listen(process.env.PORT, '127.0.0.1');`,
    'worker.js': `import { setTimeout } from 'node:timers/promises';
import { Worker } from 'bullmq';
import pg from 'pg';
const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
const record = (n, step) => pool.query('insert into jobs values ($1, $2, $3)', [n, step, process.env.K_REVISION]);
const worker = new Worker('jobs', async ({ data: { n } }) => {
  await record(n, 'start');
  await setTimeout(1000);
  await record(n, 'end');
}, { connection: { url: process.env.REDIS_URL }, concurrency: 2 });
process.on('SIGTERM', () => worker.close().then(() => process.exit(0)));`,
  },
};

for (const [name, files] of Object.entries(PROJECTS))
  test(`${name} finishes all jobs`, { skip: WITHOUT_POSTGRES || WITHOUT_REDIS }, async (t) => {
    await using postgres = await Postgres.start();
    await using redis = await startRedis();
    await using cluster = await TestCluster.of(3, ['--allow-network']);
    await cluster.untilVoters(3);
    using user = new FunctionUser(await cluster.follower());
    await postgres.query('create table jobs (n int, step text, revision text)');
    const count = async (what: string, where: string) =>
      Number(await postgres.query(`select count(${what}) from jobs where ${where}`));
    const ended = (version: number) => count('*', `step = 'end' and revision = 'shop-${version}'`);
    user.write(Object.fromEntries(Object.entries(files).map(([path, text]) => [`shop/${path}`, text])));
    user.write({ 'database-url': postgres.url });
    const flags = [
      '--network',
      '--secret-env',
      'DATABASE_URL=database-url',
      '--env',
      `REDIS_URL=${redis.url}`,
    ];
    const deploy = () => user.ok('deploy', 'shop', '--scale', 'worker=3', '--health-path', '/up', ...flags);
    const numbers = Array.from({ length: JOBS }, (_, n) => n);
    const queue = async (jobs: number[]) =>
      assert.deepEqual(JSON.parse(await user.ok('invoke', 'shop', JSON.stringify(jobs))), {
        queued: jobs.length,
      });
    await deploy();
    await queue(numbers.slice(0, EARLY_JOBS));
    await eventually('the first jobs', async () => (await ended(1)) >= 10);

    user.write({ 'shop/changed': '' });
    await deploy();
    await queue(numbers.slice(EARLY_JOBS));
    await eventually('jobs on the new version', async () => (await ended(2)) >= 10);
    await (await cluster.master()).kill('SIGKILL');
    assert.ok((await count('distinct n', "step = 'end'")) < JOBS, 'the jobs ended before the node did');
    await eventually('all jobs', async () => (await count('distinct n', "step = 'end'")) === JOBS);

    assert.equal(
      await count('*', "step = 'start' and revision = 'shop-1'"),
      await ended(1),
      'the deploy interrupted a job',
    );
    const { instances } = await user.json('instances');
    assert.equal(
      instances.filter((each: { process_type?: string }) => each.process_type === 'worker').length,
      3,
    );
    t.diagnostic(`${(await count('*', "step = 'start'")) - JOBS} jobs started twice`);
  });
