import { hash } from 'node:crypto';

import { assert } from '../../errors.ts';
import { readTemplate, renderShell } from '../../files/template.ts';
import { DATA_PATH_PORT } from '../../net/ports.ts';
import { hostPortRules } from '../../planning/network/host-ports.ts';
import type { DesiredState } from '../desired-state.ts';
import type { HostFacts } from '../host-facts.ts';
import type { BootstrapStep } from '../step.ts';

const FILES = ['firewall/ports.sh', 'firewall/belt-ports.service'];
/** These services load a firewall at the next boot, even if none filters yet. */
const SERVICES = ['nftables', 'netfilter-persistent', 'iptables', 'firewalld'];

function hasFirewall({ filtersTraffic, units }: HostFacts): boolean {
  const states = SERVICES.map((name) => units.get(`${name}.service`));
  return filtersTraffic || states.some((unit) => unit?.active === 'active' || unit?.file === 'enabled');
}

function rulesOf({ routes }: HostFacts, { created: machine, cluster, engine }: DesiredState): string {
  assert(machine !== undefined, "belt does not change the firewall of the user's own servers");
  const peers = machine.network === null ? [] : (cluster.peers?.(machine.network) ?? []);
  return hostPortRules({
    machine,
    routes,
    // The regions of the docker driver count as peered, but share one bridge.
    isPeered: peers.some((peer) => !peer.startsWith('docker:')),
    usesMesh: cluster.mesh === true,
    usesNfs: engine.nfs === true,
    dataPathPort: cluster.docker?.dataPathPort ?? DATA_PATH_PORT,
  });
}

/** Opens belt's ports in the own firewall of a machine that belt has created, and keeps Docker's rules through a flush. */
export const firewall: BootstrapStep = {
  id: 'firewall',
  check: ({ host, service, unfinished }, wanted) => {
    if (host === null || service !== 'systemd' || wanted.created === undefined) return null;

    if (hasFirewall(host)) {
      const digest = hash('sha256', FILES.map(readTemplate).join('') + rulesOf(host, wanted));
      if (host.openedPorts !== digest || unfinished.includes('firewall')) return "open belt's ports in the firewall";
    }
    return host.lacksEngineRules && wanted.engine.kind !== 'none' ? "restore Docker's firewall rules" : null;
  },
  act: ({ host }, wanted) => {
    assert(host !== null, 'a simulated machine has no firewall');
    const files = FILES.map((name) => Buffer.from(readTemplate(name)));
    const [program, unit] = files.map(({ length }) => length) as [number, number];
    const script = renderShell('bootstrap/firewall.sh', {
      program,
      unit,
      rules: rulesOf(host, wanted),
      may_restart: wanted.mayRestart ? 'yes' : '',
      state: '{{.Swarm.LocalNodeState}} {{.ContainersRunning}}',
      restart_note: `Docker's firewall rules were flushed, so containers have no network until Docker Engine restarts: belt bootstrap --restart-engine ${wanted.machine}`,
    });
    return { script, payload: files };
  },
};
