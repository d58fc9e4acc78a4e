/** `ROOT/etc/belt/agent.json`: what bootstrap tells a machine about itself. The agent only reads it. */
import * as v from 'valibot';

import { BeltError, cmd } from '../../errors.ts';
import { refuseNewerFormat } from '../../files/format-version.ts';
import { Address, MachineName } from '../../schemas/shapes.ts';
import { checkConfig } from '../raft/config.ts';

const text = v.pipe(v.string(), v.maxLength(256));

export const AgentConfig = v.object({
  version: v.literal(1),
  /** The cluster's id and name. */
  clusterId: text,
  clusterName: text,
  machine: MachineName,
  /** Where others reach this agent, `host:port`; the port is 2378 but in tests. */
  address: Address,
  /** Where it listens, `host:port`; the address itself on `local`, `0.0.0.0:2378` on a machine with more than one. */
  listen: Address,
  /** `driver:region` or `driver:region/zone`. */
  datacenter: text,
  driver: v.nullable(text),
  region: v.nullable(text),
  size: v.nullable(text),
  publicIpv4: v.nullable(text),
  privateIpv4: v.nullable(text),
  /**
   * Networks whose members it reaches by their private addresses, its own first; empty where it stands in none. A name
   * that ends in `*` is of all that begin so.
   */
  networks: v.optional(v.pipe(v.array(v.pipe(v.string(), v.maxLength(512))), v.maxLength(64)), []),
  /** What the engine's swarm uses beside the defaults: addresses as `private`, `public`, `eth1`, `10.8.0.0/16`. */
  docker: v.optional(
    v.object({
      advertise: v.optional(text),
      listen: v.optional(text),
      dataPath: v.optional(text),
      dataPathPort: v.optional(v.pipe(v.number(), v.integer(), v.minValue(1024), v.maxValue(49_151))),
      /** `10.210.0.0/16 24`: a network, and the size of each overlay's. */
      pools: v.optional(v.pipe(v.array(text), v.maxLength(8))),
    }),
  ),
  /** How long certificates live that this agent signs as a manager, ms; not there: 30 days. Seconds only in drills. */
  certificateLifetimeMs: v.optional(v.pipe(v.number(), v.integer(), v.minValue(2_000), v.maxValue(90 * 86_400_000))),
  /** Set on a spot machine. `metadata` is the URL of the service that announces its eviction. */
  spot: v.optional(v.object({ metadata: v.nullable(text) })),
  /** Raft's limits where they are not the defaults; a manager checks them when it starts. */
  raft: v.optional(v.record(v.string(), v.number())),
});
export type AgentConfig = v.InferOutput<typeof AgentConfig>;

/** What a machine's configuration says that its node's record repeats. */
export function nodeFields(config: AgentConfig) {
  const { machine: name, address, datacenter, publicIpv4, privateIpv4, networks, driver, region, size } = config;
  return { name, address, datacenter, publicIpv4, privateIpv4, network: networks[0] ?? null, driver, region, size };
}

/** `electionMsMin=300` … as `agent.json` holds them; null where there are none. Throws `config` with every mistake. */
export function raftLimits(settings: readonly string[]): Record<string, number> | null {
  if (settings.length === 0) return null;
  const limits = Object.fromEntries(
    settings.map((setting) => setting.split('=')).map(([name, value]) => [name, Number(value)] as const),
  );
  checkConfig(limits);
  return limits;
}

/** Checks the text of `agent.json`. Throws `BeltError`: `state_newer`, or `config` with the first key that is wrong. */
export function parseAgentConfig(text: string, path: string): AgentConfig {
  const value = json(text, path);
  refuseNewerFormat(value, 1, path);
  const outcome = v.safeParse(AgentConfig, value);
  if (outcome.success) return outcome.output;
  const issue = outcome.issues[0];
  throw new BeltError('config', `${path}: ${v.getDotPath(issue) ?? 'content'}: ${issue.message}`, {
    hint: { commands: [cmd`belt bootstrap <range>`], text: 'Bootstrap the machine to rewrite the file.' },
  });
}

function json(text: string, path: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new BeltError('state_damaged', `${path} is not valid JSON`, {
      cause: error,
      hint: { commands: [cmd`belt bootstrap <range>`], text: 'Bootstrap the machine to rewrite the file.' },
    });
  }
}
