/**
 * A changed value for each key of `src/config/classes.ts`, and where its effect shows. A case never says how the key
 * reaches machines: `reach.integration.test.ts` observes that, and compares it with the declaration.
 */
import { createHash } from 'node:crypto';
import { onTestFinished } from 'vitest';

import { generateSshKeyPair } from '../../../src/ssh/key-pair.ts';
import { UBUNTU_IMAGE } from '../../fakes/ec2/images.ts';

const { publicKey: KEY } = generateSshKeyPair('colleague');
const [KEY_TYPE, KEY_BLOB] = KEY.split(' ');
const digestOfKey = (algorithm, encoding) => createHash(algorithm).update(KEY_BLOB, 'base64').digest(encoding);
const MD5 = digestOfKey('md5', 'hex').match(/../g).join(':');
const IDENTITY =
  '/subscriptions/01234567-89ab-cdef-0123-456789abcdef/resourceGroups/ops/providers/Microsoft.ManagedIdentity/userAssignedIdentities/mine';

/**
 * Judged at a cloud's fake. `sent` matches the requests that carry the value. `with` are other settings that it
 * requires, and `prepare` sets up the account.
 */
const atCloud = (value, sent, more = {}) => ({ bed: 'cloud', value, sent, ...more });
/** Judged on machines with real agents. `has` matches the machine's `file`. */
const atAgent = (value, has, file = 'etc/belt/agent.json') => ({ bed: 'agents', value, has, file });
/** Judged by the plan for a running swarm. */
const inPlan = (value) => ({ bed: 'plan', value });
/** Judged at an OpenSSH server. */
const atSshd = { bed: 'sshd' };
/** It requires an engine, or an account in a special state, so another test shows its effect. */
const elsewhere = (test) => ({ bed: 'elsewhere', test });
/** No test shows its effect. The declaration follows from the source that reads the key. */
const untested = (source) => ({ bed: 'elsewhere', test: source });

/** Keys that must send nothing to a cloud, and leave the groups' specifications as they are. */
const inert = (values) =>
  Object.fromEntries(Object.entries(values).map(([key, value]) => [key, { bed: 'inert', value }]));
const secrets = (...keys) => inert(Object.fromEntries(keys.map((key) => [key, 'other'])));

const OWN_GROUP = 'sg-0123456789abcdef0';

function addOwnGroup(fake) {
  const { groups } = fake.region('us-east-1');
  groups.set(OWN_GROUP, { ...groups.values().next().value, id: OWN_GROUP, name: 'mine', tags: new Map() });
}

function addOtherImage(fake) {
  const { images } = fake.region('RegionOne');
  images.set('other-image', { ...images.values().next().value, id: 'other-image', name: 'other' });
}

const addNetwork =
  (name, { isExternal }) =>
  (fake) => {
    const networks = fake.region('RegionOne').of('networks');
    const model = networks.values().find((network) => network['router:external'] === isExternal);
    networks.set(`${name}-id`, { ...model, id: `${name}-id`, name, description: '' });
    onTestFinished(() => void networks.delete(`${name}-id`));
  };

const FIREWALL = {
  allow_from: atCloud('anywhere,198.51.100.9', /198\.51\.100\.9/),
  open: atCloud('5432', /5432/),
  open_from: atCloud('198.51.100.8', /198\.51\.100\.8/, { with: ['open=5433'] }),
  // The ports move from all machines to those with the label, of which there are none.
  open_on: { bed: 'rules', value: 'tier=web', with: ['open=5434'] },
  data_path_port: elsewhere('test/sessions/other-port.test.ts'),
};

const cloudBlock = (region) => ({
  ...FIREWALL,
  region: { bed: 'specification', value: region },
  ssh_user: atSshd,
  firewall: { bed: 'unmanaged', value: 'false' },
});

