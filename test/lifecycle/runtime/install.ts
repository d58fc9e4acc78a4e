/** Turns this Node.js process into the operators' simulated computers. belt reaches all else through its ports. */
import childProcess from 'node:child_process';
import crypto from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { enableCompileCache, syncBuiltinESMExports } from 'node:module';
import { Resolver } from 'node:dns/promises';
import net from 'node:net';
import os from 'node:os';
import v8 from 'node:v8';
import zlib from 'node:zlib';

import { installClock, processes } from './clock.ts';
import { installFiles, ROOT } from './files.ts';
import { installHttp } from './http.ts';
import { installLoader } from './loader.ts';
import { memoize } from './memoize.ts';

/** Work on Node's thread pool would end at an arbitrary virtual time. */
function installZlib() {
  for (const name of ['gzip', 'gunzip'])
    zlib[name] = (...args) => args.at(-1)(null, zlib[`${name}Sync`](...args.slice(0, -1)));
  Object.defineProperty(zlib, 'createGunzip', { value: () => ({ end: (packed) => [zlib.gunzipSync(packed)] }) });
}

/** A real Blob is read in later turns of the event loop. */
class SynchronousBlob extends Blob {
  constructor(parts) {
    super();
    this.stream = () => ReadableStream.from(parts);
  }
}

/** belt reads each small file and upload into a buffer of the largest allowed size. Collecting those is expensive. */
function recycleLargeBuffers() {
  const { allocUnsafe } = Buffer;
  const recycled = memoize(
    (size) => allocUnsafe(size),
    (size, slot) => size * 64 + slot,
  );
  let turn = 0;
  Buffer.allocUnsafe = (size) => (size < 2 ** 20 ? allocUnsafe(size) : recycled(size, turn++ % 64));
}

function installCrypto() {
  crypto.createPrivateKey = memoize(crypto.createPrivateKey);
  const { X509Certificate } = crypto;
  const parse = memoize(
    (source) => new X509Certificate(source),
    (source) => source.toString('latin1'),
  );
  crypto.X509Certificate = new Proxy(X509Certificate, { construct: (_, [source]) => parse(source) });
  // Request IDs need not be secret here.
  let serial = 0;
  crypto.randomBytes = (length) =>
    length === 4 ? Buffer.from(Uint32Array.of(++serial).buffer) : Buffer.alloc(length, `${++serial}.`);
}

function forbidRealIo() {
  const forbid =
    (what) =>
    (...args) =>
      processes.getStore().io.unsupported(`${what} ${args[0]}`);
  for (const name of ['resolve4', 'resolve6', 'resolveNs']) Resolver.prototype[name] = async () => [];
  globalThis.fetch = forbid('fetch');
  net.Socket.prototype.connect = forbid('a socket');
  for (const name of ['spawn', 'spawnSync', 'execFileSync']) childProcess[name] = forbid('the child process');

  childProcess.execFile = (program, args, _options, done) => {
    if (`${program} ${args}` !== 'docker --version') forbid('the child process')(program);
    done(null, 'Docker version 29.9.0', '');
    return {};
  };
}

/** It must run before any module of belt is loaded. `patches` plant a fault. */
export function installRuntime(patches) {
  enableCompileCache();
  installClock();
  installFiles();
  installHttp();
  installZlib();
  installCrypto();
  recycleLargeBuffers();
  forbidRealIo();
  installLoader(patches);

  globalThis.Blob = SynchronousBlob;
  process.env.TMPDIR = ROOT;
  delete process.env.HOME;
  delete process.env.XDG_STATE_HOME;
  os.homedir = () => `${ROOT}/${processes.getStore()?.operator}`;
  const { pid } = process;
  Object.defineProperty(process, 'pid', { get: () => processes.getStore()?.pid ?? pid });
  // belt trades time for memory, which the simulator has enough of.
  v8.setFlagsFromString('--expose-gc');
  v8.setFlagsFromString = () => undefined;
  setMaxListeners(0);
  Error.stackTraceLimit = 3;
  syncBuiltinESMExports();
}
