/**
 * Applies a permit to every TCP connection of this thread. Kafka's brokers name further brokers, and its client has no
 * hook for connecting, so the permit follows the asynchronous context. A connection outside any context is refused.
 * Each thread has its own `Socket` class, so the daemon's other threads are not affected.
 */

import { AsyncLocalStorage } from 'node:async_hooks';
import { type LookupFunction, Socket } from 'node:net';
import type { HostPort } from '../../base/net/addresses.ts';
import { reasonOf } from '../../base/net/broker.ts';
import { judgeBy, type Permit } from '../../base/net/permit.ts';
import { lookupFor } from '../../base/net/permitted-lookup.ts';
import type { Confinement } from './types.ts';

interface Scope {
  permit: Permit;
  readonly sockets: Map<Socket, HostPort>;
}

export interface SocketGuard {
  confine(permit: Permit): Confinement;
  /** The only function through which this thread can still connect to a Unix socket. */
  dialLocal(path: string): Socket;
}

export function guardSockets(): SocketGuard {
  const { connect } = Socket.prototype;
  const scopes = new AsyncLocalStorage<Scope>();
  Socket.prototype.connect = function (this: Socket, ...args: unknown[]): Socket {
    // `net.connect` passes its arguments as one array.
    const options = Object(Array.isArray(args[0]) ? args[0][0] : args[0]);
    const { host = 'localhost', path, port } = options;
    if (port === undefined || path) return this.destroy(new Error('only TCP connections are permitted'));
    const scope = scopes.getStore();
    if (scope === undefined) return this.destroy(new Error('a connection was opened for no tenant'));
    const endpoint = { host, port: Number(port) };
    scope.sockets.set(this, endpoint);
    this.once('close', () => scope.sockets.delete(this));
    try {
      options.lookup = lookupFor(endpoint, judgeBy(scope.permit));
    } catch (refusal) {
      // An IP address would bypass `lookup`, and a forbidden one must fail like any other connection.
      const lookup: LookupFunction = (_host, _options, done) => done(refusal as Error, '');
      Object.assign(options, { host: 'forbidden.invalid', lookup });
    }
    return Reflect.apply(connect, this, args);
  };
  return {
    confine(permit) {
      const scope: Scope = { permit, sockets: new Map() };
      return {
        run: (work) => scopes.run(scope, work),
        follow: (next) => follow(scope, next),
        excepted: () => exceptedIn(scope),
      };
    },
    dialLocal: (path) => Reflect.apply(connect, new Socket(), [{ path }]),
  };
}

function* refusalsOf({ sockets }: Scope, permit: Permit): Generator<readonly [Socket, Error]> {
  for (const [socket, endpoint] of sockets) {
    const address = socket.remoteAddress;
    if (address !== undefined && !judgeBy(permit).permits(endpoint, address))
      yield [socket, judgeBy(permit).refusalOf(endpoint, [address])];
  }
}

function follow(scope: Scope, permit: Permit): void {
  scope.permit = permit;
  for (const [socket, refusal] of refusalsOf(scope, permit)) socket.destroy(refusal);
}

function exceptedIn(scope: Scope): string | null {
  if (!scope.permit.isExempt) return null;
  const [first] = refusalsOf(scope, { ...scope.permit, isExempt: false });
  return first ? reasonOf(first[1]) : null;
}
