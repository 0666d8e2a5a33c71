import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import type { Command } from 'commander';
import { packTar } from 'modern-tar';
import { searchPathOf } from '../../node/base/os/search-path.ts';
import type { Environment, NodeConfig } from '../../node/daemon/config/config.ts';
import { nodeIn } from '../../node/daemon/doctor/listeners.ts';
import { CliError, EXIT, messageOf } from '../exit-codes.ts';
import { formatBytes, plural } from '../format.ts';
import { localNodeConfig } from '../local-node.ts';
import { show, showProgress } from '../output.ts';
import { Redactor } from '../support/redactor.ts';
import { startedAs } from '../support/running-node.ts';
import { type Sections, sectionsOf } from '../support/sections.ts';
import { type NodeFlags, withNodeOptions } from './start.ts';

const MORE = `
Works without a master, and while the node is down. The options of a running
node are detected, so --data-dir is enough; the packaged node needs no options.
Tokens, keys and passwords are redacted. Programs, parameters and outputs are
not included, but names and addresses are. Review the archive before you share
it: tar -xzf FILE.`;

export function registerSupportBundle(program: Command, environment: Environment): void {
  withNodeOptions(program.command('support-bundle [file]'))
    .description("collect a node's diagnostics into one archive")
    .addHelpText('after', MORE)
    .option('--json', 'print JSON')
    .action((file: string | undefined, flags: Flags) => bundle(file, flags, environment));
}

type Flags = NodeFlags & { readonly json?: never };

async function bundle(given: string | undefined, { json, ...flags }: Flags, environment: Environment) {
  const asked = await localNodeConfig(flags, environment);
  const pid = await nodeIn(asked.dataDir);
  const started = pid === null ? null : await startedAs(pid).catch(() => null);
  const config = started?.config ?? asked;
  const own = [environment.FSCHED_API_TOKEN ?? '', ...(started?.secrets ?? [])];
  const redactor = await Redactor.of(secretFilesOf(config), own);
  const done = showProgress(() => 'gathering');
  const { texts, missing } = await gather(
    await sectionsOf({ config, pid, searchPath: searchPathOf(environment) }),
  ).finally(done);
  const about = { node: config.name, runs: pid !== null, missing };
  const files = { 'about.json': `${JSON.stringify(about, null, 2)}\n`, ...texts };
  const archive = await pack(files, (text) => redactor.redact(text));
  const file = given ?? `fsched-support-${new Date().toISOString().replace(/\D/g, '').slice(0, 14)}.tar.gz`;
  await writeFile(file, archive, { mode: 0o600, flag: 'wx' }).catch((cause: unknown) => {
    throw CliError.because(EXIT.FAILED, 'cannot write the archive', cause);
  });
  show({ json }, { file, size: archive.length, files: Object.keys(files), missing }, () => [
    `wrote ${file} (${formatBytes(archive.length)}): ${plural(Object.keys(files).length, 'file')}, with this node's secrets redacted`,
    ...Object.entries(missing).map(([name, why]) => `skipped ${name}: ${why}`),
  ]);
}

/** The contents of these files are secret, and are redacted wherever they appear. */
const secretFilesOf = ({ dataDir, tokenFile, apiTokenFile, tlsKey }: NodeConfig): readonly string[] => [
  ...['peer-key', 'cluster-key', 'cluster-key.saved', 'join-token', 'api-token'].map((name) =>
    join(dataDir, name),
  ),
  ...[tokenFile, apiTokenFile, tlsKey].filter((file) => file !== null),
];

async function gather(sections: Sections) {
  const texts: Record<string, string> = {};
  const missing: Record<string, string> = {};
  const parts = Object.entries(sections).map(async ([name, tell]) => {
    try {
      texts[name] = await tell();
    } catch (error) {
      missing[name] = messageOf(error);
    }
  });
  await Promise.all(parts);
  return { texts, missing };
}

async function pack(
  files: Readonly<Record<string, string>>,
  redact: (text: string) => string,
): Promise<Buffer> {
  const entries = Object.entries(files).map(([name, text]) => {
    const body = Buffer.from(redact(text));
    return { header: { name: `fsched-support/${name}`, size: body.length, mode: 0o600 }, body };
  });
  return promisify(gzip)(await packTar(entries));
}
