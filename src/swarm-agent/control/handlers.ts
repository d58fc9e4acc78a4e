/** Handlers for the calls that require a manager. The leader answers, whichever manager received the call. */
import type { Clock } from '../../concurrency/clock.ts';
import { BeltError } from '../../errors.ts';
import type { CALLS, CallName } from '../protocol/calls.ts';
import type { EngineController } from '../engine/controller.ts';
import type { EngineUnlocker } from '../engine/unlock.ts';
import type { Handler, Handlers } from '../rpc/dispatch.ts';
import { REPORT_RATE, RateLimiters } from '../rpc/limiter.ts';
import type { AuthorityRotation } from './authority-rotation.ts';
import type { CertificateCalls } from './certificate-calls.ts';
import type { ClusterCalls, Write } from './cluster-calls.ts';
import type { Enrolment } from './enrolment.ts';
import type { MeshController } from './mesh-controller.ts';
import type { LeaderContext, OnLeader } from './route.ts';

/** The cluster plane's calls and `join`. Excludes `forward`, which only carries other calls. */
export type LeaderCall =
  Exclude<{ [N in CallName]: (typeof CALLS)[N]['plane'] extends 'cluster' ? N : never }[CallName], 'forward'> | 'join';

export interface ClusterHandlersOptions {
  readonly onLeader: OnLeader;
  readonly calls: ClusterCalls;
  readonly certificates: CertificateCalls;
  readonly rotation: AuthorityRotation;
  readonly enrolment: Enrolment;
  readonly clock: Clock;
  readonly engines: EngineController;
  readonly unlocker: EngineUnlocker;
  readonly mesh: MeshController;
  /** Wakes the reconciliation of Docker Engines. */
  readonly wakeEngines: () => void;
  /** Opens a session, or returns the leader's address. */
  readonly session: Handler<'member.session'>;
}

/** Returns the handler table. A missing handler is a compile error. */
export function clusterHandlers({
  onLeader,
  calls,
  certificates,
  rotation,
  enrolment,
  clock,
  engines,
  unlocker,
  mesh,
  wakeEngines,
  session,
}: ClusterHandlersOptions): Handlers<LeaderCall> {
  const reports = new RateLimiters(REPORT_RATE);
  const updateDocker = (): void => {
    engines.pace.nodeChanged();
    wakeEngines();
  };

  return {
    'cluster.nodes': onLeader(() => calls.nodes()),
    'cluster.status': onLeader(() => calls.status()),
    'cluster.journal': onLeader((params) => calls.journal(params)),
    'journal.begin': onLeader((params, context) => calls.beginOperation(params, writeOf(context))),
    'journal.end': onLeader((params, context) => calls.endOperation(params, writeOf(context))),
    'notes.read': onLeader((params) => calls.readNote(params)),
    'notes.write': onLeader((params, context) => calls.writeNote(params, writeOf(context))),
    'backups.schedule': onLeader((_params, context) => calls.clearBackupSchedule(writeOf(context))),
    'mesh.phase': onLeader((params, context) => mesh.setPhase(params, writeOf(context))),
    'nodes.move': onLeader((params, context) => calls.move(params, writeOf(context))),
    'nodes.label': onLeader((params, context) => calls.label(params, writeOf(context)).finally(updateDocker)),
    'volumes.pin': onLeader((params, context) => calls.pin(params, writeOf(context)).finally(updateDocker)),
    'nodes.availability': onLeader((params, context) =>
      calls.availability(params, writeOf(context)).finally(updateDocker),
    ),
    'nodes.promote': onLeader((params, context) => calls.promote(params, writeOf(context)).finally(updateDocker)),
    'nodes.demote': onLeader((params, context) => calls.demote(params, writeOf(context))),
    'nodes.lead': onLeader((params) => calls.lead(params)),
    'nodes.remove': onLeader((params, context) => calls.remove(params, writeOf(context))),
    'nodes.place': onLeader((params, context) => calls.place(params, writeOf(context))),
    'nodes.inherit': onLeader((params, context) => mesh.inherit(params, writeOf(context))),
    'nodes.release': onLeader((params, context) => calls.release(params, writeOf(context))),
    'engine.keep-keys': onLeader(({ keep }, { request }) => unlocker.setKeyStorage(keep, request)),
    'token.show': onLeader((params) => certificates.showToken(params)),
    'token.rotate': onLeader((params, context) => certificates.rotateToken(params, writeOf(context))),
    'certs.list': onLeader((params) => certificates.list(params)),
    'certs.record': onLeader((params, context) => certificates.record(params, writeOf(context))),
    'certs.revoke': onLeader((params, context) => certificates.revoke(params, writeOf(context))),
    'ca.rotate': onLeader((params, context) => rotation.begin(params, writeOf(context))),
    'ca.status': onLeader(() => rotation.status()),
    join: onLeader((params, context) => enrolment.join(params, writeOf(context))),
    'member.enter': onLeader(({ address }, { caller }) => enrolment.enter(address, caller)),
    'member.issued': onLeader(({ certificate }) => enrolment.issued(certificate)),
    'member.spot': onLeader((params, context) => calls.spot(context.caller.name, params, writeOf(context))),
    'engine.report': onLeader(async (report, context) => {
      const { caller } = context;
      const now = clock.monotonic();
      const retryAfterMs = reports.of(caller.name, now).take(now);
      if (retryAfterMs > 0)
        throw new BeltError('refused', 'Too many engine status reports', { retryable: true, retryAfterMs });
      return engines.report(caller.name, report, context).finally(wakeEngines);
    }),
    'mesh.report': onLeader((report, { caller }) => mesh.report(caller.name, report).finally(wakeEngines)),
    // Only the leader holds sessions. Another manager returns the leader's address instead of forwarding the call.
    'member.session': session,
  };
}

function writeOf({ request, first, deadline, caller }: LeaderContext): Write {
  return { request, first: first ?? undefined, deadline, actor: `${caller.role} ${caller.name}` };
}
