/**
 * The operator's half of replacing the CA. The new one is on disk before the cluster hears of it; the operator trusts
 * both from then on, changes to a certificate of the new one when that signs, and drops the old one last. After a crash
 * each part is found where it stands.
 */
import { existsSync, readFileSync } from 'node:fs';

import { createAuthority, exportKey, readPem, type Authority } from '../../certs/authority.ts';
import { generationOf, signedByOne } from '../../certs/identity.ts';
import { realPace } from '../../concurrency/clock.ts';
import { lookFor, whileFailing } from '../../concurrency/poll.ts';
import { BeltError, isBeltError } from '../../errors.ts';
import type { ClusterFiles } from '../../state/cluster.ts';
import type { Step } from '../../planning/steps/step.ts';
import { startHint } from '../../machines/start-hint.ts';
import { isAgentDown } from '../../planning/nodes/liveness.ts';
import { compressNames } from '../../range/compress.ts';
import type { CallResult } from '../../swarm-agent/protocol/calls.ts';
import type { Report } from '../../machines/progress.ts';
import { ownCertificate, readRoots } from '../../workspace/cluster-credentials.ts';
import type { Preview } from '../preview.ts';
import { rotateSteps } from '../../planning/swarm/rotate-steps.ts';
import { hasQuorum, noSwarm } from '../../planning/swarm/survey.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { runPlan } from '../../workspace/run-plan.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { CA_PASSPHRASE, issueOperator } from '../../workspace/new-cluster.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { withRetired } from '../backup-store/backup-trust.ts';
import { endWithPreview } from '../preview.ts';
import { nextFiles, readNextAuthority } from '../../workspace/next-authority.ts';
import { tryUpdatingController } from '../controller/install-controller.ts';
import { requireCorrectClock } from '../../swarm/client/clocks.ts';
import { writeKeys } from '../../workspace/write-keys.ts';
import { requireCurrentSshKey } from '../../workspace/current-keys.ts';

type Status = CallResult<'ca.status'>;
const LOOK_MS = 300;
/** How long an election in between may take, ms. */
const ELECTION = { forMs: 10_000, everyMs: LOOK_MS } as const;
/** The managers stop waiting for a node that is down within this time, ms. */
const DISTRIBUTION = { forMs: 30_000, everyMs: LOOK_MS } as const;
/** How long another command's lock is waited for, ms. */
const LOCKED = { forMs: 60_000, everyMs: LOOK_MS } as const;

/** What the managers go through, a step of the plan each. */
const PHASES = ['trust', 'reissue', 'retire'] as const;

export interface RotationOptions {
  readonly timeoutMs: number;
  /** False ends the wait as soon as only nodes that are down are left. */
  readonly awaitsDownNodes: boolean;
  /** Runs with the next CA's certificate, before the managers get it. */
  readonly beforeChange?: (next: string) => Promise<void>;
}

/**
 * Rotates until every node has a certificate of the new CA, or `timeoutMs` is over: then what is still waited for comes
 * back. The cluster is locked only while files change, not while nodes are waited for: they may be ones that another
 * command has to start.
 */
export async function rotateAuthority(ctx: Workspace, options: RotationOptions): Promise<Status> {
  if (ctx.choice.dryRun) endWithPreview(ctx, await previewRotation(ctx));
  // The controller gets all of this folder's keys.
  requireCurrentSshKey(ctx);
  await needManagers(ctx);
  return ctx.during('renew', 'rotating the CA', null, (report) => rotate(ctx, options, report));
}

/** The managers finish a rotation by themselves, and then reject this folder's certificate. This replaces it. */
export async function followRotation(ws: Workspace): Promise<void> {
  const next = readNextAuthority(ws.cluster().files, ws.ports.env[CA_PASSPHRASE] || undefined);
  if (next === null || ws.choice.dryRun) return;

  const read = (): Promise<Status> => withSwarm(ws, ws.cluster(), (swarm) => swarm.cluster('ca.status', {}));
  const distributed = async (): Promise<Status | null> => {
    const status = await asEither(ws, next, read);
    return status.phase === 'trust' ? null : status;
  };
  const status = await lookFor(distributed, DISTRIBUTION, ws.signal);
  if (status?.roots?.some((root) => root.trim() === next.certificate.trim())) await changeOver(ws, next);
}

