import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import type { Command } from 'commander';
import { packTar } from 'modern-tar';
import type { Environment, NodeConfig } from '../../node/config/config.ts';
import { nodeIn } from '../../node/doctor/listeners.ts';
import { searchPathOf } from '../../node/os/search-path.ts';
import { CliError, EXIT, messageOf } from '../exit-codes.ts';
import { formatBytes, plural } from '../format.ts';
import { localNodeConfig } from '../local-node.ts';
import { show, showProgress } from '../output.ts';
import { Redactor } from '../support/redactor.ts';
import { startedAs } from '../support/running-node.ts';
import { type Sections, sectionsOf } from '../support/sections.ts';
import { type NodeFlags, withNodeOptions } from './start.ts';

const MORE = `
For whoever helps. Works with or without a master, and while the node is down;
of a node that runs it finds out by itself with which options it was started, so
that --data-dir is enough. Tokens, keys and passwords are taken out, and neither
programs nor parameters nor outputs are in it; names and addresses are. Look into
it before you send it: tar -xzf FILE. The packaged node needs no options.`;

export function registerSupportBundle(program: Command, environment: Environment): void {
  withNodeOptions(program.command('support-bundle [file]'))
    .description('one archive of what helps to find out what is wrong with a node')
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
    throw CliError.because(EXIT.FAILED, 'the archive is not written', cause);
  });
  show({ json }, { file, size: archive.length, files: Object.keys(files), missing }, () => [
    `${file} has ${formatBytes(archive.length)}: ${plural(Object.keys(files).length, 'file')}, without the secrets of this node`,
    ...Object.entries(missing).map(([name, why]) => `without ${name}: ${why}`),
  ]);
}

/** What lies there is known to be secret, wherever else it is written. */
const secretFilesOf = ({ dataDir, tokenFile, apiTokenFile, tlsKey }: NodeConfig): readonly string[] => [
  ...['peer-key', 'cluster-key', 'join-token', 'api-token'].map((name) => join(dataDir, name)),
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
