/** Records the user's consent to values in configuration files. Consent covers one value of one key in one project. */
import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs';
import path from 'node:path';

import { refuseNewerJson } from '../files/format-version.ts';
import { userFolder } from '../files/user-folders.ts';
import { requireOwnFolder } from '../files/own-folder.ts';
import type { OptionEffect } from '../machines/option-effects.ts';

/** A configuration file value that requires the user's consent or a warning. */
export interface FileClaim {
  /** `ec2.endpoint`, `ssh_keys`. */
  readonly key: string;
  /** `file:line`. */
  readonly place: string;
  readonly first: OptionEffect['first'];
  /** `sends your credentials to https://cloud.example`. */
  readonly does: string;
  /** The result of {@link claimHash}. */
  readonly hash: string;
}

/** Identifies a consent by project, key and value. */
export const claimHash = (...values: readonly unknown[]): string =>
  process.getBuiltinModule('node:crypto').hash('sha256', JSON.stringify(values));

/** Builds the claim for a cluster, identified by its SSH key. The key's creator can log in to all machines. */
export function clusterClaim(name: string, publicKey: string): FileClaim {
  return {
    key: 'cluster',
    place: name,
    first: 'tell',
    does: 'was created by another user or on another computer. Its creator has access to all of its machines.',
    hash: claimHash('cluster', publicKey),
  };
}

/** The first line of the file is JSON. belt 0.2 reads it as a consent that matches nothing. */
const HEADER = { version: 1 } as const;

/** The claims that the user has accepted or been warned about. One file, stored outside projects, covers them all. */
export class Consents {
  /** Null if the environment has no home directory. Nothing is persisted in that case. */
  readonly #file: string | null;
  /** The hashes of the claims recorded by this process. */
  readonly #recordedHashes = new Set<string>();

  constructor(env: Readonly<Record<string, string | undefined>>) {
    const folder = userFolder('config', env);
    this.#file = folder && path.join(folder, 'consents');
  }

  /** Whether consents persist across processes. */
  get isPersistent(): boolean {
    return this.#file !== null;
  }

  /** Returns the claims that are not recorded yet. Throws `refused` if other users can write to the directory. */
  unrecorded(claims: readonly FileClaim[]): FileClaim[] {
    const pending = claims.filter(({ hash }) => !this.#recordedHashes.has(hash));
    if (pending.length === 0) return pending;
    const known = new Set(this.#read().map((line) => line.split(' ', 1)[0]));
    return pending.filter(({ hash }) => !known.has(hash));
  }

  #read(): string[] {
    if (this.#file === null) return [];
    try {
      const lines = readFileSync(this.#file, 'utf8').split('\n');
      requireOwnFolder(path.dirname(this.#file));
      refuseNewerJson(lines[0] ?? null, HEADER.version, this.#file);
      return lines;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
      throw error;
    }
  }

  /** Records the claims. Each hash is followed by its key to keep the file readable. */
  add(claims: readonly FileClaim[]): void {
    const fresh = this.unrecorded(claims);
    for (const { hash } of fresh) this.#recordedHashes.add(hash);
    if (this.#file === null || fresh.length === 0) return;
    const folder = path.dirname(this.#file);
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    requireOwnFolder(folder);
    const header = existsSync(this.#file) ? '' : `${JSON.stringify(HEADER)}\n`;
    appendFileSync(this.#file, header + fresh.map(({ hash, key }) => `${hash} ${key}\n`).join(''), { mode: 0o600 });
  }
}
