/** DNS records as a resource kind. Their addresses follow every change of a node (`withdrawal.ts`). */
import { DNS_CHECKS } from './problems.ts';
import { dnsStateRecord, dnsRecord } from '../../swarm/domains/records.ts';
import type { ResourceKind } from '../declaration/resource-kind.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';

const lifecycle = () => import('./lifecycle.ts');

const isManaged = async (swarm: Swarm): Promise<boolean> => (await dnsRecord.value(swarm)).entry !== null;

export const dnsRecords: ResourceKind = {
  name: 'DNS records',
  schema: { section: 'dns' },
  records: [dnsRecord, dnsStateRecord],
  plan: async (input) =>
    input.sections.dns === undefined ? { changes: [] } : (await lifecycle()).planDnsSection(input),
  apply: {
    usesKeys: true,
    check: async (input) => (input.changes.own ? (await lifecycle()).checkDnsSection(input) : undefined),
    finish: async (input) => (input.changes.own ? (await lifecycle()).applyDnsSection(input) : undefined),
  },
  describe: async (swarm) => ({ dns: (await dnsRecord.value(swarm)).entry ?? undefined }),
  backup: { omits: [dnsStateRecord] },
  restore: {
    isRequired: ({ records }) => records[dnsRecord.name] != null,
    run: async (ws, swarm, saved) => (await lifecycle()).resumeDns(ws, swarm, saved),
    async pending(ws, swarm) {
      if (!(await isManaged(swarm))) return [];
      const { zoneLag } = await import('./await-records.ts');
      const { readWantedZone } = await import('./wanted-records.ts');
      return [zoneLag(await readWantedZone(ws, swarm)) ?? []].flat();
    },
  },
  removal: {
    all: async (ws, cluster, driver) => (await lifecycle()).ownedRecords(ws, cluster, driver),
    // The controller removes the records of a name that is no longer in use.
    orphans: () => Promise.resolve([]),
  },
  detach: async (_ws, swarm) => ((await isManaged(swarm)) ? ['DNS records stay, and no longer follow the nodes.'] : []),
  lastingKeys: null,
  release: null,
  beforeRemoval: null,
  // The controller has the zone's credentials, and follows the proxies.
  afterNodesChanged: null,
  duties: [
    {
      name: 'the update of DNS records',
      recordsFailures: true,
      changesCloud: true,
      run: (ws, runSoon) =>
        withSwarm(ws, ws.cluster(), async (swarm) =>
          (await isManaged(swarm)) ? (await import('./update-zone.ts')).updateZone(ws, swarm, runSoon) : null,
        ),
    },
  ],
  problems: DNS_CHECKS,
};
