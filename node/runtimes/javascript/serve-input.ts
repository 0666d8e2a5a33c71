/** Serves the calls on standard input one at a time, and exits after the last. */
import { Channel, type ReceivedCall } from './channel.ts';
import { createCompletion, exitedEarly } from './completion.ts';
import { type Completion, invoke, type LoadedHandler } from './invoke.ts';
import { loadHandler } from './load-handler.ts';
import { CallRepeater } from './profile.ts';
import { encodeException } from './results.ts';

export function serveInput(responsePath: string, maxValueBytes: number): void {
  const channel = new Channel(responsePath);
  const profilePath = process.env.FSCHED_PROFILE_FILE;
  const repeater = profilePath === undefined ? null : new CallRepeater(profilePath);
  let loading: Promise<LoadedHandler> | undefined;
  /** The call that has no response yet. */
  let current: { readonly id: string; readonly completion: Completion } | null = null;
  let status = 0;

  function respond(kind: 'value' | 'exception', json: string): void {
    if (current === null) return;
    channel.respond(current.id, kind, json);
    current = null;
    status = kind === 'value' ? 0 : 1;
  }

  function serveNextCall(): void {
    const call = channel.receive();
    if (call === null) process.exit(status);
    if (call.traceparent === null) delete process.env.TRACEPARENT;
    else process.env.TRACEPARENT = call.traceparent;
    serve(call);
  }

  function serve(call: ReceivedCall): void {
    const completion = createCompletion(maxValueBytes, (...result) => {
      const response = repeater === null ? result : repeater.end(result);
      if (response === null) return serve(call);
      respond(...response);
      serveNextCall();
    });
    current = { id: call.id, completion };
    loading ??= loadHandler();
    loading
      .then((loaded) => {
        repeater?.begin();
        invoke(loaded, call, completion);
      })
      .catch(completion.reject);
  }

  process.on('beforeExit', () => current?.completion.onIdle());
  process.on('uncaughtException', (error) => {
    if (current === null) throw error;
    // The state of the process is unknown now, so it serves no further call.
    respond('exception', encodeException(error));
    process.exit(1);
  });
  process.on('exit', (code) => {
    if (current === null) return;
    respond('exception', encodeException(exitedEarly(code)));
    process.exitCode = code || 1;
  });
  serveNextCall();
}
