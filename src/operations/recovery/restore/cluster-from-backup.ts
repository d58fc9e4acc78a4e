/** Recreates a lost cluster folder from a backup and its key. */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { usesOwnServers } from '../../../machines/driver-traits.ts';
import { caDigest } from '../../../certs/join-token.ts';
import { splitPem } from '../../../certs/identity.ts';
import { BeltError, cmd, failureIn, isBeltError } from '../../../errors.ts';
import { replaceFileSync } from '../../../files/atomic-file.ts';
import { clusterExists, clusterFiles } from '../../../state/cluster.ts';
import { ensureHome, readCurrent, writeCurrent } from '../../../state/home.ts';
import { portableConfig } from '../../../config/portable-config.ts';
import { CA_PASSPHRASE, newCluster } from '../../../workspace/new-cluster.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import type { OpenBackup } from '../../backup-store/backup-files.ts';
import { addRetired } from '../../backup-store/backup-trust.ts';
import { ignoreSecrets } from '../../keys/secret-files.ts';
import { cacheFacts } from '../../../workspace/facts/learn.ts';
import type { Machine } from '../../../machines/machine.ts';
import { valueAt } from '../../../input/yaml-edit.ts';
import { configData } from '../../../config/config-file.ts';
import type { HintInput } from '../../../hint.ts';
import { hasClusterState } from '../../../planning/backups/manifest.ts';
import { completeListener, type Question } from '../../../workspace/listener.ts';
import type { BackupChoice } from '../../backup-store/list-backups.ts';
import { type OpenState, openState } from '../../backup/inspect-backups.ts';
import type { RestoreInputs } from './restore-inputs.ts';
import { accessFacts, newestFacts } from '../../../planning/facts/fact.ts';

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

/**
 * Recreates `.belt/<cluster>/` with its CA, configuration, machines and host keys, and with a new operator certificate
 * and, unless `keys` has one, a new SSH key. Does nothing if the cluster exists.
 * Throws `usage`, and `refused` for a backup without a CA.
 */
export async function clusterFromBackup(
  ws: Workspace,
  { backup, file }: Omit<OpenBackup, 'digest'>,
  identity: string | undefined,
  keys?: { readonly backupKey: string; readonly sshKey: { readonly private: string; readonly public: string } | null },
): Promise<void> {
  if (clusterExists(ws.home, ws.clusterName)) return;
  const { agents, folder, machines } = backup;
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
  const files = clusterFiles(ws.home, name);
  if (clusterExists(ws.home, name))
    throw new BeltError('usage', `Cluster ${name} already exists`, { hint: cmd`belt use ${name}` });
  ensureHome(ws.home);
  mkdirSync(files.folder, { recursive: true, mode: 0o700 });
  replaceFileSync(files.caKey, folder.caKey);
  replaceFileSync(files.caCertificate, folder.caCertificate);
  replaceFileSync(files.config, restoredConfig(folder.config, machines, { isMesh: agents.mesh !== null }));
  if (identity !== undefined && !existsSync(files.backupKey))
    replaceFileSync(files.backupKey, readFileSync(path.resolve(ws.ports.cwd, identity), 'utf8'));
  if (keys !== undefined && !existsSync(files.backupKey)) replaceFileSync(files.backupKey, keys.backupKey);
  addRetired(files, folder.retired ?? []);
  // A dry run has a temporary project, and leaves no record in the user's own folders either.
  const isTemporary = ws.choice.home !== undefined;
  await newCluster(ws.home, name, ws.command, isTemporary ? { ...ws.ports, env: passphraseOf(ws) } : ws.ports, {
    settle: () => writeCurrent(ws.home, { ...readCurrent(ws.home), cluster: name }),
    sshKey: keys?.sshKey ? { privateKey: keys.sshKey.private, publicKey: keys.sshKey.public.trim() } : undefined,
    known: {
      machines: Object.fromEntries(machines.map((machine) => [machine.name, machine])),
      hostKeys: folder.hostKeys,
    },
  });
  await cacheFacts(ws.with({ cluster: name }), folder.facts ?? {});
  if (isTemporary) return;
  ignoreSecrets(ws, identity === undefined ? [] : [path.resolve(ws.ports.cwd, identity)]);
  const digest = caDigest(splitPem(folder.caCertificate)[0] ?? '');
  ws.tell('cluster_from_backup', `Recreated the folder of cluster ${name} from the backup (CA ${digest})`);
}

const passphraseOf = ({ ports }: Workspace) => ({ [CA_PASSPHRASE]: ports.env[CA_PASSPHRASE] });

/** The CA and the SSH key come from the newest full backup, so that an older one does not bring back retired keys. */
export async function recreateFolder(
  ws: Workspace,
  state: RestoreInputs | OpenBackup,
  { force, identity }: Pick<BackupChoice, 'force' | 'identity'>,
): Promise<void> {
  if (clusterExists(ws.home, ws.clusterName)) return;
  if (!('entry' in state)) return clusterFromBackup(ws, state, identity);

  const { backup, catalog, entry, destination, setup } = state;
  const newest = catalog.entries.find(hasClusterState) ?? entry;
  const keepOwn = (error: unknown): OpenState => {
    ws.tell(
      'backup_damaged',
      `${failureIn(error).message}. If the CA or the SSH key was rotated after backup ${entry.manifest.id}, rotate it again.`,
    );
    return state;
  };
  const current = newest === entry ? state : await openState(ws, { ...state, entry: newest }, force).catch(keepOwn);

  const folder = backup.folder &&
    current.backup.folder && {
      ...current.backup.folder,
      config: backup.folder.config,
      hostKeys: backup.folder.hostKeys,
      facts: newestFacts(current.backup.folder.facts ?? {}, accessFacts(backup.folder.facts ?? {})),
    };
  await clusterFromBackup(ws, { file: state.file, backup: { ...backup, folder } }, undefined, {
    sshKey: current.setup.sshKey ?? setup.sshKey,
    backupKey: `${destination.identities.keys.join('\n')}\n`,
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
