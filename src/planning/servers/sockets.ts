/** Parses a server's listening sockets. Pure. */

/** The states in `/proc/net/tcp` and `/proc/net/udp` of a socket that accepts traffic from anyone. */
const LISTENING = { tcp: '0A', udp: '07' } as const;

/** The listening ports in a table such as `/proc/net/tcp6`, as `80/tcp`. */
export function listeningPorts(table: string, protocol: keyof typeof LISTENING): string[] {
  const ports = new Set<string>();
  for (const line of table.split('\n').slice(1)) {
    const [, local = '', , state] = line.trim().split(/\s+/);
    if (state === LISTENING[protocol]) ports.add(`${Number.parseInt(local.split(':')[1] ?? '', 16)}/${protocol}`);
  }
  return [...ports];
}

/** The control groups of each port's sockets, from the output of `ss -Hlntu --cgroup`. */
export function socketGroups(output: string): Map<string, string[]> {
  const groups = new Map<string, string[]>();
  for (const line of output.split('\n')) {
    const [, protocol, port, group] = /^(tcp|udp)\s+\S+\s+\d+\s+\d+\s+\S+:(\d+)\s.*\bcgroup:(\/\S*)/.exec(line) ?? [];
    if (group === undefined) continue;
    const key = `${port}/${protocol}`;
    groups.set(key, [...(groups.get(key) ?? []), group]);
  }
  return groups;
}
