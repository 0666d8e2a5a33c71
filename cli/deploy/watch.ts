/** `deploy --watch`: deploys on every save, follows the logs, and deletes the older versions that it created. */
import { stat } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import type { Deployment } from '../../client/index.ts';
import { printableJson } from '../../protocols/schema/text.ts';
import type { ApiClient } from '../api-client.ts';
import { CliError, EXIT, type ExitCode } from '../exit-codes.ts';
import { printLogEntry } from '../function-logs.ts';
import { note, noteCommands, noteLines, print } from '../output.ts';
import type { DeployFields, DeployOptions } from './deploy-code.ts';
import { noteProbe, offerCommands, withCommands } from './probe-report.ts';
import { isScratch, SourceWatcher } from './source-watcher.ts';
import { deployUpload, discardUpload, type SourceOptions, uploadSource } from './upload-source.ts';

/** Keep the live version and two earlier ones, which may still have calls in progress or be needed for a rollback. */
const KEPT_VERSIONS = 3;
const RETRY_MS = 2_000;
const LOG_POLL_MS = 250;
/** The exit codes of failures after which a retry with the same files may succeed. */
const TRANSIENT: readonly ExitCode[] = [EXIT.UNREACHABLE, EXIT.NO_MASTER, EXIT.TIMED_OUT];

const codeOf = (error: unknown): unknown => (error as { readonly code?: unknown }).code;

/** Whether the user declined the deployment. Unlike a failure that a node reports, this error has no API code. */
const isDeclined = (error: CliError): boolean =>
  error.exitCode === EXIT.FAILED && codeOf(error) === undefined;

/** Whether this failure of the first deployment cannot be fixed by editing the files. */
const isFatal = (error: CliError): boolean =>
  error.exitCode === EXIT.UNREACHABLE || ['UNAUTHORIZED', 'FORBIDDEN'].includes(String(codeOf(error)));

/** Deploys the files once, and prints the result. */
type DeployOnce = (hasDeployed: boolean) => Promise<readonly Deployment[]>;

export async function watchAndDeploy(
  client: ApiClient,
  path: string,
  deploy: DeployOnce,
  { report, json }: Pick<WatchOptions, 'report' | 'json'>,
): Promise<never> {
  await stat(path).catch((cause: unknown) => {
    throw CliError.because(EXIT.USAGE, `cannot watch ${path}`, cause);
  });
  using source = new SourceWatcher(path);
  const watched = new Map<string, { readonly versions: OwnVersions; readonly logs: LogFollower }>();
  for (let isFirst = true; ; isFirst = false) {
    try {
      const all = await deploy(watched.size > 0);
      for (const [name, { logs }] of watched) if (!all.some((each) => each.name === name)) logs.stop();
      for (const deployed of all) {
        const { versions, logs } = watched.getOrInsertComputed(deployed.name, () => ({
          versions: new OwnVersions(client),
          logs: new LogFollower(client, json),
        }));
        logs.follow(deployed);
        await versions.add(deployed);
      }
    } catch (error) {
      if (!(error instanceof CliError) || isDeclined(error) || (isFirst && isFatal(error))) throw error;
      noteLines(error.message);
      noteCommands(error.commands);
      if (TRANSIENT.includes(error.exitCode)) {
        await delay(RETRY_MS);
        continue;
      }
    }
    if (isFirst) report(`watching ${path}; Ctrl-C stops, and leaves the last version live`);
    await source.changed();
  }
}

type WatchOptions = DeployOptions & SourceOptions & { readonly json: boolean };

export function deployerOfFunction(
  client: ApiClient,
  path: string,
  fields: DeployFields,
  options: WatchOptions,
): DeployOnce {
  let { asks } = options;
  const onAgreed = (): void => {
    asks = false;
  };
  return async (hasDeployed) => {
    const report = hasDeployed ? () => {} : options.report;
    const current: DeployFields = { ...fields, ...(hasDeployed && { upgrade: undefined }) };
    let sha256: string | undefined;
    try {
      const uploaded = await uploadSource(client, path, current, {
        dockerfile: options.dockerfile,
        report,
        alsoExcludes: isScratch,
      });
      sha256 = uploaded.body.sha256;
      for (const warning of uploaded.warnings) report(`warning: ${warning}`);
      const { deployed } = await deployUpload(client, uploaded, { ...options, asks, onAgreed });
      if (options.json) process.stdout.write(`${printableJson(JSON.stringify(withCommands(deployed)))}\n`);
      else print([`${deployed.name}@${deployed.version}`]);
      if (!options.json) noteProbe(deployed);
      return [deployed];
    } catch (error) {
      if (error instanceof CliError && !TRANSIENT.includes(error.exitCode))
        await discardUpload(client, sha256);
      throw offerCommands(error);
    }
  };
}

/** The versions that this command has created. It deletes no others. */
class OwnVersions {
  readonly #client: ApiClient;
  #ids: readonly string[] = [];
  #mayDelete = true;

  constructor(client: ApiClient) {
    this.#client = client;
  }

  async add({ task_id: id, created }: Deployment): Promise<void> {
    if (!created || !this.#mayDelete) return;
    const all = [...this.#ids, id];
    const kept: string[] = [];
    for (const old of all.slice(0, -KEPT_VERSIONS)) if (!(await this.#delete(old))) kept.push(old);
    this.#ids = [...kept, ...all.slice(-KEPT_VERSIONS)];
  }

  /**
   * Deletes a version. Returns false if this must be retried later, as when an alias or a run still uses the version.
   */
  async #delete(id: string): Promise<boolean> {
    try {
      await this.#client.delete('/tasks/{task_id}', { path: { task_id: id }, query: {} });
      return true;
    } catch (error) {
      if (codeOf(error) !== 'FORBIDDEN') return codeOf(error) === 'NOT_FOUND';
      this.#mayDelete = false;
      note('warning: every save leaves a version, because deleting one needs a token with the scope operate');
      return true;
    }
  }
}

/**
 * Prints the logs of the first version that this command deployed and of all later ones. It survives node failures.
 */
class LogFollower {
  readonly #client: ApiClient;
  readonly #json: boolean;
  #target: { readonly name: string; readonly version: number; cursor?: string | undefined } | null = null;

  constructor(client: ApiClient, json: boolean) {
    this.#client = client;
    this.#json = json;
  }

  follow({ name, version }: Deployment): void {
    if (this.#target !== null) return;
    this.#target = { name, version };
    void this.#run();
  }

  stop(): void {
    this.#target = null;
  }

  async #run(): Promise<void> {
    for (let target = this.#target; target !== null; target = this.#target) {
      const { name, version, cursor } = target;
      const log = await this.#client
        .get('/functions/{name}/logs', { path: { name }, query: { cursor } })
        .catch(() => null);
      target.cursor = log?.cursor ?? cursor;
      for (const entry of log?.entries ?? []) if (entry.version >= version) printLogEntry(entry, this.#json);
      await delay(log === null ? RETRY_MS : LOG_POLL_MS, undefined, { ref: false });
    }
  }
}
