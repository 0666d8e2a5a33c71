/**
 * Makes Node itself deterministic, for the rest of the process. Import this before the product. Files, sockets,
 * compression and the product's helper threads then complete without real waiting, random bytes come from the seed,
 * and no program can be started.
 */
import { ChildProcess } from 'node:child_process';
import crypto from 'node:crypto';
import { EventEmitter } from 'node:events';
import { readFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { Duplex } from 'node:stream';
import threads from 'node:worker_threads';
import zlib from 'node:zlib';
import type { JobRequest } from '../../../../node/base/os/payload-thread.ts';
import type { HashRequest } from '../../../../node/cluster/store/blobs/hash-pool.ts';
import { type ExtractRequest, extract } from '../../../../node/code/bundle/extract.ts';
import { archiveFaultOf } from '../../../../node/code/bundle/member.ts';
import { perform } from '../../../../node/daemon/payload-jobs.ts';
import { type Prng, prng } from '../../simulation/prng.ts';
import { installFiles } from './files.ts';
import { installSockets } from './sockets.ts';

/** What the simulation that runs now provides. */
export const current = { entropy: prng(0) as Prng, uptimeMs: (): number => 0 };

/** The PKCS #8 form of an Ed25519 key, before its 32 bytes (RFC 8410). */
const ED25519_PREFIX = Buffer.from('302e020100300506032b657004220420', 'hex');

function randomBytes(size: number): Buffer {
  // Larger amounts are padding.
  const bytes = Array.from({ length: Math.min(size, 64) }, () => current.entropy.between(0, 255));
  return Buffer.alloc(size, Buffer.from(bytes));
}

function installRandomness(): void {
  const { generateKeyPairSync } = crypto;
  Object.assign(crypto, {
    randomBytes,
    randomUUID: () =>
      randomBytes(16)
        .toString('hex')
        .replace(/(.{8})(.{4}).(.{3}).(.{3})/, '$1-$2-4$3-8$4-'),
    generateKeyPairSync(type: string, options?: { readonly privateKeyEncoding?: object }) {
      if (type !== 'ed25519' || !options?.privateKeyEncoding)
        return Reflect.apply(generateKeyPairSync, crypto, [type, options]);
      const key = Buffer.concat([ED25519_PREFIX, randomBytes(32)]);
      const jwk = crypto.createPrivateKey({ key, format: 'der', type: 'pkcs8' }).export({ format: 'jwk' });
      return { privateKey: jwk, publicKey: jwk };
    },
  });
}

/** A stream of zlib collects its input, and processes all of it at the end. */
function installCompression(): void {
  const inputs = new WeakMap<object, Buffer[]>();
  Object.assign(Object.getPrototypeOf(Object.getPrototypeOf(zlib.Gzip.prototype)), {
    _transform(chunk: Buffer, _encoding: string, done: () => void) {
      inputs.set(this, [...(inputs.get(this) ?? []), chunk]);
      done();
    },
    _flush(
      this: { _processChunk(input: Buffer, flag: number): Buffer },
      done: (...result: unknown[]) => void,
    ) {
      const input = Buffer.concat(inputs.get(this) ?? []);
      let output: Buffer;
      try {
        output = this._processChunk(input, zlib.constants.Z_FINISH);
      } catch (error) {
        return done(error);
      }
      done(null, output);
    },
  });
}

/** Does the work of the threads that unpack bundles, hash files and parse payloads. */
class InlineWorker extends EventEmitter {
  constructor(_file: URL, { name, workerData }: { name: string; workerData: ExtractRequest }) {
    super();
    if (name === 'unpack') void this.#unpack(workerData);
    else if (name !== 'hash' && name !== 'payload') throw new Error(`the thread "${name}" is not simulated`);
  }

  async #unpack(request: ExtractRequest): Promise<void> {
    let bytes = 0;
    try {
      await extract(request, (more) => {
        bytes += more;
      });
      this.emit('message', { bytes, isDone: true });
    } catch (error) {
      const fault = archiveFaultOf(error);
      if (fault === null) this.emit('error', error);
      else this.emit('message', { fault });
    }
  }

  postMessage(request: HashRequest | JobRequest): void {
    if ('bytes' in request)
      return void process.nextTick(() => this.emit('message', structuredClone(perform(request))));
    const { id, path } = request;
    const reply = (fields: object) => process.nextTick(() => this.emit('message', { id, ...fields }));
    try {
      const content = readFileSync(path);
      reply({ ok: true, sha256: crypto.hash('sha256', content), size: content.length });
    } catch (error) {
      reply({ ok: false, message: String(error) });
    }
  }

  unref(): void {}
  async terminate(): Promise<void> {}
}

function findNoProgram(this: ChildProcess, { file }: { readonly file: string }): void {
  const [stdin, stdout, stderr] = [0, 1, 2].map(() => Duplex.from(async function* () {}));
  Object.assign(this, { stdin, stdout, stderr, stdio: [stdin, stdout, stderr], kill: () => false });
  process.nextTick(() => {
    this.emit('error', Object.assign(new Error(`spawn ${file} ENOENT`), { code: 'ENOENT' }));
    for (const event of ['exit', 'close']) this.emit(event, -2, null);
  });
}

installFiles();
installSockets();
installRandomness();
installCompression();
Object.assign(threads, { Worker: InlineWorker });
Object.assign(ChildProcess.prototype, { spawn: findNoProgram });
Object.assign(os, { uptime: () => current.uptimeMs() / 1000, availableParallelism: () => 4 });
// A seed must have the same course for root, who would mount disk images.
if (process.geteuid?.() === 0) process.geteuid = () => 1000;
syncBuiltinESMExports();
