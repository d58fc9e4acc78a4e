/** Collects the answers that show whether a swarm is really lost. */
import { within } from '../../concurrency/clock.ts';
import { lookFor } from '../../concurrency/poll.ts';
import { BACKUP_ID } from '../../planning/backups/manifest.ts';
import { isDown } from '../../planning/machines/fleet.ts';
import {
  judgeWitnesses,
  type RecoveryScope,
  type RecoveryVerdict,
  reportingOtherLeader,
  type Witnesses,
} from '../../planning/recovery/witnesses.ts';
import type { Answer } from '../../planning/swarm/survey.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { SILENT } from '../../workspace/listener.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { cachedDestination, openDestination } from '../backup-store/destination.ts';
import type { RegionMove } from './relocate-machines.ts';
import { ANSWER_MS } from '../../workspace/silence-watch.ts';

/** The destination can only cause a warning, so it must not hold up a recovery for long, ms. */
const DESTINATION_MS = 5_000;

/** How long a worker may keep its session with a dead leader, ms. Large swarms send fewer heartbeats. */
const sessionLifeMs = (machines: number): number => Math.min(40_000, Math.max(15_000, machines * 8));

export interface Observed extends Pick<Witnesses, 'answers' | 'fleet'> {
  /** When the newest backup was taken, ms since 1970, if the caller has read the destination. */
  readonly newestBackupAt?: number | undefined;
  readonly relocation?: RegionMove | null | undefined;
}

/** The operator has answered for the silence of a lost region. A machine that reports a leader still counts. */
function withoutDeclared(observed: Observed): Pick<Witnesses, 'answers' | 'fleet'> {
  const { answers, fleet, relocation } = observed;
  if (!relocation) return observed;

  const declared = new Set([...relocation.lost, ...relocation.moves].map(({ name }) => name));
  const remaining = fleet?.machines.filter(({ name }) => !declared.has(name)) ?? [];
  return {
    answers: answers.filter(({ machine, health, wrong }) => health !== null || wrong || !declared.has(machine)),
    fleet: fleet && { ...fleet, down: fleet.down.filter((one) => remaining.some((machine) => isDown([one], machine))) },
  };
}

/** Throws as {@link judgeWitnesses} does. */
export async function askWitnesses(
  ws: WorkspaceView,
  swarm: Pick<Swarm, 'healths'>,
  observed: Observed,
  scope: RecoveryScope,
): Promise<RecoveryVerdict> {
  const [answers, backupAt] = await Promise.all([
    confirmLeaders(ws, swarm, observed.answers, scope),
    observed.newestBackupAt ?? readNewestBackupTime(ws),
  ]);
  const backupAgeMs = backupAt === null ? null : ws.ports.now() - backupAt;
  return judgeWitnesses({ ...withoutDeclared({ ...observed, answers }), backupAgeMs }, scope);
}

/** A node takes seconds to notice that its leader has died, so its report counts only if it outlasts that time. */
async function confirmLeaders(
  ws: WorkspaceView,
  swarm: Pick<Swarm, 'healths'>,
  answers: readonly Answer[],
  { managerIds, allowSplitBrain }: RecoveryScope,
): Promise<readonly Answer[]> {
  const names = reportingOtherLeader(answers, managerIds);
  if (names.length === 0 || allowSplitBrain) return answers;

  const latest = new Map(answers.map((answer) => [answer.machine, answer]));
  const haveLostLeader = async (): Promise<true | null> => {
    // A node that stops answering has not withdrawn its report.
    for (const answer of await swarm.healths(names, ANSWER_MS))
      if (answer.health !== null) latest.set(answer.machine, answer);
    return reportingOtherLeader([...latest.values()], managerIds).length === 0 || null;
  };
  await ws.during('look', 'checking whether the leader is still running', null, () =>
    lookFor(haveLostLeader, { forMs: sessionLifeMs(answers.length), everyMs: 500 }, ws.signal),
  );
  return [...latest.values()];
}

/** Null if the cluster's destination has no backup or does not answer. */
async function readNewestBackupTime(ws: WorkspaceView): Promise<number | null> {
  const signal = within(DESTINATION_MS, ws.signal);
  const bounded = ws.with({}, { signal, listener: SILENT });
  try {
    const { store } = await openDestination(bounded, cachedDestination(ws));
    const ids = (await store.list('catalog')).map(({ name }) => name.replace(/\.json$/, ''));
    const newest = ids
      .filter((id) => BACKUP_ID.test(id))
      .sort()
      .at(-1);
    return Date.parse(newest?.replace(BACKUP_ID, '$1-$2-$3T$4:$5:$6Z') ?? '') || null;
  } catch (error) {
    if (ws.signal.aborted) throw error;
    return null;
  }
}
