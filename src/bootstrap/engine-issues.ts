/** Docker Engine versions with known bugs: the one table that every command consults. Pure. */
import { compressNames } from '../range/compress.ts';
import { inRanges, type VersionRange } from './engine-numbers.ts';

interface EngineIssue {
  readonly affected: readonly VersionRange[];
  /**
   * When the bug applies. `always`: on any node. `manager`: on managers. `mixed`: when the swarm also has an unaffected
   * engine. `host`: only bootstrap reports it. `peers`: when the swarm has several nodes.
   * `reload`: when daemon.json sets `key`, which only bootstrap can see.
   */
  readonly when: 'always' | 'manager' | 'mixed' | 'peers' | 'host' | 'reload';
  readonly key?: string;
  /** The last part of the problem's ID. */
  readonly name: string;
  readonly problem: string;
}

/** To add a bug, add a row. Its warning names the affected version and the one with the fix. */
const ISSUES: readonly EngineIssue[] = [
  {
    affected: [['0', '23']],
    name: 'end-of-life',
    when: 'host',
    problem: 'this version is end-of-life. Set engine: docker-ce to install a current version on new machines',
  },
  {
    // moby/swarmkit#3231
    affected: [['29.1.0', '29.5.0']],
    name: 'leader-crash',
    when: 'manager',
    problem: "Docker's leader can crash when a manager joins and the swarm state is larger than 4 MiB",
  },
  {
    // moby/moby commit 51664a25d7
    affected: [
      ['25.0.13', '25.0.15'],
      ['28.2.2', '28.3.0'],
      ['29.0.0', '29.2.1'],
    ],
    name: 'encrypted-overlay',
    when: 'mixed',
    problem: 'encrypted overlay networks carry no traffic to or from engines without this bug',
  },
  {
    // moby/moby commit e30b1d5495
    affected: [['29.0.0', '29.3.0']],
    name: 'dns-reload',
    when: 'reload',
    key: 'dns',
    problem: 'reloading the daemon corrupts its dns setting, so engine_config changes require a restart',
  },
  {
    // moby/moby commit e0b54b0a4a
    affected: [['27.0.0', '29.8.2']],
    name: 'pools-reload',
    when: 'reload',
    key: 'default-address-pools',
    problem: 'reloading the daemon corrupts its default-address-pools, so engine_config changes require a restart',
  },
  {
    // moby/moby commit 9ec65542a0
    affected: [['29.0.0', '29.1.5']],
    name: 'dropped-connections',
    when: 'always',
    problem: 'open connections to a task on another node are dropped as soon as the task starts to stop, as in a drain',
  },
  {
    // moby/moby#53141
    affected: [['29.0.0', '29.8.0']],
    name: 'lost-service-names',
    when: 'peers',
    problem: 'after a node was briefly disconnected, the names of its services may not resolve until they restart',
  },
  {
    // moby/moby#53663
    affected: [['29.8.0', '29.9.0']],
    name: 'lost-overlay-peers',
    when: 'peers',
    problem: 'after a node was briefly disconnected, its tasks can become unreachable on overlay networks',
  },
  {
    // moby/moby#51491
    affected: [['29.0.0', '29.0.1']],
    name: 'bridge-dns',
    when: 'always',
    problem: 'containers on bridge networks lose name resolution when the engine enters a swarm',
  },
  {
    // moby/moby commit 898a7d799e
    affected: [['29.6.0', '29.7.0']],
    name: 'refused-pull',
    when: 'always',
    problem: 'a task can be rejected if its registry refuses the login, although the node has the image',
  },
];

/** The engine of one node. */
export interface NodeEngine {
  readonly name: string;
  readonly role: 'manager' | 'worker';
  readonly version: string;
}

const affects = ({ affected }: EngineIssue, version: string): boolean => inRanges(version, affected);

/** The first version without the bug, for the newest of the affected `versions`. */
function fixedIn({ affected }: EngineIssue, versions: readonly string[]): string {
  return affected.findLast((range) => versions.some((version) => inRanges(version, [range])))?.[1] ?? '';
}

/** Whether a reload may corrupt a setting of this engine. An unknown version may have any of the bugs. */
export function breaksOnReload(version: string | null, isSet: (key: string) => boolean): boolean {
  return ISSUES.some((issue) => issue.key !== undefined && isSet(issue.key) && (!version || affects(issue, version)));
}

/** Warnings for one host, whose role and peers are not known yet. `config` is its daemon.json. */
export function hostEngineWarnings(version: string | null, config: Readonly<Record<string, unknown>>): string[] {
  if (version === null) return [];
  const applies = ({ when, key }: EngineIssue): boolean => when !== 'peers' && (key === undefined || key in config);
  return ISSUES.filter((issue) => affects(issue, version) && applies(issue)).map((issue) => {
    const fix = issue.when === 'host' ? '' : ` (fixed in ${fixedIn(issue, [version])})`;
    return `Docker Engine ${version}: ${issue.problem}${fix}`;
  });
}

/** The nodes on which the bug applies in this swarm. */
function affectedNodes(issue: EngineIssue, nodes: readonly NodeEngine[]): NodeEngine[] {
  // Thousands of nodes run a few versions, so each version is compared once.
  const versions = [...new Set(nodes.map(({ version }) => version))];
  const affected = new Set(versions.filter((version) => affects(issue, version)));
  const hit = nodes.filter(({ version }) => affected.has(version));
  if (issue.when === 'always') return hit;
  if (issue.when === 'peers') return nodes.length > 1 ? hit : [];
  if (issue.when === 'manager') return hit.filter(({ role }) => role === 'manager');
  return issue.when === 'mixed' && hit.length < nodes.length ? hit : [];
}

/** One warning for each bug that applies to a swarm of these nodes. */
export const swarmEngineWarnings = (nodes: readonly NodeEngine[]): string[] =>
  swarmEngineBugs(nodes).map(({ message }) => message);

export function swarmEngineBugs(nodes: readonly NodeEngine[]): { name: string; message: string }[] {
  return ISSUES.flatMap((issue) => {
    const hit = affectedNodes(issue, nodes);
    if (hit.length === 0) return [];
    const versions = [...new Set(hit.map(({ version }) => version))];
    const names = compressNames(hit.map(({ name }) => name));
    return {
      name: issue.name,
      message: `Docker Engine ${versions.join(', ')} on ${names}: ${issue.problem} (fixed in ${fixedIn(issue, versions)})`,
    };
  });
}

/** Warnings for the swarm after an upgrade to `targets` (versions by node name), and for the time in between. */
export function upgradeEngineWarnings(nodes: readonly NodeEngine[], targets: ReadonlyMap<string, string>): string[] {
  const after = nodes.map((node) => ({ ...node, version: targets.get(node.name) ?? node.version }));
  const temporary = ISSUES.filter(
    (issue) =>
      issue.when === 'mixed' &&
      nodes.length > 1 &&
      affectedNodes(issue, after).length === 0 &&
      affectedNodes(issue, [...nodes, ...after]).length > 0,
  );
  return [
    ...swarmEngineWarnings(after),
    ...temporary.map(
      () => 'Encrypted overlay networks carry no traffic between old and new engines until every node is upgraded',
    ),
  ];
}
