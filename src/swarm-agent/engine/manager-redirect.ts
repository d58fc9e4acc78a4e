/**
 * Temporarily redirects an engine's calls to one manager. An engine tries its known managers at random, with pauses of
 * up to 8 s, so it may miss the only survivor for the 30 s after which Docker reschedules its tasks. swarmkit checks a
 * manager's certificate, not its address (ca/certificates.go, manager/dispatcher/nodes.go).
 */
import { SWARM_PORT } from '../../net/ports.ts';
import type { RunProgram } from './run-program.ts';

const CHAIN = 'BELT-MANAGERS';
/** The rule in the form that iptables-save prints. */
const HOOK = `OUTPUT -p tcp -m tcp --dport ${SWARM_PORT} -j ${CHAIN}`;

/** Redirects this machine's outgoing Swarm manager connections to `manager`. Replaces any earlier redirect. */
export function redirectToManager(manager: string, run: RunProgram): Promise<void> {
  return redirect(`! -d ${manager}/32`, `${manager}:${SWARM_PORT}`, run);
}

/** Redirects the connections for one manager to a loopback port. Replaces any earlier redirect. */
export function redirectToLocalPort(manager: string, port: number, run: RunProgram): Promise<void> {
  return redirect(`-d ${manager}/32`, `127.0.0.1:${port}`, run);
}

async function redirect(match: string, destination: string, run: RunProgram): Promise<void> {
  await removeRedirects(run);
  const rule = `-A ${CHAIN} ${match} -p tcp -j DNAT --to-destination ${destination}`;
  const lines = ['*nat', `:${CHAIN} - [0:0]`, rule, `-I ${HOOK}`, 'COMMIT', ''];
  await run('iptables-restore', ['--wait', '5', '--noflush'], lines.join('\n'));
}

/** Removes the redirect. Established connections keep their destination. */
export async function removeRedirects(run: RunProgram): Promise<void> {
  const existing = await run('iptables-save', ['-t', 'nat'], '');
  if (!existing.includes(`:${CHAIN} `)) return;
  const hooks = existing.split('\n').filter((line) => line === `-A ${HOOK}`);
  const lines = ['*nat', `:${CHAIN} - [0:0]`, ...hooks.map(() => `-D ${HOOK}`), 'COMMIT', ''];
  await run('iptables-restore', ['--wait', '5', '--noflush'], lines.join('\n'));
  await run('iptables', ['--wait', '5', '-t', 'nat', '-X', CHAIN], '');
}
