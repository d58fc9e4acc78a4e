/** Uninstalls belt completely from a host that belt did not create. The host's own workloads keep running. */
import { breaksOnReload } from '../../bootstrap/engine-issues.ts';
import { asRoot } from '../../bootstrap/login.ts';
import { revertManagedKeys } from '../../bootstrap/revert-config.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { BeltError, type Outcome, cmd } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { eraseState } from '../../planning/steps/grants.ts';
import { LEAD_IN, pastLeadIn } from '../../quote.ts';
import { renderShell } from '../../files/template.ts';
import type { SwarmAccess } from '../client/access.ts';

/** The timeouts for leaving the swarm, for the SSH login and for the uninstall scripts, in ms. */
const TIMEOUT_MS = { forget: 15_000, connect: 10_000, uninstall: 120_000 } as const;

/**
 * Uninstalls belt and returns outcomes in input order. A host that is still a node leaves the swarm first, and one
 * that another cluster has taken over fails. Throws `protected` without a grant.
 */
export function uninstallFromHosts(access: SwarmAccess, hosts: readonly Machine[]): Promise<Outcome[]> {
  const { limit, signal, grants } = access;
  grants.require(hosts.map(eraseState));
  return runAll(hosts, (host) => uninstallFromHost(access, host), { limit, signal, nameOf: ({ name }) => name });
}

async function uninstallFromHost({ cluster, connections, signal, swarm }: SwarmAccess, host: Machine): Promise<void> {
  // If the agent is unreachable, the script removes the engine from the swarm instead.
  await swarm.forget(host.name, { timeoutMs: TIMEOUT_MS.forget }).catch(() => undefined);
  await using connection = await connections.connect(host, signal, TIMEOUT_MS.connect);
  const run = (script: string, stdin = ''): Promise<{ code: number | null; stdout: string; stderr: string }> =>
    connection.exec(asRoot(host, pastLeadIn(script)), {
      stdin: Buffer.from(LEAD_IN + stdin),
      signal,
      timeoutMs: TIMEOUT_MS.uninstall,
    });
  const { stdout } = await run(renderShell('bootstrap/own-config.sh'));
  // The login profile may have printed other lines first.
  const [now = '', before = '', ours = ''] = stdout
    .split('\n')
    .slice(-4)
    .map((part) => Buffer.from(part, 'base64').toString());
  const config = revertManagedKeys({ now, before, ours });
  const reloads = config.do !== 'keep' && !breaksOnReload(null, (key) => now.includes(`"${key}"`)) ? 'yes' : '';
  const script = renderShell('bootstrap/take-away.sh', { config: config.do, cluster: cluster.id, reloads });
  const { code, stderr } = await run(script, config.do === 'write' ? config.text : '');
  if (code !== 0)
    throw new BeltError(
      'remote_command',
      `Failed to uninstall belt from ${host.name}: ${stderr.trim().split('\n').at(-1)}`,
      {
        machine: host.name,
        hint: cmd`belt ssh ${host.name}`,
      },
    );
  swarm.cache.forget([host.name]);
}
