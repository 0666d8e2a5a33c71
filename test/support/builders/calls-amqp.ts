/** A link to an AMQP broker that does not exist. */
import { EventEmitter } from 'node:events';
import type { ConfirmChannel } from 'amqplib';
import type { Link } from '../../../node/base/net/amqp-link.ts';
import { unexpected } from './calls.ts';

/** A method that `changes` does not give the channel fails the test. */
export function anAmqpLink(changes: Partial<ConfirmChannel>, closing: AbortController): Link {
  const connection = {
    serverProperties: { host: 'broker', product: 'fake', version: '0', platform: '', information: '' },
  };
  const model = Object.assign(new EventEmitter(), {
    connection,
    close: unexpected,
    createChannel: unexpected,
    createConfirmChannel: unexpected,
    updateSecret: unexpected,
  });
  const channel: ConfirmChannel = Object.assign(new EventEmitter(), {
    connection,
    close: unexpected,
    assertQueue: unexpected,
    checkQueue: unexpected,
    deleteQueue: unexpected,
    purgeQueue: unexpected,
    bindQueue: unexpected,
    unbindQueue: unexpected,
    assertExchange: unexpected,
    checkExchange: unexpected,
    deleteExchange: unexpected,
    bindExchange: unexpected,
    unbindExchange: unexpected,
    publish: unexpected,
    sendToQueue: unexpected,
    consume: unexpected,
    cancel: unexpected,
    get: unexpected,
    ack: unexpected,
    ackAll: unexpected,
    nack: unexpected,
    nackAll: unexpected,
    reject: unexpected,
    prefetch: unexpected,
    recover: unexpected,
    waitForConfirms: unexpected,
    ...changes,
  });
  return {
    connection: model,
    channel,
    closed: closing.signal,
    close: (reason = new Error('closed')) => closing.abort(reason),
  };
}
