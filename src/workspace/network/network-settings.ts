/** Reads the network settings from the configuration, in the form that the network planner takes. */
import { peeringsOf } from '../../config/network-keys.ts';
import type { Settings } from '../../config/settings.ts';
import type { AgentConfig } from '../../swarm-agent/identity/config.ts';
import { DATA_PATH_PORT } from '../../net/ports.ts';
import { parsePorts } from '../../planning/network/open-ports.ts';
import type { Peerings } from '../../planning/network/place.ts';
import type { RuleSettings } from '../../planning/network/rules.ts';
import type { AddressSelectors } from '../../planning/network/kind.ts';

export interface NetworkSettings {
  readonly network: 'auto' | 'private' | 'mesh';
  readonly rules: RuleSettings;
  readonly peerings: Peerings;
  readonly selectors: AddressSelectors;
}

/** Machines of the docker driver share one bridge, whatever their regions are. */
const ONE_BRIDGE: Peerings = [['docker:*']];

/**
 * The keys of `network-keys.ts` with their defaults. Operator access is set in the drivers' options. Throws `config`.
 */
export function networkSettings({ top }: Pick<Settings, 'top'>): NetworkSettings {
  const list = (value: unknown): readonly string[] => (value as readonly string[] | undefined) ?? [];
  const dataPathPort = Number(top.data_path_port?.value ?? DATA_PATH_PORT);
  return {
    network: (top.network?.value as NetworkSettings['network'] | undefined) ?? 'auto',
    rules: {
      allowFrom: [],
      membersFrom: (top.members_from?.value as RuleSettings['membersFrom'] | undefined) ?? 'listed',
      memberBlocks: list(top.member_addresses?.value),
      open: list(top.open?.value).map((ports) => parsePorts(ports, dataPathPort)),
      openFrom: (top.open_from?.value as readonly string[] | undefined) ?? ['anywhere'],
      openOn: top.open_on?.value as string | undefined,
      dataPathPort,
      nfs: top.nfs?.value === true,
    },
    peerings: top.peered_networks === undefined ? ONE_BRIDGE : peeringsOf(list(top.peered_networks.value)),
    selectors: {
      advertise: top.advertise_address?.value as string | undefined,
      dataPath: top.data_path_address?.value as string | undefined,
    },
  };
}

/** The Swarm network settings for agents. Undefined if all have their defaults. */
export function dockerNetwork({ top }: Pick<Settings, 'top'>): AgentConfig['docker'] {
  const text = (key: 'advertise_address' | 'listen_address' | 'data_path_address'): string | undefined =>
    top[key]?.value as string | undefined;
  const chosen = {
    advertise: text('advertise_address'),
    listen: text('listen_address'),
    dataPath: text('data_path_address'),
    dataPathPort: top.data_path_port?.value as number | undefined,
    pools: top.default_address_pool?.value as string[] | undefined,
  };
  return Object.values(chosen).every((value) => value === undefined) ? undefined : chosen;
}
