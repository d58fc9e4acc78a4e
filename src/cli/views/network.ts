/** Prints the network plan, for `belt network` and dry runs. */
import { addressText, fromText, portText } from '../../planning/network/document.ts';
import type { ObservedNetwork, Overlay } from '../../planning/network/observed.ts';
import type { Columns } from '../output/table.ts';
import type { NetworkPlan, PlannedAddresses } from '../../planning/network/plan.ts';
import type { Ui } from '../output/ui.ts';

/** The most machines whose addresses are listed. `--json` has all. */
const ADDRESSES_SHOWN = 50;

function showAddresses(ui: Ui, plan: NetworkPlan, observed: ObservedNetwork | undefined): void {
  const planned = ({ node }: PlannedAddresses): string => (plan.kind === 'mesh' ? 'the mesh' : addressText(node));
  const columns: Columns<PlannedAddresses> = {
    MACHINE: ({ name }) => name,
    NETWORK: ({ network }) => network ?? 'none',
    'CLI USES': ({ operator }) => addressText(operator),
    'DOCKER USES': planned,
  };
  ui.line('');
  if (observed === undefined) {
    ui.table(plan.addresses, columns);
    return;
  }

  const { engines } = observed;
  ui.table(plan.addresses, {
    ...columns,
    'DOCKER USES': (one) => engines.get(one.name)?.address ?? `${planned(one)} (planned)`,
    MTU: ({ name }) => engines.get(name)?.mtu ?? '-',
    DOCKER_GWBRIDGE: ({ name }) => {
      const bridge = engines.get(name)?.bridge;
      return bridge == null ? '-' : `${bridge.subnet}, MTU ${bridge.mtu ?? 'unknown'}`;
    },
  });
}

function showOverlays(ui: Ui, overlays: readonly Overlay[]): void {
  if (overlays.length === 0) return;

  ui.line('');
  ui.table(overlays, {
    OVERLAY: ({ name }) => name,
    SUBNET: ({ subnets }) => subnets.join(', '),
    MTU: ({ mtu }) => mtu,
  });
}

/** Without `observed`, everything is as planned. */
export function showNetwork(
  ui: Ui,
  plan: NetworkPlan,
  hasRules: (driver: string) => boolean,
  observed?: ObservedNetwork,
): void {
  const { path, overlay } = (observed ?? plan).mtu;
  const isMesh = plan.kind === 'mesh';
  ui.text(
    `Network: ${plan.kind} (nodes connect over ${isMesh ? 'WireGuard' : 'private addresses'}), MTU ${path}, overlay MTU ${overlay}`,
  );
  if (plan.addresses.length <= ADDRESSES_SHOWN) showAddresses(ui, plan, observed);
  showOverlays(ui, observed?.overlays ?? []);

  const firewalled = plan.networks.filter(({ driver }) => hasRules(driver));
  if (firewalled.length > 0) {
    ui.line('');
    ui.table(
      firewalled.flatMap(({ network, region, rules }) => rules.map((rule) => ({ of: network ?? region, ...rule }))),
      {
        NETWORK: ({ of }) => of,
        TARGET: ({ to }) => to,
        PORT: portText,
        FROM: ({ sources }) => fromText(sources),
        FOR: ({ why }) => why,
      },
    );
  }
  for (const { network, region, remainingCapacity } of firewalled)
    if (remainingCapacity !== null && plan.networks.length > 1)
      ui.text(`${network ?? region}: the firewall rule limit allows ${remainingCapacity} more nodes in other networks`);
  for (const { message, next } of plan.refusals) ui.warn(`${message}\n  next: ${next}`);
}
