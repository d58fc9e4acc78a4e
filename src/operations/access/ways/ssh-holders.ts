/** The holders of SSH keys, as the machines list them. The rows of the cluster's key and of `ssh_keys` share the read. */
import { existsSync } from 'node:fs';

import { failureIn, type Outcome } from '../../../errors.ts';
import { type Command, cmd, quotation } from '../../../hint.ts';
import { compressNames } from '../../../range/compress.ts';
import type { MachineRecord } from '../../../state/state.ts';
import { authorizedKeysRecord } from '../../../swarm/records/keys.ts';
import { ownCertificate } from '../../../workspace/cluster-credentials.ts';
import { isSetByFile } from '../../declaration/declared-facts.ts';
import { RemoteAccess } from '../../../workspace/remote-access.ts';
import type { Holder, Look, Unread } from '../../declaration/way-in.ts';
import { blobOf, editKeys, onMachines } from '../../hosts/authorized-keys.ts';
import {
  fingerprintOf,
  type KeyOwner,
  type KnownKeys,
  type OwnedKey,
  ownedKeys,
  PERSONAL_MARK,
} from '../../hosts/key-owners.ts';
import { knownKeys, removalCommand } from '../../hosts/personal-keys.ts';

/** `isDeclared` if the cluster file has set `ssh_keys`. */
type Known = KnownKeys & { readonly isDeclared: boolean };

interface FoundKey extends OwnedKey {
  readonly machine: MachineRecord;
}

interface SshHolders {
  readonly cluster: readonly Holder[];
  readonly personal: readonly Holder[];
  readonly unread: readonly Unread[];
}

const STATUS: Readonly<Record<KeyOwner, Holder['status']>> = {
  cluster: 'active',
  folder: 'active',
  listed: 'active',
  account: 'active',
  retired: 'withdrawn',
  removed: 'withdrawn',
  foreign: 'foreign',
};
const CLUSTER_KEYS: Partial<Record<KeyOwner, string>> = {
  cluster: 'operators with the keys',
  folder: 'a lost or recreated folder',
  retired: 'former holders of the keys',
};
const COMMENT_MAX = 60;

const rangeOf = (found: readonly { readonly machine: MachineRecord }[]): string =>
  compressNames([...new Set(found.map(({ machine }) => machine.name))]);

/** belt's login has sudo. Cloud images give root the keys with a command that only names the proper user. */
function rightsOf(found: readonly FoundKey[]): string {
  const free = found.filter(({ options }) => !options.includes('command='));
  if (free.length === 0) return `a forced command on ${rangeOf(found)}`;

  const roots = free.filter(({ user, machine }) => user === 'root' || user === machine.sshUser);
  const rooted = new Set(roots.map(({ machine }) => machine.name));
  const others = free.filter(({ machine }) => !rooted.has(machine.name));
  const logins = [...Map.groupBy(others, ({ user }) => quotation(user)), ...Map.groupBy(roots, () => 'root')];
  return logins.map(([user, same]) => `${user} on ${rangeOf(same)}`).join(', ');
}

function endOf(key: FoundKey, found: readonly FoundKey[], { listed, isDeclared }: Known): Command | string {
  if (STATUS[key.owner] === 'withdrawn') return cmd`belt access finish`;
  if (key.owner in CLUSTER_KEYS) return cmd`belt ssh-key rotate`;
  if (key.owner === 'account') return 'Remove ssh_key_fingerprint from the settings, and run belt apply.';
  if (key.owner === 'foreign') return removalCommand([...new Set(found.map(({ machine }) => machine))], key);

  if (isDeclared) return 'Delete it from ssh_keys in the cluster file, and run belt apply.';
  if (listed.every((line) => blobOf(line) === key.blob)) return cmd`belt cluster update ssh_keys=`;

  // A command with the other keys would add one of them again if that has been removed since this listing.
  return 'Run belt cluster update with only the other keys in ssh_keys.';
}

function holderOf(key: FoundKey, found: readonly FoundKey[], known: Known): Holder {
  const comment = key.comment.replace(PERSONAL_MARK, '').trim().slice(0, COMMENT_MAX);
  return {
    who: CLUSTER_KEYS[key.owner] ?? (comment === '' ? 'unknown' : quotation(comment)),
    by: `SSH key ${fingerprintOf(key.blob)}`,
    rights: rightsOf(found),
    since: null,
    until: null,
    status: STATUS[key.owner],
    end: endOf(key, found, known),
  };
}

/** One command removes a foreign key from one file, so each file has a holder of its own. */
const groupOf = ({ owner, blob, file, machine }: FoundKey): string =>
  owner === 'foreign' ? [owner, blob, file, machine.sshUser, machine.driver === 'local'].join(' ') : `${owner} ${blob}`;

function sourceHolders(found: readonly { readonly source: string; readonly machine: MachineRecord }[]): Holder[] {
  return [...Map.groupBy(found, ({ source }) => source)].map(([source, same]) => ({
    who: 'unknown',
    by: `sshd's ${quotation(source.slice(0, 2 * COMMENT_MAX))}`,
    rights: `a login on ${rangeOf(same)}`,
    since: null,
    until: null,
    status: 'foreign',
    end: "Remove that setting from sshd's configuration.",
  }));
}

function unreadIn(outcomes: readonly Outcome<unknown>[]): Unread[] {
  const failed = outcomes.filter((outcome) => !outcome.ok);
  return [...Map.groupBy(failed, ({ error }) => error.code).values()].map((same) => ({
    what: `authorized_keys on ${compressNames(same.map(({ name }) => name))}`,
    why: same[0]?.error.message ?? '',
  }));
}

export async function readSshHolders({ ws, swarm }: Look): Promise<SshHolders> {
  const { files, state } = ws.cluster();
  if (!existsSync(files.sshKey) || ownCertificate(files).role === 'reader') {
    const unread = [{ what: 'authorized_keys on the machines', why: 'this folder has no SSH key', isDenied: true }];
    return { cluster: [], personal: [], unread };
  }

  // Without the managers, the keys of recreated folders are listed as foreign.
  const folders = authorizedKeysRecord.value(swarm).then(
    ({ keys }) => keys,
    (error: unknown) => failureIn(error) && [],
  );
  const access = new RemoteAccess(ws, ws.cluster());
  const [outcomes, folderKeys] = await Promise.all([
    onMachines(ws, 'Reading the SSH keys', Object.values(state.machines), async (machine) => ({
      machine,
      ...(await editKeys(ws, access, machine)),
    })),
    folders,
  ]);

  const known = { ...(await knownKeys(ws)), folders: folderKeys, isDeclared: isSetByFile(ws, 'ssh_keys') };
  const read = outcomes.flatMap((outcome) => (outcome.ok ? outcome.value : []));
  const found = read.flatMap(({ machine, keys }) =>
    ownedKeys(machine, keys, known).map((key) => ({ ...key, machine })),
  );
  const holdersOf = (keys: readonly FoundKey[]): Holder[] =>
    [...Map.groupBy(keys, groupOf).values()].flatMap((same) => (same[0] ? holderOf(same[0], same, known) : []));

  return {
    cluster: holdersOf(found.filter(({ owner }) => owner in CLUSTER_KEYS)),
    personal: [
      ...holdersOf(found.filter(({ owner }) => !(owner in CLUSTER_KEYS))),
      ...sourceHolders(read.flatMap(({ machine, sources }) => sources.map((source) => ({ source, machine })))),
    ],
    unread: unreadIn(outcomes),
  };
}
