/**
 * The backup file: a signed tar archive of belt's state, Docker's swarm directory and their metadata, encrypted with
 * age. `age -d FILE | tar x` extracts it.
 */
import { verify } from 'node:crypto';
import { gunzipSync } from 'node:zlib';
import * as v from 'valibot';

import { readPem } from '../../certs/authority.ts';
import { splitPem, verifyCertificate, factsOf } from '../../certs/identity.ts';
import { BeltError, isBeltError } from '../../errors.ts';
import { type Format, unwrap, wrap } from '../../state/envelope.ts';
import { HostKeyRecord, MachineRecord } from '../../state/state.ts';
import { unpackBackup } from '../../swarm-agent/protocol/backup.ts';
import type { Backup } from '../../schemas/backup-state.ts';
import { type BackupSigner, damagedBackup, digestOfMembers, MEMBER, packMembers } from './encrypted-archive.ts';
import { DockerFacts } from '../../schemas/backup-state.ts';
import { IncludedVolumes } from '../../planning/volumes/backups.ts';
import { Excluded } from '../../planning/volumes/excluded.ts';
import { BACKUP_WORDS, decodeBackup, encodeBackup } from './backup-file.ts';
import { type Identities, isEncrypted, decrypt } from './backup-keys.ts';
import { ImageCatalog, type StoredImage } from '../../swarm-agent/protocol/images.ts';
import { refuseNewerJson } from '../../files/format-version.ts';
import { DataEntry } from '../../planning/volumes/copies.ts';
import { StoredFacts } from '../../swarm-agent/protocol/facts.ts';
import type { Revoked } from '../../schemas/revoked.ts';

export { type BackupSigner, checkFolder } from './encrypted-archive.ts';

/** The contents of a backup. */
export interface FullBackup {
  readonly agents: Backup;
  /** `folder` is the swarm directory as .tar.gz. Null if no node had an engine or the directory was not copied. */
  readonly docker: { readonly facts: DockerFacts; readonly folder: Uint8Array } | null;
  /** The machine records, used to recreate the machines. */
  readonly machines: readonly MachineRecord[];
  /** The files that recreate the operator's cluster directory. Null in early backups. */
  readonly folder?: ClusterFolder | null | undefined;
  /** The volumes and images that the backup does not contain, if it names them. */
  readonly excluded?: Excluded | undefined;
  readonly images?: BackupImages | undefined;
  /** The volume backups that were taken with it. They are separate files. */
  readonly volumes?: IncludedVolumes | undefined;
  /** The data record. */
  readonly data?: readonly DataEntry[] | undefined;
  /** JSON that only `belt backup` writes and reads. */
  readonly setup?: string | undefined;
  readonly isScheduled?: true;
  /** Set by a restore onto new servers, and never stored: the Docker IDs of all former nodes. */
  readonly replaced?: readonly string[];
  /** Set if a restore gives Docker a mesh address in place of the saved one. It is never stored. */
  readonly entersMesh?: boolean;
  /** Set by a restore, and never stored: the certificates that were revoked after this backup. */
  readonly revokedLater?: readonly Revoked[];
}

export interface BackupImages {
  readonly images: readonly StoredImage[];
  /** By digest. */
  readonly blobs: ReadonlyMap<string, Uint8Array>;
}

const BLOB_PREFIX = 'images/';

/** Former CA certificates (PEM), each with the time of its retirement in ms since 1970. */
export const RetiredAuthorities = v.array(v.object({ root: v.string(), at: v.number() }));
export type RetiredAuthorities = v.InferOutput<typeof RetiredAuthorities>;

const SavedRecord = v.object({ version: v.literal(1), entries: v.array(DataEntry) });

