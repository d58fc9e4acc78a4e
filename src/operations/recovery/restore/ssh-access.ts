/**
 * Finds the surviving machines that reject a restored cluster's SSH key. belt does not authorize the key by itself,
 * because it may have been replaced after a leak.
 */
import { within } from '../../../concurrency/clock.ts';
import { runAll } from '../../../concurrency/run-all.ts';
import { BeltError, cmd } from '../../../errors.ts';
import type { Machine } from '../../../machines/machine.ts';
import { compressNames } from '../../../range/compress.ts';
import { clusterPublicKey } from '../../../state/cluster.ts';
import { RemoteAccess } from '../../../workspace/remote-access.ts';
import type { Workspace } from '../../../workspace/workspace.ts';

const CONCURRENCY = 50;
const LOGIN_MS = 30_000;

/** Appends the key to the user's authorized_keys, if the host has both. It has no single quotes, so it prints well. */
const AUTHORIZE =
  'f=$(getent passwd "$0" | cut -d: -f6)/.ssh/authorized_keys; ' +
  '[ ! -f "$f" ] || grep -qF "$1" "$f" || printf "\\n%s\\n" "$1" >>"$f"';

/** Returns the error for the machines that reject the key, or null. Unreachable ones are reported elsewhere. */
export async function checkSshAccess(
  ws: Workspace,
  manager: string,
  names: readonly string[],
): Promise<BeltError | null> {
  const cluster = ws.cluster();
  const machines = names.flatMap((name) => cluster.state.machines[name] ?? []);
  const access = new RemoteAccess(ws, cluster);
  const outcomes = await runAll(
    machines,
    async (machine) => (await access.connect(machine, within(LOGIN_MS, ws.signal), 0)).close(),
    { limit: CONCURRENCY, signal: ws.signal, nameOf: ({ name }) => name },
  );
  ws.signal.throwIfAborted();
  const rejecting = new Set(outcomes.flatMap((one) => (!one.ok && one.error.code === 'ssh_auth' ? one.name : [])));
  if (rejecting.size === 0) return null;
  const locked = machines.filter(({ name }) => rejecting.has(name));
  return keyRejected(locked, manager, clusterPublicKey(cluster.files));
}

/** The nodes still run tasks, so a job can reach their files. */
function keyRejected(machines: readonly Machine[], manager: string, key: string): BeltError {
  const jobs = [...new Set(machines.map(({ sshUser }) => sshUser))].map(
    (user) => cmd`belt --host ${manager} docker service create --name belt-ssh-key --mode global-job
      --mount type=bind,src=/,dst=/host busybox chroot /host sh -c ${AUTHORIZE} ${user} ${key}
      && belt --host ${manager} docker service rm belt-ssh-key`,
  );
  const names = compressNames(machines.map(({ name }) => name));
  return new BeltError('partly', `The cluster's SSH key is rejected by ${names}. The backup lacks their current key.`, {
    hint: {
      commands: [...jobs, cmd`belt ssh-key rotate`],
      text: 'Authorize the key with this job, which runs on active nodes only. Then replace the key.',
    },
  });
}
