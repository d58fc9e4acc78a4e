/** The lab's scenarios: `npm run suite -- lab up NAME`. Each is a cloud and belt's configuration for it. */
import { FAKE_SUBSCRIPTION, FAKE_TENANT } from '../fakes/azure/service.ts';
import { AzureCloud } from './azure.ts';
import { DigitalOceanCloud } from './digitalocean.ts';
import { failDriverTest, passDriverTest } from './driver-test-scenario.ts';
import { Ec2Cloud, type Egress } from './ec2.ts';
import { type Lab, prepareImage } from './lab.ts';
import { namespacePath, serve } from './namespaces.ts';
import type { ScenarioStep } from './run-scenario.ts';
import { Site } from './site.ts';
import { BELT, type CloudSetup, LabSession } from './session.ts';
import { OPERATOR, PublicAddresses, OUTSIDER } from './model.ts';
import { openProviders, playProviders } from './providers-scenario.ts';
import { loseRegion } from './region-scenario.ts';
import { CREDENTIALS, returnWithController, STORE_URL } from './returning-scenario.ts';
import { upgradeDuringRelocation, upgradeLastRelease } from './upgrade-scenario.ts';
import { failRegion } from '../fakes/region-outage.ts';

export interface Scenario {
  readonly description: string;
  /** Adds the cloud to the lab. */
  readonly open: (lab: Lab) => Promise<CloudSetup>;
  /** belt commands that create the topology's managers (`mg0`…) and the workers. */
  readonly create: readonly string[];
  readonly topology: string;
  /** Defaults to `node1` and `node2`. */
  readonly workers?: readonly string[];
  /** Runs in place of the common steps. */
  readonly run?: (session: LabSession) => Promise<void>;
  /** Additional steps. */
  readonly extraSteps?: readonly ScenarioStep[];
  /**
   * The single port between engines to block temporarily, or null for none. By default, a host firewall blocks the
   * gossip port and the cloud blocks the overlay port.
   */
  readonly port?: { readonly number: number; readonly protocol: 'udp' } | null;
  /** Machines use a stock cloud image without Docker Engine. */
  readonly isPlain?: true;
}

/** Ranges for the `create` entries, which are belt commands, or shell commands if they begin with `$ `. */
const FIVE = "'mg[0:2]' 'node[1:2]'";
const THREE = "mg0 'node[1:2]'";
const ZONES = 'eu-west-1/eu-west-1a,eu-west-1/eu-west-1b,eu-west-1/eu-west-1c';
const AZURE_ZONES = 'westeurope/1,westeurope/2,westeurope/3';
const REGIONS = ['eu-west-1', 'us-east-1', 'ap-southeast-1'];
const PROXY = { address: '172.31.255.254', port: 3128, publicAddress: '198.51.100.9' };
/** The address of a NAT gateway. */
const SHARED = '198.51.100.8';
/** Sets all of Docker's address options explicitly. */
const ADDRESS_CONFIG = `advertise_address: private
listen_address: eth0
data_path_address: 172.31.0.0/16
default_address_pool: ['10.210.0.0/16 26']
`;
const ALLOWED = `allow_from: [${OPERATOR}]\n`;
const COMMON = `network: private\n${ALLOWED}`;

const SKIP_HOST_KEY_CHECK = '-o StrictHostKeyChecking=no -o UserKnownHostsFile=known';
/** Authorizes the cluster's SSH key on a host, using the owner's key. */
const authorizeKey = (host: string, more = ''): string =>
  `ssh-copy-id -f -i .belt/default/ssh_key.pub -o IdentityFile=owner -o ConnectionAttempts=60 ${SKIP_HOST_KEY_CHECK}${more} root@${host}.lab.example`;
/** SSH options for the host behind the office router, which is not reachable by name. */
const VIA_JUMP_HOST = ` -o HostName=10.20.0.12 -o 'ProxyCommand=ssh -i owner ${SKIP_HOST_KEY_CHECK} -W %h:%p root@h1.lab.example'`;

