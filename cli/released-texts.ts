/**
 * Reads the messages for which released nodes send no code. The command line works with those nodes, and released
 * command lines match the same words, so later nodes must keep them. A new case gets a field in the response instead.
 */
// biome-ignore-all lint/plugin: The node may run an earlier release, which sends only the text.
import { NO_CALLS } from '../protocols/schema/callers.ts';
import { NORMAL_FOR_API } from '../protocols/schema/candidates.ts';
import { messageOf } from '../protocols/schema/outcome.ts';
import { ApiFailure } from './api-client.ts';
import type { CliError } from './exit-codes.ts';

export const refusesCalls = (error: unknown): error is ApiFailure =>
  error instanceof ApiFailure && error.message.includes(NO_CALLS);

/** Returns the index of the array's item that was refused, and the rest of the message. */
export function refusedItem({ message }: CliError): { readonly index: number; readonly rest: string } | null {
  const [, index, rest = ''] = /^item (\d+)(.*)/s.exec(message) ?? [];
  return index === undefined ? null : { index: Number(index), rest };
}

/** Returns the platform that the nodes need, if an image was refused because it has another. */
export const neededPlatform = (error: unknown): string | undefined =>
  /build it with --platform (linux\/\w+)$/m.exec(messageOf(error))?.[1];

/** Whether the report of a server's first request is no warning. */
export const isNormalForApi = (report: string): boolean => report.endsWith(NORMAL_FOR_API);
