/** Ordinary Dockerfiles, from `fsched deploy` to a visitor's page. This downloads packages of Debian, npm and PyPI. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { ImageStorage, nodeImage, pythonImage, whyNoImage } from '../support/base-images.ts';
import { TestCluster } from '../support/daemon-process.ts';
import { FunctionUser } from '../support/function-user.ts';
import { requestUrl } from '../support/lambda/url-request.ts';

/**
 * The source code would start without the Dockerfile, but would then lack the page and the variable. The command needs
 * the base image's entry point, which runs scripts with Node.
 */
const EXPRESS = {
  'shop/Dockerfile': `FROM node:20-slim AS build
WORKDIR /app
COPY package*.json ./
RUN npm ci --omit=dev
COPY . .
RUN mkdir public && echo '<h1>Shop</h1>' > public/index.html

FROM node:20-slim
ENV CURRENCY=EUR
WORKDIR /app
COPY --from=build --chown=node:node /app .
USER node
EXPOSE 3000
CMD ["server.js"]
`,
  'shop/.dockerignore': 'node_modules\npublic\n',
  'shop/public/stale.html': 'The build would fail if it got this directory.',
  'shop/package.json': JSON.stringify({
    name: 'shop',
    scripts: { start: 'node server.js' },
    dependencies: { express: '4.21.2' },
  }),
  'shop/server.js': `const express = require('express');
const app = express();
app.use(express.static('public'));
app.get('/about', (request, response) =>
  response.json({ node: process.execPath, home: process.env.HOME, currency: process.env.CURRENCY }));
app.listen(3000);
`,
};

/** Only the Dockerfile tells how to start this application, whose factory needs an argument. */
const FLASK = {
  'notes/Dockerfile': `FROM python:3.10-slim
ENV PYTHONDONTWRITEBYTECODE=1 PYTHONUNBUFFERED=1
RUN apt-get update && apt-get install -y --no-install-recommends hello && rm -rf /var/lib/apt/lists/* \\
  && useradd --create-home --uid 1001 web
WORKDIR /app
COPY requirements.txt .
ENV PATH=/opt/venv/bin:$PATH
RUN python -m venv /opt/venv && pip install --no-cache-dir -r requirements.txt
COPY . .
USER web
EXPOSE 8000
CMD ["gunicorn", "--bind", "0.0.0.0:8000", "notes.pages:assemble('Notes')"]
`,
  'notes/requirements.txt': 'flask==3.0.3\ngunicorn==23.0.0\n',
  'notes/notes/__init__.py': '',
  'notes/notes/pages.py': `import os, subprocess, sys
from flask import Flask

def assemble(title):
    site = Flask(__name__)

    @site.get("/")
    def index():
        return f"<h1>{title}</h1>"

    @site.get("/about")
    def about():
        greeting = subprocess.check_output(["hello"], text=True)
        return {"python": sys.prefix, "home": os.environ["HOME"], "greeting": greeting}

    return site
`,
};

const node = nodeImage();
const python = pythonImage();
const skip = whyNoImage(node) && whyNoImage(python);

test('ordinary Dockerfiles are built and served', { skip }, async (t) => {
  await using cluster = await TestCluster.of(1, ['--function-urls', '127.0.0.1:0']);
  using user = new FunctionUser(cluster.first);
  const storage = new ImageStorage(join(user.directory, 'storage'));
  Object.defineProperty(cluster.first, 'environment', {
    value: { ...cluster.first.environment, ...storage.variables },
  });

  /** Deploys a directory, and returns what the CLI reported and what a visitor gets. */
  async function publish(name: string, ...flags: string[]) {
    const { exitCode, stdout, stderr } = await user.run('deploy', name, ...flags, '--url', 'public');
    assert.equal(exitCode, 0, stderr + stdout);
    const { function_url: url } = await user.json('task', 'show', name);
    const visit = (path: string) => requestUrl(new URL(path, url).href);
    const about = await visit('/about');
    assert.equal(about.status, 200);
    return { stderr, page: await visit('/'), about };
  }

  await t.test('Express, in two stages, with --dockerfile', { skip: whyNoImage(node) }, async () => {
    await storage.add(node);
    user.write(EXPRESS);
    const cwd = join(user.directory, 'shop');
    await promisify(execFile)('npm', ['install', '--package-lock-only', '--no-audit'], { cwd });
    const { page, about } = await publish('shop', '--dockerfile', 'Dockerfile');
    assert.equal(page.status, 200);
    assert.equal(String(page.bytes), '<h1>Shop</h1>\n');
    assert.equal(about.json().node, '/usr/local/bin/node');
    assert.equal(about.json().currency, 'EUR');
    assert.equal(about.json().home, '/home/node');
  });

  await t.test('Flask, with no evident start, without a flag', { skip: whyNoImage(python) }, async () => {
    await storage.add(python);
    user.write(FLASK);
    const { stderr, page, about } = await publish('notes');
    assert.match(stderr, /using Dockerfile, because the source code has no evident start/);
    assert.equal(page.status, 200);
    assert.equal(String(page.bytes), '<h1>Notes</h1>');
    assert.equal(about.json().python, '/opt/venv');
    assert.equal(about.json().greeting, 'Hello, world!\n');
    assert.equal(about.json().home, '/home/web');
  });
});