const BEHIND_NAT = [
  `create 2gb 'mg[0:2]' --region ${REGIONS.join(',')}`,
  `create 2gb node2 --region ${REGIONS[0]}`,
  `cluster update ec2.public_addresses=false ssh_proxy=node2 member_addresses=${SHARED}`,
  `create 2gb node1 --region ${REGIONS[0]}`,
];

export const SCENARIOS = {
  ec2: {
    description: 'one region of EC2: three zones, public addresses through NAT',
    create: [`create 2gb ${FIVE} --region ${ZONES}`],
    topology: '3/3',
    extraSteps: ['metrics', 'change the operator address', 'apply from scratch'],
    open: (lab) => openEc2(lab, {}),
  },
  mesh: {
    description: 'three regions of EC2 with overlapping private addresses, connected by a mesh',
    create: [`create 2gb ${FIVE} --region ${REGIONS.join(',')}`],
    topology: '3/3',
    extraSteps: ['attacks', 'restart all', 'restart all externally', 'replace a manager'],
    port: { number: 51_820, protocol: 'udp' },
    open: (lab) => openEc2(lab, {}, REGIONS, 'auto'),
  },
  lost: {
    description:
      'the same with 5/3 and ten workers; managers and then every machine are destroyed, and restored from a backup',
    create: [
      `create 2gb 'mg[0:4]' --region ${REGIONS.join(',')}`,
      `create 1gb 'node[1:10]' --region ${REGIONS.join(',')}`,
    ],
    topology: '5/3',
    workers: Array.from({ length: 10 }, (_, at) => `node${at + 1}`),
    extraSteps: ['the managers lost', 'everything lost', 'everything lost', 'everything and the folder lost'],
    port: null,
    open: (lab) => openEc2(lab, {}, REGIONS, 'auto'),
  },
  engines: {
    description: 'the same with whichever engine BELT_LAB_ENGINE names: 20.10, 26.1 or 28.5',
    create: [`create 2gb ${FIVE} --region ${REGIONS.join(',')}`],
    topology: '3/3',
    extraSteps: ['kill the leader', 'rebuilt'],
    port: null,
    open: (lab) => openEc2(lab, {}, REGIONS, 'auto'),
  },
  'region-ec2': regionScenario(
    'EC2 as 3/3 loses the region of its database, which returns during two failed relocations',
    openAllOfEc2,
    `driver: ec2\nregion: ${REGIONS}`,
    {
      create: formed('3/3'),
      lost: ['eu-west-1'],
      script: 'datacenter-lost.sh eu-central-1 eu-west-1',
      isDisturbed: true,
    },
  ),
  'region-azure': regionScenario(
    "Azure as 3/3 loses its resource group's region",
    openAzure,
    'driver: azure\nregion: swedencentral,eastus,westeurope',
    { create: formed('3/3'), lost: ['swedencentral'] },
  ),
  'region-do': regionScenario(
    'a declared 3/3 on DigitalOcean loses a region, whose droplets stay listed as running',
    (lab) => openDigitalOcean(lab, 'auto'),
    'driver: digitalocean',
    {
      groups: `groups:
  managers: { role: manager, topology: 3/3, size: 2gb, regions: [fra1, ams3, lon1], names: 'mg[0:9]' }
  workers: { count: 1, size: 2gb, regions: [fra1], names: 'node[1:9]' }
`,
      create: ['apply --yes'],
      lost: ['fra1'],
    },
  ),
  'region-down': regionScenario(
    'EC2 as 3/2 loses the region that has its quorum',
    openAllOfEc2,
    'driver: ec2\nregion: eu-west-1,us-east-1',
    { create: formed('3/2'), lost: ['eu-west-1'], script: 'managers-lost.sh eu-central-1 eu-west-1' },
  ),
  'region-only': regionScenario(
    'a swarm without a mesh loses its only region',
    openAllOfEc2,
    'driver: ec2\nregion: eu-west-1',
    {
      create: formed('1/1'),
      lost: ['eu-west-1'],
      script: 'everything-lost.sh backups .belt/default/backup.key eu-central-1 eu-west-1',
    },
  ),
  'back-new': returningScenario({ isReleased: false, isScheduled: false }),
  'back-new-s3': returningScenario({ isReleased: false, isScheduled: true }),
  'back-old': returningScenario({ isReleased: true, isScheduled: false }),
  'back-old-s3': returningScenario({ isReleased: true, isScheduled: true }),
  upgrade: {
    description: 'a cluster of the last release follows the upgrade guide, and then grows, deploys and recovers',
    create: [],
    topology: '',
    open: (lab) => openEc2WithStore(lab, 'us-east-1'),
    run: upgradeLastRelease,
  },
  'upgrade-old': {
    description: 'a cluster of 0.7.0 with a controller and an unfinished relocation follows the upgrade guide',
    create: [],
    topology: '',
    open: async (lab) => ({ ...(await openAllOfEc2(lab)), config: `driver: ec2\nregion: us-east-1\n${ALLOWED}` }),
    run: upgradeDuringRelocation,
  },
  'other-cloud': regionScenario(
    'all of EC2 is lost, and an operator at a new address restores on DigitalOcean',
    openEc2AndDigitalOcean,
    `driver: ec2\nregion: ${REGIONS}`,
    {
      create: formed('3/3'),
      lost: [...REGIONS, 'eu-central-1', 'us-west-2'],
      hasMoved: true,
      script: 'another-cloud.sh backups backup.key digitalocean fra1,ams3,lon1 ec2',
    },
  ),
  regions: {
    description: 'three regions of DigitalOcean, connected by a mesh',
    create: ["create 2gb 'mg[0:2]' 'node[1:2]' --region sgp1,nyc3,fra1"],
    topology: '3/3',
    extraSteps: ['attacks', 'partition a region', 'kill the leader', 'replace a manager', 'rebuilt', 'restart all'],
    port: { number: 51_820, protocol: 'udp' },
    open: (lab) => openDigitalOcean(lab, 'auto'),
  },
  'test-do': {
    description: 'belt driver test on two regions of DigitalOcean, with a restore',
    create: [],
    topology: '',
    open: (lab) => openDigitalOcean(lab, 'auto'),
    run: (session) =>
      passDriverTest(session, 'digitalocean --region fra1,nyc3 --restore', ['tasks', 'mesh', 'restore', 'disks']),
  },
  'test-ec2': {
    description: 'belt driver test on one region of EC2, with a restore',
    create: [],
    topology: '',
    open: (lab) => openEc2(lab, {}),
    run: (session) => passDriverTest(session, 'ec2 --restore', ['tasks', 'restore', 'disks']),
  },
  'test-azure': {
    description: 'belt driver test on Azure',
    create: [],
    topology: '',
    open: openAzure,
    run: (session) => passDriverTest(session, 'azure', ['tasks', 'disks']),
  },
  'test-faults': {
    description: 'belt driver test --keep on broken machines, whose report must name the cause',
    create: [],
    topology: '',
    open: (lab) => openDigitalOcean(lab, 'auto'),
    run: (session) => failDriverTest(session, 'digitalocean'),
  },
  mixed: {
    description:
      'a manager at DigitalOcean, two in regions of EC2, and two hosts of an office, one of them behind its router',
    create: [
      'create 2gb mg0 --driver digitalocean --region fra1',
      `create 2gb mg1 mg2 --region ${REGIONS.slice(0, 2).join(',')}`,
      '$ mkdir -m 700 ~/.ssh',
      `$ ${authorizeKey('h1')}`,
      `$ ${authorizeKey('h2', VIA_JUMP_HOST)}`,
      'create any node1 --driver generic',
      'cluster update ssh_proxy=node1',
      'create any node2 --driver generic',
    ],
    topology: '3/3',
    extraSteps: [
      'packet sizes',
      'attacks',
      'partition a region',
      'kill the leader',
      'replace a manager',
      'restart all externally',
      'rebuilt',
    ],
    port: { number: 51_820, protocol: 'udp' },
    async open(lab) {
      const addresses = new PublicAddresses();
      const site = new Site(addresses, 2, 1);
      lab.add(site);
      const droplets = await openDigitalOcean(lab, 'auto', addresses);
      const instances = await openEc2(lab, {}, REGIONS.slice(0, 2), 'auto', addresses);
      const listed = site.hosts().map(({ publicIpv4, privateIpv4 }, at) => {
        const own = publicIpv4 === null ? '' : `, private_address: ${privateIpv4}`;
        return `{ address: ${publicIpv4 ?? privateIpv4}, name: node${at + 1}${own} }`;
      });
      return {
        ...instances,
        config: `${instances.config}member_addresses: ${site.sharedAddress}\ngeneric:\n  network: office\n  hosts: [${listed.join(', ')}]\n`,
        env: { ...droplets.env, ...instances.env },
        files: { hosts: site.names, owner: site.owner.privateKey },
        setState: (to, only) => {
          droplets.setState?.(to, only);
          instances.setState?.(to, only);
          if (only === undefined) site.setState(to === 'running');
        },
        close: () => droplets.close().finally(() => instances.close()),
      };
    },
  },
  providers: {
    description:
      'one cluster file over EC2, DigitalOcean and an existing host; DigitalOcean has an outage and recovers',
    create: [],
    topology: '3/3',
    open: openProviders,
    run: playProviders,
  },
  nat: {
    description: 'three regions of EC2, with a worker behind a NAT gateway, from which a volume moves',
    create: BEHIND_NAT,
    topology: '3/3',
    extraSteps: ['a volume moved', 'metrics', 'packet sizes', 'attacks', 'partition a region', 'kill the leader'],
    port: { number: 51_820, protocol: 'udp' },
    open: (lab) => openEc2(lab, { sharedAddress: SHARED }, REGIONS, 'auto'),
  },
  migrate: {
    description: 'EC2 in one zone: a running swarm migrates to a mesh and back',
    create: [`create 2gb ${FIVE}`],
    topology: '3/1',
    extraSteps: ['migrate to mesh', 'packet sizes', 'attacks', 'restart all', 'migrate to private'],
    open: (lab) => openEc2(lab, {}),
  },
  addresses: {
    description: 'EC2 with configured Docker addresses; a stopped machine restarts with a new public address',
    create: [`create 2gb ${THREE}`],
    topology: '1/1',
    extraSteps: [
      'configured addresses',
      'conflicting route',
      'ports by label',
      'restart a node',
      'restart a node over SSH',
    ],
    async open(lab) {
      const setup = await openEc2(lab, {});
      return { ...setup, config: `${setup.config}${ADDRESS_CONFIG}` };
    },
  },
  bastion: {
    description: 'EC2 with private machines behind a bastion, and no egress',
    create: [
      'create 1gb gate',
      'cluster update ec2.public_addresses=false ssh_proxy=gate',
      `create 2gb ${FIVE} --region ${ZONES}`,
    ],
    topology: '3/3',
    extraSteps: ['plain docker'],
    open: (lab) => openEc2(lab, {}),
  },
  proxy: {
    description:
      'EC2 without public addresses and engines: packages and images come through a web proxy, the only egress',
    create: [
      'create 1gb gate',
      'cluster update ec2.public_addresses=false ssh_proxy=gate',
      `create 2gb ${FIVE} --region ${ZONES}`,
      `$ ! '${BELT}' bootstrap mg0 >output 2>&1; cat output; grep -q 'is unreachable.*machine_proxy=' output`,
      `cluster update machine_proxy=http://${PROXY.address}:${PROXY.port}`,
    ],
    topology: '3/3',
    isPlain: true,
    async open(lab) {
      // The registry extracts the web server from this image.
      await prepareImage();
      const setup = await openEc2(lab, { proxy: PROXY });
      await lab.settled();
      const [network = ''] = lab.networks;
      const cleanups = [
        await serve(lab.fabric.gateway(network), 'proxy.ts', PROXY.address, PROXY.port),
        await serve(namespacePath('internet'), 'registry.ts', OUTSIDER, 80),
      ];
      const config = `${setup.config}engine_config:\n  insecure-registries: [${OUTSIDER}]\n`;
      return {
        ...setup,
        config,
        close: () =>
          setup.close().finally(() => {
            for (const cleanup of cleanups) cleanup();
          }),
      };
    },
  },
  hosts: {
    description: 'existing hosts with DNS names',
    create: [
      'cluster new site',
      '$ mkdir -m 700 ~/.ssh; for n in 1 2 3; do ssh-copy-id -f -i .belt/site/ssh_key.pub -o IdentityFile=owner -o ConnectionAttempts=60 -o StrictHostKeyChecking=no root@h$n.lab.example; done',
      `create any ${THREE}`,
    ],
    topology: '1/1',
    async open(lab) {
      const site = new Site(new PublicAddresses(), 3);
      lab.add(site);
      return {
        config: "driver: generic\nnetwork: private\ngeneric:\n  hosts: ['root@h[1:3].lab.example']\n",
        env: {},
        files: { hosts: site.names, owner: site.owner.privateKey },
        close: () => Promise.resolve(),
      };
    },
  },
  azure: {
    description: 'Azure: a virtual network for each region, public addresses through NAT',
    create: [`create 2gb ${FIVE} --region ${AZURE_ZONES}`],
    topology: '3/3',
    extraSteps: ['apply from scratch'],
    open: openAzure,
  },
  digitalocean: {
    description: 'DigitalOcean: a VPC for each region, public addresses on the machines',
    create: [`create 2gb ${FIVE}`],
    topology: '3/1',
    extraSteps: ['apply from scratch'],
    open: (lab) => openDigitalOcean(lab, 'private'),
  },
} satisfies Readonly<Record<string, Scenario>>;

