/** Installs the CA on a swarm's first manager. */
import { openShell } from '../../bootstrap/login.ts';
import { renderShell } from '../../files/template.ts';
import { exportKey } from '../../certs/authority.ts';
import { BeltError } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import type { SwarmAccess } from './access.ts';

/** The timeout for the agent to store the CA, in ms. */
const CA_MS = 30_000;

/** Sends the CA's key to the first manager, on stdin of a verified SSH connection. Rejects with `remote_command`. */
export async function handOverAuthority(access: SwarmAccess, machine: Machine): Promise<void> {
  const { connections, authority, signal } = access;
  const connection = await connections.connect(machine, signal);
  try {
    const shell = await openShell(connection, machine, signal);
    const secret = Buffer.from(JSON.stringify({ certificate: authority.certificate, key: exportKey(authority) }));
    await shell.send(renderShell('bootstrap/install-ca.sh', { length: secret.length }), [secret]);
    const reply = await shell.hear(CA_MS, signal);
    if (typeof reply !== 'string' && reply.word === 'taken') return;
    const { stderr } = await shell.lastWords();
    const fallback = reply === 'quiet' ? `timed out after ${CA_MS / 1_000}s` : 'no reason given';
    throw new BeltError(
      'remote_command',
      `Failed to install the CA certificate on ${machine.name}: ${stderr.trim().split('\n').at(-1) || fallback}`,
      { machine: machine.name, hint: { rerun: true } },
    );
  } finally {
    await connection.close();
  }
}
