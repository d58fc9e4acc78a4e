/**
 * Which cluster has which host. No cloud keeps tags for such hosts, so each claim is a small file under the user's
 * state folder, named after the host: made whole or not at all, and by one cluster only, also where two ask at the same
 * moment.
 */
import { randomBytes } from 'node:crypto';
import { link, mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as v from 'valibot';

import { BeltError, cmd } from '../../src/errors.ts';
import { requireOwnFolder } from '../../src/files/own-folder.ts';
import { joinHostPort, splitHostPort } from '../../src/net/addresses.ts';
import type { ClusterTag, Machine } from '../../src/machines/machine.ts';
import { fanOut } from '../../src/concurrency/fan-out.ts';
import { refuseNewerFormat } from '../../src/files/format-version.ts';

const Claim = v.object({
  name: v.string(),
  cluster: v.string(),
  clusterId: v.string(),
  order: v.string(),
  address: v.string(),
  port: v.number(),
  user: v.string(),
  region: v.string(),
  privateAddress: v.nullable(v.string()),
  network: v.string(),
  memoryMb: v.nullable(v.number()),
  tags: v.record(v.string(), v.string()),
  claimedAt: v.string(),
});
export type Claim = v.InferOutput<typeof Claim>;

/** Claims read at once. */
const READS = 64;

export class Claims {
  readonly #folder: string;

  constructor(folder: string) {
    this.#folder = folder;
  }

  /** Every claim, by host id. Throws `driver` for a file that is no claim. */
  async all(): Promise<Map<string, Claim>> {
    const files = (await this.#files()).filter((file) => file.endsWith('.json'));
    const claims = new Map<string, Claim>();
    const read = async (file: string): Promise<Claim[]> => {
      const claim = await this.#read(file);
      return claim === null ? [] : [claim];
    };
    for await (const claim of fanOut(files, READS, read)) claims.set(joinHostPort(claim.address, claim.port), claim);
    return claims;
  }

  /** Claims the host, or says false when another cluster has it. */
  async take(id: string, claim: Claim): Promise<boolean> {
    await mkdir(this.#folder, { recursive: true, mode: 0o700 });
    requireOwnFolder(this.#folder);
    const prepared = join(this.#folder, `.${randomBytes(8).toString('hex')}`);
    await writeFile(prepared, `${JSON.stringify(claim)}\n`, { mode: 0o600, flag: 'wx', flush: true });
    try {
      await link(prepared, this.#file(id));
      return true;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false;
      throw error;
    } finally {
      await rm(prepared, { force: true });
    }
  }

  /**
   * Claims the recorded hosts that have no claim here, because a cluster's files may have come from another computer.
   * `network` applies to hosts that have none.
   *
   * Returns the hosts that another cluster claimed before this one got them, as after a server was reinstalled. Those
   * belong to this cluster. Their claims stay, because only the other cluster's folder may release them.
   */
  async takeRecorded(
    machines: readonly Machine[],
    cluster: ClusterTag,
    network: string,
    nowMs: number,
  ): Promise<Claim[]> {
    const claims = machines.length === 0 ? null : await this.all();
    const ours = [...(claims?.values() ?? [])].filter(({ clusterId }) => clusterId === cluster.clusterId);
    const claimTimes = new Map(ours.map(({ name, claimedAt }) => [name, Date.parse(claimedAt)]));
    const inherited: Claim[] = [];

    for (const machine of machines) {
      const listens = splitHostPort(machine.id);
      const existing = claims?.get(machine.id);
      const createdMs = Date.parse(machine.createdAt ?? '');
      if (existing?.clusterId === cluster.clusterId || listens === null) continue;
      // Another folder has replaced this server. Claiming it again would give the cluster two hosts with one name.
      if ((claimTimes.get(machine.name) ?? 0) > createdMs) continue;

      const claim = {
        name: machine.name,
        cluster: cluster.cluster,
        clusterId: cluster.clusterId,
        order: machine.tags['belt.order'] ?? '',
        address: listens.host,
        port: listens.port,
        user: machine.sshUser,
        region: machine.region,
        privateAddress: machine.privateIpv4,
        network: machine.network?.replace(/^generic:/, '') ?? network,
        memoryMb: machine.memoryMb,
        tags: { ...machine.tags },
        claimedAt: machine.createdAt ?? new Date(nowMs).toISOString(),
      };
      if (existing === undefined) await this.take(machine.id, claim);
      else if (Date.parse(existing.claimedAt) < createdMs) inherited.push(claim);
    }
    return inherited;
  }

  /**
   * Whose those of the hosts are that other clusters have, and how one is had back where such a cluster's folder, which
   * alone can release it, was thrown away.
   */
  async ofOthers(ids: readonly string[], clusterId: string): Promise<string[]> {
    const claims = await this.all();
    return ids.flatMap((id) => {
      const claim = claims.get(id);
      if (claim === undefined || claim.clusterId === clusterId) return [];
      const way = `if that cluster no longer exists, delete '${this.#file(id)}'`;
      return [`${id} is already machine ${claim.name} in cluster ${claim.cluster} (${way})`];
    });
  }

  /** Gives the host back. */
  async release(id: string): Promise<void> {
    await rm(this.#file(id), { force: true });
  }

  #file(id: string): string {
    // An id may stand in a state file that came with another user's project: it leads nowhere else.
    return join(this.#folder, `${id.replaceAll(/[^A-Za-z0-9._-]/g, '_')}.json`);
  }

  async #files(): Promise<string[]> {
    try {
      const files = await readdir(this.#folder);
      // Where a claim says a host is, the cluster's key logs in.
      requireOwnFolder(this.#folder);
      return files;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
      if (error instanceof BeltError) throw error;
      throw new BeltError('driver', `Failed to read ${this.#folder}`, {
        cause: error,
        hint: "Check the directory's permissions.",
      });
    }
  }

  /** Null: given back since the folder was read. */
  async #read(file: string): Promise<Claim | null> {
    const path = join(this.#folder, file);
    try {
      const claim: unknown = JSON.parse(await readFile(path, 'utf8'));
      refuseNewerFormat(claim, 1, path);
      return v.parse(Claim, claim);
    } catch (error) {
      if (error instanceof BeltError) throw error;
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
      throw new BeltError('driver', `${path} is corrupt`, {
        cause: error,
        hint: { commands: [cmd`belt doctor`], text: 'Delete the file, then check the cluster.' },
      });
    }
  }
}