/** A scenario of `region-scenario.ts`, with only the settings that the guide has. */
function regionScenario(description, open, settings, story) {
  return {
    description,
    create: [],
    topology: '',
    open: async (lab) => ({ ...(await open(lab)), config: `${settings}\n${ALLOWED}` }),
    run: (session) => loseRegion(session, story),
    story,
  };
}

function returningScenario(story) {
  const controller = story.isReleased ? 'the controller of 0.7.0' : 'its controller';
  return {
    description: `a restored cluster's region returns with ${controller}, ${story.isScheduled ? 'with' : 'without'} a backup schedule`,
    create: [],
    topology: '',
    open: (lab) => openEc2WithStore(lab, 'eu-west-1'),
    run: (session) => returnWithController(session, story),
  };
}

/** The scenario starts the object store itself. */
async function openEc2WithStore(lab, region) {
  const ec2 = await openAllOfEc2(lab);
  const store = { AWS_SECRET_ACCESS_KEY: CREDENTIALS.secret, AWS_ENDPOINT_URL_S3: STORE_URL };
  return { ...ec2, env: { ...ec2.env, ...store }, config: `driver: ec2\nregion: ${region}\n${ALLOWED}` };
}

function openAllOfEc2(lab, addresses = new PublicAddresses()) {
  return openEc2(lab, {}, [...REGIONS, 'eu-central-1'], 'auto', addresses);
}

