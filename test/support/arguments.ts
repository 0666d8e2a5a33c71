/** Reads the command line of a development tool. */
import { type ParseArgsOptionsConfig, parseArgs } from 'node:util';
import { messageOf } from '../../protocols/schema/outcome.ts';

export function refuse(message: string): never {
  console.error(message);
  return process.exit(2);
}

export function readArguments<const Options extends ParseArgsOptionsConfig>(usage: string, options: Options) {
  try {
    return parseArgs({ allowPositionals: true, options });
  } catch (error) {
    return refuse(`${messageOf(error).split('. ')[0]}\nusage: ${usage}`);
  }
}
