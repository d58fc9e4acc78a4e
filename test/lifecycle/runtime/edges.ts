/** Everything that the simulator replaces in belt. All other code is the real code. */
import childProcess from 'node:child_process';
import crypto from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { readFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import net from 'node:net';

import { clock, installClock, processes } from './clock.ts';
import { files, installFiles, ROOT, writeFile } from './files.ts';
import { installLoader } from './loader.ts';

const current = () => processes.getStore();
/** Passes the call to a method of the running process's connection to the simulated world (`world/io.ts`). */
const io =
  (method) =>
  () =>
  (...args) =>
    current().io[method](...args);
const backupEdges = (...names) =>
  Object.fromEntries(
    names.map((name) => [
      name,
      () =>
        (...args) =>
          current().io.backupEdge(name, ...args),
    ]),
  );
const constant = (value) => () => () => value;

/** Keeps the results of a slow function whose result depends only on the key. */
const cached =
  (keyOf = (first) => first) =>
  (real) => {
    const results = new Map();
    return (...args) => {
      const key = keyOf(...args);
      if (!results.has(key)) {
        if (results.size > 5_000) results.clear();
        const result = real(...args);
        results.set(key, result instanceof Promise ? clock.hold(result) : result);
      }
      return results.get(key);
    };
  };
const allArguments = (...args) => JSON.stringify(args);
const byFolder = cached(({ folder }) => folder);

const byCertificates = cached(
  ({ folder, caCertificate, operatorCertificate }) =>
    folder + files.get(caCertificate)?.text + files.get(operatorCertificate)?.text,
);

const EMPTY_LOG = Object.assign([], { socket: { setKeepAlive: () => {} } });

const EDGES = {
  'swarm/client/agent-client.ts': { createAgentClient: io('agentClient') },
  'swarm/client/engine-call.ts': { callEngine: io('engine'), openAgentPort: io('stream') },
  'ssh/wait.ts': { waitForSsh: io('ssh') },
  'swarm/client/install-authority.ts': { handOverAuthority: constant(Promise.resolve()) },
  'bootstrap/bootstrap-machines.ts': { executeBootstrap: io('bootstrap') },
  'operations/hosts/host-shells.ts': { ownLogin: io('ownLogin'), machineShell: io('machineShell') },
  'operations/adoption/discover.ts': {
    probePort: constant(Promise.resolve('open')),
    routeTo: () => (_ws, target) => [
      { host: /[\d.]{7,}/.exec(target)[0], port: 22, user: 'root', hostKeys: [], identityFiles: [] },
    ],
  },
  'swarm/adoption/inspect-host.ts': { uninstallAgent: () => (shell) => shell('uninstall') },
  'swarm-agent/engine/call.ts': { askEngine: io('ownEngine') },
  'bootstrap/login.ts': { asRoot: () => (_machine, script) => script },
  'operations/engines/run-docker.ts': { runDocker: io('docker') },
  'swarm/services/engine-stream.ts': { openEngineStream: constant(Promise.resolve(EMPTY_LOG)) },
  'operations/stacks/render-stack.ts': { renderFiles: io('renderFiles') },
  'operations/engines/docker-stack.ts': { engineSocket: constant({ path: '', [Symbol.asyncDispose]: async () => {} }) },
  'operations/backup-store/store-access.ts': backupEdges('openBucket'),
  'swarm/backups/relay.ts': backupEdges('runRestic'),
  'swarm/recovery/swarm-folder.ts': backupEdges('copySwarm', 'putSwarm'),
  'operations/controller/ensure-controller.ts': backupEdges(
    'ensureController',
    'readControllerSetup',
    'controllerCredentials',
    'restoreController',
  ),
  'operations/controller/controller-secret.ts': backupEdges('controllerSecret'),
  'operations/notify/channel.ts': backupEdges('openChannel'),
  'swarm/controller/status.ts': backupEdges('readControllerStatus'),
  'swarm-agent/protocol/backup.ts': {
    packBackup: () => async (backup) => JSON.stringify(backup),
    unpackBackup: () => async (text) => JSON.parse(text),
  },
  'swarm-agent/protocol/encrypted-archive.ts': { checkFolder: constant(undefined) },
  'swarm/recovery/backup-keys.ts': {
    isEncrypted: constant(true),
    decrypt: () => (plain) => plain,
    ownIdentities: (real) => (file) => clock.hold(real(file)),
    recipientsOf: cached(allArguments),
  },
  'files/object-streams.ts': {
    putStream: () => async (store, name, chunks) => store.put(name, Buffer.concat(await Array.fromAsync(chunks))),
  },
  'swarm/volumes/backup-archive.ts': { encrypt: () => (plain) => plain, decrypt: () => (plain) => plain },
  'files/atomic-file.ts': {
    replaceFile: () => async (file, content) => writeFile(file, content),
    replaceFileSync: () => writeFile,
    writeTemporary: () => (file, content) => {
      writeFile(`${file}.new`, content);
      return `${file}.new`;
    },
  },
  'files/user-text.ts': { readHead: () => (file) => readFileSync(file) },
  'state/lock.ts': { processStartTime: () => (pid) => (current().isRunning(pid) ? '1' : null) },
  'swarm/records/lease.ts': { thisComputer: () => () => current().operator },
  'workspace/small-heap.ts': { keepHeapSmall: constant(undefined) },
  'workspace/hints/resolve-error.ts': {
    resolveError:
      (real) =>
      (error, ...rest) => {
        current().error = error;
        return real(error, ...rest);
      },
  },
};

const CACHES = {
  'certs/authority.ts': { readPem: cached() },
  'cli/args/parse.ts': { parseLine: cached(({ path }, _command, own) => `${path} ${own}`) },
  'config/settings.ts': {
    resolveSettings: cached((sources, blocks, reader) => allArguments(sources, blocks.length, !reader)),
  },
  'config/cluster-file.ts': { readClusterFile: cached((file) => allArguments(file)) },
  'config/variables.ts': { unknownVariables: cached(({ HOME }) => HOME) },
  'state/cluster.ts': { clusterFiles: cached(({ folder }, name) => folder + name) },
  'files/template.ts': { renderShell: cached(allArguments) },

  'workspace/access/ssh-key.ts': { readSshKey: byFolder },
  'workspace/cluster-credentials.ts': { readCredentials: byCertificates, readAuthority: byCertificates },
};

/** Takes over this Node.js process. It must run before any module of belt is loaded. */
export function installEdges(patches) {
  installClock();
  installFiles();
  process.env.TMPDIR = ROOT;
  installLoader({ ...EDGES, ...CACHES }, patches);
  setMaxListeners(0);
  Error.stackTraceLimit = 3;
  const { pid } = process;
  Object.defineProperty(process, 'pid', { get: () => current()?.pid ?? pid });
  crypto.createPrivateKey = cached()(crypto.createPrivateKey);
  // Request IDs need not be secret here.
  let serial = 0;
  crypto.randomBytes = (length) => Buffer.alloc(length, `${++serial}.`);
  const forbid = (what) => () => current().io.unsupported(what);
  globalThis.fetch = forbid('fetch');
  net.Socket.prototype.connect = forbid('a socket');
  for (const name of ['spawn', 'spawnSync', 'execFile', 'execFileSync']) childProcess[name] = forbid('a child process');
  syncBuiltinESMExports();
}
