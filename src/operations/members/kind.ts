/** The store and its members as a resource kind. */
import { existsSync } from 'node:fs';

import type { Sections } from '../../config/sections.ts';
import { cmd } from '../../hint.ts';
import { warning } from '../../planning/problems/problem.ts';
import { clusterFiles } from '../../state/cluster.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { ProblemCheck } from '../../workspace/problem-check.ts';
import type { KindInput, ResourceKind } from '../declaration/resource-kind.ts';

const declared = () => import('./declared-members.ts');

/** A cluster without a store loads none of this. */
const isUsed = ({ ws, sections }: Pick<KindInput, 'ws' | 'sections'>): boolean =>
  (sections.store ?? sections.members) !== undefined || existsSync(clusterFiles(ws.home, ws.clusterName).storeCache);

const removalCheck: ProblemCheck = {
  scopes: ['former-member'],
  async run({ files }) {
    const { readStoreFile } = await import('../../state/store-file.ts');
    const { names = [], certificates = [] } = readStoreFile(files)?.removal ?? {};
    const problems = (names.length > 0 ? names : certificates).map((name) => ({
      id: `former-member/${name}`,
      severity: 'critical' as const,
      subject: { kind: 'key' as const, name },
      message: `The removal of member ${name} has not finished, so their keys still open the cluster`,
      commands: [cmd`belt access finish`],
    }));
    return { problems };
  },
};

/** This folder works from its cache, so only a new checkout would notice. */
const storeCheck: ProblemCheck = {
  scopes: ['store'],
  run({ ws }) {
    const failure = ws.unsaved.unusableStore;
    if (failure === undefined) return { problems: [] };

    const message = [`New checkouts cannot use the store: ${failure.message}`, failure.hint?.text ?? []]
      .flat()
      .join('. ');
    return { problems: [{ ...warning('store', message, cmd`belt apply`), severity: 'critical' }] };
  },
};

async function describe(swarm: Swarm): Promise<Sections> {
  const [{ factsRecord }, { storeIn }, { entriesOf }] = await Promise.all([
    import('../../workspace/facts/learn.ts'),
    import('../../workspace/write-keys.ts'),
    import('../../planning/members/members.ts'),
  ]);
  const shared = storeIn((await factsRecord.value(swarm)).facts);
  return shared === null ? {} : { store: shared.to, members: entriesOf(shared.members) };
}

export const storeMembers: ResourceKind = {
  name: 'members',
  schema: {
    section: 'members',
    conflicts: async (file) => {
      if (!isUsed(file)) return [];
      const { lockedOutConflicts } = await import('./locked-out.ts');
      return [...(await (await declared()).storeConflicts(file)), ...lockedOutConflicts(file)];
    },
  },
  records: [],
  plan: async (input) => (isUsed(input) ? (await declared()).planStore(input) : { changes: [] }),
  apply: {
    check: async (input) => (isUsed(input) ? (await declared()).checkStore(input) : undefined),
    beforeMachines: async (input) => (isUsed(input) ? (await declared()).applyStore(input) : undefined),
    beforeGroups: async (input, swarm) =>
      isUsed(input) ? (await declared()).revokeLeavers(input.ws, swarm) : undefined,
    finish: async (input) => (isUsed(input) ? (await declared()).finishStore(input) : undefined),
  },
  describe,
  backup: null,
  restore: null,
  removal: null,
  detach: null,
  lastingKeys: null,
  release: null,
  beforeRemoval: null,
  afterNodesChanged: null,
  duties: [],
  problems: [removalCheck, storeCheck],
};
