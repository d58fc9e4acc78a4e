/** The wrapper around every operation that the CLI or the library starts. It loads only the modules that one requires. */
import { existsSync } from 'node:fs';

import { asTimeout } from '../../concurrency/time-limit.ts';
import { BeltError, type ErrorCode, failureIn, isBeltError, NO_SWARM } from '../../errors.ts';
import { hasPendingWork } from '../../planning/machines/deferred.ts';
import { holdLogins } from '../../ssh/logins.ts';
import { readDeferredFile } from '../../state/deferred-file.ts';
import { forgetTunnelFailure, tunnelFailure } from '../../workspace/access/tunnel-failure.ts';
import { CommandJournal } from '../../workspace/command-journal.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { definitionOf } from './definitions.ts';
import { FIRST_READS } from './first-reads.ts';
import type { CommandLink } from '../../swarm/client/command-link.ts';
import { formatCommand } from '../../hint.ts';
import { clusterExists, clusterFiles } from '../../state/cluster.ts';
import type { UnfinishedRestore } from '../../planning/recovery/unfinished.ts';
import { refuseEarly } from '../../workspace/generation/fence.ts';
import { DryRun } from '../../workspace/propose.ts';
import { withStores } from './with-store.ts';

const noticeSwarm = () => import('../hosts/notice-swarm.ts');

export const usesToken = ({ command, ports }: Workspace): boolean =>
  definitionOf(command).takesToken === true && Boolean(ports.env['BELT_TOKEN']);

/** Runs `act` as the operation `ws.command`, by its definition. A dry run can reject with `DryRun`. */
export async function runOperation<T>(ws: Workspace, act: (ws: Workspace) => Promise<T>): Promise<T> {
  // CI systems pass a missing secret as an empty value.
  if (ws.ports.env['BELT_TOKEN'] === '' && definitionOf(ws.command).takesToken)
    ws.tell('stack_warning', 'BELT_TOKEN is set but empty, so it is ignored. Check that this job can read the secret.');

  forgetTunnelFailure(ws);
  using _logins = holdLogins();
  using link = await linkFor(ws);
  const linked = link === undefined ? ws : ws.with({ link });

  if (!usesToken(ws))
    return await withStores(linked, () => explainingFirewalls(linked, (own) => runOnCluster(own, act)));
  const { withToken } = await import('../tokens/use-token.ts');
  return await withToken(linked, ({ env }, choice) => runOnCluster(linked.with(choice, { env }), act));
}

/** The errors that an agent behind a firewall can cause. */
const CONNECTION_ERRORS: readonly ErrorCode[] = ['unreachable', 'no_quorum', 'timeout', 'failed', 'partly'];

async function findClosedAgents(ws: Workspace, unreached: ReadonlySet<string>): Promise<BeltError | null> {
  if (unreached.size === 0 || ws.signal.aborted || !clusterExists(ws.home, ws.clusterName)) return null;

  const hosts = await import('../hosts/closed-agents.ts');
  return hosts.findClosedAgents(ws, [...unreached]).catch((error: unknown) => {
    failureIn(error);
    return null;
  });
}

/** Adds the remedy if `act` fails, or returns a command's exit code for a failure, and a machine's firewall blocks its agent. */
async function explainingFirewalls<T>(origin: Workspace, act: (ws: Workspace) => Promise<T>): Promise<T> {
  const unreachedAgents = new Set<string>();
  const result = await act(origin.with({ unreachedAgents })).catch(async (error: unknown) => {
    if (!isBeltError(error) || !CONNECTION_ERRORS.includes(error.code)) throw error;

    const closed = await findClosedAgents(origin, unreachedAgents);
    if (closed === null) throw error;
    const { code, message, machine, reason } = error;
    throw new BeltError(code, `${message}\n${closed.message}`, { machine, reason, cause: error, hint: closed.hint });
  });

  const closed = typeof result === 'number' && result !== 0 ? await findClosedAgents(origin, unreachedAgents) : null;
  if (closed !== null)
    origin.tell(
      'network_refusal',
      `${closed.message}. To open it, run: ${closed.hint?.commands?.map(formatCommand).join()}`,
    );
  return result;
}

async function linkFor({ command }: Workspace): Promise<CommandLink | undefined> {
  const { readsFirst, addsManagers } = definitionOf(command);
  if (readsFirst === undefined) return undefined;

  const link = new (await import('../../swarm/client/command-link.ts')).CommandLink();
  if (addsManagers) link.changingManagers();
  link.reads.begin();
  return link;
}

async function loginsFor(ws: Workspace): Promise<Disposable | undefined> {
  if (definitionOf(ws.command).logsInAhead !== true) return undefined;
  return (await import('../../workspace/access/log-in-ahead.ts')).logInAhead(ws);
}

/** The command itself reports an unusable folder. */
function hasRestoreFile(ws: Workspace): boolean {
  try {
    return existsSync(clusterFiles(ws.home, ws.clusterName).restore);
  } catch (error) {
    failureIn(error);
    return false;
  }
}

/** Warns of a cluster restore that this folder has begun. */
async function noticeRestore(ws: Workspace): Promise<UnfinishedRestore | undefined> {
  if (ws.command === 'backup restore' || !hasRestoreFile(ws)) return undefined;

  const { ownRestore } = await import('../../workspace/unfinished-restore.ts');
  const asksManagers = definitionOf(ws.command).inventory !== 'quick';
  const restore = await ownRestore(ws, { asksManagers });
  if (restore !== undefined) ws.tell('old_backup', `${restore.message}. Run: ${formatCommand(restore.commands[0])}`);
  return restore;
}

