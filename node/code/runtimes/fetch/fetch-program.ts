/** Serves Fetch handlers on $PORT. FSCHED_FETCH has its `FetchSetup` as JSON. Its parent is the bridge of ../http/. */

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { FetchSetup } from '../http/runtime.ts';
import { importModule } from '../javascript/load-handler.ts';
import { loadApplication } from './application.ts';
import { Background } from './background.ts';
import { defineGlobals } from './globals.ts';
import { createFetchServer } from './listener.ts';

/** It must match ../http/main.c. */
const WORK_SIGNAL = 40;

/** Returns the variables of the project's configuration, under the function's own variables and secrets. */
function environmentOf({ plan, variables }: FetchSetup): Record<string, unknown> {
  const secrets = process.env.FSCHED_SECRETS_DIR;
  const configured = plan.variables.filter(({ name }) => !variables.includes(name));
  for (const { name, value } of configured) {
    const parsed = JSON.parse(value);
    process.env[name] = typeof parsed === 'string' ? parsed : value;
  }
  return Object.fromEntries([
    ...configured.map(({ name, value }) => [name, JSON.parse(value)]),
    ...variables.map((name) => [name, process.env[name]]),
    ...(secrets ? readdirSync(secrets).map((name) => [name, readFileSync(join(secrets, name), 'utf8')]) : []),
  ]);
}

async function main(): Promise<void> {
  const { FSCHED_FETCH: json = '', FSCHED_CODE_DIR: root = '', PORT: port } = process.env;
  const setup: FetchSetup = JSON.parse(json);
  delete process.env.FSCHED_FETCH;
  const { plan, timeLimitMs } = setup;
  const bridge = process.ppid;
  const background = new Background({
    limitMs: timeLimitMs,
    onChange: () => process.kill(bridge, WORK_SIGNAL),
  });
  const host = { platform: plan.platform, env: environmentOf(setup), waitUntil: background.waitUntil };
  const missing = plan.required.filter((name) => !Object.hasOwn(host.env, name));
  if (missing.length > 0) throw `the Worker requires ${missing.join(', ')}: pass each with --secret-env`;
  defineGlobals(host);
  const standard = { Response };
  // Hono's adapter for Node installs a class that reads its headers and its body only when they are sent.
  const listener = await loadApplication(root, plan, host, (file) =>
    importModule(join(root, file)).finally(() => Object.assign(globalThis, standard)),
  );
  // One request's forgotten promise must not end the others.
  process.on('unhandledRejection', (error) => console.error(error));
  const server = createFetchServer(listener).listen(Number(port), '127.0.0.1');
  process.on('SIGTERM', () => server.close(() => background.finished().then(() => process.exit())));
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
