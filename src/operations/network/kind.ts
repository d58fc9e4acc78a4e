/**
 * The firewall rules of the clouds and of existing servers as a resource kind. The settings and the nodes determine them,
 * and the clouds and servers are their record.
 */
import { isDeepStrictEqual } from 'node:util';

import { pollUntil } from '../../concurrency/poll.ts';
import { usesOwnServers } from '../../machines/driver-traits.ts';
import type { Wait } from '../../planning/groups/observed-state.ts';
import { compressNames } from '../../range/compress.ts';
import { clusterExists } from '../../state/cluster.ts';
import { agentCacheIn } from '../../swarm/client/agent-cache.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { hostRulesRecord } from '../../swarm/records/host-rules.ts';
import type { UnreadFirewall } from '../../workspace/sync-firewalls.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { ApplyInput, KindInput, KindPlan, ResourceChange, ResourceKind } from '../declaration/resource-kind.ts';
import { hasServers, NETWORK_CHECKS } from './problems.ts';
import { failureIn } from '../../errors.ts';
import { failureText } from '../../machines/outcome-error.ts';

const sync = () => import('../../workspace/sync-firewalls.ts');
const overlay = () => import('./confirm-overlay.ts');
const servers = () => import('./server-rules.ts');

const change = (name: string, what: string): ResourceChange => ({
  kind: 'firewall',
  name,
  change: 'update',
  summary: `Firewall${name === 'all' ? '' : ` in ${name}`}: ${what}`,
});

const waitFor = ({ place, why }: UnreadFirewall): Wait => ({
  group: null,
  why: `The firewall on ${place} cannot be compared with the settings: ${why}`,
  forMs: null,
  next: 'belt apply',
});

function hasSwarmOnServers(ws: Workspace): boolean {
  if (!clusterExists(ws.home, ws.clusterName)) return false;
  const { files, state } = ws.cluster();
  const hasOwn = Object.values(state.machines).some(({ driver }) => usesOwnServers(driver));
  return hasOwn && agentCacheIn(files.folder).managers.length > 0;
}

async function planClouds({ ws, unavailable }: KindInput): Promise<KindPlan> {
  const { compareFirewalls, hasFirewalls } = await sync();
  if (!hasFirewalls(ws)) return { changes: [] };

  const { changes: rules, unread } = await compareFirewalls(ws, unavailable);
  const changes = rules.flatMap(({ region, added, removed }) => [
    ...added.map((rule) => change(region, `open ${rule}`)),
    ...removed.map((rule) => change(region, `close ${rule}`)),
  ]);

  const terms = changes.map(({ summary }) => summary);

  // Only this folder records the nodes for which it has opened the ports.
  const { state } = ws.cluster();
  const open = await (await import('../../workspace/network/open-nodes.ts')).readOpenNodes(ws, state);
  if (!isDeepStrictEqual(open, state.openNodes))
    changes.push(change('all', `open the service ports on ${compressNames(open) || 'no node'}`));
  return { changes, terms, waits: unread.map(waitFor) };
}

async function plan(input: KindInput): Promise<KindPlan> {
  const clouds = await planClouds(input);
  if (!hasSwarmOnServers(input.ws)) return clouds;

  const own = await (await servers()).planServerRules(input.ws);
  return {
    changes: [...clouds.changes, ...own.changes],
    terms: [...(clouds.terms ?? []), ...(own.terms ?? [])],
    waits: [...(clouds.waits ?? []), ...(own.waits ?? [])],
  };
}

async function check({ ws, unavailable, changes }: ApplyInput): Promise<void> {
  const { compareFirewalls, confirmFirewallChanges, hasFirewalls } = await sync();
  if (changes.own && hasFirewalls(ws))
    await confirmFirewallChanges(ws, (await compareFirewalls(ws, unavailable)).changes);
}

async function followNodes(ws: Workspace, swarm: Swarm): Promise<void> {
  if (hasServers(swarm)) await (await import('../hosts/host-rules.ts')).syncHostRules(ws, swarm);
}

/** The record does not show rules that were altered on a server, so a planned change compares every server. */
async function afterGroups({ ws, changes }: ApplyInput, swarm: Swarm): Promise<void> {
  if (!hasServers(swarm)) return;
  await (await import('../hosts/host-rules.ts')).syncHostRules(ws, swarm, changes.own ? 'repair' : 'follow');
}

/** Changes the regions that answer. {@link remaining} reports the others. */
async function finish({ ws, changes }: ApplyInput): Promise<void> {
  const { hasFirewalls, syncFirewalls } = await sync();
  if (changes.own && hasFirewalls(ws)) await syncFirewalls(ws, { toleratesOutages: true });
  await requireOverlay(ws);
}

/** Throws `partly` while the overlay traffic of a new node does not get through. */
async function requireOverlay(ws: Workspace): Promise<void> {
  if (!clusterExists(ws.home, ws.clusterName) || !(await hasEngineSwarm(ws))) return;

  const { overlayError, retestOverlay } = await overlay();
  const error = overlayError(await retestOverlay(ws));
  if (error !== null) throw error;
}

async function hasEngineSwarm(ws: Workspace): Promise<boolean> {
  const { engineOf, engineSpec } = await import('../../workspace/swarm-session.ts');
  const { files, state } = ws.cluster();
  const engine = await engineSpec(ws);
  const withEngines = Object.values(state.machines).filter((machine) => engineOf(machine, engine).kind === 'docker');
  return withEngines.length > 1 && agentCacheIn(files.folder).managers.length > 0;
}

/** A command that has the lease tests the nodes itself. */
async function releaseFixedNodes(ws: Workspace): Promise<string | null> {
  const failure = await requireOverlay(ws).catch(failureIn);
  return failure === undefined || failure.code === 'locked' ? null : failureText(failure);
}

/** Compares again only if a firewall was changed or could not be read. */
async function remaining(input: ApplyInput): Promise<readonly Wait[]> {
  if (!input.changes.own && !input.hasWaits) return [];

  const isSettled = ({ changes }: KindPlan): boolean => changes.length === 0;
  const looks = { forMs: input.changes.own ? (await sync()).LISTED_MS : 0 };
  const { changes, waits = [] } = await pollUntil(() => planClouds(input), isSettled, looks, input.ws.signal);
  const left = changes.map(({ summary }): Wait => ({ group: null, why: summary, forMs: null, next: 'belt apply' }));
  return [...waits, ...left];
}

export const firewallRules: ResourceKind = {
  name: 'firewall rules',
  schema: null,
  records: [hostRulesRecord],
  plan,
  // The clouds' rules change last, because they may block this computer.
  apply: { check, afterGroups, finish, remaining },
  describe: null,
  backup: { omits: [hostRulesRecord] },
  restore: null,
  removal: null,
  detach: async (_ws, swarm) => (hasServers(swarm) ? (await servers()).describeRemainingRules(swarm) : []),
  lastingKeys: null,
  release: null,
  beforeRemoval: null,
  afterNodesChanged: { isUsed: async (swarm) => hasServers(swarm), repair: followNodes },
  duties: [
    {
      name: "the servers' firewall rules",
      run: async (ws) => (hasSwarmOnServers(ws) ? (await servers()).catchUpServerRules(ws) : null),
    },
    { name: 'the overlay test of new nodes', run: releaseFixedNodes },
  ],
  problems: NETWORK_CHECKS,
};