/** A refused command changes nothing, not even on lost machines. */
const isFailure = (error: unknown): boolean =>
  ['partly', 'failed', 'timeout'].some((code) => isBeltError(error) && error.code === code);

/** A failure here does not change the command's result. */
async function catchUp(ws: Workspace): Promise<void> {
  const { catchesUp } = definitionOf(ws.command);
  if (catchesUp === undefined || ws.choice.dryRun || !clusterExists(ws.home, ws.clusterName)) return;
  if (catchesUp === 'brief' && !hasPendingWork(readDeferredFile(clusterFiles(ws.home, ws.clusterName).folder))) return;

  const { finishDeferred } = await import('../deferred/finish-deferred.ts');
  const failure = await finishDeferred(ws, catchesUp).catch(failureIn);
  if (failure !== undefined) ws.tell('deferred', `Failed to finish the deferred changes: ${failure.message}`);
}

/** A replaced cluster's folder can still read and plan. It must not take the result for the state of its successor. */
async function warnIfReplaced(ws: Workspace): Promise<void> {
  // A restore starts a generation of its own.
  if (ws.command.endsWith(' restore')) return;

  const refusal = await refuseEarly(ws).catch(failureIn);
  if (refusal?.code === 'refused') ws.tell('another_swarm', `${refusal.message}. ${refusal.hint?.text}`);
}

/** Throws `partly` unless the access that the command has taken away has ended, also for a later restore. */
async function finishAccessChange(ws: Workspace, { resumes = false } = {}): Promise<void> {
  if (!(ws.unsaved.hasAccessChange || resumes) || ws.choice.dryRun || !clusterExists(ws.home, ws.clusterName)) return;

  const { unfinishedWork } = await import('../../workspace/withdrawals.ts');
  if (!ws.unsaved.hasAccessChange && Object.keys(unfinishedWork(ws)).length === 0) return;
  await (await import('../access/finish-withdrawals.ts')).finishCommand(ws);
}

async function warnOfAccessChange(ws: Workspace): Promise<void> {
  const failure = await finishAccessChange(ws).catch(failureIn);
  if (failure !== undefined) ws.tell('keys_not_revoked', `${failure.message}\nRun: belt access finish`);
}

async function withAgentCheck<T>(ws: Workspace, act: (ws: Workspace) => Promise<T>): Promise<T> {
  const { oldAgents } = definitionOf(ws.command);
  if (oldAgents === 'allow') return act(ws);

  const { refuseOldAgents, upgradeOldAgents } = await import('./old-agents.ts');
  return oldAgents === 'upgrade' ? upgradeOldAgents(ws, act) : refuseOldAgents(ws, act);
}

async function explainNoSwarm(ws: Workspace, error: BeltError): Promise<unknown> {
  const { explainFolderFromBackup } = await import('./folder-from-backup.ts');
  return (await explainFolderFromBackup(ws)) ?? (await noticeSwarm()).pointToAdoption(ws, error);
}

async function runOnCluster<T>(origin: Workspace, act: (ws: Workspace) => Promise<T>): Promise<T> {
  const journal = new CommandJournal(origin);
  const ws = origin.with({ journal });
  const { inventory, precedesSwarm, movesContext, readsFirst, catchesUp, explainsOutage } = definitionOf(ws.command);
  using _logins = await loginsFor(ws);
  // An operation that refreshes the inventory itself may select another cluster first.
  if (readsFirst !== undefined && inventory !== 'cached')
    await (await import('../../workspace/read-ahead.ts')).readAhead(ws, FIRST_READS[readsFirst]);
  if (inventory !== 'cached')
    await (await import('../../workspace/inventory/refresh.ts')).refreshBeforeCommand(ws, inventory);
  const restore = inventory === 'cached' ? undefined : await noticeRestore(ws);

  const run = (): Promise<T> =>
    withAgentCheck(ws, act).catch((error: unknown) => {
      throw ws.signal.aborted ? error : asTimeout(error);
    });
  const journaled = journal.around(run, { sendsBacklog: inventory === 'current' });
  const result = await journaled.catch(async (error: unknown) => {
    if (!ws.signal.aborted) await warnOfAccessChange(ws);
    if (error instanceof DryRun || isBeltError(error, 'no_quorum')) await warnIfReplaced(ws);
    const hasNoSwarm = isBeltError(error) && error.reason === NO_SWARM;
    // The advice to form a swarm is wrong if the machines were created for a restore.
    if (hasNoSwarm && restore !== undefined)
      throw new BeltError(error.code, `${error.message}. ${restore.message}`, {
        hint: { commands: restore.commands, verbatim: true },
      });
    if (hasNoSwarm) throw await explainNoSwarm(ws, error);
    // Lost machines must also be stopped while another node or region is down.
    const hasRun = catchesUp === 'patient' ? !isBeltError(error, 'usage') : isFailure(error);
    if (hasRun && !ws.signal.aborted) await catchUp(ws);
    if (!isBeltError(error, 'no_quorum')) throw error;
    const known = tunnelFailure(ws) ?? (await noticeSwarm()).pointToDetach(ws, error);
    throw explainsOutage
      ? await (await import('../recovery/recover/explain-outage.ts')).explainOutage(ws, known)
      : known;
  });

  await warnIfReplaced(ws);
  await catchUp(ws);
  if (precedesSwarm) await (await noticeSwarm()).warnOfUnmanagedSwarm(ws);
  if (movesContext && !ws.choice.dryRun) await (await import('../docker/docker-context.ts')).refreshContext(ws);
  await finishAccessChange(ws, { resumes: definitionOf(ws.command).changesAccess });
  return result;
}