/** The cluster directory, without cloud credentials or operator keys. */
const ClusterFolder = v.object({
  /** PEM, the signing root first. */
  caCertificate: v.string(),
  /** PEM, encrypted if it has a passphrase. */
  caKey: v.string(),
  /** YAML. */
  config: v.string(),
  hostKeys: v.record(v.string(), HostKeyRecord),
  /** An earlier release ignores these, and finds their values in `config`. */
  facts: v.optional(StoredFacts),
  retired: v.optional(RetiredAuthorities),
  /** Where the cluster has volume archives. */
  volumeDestinations: v.optional(v.array(v.string())),
  /** Whether the cluster had a controller or a volume schedule. */
  isUnattended: v.optional(v.boolean()),
});
export type ClusterFolder = v.InferOutput<typeof ClusterFolder>;

const Contents = v.object({
  docker: v.nullable(DockerFacts),
  machines: v.array(MachineRecord),
  folder: v.optional(v.nullable(ClusterFolder), null),
});
const Signature = v.object({ certificate: v.string(), signature: v.string() });

const FORMAT: Format = {
  name: 'belt-backup-contents',
  version: 1,
  key: 'contents',
  ...BACKUP_WORDS,
};

/** Packs and signs an operator's backup. The result is not encrypted yet. */
export function packArchive(
  { agents, docker, machines, folder = null, data, setup }: FullBackup,
  signer: BackupSigner,
): Promise<Uint8Array> {
  const members = new Map<string, Uint8Array>([
    [MEMBER.agents, Buffer.from(encodeBackup(agents))],
    [MEMBER.contents, Buffer.from(encodeContents({ docker: docker?.facts ?? null, machines, folder }))],
  ]);
  if (docker !== null) members.set(MEMBER.folder, docker.folder);
  if (data?.length) members.set(MEMBER.data, Buffer.from(JSON.stringify({ version: 1, entries: data })));
  if (setup !== undefined) members.set(MEMBER.setup, Buffer.from(setup));
  return packMembers(members, signer, new Date(agents.takenAt));
}

/** The part of a backup that the operator supplies. `docker` is set only if the operator copied the directory. */
type OperatorContents = Pick<FullBackup, 'machines' | 'folder'> & { readonly docker: DockerFacts | null };

/** Encodes the operator's part of a backup. */
export const encodeContents = (contents: OperatorContents): string => wrap(FORMAT, contents);

/** The keys and rules for decrypting and verifying a backup. */
export interface Trust {
  /** Called only if the backup is encrypted. */
  readonly identities: () => Promise<Identities>;
  /** The cluster's CA certificates as PEM. `own` uses those in the backup, and null skips verification. */
  readonly roots: readonly string[] | 'own' | null;
  /** Serial numbers (lower-case hex) of operators' certificates that were ever revoked. */
  readonly revoked: ReadonlySet<string>;
  /** When each signer was last revoked, in ms since 1970, by `operator NAME` or `manager ID`. */
  readonly shutOut?: Readonly<Record<string, number>>;
  /** Whether the backup comes from a location that the managers write to, so that a manager may have signed it. */
  readonly scheduled?: boolean;
}

export type SignatureTrust = Omit<Trust, 'roots' | 'identities'> & { readonly roots: readonly string[] };

/**
 * Decrypts, verifies and parses a backup from any belt version. Throws `state_damaged`, `state_newer`, `config` for the
 * wrong key, and `refused` without a valid signature from this cluster.
 */
