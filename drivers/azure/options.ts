/** The `azure:` block of the configuration, checked before the first call. */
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
import type { RegionFacts } from '../../src/provision/outages.ts';

const userIdentity = (who: string) =>
  v.optional(
    v.pipe(
      v.string(),
      v.regex(
        /^\/subscriptions\/\S+\/userAssignedIdentities\/[^/\s]+$/,
        'must be the resource ID of a user-assigned identity',
      ),
      hasEffect({ first: 'tell', does: `gives new ${who} the identity` }),
    ),
  );

const Uuid = v.pipe(
  v.string(),
  v.regex(
    /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i,
    'must be a UUID such as 01234567-89ab-cdef-0123-456789abcdef',
  ),
);

/** The region of a new cluster that configures none. See `default-region.ts` for existing clusters. */
export const DEFAULT_REGION = 'swedencentral';

export const AzureOptions = v.strictObject({
  subscription_id: v.optional(v.pipe(Uuid, selectsAccount)),
  /** A service principal; left out, the Azure CLI's login is used. */
  tenant_id: v.optional(Uuid),
  client_id: v.optional(v.pipe(v.string(), v.minLength(1))),
  client_secret: v.optional(v.pipe(v.string(), v.minLength(1))),
  /** The resource ID of a user-assigned identity for new machines. */
  machine_identity: userIdentity('machines'),
  /** The identity that new managers get instead. */
  manager_identity: userIdentity('managers'),
  /** Log in with this machine's managed identity. `client_id` selects a user-assigned identity. */
  managed_identity: v.optional(
    v.pipe(v.boolean(), hasEffect({ first: 'tell', does: "sets login with this machine's managed identity to" })),
  ),
  region: v.optional(
    v.pipe(v.string(), v.regex(/^[a-z]+[0-9]?$/, 'must be a location such as swedencentral')),
    DEFAULT_REGION,
  ),
  /** publisher:offer:sku:version */
  image: v.optional(
    v.pipe(
      v.string(),
      v.regex(/^[^:]+:[^:]+:[^:]+:[^:]+$/, 'must be publisher:offer:sku:version'),
      hasEffect(IMAGE_EFFECT),
    ),
    'Debian:debian-13:13-gen2:latest',
  ),
  /** Azure refuses root and admin. */
  ssh_user: v.optional(
    v.pipe(
      v.string(),
      v.regex(/^(?!root$|admin$)[a-z_][a-z0-9_-]{0,31}$/, 'must be a user name other than root and admin'),
    ),
    'belt',
  ),
  ...FIREWALL_KEYS,
  firewall: v.optional(v.boolean(), true),
  /** Each machine gets a public address; without, belt must run inside the network. */
  public_addresses: v.optional(v.boolean(), true),
  /** Orders of this many machines and more become scale sets: a few calls instead of three a machine. */
  scale_set_from: v.optional(count(2, 100_000), 50),
  disk_gb: v.optional(count(30, 4_095)),
  /** Without a type, Azure chooses one by the machine's size. */
  disk_type: v.optional(v.picklist(['Standard_LRS', 'StandardSSD_LRS', 'Premium_LRS']), 'StandardSSD_LRS'),
  fallback_types: v.optional(v.array(v.pipe(v.string(), v.minLength(1))), []),
  /** Multiplies the refill of every rate limit; 1 is Azure's default. */
  limit_scale: v.optional(v.pipe(v.number(), v.minValue(0.01), v.maxValue(1000)), 1),
  /** Azure Resource Manager and its login server; another cloud's, or a fake. */
  endpoint: v.optional(Destination),
  authority_host: v.optional(Destination),
  /** A file of certificates (PEM) to trust besides the system's. */
  ca_file: v.optional(CertificatesFile),
});
export type AzureOptions = v.InferOutput<typeof AzureOptions> & RegionFacts;

/** Which environment variable gives which key, first found first. */
export const ENVIRONMENT = {
  subscription_id: ['AZURE_SUBSCRIPTION_ID'],
  tenant_id: ['AZURE_TENANT_ID'],
  client_id: ['AZURE_CLIENT_ID'],
  client_secret: ['AZURE_CLIENT_SECRET'],
  region: ['AZURE_LOCATION'],
  image: ['AZURE_IMAGE'],
  ssh_user: ['AZURE_SSH_USER'],
  endpoint: ['AZURE_RESOURCE_MANAGER_ENDPOINT'],
  authority_host: ['AZURE_AUTHORITY_HOST'],
  ca_file: ['AZURE_CA_FILE'],
} as const satisfies Partial<Record<keyof AzureOptions, readonly string[]>>;
