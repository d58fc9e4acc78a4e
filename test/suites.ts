/**
 * Which suite each test file belongs to. A new file gets its tier from its folder or its name (test/README.md), and
 * needs no entry here.
 */
import { globSync, readFileSync } from 'node:fs';
import path from 'node:path';

/** Whole scenarios on `local`, on the cloud fakes and on clusters of agents. */
export const INTEGRATION = [
  'test/{clouds,crash,faults,lifecycle,release,sessions,soak,stores}/**/*.test.ts',
  'test/swarm-agent/{node/cluster,node/many,mesh/migration,recovery/rejoin}.test.ts',
  'test/**/{local-*,*.integration,*.nightly}.test.ts',
  'test/conformance/*.test.ts',
  'test/domains/real/*.test.ts',
  'test/planning/volumes/reachable-records.test.ts',
  // These start many processes, or large ones such as moto and the clouds' Python clients.
  'test/cli/{cp,full-disk,unusual-directories,other-folder}.test.ts',
  'test/{drivers/ec2/driver,drivers/local/host,fakes/independent-clients,files/object-streams}.test.ts',
  'test/swarm/recovery/swarm-folder.test.ts',
];

/** Other slow files whose elections, sessions or connections can time out on the real clock. */
const REAL_TIME = [
  'test/library.test.ts',
  'test/cli/{memory,progress}.test.ts',
  'test/drivers/{generic/driver,plugin/faults}.test.ts',
  'test/operations/cluster/share-cluster.test.ts',
  'test/security/*.test.ts',
  'test/ssh/{bastion*,client,logins,server}.test.ts',
  'test/state/lock.test.ts',
  'test/swarm/client/swarm.test.ts',
  'test/swarm-agent/{bundle,engine/controller,identity/renewal,mesh/link,recovery/restore,transport/listener}.test.ts',
  'test/swarm-agent/node/{call-handlers,endpoints,log-memory,relay,role-races}.test.ts',
  'test/swarm-agent/store/requests.test.ts',
];

/** Slow files that run no swarm. CI runs them at a lower priority, beside the tests on real engines. */
const COMPONENT = [
  'test/**/*.component.test.ts',
  'test/bootstrap/{bootstrap-machine,steps/engine}.test.ts',
  'test/cli/{bad-input,damaged-files,invalid-*,machines}.test.ts',
  'test/clouds/!(*.integration|booting|*controller*|doctor|first-hour|original-belt|user-bastion).test.ts',
  'test/conformance/!(generic|local|plugin).test.ts',
  'test/drivers/{azure,digitalocean,ec2,hetzner,openstack}/*.test.ts',
  'test/fakes/{azure,ec2,independent-clients}.test.ts',
  'test/files/object-store-faults.test.ts',
  'test/formats/released-!(*.integration).test.ts',
  'test/input/{other-tools,properties,refusals}.test.ts',
  'test/install/{audit,repository}.test.ts',
  'test/monitoring/alerts.test.ts',
  'test/operations/{groups/providers,logs/store,machines/create-request}.test.ts',
  'test/swarm/{backups/{disks,restic},volumes/changes}.test.ts',
  'test/swarm-agent/{log/raft-log,rpc/authorize}.test.ts',
  'test/workspace/network/network-plan.test.ts',
  'test/sum-results.test.ts',
];

/** Slow files that only compute. CI runs them on idle CPU time, so they must set no time limit of their own. */
const SIMULATORS = [
  'test/**/*.sim.test.ts',
  'test/{lifecycle,sim}/*.test.ts',
  'test/planning/volumes/{reachable-records,sequences}.test.ts',
  'test/planning/steps/interrupted-plans.test.ts',
];

/** A file belongs to the first tier that matches it. `npm test` runs `fast`, and `npm run test:slow` the others. */
const TIERS = {
  simulators: SIMULATORS,
  component: COMPONENT,
  integration: [...INTEGRATION, ...REAL_TIME],
  fast: ['test/**/*.test.ts'],
};

/** Returns the files that match the patterns, relative to the repository. */
export const filesMatching = (patterns: string[]): string[] =>
  globSync(patterns, { cwd: path.dirname(import.meta.dirname) });

/** Returns the tier of every test file in the named tiers. Throws for an unknown name. */
export function filesInTiers(names: readonly string[] = Object.keys(TIERS)): Map<string, string> {
  const unknown = names.find((name) => !Object.hasOwn(TIERS, name));
  if (unknown !== undefined) throw new Error(`Unknown tier ${unknown}. Choose from: ${Object.keys(TIERS).join(', ')}`);

  const tiers = new Map<string, string>();
  for (const [tier, patterns] of Object.entries(TIERS))
    for (const file of filesMatching(patterns)) if (!tiers.has(file)) tiers.set(file, tier);
  return new Map([...tiers].filter(([file, tier]) => names.includes(tier) && !LEFT_OUT.includes(file)));
}

