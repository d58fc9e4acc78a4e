/** Builds shell commands that open ports in a host's firewall. Pure. */

export interface Nftables {
  /** The input chains that deny by default, each as `FAMILY TABLE CHAIN`. */
  readonly chains: readonly string[];
  /** The file from which they are loaded at boot, or null if it is unknown. */
  readonly file: string | null;
}

/** The firewall that denies incoming traffic by default. Null if belt found none, although single rules may block a port. */
export type HostFirewall = 'ufw' | 'firewalld' | 'iptables' | Nftables | null;

/** The machine's text becomes part of a command, so only plain names are accepted. */
const INPUT_CHAIN = /^nftables input ((?:inet|ip) [A-Za-z_][\w.-]* [A-Za-z_][\w.-]*) \w+$/;
const NFTABLES_FILES = ['/etc/nftables.conf', '/etc/sysconfig/nftables.conf'];

/** Parses the lines of `describe_firewalls` in `templates/firewall/detect.sh`. */
export function parseFirewall(lines: readonly string[]): HostFirewall {
  const manager = (['ufw', 'firewalld'] as const).find((name) => lines.includes(name));
  if (manager !== undefined) return manager;

  const chains = lines.flatMap((line) => INPUT_CHAIN.exec(line)?.[1] ?? []);
  if (chains.length > 0)
    return { chains, file: NFTABLES_FILES.find((file) => lines.includes(`saved ${file}`)) ?? null };
  return lines.includes('iptables INPUT') ? 'iptables' : null;
}

export const firewallName = (firewall: NonNullable<HostFirewall>): string =>
  typeof firewall === 'string' ? firewall : 'nftables';

/** The files below /etc from which Debian and Enterprise Linux restore the rules at boot. */
const SAVED_RULES = 'iptables/rules.v4\\|sysconfig/iptables';

/**
 * Commands that put rules first in the INPUT chain, now and in the saved rules if there are any. Saving all current
 * rules instead would include Docker's, which are wrong after a reboot.
 */
function insertRules(rules: readonly string[]): string[] {
  const lines = rules.map((rule) => `-I INPUT ${rule}`);
  if (lines.length === 0) return [];
  const edit = `/^.filter/,/^COMMIT/s|^COMMIT|${lines.join('\\n')}\\nCOMMIT|`;
  return [
    ...lines.map((line) => `iptables ${line}`),
    `find /etc -maxdepth 2 -regex '/etc/\\(${SAVED_RULES}\\)' -exec sed -i '${edit}' {} +`,
  ];
}

export interface OpeningOptions {
  /** An interface on which all traffic is allowed. */
  readonly trustedInterface?: string | undefined;
  /** The network that may reach the ports. Default: any address. */
  readonly source?: string | undefined;
}

interface Port {
  readonly protocol: string;
  /** Null for a protocol without ports. */
  readonly port: string | null;
}

function parsePort(text: string): Port {
  const [first = '', protocol] = text.split('/');
  return protocol === undefined ? { protocol: first, port: null } : { protocol, port: first };
}

function ufwCommands(ports: readonly Port[], { trustedInterface, source }: OpeningOptions): string[] {
  const commands = ports.map(({ protocol, port }) => {
    if (port === null) return `ufw allow proto ${protocol} from ${source ?? 'any'} to any`;
    if (source === undefined) return `ufw allow ${port}/${protocol}`;
    return `ufw allow proto ${protocol} from ${source} to any port ${port}`;
  });
  if (trustedInterface !== undefined) commands.push(`ufw allow in on ${trustedInterface}`);
  return commands;
}

function firewalldCommands(ports: readonly Port[], { trustedInterface, source }: OpeningOptions): string[] {
  const flags = ports.map(({ protocol, port }) => {
    if (source === undefined) return port === null ? `--add-protocol=${protocol}` : `--add-port=${port}/${protocol}`;
    const match = port === null ? `protocol value=${protocol}` : `port port=${port} protocol=${protocol}`;
    return `--add-rich-rule='rule family=ipv4 source address=${source} ${match} accept'`;
  });
  const commands = flags.length === 0 ? [] : [`firewall-cmd --permanent ${flags.join(' ')}`];
  if (trustedInterface !== undefined)
    commands.push(`firewall-cmd --permanent --zone=trusted --add-interface=${trustedInterface}`);
  return [...commands, 'firewall-cmd --reload'];
}

function iptablesCommands(ports: readonly Port[], { trustedInterface, source }: OpeningOptions): string[] {
  const from = source === undefined ? '' : `-s ${source} `;
  const rules = ports.map(
    ({ protocol, port }) => `${from}-p ${protocol}${port === null ? '' : ` --dport ${port}`} -j ACCEPT`,
  );
  if (trustedInterface !== undefined) rules.push(`-i ${trustedInterface} -j ACCEPT`);
  return insertRules(rules);
}

/** A packet must pass every table, so the rules go into the owner's chains. A reload would flush Docker's rules. */
function nftablesCommands({ chains, file }: Nftables, ports: readonly Port[], options: OpeningOptions): string[] {
  const { trustedInterface, source } = options;
  const from = source === undefined ? '' : `ip saddr ${source} `;
  const matches = ports.map(
    ({ protocol, port }) => from + (port === null ? `meta l4proto ${protocol}` : `${protocol} dport ${port}`),
  );
  if (trustedInterface !== undefined) matches.push(`iifname ${trustedInterface}`);

  const lines = chains.flatMap((chain) => matches.map((match) => `insert rule ${chain} ${match} accept`));
  const commands = [`nft '${lines.join('; ')}'`];
  if (file !== null) commands.push(`sed -i '$a ${lines.join('\\n')}' ${file}`);
  return commands;
}

function commandsFor(firewall: HostFirewall, ports: readonly Port[], options: OpeningOptions): string[] {
  if (firewall === 'ufw') return ufwCommands(ports, options);
  if (firewall === 'firewalld') return firewalldCommands(ports, options);
  if (firewall === 'iptables' || firewall === null) return iptablesCommands(ports, options);
  return nftablesCommands(firewall, ports, options);
}

/** Each of `ports` has the form `51820/udp` or `esp`. */
export function openPortsCommand(
  firewall: HostFirewall,
  ports: readonly string[],
  options: OpeningOptions = {},
): string {
  return commandsFor(firewall, ports.map(parsePort), options).join(' && ');
}

/** Joins commands for root into one for `user`. */
export const asUser = (user: string, commands: readonly string[]): string =>
  commands.map((one) => (user === 'root' ? one : `sudo ${one}`)).join(' && ');
