/** Recreates a lost cluster folder from a backup and its key. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { usesOwnServers } from '../../../machines/driver-traits.ts';
import { caDigest } from '../../../certs/join-token.ts';
import { splitPem } from '../../../certs/identity.ts';
import { BeltError, cmd, isBeltError } from '../../../errors.ts';
import { clusterExists, clusterFiles, clusterPublicKey } from '../../../state/cluster.ts';
import { portableConfig } from '../../../config/portable-config.ts';
import { CA_PASSPHRASE, operatorName } from '../../../workspace/new-cluster.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { identitiesFor, type OpenBackup } from '../../backup-store/backup-files.ts';
import { retiredText } from '../../backup-store/backup-trust.ts';
import { ignoreSecrets } from '../../keys/secret-files.ts';
import { cacheFacts } from '../../../workspace/facts/learn.ts';
import type { Machine } from '../../../machines/machine.ts';
import { valueAt } from '../../../input/yaml-edit.ts';
import { configData } from '../../../config/config-file.ts';
import type { HintInput } from '../../../hint.ts';
import { completeListener, type Question } from '../../../workspace/listener.ts';
import type { BackupChoice } from '../../backup-store/list-backups.ts';
import { readSavedKeys, SAVED_KEYS } from '../../backup-store/saved-keys.ts';
import type { RestoreInputs } from './restore-inputs.ts';
import { accessFacts, newestFacts } from '../../../planning/facts/fact.ts';
import { loadAuthority, signKey } from '../../../certs/authority.ts';
import { newKey } from '../../../certs/csr.ts';
import { clusterClaim } from '../../../config/consent.ts';
import { generateSshKeyPair } from '../../../ssh/key-pair.ts';
import { emptyState } from '../../../state/state.ts';
import { encodeState } from '../../../state/state-file.ts';
import type { ClusterFolder, FullBackup } from '../../../swarm/recovery/backup-archive.ts';
import { type Bundle, createFolder, readBundle } from '../../keys/bundle.ts';
import { hasStore, sharedStore } from '../../../workspace/write-keys.ts';

/**
 * Adds the swarm's network kind, which was fixed when the swarm was formed. Existing servers in one network keep `auto`,
 * because `belt swarm add` takes `private` for the user's choice to leave public traffic unencrypted.
 */
export function restoredConfig(
  config: string,
  machines: readonly Pick<Machine, 'driver' | 'network'>[],
  { isMesh }: { readonly isMesh: boolean },
): string {
  if (isMesh) return portableConfig([config, 'network: mesh']);

  const configured = valueAt(configData({ name: 'config.yml', content: config }), ['network']) ?? 'auto';
  const areConnectedServers = machines.every(
    ({ driver, network }) => usesOwnServers(driver) && network !== null && network === machines[0]?.network,
  );
  const keepsAuto = configured === 'auto' && machines.length > 0 && areConnectedServers;
  return portableConfig(keepsAuto ? [config] : [config, 'network: private']);
}

interface BackupKeys {
  readonly backupKey: string | undefined;
  readonly sshKey?: { readonly private: string; readonly public: string } | null | undefined;
  /** The key files of a restore that has rotated the keys since the newest backup. */
  readonly saved?: Bundle | null | undefined;
}

/** The files that an export with keys would have had. Keys that the user has already put into the folder stay. */
function bundleOf(ws: Workspace, backup: FullBackup & { readonly folder: ClusterFolder }, keys: BackupKeys): Bundle {
  const { agents, folder, machines } = backup;
  const { env, now } = ws.ports;
  const name = agents.clusterName;
  const authority = loadAuthority(
    splitPem(keys.saved?.get('ca.crt') ?? folder.caCertificate)[0] ?? '',
    keys.saved?.get('ca.key') ?? folder.caKey,
    env[CA_PASSPHRASE] || undefined,
  );

  const { pem, publicKey } = newKey();
  const operator = { cluster: authority.cluster, role: 'operator', name: operatorName(env) } as const;
  const ssh = keys.sshKey
    ? { privateKey: keys.sshKey.private, publicKey: keys.sshKey.public.trim() }
    : generateSshKeyPair(`belt-${name}`);
  const state = {
    ...emptyState(name, authority.cluster, new Date(now()).toISOString()),
    machines: Object.fromEntries(machines.map((machine) => [machine.name, machine])),
    hostKeys: folder.hostKeys,
  };

  const bundle = new Map(
    Object.entries({
      'ca.key': folder.caKey,
      'ca.crt': folder.caCertificate,
      'operator.key': pem,
      'operator.crt': signKey(authority, publicKey, operator, { nowMs: now() }).certificate,
      ssh_key: ssh.privateKey,
      'ssh_key.pub': `${ssh.publicKey}\n`,
      'config.yml': restoredConfig(folder.config, machines, { isMesh: agents.mesh !== null }),
      'state.json': encodeState(state),
    }),
  );
  if (keys.backupKey !== undefined) bundle.set('backup.key', keys.backupKey);
  if (folder.retired?.length) bundle.set('retired-cas.json', retiredText(folder.retired));
  for (const [file, text] of keys.saved ?? []) bundle.set(file, text);

  const present = readBundle(clusterFiles(ws.home, name).folder, ['backup.key', 'ssh_key', 'ssh_key.pub']);
  const hasPair = present.has('ssh_key') && present.has('ssh_key.pub');
  return new Map([...bundle, ...[...present].filter(([file]) => hasPair || file === 'backup.key')]);
}

/**
 * Recreates `.belt/<cluster>/` with its CA, configuration, machines and host keys, and with a new operator certificate
 * and, unless `keys` has one, a new SSH key. Does nothing if the cluster exists.
 * Throws `usage`, and `refused` for a backup without a CA.
 */
