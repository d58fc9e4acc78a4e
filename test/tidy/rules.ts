/** The rules of style that a test can hold: each takes sources and returns what is wrong, one sentence a finding. */
import type { Import, Source } from './source.ts';

export type Rule = (source: Source) => string[];

/** What the agent lets the operator's side see. */
const AGENT_SEAM = [
  'src/schemas/',
  'src/swarm-agent/protocol/',
  'src/swarm-agent/rpc/client.ts',
  'src/swarm-agent/identity/config.ts',
  'src/swarm-agent/bundle.ts',
  'src/swarm-agent/store/sealer.ts',
  'src/swarm-agent/engine/service-counts.ts',
];
/** The ground floor: words, and ways of working that know nothing of belt. */
const LOW = [
  'src/errors.ts',
  'src/concurrency/',
  'src/files/',
  'src/http/',
  'src/planning/adoption/',
  'src/planning/ansible/',
  'src/planning/autoscaling/',
  'src/planning/docker/',
  'src/planning/domains/',
  'src/planning/engines/',
  'src/planning/backups/',
  'src/planning/tokens/',
  'src/planning/disks/',
  'src/planning/facts/',
  'src/planning/members/',
  'src/planning/groups/',
  'src/planning/images/',
  'src/planning/invitations/',
  'src/planning/lifecycle/',
  'src/planning/load-balancers/',
  'src/planning/metrics/',
  'src/planning/nodes/',
  'src/planning/problems/',
  'src/planning/servers/',
  'src/planning/stacks/',
  'src/planning/variables/',
  'src/input/',
  'src/machines/',
  'src/net/',
  'src/planning/steps/',
  'src/quote.ts',
  'src/range/',
  'src/planning/topology/',
  'src/planning/volumes/',
  'src/planning/tasks/',
];
const MIDDLE = [
  ...LOW,
  'src/certs/',
  'src/ssh/',
  'src/config/',
  'src/state/',
  'src/planning/network/',
  'src/planning/machines/',
  'src/planning/recovery/',
  'src/planning/swarm/',
];
/** The planners that work from the agents' answers. */
const PLANS = [
  'src/errors.ts',
  'src/input/release-version.ts',
  'src/machines/',
  'src/range/',
  'src/planning/',
  'src/schemas/',
];
const DRIVER = [
  'src/errors.ts',
  'src/concurrency/',
  'src/files/',
  'src/http/',
  'src/input/',
  'src/machines/',
  'src/net/',
  'src/planning/disks/cloud.ts',
  'src/planning/load-balancers/',
  'src/planning/network/',
  'src/provision/quota.ts',
  'src/provision/change.ts',
  'src/provision/cloud-names.ts',
  'src/provision/disk-changes.ts',
  'src/provision/disks.ts',
  'src/provision/driver.ts',
  'src/provision/few-machines.ts',
  'src/provision/firewall.ts',
  'src/provision/load-balancers.ts',
  'src/provision/parts.ts',
  'src/provision/searched-regions.ts',
  'src/provision/outages.ts',
  'src/provision/region-calls.ts',
  'src/provision/failed-requests.ts',
  'src/provision/nothing-ordered.ts',
  'src/provision/regional-types.ts',
  'src/provision/api-reachability.ts',
  'src/provision/rule-groups.ts',
  'src/provision/secret-prompt.ts',
  'src/provision/snapshots.ts',
  'src/provision/sizes.ts',
  'src/quote.ts',
];

