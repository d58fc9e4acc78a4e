/** `belt lb ls`: the load balancers, their addresses and the health of their members. */
import { type BalancerRow, listBalancers } from '../../operations/load-balancers/find-balancers.ts';
import { onDeclared } from '../../operations/declaration/declared.ts';
import { compressNames } from '../../range/compress.ts';
import { defineCommand } from '../command.ts';
import { LIST, showList } from '../views/list.ts';
import { refreshInventory } from '../../workspace/inventory/refresh.ts';

/** Formats members as `web[1:2] (healthy), web3 (unhealthy)`. */
function describeMembers({ members }: BalancerRow): string {
  const parts = [...Map.groupBy(members, ({ health }) => health)].map(([health, those]) => {
    const names = those.flatMap(({ name }) => name ?? []);
    const others = those.length - names.length;
    const all = [...(names.length > 0 ? [compressNames(names)] : []), ...(others > 0 ? [`${others} unknown`] : [])];
    return `${all.join(' and ')} (${health})`;
  });
  return parts.join(', ') || 'none';
}

export const command = defineCommand({
  options: LIST,
  examples: ['belt lb ls', 'belt lb ls --json'],
  async run(ctx, args) {
    const ws = onDeclared(ctx);
    await refreshInventory(ws, 'shared');
    await showList(ctx, args, await listBalancers(ws), {
      columns: {
        NAME: ({ name }) => name,
        REGION: ({ region }) => region,
        ADDRESS: ({ address }) => address,
        PORTS: ({ ports }) => ports.join(','),
        STATUS: ({ status }) => status,
        MEMBERS: describeMembers,
      },
      wide: {
        GROUP: ({ group }) => group,
        CHECK: ({ health }) => (health === null ? null : `:${health.port}${health.path ?? ''}`),
      },
    });
  },
});
