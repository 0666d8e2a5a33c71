/** Delivers a finished run's return value and output files to the user. */
import { Option } from 'commander';
import type { Result } from '../client/index.ts';
import { printableJson } from '../protocols/schema/text.ts';
import type { ApiClient } from './api-client.ts';
import { downloadFiles } from './download.ts';
import { plural } from './format.ts';
import { note } from './output.ts';

export interface DeliveryFlags {
  readonly json?: boolean;
  readonly outputDir?: string;
}

export const outputDirOption = (): Option =>
  new Option('--output-dir <dir>', 'download the output files into this directory');

export async function deliverProducts(
  client: ApiClient,
  result: Result,
  { json, outputDir }: DeliveryFlags,
  logs: NodeJS.WriteStream = process.stdout,
): Promise<void> {
  const { id, value, files = [] } = result;
  if (value !== undefined && !json) {
    // `value` was parsed from JSON, which rounds integers above 2^53, so fetch and print the stored text instead.
    const text = await client.text('/runs/{run_id}/value', { path: { run_id: id } });
    // Truncated logs end in the middle of a line.
    if (result.stdout !== '' && !result.stdout.endsWith('\n')) logs.write('\n');
    process.stdout.write(`${process.stdout.isTTY ? printableJson(text) : text}\n`);
  }
  if (outputDir !== undefined) {
    if (result.files === undefined) note('the run declared no output files: name them with --output');
    await downloadFiles(client, id, files, outputDir);
  } else if (files.length > 0 && !json) {
    note(`${plural(files.length, 'output file')}; download with "fsched files get ${id}"`);
  }
}