async function openEc2AndDigitalOcean(lab) {
  const addresses = new PublicAddresses();
  const ec2 = await openAllOfEc2(lab, addresses);
  const other = await openDigitalOcean(lab, 'auto', addresses);
  return { ...ec2, env: { ...ec2.env, ...other.env }, close: () => ec2.close().then(other.close) };
}

/** node1 is in the first configured region. */
function formed(topology) {
  const managers = `'mg[0:${Number(topology[0]) - 1}]'`;
  return [`create 2gb ${managers}`, 'create 2gb node1', `swarm form ${topology} ${managers}`, 'swarm join mg0 node1'];
}

async function openAzure(lab: Lab): Promise<CloudSetup> {
  const cloud = await AzureCloud.start(new PublicAddresses());
  lab.add(cloud);
  return {
    config: `driver: azure\n${COMMON}`,
    env: {
      AZURE_SUBSCRIPTION_ID: FAKE_SUBSCRIPTION,
      AZURE_TENANT_ID: FAKE_TENANT,
      AZURE_CLIENT_ID: 'client',
      AZURE_CLIENT_SECRET: 'fake-secret',
      AZURE_RESOURCE_MANAGER_ENDPOINT: cloud.fake.url,
      AZURE_AUTHORITY_HOST: cloud.fake.url,
      AZURE_CA_FILE: 'ca.pem',
    },
    files: { 'ca.pem': cloud.fake.ca },
    failRegion: (region) => failRegion('azure', cloud.fake, region),
    closePort: (port) => cloud.closePort(port),
    destroy: (name) => {
      const { subscription } = cloud.fake;
      for (const machine of subscription.list(null, 'Microsoft.Compute/virtualMachines'))
        if (machine.name === name) machine.goneAtMs = subscription.now();
    },
    enforce: (policy) => void (cloud.fake.settings.role = JSON.parse(policy).Actions),
    close: () => cloud.fake.close(),
  };
}

