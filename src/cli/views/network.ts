/** Prints the network plan, for `belt network` and dry runs. */
import { addressText, fromText, portText } from '../../planning/network/document.ts';
import type { NetworkPlan } from '../../planning/network/plan.ts';
import type { Ui } from '../output/ui.ts';

/** The most machines whose addresses are listed. `--json` has all. */
const ADDRESSES_SHOWN = 50;

export function showNetwork(ui: Ui, plan: NetworkPlan, hasRules: (driver: string) => boolean): void {
  const { path, overlay } = plan.mtu;
  const isMesh = plan.kind === 'mesh';
  ui.text(
    `Network: ${plan.kind} (nodes connect over ${isMesh ? 'WireGuard' : 'private addresses'}), MTU ${path}, overlay MTU ${overlay}`,
  );
  if (plan.addresses.length <= ADDRESSES_SHOWN) {
    ui.line('');
    ui.table(plan.addresses, {
      MACHINE: ({ name }) => name,
      NETWORK: ({ network }) => network ?? 'none',
      'CLI USES': ({ operator }) => addressText(operator),
      'DOCKER USES': ({ node }) => (isMesh ? 'the mesh' : addressText(node)),
    });
  }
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
