/** The repairs that run on an engine's machine, over SSH. Each is safe to rerun, and throws `remote_command`. */
import { BeltError, cmd } from '../../errors.ts';
import { readTemplate, renderShell } from '../../files/template.ts';
import type { InfoFacts } from '../../schemas/engine-facts.ts';
import type { SwarmAccess } from '../client/access.ts';
import { runScript } from '../client/machine-script.ts';
import { wantedAddresses } from '../network/move-only-node.ts';

/** Docker first stops its containers, and may then wait for an election, ms. */
const SCRIPT_MS = 300_000;

async function run(access: SwarmAccess, name: string, action: string, scripts: readonly string[]): Promise<void> {
  const machine = access.swarm.machine(name);
  if (machine === undefined) throw new BeltError('unknown_machine', `Machine ${name} not found`, { machine: name });

  const hint = cmd`belt logs --unit engine ${name}`;
  await runScript(access, machine, { script: scripts.join(''), ms: SCRIPT_MS, action, hint });
}

export function controlEngine(
  access: SwarmAccess,
  name: string,
  { verb, dropsCache = false }: { readonly verb: 'start' | 'restart'; readonly dropsCache?: boolean },
): Promise<void> {
  const script = renderShell('engine/control.sh', { verb, drops_cache: dropsCache ? 'yes' : '' });
  return run(access, name, `${verb} Docker`, [script]);
}

/** Keeps a copy of the engine's Swarm state, and erases it. Does nothing if the engine has changed since `seen`. */
export function leaveSwarm(access: SwarmAccess, name: string, seen: InfoFacts | null): Promise<void> {
  const leave = renderShell('engine/leave-swarm.sh', {
    seen: seen === null ? '' : `${seen.state}:${seen.nodeId ?? ''}`,
  });
  return run(access, name, 'have Docker leave its swarm', [renderShell('engine/keep-swarm.sh'), leave]);
}

export function storeAddress(access: SwarmAccess, name: string, address: string): Promise<void> {
  return run(access, name, "change Docker's address", [
    renderShell('engine/swarm-address.sh'),
    renderShell('engine/repair-address.sh', { address, readdress: readTemplate('engine/readdress.mjs') }),
  ]);
}

/** Returns the address that the manager advertises afterwards. */
export async function reinitSwarm(access: SwarmAccess, name: string): Promise<string> {
  const { advertise: address, listen = '0.0.0.0', dataPath = address } = await wantedAddresses(access.swarm, name);
  const variables = { address, listen, data_path: dataPath, readdress: readTemplate('engine/readdress.mjs') };
  await run(access, name, "restart Docker's swarm", [
    renderShell('engine/keep-swarm.sh'),
    renderShell('engine/swarm-address.sh'),
    renderShell('engine/reinit-swarm.sh', variables),
    renderShell('engine/restore-gossip.sh'),
  ]);
  return address;
}
