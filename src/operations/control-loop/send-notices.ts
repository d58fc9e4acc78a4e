/** The controller's duty that reports problems to the webhook, the hook and the metrics, and calls the heartbeat URL. */
import { afterSending, dueNotices, nestNotices, tracked, trackProblems } from '../../planning/problems/notices.ts';
import { openProblemsRecord, noticesRecord, testRecord } from '../../swarm/notify/record.ts';
import type { RecordClient } from '../../swarm/records/cluster-record.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { type Channel, openChannel } from '../notify/channel.ts';
import { cmd } from '../../hint.ts';
import { isInScope, type Observation, warning } from '../../planning/problems/problem.ts';
import { ENGINE_PROBLEM } from '../engines/problems.ts';
import { observeProblems } from '../status/find-problems.ts';
import type { ControllerHook } from './controller-hook.ts';
import { OPEN_PROBLEMS_MAX } from '../../schemas/open-problems.ts';
import { causesOf } from '../../planning/metrics/problems.ts';

/** The most notices per run. Chat services limit their webhooks to about one message a second. */
const BATCH = 15;

/** Returns why a request failed, or null. */
export async function sendNotices(ws: WorkspaceView, hook: ControllerHook): Promise<string | null> {
  const channel = openChannel(ws);
  const isOnManager = Boolean(ws.ports.env['BELT_CONTROLLER']);
  if (channel === null && !isOnManager && !hook.isSet) return null;

  return withSwarm(ws, ws.cluster(), async (swarm) => {
    if (channel !== null) await answerTest(ws, swarm);
    const observed = await observeProblems(ws, swarm);
    const failure = channel && (await deliver(swarm, channel, observed));
    if (isOnManager) await publish(swarm, observed);
    await hook.report(ws, observed);

    // A missing heartbeat is the only way to report a webhook that does not work.
    if (failure !== null || observed.problems.some(({ id }) => id === ENGINE_PROBLEM)) return failure;
    return channel?.beat() ?? null;
  });
}

/** Stores the open problems for the exporter, whose read-only certificate cannot run the checks. */
async function publish(swarm: RecordClient, observed: Observation): Promise<void> {
  const current = observed.problems.map(({ id, severity }) => [id, severity] as const);
  await openProblemsRecord.update(swarm, (record) => {
    const unseen = Object.entries(record.severities).filter(([id]) => isInScope(id, observed.unknown ?? []));
    const severities = Object.fromEntries([...unseen, ...current].slice(0, OPEN_PROBLEMS_MAX));
    return { ...record, severities, causes: causesOf(observed.problems.filter(({ id }) => id in severities)) };
  });
}

/** A notice is recorded after the webhook has accepted it, so a crash can repeat one but never loses one. */
async function deliver(swarm: RecordClient, channel: Channel, observed: Observation): Promise<string | null> {
  const stored = await noticesRecord.read(swarm);
  const moment = { now: stored.now ?? 0, settleMs: channel.settleMs };
  let problems = trackProblems(stored.value.problems, observed, moment);
  let base = await noticesRecord.write(swarm, { version: 1, isEnabled: true, problems }, stored);

  const due = dueNotices(problems, moment);
  for (const notice of (channel.isChat ? nestNotices(due) : due).slice(0, BATCH)) {
    const failure = await channel.send(notice);
    if (failure !== null) return failure;
    problems = afterSending(problems, notice);
    base = await noticesRecord.write(swarm, { version: 1, isEnabled: true, problems }, base);
  }
  return null;
}

async function answerTest(ws: WorkspaceView, swarm: RecordClient): Promise<void> {
  const stored = await testRecord.read(swarm);
  // The operator may have changed the URLs just before the request.
  const channel = openChannel(ws);
  if (!stored.value.isRequested || channel === null) return;

  const about = tracked(
    {
      ...warning('test', 'The managers can send notifications to this webhook.', cmd`belt swarm status`),
      severity: 'notice',
    },
    stored.now ?? 0,
  );
  const failure = (await channel.send({ event: 'test', about })) ?? (await channel.beat());
  await testRecord.update(swarm, (test) => ({ ...test, isRequested: false, failure }));
}
