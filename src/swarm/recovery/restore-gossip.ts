/** Repairs the overlay networks of a manager that has forced a new cluster. */
import { failureIn } from '../../errors.ts';
import { renderShell } from '../../files/template.ts';
import { cmd, formatCommand } from '../../hint.ts';
import type { Machine } from '../../machines/machine.ts';
import type { SwarmAccess } from '../client/access.ts';
import { runScript } from '../client/machine-script.ts';

/** Docker first stops its containers, and may then wait for an election, ms. */
const RESTART_MS = 300_000;

/** Restarts Docker on a manager if its gossip has stopped. Returns a warning about a restart or a failure. Idempotent. */
export async function restoreGossip(access: SwarmAccess, machine: Machine): Promise<string | null> {
  const { name } = machine;
  const restart = cmd`belt exec ${name} -- ${machine.sshUser === 'root' ? [] : ['sudo']} systemctl restart docker`;
  const script = renderShell('engine/restore-gossip.sh');

  try {
    const request = { script, ms: RESTART_MS, action: "check Docker's overlay networks", hint: restart };
    if (!(await runScript(access, machine, request)).includes('belt: restarted')) return null;
    return `Restarted Docker on ${name} to repair its overlay networks. Containers without a restart policy stay stopped.`;
  } catch (error) {
    access.signal.throwIfAborted();
    return `${failureIn(error).message}. If ${name} rejects tasks on overlay networks, run: ${formatCommand(restart)}`;
  }
}