export async function readArchive(bytes: Uint8Array, file: string, trust: Trust): Promise<FullBackup> {
  // belt 0.2 wrote only its own state, without secrets or a signature.
  if (!isEncrypted(bytes)) {
    const agents = decodeBackup(Buffer.from(bytes).toString('utf8'), file);
    if (trust.roots !== null) throw untrusted(file, 'it is an unsigned backup from belt 0.2');
    return { agents, docker: null, machines: [] };
  }
  const members = await membersOf(await decrypt(bytes, await trust.identities(), file), file);
  const text = (name: string): string => {
    const member = members.get(name);
    if (member === undefined) throw damagedBackup(file, `${name} is missing`);
    return Buffer.from(member).toString('utf8');
  };
  const { agents, operatorContents } = members.has(MEMBER.packed)
    ? await readScheduled(text(MEMBER.packed), members, file, trust)
    : { agents: decodeBackup(text(MEMBER.agents), file), operatorContents: readContents(text(MEMBER.contents), file) };
  const { docker: facts, machines, folder } = operatorContents;
  const roots = trust.roots === 'own' ? splitPem(folder?.caCertificate ?? agents.root) : trust.roots;
  if (roots !== null) {
    verifySignature(text(MEMBER.signature), digestOfMembers(members), agents, file, { ...trust, roots });
    checkName(file, agents);
  }
  const packed = members.get(MEMBER.folder);
  if (facts !== null && packed === undefined) throw damagedBackup(file, `${MEMBER.folder} is missing`);
  const docker = facts === null || packed === undefined ? null : { facts, folder: packed };
  // The list only informs, so one that cannot be read does not stop a restore.
  const excluded = v.safeParse(
    v.pipe(v.string(), v.parseJson(), Excluded),
    members.has(MEMBER.excluded) && text(MEMBER.excluded),
  );
  const images = members.has(MEMBER.images) ? { images: readImages(text(MEMBER.images), members, file) } : {};
  const volumes = members.has(MEMBER.volumes) ? { volumes: readVolumes(text(MEMBER.volumes), file) } : {};
  return {
    agents,
    docker,
    machines,
    folder,
    ...images,
    ...volumes,
    ...(members.has(MEMBER.data) ? { data: readRecord(text(MEMBER.data), file) } : {}),
    ...(members.has(MEMBER.setup) ? { setup: text(MEMBER.setup) } : {}),
    ...(members.has(MEMBER.packed) ? { isScheduled: true } : {}),
    ...(excluded.success ? { excluded: excluded.output } : {}),
  };
}

function readRecord(text: string, file: string): DataEntry[] {
  refuseNewerJson(text, 1, file);
  const record = v.safeParse(v.pipe(v.string(), v.parseJson(), SavedRecord), text);
  if (!record.success) throw damagedBackup(file, `${MEMBER.data} is invalid`);
  return record.output.entries;
}

function readVolumes(text: string, file: string): IncludedVolumes {
  const list = v.safeParse(v.pipe(v.string(), v.parseJson(), IncludedVolumes), text);
  if (!list.success) throw damagedBackup(file, `${MEMBER.volumes} is invalid`);
  return list.output;
}

function readImages(text: string, members: ReadonlyMap<string, Uint8Array>, file: string): BackupImages {
  const catalog = v.safeParse(v.pipe(v.string(), v.parseJson(), ImageCatalog), text);
  if (!catalog.success) throw damagedBackup(file, `${MEMBER.images} is invalid`);
  const blobs = [...members].filter(([name]) => name.startsWith(BLOB_PREFIX));
  return {
    images: catalog.output.images,
    blobs: new Map(blobs.map(([name, blob]) => [name.slice(BLOB_PREFIX.length), blob])),
  };
}

function readContents(text: string, file: string): v.InferOutput<typeof Contents> {
  const contents = v.safeParse(Contents, unwrap(FORMAT, text, file).body);
  if (!contents.success) throw damagedBackup(file, contents.issues[0].message);
  return contents.output;
}

/** Reads a scheduled backup: the agents' state, and the part that an operator stored for it. */
async function readScheduled(
  packed: string,
  members: ReadonlyMap<string, Uint8Array>,
  file: string,
  trust: Trust,
): Promise<{ readonly agents: Backup; readonly operatorContents: v.InferOutput<typeof Contents> }> {
  try {
    return { agents: await unpackBackup(packed), operatorContents: await readOperatorContents(members, file, trust) };
  } catch (error) {
    // The signature is not verified yet, so any parse error is reported as a corrupt file.
    if (isBeltError(error) && error.code !== 'bad_request') throw error;
    throw damagedBackup(file, (error as Error).message, error);
  }
}

