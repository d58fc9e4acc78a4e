/**
 * Heartbeats (paper, section 5.2): they hold the followers' loyalty, carry the commit index to those who have nothing
 * else to receive, confirm read rounds and measure round trips.
 */
import type { Core } from './core.ts';
import type { Heartbeat, HeartbeatReply } from './types.ts';
import { logRollbackError } from './log-rollback.ts';

/** To every member: I lead, so much is committed, answer to the newest read round. */
export function broadcastHeartbeat(core: Core): void {
  core.heartbeatDue = core.now + core.timing.heartbeatMs;
  const { term, id: from, timing, now: sentAt, reads } = core;
  for (const { id: to, match } of core.progress.values()) {
    const commit = core.rules.heartbeatCommit(core.commit, match);
    core.send({
      type: 'heartbeat',
      from,
      to,
      term,
      commit,
      round: reads.lastRound,
      sentAt,
      electionMs: timing.electionMs,
    });
  }
}

export function onHeartbeat(core: Core, heartbeat: Heartbeat): void {
  core.timing.told(heartbeat.electionMs);
  // The leader tells of nothing that this member has not acknowledged.
  if (heartbeat.commit > core.log.lastIndex) throw logRollbackError(core.log.lastIndex, heartbeat.commit);
  core.commitTo(heartbeat.commit);
  core.send({
    type: 'heartbeat-reply',
    from: core.id,
    to: heartbeat.from,
    term: core.term,
    round: heartbeat.round,
    sentAt: heartbeat.sentAt,
  });
}

/** A leader that answers its successor so soon was held up, and not dead, ms. */
const HELD_UP_MS = 2_000;

/** The round trip of a reply feeds the timeouts, and so does who gives it. */
export function measure(core: Core, reply: HeartbeatReply): void {
  const { timing, now } = core;
  const { doubted } = timing;
  let changed = timing.measured(reply.from, reply.sentAt, now);
  if (doubted?.leader === reply.from) {
    timing.doubted = null;
    if (now - doubted.at < HELD_UP_MS) changed = timing.heldUp(doubted.electionMs, now) || changed;
  }
  if (changed) core.event({ what: 'timeouts', heartbeatMs: timing.heartbeatMs, electionMs: timing.electionMs });
}
