import type { Stream } from '@libp2p/interface';

/** The inbound end of a stream. It delivers the test's data immediately and accepts everything that is sent. */
export class FakeStream extends EventTarget {
  status = 'open';
  readStatus = 'readable';
  remoteWriteStatus = 'writable';
  readBufferLength = 0;
  writeBufferLength = 0;
  writableNeedsDrain = false;

  /** This object, typed as the stream that a handler expects. */
  get stream(): Stream {
    return this as unknown as Stream;
  }

  say(data: Uint8Array): void {
    this.dispatchEvent(Object.assign(new Event('message'), { data }));
  }

  send(): void {}
  pause(): void {}
  resume(): void {}

  abort(error: Error): void {
    this.status = 'aborted';
    this.dispatchEvent(Object.assign(new Event('close'), { error }));
  }
}
