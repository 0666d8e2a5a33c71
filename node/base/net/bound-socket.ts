/** A TCP socket that has its address, but on which this process does not accept. Other processes can listen on it. */
import { lookup } from 'node:dns/promises';
import net, { type AddressInfo } from 'node:net';
import { getSystemErrorMap } from 'node:util';

interface Handle {
  getsockname(address: object): number;
  close(): void;
}

/** Node does not document this function, which node:cluster uses for the same purpose. It returns an errno on failure. */
const { _createServerHandle } = net as typeof net & {
  _createServerHandle(address: string, port: number, family: number): Handle | number;
};

export interface BoundSocket extends Disposable {
  /** For `Server.listen` and `ChildProcess.send`. */
  readonly handle: object;
  readonly address: AddressInfo;
}

/** @throws an error with the system's `code` */
export async function bindSocket(host: string, port: number): Promise<BoundSocket> {
  const found = await lookup(host);
  const handle = _createServerHandle(found.address, port, found.family);
  const address = { address: '', family: '', port: 0 };
  // An address that is in use is reported only when the socket is first used.
  const errno = typeof handle === 'number' ? handle : handle.getsockname(address);
  if (typeof handle !== 'number') {
    if (errno === 0) return { handle, address, [Symbol.dispose]: () => handle.close() };
    handle.close();
  }
  const [code, message] = getSystemErrorMap().get(errno) ?? ['UNKNOWN', 'unknown error'];
  throw Object.assign(new Error(`${code}: ${message}`), { code });
}
