/** The controller's duty that sends problems to the webhook, and calls the heartbeat URL. */
import { afterSending, dueNotices, type Observation, tracked, trackProblems } from '../../planning/problems/notices.ts';
import { noticesRecord, testRecord } from '../../swarm/notify/record.ts';
import type { RecordClient } from '../../swarm/records/cluster-record.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { type Channel, openChannel } from '../notify/channel.ts';
import { ENGINE_PROBLEM, observeProblems } from './observe-problems.ts';

/** The most notices per run. Chat services limit their webhooks to about one message a second. */
const BATCH = 15;

/** Returns why a request failed, or null. */
export async function sendNotices(ws: WorkspaceView): Promise<string | null> {
  const channel = openChannel(ws);
  if (channel === null) return null;
  return withSwarm(ws, ws.cluster(), async (swarm) => {
    await answerTest(swarm, channel);
    const observed = await observeProblems(ws, swarm);
    const failure = await deliver(swarm, channel, observed);
    // A missing heartbeat is the only way to report a webhook that does not work.
    if (failure !== null || observed.problems.some(({ id }) => id === ENGINE_PROBLEM)) return failure;
    return channel.beat();
  });
}

/** A notice is recorded after the webhook has accepted it, so a crash can repeat one but never loses one. */
async function deliver(swarm: RecordClient, channel: Channel, observed: Observation): Promise<string | null> {
  const stored = await noticesRecord.read(swarm);
  if (stored === null) return null;
  const moment = { now: stored.now ?? 0, settleMs: channel.settleMs };
  let problems = trackProblems(stored.value.problems, observed, moment);
  let base = await noticesRecord.write(swarm, { version: 1, isEnabled: true, problems }, stored);
  for (const notice of dueNotices(problems, moment).slice(0, BATCH)) {
    const failure = await channel.send(notice);
    if (failure !== null) return failure;
    problems = afterSending(problems, notice);
    base = await noticesRecord.write(swarm, { version: 1, isEnabled: true, problems }, base);
  }
  return null;
}

async function answerTest(swarm: RecordClient, channel: Channel): Promise<void> {
  const stored = await testRecord.read(swarm);
  if (stored?.value.isRequested !== true) return;
  const about = tracked(
    { id: 'test', message: 'The managers can send notifications to this webhook.' },
    stored.now ?? 0,
  );
  const failure = (await channel.send({ event: 'test', about })) ?? (await channel.beat());
  await testRecord.update(swarm, (test) => ({ ...test, isRequested: false, failure }));
}