/** The rooms of the agent, from the ground up, and into which of those below each looks. */
const FLOORS = (
  [
    ['ports.ts', []],
    ['bundle.ts', []],
    ['raft/', []],
    ['protocol/', []],
    ['log/', ['raft/']],
    ['store/', ['protocol/']],
    ['transport/', ['raft/', 'protocol/', 'log/']],
    ['member/', ['raft/', 'protocol/', 'log/', 'store/', 'transport/']],
    ['rpc/', ['protocol/', 'transport/']],
    ['identity/', ['raft/config.ts', 'protocol/', 'transport/', 'rpc/']],
    ['mesh/', ['protocol/', 'identity/']],
    ['engine/', ['protocol/', 'store/', 'transport/', 'member/', 'rpc/', 'identity/', 'mesh/']],
    ['volumes/', ['protocol/', 'identity/', 'engine/']],
    ['images/', ['protocol/']],
    ['proxy/', ['protocol/', 'store/', 'identity/']],
    ['session/', ['protocol/', 'rpc/']],
    ['control/', ['raft/', 'protocol/', 'store/', 'member/', 'rpc/', 'identity/', 'engine/', 'volumes/', 'session/']],
    ['metrics/', ['protocol/', 'store/', 'engine/', 'control/journal.ts']],
    ['recovery/', ['protocol/', 'store/', 'member/', 'rpc/', 'identity/', 'mesh/', 'engine/', 'session/', 'control/']],
    ['node/', ['']],
    ['main.ts', ['']],
  ] as const
).map(([room, below]): readonly [string, readonly string[]] => [
  `src/swarm-agent/${room}`,
  room === 'raft/'
    ? ['src/errors.ts']
    : [
        'src/errors.ts',
        'src/concurrency/',
        'src/certs/',
        'src/files/',
        'src/net/',
        'src/planning/docker/',
        'src/planning/domains/',
        'src/planning/engines/',
        'src/http/metadata.ts',
        'src/input/release-version.ts',
        'src/planning/nodes/',
        'src/planning/metrics/',
        'src/planning/facts/fact.ts',
        'src/planning/groups/hidden-setup.ts',
        'src/planning/images/disk-space.ts',
        'src/planning/images/reference.ts',
        'src/planning/images/registry-login.ts',
        'src/planning/servers/conflicts.ts',
        'src/planning/servers/engine.ts',
        'src/planning/servers/sockets.ts',
        'src/planning/stacks/compose.ts',
        'src/planning/disks/',
        'src/planning/tokens/',
        'src/planning/volumes/',
        'src/schemas/',
        'src/swarm-agent/ports.ts',
        ...below.map((one) => `src/swarm-agent/${one}`),
      ],
]);

/**
 * Who may import whom (docs/architecture.md, "Layers"): the first entry that a path starts with counts. Files of the
 * same folder see each other.
 */
