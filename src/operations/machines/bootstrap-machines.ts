/** Installs the agent and certificates on machines, and renews certificates. */
import path from 'node:path';

import { importRuntime } from '../../bootstrap/runtime-program.ts';
import type { Outcome } from '../../errors.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import { bootstrapAll } from '../../swarm/client/operations.ts';
import { renewCertificates } from '../../swarm/client/renew.ts';
import { withHooks } from '../../workspace/hooks.ts';
import { requireMachines } from '../../workspace/machines.ts';
import { withSwarmAccess } from '../../workspace/swarm-session.ts';
import { requireConfiguredPort } from '../../workspace/network/data-path-port.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { propose, stepOn } from '../../workspace/propose.ts';
import { confirmResets } from './reset-identities.ts';

interface BootstrapMachinesOptions {
  /** Whether to erase an existing identity that belongs to another machine or cluster. */
  readonly anew: boolean;
  readonly restartEngine: boolean;
  /** Whether to forget the pinned host keys first. */
  readonly acceptNewHostKey: boolean;
  /** Whether to accept machines whose cloud-init has failed, or has not ended. */
  readonly acceptCloudInit?: boolean;
  /** Set by a caller that prints the outcomes' notes itself. */
  readonly printsNotes?: boolean;
  /** The path of an npm tarball with the agents' runtime. It is cached for later commands. */
  readonly runtime?: string | undefined;
  /** Also replaces the runtime and the agent of a machine that works with an older line of Node.js. */
  readonly upgradesRuntime?: boolean | undefined;
}

type Bootstrapped = Awaited<ReturnType<typeof bootstrapAll>>;

const LOST_NODE = 'the swarm lists this node, but the machine has lost its state. To rejoin it, run: belt recover';

/** Converts an outcome to its JSON form. */
export function bootstrapDocument(outcome: Bootstrapped[number], dryRun: boolean) {
  const { name, ok } = outcome;
  const done = ok ? outcome.value : { found: null, planned: [], notes: [], certificateExpires: null };
  const { found, planned: steps, certificateExpires } = done;
  const notes = ok && outcome.value.hasLostNode ? [...done.notes, LOST_NODE] : done.notes;
  const changed = !dryRun && steps.length > 0;
  return { name, ok, changed, found, steps, notes, certificateExpires, error: ok ? null : outcome.error.toJSON() };
}

/** Returns one outcome per machine. Throws `unknown_machine` before any change. */
export async function bootstrapMachines(
  ws: Workspace,
  names: readonly string[],
  options: BootstrapMachinesOptions,
): Promise<Bootstrapped> {
  const action = () => withLease(ws, (leased) => bootstrap(leased, names, options), { allowWithoutQuorum: true });
  return withHooks(ws, { bootstrap: names }, action, (outcomes) => outcomeError(outcomes, 'bootstrapped'));
}

async function bootstrap(
  ws: Workspace,
  names: readonly string[],
  { acceptNewHostKey, runtime, printsNotes, ...options }: BootstrapMachinesOptions,
): Promise<Bootstrapped> {
  const { dryRun } = ws.choice;
  if (runtime !== undefined) await importRuntime(path.resolve(ws.ports.cwd, runtime));
  // With a mesh, the agent blocks all other engine ports.
  await requireConfiguredPort(ws);
  if (acceptNewHostKey && !dryRun) await forgetHostKeys(ws, names);
  if (options.anew) await confirmResets(ws, names);

  return withSwarmAccess(
    ws,
    async (access, { store }) => {
      const machines = await requireMachines(ws, ws.cluster(store), names);

      const reporting = printsNotes ? { ...access, onBootstrapped: undefined } : access;
      return ws.during('bootstrap', dryRun ? 'looking' : 'bootstrap', machines.length, (report) =>
        bootstrapAll(reporting, machines, { ...options, dryRun }, report),
      );
    },
    names,
  );
}

function forgetHostKeys(ws: Workspace, names: readonly string[]): Promise<void> {
  return withSwarmAccess(
    ws,
    async (_access, { store }) => {
      const machines = await requireMachines(ws, ws.cluster(store), names);
      await store.change((state) => {
        for (const { name } of machines) delete state.hostKeys[name];
      });
    },
    names,
  );
}

/** Renews certificates over SSH and returns their expiry times. Throws `unknown_machine` before any change. */
export async function renewMachines(
  ws: Workspace,
  names: readonly string[],
): Promise<Outcome<{ readonly certificateExpires: string | null }>[]> {
  await requireMachines(ws, ws.cluster(), names);
  await propose(ws, stepOn('rotate', names, 'renew the certificates'));
  return withSwarmAccess(ws, async (access, { store }) => {
    const machines = await requireMachines(ws, ws.cluster(store), names);
    return ws.during('renew', 'renewing certificates', machines.length, (report) =>
      renewCertificates(access, machines, report),
    );
  });
}
