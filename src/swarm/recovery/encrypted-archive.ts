/** The backup format of a cluster's state: a tar archive, signed by its creator and encrypted with age. */
import { createHash, createPrivateKey, hash as computeHash, sign } from 'node:crypto';
import { createGunzip } from 'node:zlib';

import { BeltError, cmd } from '../../errors.ts';
import { noteSpent } from '../../files/spent-buffers.ts';

/**
 * The archive's files. An operator writes `contents`. Agents of belt 0.8 and earlier added their own `packed` and `docker` to the encrypted part
 * that an operator prepared (`operator`).
 */
export const MEMBER = {
  agents: 'agents.json',
  contents: 'contents.json',
  folder: 'docker-swarm.tar.gz',
  signature: 'signature.json',
  packed: 'agents.packed',
  docker: 'docker.json',
  operator: 'operator.age',
  /** Names the volumes and images that the backup does not contain. Earlier releases do not write it. */
  excluded: 'excluded.json',
  /** The catalog of the stored images in a state file. Each blob is a member `images/DIGEST`. */
  images: 'images.json',
  /** Names the volume archives that belong to a state file. */
  volumes: 'volumes.json',
  /** The data record. */
  data: 'data.json',
  /** The keys, groups, schedules and controller, in the backups of `belt backup`. */
  setup: 'setup.json',
} as const;

/** The key and certificate that sign a backup, in PEM. */
export interface BackupSigner {
  readonly key: string;
  readonly cert: string;
}

/** Hashes the names and contents of all members except the signature, so that none can be swapped or added. */
export function digestOfMembers(members: ReadonlyMap<string, Uint8Array>): Buffer {
  const hash = createHash('sha256');
  for (const [name, member] of [...members].toSorted(([a], [b]) => (a < b ? -1 : 1)))
    if (name !== MEMBER.signature) hash.update(`${name} ${computeHash('sha256', member)}\n`);
  return hash.digest();
}

/** Returns the signed, unencrypted archive. */
export async function packMembers(
  members: ReadonlyMap<string, Uint8Array>,
  { key, cert }: BackupSigner,
  mtime: Date,
): Promise<Uint8Array> {
  const { packTar } = await import('./archive-libraries.ts');
  const signature = sign('sha256', digestOfMembers(members), createPrivateKey(key)).toString('base64');
  const signed = Buffer.from(`${JSON.stringify({ certificate: cert, signature })}\n`);
  return packTar(
    [...members, [MEMBER.signature, signed] as const].map(([name, body]) => ({
      header: { name, size: body.length, mode: 0o600, mtime },
      body,
    })),
  );
}

/** Encrypts `plain` for these recipients. */
export async function encrypt(plain: Uint8Array, recipients: readonly string[]): Promise<Uint8Array> {
  const { Encrypter } = await import('./archive-libraries.ts');
  const encrypter = new Encrypter();
  for (const recipient of new Set(recipients)) encrypter.addRecipient(recipient);
  return encrypter.encrypt(plain);
}

export const damagedBackup = (file: string, why: string, cause?: unknown): BeltError =>
  new BeltError('state_damaged', `${file} is not a usable backup: ${why}`, {
    cause,
    hint: { commands: [cmd`belt backup ls`], text: 'Specify another backup.' },
  });

/** The maximum unpacked size of a Swarm directory, in bytes. */
const FOLDER_BYTES_MAX = 2 * 1024 ** 3;

/** The files that Docker requires. */
const REQUIRED_FILES = [/^(\.\/)?certificates\/swarm-node\.key$/, /^(\.\/)?raft\/wal[^/]*\/.+/] as const;

const TAR_BLOCK = 512;

/** The names in a .tar.gz. It is streamed, because Docker's preallocated logs unpack to 128 MB. */
async function namesIn(packed: Uint8Array): Promise<string[]> {
  const names: string[] = [];
  let [header, skip, total, hasEnded] = [Buffer.alloc(0), 0, 0, false];
  const field = (from: number, to: number): string => header.toString('latin1', from, to).replace(/\0.*/s, '');
  for await (const chunk of createGunzip({ chunkSize: 1 << 18 }).end(packed) as AsyncIterable<Buffer>) {
    total += chunk.length;
    noteSpent(chunk.length);
    if (total > FOLDER_BYTES_MAX) throw new Error('it is too large');
    while (skip < chunk.length && !hasEnded) {
      const part = chunk.subarray(skip, skip + TAR_BLOCK - header.length);
      [header, skip] = [Buffer.concat([header, part]), skip + part.length];
      if (header.length < TAR_BLOCK) break;
      hasEnded = header.every((byte) => byte === 0);
      const [sum, size] = [
        header.reduce((all, byte, at) => all + (at >= 148 && at < 156 ? 32 : byte), 0),
        Number.parseInt(field(124, 136), 8),
      ];
      if (!hasEnded && !(sum === Number.parseInt(field(148, 156), 8) && size >= 0))
        throw new Error('a tar header is invalid');
      names.push(field(0, 100));
      [header, skip] = [Buffer.alloc(0), skip + Math.ceil(size / TAR_BLOCK) * TAR_BLOCK];
    }
    skip -= chunk.length;
  }
  if (!hasEnded) throw new Error('the tar archive is truncated');
  return names;
}

/** Validates a packed Swarm directory. Throws `state_damaged` if it is truncated or lacks a required file. */
export async function checkFolder(folder: Uint8Array, file: string): Promise<void> {
  let names: string[];
  try {
    names = await namesIn(folder);
  } catch (error) {
    throw damagedBackup(file, `failed to read Docker's Swarm state: ${(error as Error).message}`, error);
  }
  if (!REQUIRED_FILES.every((needed) => names.some((name) => needed.test(name))))
    throw damagedBackup(file, "Docker's Swarm state is not from a manager");
}

export interface FolderCopy {
  /** As .tar.gz. */
  readonly folder: Buffer;
  readonly frozenMs: number;
  /** Whether Docker's autolock encrypts the directory. */
  readonly locked: boolean;
}

/** Parses the output of `templates/engine/copy-swarm.sh`, skipping any login profile output. Null if it has no copy. */
export function readFolderCopy(stdout: string): FolderCopy | null {
  const begin = /^frozen (\d+) (open|locked)\n/m.exec(stdout);
  if (begin === null) return null;
  const [line, frozen, lock] = begin;
  const folder = Buffer.from(stdout.slice(begin.index + line.length), 'base64');
  return { folder, frozenMs: Number(frozen), locked: lock === 'locked' };
}