const LAYERS: readonly (readonly [folder: string, allowed: readonly string[]])[] = [
  ['src/hint.ts', []],
  ['src/schemas/', []],
  ['src/error-codes.ts', []],
  ['src/errors.ts', ['src/error-codes.ts']],
  ['src/quote.ts', ['src/errors.ts']],
  ['src/concurrency/', ['src/errors.ts']],
  ['src/input/', ['src/errors.ts']],
  ['src/files/', ['src/errors.ts', 'src/concurrency/', 'src/input/limits.ts', 'src/http/', 'src/net/', 'src/quote.ts']],
  ['src/planning/problems/', []],
  ['src/range/', ['src/input/limits.ts', 'src/errors.ts']],
  ['src/planning/topology/', ['src/errors.ts', 'src/machines/driver-traits.ts']],
  ['src/net/', ['src/errors.ts']],
  ['src/http/', ['src/errors.ts', 'src/concurrency/', 'src/net/']],
  ['src/planning/steps/grants.ts', ['src/errors.ts', 'src/machines/']],
  ['src/planning/steps/irreversible.ts', ['src/machines/', 'src/planning/steps/']],
  ['src/planning/steps/', ['src/errors.ts', 'src/planning/topology/']],
  [
    'src/planning/groups/',
    [
      'src/errors.ts',
      'src/input/duration.ts',
      'src/machines/outage.ts',
      'src/planning/nodes/',
      'src/planning/steps/',
      'src/range/',
      'src/planning/topology/',
    ],
  ],
  ['src/machines/', ['src/errors.ts', 'src/net/', 'src/range/']],
  ['src/planning/tasks/', ['src/errors.ts', 'src/net/']],
  [
    'src/planning/volumes/',
    [
      'src/planning/nodes/',
      'src/errors.ts',
      'src/planning/steps/',
      'src/quote.ts',
      'src/range/',
      'src/planning/disks/',
      'src/planning/tasks/',
      'src/planning/images/',
      'src/planning/docker/',
    ],
  ],
  [
    'src/planning/backups/',
    [
      'src/errors.ts',
      'src/range/bytes.ts',
      'src/planning/disks/record.ts',
      'src/planning/stacks/compose.ts',
      'src/planning/stacks/file-data.ts',
      'src/input/duration.ts',
      'src/input/secrets.ts',
      'src/planning/volumes/',
      'src/planning/docker/objects.ts',
      'src/planning/tasks/workload.ts',
      'src/schemas/restores.ts',
    ],
  ],
  ['src/planning/disks/', ['src/errors.ts']],
  ['src/planning/docker/', ['src/input/closest.ts', 'src/input/duration.ts']],
  [
    'src/planning/engines/',
    ['src/net/', 'src/range/', 'src/schemas/', 'src/planning/topology/', 'src/planning/volumes/pin-label.ts'],
  ],
  ['src/planning/facts/', ['src/planning/images/']],
  ['src/planning/members/', []],
  ['src/planning/nodes/', ['src/net/']],
  ['src/planning/autoscaling/', ['src/input/duration.ts', 'src/range/', 'src/planning/']],
  [
    'src/planning/ansible/',
    ['src/range/', 'src/input/', 'src/net/', 'src/machines/user-option.ts', 'src/planning/adoption/'],
  ],
  ['src/planning/adoption/', ['src/errors.ts', 'src/net/ports.ts', 'src/range/', 'src/planning/']],
  ['src/planning/domains/', ['src/net/addresses.ts', 'src/planning/docker/']],
  [
    'src/planning/tokens/',
    ['src/planning/disks/', 'src/planning/docker/', 'src/planning/domains/', 'src/planning/volumes/model.ts'],
  ],
  ['src/planning/invitations/', ['src/net/']],
  ['src/planning/images/', ['src/input/secret-kinds.ts', 'src/net/']],
  [
    'src/planning/lifecycle/',
    [
      'src/planning/disks/',
      'src/planning/volumes/',
      'src/planning/groups/',
      'src/planning/machines/',
      'src/planning/steps/',
      'src/planning/topology/',
      'src/machines/',
      'src/range/',
      'src/schemas/',
      'src/state/deferred-entry.ts',
    ],
  ],
  ['src/planning/load-balancers/', ['src/net/', 'src/range/']],
  ['src/planning/metrics/', ['src/planning/images/disk-space.ts', 'src/planning/topology/']],
  ['src/planning/variables/', ['src/planning/stacks/', 'src/schemas/bindings.ts']],
  [
    'src/planning/stacks/',
    [
      'src/planning/nodes/',
      'src/errors.ts',
      'src/planning/autoscaling/labels.ts',
      'src/planning/disks/',
      'src/planning/domains/label.ts',
      'src/planning/domains/route-options.ts',
      'src/planning/docker/',
      'src/planning/images/',
      'src/planning/tasks/',
      'src/planning/volumes/',
      'src/range/',
    ],
  ],
  [
    'src/planning/servers/',
    [
      'src/errors.ts',
      'src/net/',
      'src/range/',
      'src/planning/docker/',
      'src/planning/images/',
      'src/planning/stacks/',
      'src/planning/volumes/',
    ],
  ],
  ['src/planning/network/', ['src/errors.ts', 'src/net/', 'src/machines/', 'src/range/']],
  ['src/planning/swarm/', PLANS],
  [
    'src/planning/machines/',
    [...PLANS, 'src/state/state.ts', 'src/state/deferred-entry.ts', 'src/state/stop-entry.ts'],
  ],
  [
    'src/planning/recovery/',
    [...PLANS, 'src/net/cidr.ts', 'src/net/mesh-subnet.ts', 'src/state/state.ts', 'src/state/deferred-entry.ts'],
  ],
  ['src/certs/', ['src/net/addresses.ts', 'src/errors.ts']],
  ['src/ssh/', LOW],
  ['src/state/', [...LOW, 'src/certs/', 'src/schemas/restores.ts', 'src/schemas/key-store.ts']],
  ['src/config/', [...LOW, 'src/certs/', 'src/state/find-home.ts']],
  ['src/bootstrap/', [...MIDDLE, ...AGENT_SEAM]],
  ['src/provision/', [...MIDDLE, 'drivers/registry.ts']],
  ...FLOORS,
  ['src/swarm/', [...MIDDLE, 'src/bootstrap/', 'src/provision/', ...AGENT_SEAM]],
  ['src/cli/output/', LOW],
  // What reads a typed line knows neither operations nor a screen.
  [
    'src/cli/args/',
    [
      'src/errors.ts',
      'src/input/closest.ts',
      'src/input/limits.ts',
      'src/workspace/hints/command-line.ts',
      'drivers/registry.ts',
    ],
  ],
  [
    'src/workspace/',
    [...MIDDLE, 'src/bootstrap/', 'src/provision/', 'src/swarm/', 'drivers/registry.ts', ...AGENT_SEAM],
  ],
  [
    'src/operations/',
    [
      ...MIDDLE,
      'src/bootstrap/',
      'src/provision/',
      'src/swarm/',
      'src/workspace/',
      'drivers/registry.ts',
      ...AGENT_SEAM,
    ],
  ],
  [
    'src/library/',
    [
      'src/errors.ts',
      'src/input/duration.ts',
      'src/machines/',
      'src/planning/steps/',
      'src/planning/backups/specification.ts',
      'src/planning/members/members.ts',
      'src/swarm/recovery/backup-keys.ts',
      'src/planning/tasks/',
      'src/planning/topology/parse.ts',
      'src/range/expand.ts',
      'src/workspace/',
      'src/operations/',
    ],
  ],
  [
    'src/library.ts',
    [
      'src/errors.ts',
      'src/library/',
      'src/planning/steps/step.ts',
      'src/planning/tasks/service-health.ts',
      'src/machines/machine.ts',
      'src/workspace/listener.ts',
    ],
  ],
  [
    'src/cli/',
    [
      ...MIDDLE,
      'src/bootstrap/',
      'src/provision/',
      'src/swarm/',
      'src/workspace/',
      'src/operations/',
      'src/cli/args/',
      'src/cli/output/',
      'drivers/registry.ts',
      ...AGENT_SEAM,
    ],
  ],
  // The one file that names all drivers, each behind an import() of its own.
  [
    'drivers/registry.ts',
    [
      'src/errors.ts',
      'src/concurrency/',
      'src/config/',
      'src/state/',
      'src/machines/',
      'src/provision/quota.ts',
      'src/provision/disks.ts',
      'src/provision/driver.ts',
      'src/provision/firewall.ts',
      'src/provision/load-balancers.ts',
      'src/provision/parts.ts',
      'src/provision/searched-regions.ts',
      'src/provision/plugins.ts',
      'src/provision/snapshots.ts',
      'src/provision/sizes.ts',
      'drivers/',
    ],
  ],
  ['drivers/local/', [...DRIVER, 'src/ssh/server.ts', 'src/ssh/lines.ts', 'src/state/lock.ts']],
  ['drivers/generic/', [...DRIVER, 'src/range/', 'src/ssh/user-config.ts', 'src/ssh/dial.ts', 'src/ssh/opening.ts']],
  ['drivers/', DRIVER],
];

