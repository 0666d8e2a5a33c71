/** What a node reads from a running web server: its ports, and gunicorn's timeout. */
import Type from 'typebox';
import { oneOf, type Value, whole } from './fields.ts';

export const MAX_SERVER_PORTS = 8;

export const ServerPort = Type.Object({
  port: Type.Integer({ minimum: 1, maximum: 65_535 }),
  protocol: oneOf(['tcp', 'udp']),
});
export type ServerPort = Value<typeof ServerPort>;

/** The seconds in gunicorn's options, or `default` if they have no timeout. */
export const GunicornTimeout = Type.Union([whole(), Type.Literal('default')]);
export type GunicornTimeout = Value<typeof GunicornTimeout>;
