/** What a machine shall be after its bootstrap: everything the steps compare its facts with. */
import type { Command } from '../hint.ts';
import { hash } from 'node:crypto';

import { joinHostPort } from '../net/addresses.ts';
import { agentPortOf } from '../net/ports.ts';
import { operatorAddress } from '../planning/network/reach.ts';
import type { AgentBundle } from '../swarm-agent/bundle.ts';
import type { AgentConfig } from '../swarm-agent/identity/config.ts';
import type { Machine } from '../machines/machine.ts';
import { renderFile, renderShell } from '../files/template.ts';
import type { RecordedIdentity } from './recorded-identity.ts';
import type { FailedDownload } from './runtime-program.ts';

/** The cluster a machine is made part of. */
export interface BootstrapCluster {
  readonly id: string;
  readonly name: string;
  /** Roots in force, PEM, the signing one first. */
  readonly roots: readonly string[];
  /** How long certificates that its managers sign live, ms; not there: as long as the role's do. */
  readonly certificateLifetimeMs?: number | undefined;
  /** Other networks whose private addresses are reached from a network; one that ends in `*` is all that begin so. */
  readonly peers?: ((network: string) => readonly string[]) | undefined;
  /** What engines' swarms use of the network where it is not the default. */
  readonly docker?: AgentConfig['docker'];
  /** The URL of the metadata service on a driver's spot machines. */
  readonly metadataOf?: ((driver: string) => string | null) | undefined;
  /** Whether its engines meet over a mesh. */
  readonly mesh?: boolean | undefined;
  /** Raft's limits on managers where they are not the defaults. */
  readonly raft?: Readonly<Record<string, number>> | undefined;
}

/** Destinations that bypass `machine_proxy`: localhost and private networks. */
export const DIRECT = 'localhost,127.0.0.0/8,10.0.0.0/8,172.16.0.0/12,192.168.0.0/16,100.64.0.0/10,169.254.0.0/16';

export interface EngineSpec {
  /** `none`: leave engines alone. */
  readonly kind: 'docker' | 'none';
  /** Docker's own packages; left out: the distribution's. */
  readonly source?: 'docker-ce' | undefined;
  /** The packages' version, empty for the newest. */
  readonly version: string;
  /** A script that installs Docker Engine instead of the package manager, empty for none. */
  readonly installUrl: string;
  /** An HTTP proxy (URL) by which packages and images come; left out: as the host does. */
  readonly proxy?: string | undefined;
  /** Whether the engine mounts NFS volumes, and so needs the NFS client. */
  readonly nfs?: boolean | undefined;
  /** Keys of daemon.json as they shall be; all others are the host's. */
  readonly config?: Readonly<Record<string, unknown>> | undefined;
}

/** A file for the machine with its checksum. */
export interface WantedFile {
  readonly text: string;
  readonly sha256: string;
}

export interface DesiredState {
  readonly machine: string;
  /** The host's name; null: it keeps the one it has, as a host that belt did not make. */
  readonly hostname: string | null;
  /** An address that the cloud can list although the host lacks it. */
  readonly expectedAddress?: string | null;
  /** Set if belt has created the machine, and so may open ports in its firewall. */
  readonly created?: Pick<Machine, 'driver' | 'network' | 'privateIpv4'> | undefined;
  /** How a line that runs as root there begins: `belt exec mg0 -- sudo`. */
  readonly asRoot: Command;
  /** `USER@HOST[:PORT]`, as `belt swarm adopt` accepts it. */
  readonly login: string;
  readonly cluster: BootstrapCluster;
  readonly config: WantedFile;
  readonly agent: AgentBundle;
  /** `link`: the machine is a folder of this host. */
  readonly delivery: 'link' | 'send';
  /** SHA-256 of the runtime's program, or where it is linked to. */
  readonly runtime: { readonly sha256: string; readonly failedDownload?: FailedDownload } | { readonly link: string };
  readonly unit: WantedFile;
  readonly start: WantedFile;
  readonly sysctl: WantedFile;
  readonly engine: EngineSpec;
  /** An engine may be restarted, which ends its containers for a moment. */
  readonly mayRestart: boolean;
  /** Who our side holds the machine to be. */
  readonly standing: RecordedIdentity;
  /** Whose identity lies there and is given up, in words; null: none, or the machine's own. */
  readonly forgets: string | null;
  /** Sign a new certificate although the old one holds (`belt certs renew`); `key`: for another key, but a node's. */
  readonly renew: boolean | 'key';
  /** ms since 1970. */
  readonly nowMs: number;
}

/** What the checks of a host compare it with. */
export type HostDemands = Pick<DesiredState, 'machine' | 'asRoot' | 'engine' | 'mayRestart' | 'expectedAddress'>;

/** `agent.json` of a machine. `local` listens on its own loopback address only; others on all. */
export function agentConfig(machine: Machine, cluster: BootstrapCluster): WantedFile {
  const host = operatorAddress(machine) ?? '';
  const { name, datacenter, driver, region, size, publicIpv4, privateIpv4, network } = machine;
  return file(
    `${JSON.stringify(
      {
        version: 1,
        clusterId: cluster.id,
        clusterName: cluster.name,
        machine: name,
        address: joinHostPort(host, agentPortOf(machine)),
        listen: joinHostPort(driver === 'local' ? host : host.includes(':') ? '::' : '0.0.0.0', agentPortOf(machine)),
        datacenter,
        driver,
        region,
        size,
        publicIpv4,
        privateIpv4,
        networks: network === null ? [] : [network, ...(cluster.peers?.(network) ?? [])],
        docker: cluster.docker,
        certificateLifetimeMs: cluster.certificateLifetimeMs,
        raft: cluster.raft,
        spot: machine.spot === true ? { metadata: cluster.metadataOf?.(driver) ?? null } : undefined,
      },
      null,
      1,
    )}\n`,
  );
}

/** The files that are the same on all machines of a cluster. */
export function serviceFiles(
  cluster: BootstrapCluster,
  compileCache: string,
): Pick<DesiredState, 'unit' | 'start' | 'sysctl'> {
  return {
    unit: file(renderFile('belt-agent.service', { cluster: cluster.name })),
    start: file(renderShell('belt-agent.start', { compile_cache: compileCache })),
    sysctl: file(renderFile('sysctl.conf')),
  };
}

function file(text: string): WantedFile {
  return { text, sha256: hash('sha256', text) };
}