async function rotate(ctx: Workspace, options: RotationOptions, report: Report): Promise<Status> {
  const { timeoutMs, awaitsDownNodes, beforeChange } = options;
  const next = await ctx.change(({ files, store }) => nextAuthority(ctx, files, store.state.cluster.id));
  const ask: Ask = (act) => asEither(ctx, next, () => withSwarm(ctx, ctx.cluster(), act));
  const steps = await ask(planFor);
  await beforeChange?.(next.certificate);

  // A controller that has both CAs follows the rotation by itself, even if this command is interrupted.
  const problem = await tryUpdatingController(ctx);
  if (problem !== null) ctx.tell('controller_problem', problem);

  const deadline = performance.now() + timeoutMs;
  let status = await ask((swarm) =>
    swarm.cluster('ca.rotate', { certificate: next.certificate, key: exportKey(next) }),
  );
  const phases = [...PHASES];
  const follow = async (): Promise<void> => {
    const phase = phases.shift();
    while (!isOver(phase, status)) {
      const isStuck = !awaitsDownNodes && (await ask((swarm) => awaitsOnlyDownNodes(swarm, status)));
      const late = performance.now() < deadline && !isStuck ? null : rotationLeft(status);
      if (late !== null) throw late;
      status = await lookAgain(ctx, next, ask, status, report);
    }
    if (phases.length === 0) await dropOld(ctx, next, ask);
  };
  try {
    await runPlan(ctx, { steps, actions: { rotate: follow }, managers: null, withoutLease: true });
  } catch (error) {
    if (!isBeltError(error, 'partly')) throw error;
    report({ failed: status.total - status.renewed });
  }
  return status;
}

/**
 * A CA is made for nodes that will change over to it: without any, both would be believed and neither dropped. Its key
 * goes to managers that most of those known here name; where these are gone, only the operator can say who manages.
 */
async function needManagers(ctx: Workspace): Promise<void> {
  const isBegun = nextFiles(ctx.cluster().files).every(existsSync);
  const look = withSwarm(ctx, ctx.cluster(), async (swarm) => {
    const survey = await swarm.census();
    const { voters, leader, epoch, agreed } = survey;
    if (!isBegun && voters.length === 0) throw noSwarm();
    await requireCorrectClock(swarm, ctx.ports.now);
    if (agreed || !hasQuorum(survey)) return;
    const names = compressNames(voters.map(({ name }) => name));
    const message = `Too few of the known managers remain to confirm who the current managers are. Send the new CA key to ${names}?`;
    await ctx.ask({ code: 'new_managers', message, default: false });
    swarm.cache.learnManagers(voters, leader, { epoch });
  });
  await look.catch((error: unknown) => {
    // A rotation that was interrupted gives the operator another certificate first.
    if (!isBegun || !isBeltError(error, 'certificate')) throw error;
  });
}

async function awaitsOnlyDownNodes(swarm: Swarm, { phase, waiting }: Status): Promise<boolean> {
  if (phase !== 'reissue' || waiting.length === 0) return false;
  const { nodes } = await swarm.cluster('cluster.nodes', {});
  return waiting.every((name) => isAgentDown(nodes.find((node) => node.name === name)));
}

type Ask = <T>(act: (swarm: Swarm) => Promise<T>) => Promise<T>;

function isOver(phase: (typeof PHASES)[number] | undefined, { phase: now }: Status): boolean {
  return now === 'none' || phase === undefined || PHASES.indexOf(now) > PHASES.indexOf(phase);
}

/** Tells how far the managers are, follows them with the operator's own certificate, and asks once more. */
async function lookAgain(ctx: Workspace, next: Authority, ask: Ask, last: Status, report: Report): Promise<Status> {
  const { phase, waiting, renewed, total } = last;
  const waits = waiting.length === 0 ? 'removing the old CA' : `waiting for ${waiting.slice(0, 3).join(', ')}`;
  report({ done: renewed, total, note: phase === 'trust' ? 'distributing the new CA' : waits });
  if (phase !== 'trust') await changeOver(ctx, next);
  await realPace.sleep(LOOK_MS, ctx.signal);
  // While managers elect a leader, none can say how far it is.
  return whileFailing('no_quorum', () => ask((swarm) => swarm.cluster('ca.status', {})), ELECTION, ctx.signal);
}

/** The operator's side trusts the new CA alone. */
async function dropOld(ctx: Workspace, next: Authority, ask: Ask): Promise<void> {
  await changeOver(ctx, next);
  await ask((swarm) => {
    swarm.cache.dropCertificates();
    return swarm.recordOwn();
  });
  await briefly(ctx, ({ files }) => {
    const former = readRoots(files).filter((root) => root.trim() !== next.certificate.trim());
    const retired = former.map((root) => ({ root, at: ctx.ports.now() }));
    return writeKeys(ctx, {
      ...withRetired(files, retired),
      [files.caCertificate]: rootsText([next.certificate]),
      ...Object.fromEntries(nextFiles(files).map((file) => [file, null])),
    });
  });
}

