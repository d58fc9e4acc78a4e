/** Docker's own CA, and the join tokens of belt and of Docker. */
import { readPem } from '../../../certs/authority.ts';
import { BeltError, cmd } from '../../../errors.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import { hasSwarm, withSwarm } from '../../../workspace/swarm-session.ts';
import { retiredIds } from '../../../workspace/withdrawals.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import type { FinishOptions, Holder, Listing, Look, WayIn } from '../../declaration/way-in.ts';
import {
  awaitDockerRotation,
  type DockerSwarm,
  dockerRootId,
  dockerTokenId,
  readDockerSwarm,
  rotateDockerTokens,
  startDockerRotation,
} from '../docker-keys.ts';

const DOCKER_CA = 'docker-ca';
const DOCKER_TOKENS = 'docker-join-tokens';
const ROLES = [
  ['worker', 'Worker'],
  ['manager', 'Manager'],
] as const;

const readSettings = ({ swarm }: Look): Promise<DockerSwarm | null> => readDockerSwarm(swarm);

/** Returns undefined without Docker. */
async function withDocker<T>(
  ws: Workspace,
  act: (settings: DockerSwarm, swarm: Swarm) => T | Promise<T>,
): Promise<T | undefined> {
  if (!(await hasSwarm(ws))) return undefined;
  return withSwarm(ws, ws.cluster(), async (swarm) => {
    const settings = await readDockerSwarm(swarm);
    return settings === null ? undefined : act(settings, swarm);
  });
}

const tokenIds = ({ JoinTokens }: DockerSwarm): string[] => Object.values(JoinTokens ?? {}).map(dockerTokenId);

const stillInUse = (what: string): BeltError => new BeltError('partly', `Docker has kept its ${what}`);

async function listAuthority({ ws, read }: Look): Promise<Listing> {
  const settings = await read(readSettings);
  if (settings === null) return { holders: [] };

  const id = dockerRootId(settings);
  const isRetired = retiredIds(ws, DOCKER_CA).includes(id);
  const { validFromDate, validToDate } = readPem(settings.TLSInfo.TrustRoot);
  const holder: Holder = {
    who: 'root on a manager',
    by: `Docker CA key ${id}`,
    rights: "sign any certificate of Docker's swarm",
    since: validFromDate.getTime(),
    until: validToDate.getTime(),
    status: isRetired ? 'withdrawn' : 'active',
    end: isRetired ? cmd`belt access finish` : cmd`belt docker swarm ca --rotate --quiet`,
  };
  return { holders: [holder] };
}

async function finishAuthority(ws: Workspace, { timeoutMs }: FinishOptions): Promise<void> {
  const retired = retiredIds(ws, DOCKER_CA);
  if (retired.length === 0) return;

  await withDocker(ws, async (found, swarm) => {
    if (!retired.includes(dockerRootId(found))) return;
    await ws.during('renew', "rotating Docker's CA", null, async () => {
      // The former holder may know the CA that a rotation in progress changes to.
      await startDockerRotation(swarm, await awaitDockerRotation(ws, swarm, timeoutMs));
      if (retired.includes(dockerRootId(await awaitDockerRotation(ws, swarm, timeoutMs)))) throw stillInUse('CA');
    });
  });
}

async function listTokens({ ws, swarm, read }: Look): Promise<Listing> {
  if (!(await swarm.formed())) return { holders: [] };

  const settings = await read(readSettings);
  const common = { who: 'anyone who has it', since: null, until: null, status: 'active' } as const;
  const own = ROLES.map(
    ([role]): Holder => ({
      ...common,
      by: `belt's ${role} token`,
      rights: `join a bootstrapped machine as a ${role}`,
      end: cmd`belt swarm token ${role} --rotate`,
    }),
  );
  if (settings === null) return { holders: own };

  const ofDocker = ROLES.map(([role, key]): Holder => {
    const token = settings.JoinTokens?.[key];
    const isRetired = token !== undefined && retiredIds(ws, DOCKER_TOKENS).includes(dockerTokenId(token));
    return {
      ...common,
      by: `Docker ${role} token`,
      rights: `join any engine as a ${role}`,
      status: isRetired ? 'withdrawn' : 'active',
      end: cmd`belt docker swarm join-token --rotate --quiet ${role}`,
    };
  });
  return { holders: [...own, ...ofDocker] };
}

async function finishTokens(ws: Workspace): Promise<void> {
  const retired = retiredIds(ws, DOCKER_TOKENS);
  const hasRetired = (settings: DockerSwarm): boolean => tokenIds(settings).some((id) => retired.includes(id));
  if (retired.length === 0) return;

  await withDocker(ws, async (found, swarm) => {
    if (!hasRetired(found)) return;
    await rotateDockerTokens(swarm, found);
    if (hasRetired((await readDockerSwarm(swarm)) ?? found)) throw stillInUse('join tokens');
  });
}

export const dockerAuthority: WayIn = {
  id: 'docker-ca',
  list: listAuthority,
  withdraw: {
    id: DOCKER_CA,
    summary: "replace Docker's CA",
    sharedKeys: async (ws) => (await withDocker(ws, (settings) => [dockerRootId(settings)])) ?? [],
    isWatched: true,
    isLast: true,
    finish: finishAuthority,
  },
  restore: 'replaced',
};

/** belt's own tokens change with its CA, and no backup has them. */
export const joinTokens: WayIn = {
  id: 'join-token',
  list: listTokens,
  withdraw: {
    id: DOCKER_TOKENS,
    summary: "replace Docker's join tokens",
    sharedKeys: async (ws) => (await withDocker(ws, tokenIds)) ?? [],
    isWatched: true,
    isLast: true,
    finish: finishTokens,
  },
  restore: 'replaced',
};