/** Tests on real engines: `npm run test:e2e`. */
export const E2E = ['test/e2e/**/*.e2e.ts'];

/** Their long scenarios: `npm run suite -- large`. */
export const LARGE = ['test/e2e/**/*.large.ts'];

/** Files with tests that skip without root. CI runs them a second time, as root. */
const ROOT = [
  'test/swarm-agent/engine/packet-count',
  'test/swarm-agent/engine/manager-redirect',
  'test/swarm-agent/mesh/wireguard',
  'test/ssh/client',
  'test/security/hostile-project',
  'test/cli/full-disk',
  'test/swarm/backups/disks',
  'test/swarm/volumes/mount-disk',
  'test/operations/backup/local-data',
];

/** Integration files that `.ci/run` leaves to the release gate. */
const GATED = [
  // The gate's lab scenarios lose regions on EC2's fake, and recover on DigitalOcean's.
  'test/clouds/lost-regions/hetzner.test.ts',
  // Real processes that are killed at seeded moments. CI's simulator kills the commands of its histories, but does not
  // replace these files for `cluster new`, `cluster import`, `bootstrap` and `swarm form`.
  ...filesMatching(['test/crash/{create,recovery,swarm}.test.ts']),
];

/** Files that `.ci/run` leaves to `.ci/search deferred`. nightly.ts does the same for single tests. */
const NIGHTLY = [
  ...filesMatching(['test/**/*.nightly.test.ts']),
  // Long scenarios on each cloud's fake. CI runs the drivers' own tests, conformance, faults and the firewall rules.
  ...filesMatching(['test/clouds/lost-regions/{azure,digitalocean,ec2,openstack}.test.ts']),
  'test/clouds/azure-first-run.test.ts',
  'test/clouds/new-accounts.test.ts',
  'test/clouds/first-hour.test.ts',
  'test/clouds/controller-on-clouds.test.ts',
  'test/clouds/partial-failure.test.ts',
  'test/clouds/parts.test.ts',
  'test/clouds/several-clouds.test.ts',
  'test/clouds/snapshots.test.ts',
  'test/clouds/ec2-session.test.ts',
  // Smaller forms of `.ci/search stress` and of the benchmarks at the clouds' limits.
  'test/clouds/at-limits.test.ts',
  'test/clouds/declared-at-limits.test.ts',
  'test/clouds/crash.test.ts',
  'test/clouds/progress.test.ts',
  'test/soak/certs-soak.test.ts',
  // A declared cluster on real agents. CI runs `apply` and `keep` in the simulator.
  'test/crash/declared.test.ts',
  // Checks the simulator itself.
  'test/lifecycle/planted.test.ts',
  // CI runs the controller and scheduled backups in the long-lived cluster, and unattended years in the simulator.
  'test/sessions/local-controller.test.ts',
  'test/sessions/local-unattended.test.ts',
  // Rare situations that each require their own cluster. CI runs the ordinary upgrade, rebuild and restore.
  'test/sessions/local-expired.test.ts',
  'test/sessions/local-regions.test.ts',
  'test/sessions/local-lost-computer.test.ts',
  'test/sessions/local-temporary-managers.test.ts',
  'test/sessions/reused-addresses.test.ts',
  // CI runs these commands on the fakes, and bootstraps real hosts in swarm.e2e.ts and adoption.e2e.ts.
  'test/e2e/generic.e2e.ts',
  // The data guards and killed moves on their own clusters. CI runs the long-lived cluster and the simulator.
  'test/e2e/data-safety.e2e.ts',
  'test/e2e/volumes.e2e.ts',
  // CI runs the docker driver in driver.e2e.ts, and in every other end-to-end file.
  'test/e2e/driver-conformance.e2e.ts',
  // The round trips of the daily commands. CI counts those that build a swarm, in local-round-trips.test.ts.
  'test/e2e/round-trips.e2e.ts',
  // The edge cases of domains. CI runs a domain with Traefik and Pebble in stock-server.e2e.ts, and the plans in
  // test/domains and the simulator.
  'test/e2e/domains.e2e.ts',
  // Unusual and broken hosts. CI runs their verdicts in test/bootstrap, and a sudo user in stock-server.e2e.ts.
  'test/e2e/hosts.e2e.ts',
  // Each refusal waits for sessions to expire. CI runs the workers' own refusal, and these commands in the simulator.
  'test/sessions/witnesses.test.ts',
  // Backup schedules and facts across an upgrade. CI runs the other folders' cases in local-facts.test.ts.
  'test/release/facts.test.ts',
  'test/release/old-agents.test.ts',
  'test/release/old-schedule.test.ts',
  // MinIO behind TLS, and SeaweedFS. CI runs the stores' errors on a stand-in, and backups to MinIO without TLS.
  'test/stores/real-stores.test.ts',
  // The longest scenarios on real agents. CI runs members in store.integration.test.ts, and replacements and repeated
  // commands in the simulator.
  'test/team/year.integration.test.ts',
  'test/clouds/node-lifecycle.integration.test.ts',
  'test/sessions/local-second-lines.test.ts',
  // Builds a Next.js application. CI runs the same verdict on a plain server.
  'test/domains/real/next.test.ts',
  // Outdated folders. CI runs every command from one in any-folder/, and the simulator recovers from them.
  ...filesMatching(['test/sessions/local-{outdated-recovery,outdated-backup,other-folder}.test.ts']),
  'test/cli/other-folder.test.ts',
  // Variants of a recovery. CI runs rebuilds and restores on real agents and engines, and the simulator's stories.
  ...filesMatching(['test/sessions/{one-manager-returns,after-recovery}.test.ts']),
  ...filesMatching(['test/sessions/local-{newest-backup,restore-foreign,unfinished-restore}.test.ts']),
  // Hosts that were rebuilt, or belong to another cluster. CI runs their verdicts in test/bootstrap.
  ...filesMatching(['test/sessions/{foreign-host,rebuilt-machine}.test.ts']),
  // Processes that are frozen or killed. CI runs the Raft simulator, and kills managers in local-life.test.ts.
  ...filesMatching(['test/faults/{agent,raft}-faults.test.ts']),
  'test/sessions/frozen-manager.test.ts',
  'test/crash/upgrade.test.ts',
  // Earlier releases. CI upgrades one server and restores their backups, and the gate upgrades a cluster.
  ...filesMatching(['test/release/{mixed-versions,first-release}.test.ts']),
  'test/formats/local-released-backup.test.ts',
  // Check the fakes and the manual's example. CI runs conformance, flows and first commands on every fake.
  'test/fakes/independent-clients.test.ts',
  'test/clouds/docs-example.test.ts',
];

