/** Makes the machines accept exactly the keys of `ssh_keys`, besides the cluster's own and those that belt did not add. */
import { existsSync } from 'node:fs';

import { within } from '../../concurrency/clock.ts';
import { inForce } from '../../config/settings.ts';
import { BeltError, cmd, type Outcome } from '../../errors.ts';
import { type Command, formatCommand } from '../../hint.ts';
import { rootCommand } from '../../bootstrap/login.ts';
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { valueDigest } from '../../planning/facts/fact.ts';
import { inUseIn, PERSONAL_KEYS, personalKeyId, retiredIn, SETTING_WORK } from '../../planning/facts/withdrawals.ts';
import { compressNames } from '../../range/compress.ts';
import { expandRanges } from '../../range/expand.ts';
import { clusterPublicKey } from '../../state/cluster.ts';
import type { MachineRecord } from '../../state/state.ts';
import type { RecordClient } from '../../swarm/records/cluster-record.ts';
import { personalKeysRecord } from '../../swarm/records/keys.ts';
import { previousSshKeys } from '../../workspace/access/ssh-key.ts';
import { SSH_KEYS } from '../../workspace/current-keys.ts';
import { readFactsCache } from '../../workspace/facts/cache.ts';
import { isOperator, learnFacts } from '../../workspace/facts/learn.ts';
import { RemoteAccess } from '../../workspace/remote-access.ts';
import { hasSwarm, withSwarm } from '../../workspace/swarm-session.ts';
import { recordAccess, unfinishedWork } from '../../workspace/withdrawals.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import {
  type AuthorizedKey,
  blobOf,
  describeFailures,
  editKeys,
  type KeyEdit,
  keyScript,
  type MachineKeys,
  onMachines,
  parseKeys,
} from './authorized-keys.ts';
import { machineShell, onHosts } from './host-shells.ts';
import {
  accountDigests,
  fingerprintOf,
  type KnownKeys,
  type OwnedKey,
  ownedKeys,
  PERSONAL_MARK,
} from './key-owners.ts';

const ACCOUNT_KEY = /(^|\.)ssh_key_fingerprint$/;

const linesOf = (value: unknown): string[] => [value ?? []].flat().map(String);
const machinesOf = (ws: WorkspaceView): MachineRecord[] => Object.values(ws.cluster().state.machines);

/** What this folder knows about the keys. It costs no request, and so has no keys of recreated folders. */
export async function knownKeys(ws: WorkspaceView): Promise<KnownKeys> {
  const { files } = ws.cluster();
  const settings = await ws.settings();
  const { facts } = readFactsCache(ws);

  // The controller's configuration can be older than the facts that have made the work due.
  const stored = facts['ssh_keys'];
  const listed = linesOf(isOperator(ws) || stored === undefined ? settings.top.ssh_keys?.value : stored.value);

  const drivers = new Set(machinesOf(ws).map(({ driver }) => driver));
  const named = [...drivers].flatMap((driver) => inForce(settings, driver, 'ssh_key_fingerprint')?.value ?? []);
  const accountFacts = Object.entries(facts).flatMap(([key, fact]) => (ACCOUNT_KEY.test(key) ? fact : []));
  const everNamed = accountFacts.flatMap(({ value, former }) => [valueDigest(value), ...former]);
  const account = named.map(valueDigest);

  const own = existsSync(files.sshPublicKey) ? [clusterPublicKey(files)] : [];
  return {
    cluster: [...own, ...previousSshKeys(files).map(({ publicKey }) => publicKey)].map(blobOf),
    folders: [],
    retiredIds: retiredIn(facts, SSH_KEYS),
    listed,
    formerIds: [
      ...retiredIn(facts, PERSONAL_KEYS),
      ...(inUseIn(facts)[PERSONAL_KEYS] ?? []),
      ...linesOf(stored?.value).map(personalKeyId),
    ],
    account,
    formerAccount: everNamed.filter((digest) => digest !== valueDigest(null) && !account.includes(digest)),
  };
}

/** Removes the key's line from one file, on machines with the same login. */
export function removalCommand(machines: readonly MachineRecord[], { blob, file }: AuthorizedKey): Command {
  const name = compressNames(machines.map((machine) => machine.name));
  const [{ driver = '', sshUser = '' } = {}] = machines;
  return cmd`${rootCommand({ name, driver, sshUser })} sed -i ${`\\#${blob}#d`} ${file}`;
}

export interface KeyDifference {
  readonly machine: MachineRecord;
  /** The lines of `ssh_keys` that the machine lacks. */
  readonly missing: readonly string[];
  readonly removed: readonly OwnedKey[];
  readonly foreign: readonly OwnedKey[];
}

