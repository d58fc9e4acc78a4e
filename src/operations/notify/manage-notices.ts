/** `belt notify`: turns notifications on and off, tests them, and lists the tracked problems. */
import { lookFor } from '../../concurrency/poll.ts';
import { failureIn, BeltError, cmd } from '../../errors.ts';
import type { Tracked } from '../../planning/problems/notices.ts';
import { readInstallation } from '../../swarm/controller/record.ts';
import { noticesRecord, testRecord } from '../../swarm/notify/record.ts';
import type { RecordClient } from '../../swarm/records/cluster-record.ts';
import { endDryRun } from '../../workspace/propose.ts';
import { hasSwarm, withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { NOTIFY_SECRETS } from './channel.ts';
import { setEnabled, NOTIFY_PURPOSE, notifySecrets } from './notify-settings.ts';
import { ensureController } from '../controller/ensure-controller.ts';
import { clusterExists } from '../../state/cluster.ts';
import type { ResourceChange } from '../declaration/resource-kind.ts';

/** A standby may have to take over first, and each request can take 20 s. */
const TEST = { forMs: 150_000, everyMs: 500 } as const;

export async function areNoticesEnabled(swarm: RecordClient): Promise<boolean> {
  return (await noticesRecord.value(swarm)).isEnabled && (await readInstallation(swarm)) !== null;
}

/** `belt apply` enables notifications if this computer has a URL. It only warns about an invalid one. */
export async function plannedNotices(ws: WorkspaceView): Promise<ResourceChange[]> {
  const secrets = await notifySecrets(ws).catch((error: unknown) => failureIn(error) && []);
  if (secrets.length === 0) return [];

  const isFormed = clusterExists(ws.home, ws.clusterName) && (await hasSwarm(ws));
  if (isFormed && (await withSwarm(ws, ws.cluster(), areNoticesEnabled))) return [];
  return [{ kind: 'notification channel', name: 'notify', change: 'create', summary: 'Notifications: enable' }];
}

async function requireEnabled(swarm: RecordClient): Promise<void> {
  if (!(await areNoticesEnabled(swarm)))
    throw new BeltError('failed', 'Notifications are not enabled', { hint: cmd`belt notify enable` });
}

/** Ends with a test from the managers. Throws `config` without a URL, and `failed` if the test fails. */
export async function enableNotices(ws: Workspace): Promise<void> {
  const secrets = await notifySecrets(ws);
  if (secrets.length === 0)
    throw new BeltError('config', 'No webhook or heartbeat URL is configured', {
      hint: { commands: [cmd`belt cluster update notify.webhook=-`], text: 'You can also set $BELT_NOTIFY_WEBHOOK.' },
    });
  await ensureController(ws, { purpose: NOTIFY_PURPOSE, secrets });
  endDryRun(ws, []);
  await withSwarm(ws, ws.cluster(), async (swarm) => {
    await setEnabled(ws, swarm, true);
    await runTest(ws, swarm);
  });
}

export async function disableNotices(ws: Workspace): Promise<void> {
  const secrets = Object.values(NOTIFY_SECRETS).map((name) => ({ name, value: null, label: name }));
  await ensureController(ws, { purpose: 'stop notifications', secrets });
  endDryRun(ws, []);
  await withSwarm(ws, ws.cluster(), (swarm) => setEnabled(ws, swarm, false));
  if ((await notifySecrets(ws)).length > 0)
    ws.tell('controller', 'belt apply enables notifications again until you remove the URLs from the configuration.');
}

export function testNotices(ws: WorkspaceView): Promise<void> {
  return withSwarm(ws, ws.cluster(), async (swarm) => {
    await requireEnabled(swarm);
    await runTest(ws, swarm);
  });
}

async function runTest(ws: WorkspaceView, swarm: RecordClient): Promise<void> {
  await testRecord.merge(swarm, (test) => ({ ...test, isRequested: true, failure: null }), ws.signal);
  const check = async (): Promise<{ readonly failure: string | null } | null> => {
    const test = await testRecord.value(swarm);
    return test.isRequested ? null : test;
  };
  const answer = await ws.during('check', 'Waiting for the managers to send a test', null, () =>
    lookFor(check, TEST, ws.signal),
  );
  if (answer === null)
    throw new BeltError('timeout', 'Timed out waiting for the controller to send a test', {
      hint: cmd`belt swarm status`,
    });
  if (answer.failure !== null)
    throw new BeltError('failed', answer.failure, {
      hint: {
        commands: [cmd`belt notify enable`],
        text: 'Check the URL, and that the managers can reach it. After status 400, try notify.format: slack.',
      },
    });
}

export interface ProblemRow extends Pick<Tracked, 'id' | 'severity' | 'subject' | 'message' | 'command' | 'cause'> {
  readonly since: string;
  readonly status: 'pending' | 'undelivered' | 'notified' | 'ending';
}

export function listProblems(ws: WorkspaceView): Promise<ProblemRow[]> {
  return withSwarm(ws, ws.cluster(), async (swarm) => {
    await requireEnabled(swarm);
    return (await noticesRecord.value(swarm)).problems.map(({ state, endedAt, since, ...problem }) => ({
      ...problem,
      since: new Date(since).toISOString(),
      status: ({ new: 'pending', due: 'undelivered', sent: endedAt === null ? 'notified' : 'ending' } as const)[state],
    }));
  });
}
