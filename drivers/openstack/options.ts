/** The `openstack:` block of the configuration, checked before the first call. */
import * as v from 'valibot';

import { count } from '../../src/machines/count-option.ts';
import { FIREWALL_KEYS } from '../../src/machines/firewall-options.ts';
import {
  CertificatesFile,
  Destination,
  hasEffect,
  selectsAccount,
  IMAGE_EFFECT,
} from '../../src/machines/option-effects.ts';
import { SshUser } from '../../src/machines/user-option.ts';
import type { RegionFacts } from '../../src/provision/outages.ts';

const ShortString = v.pipe(v.string(), v.minLength(1, 'must not be empty'), v.maxLength(255));
const Region = v.pipe(v.string(), v.regex(/^[A-Za-z0-9][A-Za-z0-9_.-]{0,254}$/, 'must be a region such as RegionOne'));
const Ipv4 = v.pipe(v.string(), v.ipv4('must be an IPv4 address'));

/** Credential keys. With `cloud`, they all come from a `clouds.yaml` entry instead. */
export const LOGIN_KEYS = {
  auth_type: v.optional(
    v.picklist(
      ['password', 'v3password', 'v3applicationcredential', 'token', 'v3token'],
      'must be password, v3applicationcredential or token',
    ),
  ),
  auth_url: v.optional(Destination),
  username: v.optional(v.pipe(ShortString, selectsAccount)),
  user_id: v.optional(ShortString),
  password: v.optional(v.pipe(v.string(), v.minLength(1))),
  user_domain_name: v.optional(ShortString),
  user_domain_id: v.optional(ShortString),
  project_name: v.optional(ShortString),
  project_id: v.optional(ShortString),
  project_domain_name: v.optional(ShortString),
  project_domain_id: v.optional(ShortString),
  application_credential_id: v.optional(v.pipe(ShortString, selectsAccount)),
  application_credential_name: v.optional(ShortString),
  application_credential_secret: v.optional(ShortString),
  auth_token: v.optional(ShortString),
};

export const OpenStackOptions = v.strictObject({
  /** An entry in `clouds.yaml`. Defaults to the keys below, or to the file's only entry. */
  cloud: v.optional(v.pipe(ShortString, hasEffect({ first: 'tell', does: 'creates machines in your cloud' }))),
  /** The path of `clouds.yaml`. By default, belt searches `~/.config/openstack` and `/etc/openstack`. */
  clouds_file: v.optional(
    v.pipe(ShortString, hasEffect({ first: 'ask', does: 'creates machines in the cloud defined in' })),
  ),
  ...LOGIN_KEYS,
  /** The catalog endpoints to use. */
  interface: v.optional(v.picklist(['public', 'internal', 'admin'], 'must be public, internal or admin')),
  /** Certificates (PEM) to trust besides the system's. */
  cacert: v.optional(CertificatesFile),
  region: v.optional(Region),
  /** Regions to search for machines. Defaults to all. */
  regions: v.optional(v.pipe(v.array(Region), v.minLength(1))),
  /** Image name or id. If several images share the name, the newest is used. */
  image: v.optional(v.pipe(ShortString, hasEffect(IMAGE_EFFECT))),
  /** The login user. Defaults to the user that the image specifies. */
  ssh_user: v.optional(SshUser),
  /**
   * A key pair of the account that may log in besides the cluster's own (MD5, as `openstack keypair list` shows it).
   */
  ssh_key_fingerprint: v.optional(ShortString),
  /** Name or id of an existing network for the machines. By default, the cluster gets one with a router. */
  network: v.optional(ShortString),
  /** Name or id of the network for routers and floating IPs. Defaults to the only external network. */
  external_network: v.optional(ShortString),
  /** Whether each machine gets a floating IP. Defaults to true in a dedicated network, false in an existing one. */
  public_addresses: v.optional(v.boolean()),
  /** Name servers of the cluster's dedicated network. Defaults to the cloud's. */
  dns: v.optional(v.pipe(v.array(Ipv4), v.maxLength(5)), []),
  ...FIREWALL_KEYS,
  /** If false, belt creates no security groups. Specify `security_groups` instead. */
  firewall: v.optional(v.boolean(), true),
  /** Ids of further security groups that each machine gets. */
  security_groups: v.optional(v.array(ShortString), []),
  /** Root volume size in GB. Defaults to the flavor's disk, or 20 GB if it has none. */
  disk_gb: v.optional(count(1, 16_384)),
  /** Whether user data comes on a drive as well, for networks without a metadata service. */
  config_drive: v.optional(v.boolean(), false),
  /** Name prefixes of machines to spread across hosts where possible, intended for managers. */
  spread: v.optional(v.pipe(v.array(ShortString), v.maxLength(20)), ['mg', 'manager', 'master']),
  /** Hourly prices by flavor. OpenStack does not provide prices. */
  price: v.optional(v.record(v.string(), v.pipe(v.number(), v.minValue(0)))),
  /** Calls per second to a region, and concurrent calls to each of its services. */
  calls_per_second: v.optional(v.pipe(v.number(), v.minValue(0.1), v.maxValue(1000)), 20),
  concurrency: v.optional(count(1, 64), 8),
});
export type OpenStackOptions = v.InferOutput<typeof OpenStackOptions> & RegionFacts;

/** Whether each machine gets a floating IP. */
export const hasFloatingIps = ({ public_addresses: configured, network }: OpenStackOptions): boolean =>
  configured ?? network === undefined;

/** The variables of `openrc` and the `openstack` client for each key, in order of precedence. */
export const ENVIRONMENT = {
  cloud: ['OS_CLOUD'],
  clouds_file: ['OS_CLIENT_CONFIG_FILE'],
  auth_type: ['OS_AUTH_TYPE'],
  auth_url: ['OS_AUTH_URL'],
  username: ['OS_USERNAME'],
  user_id: ['OS_USER_ID'],
  password: ['OS_PASSWORD'],
  user_domain_name: ['OS_USER_DOMAIN_NAME'],
  user_domain_id: ['OS_USER_DOMAIN_ID'],
  project_name: ['OS_PROJECT_NAME', 'OS_TENANT_NAME'],
  project_id: ['OS_PROJECT_ID', 'OS_TENANT_ID'],
  project_domain_name: ['OS_PROJECT_DOMAIN_NAME'],
  project_domain_id: ['OS_PROJECT_DOMAIN_ID'],
  application_credential_id: ['OS_APPLICATION_CREDENTIAL_ID'],
  application_credential_name: ['OS_APPLICATION_CREDENTIAL_NAME'],
  application_credential_secret: ['OS_APPLICATION_CREDENTIAL_SECRET'],
  auth_token: ['OS_TOKEN'],
  interface: ['OS_INTERFACE', 'OS_ENDPOINT_TYPE'],
  cacert: ['OS_CACERT'],
  region: ['OS_REGION_NAME'],
} as const satisfies Partial<Record<keyof OpenStackOptions, readonly string[]>>;
