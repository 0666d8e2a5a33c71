/** The machine's network interfaces. Listing them opens a socket, and so throws while no descriptor is free. */
import os from 'node:os';
import { orNull } from '../lib/or-null.ts';

const list = os.networkInterfaces;
let last: ReturnType<typeof list> | null = null;

/** Returns the current interfaces, or else those that were listed last. @throws if they could never be listed */
export function listInterfaces(): ReturnType<typeof list> {
  try {
    last = list();
  } catch (error) {
    if (last === null) throw error;
  }
  return last;
}

/** The addresses of all interfaces. Never throws. */
export const listAddresses = (): string[] =>
  Object.values(orNull(listInterfaces) ?? {}).flatMap((each = []) => each.map(({ address }) => address));

/**
 * Makes libraries use `listInterfaces`. libp2p and mDNS list the interfaces in timers of their own, where an exception
 * would end the process, and have no option that prevents it.
 */
export function shareInterfaces(): void {
  os.networkInterfaces = listInterfaces;
}