/** What a rotation would do. */
async function previewRotation(ws: WorkspaceView): Promise<Preview> {
  return { steps: await withSwarm(ws, ws.cluster(), planFor) };
}

/** What is printed, and carried out. */
async function planFor(swarm: Swarm): Promise<Step[]> {
  const { nodes } = await swarm.cluster('cluster.nodes', {});
  return rotateSteps(
    nodes.map(({ name }) => name),
    await swarm.census(),
  );
}

/**
 * What a rotation that was left before its end has reached, by its phase: `partly`; null where it is done. `driverOf`:
 * how nodes that are off are switched on.
 */
export function rotationLeft(
  { phase, renewed, total, waiting }: Status,
  driverOf: (name: string) => string | undefined = () => undefined,
): BeltError | null {
  if (phase === 'none') return null;
  const names = waiting.length === 0 ? '' : `: ${compressNames(waiting)}`;
  const text = {
    trust: `The CA rotation is incomplete. Some nodes have not received the new CA${names}`,
    reissue: `The CA rotation is incomplete, so the old CA is still trusted. Renewed ${renewed} of ${total} nodes; still waiting${names}`,
    retire: `The CA rotation is incomplete. All certificates are renewed, but some nodes still trust the old CA${names}`,
  }[phase];
  return new BeltError('partly', text, {
    hint: { ...startHint(waiting, driverOf), rerun: true },
  });
}

/**
 * Locks the cluster for a moment, after the present holder. Rejects with `locked` where that takes longer than a
 * command should.
 */
function briefly(ctx: Workspace, act: (open: { readonly files: ClusterFiles }) => Promise<void>): Promise<void> {
  return whileFailing('locked', () => ctx.change(act), LOCKED, ctx.signal);
}

/** The CA to come: the one a run before this has made, or a new one, its key on disk before its certificate. */
async function nextAuthority(ctx: WorkspaceView, files: ClusterFiles, clusterId: string): Promise<Authority> {
  const passphrase = ctx.ports.env[CA_PASSPHRASE] || undefined;
  const [certificate, key] = nextFiles(files);
  const roots = readRoots(files);
  const begun = readNextAuthority(files, passphrase);
  if (begun !== null && roots.some((root) => root.trim() === begun.certificate.trim())) return begun;

  const generation = generationOf(roots[0] ?? '') + 1;
  const next = begun ?? createAuthority(clusterId, ctx.ports.now(), generation);
  await writeKeys(ctx, {
    [key]: exportKey(next, passphrase),
    [certificate]: next.certificate,
    [files.caCertificate]: rootsText([...roots, next.certificate]),
  });
  return next;
}

/** The roots the operator's side trusts, the signing one first. */
const rootsText = (roots: readonly string[]): string => [...new Set(roots.map((root) => `${root.trim()}\n`))].join('');

/** From now on the new CA signs here too, and the operator's own certificate is of it. */
async function changeOver(ctx: Workspace, next: Authority): Promise<void> {
  // A member of a store can get a certificate of the new CA before the keys change.
  const isDone = (files: ClusterFiles): boolean =>
    holdsOne(files, next) && readRoots(files)[0]?.trim() === next.certificate.trim();
  if (isDone(ctx.cluster().files)) return;

  const passphrase = ctx.ports.env[CA_PASSPHRASE] || undefined;
  await briefly(ctx, async ({ files }) => {
    if (isDone(files)) return;
    await writeKeys(ctx, {
      [files.caKey]: exportKey(next, passphrase),
      [files.caCertificate]: rootsText([next.certificate, ...readRoots(files)]),
    });
    issueOperator(files, next, ownCertificate(files).name, ctx.ports.now());
  });
}

/** Whether the operator's certificate is of that CA. */
function holdsOne(files: ClusterFiles, next: Authority): boolean {
  return signedByOne(readPem(readFileSync(files.operatorCertificate, 'utf8')), [next.certificate]);
}

/**
 * Asks with the certificate there is, and once more with one of the new CA: the old one may have been dropped between
 * two looks.
 */
async function asEither<T>(ctx: Workspace, next: Authority, ask: () => Promise<T>): Promise<T> {
  try {
    return await ask();
  } catch (error) {
    if (!isBeltError(error, 'certificate') || holdsOne(ctx.cluster().files, next)) throw error;
    await changeOver(ctx, next);
    return ask();
  }
}
