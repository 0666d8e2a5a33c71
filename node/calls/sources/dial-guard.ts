/**
 * Applies the dial rules to every TCP connection of this thread. Kafka's brokers name further brokers, and its client
 * has no hook for connecting. Each thread has its own `Socket` class, so the daemon's other threads are not affected.
 */
import { isIP, Socket } from 'node:net';
import { type AddressRule, ForbiddenHost, lookupBy } from '../../base/net/permitted-lookup.ts';

/** Returns the only function through which this thread can still connect to a Unix socket. */
export function guardSockets(rules: AddressRule): (path: string) => Socket {
  const { connect } = Socket.prototype;
  const lookup = lookupBy(rules);
  Socket.prototype.connect = function (this: Socket, ...args: unknown[]): Socket {
    // `net.connect` passes its arguments as one array.
    const options = Object(Array.isArray(args[0]) ? args[0][0] : args[0]);
    const { host, path, port } = options;
    if (port === undefined || path) return this.destroy(new Error('only TCP connections are permitted'));
    // An IP address would bypass `lookup`, and a forbidden one must fail like any other connection.
    if (isIP(host) !== 0 && !rules.permitsOutside(host))
      Object.assign(options, {
        host: 'forbidden.invalid',
        lookup: (_host: string, _options: object, done: (error: Error) => void) =>
          done(new ForbiddenHost(host)),
      });
    else options.lookup = lookup;
    return Reflect.apply(connect, this, args);
  };
  return (path) => Reflect.apply(connect, new Socket(), [{ path }]);
}
