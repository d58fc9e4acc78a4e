/** Lets the controller on a manager take over new settings and keys, and follow a CA rotation, while it runs. */
import { hash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import path from 'node:path';
import { exportKey, readPem } from '../../certs/authority.ts';
import { signedByOne } from '../../certs/identity.ts';
import { realPace } from '../../concurrency/clock.ts';
import { asBeltError, failureIn, isBeltError } from '../../errors.ts';
import { replaceFileSync } from '../../files/atomic-file.ts';
import type { ClusterFiles } from '../../state/cluster.ts';
import { decryptSecrets } from '../../swarm/controller/secrets.ts';
import { ownCertificate, readAuthority, readRoots } from '../../workspace/cluster-credentials.ts';
import { issueOperator } from '../../workspace/new-cluster.ts';
import { nextFiles, readNextAuthority } from '../../workspace/next-authority.ts';
import { agentCache, withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { dutiesFolder, type ManagerPaths } from '../controller/manager-workspace.ts';
import { SETUP_FILE } from '../controller/setup.ts';

const POLL_MS = 500;
/** The files of the cluster's folder that an operator replaces. The controller maintains the others itself. */
const KEY_FILES = ['ca.crt', 'ca.key', 'ca.crt.next', 'ca.key.next', 'retired-cas.json', 'ssh_key', 'ssh_key.pub'];

/** All files are written synchronously, so that no duty reads a key together with another key's certificate. */
export class SecretsWatch {
  readonly #ws: WorkspaceView;
  readonly #files: ClusterFiles;
  readonly #paths: ManagerPaths;
  readonly #key: string;
  readonly #onLoad: () => void;
  #stamp = '';

  constructor(ws: WorkspaceView, paths: ManagerPaths, key: string, onLoad: () => void) {
    this.#ws = ws;
    this.#files = ws.cluster().files;
    this.#paths = paths;
    this.#key = key;
    this.#onLoad = onLoad;
  }

  /** Runs until the workspace is aborted. */
  async run(): Promise<void> {
    const ws = this.#ws;
    while (!ws.signal.aborted) {
      await realPace.sleep(POLL_MS, ws.signal).catch(() => undefined);
      try {
        this.#load();
        await this.#followRotation();
      } catch (error) {
        if (!ws.signal.aborted)
          ws.tell('controller_problem', `Failed to load the controller's secrets: ${asBeltError(error).message}`);
      }
    }
  }

  #load(): void {
    const file = path.join(this.#paths.installed, 'secrets');
    const { ino, mtimeMs } = statSync(file);
    if (this.#stamp === `${ino} ${mtimeMs}`) return;

    const text = readFileSync(file, 'utf8');
    const { cluster, files } = decryptSecrets(text, this.#key);
    for (const name of [SETUP_FILE, ...KEY_FILES.map((one) => `project/.belt/${cluster}/${one}`)]) {
      const content = files[name];
      const target = path.join(this.#paths.work, name);
      if (content === undefined) rmSync(target, { force: true });
      else replaceFileSync(target, Buffer.from(content, 'base64').toString());
    }
    this.#useKeys();
    this.#onLoad();
    this.#stamp = `${ino} ${mtimeMs}`;

    // `manage.sh` waits for this digest.
    const cache = `${this.#paths.root}/var/cache/belt-controller`;
    mkdirSync(cache, { recursive: true });
    replaceFileSync(path.join(cache, 'loaded'), hash('sha256', text));
  }

  /** Changes to the next CA once every node trusts it, or once the managers have dropped the old one. */
  async #followRotation(): Promise<void> {
    const files = this.#files;
    if (!nextFiles(files).every(existsSync)) return;
    const status = await withSwarm(this.#ws, this.#ws.cluster(), (swarm) => swarm.cluster('ca.status', {})).catch(
      failureIn,
    );
    const isTrusted = isBeltError(status)
      ? status.code === 'certificate'
      : ['reissue', 'retire'].includes(status.phase);
    const next = isTrusted ? readNextAuthority(files, undefined) : null;
    if (next === null) return;

    const roots = new Set([next.certificate, ...readRoots(files)].map((root) => `${root.trim()}\n`));
    replaceFileSync(files.caCertificate, [...roots].join(''));
    replaceFileSync(files.caKey, exportKey(next));
    for (const file of nextFiles(files)) rmSync(file);
    this.#useKeys();
  }

  /** Gets a certificate of the CA that now signs, and gives the duties the same keys. */
  #useKeys(): void {
    const { ports } = this.#ws;
    const files = this.#files;
    const authority = readAuthority(files, undefined);
    if (!signedByOne(readPem(readFileSync(files.operatorCertificate, 'utf8')), [authority.certificate])) {
      issueOperator(files, authority, ownCertificate(files).name, ports.now());
      agentCache(files).dropCertificates();
    }

    const copy = path.join(dutiesFolder(ports.cwd), path.relative(ports.cwd, files.folder));
    if (!existsSync(copy)) return;
    for (const name of [...KEY_FILES, path.basename(files.operatorKey), path.basename(files.operatorCertificate)]) {
      const source = path.join(files.folder, name);
      if (existsSync(source)) replaceFileSync(path.join(copy, name), readFileSync(source, 'utf8'));
      else rmSync(path.join(copy, name), { force: true });
    }
  }
}