/** Files of which `.ci/run` runs only a part. */
function partlyNightly(): string[] {
  const sourceOf = (file: string): string => readFileSync(path.join(path.dirname(import.meta.dirname), file), 'utf8');
  return filesMatching(['test/**/*.test.ts', ...E2E]).filter((file) => /\/nightly\.ts';$/m.test(sourceOf(file)));
}

export const DEFERRED = [...GATED, 'test/e2e/book.e2e.ts', ...NIGHTLY];

export const SKIPS_DEFERRED = process.env['BELT_TEST_DEFERRED'] === 'skip';

export const LEFT_OUT = SKIPS_DEFERRED ? DEFERRED : [];

interface Suite {
  /** The arguments of Node.js. */
  readonly args: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

const VITEST = 'scripts/test.ts';
const ON_ENGINES = ['--config', 'vitest.e2e.config.ts'];
const deferred = (suffix: string): string[] => [...NIGHTLY, ...partlyNightly()].filter((file) => file.endsWith(suffix));

/** What `npm run suite -- NAME` starts. test/README.md and test/e2e/README.md describe each. */
export const SUITES: Readonly<Record<string, Suite>> = {
  root: { args: [VITEST, ...ROOT] },
  'deferred:gate': { args: [VITEST, '--built', ...GATED] },
  'deferred:integration': { args: [VITEST, '--built', ...deferred('.test.ts')] },
  'deferred:e2e': { args: [VITEST, '--built', ...ON_ENGINES, ...deferred('.e2e.ts')] },
  large: { args: [VITEST, ...ON_ENGINES], env: { BELT_E2E: 'large' } },
  engines: {
    args: ['node_modules/vitest/vitest.mjs', 'run', ...ON_ENGINES, 'engine-versions'],
    env: { BELT_E2E: 'large' },
  },
  crash: {
    args: [VITEST, '--built', 'test/crash'],
    env: {
      BELT_CRASH_SEEDS: '25',
      BELT_CRASH_RECOVERY: '10',
      BELT_CRASH_SWARM_SEEDS: '100',
      BELT_CRASH_CONTROLLERS: '20',
      BELT_CRASH_UPGRADES: '20',
    },
  },
  'clouds:crash': { args: ['test/clouds/crash-main.ts'] },
  'clouds:progress': { args: ['test/clouds/progress-main.ts'] },
  'faults:agents': { args: ['test/faults/agents.ts'] },
  faults: { args: ['test/faults/main.ts'] },
  fuzz: { args: ['test/fuzz/main.ts'] },
  installs: { args: ['test/install/main.ts'] },
  lab: { args: ['test/lab/main.ts'] },
  mutations: { args: ['test/mutations/main.ts'] },
  openstack: { args: ['test/lab/openstack/main.ts'] },
  security: { args: ['test/security/main.ts'] },
  soak: { args: ['test/soak/certs.ts'] },
  stock: { args: ['test/vm/stock/main.ts'] },
  vm: { args: ['test/vm/main.ts'] },
};
