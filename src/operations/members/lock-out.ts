/** `belt access lock-out` and `belt access finish`. A lock-out is a member's removal, with or without a store. */
import { existsSync } from 'node:fs';

import { BeltError, cmd } from '../../errors.ts';
import { readUserText, writeUserText } from '../../files/user-text.ts';
import { configData } from '../../config/config-file.ts';
import { clusterNamedIn } from '../../config/cluster-file.ts';
import { editYaml, valueAt } from '../../input/yaml-edit.ts';
import { type Members, operatorKeys } from '../../planning/members/members.ts';
import type { Step } from '../../planning/steps/step.ts';
import { noSwarm } from '../../planning/swarm/survey.ts';
import { noSshKey } from '../../state/cluster.ts';
import { readStoreFile } from '../../state/store-file.ts';
import { readBackupState } from '../../swarm/backups/record.ts';
import { requireCurrentSshKey } from '../../workspace/current-keys.ts';
import { confirmFacts } from '../../workspace/facts/confirm.ts';
import { endDryRun, propose, stepOn } from '../../workspace/propose.ts';
import { requireCluster } from '../../workspace/require-cluster.ts';
import { hasSwarm, withSwarm } from '../../workspace/swarm-session.ts';
import { recordAccess, retiredIds } from '../../workspace/withdrawals.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { storeKeys } from '../../workspace/write-keys.ts';
import { dueSteps } from '../access/finish-withdrawals.ts';
import { describeLeftovers, outsideCredentials } from '../access/leftovers.ts';
import { findInUse } from '../access/retire-keys.ts';
import { WITHDRAWALS } from '../access/ways.ts';
import { dropRecipients } from '../backup-schedules/recipients.ts';
import { hasBackups } from '../backup-store/save-access.ts';
import { revokeByName } from '../certs/operators.ts';
import { followRotation } from '../certs/rotate-authority.ts';
import { findUpward } from '../declaration/declared.ts';
import { addOwnKey, ownRecipient, requireOwnKeyFile } from '../keys/own-identity.ts';
import { ownMember } from '../store/store-client.ts';
import { changeMembers } from './declared-members.ts';
import { LOCKED_OUT, LOCK_OUTS } from './locked-out.ts';
import { finishAll, retireSharedKeys } from './remove-members.ts';

export interface LockOutRequest {
  /** The member or operator whose computer it was. A cluster with a store requires it. */
  readonly name: string | undefined;
  readonly timeoutMs: number;
}

/** The member whose key was on the computer. */
interface StolenMember {
  readonly name: string;
  readonly members: Members;
  /** The operator who runs the command stays a member, with another key. */
  readonly isOwn: boolean;
}

/** Throws unless this folder has all keys, and the managers have confirmed the facts. */
async function requireReady(ws: Workspace): Promise<void> {
  const { files } = requireCluster(ws);
  if (![files.sshKey, files.caKey].every(existsSync)) throw noSshKey(files.sshKey);
  if (!(await hasSwarm(ws))) throw noSwarm();

  await followRotation(ws);
  const failure = await confirmFacts(ws, { readOnly: true });
  if (failure !== null) throw failure;
  requireCurrentSshKey(ws);
}

/** Null without a store, and in a rerun for a member who has already left. */
async function findMember(ws: Workspace, name: string | undefined): Promise<StolenMember | null> {
  const members = readStoreFile(ws.cluster().files)?.members;
  if (members === undefined) return null;

  const own = await ownMember(ws, members);
  if (name !== undefined && Object.hasOwn(members, name)) return { name, members, isOwn: own.name === name };
  if (retiredIds(ws, LOCKED_OUT).some((entry) => entry.startsWith(`${name} `))) return null;

  const problem = name === undefined ? 'Specify whose computer it was' : `${name} is not a member of the store`;
  throw new BeltError(
    'usage',
    `${problem}. Otherwise the stolen member key still opens the store. Members: ${Object.keys(members).join(', ')}`,
    {
      hint: {
        commands: [cmd`belt access`],
        text: `If the computer had no member's key, specify your own name, ${own.name}.`,
      },
    },
  );
}

async function membersWithout(ws: Workspace, { name, members, isOwn }: StolenMember): Promise<Members> {
  const { [name]: stolen, ...others } = members;
  if (!isOwn) return others;

  const own = await ownRecipient(ws);
  return { ...members, [name]: { role: 'operator', key: own === stolen?.key ? await addOwnKey(ws) : own } };
}

/** Otherwise the next `belt apply` would refuse the file, because it has a locked-out key. */
function editClusterFile(ws: Workspace, name: string, key: string | undefined): void {
  const file = findUpward(ws.ports.cwd);
  const before = file === null ? '' : readUserText(file);
  const isListed = valueAt(configData({ name: file ?? '', content: before }), ['members', name]) !== undefined;
  if (file === null || !isListed || (clusterNamedIn(before) ?? ws.clusterName) !== ws.clusterName) {
    ws.tell('member_left', `${key === undefined ? 'Delete' : `Set ${key} as the key of`} ${name} in your cluster file`);
    return;
  }

  writeUserText(file, editYaml(before, ['members', name], key));
  ws.tell('member_left', `Updated members in ${file}. Commit that change.`);
}

