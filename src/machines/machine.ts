/** The words for machines that every room shares: what a machine is, its state, its type, and whose it is. */

/** `new` is being made or booting; `unknown` is a state the cloud names and belt does not. */
export type MachineStatus = 'new' | 'active' | 'off' | 'error' | 'unknown';

/** A machine as its cloud reports it. Unreported fields are null. Scripts depend on the field names. */
export interface Machine {
  readonly name: string;
  readonly driver: string;
  /** The cloud's own id, unique in the account and region. */
  readonly id: string;
  readonly status: MachineStatus;
  readonly publicIpv4: string | null;
  readonly privateIpv4: string | null;
  /** The IPv6 address by which a host is reached that has no IPv4 address outside. */
  readonly hostName?: string | undefined;
  /**
   * Its private network, or null: `ec2:vpc-…`, `digitalocean:<vpc id>`, `azure:<vnet id>`, `docker:<cluster>/<region>`,
   * `local` or `generic:<name>`. Members reach each other by private address.
   */
  readonly network: string | null;
  /** Whether the public address is one of its interfaces' own; false behind 1:1 NAT, null where that is not known. */
  readonly publicOnInterface: boolean | null;
  readonly sshPort: number;
  readonly sshUser: string;
  readonly memoryMb: number | null;
  readonly region: string;
  /** `driver:region` or `driver:region/zone`: the failure domain of the planner. */
  readonly datacenter: string;
  readonly image: string | null;
  /** The cloud's native type name. */
  readonly size: string;
  /** True for interruptible capacity. */
  readonly spot?: boolean | undefined;
  /** ISO 8601, UTC. */
  readonly createdAt: string | null;
  readonly tags: Readonly<Record<string, string>>;
  /** OpenSSH line of the SSH host key that it must show, where the user has told it. */
  readonly hostKey?: string | undefined;
}

/** What tells a machine from all others, of the same name too: `ec2 i-0abc`. */
export const machineKey = ({ driver, id }: Pick<Machine, 'driver' | 'id'>): string => `${driver} ${id}`;

/** A type (size) on offer. */
export interface MachineType {
  readonly name: string;
  readonly memoryMb: number;
  readonly vcpus: number;
  /** Price in the account's currency per hour, null when not known. */
  readonly pricePerHour: number | null;
  /** Prices per hour by region, where they differ. */
  readonly regionPrices?: Readonly<Record<string, number>> | undefined;
  /** Regions that offer it; null where it is on offer everywhere or the table is the offline one. */
  readonly regions: readonly string[] | null;
  /** The regions in which it is sold out now. Missing if the cloud does not report its stock. */
  readonly soldOutIn?: readonly string[] | undefined;
  /** Not x86. An amount of memory selects it only if no x86 type fits, even one that is sold out. */
  readonly isArm?: boolean | undefined;
  /** A costlier special-purpose type (GPUs, large disks). A memory size selects it only if no other type fits. */
  readonly isSpecial?: boolean | undefined;
  /** Listed, but this account cannot launch it. An amount of memory resolves to it only when no other type fits. */
  readonly isClosed?: boolean | undefined;
}

/** The tags every machine of a cluster carries, whatever characters the cloud allows for them. */
export interface ClusterTag {
  /** The cluster's name. */
  readonly cluster: string;
  /** The cluster's id (128 bits, hex): two clusters of one name in one account are told apart by it. */
  readonly clusterId: string;
}

/** All clusters of that name, whichever id and maker they have. */
export interface ClusterName {
  readonly cluster: string;
  readonly clusterId: null;
}

/** Where one ordered machine shall stand. `zone` null: the driver chooses. */
export interface OrderedMachine {
  readonly name: string;
  readonly region: string;
  readonly zone: string | null;
  /** The private address of a machine that it takes the place of, where the cloud can give one again. */
  readonly privateIpv4?: string | undefined;
}
