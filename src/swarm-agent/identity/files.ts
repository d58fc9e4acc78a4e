/**
 * The agent's files on its machine (src/swarm-agent/README.md). Secrets are 0600 in 0700 folders; every write is made aside,
 * synced and renamed, so that a crash leaves the old text or the new one.
 */
import { closeSync, fsyncSync, mkdirSync, openSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import * as v from 'valibot';

import { BeltError, isBeltError, cmd } from '../../errors.ts';
import { refuseNewerFormat } from '../../files/format-version.ts';
import { type Revoked, RevocationDelta } from '../../schemas/revoked.ts';
import { Count, Id, Membership } from '../../schemas/shapes.ts';
import { parseAgentConfig, type AgentConfig } from './config.ts';
import { Endpoints } from './endpoints.ts';
import { decodeRevoked, encodeRevoked } from './revoked-file.ts';

/** Agents of 0.1 stored the revoked serial numbers here as well as in `revoked.json`. */
const SerialList = v.pipe(
  v.array(v.string()),
  v.transform((): RevocationDelta => ({ after: 0, upTo: 0, entries: [] })),
);

const NodeFile = v.object({
  version: v.literal(1),
  id: Id,
  membership: v.object({ ...Membership.entries, revoked: v.union([RevocationDelta, SerialList]) }),
  /** The generation of the root that signed the node's certificate. */
  generation: Count,
});
/** `node.json`: who this node is and what it last knew of the cluster. */
export type NodeFile = v.InferOutput<typeof NodeFile>;

const JoinFile = v.object({ nonce: Id });
const SealFile = v.pipe(v.string(), v.regex(/^[0-9a-f]{64}$/));

/** All paths below `root` (empty on a real machine). */
export function agentPaths(root: string) {
  const state = join(root, '/var/lib/belt');
  return {
    config: join(root, '/etc/belt/agent.json'),
    state,
    pki: join(state, 'pki'),
    key: join(state, 'pki/agent.key'),
    /** The certificate in use. */
    cert: join(state, 'pki/agent.crt'),
    /** The one that bootstrap gave, kept for the day the node leaves. */
    machineCert: join(state, 'pki/machine.crt'),
    roots: join(state, 'pki/ca.crt'),
    /** Installed over SSH for `node.init`, gone after it: the key is in the replicated state then, sealed. */
    caKey: join(state, 'pki/ca.key'),
    sealKey: join(state, 'pki/seal.key'),
    revoked: join(state, 'pki/revoked.json'),
    node: join(state, 'node.json'),
    join: join(state, 'join.json'),
    /** Addresses that an operator told since bootstrap. */
    endpoints: join(state, 'endpoints.json'),
    pending: join(state, 'pending-certificates.jsonl'),
    /** What `/opt/belt/mesh` brings the machine's end of the mesh to, its private key among it. */
    mesh: join(state, 'mesh'),
    raft: join(state, 'raft'),
    /**
     * The Raft files of the group as it was before a rebuild that left this manager behind: kept for the operator,
     * never read.
     */
    raftAside: join(state, 'raft.old'),
    /** Host paths that containers on this node have mounted writable. */
    binds: join(state, 'bind-mounts.json'),
    /** Managers only: the last data report of each node. */
    dataReports: join(state, 'data-reports.json'),
    /** Managers only: the blobs of the stored images. */
    images: join(state, 'images'),
    /** Proxy nodes only: the encrypted routes and certificates, their key, and the copy in memory that Traefik reads. */
    proxy: join(state, 'proxy'),
    proxyKey: join(state, 'pki/proxy.key'),
    proxyRoutes: join(root, '/run/belt-proxy/routes.yml'),
    /** What restores the routes at boot on a host that belt has left. See templates/adoption/uninstall.sh. */
    detachedRoutes: join(root, '/var/lib/belt-proxy'),
    detachedRoutesRule: join(root, '/etc/tmpfiles.d/belt-proxy.conf'),
    pid: join(state, 'agent.pid'),
  } as const;
}
export type AgentPaths = ReturnType<typeof agentPaths>;

/** The text of a file, null when it does not exist. Throws `BeltError('disk')`. */
export function readText(path: string): string | null {
  try {
    return readFileSync(path, 'utf8');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw new BeltError('disk', `Failed to read ${path}: ${(error as Error).message}`, { cause: error });
  }
}

/**
 * Replaces a file atomically, 0600, its folders 0700; one that holds the text already is left alone. Throws
 * `BeltError('disk')`. `synced` false is for what can be learned again: it survives the process, and after a power cut
 * the file may be the old one.
 */
export function writeText(path: string, text: string, { synced = true }: { readonly synced?: boolean } = {}): void {
  if (readText(path) === text) return;
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    const aside = `${path}.new`;
    // What a crash left there, or another program laid there, is not written into.
    rmSync(aside, { force: true });
    writeFileSync(aside, text, { mode: 0o600, flag: 'wx', flush: synced });
    renameSync(aside, path);
    if (synced) syncFolder(dirname(path));
  } catch (error) {
    throw new BeltError('disk', `Failed to write ${path}: ${(error as Error).message}`, { cause: error });
  }
}