function differenceOf(machine: MachineRecord, keys: readonly AuthorizedKey[], known: KnownKeys): KeyDifference {
  const owned = ownedKeys(machine, keys, known);
  const present = new Set(owned.filter(({ user }) => user === machine.sshUser).map(({ blob }) => blob));
  return {
    machine,
    missing: known.listed.filter((line) => !present.has(blobOf(line))),
    removed: owned.filter(({ owner }) => owner === 'removed'),
    foreign: owned.filter(({ owner }) => owner === 'foreign'),
  };
}

export async function comparePersonalKeys(
  ws: Workspace,
  machines: readonly MachineRecord[],
): Promise<Outcome<KeyDifference>[]> {
  const known = await knownKeys(ws);
  const access = new RemoteAccess(ws, ws.cluster());
  return onMachines(ws, 'Reading the SSH keys', machines, async (machine) =>
    differenceOf(machine, (await editKeys(ws, access, machine)).keys, known),
  );
}

/** Changes whenever a machine that was compared may require a change. Empty if no personal key was ever set. */
export async function personalKeysDigest(ws: WorkspaceView): Promise<string> {
  const { listed, formerIds, formerAccount } = await knownKeys(ws);
  const ids = listed.map(personalKeyId);
  const removed = [...new Set([...formerIds.filter((id) => !ids.includes(id)), ...formerAccount])];
  return ids.length + removed.length === 0 ? '' : valueDigest([ids.toSorted(), removed.toSorted()]);
}

interface PendingMachines {
  /** They have not been compared since the keys changed. */
  readonly outdated: readonly MachineRecord[];
  /** They are new. An own server lacks the keys, and an image or a snapshot may have a removed one. */
  readonly added: readonly MachineRecord[];
}

/** It logs in nowhere, and costs no request unless the cluster has had personal keys. */
export async function pendingMachines(ws: WorkspaceView, swarm: RecordClient): Promise<PendingMachines> {
  const digest = await personalKeysDigest(ws);
  if (digest === '') return { outdated: [], added: [] };

  const record = await personalKeysRecord.value(swarm);
  const machines = machinesOf(ws);
  // The controller's view of the keys may be the older one, and it must not bring a removed key back.
  if (record.digest !== digest) return { outdated: isOperator(ws) ? machines : [], added: [] };

  const namesIn = (range: string): Set<string> => new Set(range === '' ? [] : expandRanges([range]));
  const behind = namesIn(record.behind);
  const unseen = namesIn(record.unseen);
  const isNew = ({ name, createdAt }: MachineRecord): boolean =>
    unseen.has(name) || Date.parse(createdAt ?? '') > record.createdUntil;
  return {
    outdated: machines.filter(({ name }) => behind.has(name)),
    added: machines.filter((machine) => !behind.has(machine.name) && isNew(machine)),
  };
}

/** Returns what differed before the edit. */
async function update(
  machine: MachineRecord,
  known: KnownKeys,
  edit: (change?: KeyEdit) => Promise<MachineKeys>,
): Promise<KeyDifference> {
  const before = differenceOf(machine, (await edit()).keys, known);
  if (before.missing.length + before.removed.length === 0) return before;

  const append = before.missing.map((line) => `${line} ${PERSONAL_MARK}`);
  const { keys } = await edit({ remove: before.removed, append });
  const after = differenceOf(machine, keys, known);
  if (after.missing.length + after.removed.length === 0) return before;
  throw new BeltError('failed', `authorized_keys on ${machine.name} did not keep the change`);
}

/** One command for each foreign key that `isWanted` selects, and for each of its files. */
function removalCommands(
  differences: readonly KeyDifference[],
  isWanted: (key: OwnedKey, machine: MachineRecord) => boolean,
): { readonly blob: string; readonly command: Command }[] {
  const found = differences.flatMap(({ machine, foreign }) =>
    foreign.filter((key) => isWanted(key, machine)).map((key) => ({ key, machine })),
  );
  const groups = Map.groupBy(found, ({ key, machine }) => [key.blob, key.file, machine.sshUser].join(' '));
  return [...groups.values()].flatMap((same) => {
    const machines = same.map(({ machine }) => machine);
    return same[0] === undefined ? [] : { blob: same[0].key.blob, command: removalCommand(machines, same[0].key) };
  });
}