async function openDigitalOcean(lab: Lab, network: string, addresses = new PublicAddresses()): Promise<CloudSetup> {
  const cloud = await DigitalOceanCloud.start(addresses);
  lab.add(cloud);
  return {
    config: `driver: digitalocean\nnetwork: ${network}\n${ALLOWED}`,
    env: { DIGITALOCEAN_ACCESS_TOKEN: 'right', DIGITALOCEAN_API_URL: cloud.fake.apiUrl },
    destroy: (name) => {
      const { account } = cloud.fake;
      account.destroy([...account.droplets.values()].filter((droplet) => droplet.name === name));
    },
    failRegion: (region) => failRegion('digitalocean', cloud.fake, region, 'lists dead machines'),
    enforce: (policy) => void (cloud.fake.settings.scopes = JSON.parse(policy).token_scopes),
    closePort: (port) => cloud.closePort(port),
    setState: (to, only) => cloud.setState(to, only),
    close: () => cloud.fake.close(),
  };
}

async function openEc2(
  lab: Lab,
  egress: Egress,
  regions: readonly string[] = ['eu-west-1'],
  network = 'private',
  addresses = new PublicAddresses(),
): Promise<CloudSetup> {
  const cloud = await Ec2Cloud.start(addresses, regions, egress);
  lab.add(cloud);
  return {
    config: `driver: ec2\nnetwork: ${network}\n${ALLOWED}ec2:\n  region: eu-west-1\n  regions: [${regions.join(', ')}]\n`,
    env: { AWS_ACCESS_KEY_ID: 'AKIAFAKE', AWS_SECRET_ACCESS_KEY: 'x', AWS_ENDPOINT_URL: cloud.fake.url },
    destroy: (name) => {
      for (const { id, tags } of regions.flatMap((region) => [...cloud.fake.region(region).instances.values()]))
        if (tags.get('Name') === name) cloud.setState('terminated', id);
    },
    enforce: (policy) => void (cloud.fake.settings.policy = JSON.parse(policy)),
    failRegion: (region) => failRegion('ec2', cloud.fake, region),
    sellOut: () => {
      const { capacity } = cloud.fake.region('eu-west-1').options;
      for (const { type } of regions.flatMap((region) => [...cloud.fake.region(region).instances.values()]))
        capacity.set(type, 0);
      return () => capacity.clear();
    },
    closePort: (port) => cloud.closePort(port),
    setState: (to, only) => cloud.setState(to, only),
    close: () => cloud.fake.close(),
  };
}

/** Starts a scenario, runs `action` in it, and always tears it down. */
export async function withScenario(
  scenario: Scenario,
  lab: Lab,
  action: (session: LabSession) => Promise<void>,
): Promise<void> {
  const setup = await scenario.open(lab);
  const session = new LabSession(lab, setup);
  try {
    await action(session);
  } finally {
    session.close();
    await lab.close();
    await setup.close();
  }
}
