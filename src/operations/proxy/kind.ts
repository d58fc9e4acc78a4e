/** Routes and their certificates as a resource kind. `domains/` has the parts that deployments use too. */
import { DOMAIN_CHECKS } from '../domains/problems.ts';
import type { Duty } from '../../workspace/duty.ts';
import type { ResourceKind } from '../declaration/resource-kind.ts';
import {
  proxyStateRecord,
  proxyRecord,
  proxyKeysRecord,
  domainsRecord,
  certificatesRecord,
} from '../../swarm/domains/records.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';

const lifecycle = () => import('./lifecycle.ts');

function proxyDuty(name: string, work: keyof typeof import('../domains/duties.ts')): Duty {
  return {
    name,
    run: (ws, runSoon) =>
      withSwarm(ws, ws.cluster(), async (swarm) => {
        if (!(await proxyRecord.value(swarm)).isEnabled) return null;
        return (await import('../domains/duties.ts'))[work](ws, swarm, runSoon);
      }),
  };
}

export const domainRoutes: ResourceKind = {
  name: 'domains',
  schema: { section: 'proxy', conflicts: async (file) => (await lifecycle()).closesProxyPorts(file) },
  records: [proxyKeysRecord, certificatesRecord, proxyRecord, proxyStateRecord, domainsRecord],
  plan: async (input) => (await lifecycle()).planProxySection(input),
  apply: { afterGroups: async (input, swarm) => (await lifecycle()).applyProxySection(input, swarm) },
  describe: async (swarm) => ({ proxy: (await proxyRecord.value(swarm)).settings ?? undefined }),
  backup: { omits: [proxyStateRecord, domainsRecord] },
  restore: {
    isRequired: ({ records }) => records[proxyRecord.name] != null,
    run: async (ws, swarm) => (await lifecycle()).resumeProxies(ws, swarm),
    pending: async (ws, swarm) => (await lifecycle()).unservedDomains(ws, swarm),
  },
  removal: null,
  async detach(_ws, swarm) {
    if (!(await proxyRecord.value(swarm)).isEnabled) return [];

    const [sites, { own }] = await Promise.all([certificatesRecord.read(swarm), proxyKeysRecord.value(swarm)]);
    const ends = [own, ...sites.map(({ issued }) => issued)].flatMap((certificate) => certificate?.notAfter ?? []);
    const deadline = ends.length === 0 ? 'they expire' : new Date(Math.min(...ends)).toISOString().slice(0, 10);
    return [
      `The proxy keeps its routes, but its certificates are no longer renewed. Replace it before ${deadline}. To free its ports, run: docker stack rm belt-proxy`,
    ];
  },
  lastingKeys: null,
  release: async () => {
    const { planDomainRelease, yieldProxyPorts } = await import('./release.ts');
    return { plan: planDomainRelease, yieldTo: yieldProxyPorts };
  },
  beforeRemoval: null,
  afterNodesChanged: {
    isUsed: async (swarm) => (await proxyRecord.value(swarm)).isEnabled,
    repair: async (ws, swarm) => (await lifecycle()).followNodes(ws, swarm),
  },
  duties: [
    proxyDuty('the update of routes', 'updateRoutes'),
    proxyDuty('the renewal of site certificates', 'updateCertificates'),
    proxyDuty('the check of domains', 'updateChecks'),
  ],
  problems: [
    ...DOMAIN_CHECKS,
    {
      scopes: ['proxy'],
      isThorough: true,
      run: async (context) => (await import('./problems.ts')).checkProxyAge(context),
    },
  ],
};