function warnOfOwnersKeys(ws: Workspace, differences: readonly KeyDifference[], { formerIds }: KnownKeys): void {
  const wasListed = ({ blob }: OwnedKey): boolean => formerIds.includes(personalKeyId(blob));
  for (const { blob, command } of removalCommands(differences, wasListed))
    ws.tell(
      'left_behind',
      `The key ${fingerprintOf(blob)} still logs in on your own servers, where belt did not add it. To remove it, run: ${formatCommand(command)}`,
    );
}

/**
 * DigitalOcean's ID of a key, and the fingerprint of an RSA key that EC2 has generated, do not follow from the public
 * key. Only the operator can then identify it, so this throws `partly` once, with a command for each candidate.
 */
async function requireAccountKeyFound(ws: Workspace, differences: readonly KeyDifference[]): Promise<void> {
  const due = Object.entries(unfinishedWork(ws)).filter(([work]) => ACCOUNT_KEY.test(work.replace(SETTING_WORK, '')));
  if (due.length === 0) return;

  const { facts } = readFactsCache(ws);
  const found = new Set(differences.flatMap(({ removed }) => removed.flatMap(({ blob }) => accountDigests(blob))));
  const isFound = due.every(([work]) => found.has(facts[work.replace(SETTING_WORK, '')]?.former[0] ?? ''));
  const candidates = removalCommands(differences, (_key, { driver }) => !usesOwnServers(driver));
  if (isFound || candidates.length === 0) return;

  if (isOperator(ws)) await recordAccess(ws, { done: Object.fromEntries(due) });
  const keys = [...new Set(candidates.map(({ blob }) => fingerprintOf(blob)))].join(', ');
  throw new BeltError(
    'partly',
    `The key of the former ssh_key_fingerprint may still log in. It may be one of: ${keys}`,
    {
      hint: { commands: candidates.map(({ command }) => command), verbatim: true },
    },
  );
}

/**
 * Updates the `pending` machines, or else all. Throws `partly` if one may still have the former keys. A new machine that
 * fails is only left for later, because it was created with the current ones.
 */
export async function updatePersonalKeys(ws: Workspace, pending?: PendingMachines): Promise<void> {
  const all = machinesOf(ws);
  const { outdated, added } = pending ?? { outdated: all, added: [] };
  const digest = await personalKeysDigest(ws);
  if (digest === '' || outdated.length + added.length === 0) return;

  const known = await knownKeys(ws);
  const access = new RemoteAccess(ws, ws.cluster());
  const outcomes = await onMachines(ws, 'Updating the SSH keys', [...outdated, ...added], (machine) =>
    update(machine, known, (change) => editKeys(ws, access, machine, change)),
  );

  const failedIn = (some: readonly Outcome<unknown>[]): string =>
    compressNames(some.flatMap(({ ok, name }) => (ok ? [] : name)));
  const record = {
    version: 1 as const,
    digest,
    createdUntil: all.reduce((newest, { createdAt }) => Math.max(newest, Date.parse(createdAt ?? '') || 0), 0),
    behind: failedIn(outcomes.slice(0, outdated.length)),
    unseen: failedIn(outcomes.slice(outdated.length)),
  };
  if (await hasSwarm(ws))
    await withSwarm(ws, ws.cluster(), async (swarm) => {
      await personalKeysRecord.merge(swarm, () => record, ws.signal);
      await learnFacts(ws, swarm);
    });
  // Another operator may have removed a key meanwhile, which this run has then added again.
  if ((await personalKeysDigest(ws)) !== digest) return updatePersonalKeys(ws);

  const differences = outcomes.flatMap((outcome) => (outcome.ok ? outcome.value : []));
  warnOfOwnersKeys(ws, differences, known);

  const failure = describeFailures(outcomes.slice(0, outdated.length));
  if (failure !== null)
    throw new BeltError('partly', `Failed to update the personal SSH keys on ${failure}`, {
      hint: cmd`belt access finish`,
    });
  await requireAccountKeyFound(ws, differences);
}

/** Removes the lines that belt has added for `ssh_keys` from a server that leaves the cluster. */
export async function releasePersonalKeys(
  ws: WorkspaceView,
  servers: readonly MachineRecord[],
  timeoutMs: number,
): Promise<void> {
  if ((await personalKeysDigest(ws)) === '') return;

  const known = { ...(await knownKeys(ws)), listed: [] };
  const outcomes = await onHosts(ws, servers, (server) => {
    const shell = machineShell(ws, server, within(timeoutMs, ws.signal));
    return update(server, known, async (change) => parseKeys(await shell(keyScript(server, change), 'root')));
  });
  const failure = describeFailures(outcomes);
  if (failure !== null) ws.tell('left_behind', `The keys of ssh_keys may remain in authorized_keys on ${failure}`);
}