/** Makes renames in a folder durable. */
export function syncFolder(path: string): void {
  const folder = openSync(path, 'r');
  try {
    fsyncSync(folder);
  } finally {
    closeSync(folder);
  }
}

/** Reads and writes what an agent keeps. Methods throw `BeltError`: `disk`, `state_damaged`, `state_newer`. */
export class AgentFiles {
  readonly paths: AgentPaths;

  constructor(root: string) {
    this.paths = agentPaths(root);
  }

  /** Throws `BeltError('no_agent')` where bootstrap has not been. */
  config(): AgentConfig {
    const text = readText(this.paths.config);
    if (text === null)
      throw new BeltError('no_agent', `${this.paths.config} is missing`, { hint: cmd`belt bootstrap <range>` });
    return parseAgentConfig(text, this.paths.config);
  }

  /** Key, certificate and roots, PEM. Throws `BeltError('no_agent')` where one is missing. */
  credentials(): { readonly key: string; readonly cert: string; readonly roots: string } {
    const { key, cert, roots } = this.paths;
    const need = (path: string): string => {
      const text = readText(path);
      if (text === null) throw new BeltError('no_agent', `${path} is missing`, { hint: cmd`belt bootstrap <range>` });
      return text;
    };
    return { key: need(key), cert: need(cert), roots: need(roots) };
  }

  node(): NodeFile | null {
    return this.#json(this.paths.node, NodeFile);
  }

  saveNode(node: NodeFile, { synced }: { readonly synced: boolean }): void {
    writeText(this.paths.node, `${JSON.stringify(node, null, 1)}\n`, { synced });
  }

  endpoints(): Endpoints | null {
    return this.#json(this.paths.endpoints, Endpoints);
  }

  saveEndpoints(endpoints: Endpoints): void {
    writeText(this.paths.endpoints, `${JSON.stringify(endpoints)}\n`);
  }

  /** What is known to be revoked; kept beside `node.json` because it outlives the node's membership. */
  revoked(): Revoked[] {
    return this.#read(this.paths.revoked, decodeRevoked) ?? [];
  }

  saveRevoked(entries: readonly Revoked[]): void {
    writeText(this.paths.revoked, encodeRevoked(entries));
  }

  /** The nonce of a join that is under way: written before the first try, so that every repeat is the same node. */
  joinNonce(fresh: () => string): string {
    const known = this.#json(this.paths.join, JoinFile);
    if (known !== null) return known.nonce;
    const nonce = fresh();
    writeText(this.paths.join, JSON.stringify({ version: 1, nonce }), { synced: false });
    return nonce;
  }

  sealKey(): string | null {
    const text = readText(this.paths.sealKey);
    if (text === null) return null;
    const outcome = v.safeParse(SealFile, text.trim());
    if (!outcome.success)
      throw new BeltError('state_damaged', `${this.paths.sealKey} is corrupt`, {
        hint: 'Recreate this manager with belt swarm replace NAME NAME.',
      });
    return outcome.output;
  }

  saveSealKey(hex: string): void {
    writeText(this.paths.sealKey, `${hex}\n`);
  }

  /** The CA key that `install-ca` brought; it is there until `node.init` has put it into the state, sealed. */
  caKey(): string | null {
    return readText(this.paths.caKey);
  }

  remove(path: string): void {
    rmSync(path, { recursive: true, force: true });
  }

  /** What only a manager may hold: Raft files, sealing key, CA key. */
  wipeManager(): void {
    for (const path of [
      this.paths.raft,
      this.paths.raftAside,
      `${this.paths.raft}.new`,
      this.paths.sealKey,
      this.paths.caKey,
      this.paths.pending,
      this.paths.dataReports,
      this.paths.images,
    ])
      this.remove(path);
  }

  wipeProxy(): void {
    for (const path of [this.paths.proxy, this.paths.proxyKey, this.paths.proxyRoutes]) this.remove(path);
    this.wipeDetachedRoutes();
  }

  wipeDetachedRoutes(): void {
    this.remove(this.paths.detachedRoutesRule);
    this.remove(this.paths.detachedRoutes);
  }

  /** Reads a file whose format is at version 1. */
  #json<S extends v.GenericSchema>(path: string, schema: S): v.InferOutput<S> | null {
    return this.#read(path, (value) => {
      refuseNewerFormat(value, 1, path);
      return v.parse(schema, value);
    });
  }

  #read<T>(path: string, decode: (value: unknown, path: string) => T): T | null {
    const text = readText(path);
    if (text === null) return null;
    try {
      return decode(JSON.parse(text), path);
    } catch (error) {
      if (isBeltError(error)) throw error;
      throw new BeltError('state_damaged', `${path} is corrupt: ${(error as Error).message}`, {
        cause: error,
        hint: 'Remove this node with belt swarm leave, then join it again.',
      });
    }
  }
}