export async function clusterFromBackup(
  ws: Workspace,
  { backup, file }: Omit<OpenBackup, 'digest'>,
  identity: string | undefined,
  keys?: BackupKeys,
): Promise<void> {
  if (clusterExists(ws.home, ws.clusterName)) return;
  const { agents, folder } = backup;
  const name = agents.clusterName;
  if (ws.choice.cluster !== undefined && ws.choice.cluster !== name)
    throw new BeltError('usage', `${file} is a backup of cluster ${name}, not of ${ws.choice.cluster}`, {
      hint: `Rerun the command with --cluster ${name}.`,
    });
  if (folder === null || folder === undefined)
    throw new BeltError(
      'refused',
      `${file} does not contain the cluster's CA, which is required to authenticate the nodes`,
      { hint: `Copy .belt/${name}/ from the computer where the cluster was created.` },
    );
  if (clusterExists(ws.home, name))
    throw new BeltError('usage', `Cluster ${name} already exists`, { hint: cmd`belt use ${name}` });

  const keyFile = identity === undefined ? undefined : readFileSync(path.resolve(ws.ports.cwd, identity), 'utf8');
  const bundle = bundleOf(ws, { ...backup, folder }, { ...keys, backupKey: keyFile ?? keys?.backupKey });
  createFolder(ws, name, bundle);
  // A dry run has a temporary project, and leaves no record in the user's own folders either.
  const isTemporary = ws.choice.home !== undefined;
  if (!isTemporary) ws.consents.add([clusterClaim(name, clusterPublicKey(clusterFiles(ws.home, name)))]);
  await cacheFacts(ws.with({ cluster: name }), folder.facts ?? {});
  if (isTemporary) return;
  ignoreSecrets(ws, identity === undefined ? [] : [path.resolve(ws.ports.cwd, identity)]);
  const digest = caDigest(splitPem(folder.caCertificate)[0] ?? '');
  ws.tell('cluster_from_backup', `Recreated the folder of cluster ${name} from the backup (CA ${digest})`);
}

/** The keys come from the store if the backup names one, because it may have been taken before a rotation. */
export async function recreateFolder(
  ws: Workspace,
  state: RestoreInputs | OpenBackup,
  choice: Pick<BackupChoice, 'identity'>,
): Promise<void> {
  const isNew = !clusterExists(ws.home, ws.clusterName);
  await recreateFromBackup(ws, state, choice);
  if (sharedStore(ws) === null || hasStore(ws)) return;

  const { openShared } = await import('../../store/open-store.ts');
  try {
    await openShared(ws, choice.identity === undefined ? null : identitiesFor(ws, choice.identity));
  } catch (error) {
    // Other commands would use the retired keys in this folder.
    if (isNew) rmSync(ws.cluster().files.folder, { recursive: true });
    throw error;
  }
}

/** The CA and the SSH key come from the newest full backup, so that an older one does not bring back retired keys. */
async function recreateFromBackup(
  ws: Workspace,
  state: RestoreInputs | OpenBackup,
  { identity }: Pick<BackupChoice, 'identity'>,
): Promise<void> {
  if (clusterExists(ws.home, ws.clusterName)) return;
  if (!('entry' in state)) return clusterFromBackup(ws, state, identity);

  const { backup, destination, setup, later } = state;
  const current = later.newest ?? state;
  const folder = backup.folder &&
    current.backup.folder && {
      ...current.backup.folder,
      config: backup.folder.config,
      hostKeys: backup.folder.hostKeys,
      facts: newestFacts(current.backup.folder.facts ?? {}, accessFacts(backup.folder.facts ?? {})),
    };
  // A recipient's personal key is no backup key.
  const given = identitiesFor(ws, identity).keys;
  const opened = [...later.folders, state].flatMap((one) => one.destination.identities.keys);
  const backupKeys = new Set([...(opened.some((key) => given.includes(key)) ? given : []), ...opened]);

  let saved: Bundle | null = null;
  for (const one of later.folders.filter(({ catalog }) => catalog.files.has(SAVED_KEYS)))
    saved ??= await readSavedKeys(ws, one.destination, Date.parse(current.backup.agents.takenAt));

  await clusterFromBackup(ws, { file: state.file, backup: { ...backup, folder } }, undefined, {
    sshKey: current.setup.sshKey ?? setup.sshKey,
    backupKey: `${[...backupKeys].join('\n')}\n`,
    saved,
  });
  if (ws.choice.home === undefined) ignoreSecrets(ws, [path.resolve(ws.ports.cwd, destination.identities.file)]);
}

/** An approval belongs to a project, so none can be given in advance for a temporary one. */
const TRUST_WITHOUT_FOLDER: HintInput = {
  text: "Approving the backup's settings requires the cluster's folder. Recreate it first: rerun the command with --folder-only instead of --dry-run and --create.",
  commands: [cmd`belt cluster config --trust`],
};

/** Runs a dry run in a temporary project if the cluster's folder is lost, so that the real project does not change. */
export async function withScratchFolder<T>(ws: Workspace, preview: (ws: Workspace) => Promise<T>): Promise<T> {
  if (clusterExists(ws.home, ws.clusterName)) return preview(ws);

  const scratch = mkdtempSync(path.join(tmpdir(), 'belt-dry-run-'));
  const home = { ...ws.home, folder: path.join(scratch, '.belt') };
  const ask = async (question: Question): Promise<boolean> => {
    await ws.ask(question).catch((error: unknown) => {
      if (question.code !== 'file_effects' || !isBeltError(error, 'protected')) throw error;
      throw new BeltError('protected', error.message, { hint: TRUST_WITHOUT_FOLDER });
    });
    return true;
  };

  try {
    return await preview(ws.with({ home }, { listener: { ...completeListener(ws.listener), ask } }));
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}
