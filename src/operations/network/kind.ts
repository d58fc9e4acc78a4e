/** The clouds' firewall rules as a resource kind. The settings declare them, and the clouds are their record. */
import { isDeepStrictEqual } from 'node:util';

import { compressNames } from '../../range/compress.ts';
import type { ApplyInput, KindInput, KindPlan, ResourceChange, ResourceKind } from '../declaration/resource-kind.ts';

const sync = () => import('../../workspace/sync-firewalls.ts');

const change = (name: string, what: string): ResourceChange => ({
  kind: 'firewall',
  name,
  change: 'update',
  summary: `Firewall${name === 'all' ? '' : ` in ${name}`}: ${what}`,
});

async function plan({ ws, unavailable }: KindInput): Promise<KindPlan> {
  const { compareFirewalls, hasFirewalls } = await sync();
  if (!hasFirewalls(ws)) return { changes: [] };

  const changes = (await compareFirewalls(ws, unavailable)).flatMap(({ region, added, removed }) => [
    ...added.map((rule) => change(region, `open ${rule}`)),
    ...removed.map((rule) => change(region, `close ${rule}`)),
  ]);

  const { state } = ws.cluster();
  const open = await (await import('../../workspace/network/open-nodes.ts')).readOpenNodes(ws, state);
  if (!isDeepStrictEqual(open, state.openNodes))
    changes.push(change('all', `open the service ports on ${compressNames(open) || 'no node'}`));
  return { changes };
}

async function check({ ws, unavailable, changes }: ApplyInput): Promise<void> {
  if (!changes.own) return;

  const { compareFirewalls, confirmFirewallChanges } = await sync();
  await confirmFirewallChanges(ws, await compareFirewalls(ws, unavailable));
}

export const firewallRules: ResourceKind = {
  name: 'firewall rules',
  schema: null,
  records: [],
  plan,
  // Last, because the new rules may block this computer.
  apply: { check, finish: async ({ ws, changes }) => void (changes.own && (await (await sync()).syncFirewalls(ws))) },
  describe: null,
  backup: null,
  restore: null,
  removal: null,
  detach: null,
  lastingKeys: null,
  release: null,
  beforeRemoval: null,
  afterNodesChanged: null,
  duties: [],
  problems: [],
};
