/**
 * The probes between nodes, and their packet counts. `state.filtered` names the machines whose own firewall drops Docker's
 * gossip and overlay ports, and `state.unrouted` those that no such packet reaches.
 */
const at = ({ machines }, address) =>
  machines.find(({ listed, isOn }) => isOn && address.startsWith(`${listed.privateIpv4}:`));

function send(world, sender, { kind, address }) {
  const { filtered = [], unrouted = [] } = world.state;
  const target = at(world, address);
  if (target === undefined || unrouted.includes(target.name)) return 'silent';

  const isAdmitted = !filtered.includes(target.name);
  const protocol = kind === 'udp' ? 'udp' : 'tcp';
  const port = Number(address.split(':')[1]);
  const counter = target.packetCounts?.find(
    (one) => one.from === sender.listed.privateIpv4 && one.protocol === protocol && one.port === port,
  );
  if (counter !== undefined) {
    counter.arrived += 1;
    counter.admitted += Number(isAdmitted);
  }
  return isAdmitted && protocol === 'tcp' ? 'open' : 'silent';
}

export const PROBE_HANDLERS = {
  /** As on a real agent, a new count ends the previous one. */
  'node.watch': (_world, { from, ports }, machine) => {
    machine.packetCounts = from.flatMap((one) =>
      ports.map((port) => ({ from: one, ...port, arrived: 0, admitted: 0 })),
    );
    return { why: null };
  },
  'node.try': (world, { tries }, machine) => ({ outcomes: tries.map((one) => send(world, machine, one)), sends: [] }),
  'node.watched': (_world, _, machine) => {
    const seen = machine.packetCounts ?? [];
    delete machine.packetCounts;
    return { seen };
  },
};
