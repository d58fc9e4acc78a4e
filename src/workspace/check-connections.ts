/** SSH connections for the checks of `belt doctor`. */
import type { MachineConnections } from '../swarm/client/machine-connections.ts';
import type { CheckContext } from './problem-check.ts';

/** A check changes nothing, so it pins no host key, and waits for no machine to boot. */
export async function checkConnections({ ws, files }: CheckContext): Promise<Pick<MachineConnections, 'connect'>> {
  const { MachineConnections } = await import('../swarm/client/machine-connections.ts');
  const { readSshKey } = await import('./access/ssh-key.ts');
  const routes = await (await import('./access/routes.ts')).routesOf(ws);
  const { state } = ws.cluster();

  const connections = new MachineConnections({
    keyFile: files.sshKey,
    readKey: () => readSshKey(files),
    inventory: () => state,
    now: ws.ports.now,
    logIn: (machine, options) => routes.logIn(machine, options),
    pin: () => Promise.resolve(),
    keepsInjectedKey: true,
  });
  return { connect: (machine, signal) => connections.connect(machine, signal, 0) };
}