/** The one folder that may import a package. */
const ONLY_IMPORTER: readonly (readonly [packages: RegExp, folder: string])[] = [
  [/^ssh2$/, 'src/ssh/'],
  [/^node-forge(\/|$)/, 'src/certs/'],
  [/^listr2$/, 'src/cli/output/'],
  [/^yargs(\/|$)/, 'src/cli/args/'],
  [/^@aws-sdk\/(?!credential-provider-|client-route-53)/, 'drivers/ec2/'],
  [/^@aws-sdk\/client-route-53/, 'src/operations/dns/providers/'],
  [/^acme-client$/, 'src/operations/domains/'],
  [/^@aws-sdk\/credential-provider-/, 'src/operations/backup-store/'],
  [/^@azure\//, 'drivers/azure/'],
  [/^do-wrapper$/, 'drivers/digitalocean/'],
];

/** Decides and does nothing else: no I/O, no clock, no chance, no waiting. */
const PURE =
  /^src\/(range|net|planning\/(topology|network|load-balancers|volumes|tasks|images|metrics|servers|stacks|swarm|lifecycle|recovery)|swarm-agent\/raft)\/|^src\/(certs\/(renewal|rotation)|planning\/steps\/check|swarm\/tasks\/drain-messages)\.ts$/;
const PURE_PACKAGES = ['valibot', 'ipaddr.js', 'pretty-bytes', 'es-toolkit/array'];
const IMPURE =
  /\bDate\.now\b|\bnew Date\(\s*\)|\bMath\.random\b|\bset(Timeout|Interval|Immediate)\b|\bqueueMicrotask\b|\bperformance\b|\bprocess\b|\bcrypto\b|\basync\b|\bawait\b|\bPromise\b/;

export const folderOf = (path: string): string =>
  path.startsWith('drivers/') ? path.split('/').slice(0, 2).join('/') : path.slice(0, path.lastIndexOf('/'));

/** Imports run downward only. */
export const layers: Rule = ({ path, imports }) => {
  const layer = LAYERS.find(([folder]) => path.startsWith(folder));
  if (layer === undefined)
    return [`${path}: lies in no layer; give it one in test/tidy/rules.ts and docs/architecture.md`];
  const [folder, allowed] = layer;
  const home = folder === 'drivers/' ? `${folderOf(path)}/` : folder;
  return imports
    .filter(
      ({ ours, target }) =>
        ours && target !== 'src/hint.ts' && !target.startsWith(home) && !allowed.some((one) => target.startsWith(one)),
    )
    .map(({ target }) => `${path}: may not import ${target}`);
};

/** A package with a home is imported nowhere else. */
export const onlyImporters: Rule = ({ path, imports }) =>
  imports.flatMap(({ target, ours }) =>
    ONLY_IMPORTER.filter(([packages, folder]) => !ours && packages.test(target) && !path.startsWith(folder)).map(
      ([, folder]) => `${path}: ${target} is imported in ${folder} only`,
    ),
  );

/** A driver, with its cloud's SDK, is loaded when it is used. */
export const lazyDrivers: Rule = ({ path, imports }) => {
  const eager = ({ target, ours, lazy, typeOnly }: Import): boolean =>
    ours && !lazy && !typeOnly && /^drivers\/[^/]+\//.test(target) && folderOf(target) !== folderOf(path);
  return imports.filter(eager).map(({ target }) => `${path}: ${target} is loaded with import() or as a type only`);
};

/** Pure folders stay pure, and so does a file whose first comment calls it that. */
export const purity: Rule = ({ path, text, imports, code }) => {
  if (!PURE.test(path))
    return /^\/\*\*(?:(?!\*\/)[^])*\bPure\.\s*\*\//.test(text)
      ? found(path, code, IMPURE, 'calls itself pure and may not use')
      : [];
  const packages = imports
    .filter(({ ours, target }) => !ours && !PURE_PACKAGES.includes(target))
    .map(({ target }) => `${path}: is pure and may not import ${target}`);
  return [...packages, ...found(path, code, IMPURE, 'is pure and may not use')];
};

/**
 * Programs of their own, whose output is a log or an answer to the one who started them: a Tab, the agent, the host of
 * `local`'s machines.
 */
const PROGRAMS = [
  'src/swarm/metrics/exporter-main.ts',
  'src/cli/main.ts',
  'src/cli/controller-main.ts',
  'src/swarm-agent/main.ts',
  'drivers/local/host.ts',
  'drivers/local/machines.ts',
];

/** Only `src/ui` prints. */
export const printing: Rule = ({ path, code }) =>
  path.startsWith('src/cli/output/') || PROGRAMS.includes(path)
    ? []
    : found(path, code, /\bconsole\.\w+|\bprocess\.std(out|err)\.write\b/, 'may not print with');

/** Where a number of things at once is waited for that the line itself does not show, and what bounds it. */
export const BOUNDED: Readonly<Record<string, string>> = {
  'src/concurrency/fan-out.ts': 'the sliding window itself',
  'src/concurrency/run-all.ts': 'the sliding window itself',
  'drivers/registry.ts': 'the drivers there are',
  'src/operations/status/find-problems.ts': 'the fixed list of checks',
  'src/swarm-agent/control/route.ts': 'the managers of a swarm',
  'src/swarm-agent/recovery/rejoin.ts': 'the managers of a swarm',
  'src/swarm-agent/engine/change-nodes.ts': 'a slice of fixed size',
  'src/swarm-agent/node/server-usage.ts': 'a slice of fixed size',
  'src/swarm-agent/node/observation.ts': 'a slice of fixed size',
  'src/workspace/read-ahead.ts': 'the managers of a swarm, and fixed lists of reads',
};

/**
 * Nothing waits on as many things at once as there happen to be; an array written out has a length that a reader sees.
 */
export const boundedWaiting: Rule = ({ path, code }) =>
  path in BOUNDED
    ? []
    : found(
        path,
        code,
        /\bPromise\.(all|allSettled|any)\((?!\s*\[(?!\.\.\.))/,
        'may not wait for any number of things at once:',
      );

/** In the agent no cast hides what a call carries: a wrong row of the table is an error of the compiler. */
export const honestTypes: Rule = ({ path, text }) =>
  path.startsWith('src/swarm-agent/') ? found(path, text, /\bas (never|unknown as)\b/, 'may not hide a type with') : [];

/** Where others' words, which have no code, are read once and get a reason, and where texts are laid out. */
const READS_WORDS: readonly RegExp[] = [
  /^drivers\/\w+\/errors\.ts$/,
  /^src\/files\/object-store-replies\.ts$/,
  /^src\/ssh\/(channel|client)\.ts$/,
  /^src\/swarm\/client\/agent-errors\.ts$/,
  /^src\/swarm-agent\/rpc\/manager-connections\.ts$/,
  /^src\/config\/(config-problem|cluster-file)\.ts$/,
  /^src\/(cli\/args\/parse|workspace\/hints\/resolve-error)\.ts$/,
  /^src\/(cli\/output\/error-text|machines\/outcome-error)\.ts$/,
];

/** What is done about an error is decided by its code or reason: a text may change with any release. */
export const decidedByCode: Rule = ({ path, code }) =>
  READS_WORDS.some((one) => one.test(path))
    ? []
    : found(
        path,
        code,
        /\.(test|exec)\([\w.?]*\bmessage\b|\bmessage\.(includes|startsWith|endsWith|match)\(/,
        'decides by a text:',
      );

/** Values that a file exports and no other names: what nobody imports is the file's own, or dead. */
export function unusedExports(sources: readonly Source[], others: readonly string[]): string[] {
  const places = new Map<string, number>();
  for (const text of [...sources.map((source) => source.text), ...others])
    for (const word of new Set(text.match(/[\w$]+/g))) places.set(word, (places.get(word) ?? 0) + 1);
  return sources.flatMap(({ path, text }) =>
    [...text.matchAll(/^export (?:async )?(?:function\*?|class|const) ([\w$]+)/gm)]
      .filter(([, name = '']) => places.get(name) === 1)
      .map(([, name]) => `${path}: nobody imports ${name}; export it no more, or take it out`),
  );
}

export const readable: Rule = ({ path, broken }) => (broken === null ? [] : [`${path}: ${broken}`]);

function found(path: string, code: string, pattern: RegExp, what: string): string[] {
  return [...code.matchAll(new RegExp(pattern, pattern.flags.includes('g') ? pattern.flags : `${pattern.flags}g`))].map(
    (match) => `${path}:${code.slice(0, match.index).split('\n').length}: ${what} ${match[0].trim()}`,
  );
}
