/**
 * Takes back TLS connections from gateways. A TLS session cannot leave its process, so the gateway relays the
 * decrypted bytes through a Unix socket, and sends the connection's id first.
 */
import { once } from 'node:events';
import { chmodSync, closeSync, openSync, rmSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';

const ID_BYTES = 32;

export interface Tunnels {
  readonly path: string;
  close(): void;
}

/** Listens for tunnels from gateways. `onTunnel` must return false if no connection has the given id. */
export async function openTunnels(
  directory: string,
  onTunnel: (id: string, tunnel: Socket) => boolean,
): Promise<Tunnels> {
  // Go through /proc, because the path of a Unix socket is limited to 107 bytes and the data directory may be longer.
  const fd = openSync(directory, 'r');
  const path = `/proc/${process.pid}/fd/${fd}/gateway.sock`;
  const server = createServer((tunnel) => {
    const readId = (): void => {
      const id: Buffer | null = tunnel.read(ID_BYTES);
      if (id === null) return;
      tunnel.off('readable', readId);
      if (!onTunnel(id.toString('latin1'), tunnel)) tunnel.destroy();
    };
    tunnel.on('error', () => undefined).on('readable', readId);
  });
  rmSync(path, { force: true });
  await once(server.listen(path), 'listening');
  chmodSync(path, 0o600);
  return {
    path,
    close(): void {
      server.close();
      closeSync(fd);
    },
  };
}