export const CASES = {
  top: {
    ...FIREWALL,
    driver: { bed: 'specification', value: 'local' },
    region: { bed: 'specification', value: 'nbg1' },
    image: { bed: 'specification', value: 'debian-12' },
    ssh_user: atSshd,
    ssh_keys: atAgent(JSON.stringify([KEY]), new RegExp(RegExp.escape(KEY_BLOB)), '.ssh/authorized_keys'),
    ssh_key_fingerprint: atCloud(MD5, /"ssh_keys":\[\d+,\d+/, {
      cloud: 'digitalocean',
      prepare: ({ account }) => account.addKey('mine', KEY),
    }),
    cloud_init: atCloud('first-boot.yaml', /written-at-first-boot/),
    install_at_boot: atCloud('false', /"user_data":"(?:(?!belt-prepar)[^"\\]|\\.)*"/),
    engine_install_url: elsewhere('test/bootstrap/preparation.test.ts'),
    listen_address: elsewhere('test/lab/scenarios.ts'),
    data_path_address: elsewhere('test/lab/scenarios.ts'),
    members_from: elsewhere('test/workspace/network/network-plan.test.ts'),
    member_addresses: elsewhere('test/e2e/public-servers.large.ts'),
    peered_networks: atAgent('[local+ec2:vpc-7]', /ec2:vpc-7/),
    nfs: atCloud('true', /2049/, { cloud: 'digitalocean' }),
    certificate_lifetime: atAgent('10d', /864000000/),
    raft: atAgent('[snapshotEntries=54321]', /54321/),
    machine_proxy: elsewhere('test/lab/scenarios.ts'),
    engine_config: elsewhere('test/e2e/hosts.e2e.ts'),
    rename_hosts: untested('src/operations/machines/machine-settings.ts'),
    engine_version: elsewhere('test/e2e/groups.large.ts'),
    engine: elsewhere('test/bootstrap/steps/engine.test.ts'),
    network: inPlan('mesh'),
    advertise_address: elsewhere('test/lab/scenarios.ts'),
    default_address_pool: elsewhere('test/lab/scenarios.ts'),
    ...inert({ protected: true, trust: '[{images: "*", key: first-boot.yaml}]', disk_failover: '2m', concurrency: 7 }),
    ...inert({ restic_mirror: 'https://mirror.example', restic_file: 'restic.bz2', hook_timeout: '1m' }),
    ...inert({ ssh_proxy: 'me@127.0.0.1', ask_above_machines: 9, ask_above_price: 9, notify: '{format: slack}' }),
  },
  clusterFile: {
    cluster: inPlan('default'),
    limits: inPlan('{ machines: 9 }'),
    prepare: elsewhere('test/e2e/prepared-images.large.ts'),
    groups: elsewhere('test/operations/groups/apply-groups.test.ts'),
    ...Object.fromEntries(
      ['load_balancers', 'backup', 'proxy', 'dns', 'logs', 'store', 'members'].map((key) => [
        key,
        elsewhere('test/e2e/kind-samples.ts'),
      ]),
    ),
  },
  group: {
    role: elsewhere('test/operations/groups/decisions.test.ts'),
    topology: { ...inPlan('3/1'), group: 'managers' },
    count: inPlan(2),
    autoscale: { ...inPlan({ min: 2, max: 3 }), without: 'count' },
    labels: inPlan({ tier: 'web' }),
    driver: elsewhere('test/operations/groups/providers.test.ts'),
    size: inPlan('2gb'),
    regions: inPlan(['other']),
    names: inPlan('app[1:9]'),
    image: inPlan('other'),
    spot: elsewhere('test/operations/groups/providers.test.ts'),
    packages: inPlan(['htop']),
    files: inPlan({ '/etc/motd': { content: 'hello' } }),
    setup: inPlan([{ run: 'true' }]),
    prepare: elsewhere('test/e2e/prepared-images.large.ts'),
    spread: inPlan('prefer'),
    move_volumes: inPlan(true),
    setup_timeout: inPlan('1m'),
    update: inPlan({ canary: 2 }),
    heal: inPlan({ after: '9m' }),
  },
  drivers: {
    local: {
      ssh_port: untested('drivers/local/driver.ts'),
      portable: untested('drivers/local/driver.ts'),
      ...inert({ home: '/nowhere' }),
    },
    docker: {
      subnet: untested('drivers/docker/driver.ts'),
      share_socket: elsewhere('test/e2e/controller.large.ts'),
      ...inert({ host: 'unix:///nowhere', image_from: 'registry' }),
    },
    digitalocean: {
      ...cloudBlock('sgp1'),
      image: atCloud('debian-12-x64', /debian-12-x64/),
      public_addresses: atCloud('false', /"public_networking":false/, { with: ['ssh_proxy=m0'] }),
      ssh_key_fingerprint: atCloud(MD5, /"ssh_keys":\[\d+,\d+/, {
        prepare: ({ account }) => account.addKey('mine', KEY),
      }),
      monitoring: atCloud('true', /"monitoring":true/),
      ipv6: atCloud('true', /"ipv6":true/),
      ...inert({ api_url: 'https://api.example/', calls_per_hour: 999, calls_per_minute: 99, concurrency: 3 }),
      ...secrets('token'),
    },
    ec2: {
      ...cloudBlock('eu-west-1'),
      firewall: { bed: 'unmanaged', value: 'false', with: [`ec2.security_groups=${OWN_GROUP}`] },
      image: atCloud(UBUNTU_IMAGE, new RegExp(UBUNTU_IMAGE)),
      public_addresses: atCloud('false', /AssociatePublicIpAddress=false/, { with: ['ssh_proxy=m0'] }),
      ssh_key_fingerprint: atCloud(digestOfKey('sha256', 'base64'), /KeyName=mine/, {
        prepare: (fake) =>
          fake
            .region('us-east-1')
            .keys.set('mine', { name: 'mine', id: 'key-1', text: KEY, tags: new Map(), madeMs: 0 }),
      }),
      subnet: atCloud('subnet-0fa4e0000000001ff', /SubnetId=subnet-0fa4e0000000001ff/),
      security_groups: atCloud(OWN_GROUP, new RegExp(OWN_GROUP), { prepare: addOwnGroup }),
      disk_gb: atCloud('77', /VolumeSize=77/),
      instance_profile: atCloud('my-profile', /my-profile/),
      manager_instance_profile: elsewhere('test/drivers/ec2/real-account.test.ts'),
      metadata_hop_limit: atCloud('2', /HopLimit=2/),
      cpu_credits: atCloud('standard', /CpuCredits=standard/),
      free_plan: atCloud('true', /InstanceType=t3\.micro/, { size: '512mb' }),
      fallback_zones: elsewhere('test/drivers/ec2/driver.test.ts'),
      fallback_types: elsewhere('test/drivers/ec2/driver.test.ts'),
      whole_batches: atCloud('true', /MinCount=2/, { count: 2 }),
      ...inert({ regions: 'us-east-1,eu-west-1', endpoint: 'https://api.example', limit_scale: 2 }),
      ...secrets('access_key_id', 'secret_access_key', 'session_token'),
    },
    azure: {
      ...cloudBlock('eastus'),
      image: atCloud('Debian:debian-12:12-gen2:latest', /debian-12/),
      public_addresses: atCloud('false', /"ipConfigurations":\[(?![^\]]*publicIP)/, { with: ['ssh_proxy=m0'] }),
      machine_identity: atCloud(IDENTITY, /userAssignedIdentities\/mine/),
      manager_identity: untested('drivers/azure/machine-body.ts'),
      scale_set_from: atCloud('2', /virtualMachineScaleSets/, { count: 2 }),
      fallback_types: elsewhere('test/drivers/azure/control-plane.test.ts'),
      disk_gb: atCloud('77', /"diskSizeGB":77/),
      disk_type: atCloud('Premium_LRS', /Premium_LRS/),
      ...inert({ endpoint: 'https://api.example', authority_host: 'https://login.example', limit_scale: 2 }),
      ...inert({ ca_file: 'ca.pem', managed_identity: true }),
      ...inert(Object.fromEntries(['subscription_id', 'tenant_id'].map((key) => [key, IDENTITY.split('/')[2]]))),
      ...secrets('client_id', 'client_secret'),
    },
    openstack: {
      ...cloudBlock('RegionTwo'),
      image: atCloud('other', /other-image/, { prepare: addOtherImage }),
      public_addresses: elsewhere('test/clouds/private-only.test.ts'),
      ssh_key_fingerprint: atCloud(MD5, /"key_name":"mine"/, {
        prepare: (fake) =>
          fake.region('RegionOne').keyPairs.set('mine', {
            id: 'mine',
            name: 'mine',
            fingerprint: MD5,
            public_key: `${KEY_TYPE} ${KEY_BLOB}`,
          }),
      }),
      network: atCloud('mine', /"network_id":"mine-id"/, { prepare: addNetwork('mine', { isExternal: false }) }),
      external_network: atCloud('other', /other-id/, {
        prepare: addNetwork('other', { isExternal: true }),
        with: ['openstack.external_network=public'],
      }),
      security_groups: atCloud('my-group', /my-group/, { fails: true }),
      disk_gb: atCloud('77', /"volume_size":77/),
      config_drive: atCloud('true', /"config_drive":true/),
      spread: atCloud('m', /scheduler_hints/),
      dns: atCloud('9.9.9.9', /9\.9\.9\.9/, { region: 'RegionTwo' }),
      ...inert({ regions: 'RegionOne,RegionTwo', price: '{m1.small: 1}', cloud: 'other', clouds_file: 'other.yaml' }),
      ...inert({ interface: 'internal', cacert: 'ca.pem', calls_per_second: 9, concurrency: 3 }),
      ...inert({ auth_url: 'https://login.example/v3', auth_type: 'password' }),
      ...secrets('auth_token', 'username', 'user_id', 'password', 'user_domain_name', 'user_domain_id'),
      ...secrets('project_name', 'project_id', 'project_domain_name', 'project_domain_id'),
      ...secrets('application_credential_id', 'application_credential_name', 'application_credential_secret'),
    },
    hetzner: {
      ...cloudBlock('nbg1'),
      image: atCloud('debian-12', /debian-12/),
      public_addresses: atCloud('false', /"enable_ipv4":false/, { with: ['ssh_proxy=m0'] }),
      spread: atCloud('false', /\/servers \{(?!.*"placement_group":\d)/),
      fallback_types: elsewhere('test/drivers/hetzner/driver.test.ts'),
      ipv6: atCloud('true', /"enable_ipv6":true/),
      ...inert({ api_url: 'https://api.example/', calls_per_hour: 999, concurrency: 3 }),
      ...secrets('token'),
    },
    generic: {
      hosts: atSshd,
      ssh_user: atSshd,
      network: { bed: 'host', value: 'office', record: { network: 'generic:office' } },
      ...inert({ home: '/nowhere', timeout: 2, concurrency: 3, identity_file: 'key' }),
    },
  },
  plugin: {
    region: untested('drivers/plugin/options.ts'),
    image: untested('drivers/plugin/options.ts'),
    ssh_user: untested('drivers/plugin/options.ts'),
    timeout: untested('drivers/plugin/options.ts'),
    options: untested('drivers/plugin/options.ts'),
  },
  host: {
    user: atSshd,
    port: atSshd,
    address: { bed: 'host', value: '127.0.0.2' },
    private_address: { bed: 'host', value: '10.0.0.9' },
    network: { bed: 'host', value: 'office', record: { network: 'generic:office' } },
    region: { bed: 'host', value: 'rack2', record: { datacenter: 'generic:rack2' } },
    name: { bed: 'host', value: 'other', record: { name: 'h1' } },
    memory_mb: { bed: 'host', value: 4096 },
    host_key: { bed: 'host', value: `${KEY_TYPE} ${KEY_BLOB}`, logsIn: true },
  },
};