async function removeMember(ws: Workspace, stolen: StolenMember): Promise<void> {
  const { name, members } = stolen;
  const after = await membersWithout(ws, stolen);
  await recordAccess(ws, { retired: { [LOCKED_OUT]: [`${name} ${members[name]?.key}`] } });
  editClusterFile(ws, name, after[name]?.key);
  await changeMembers(ws, after);
}

/** belt cannot tell which of their secret keys the computer had. */
async function readRecipients(ws: Workspace, member: StolenMember | null): Promise<string[]> {
  const { schedule } = await withSwarm(ws, ws.cluster(), readBackupState);
  const { [member?.name ?? '']: _stolen, ...staying } = readStoreFile(ws.cluster().files)?.members ?? {};
  return (schedule?.entry.recipients ?? []).filter((key) => !operatorKeys(staying).includes(key));
}

async function describePlan(
  ws: Workspace,
  member: StolenMember | null,
  recipients: readonly string[],
): Promise<string[]> {
  const lines: string[] = [];
  if (member !== null)
    lines.push(member.isOwn ? `give member ${member.name} a new key` : `remove member ${member.name}`);
  if (isReader(member)) return lines;

  if (recipients.length > 0) lines.push(`remove the backup recipients ${recipients.join(', ')}`);
  lines.push(...(await findInUse(ws, WITHDRAWALS)).map(({ summary }) => summary));
  if (hasBackups(ws)) lines.push('take a backup with the new keys');
  return lines;
}

/** A reader has no shared key. */
const isReader = (member: StolenMember | null): boolean => member?.members[member.name]?.role === 'reader';

const stepsOf = (ws: Workspace, lines: readonly string[]): Step[] =>
  lines.flatMap((line) => stepOn('rotate', [ws.clusterName], line));

const indented = (lines: readonly string[]): string[] => lines.map((line) => `  ${line}`);

/** Replaces every key that belt controls. Throws `partly` while work is left. A rerun replaces the keys again. */
export async function lockOut(ws: Workspace, { name, timeoutMs }: LockOutRequest): Promise<readonly Step[]> {
  await requireReady(ws);
  const member = await findMember(ws, name);
  if (member === null) await storeKeys(ws, {});
  if (member?.isOwn && member.members[member.name]?.key === (await ownRecipient(ws))) requireOwnKeyFile(ws);

  const recipients = await readRecipients(ws, member);
  const lines = await describePlan(ws, member, recipients);
  endDryRun(ws, stepsOf(ws, lines));

  const outside = ['Revoke these first if the computer had them, because they may give access to the new keys:'];
  const advice = isReader(member) ? [] : [...outside, ...indented((await outsideCredentials(ws)).slice(0, 2))];
  ws.tell('recovery_plan', ['Plan:', ...indented(lines), ...advice].join('\n'));
  await ws.ask({ code: 'apply', message: `Lock that computer out of cluster ${ws.clusterName}?`, default: false });
  await propose(ws, stepsOf(ws, lines), { summary: `lock out ${name ?? 'a computer'}` });

  if (!isReader(member)) {
    await recordAccess(ws, { retired: { [LOCK_OUTS]: [String(ws.ports.now())] } });
    await dropRecipients(ws, recipients);
  }
  if (member !== null) await removeMember(ws, member);
  else await retireSharedKeys(ws, []);
  if (member === null && name !== undefined)
    await withSwarm(ws, ws.cluster(), (swarm) => revokeByName(ws, swarm, [name]));

  const tellsLeftovers = !isReader(member) && readStoreFile(ws.cluster().files)?.removal == null;
  await finishAll(ws, { timeoutMs });
  if (tellsLeftovers) ws.tell('member_left', await describeLeftovers(ws));
  if (recipients.length > 0 && !isReader(member))
    ws.tell(
      'member_left',
      'Add the backup recipients again whose secret keys were not on that computer. belt apply adds all that the cluster file lists.',
    );
  return stepsOf(ws, lines);
}

/** Does the work that is due, and replaces any retired key that still works. Returns the steps that were due. */
export async function finishAccess(ws: Workspace, timeoutMs: number): Promise<readonly Step[]> {
  requireCluster(ws);
  await followRotation(ws);
  const failure = await confirmFacts(ws);
  if (failure !== null) throw failure;

  const lines = dueSteps(ws).map(({ summary }) => summary);
  const { names = [], certificates = [] } = readStoreFile(ws.cluster().files)?.removal ?? {};
  const leaving = [...new Set([...names, ...certificates])];
  if (leaving.length > 0) lines.unshift(`finish the removal of ${leaving.join(', ')}`);
  endDryRun(ws, stepsOf(ws, lines));

  if (lines.length > 0) ws.tell('recovery_plan', ['Plan:', ...indented(lines)].join('\n'));
  await propose(ws, stepsOf(ws, lines), { summary: 'finish the withdrawal of access' });
  await finishAll(ws, { timeoutMs, isThorough: true });
  return stepsOf(ws, lines);
}