/** Reads the operator's part of a scheduled backup, and adds the current Docker metadata. */
async function readOperatorContents(
  members: ReadonlyMap<string, Uint8Array>,
  file: string,
  { identities }: Trust,
): Promise<v.InferOutput<typeof Contents>> {
  const [operatorContents, facts] = [members.get(MEMBER.operator), members.get(MEMBER.docker)];
  if (operatorContents === undefined) throw damagedBackup(file, `${MEMBER.operator} is missing`);
  const plain = gunzipSync(await decrypt(operatorContents, await identities(), file), {
    maxOutputLength: CONTENTS_BYTES_MAX,
  });
  const contents = readContents(plain.toString('utf8'), file);
  if (facts === undefined) return contents;
  const docker = v.safeParse(DockerFacts, JSON.parse(Buffer.from(facts).toString('utf8')));
  if (!docker.success) throw damagedBackup(file, docker.issues[0].message);
  return { ...contents, docker: docker.output };
}

/** The size limit for the operator's part of a scheduled backup. */
const CONTENTS_BYTES_MAX = 64 * 1024 * 1024;

async function membersOf(archive: Uint8Array, file: string): Promise<Map<string, Uint8Array>> {
  const { unpackTar } = await import('modern-tar');
  try {
    const entries = await unpackTar(archive, { strict: true });
    return new Map(entries.map(({ header, data }) => [header.name, data ?? new Uint8Array()]));
  } catch (error) {
    throw damagedBackup(file, `invalid tar archive: ${(error as Error).message}`, error);
  }
}

const untrusted = (file: string, why: string, cause?: unknown): BeltError =>
  new BeltError('refused', `Backup ${file} is not trusted: ${why}`, {
    cause,
    hint: 'If the CA was rotated after this folder was copied, restore in an empty directory with --from and --identity. Otherwise use another backup, or pass --force to accept this one.',
  });

/** The allowed clock difference between the computer that names a file and the one that takes the backup. */
const CLOCK_SKEW_MS = 86_400_000;

/** Rejects a backup whose name has a later date. `latest` goes by name, so renaming could force a rollback. */
function checkName(file: string, { takenAt }: Backup): void {
  const [, day, time = ''] = /(\d{4}-\d\d-\d\d)T(\d\d-\d\d-\d\d)-\d{3}Z\.age$/.exec(file) ?? [];
  const named = Date.parse(`${day}T${time.replaceAll('-', ':')}Z`);
  if (named - Date.parse(takenAt) > CLOCK_SKEW_MS)
    throw untrusted(file, `it was taken at ${takenAt}, but its name has a later date`);
}

/**
 * Verifies the signature, because anyone can encrypt to a public key. The signer's certificate must have been valid at
 * the time and never revoked. The signer chooses that time, so a certificate that expired before its holder was revoked
 * also counts as revoked.
 */
export function verifySignature(
  text: string,
  digest: Buffer,
  agents: Pick<Backup, 'takenAt' | 'clusterId'>,
  file: string,
  { roots, revoked, shutOut = {}, scheduled }: SignatureTrust,
): void {
  try {
    const { certificate, signature } = v.parse(Signature, JSON.parse(text));
    const signer = readPem(certificate);
    // A controller is revoked whenever its manager leaves. It also had the CA key, so distrusting its past gains nothing.
    const holder = factsOf(signer).name;
    const isPast =
      holder.startsWith('controller.') && Date.parse(agents.takenAt) <= (shutOut[`operator ${holder}`] ?? 0);
    const { role, name, notAfter } = verifyCertificate(signer, {
      nowMs: Date.parse(agents.takenAt),
      roots,
      revoked: isPast ? new Set() : revoked,
      cluster: agents.clusterId,
      roles: scheduled === true ? ['operator', 'manager'] : ['operator'],
    });
    if (!isPast && notAfter <= (shutOut[`${role} ${name}`] ?? 0))
      throw new BeltError('certificate', `${role} ${name} was revoked after the signing certificate expired`);
    if (verify('sha256', digest, signer.publicKey, Buffer.from(signature, 'base64'))) return;
  } catch (error) {
    throw untrusted(file, isBeltError(error) ? error.message : 'its signature is invalid', error);
  }
  throw untrusted(file, 'it was modified after it was signed');
}
