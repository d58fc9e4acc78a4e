/** The sentence and the commands for each finding about Docker's engines. Pure. */
import { cmd, type Command, quotation, RECOVER } from '../../hint.ts';
import { compressNames } from '../../range/compress.ts';
import type { Cause, EngineFinding, Repair } from './findings.ts';

/** `on` names the nodes, and `detail` is already quoted. */
const SENTENCES: Readonly<Record<Cause, (on: string, detail: string) => string>> = {
  held: (on) => `Docker is stopped on ${on} until a cold backup has copied its state`,
  starting: (on) => `Docker is starting or stopping on ${on}`,
  stopped: (on) => `Docker is not running on ${on}`,
  failed: (on, detail) => `Docker is not running on ${on}, because it failed with ${detail}`,
  hung: (on) => `Docker does not respond on ${on}`,
  'no-rules': (on) => `Docker's firewall rules on ${on} were flushed, so its containers cannot reach other networks`,
  'no-forwarding': (on) => `IP forwarding is off on ${on}, so its containers cannot reach other networks`,
  locked: (on) => `Docker is locked on ${on} (autolock)`,
  expired: (on) => `Docker's Swarm certificate on ${on} has expired`,
  'wrong-time': (on) =>
    `Docker on ${on} has rejected its Swarm certificate, because the machine's clock was wrong when Docker started`,
  damaged: (on, detail) => `Docker's Raft log on ${on} is damaged: ${detail}`,
  error: (on, detail) => `Docker failed to load its Swarm state on ${on}: ${detail}`,
  left: (on) => `Docker on ${on} has left the swarm, or runs without its data directory`,
  unloaded: (on) => `Docker on ${on} has its Swarm state, but has not loaded it`,
  'other-swarm': (on) => `Docker on ${on} is part of another swarm`,
  removed: (on) => `Docker on ${on} uses a node ID that the swarm has removed`,
  displaced: (on, detail) => `Docker on ${on} uses the node ID of ${detail}`,
  'old-address': (on, detail) => `Docker on ${on} advertises ${detail}, which is no longer an address of the machine`,
  'old-raft-address': (on, detail) => `Docker's Swarm state still has the former address of ${on}, ${detail}`,
  joining: (on) => `Docker on ${on} has not joined the swarm yet`,
  disconnected: (on) => `Docker Engine is down on ${on}: the managers have lost contact with it`,
  unpromoted: (on) => `Docker has not promoted ${on} yet`,
  'leftover-member': (on) => `Docker still counts worker ${on} as an unreachable manager`,
  'missing-data': (on, detail) =>
    `Docker on ${on} runs with another data directory, which lacks the volumes ${detail}. Their services wait. If a disk is not mounted, mount it and restart Docker, and they use its data again. If the disk is lost, restore the volumes from a backup`,
  'dead-entry': (_on, detail) => `Docker still lists ${detail}, which is down and is none of the cluster's nodes`,
  'no-leader': () =>
    "Docker has no leader. An election can take 30s. If it takes longer, Docker may have lost its quorum, although belt's managers have theirs",
  'no-quorum': () => "Docker has lost its quorum, although belt's managers have theirs",
  'no-state': () => 'No manager has a usable Swarm state. Unless a data disk is only unmounted, restore a backup',
};

/** One sentence for each group of findings with the same cause and detail. */
export function describeFindings(findings: readonly EngineFinding[]): string {
  const groups = Map.groupBy(findings, ({ cause, detail }) => `${cause} ${detail}`);
  const sentences = [...groups.values()].map((group) => {
    const { cause, detail } = group[0] as EngineFinding;
    const on = compressNames(group.flatMap(({ node }) => node ?? []));
    return SENTENCES[cause](on, detail === null ? 'an unknown error' : quotation(detail));
  });
  return sentences.join('. ');
}

const ACTIVITIES: Partial<Record<Repair, (on: string) => string>> = {
  wait: () => 'waiting for Docker',
  start: (on) => `starting Docker on ${on}`,
  'store-address': (on) => `storing the address of ${on} in Docker's Swarm state`,
  remove: (on) => `removing ${on} from Docker's nodes`,
  restart: (on) => `restarting Docker on ${on}`,
  rejoin: (on) => `rejoining ${on} to Docker's swarm`,
  reinit: (on) => `restarting Docker's swarm on ${on}`,
};

/** What belt does about the findings, such as `starting Docker on mg[0:2]`. */
export function describeRepairs(findings: readonly EngineFinding[]): string {
  const phrases = [...Map.groupBy(findings, ({ repair }) => repair)].flatMap(([repair, group]) => {
    const names = compressNames(group.flatMap(({ node }) => node ?? []));
    return ACTIVITIES[repair]?.(names || group.map(({ dockerId }) => dockerId).join(', ')) ?? [];
  });
  return phrases.join(', and ');
}

/** The commands that an operator must run, because belt has no repair of its own. */
function ownCommands({ node, cause, repair }: EngineFinding): Command[] {
  if (repair === 'unlock') return [cmd`belt --host ${node ?? ''} docker swarm unlock`];
  if (cause === 'missing-data') return [cmd`belt exec ${node ?? ''} -- lsblk -o NAME,SIZE,MOUNTPOINT`];
  return cause === 'failed' ? [cmd`belt logs --unit engine ${node ?? ''}`] : [];
}

const distinct = (commands: readonly Command[]): Command[] => [
  ...new Map(commands.map((command) => [JSON.stringify(command), command])).values(),
];

function inspection(findings: readonly EngineFinding[]): Command {
  const node = findings.find((one) => one.node !== null)?.node;
  return node == null ? cmd`belt docker node ls` : cmd`belt logs --unit engine ${node}`;
}

/** The commands for findings that belt's own repairs have not ended. */
export const manualCommandsFor = (findings: readonly EngineFinding[]): Command[] =>
  distinct([...findings.flatMap(ownCommands), inspection(findings)]);

/** The commands that repair or investigate the findings, the most useful first. */
export function commandsFor(findings: readonly EngineFinding[]): Command[] {
  const repairs = ({ cause, repair }: EngineFinding): boolean =>
    cause === 'no-leader' || cause === 'failed' || (repair !== 'unlock' && repair !== 'none');
  const ofSwarmFirst = findings.toSorted((a, b) => Number(a.node !== null) - Number(b.node !== null));
  const commands = ofSwarmFirst.flatMap((one) => [...ownCommands(one), ...(repairs(one) ? [RECOVER] : [])]);
  return distinct([...commands, inspection(findings)]);
}
