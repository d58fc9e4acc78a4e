/** Builds shell commands that open ports in a host's firewall. Pure. */

/** The host's firewall manager, or `null` for plain iptables or nftables rules. */
export type HostFirewall = 'ufw' | 'firewalld' | null;

/** The files below /etc from which Debian and Enterprise Linux restore the rules at boot. */
const SAVED_RULES = {
  iptables: 'iptables/rules.v4\\|sysconfig/iptables',
  ip6tables: 'iptables/rules.v6\\|sysconfig/ip6tables',
} as const;

/**
 * Commands that put rules first in the INPUT chain, now and in the saved rules if there are any. Saving all current
 * rules instead would include Docker's, which are wrong after a reboot.
 */
function insertRules(program: keyof typeof SAVED_RULES, rules: readonly string[]): string[] {
  const lines = rules.map((rule) => `-I INPUT ${rule}`);
  if (lines.length === 0) return [];
  const edit = `/^.filter/,/^COMMIT/s|^COMMIT|${lines.join('\\n')}\\nCOMMIT|`;
  return [
    ...lines.map((line) => `${program} ${line}`),
    `find /etc -maxdepth 2 -regex '/etc/\\(${SAVED_RULES[program]}\\)' -exec sed -i '${edit}' {} +`,
  ];
}

/** Each of `ports` has the form `51820/udp` or `esp`. `trustedInterface` is an interface on which all traffic is allowed. */
export function openPortsCommand(firewall: HostFirewall, ports: readonly string[], trustedInterface?: string): string {
  const parts: string[] = [];
  const isPort = (text: string): boolean => text.includes('/');
  if (firewall === 'ufw') {
    parts.push(...ports.map((port) => `ufw allow ${isPort(port) ? port : `proto ${port} from any to any`}`));
    if (trustedInterface !== undefined) parts.push(`ufw allow in on ${trustedInterface}`);
  } else if (firewall === 'firewalld') {
    parts.push(
      `firewall-cmd --permanent ${ports.map((port) => `--add-${isPort(port) ? 'port' : 'protocol'}=${port}`).join(' ')}`,
    );
    if (trustedInterface !== undefined)
      parts.push(`firewall-cmd --permanent --zone=trusted --add-interface=${trustedInterface}`);
    parts.push('firewall-cmd --reload');
  } else {
    const rules = ports
      .map((one) => one.split('/'))
      .map(([port, protocol]) => `-p ${protocol === undefined ? port : `${protocol} --dport ${port}`} -j ACCEPT`);
    if (trustedInterface !== undefined) rules.push(`-i ${trustedInterface} -j ACCEPT`);
    parts.push(...insertRules('iptables', rules));
  }
  return parts.join(' && ');
}

const PROTOCOLS = ['tcp', 'udp'] as const;

/** The numbers of those `ports` (such as `7946/udp`) that have this protocol, separated by commas. */
const numbersOf = (ports: readonly string[], protocol: string): string =>
  ports.flatMap((one) => (one.endsWith(`/${protocol}`) ? one.split('/', 1) : [])).join(',');

const protocolsOf = (ports: readonly string[]): string[] => PROTOCOLS.filter((one) => numbersOf(ports, one) !== '');

/** Commands for root that admit one address to `ports`, ahead of the existing rules. */
export function admitCommands(firewall: HostFirewall, source: string, ports: readonly string[]): string[] {
  const isIpv6 = source.includes(':');
  if (firewall === 'firewalld') {
    const rules = ports.map((one) => {
      const [port, protocol] = one.split('/');
      return `--add-rich-rule="rule family=ipv${isIpv6 ? 6 : 4} source address=${source} port port=${port} protocol=${protocol} accept"`;
    });
    return [`firewall-cmd --permanent ${rules.join(' ')}`, 'firewall-cmd --reload'];
  }

  if (firewall === 'ufw')
    return protocolsOf(ports).map(
      (one) => `ufw prepend allow from ${source} to any port ${numbersOf(ports, one)} proto ${one}`,
    );
  const rules = protocolsOf(ports).map(
    (one) => `-s ${source} -p ${one} -m multiport --dports ${numbersOf(ports, one)} -j ACCEPT`,
  );
  return insertRules(isIpv6 ? 'ip6tables' : 'iptables', rules);
}

/** Commands for root that close `ports` to every other host but `sources`. */
export function restrictCommands(
  firewall: HostFirewall,
  ports: readonly string[],
  sources: readonly string[],
): string[] {
  const admissions = sources.flatMap((source) => admitCommands(firewall, source, ports));
  // ufw skips a rule that exists, which would then stay behind the new ones that deny.
  const recreate = (command: string): string[] =>
    firewall === 'ufw' ? [command.replace('prepend', 'delete'), command] : [command];
  return [...closeCommands(firewall, ports), ...admissions.flatMap(recreate)];
}

function closeCommands(firewall: HostFirewall, ports: readonly string[]): string[] {
  if (firewall === 'ufw') return ports.flatMap((port) => [`ufw delete allow ${port}`, `ufw prepend deny ${port}`]);
  if (firewall === 'firewalld') {
    const removals = ports.map((port) => `--remove-port=${port}`).join(' ');
    return [
      `firewall-cmd --permanent ${removals}`,
      'firewall-cmd --permanent --remove-service=docker-swarm',
      'firewall-cmd --reload',
    ];
  }

  const rules = protocolsOf(ports).map(
    (one) => `! -i lo -p ${one} -m multiport --dports ${numbersOf(ports, one)} -j DROP`,
  );
  return [...insertRules('iptables', rules), ...insertRules('ip6tables', rules)];
}

/** Joins commands for root into one for `user`. */
export const asUser = (user: string, commands: readonly string[]): string =>
  commands.map((one) => (user === 'root' ? one : `sudo ${one}`)).join(' && ');
